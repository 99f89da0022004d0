"""Django's query compiler, as a `Builder`.

It works on a bare model of the table, in a registry of its own, as migrations do. That has no
manager of the application's, no parent and no ordering, and it names the table's schema. The SQL of
the real fields is put into its expressions.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from importlib import import_module
from types import SimpleNamespace
from typing import Any, Final, assert_never

from accordant_runtime.services.mapping.dialect import quoted
from accordant_runtime.services.mapping.models import Field
from accordant_runtime.services.mapping.statements import (
    Call,
    Constant,
    Delete,
    Expression,
    Infix,
    Insert,
    Request,
    Select,
    Term,
    Update,
)

_registry: Final[Any] = import_module("django.apps.registry")
_models: Final[Any] = import_module("django.db.models")
_expressions: Final[Any] = import_module("django.db.models.expressions")
_sql: Final[Any] = import_module("django.db.models.sql")

_DOLLAR: Final = "\0"
"""This stands for `$` in a name, which Django refuses for fear of an injection through an alias."""


class DjangoBuilder:
    """Builds for a `connection` that it never opens, on a `table` with some `columns`."""

    def __init__(
        self, connection: Any, schema: str | None, table: str, columns: Iterable[str]
    ) -> None:
        self._connection = connection
        self._table = ".".join(_name(part) for part in (schema, table) if part)
        self._fields = {
            column: _models.Field(name=f"field{at}", db_column=_name(column), primary_key=not at)
            for at, column in enumerate(columns)
        }
        options = {"apps": _registry.Apps(), "app_label": "accordant", "db_table": self._table}
        members = {field.name: field for field in self._fields.values()}
        members |= {"Meta": type("Meta", (), options), "__module__": __name__}
        self._model = type("Row", (_models.Model,), members)
        self._compiler = _sql.Query(self._model).get_compiler(connection=connection)

    def build(self, request: Request) -> tuple[str, Sequence[Term | Constant]]:
        """Return a statement with `%s` for each parameter, and those."""
        compiled = self._query(request).get_compiler(connection=self._connection).as_sql()
        text, parameters = compiled[0] if isinstance(request, Insert) else compiled
        return text.replace(_DOLLAR, "$"), [*map(_parameter, parameters)]

    def _query(self, request: Request) -> Any:
        match request:
            case Select(columns, where, order, limit):
                keys = (_models.OrderBy(self._expression(by), down) for by, down in order)
                rows = self._rows(where).order_by(*keys)
                query = rows.values_list(*map(self._expression, columns)).query
                query.set_limits(high=limit)
            case Insert(values, defaults):
                row = {self._own(field): self._saved(field, term) for field, term in values}
                row |= {self._own(field): field.source.default for field in defaults}
                query = _sql.InsertQuery(self._model)
                instance = SimpleNamespace(**{own.name: value for own, value in row.items()})
                query.insert_values([*row], [instance], raw=True)
            case Update(values, where, _):  # Django has no SQL that fills a column in an update
                query = self._rows(where).query.chain(_sql.UpdateQuery)
                changes = {self._own(field).name: self._saved(field, one) for field, one in values}
                query.add_update_values(changes)
            case Delete(where):
                query = self._rows(where).query.chain(_sql.DeleteQuery)
            case _:
                assert_never(request)
        return query

    def _rows(self, where: Iterable[Expression]) -> Any:
        return _models.QuerySet(self._model).filter(*map(self._expression, where))

    def _own(self, field: Field) -> Any:
        return self._fields[field.column]

    def _expression(self, expression: Expression) -> Any:
        """Only the type of a condition matters to Django, since it converts none of the results."""
        function: Callable[..., Any] = partial(_models.Func, output_field=_models.BooleanField())
        match expression:
            case Field():
                return self._selected(expression)
            case Term():
                return _models.Value(expression, _models.Field())
            case Call("CASE", arguments):
                parts = map(self._expression, arguments)
                template = "CASE WHEN %(expressions)s END"
                return function(*parts, template=template, arg_joiner=" THEN ")
            case Call(name, arguments):
                return function(*map(self._expression, arguments), function=name)
            case Infix(left, operator, right):
                operands = self._expression(left), self._expression(right)
                return function(*operands, function="", arg_joiner=f" {operator} ")
            case _:
                assert_never(expression)

    def _selected(self, field: Field) -> Any:
        if not field.uses_sql:
            return _models.F(self._own(field).name)
        column = field.source.get_col(self._table)
        text, parameters = column.select_format(self._compiler, *self._compiler.compile(column))
        return _expressions.RawSQL(text, parameters)

    def _saved(self, field: Field, term: Term) -> Any:
        """The field sees an expression, as it does in `update(name=F("other"))`."""
        source = field.source
        arguments = _expressions.RawSQL("%s", [term], source), self._compiler, self._connection
        owners: Any = (kind for kind in type(source).__mro__ if "get_placeholder_sql" in vars(kind))
        if not field.uses_sql or (owner := next(owners, None)) is None:
            return self._expression(term)
        method = source.get_placeholder_sql
        # Django derives the newer method from a class's older one, but then unescapes each `%%`.
        is_derived = getattr(method, "__qualname__", "").startswith("Field.__init_subclass__")
        if is_derived:
            return _expressions.RawSQL(owner.get_placeholder(source, *arguments), [term])
        return _expressions.RawSQL(*method(*arguments))


def _name(name: str) -> str:
    return quoted(name).replace("%", "%%").replace("$", _DOLLAR)


def _parameter(value: object) -> Term | Constant:
    return value if isinstance(value, Term) else lambda: value
