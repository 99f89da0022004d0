"""SQLAlchemy Core, as a `Builder`.

It works on a bare table, which names its schema and has no `onupdate` and no types. A type or a
default of the real column is applied only where a statement needs its SQL, since the values have
been converted already.
"""

from collections.abc import Iterable, Mapping, Sequence
from importlib import import_module
from typing import Any, Final, assert_never

from accordant_runtime.services.mapping.models import Convert, Field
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

_sql: Final[Any] = import_module("sqlalchemy")


class SQLAlchemyBuilder:
    """Builds in a `dialect`, on a `table` with some `columns`. `schemas` are translated."""

    def __init__(
        self,
        dialect: Any,
        schemas: Mapping[str | None, str | None],
        schema: str | None,
        table: str,
        columns: Iterable[str],
    ) -> None:
        self._dialect = dialect
        self._schemas = schemas
        self._columns = {name: _sql.column(_name(name)) for name in columns}
        self._table = _sql.table(_name(table), *self._columns.values(), schema=_name(schema))

    def build(self, request: Request) -> tuple[str, Sequence[Term | Constant]]:
        """Return a statement with `%s` for each parameter, and those."""
        compiled = self._statement(request).compile(
            dialect=self._dialect,
            schema_translate_map={**self._schemas} or None,  # SQLAlchemy adds to it
            render_schema_translate=bool(self._schemas),
        )
        state = compiled.construct_expanded_state(escape_names=False)
        names = state.positiontup
        return state.statement, [self._parameter(compiled, state, name) for name in names]

    def _parameter(self, compiled: Any, state: Any, name: str) -> Term | Constant:
        value = state.parameters[name]
        if isinstance(value, Term):
            return value
        bind = compiled.binds.get(name)
        if bind is None:  # it is an element of a list
            return lambda: state.processors.get(name, same)(value)
        convert = to_driver(bind.type, self._dialect)
        return lambda: convert(bind.effective_value)

    def _statement(self, request: Request) -> Any:
        table = self._table
        match request:
            case Select(columns, where, order, limit):
                query = _sql.select(*map(self._expression, columns)).select_from(table)
                query = query.where(*map(self._expression, where))
                for by, is_descending in order:
                    key = self._expression(by)
                    query = query.order_by(key.desc() if is_descending else key)
                if limit is None:
                    return query
                # As parameters, these would be hidden from the planner.
                return query.limit(_sql.literal_column(str(limit))).offset(_sql.literal_column("0"))
            case Insert(values, defaults):
                row = dict(self._computed(one, one.source.default) for one in defaults)
                return _sql.insert(table).values(self._saved(values) | row)
            case Update(values, where, computed):
                row = dict(self._computed(one, one.source.onupdate) for one in computed)
                changing = _sql.update(table).values(self._saved(values) | row)
                return changing.where(*map(self._expression, where))
            case Delete(where):
                return _sql.delete(table).where(*map(self._expression, where))
            case _:
                assert_never(request)

    def _expression(self, expression: Expression) -> Any:
        match expression:
            case Field():
                return self._selected(expression)
            case Term(sql):
                return _sql.literal_column(sql)
            case Call("", arguments):
                return _sql.tuple_(*map(self._expression, arguments))
            case Call("CASE", arguments):
                return _untyped(_sql.case((*map(self._expression, arguments),)))
            case Call(name, arguments):
                return _untyped(getattr(_sql.func, name)(*map(self._expression, arguments)))
            case Infix(left, operator, right):
                return self._expression(left).op(operator)(self._expression(right))
            case _:
                assert_never(expression)

    def _selected(self, field: Field) -> Any:
        column = self._columns[field.column]
        if not field.uses_sql:
            return column
        typed = _sql.type_coerce(column, field.source.type)
        # SQLAlchemy takes `op` to bind least, so it would write `NOT a IS NULL` as it stands.
        return _untyped(_sql.sql.expression.Grouping(selected(typed, self._dialect)))

    def _computed(self, field: Field, default: Any) -> tuple[Any, Any]:
        """Return a column and the SQL of a default, which may read the row's columns."""

        def own(element: Any) -> Any:
            if not isinstance(element, _sql.Column) or element.table is not field.source.table:
                return None
            return _sql.type_coerce(self._columns[element.name], element.type)

        sql = default.next_value() if default.is_sequence else default.arg
        return self._columns[field.column], _sql.sql.visitors.replacement_traverse(sql, {}, own)

    def _saved(self, values: Iterable[tuple[Field, Term]]) -> dict[Any, Any]:
        return {
            self._columns[field.column]: (
                _sql.bindparam(None, term, type_=field.source.type)
                if field.uses_sql
                else self._expression(term)
            )
            for field, term in values
        }


def selected(column: Any, dialect: Any) -> Any:
    """Return the expression by which a query reads a column."""
    expression = column.type.dialect_impl(dialect).column_expression(column)
    return column if expression is None else expression


def to_driver(type_: Any, dialect: Any) -> Convert:
    """Return what converts the value of a parameter."""
    convert: Convert = type_.dialect_impl(dialect).bind_processor(dialect) or same
    return convert


def same(value: object) -> object:
    """Convert nothing."""
    return value


def _name(name: str | None) -> Any:
    return _sql.quoted_name(name, quote=True) if name else None


def _untyped(expression: Any) -> Any:
    """A type could redefine an operator, or convert the result a second time."""
    return _sql.type_coerce(expression, _sql.types.NullType)
