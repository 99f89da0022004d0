"""Has the user's library build each shape of statement once, in a form that our connection runs.

The values of a call are parameters, and so are those that a model adds, since they may be secret.
"""

from collections.abc import Sequence
from functools import lru_cache
from typing import Final, NamedTuple

from accordant_runtime.services.mapping.dialect import Compiled, Dialect, Use
from accordant_runtime.services.mapping.models import Field, Misfit
from accordant_runtime.services.mapping.statements import (
    Builder,
    Constant,
    Delete,
    Infix,
    Insert,
    Request,
    Select,
    Term,
    Update,
)

_KEPT_SHAPES: Final = 1024


class Slot(NamedTuple):
    """A `field` whose value is a parameter of the type `cast`."""

    field: Field
    cast: str


class Compiler:
    """The statements on the table of a `name`. Its methods raise `Misfit`."""

    def __init__(self, name: str, builder: Builder, dialect: Dialect) -> None:
        self._name = name
        self._builder = builder
        self._dialect = dialect
        self.query = lru_cache(_KEPT_SHAPES)(self._query)
        self.for_row = lru_cache(_KEPT_SHAPES)(self._for_row)

    def _query(self, select: Select, parameters: int) -> Compiled:
        """Return a query with so many parameters."""
        return self._compiled(select, Use.QUERY, parameters)

    def _for_row(
        self,
        use: Use,
        key: tuple[Slot, ...],
        others: tuple[Slot, ...],
        defaults: tuple[Field, ...] = (),
    ) -> Compiled:
        """Return a statement on one row, whose parameters are the `key` and then the `others`.

        A check has only the key as parameters, and selects all. An insert or an update also has
        the model's SQL for the fields of `defaults`.
        """
        dialect = self._dialect
        slots = enumerate((*key, *others), 1)
        values = [(field, dialect.parameter(at, cast, use)) for at, (field, cast) in slots]
        where = tuple(Infix(dialect.compared(one), "=", term) for one, term in values[: len(key)])
        request: Request
        if use is Use.INSERT:
            request = Insert(values, defaults)
        elif use is Use.UPDATE:
            request = Update(values[len(key) :], where, defaults)
        elif use is Use.DELETE:
            request = Delete(where)
        else:
            request = Select(tuple(dialect.compared(field) for field, _ in values), where)
        return self._compiled(request, use, len(key) if use is Use.CHECK else len(values))

    def _compiled(self, request: Request, use: Use, given: int) -> Compiled:
        try:
            text, parameters = self._builder.build(request)
            return self._filled(text, parameters, use, given)
        except Exception as error:  # the application's code may raise anything, and quote a secret
            raise Misfit(
                f"building a statement on {self._name} has raised {type(error).__name__}; the SQL "
                "of its types and defaults must need neither a connection nor a particular value"
            ) from None

    def _filled(
        self, text: str, parameters: Sequence[Term | Constant], use: Use, given: int
    ) -> Compiled:
        dialect = self._dialect
        constants: list[Constant] = []
        terms = []
        for one in parameters:
            if isinstance(one, Term):
                terms.append(one.sql)
            elif (value := one()) is None:
                terms.append("NULL")
            else:
                constants.append(one)
                cast = dialect.cast_of(value, None)
                terms.append(dialect.parameter(given + len(constants), cast, use).sql)
        return Compiled(text % tuple(terms), constants, dialect.wire)
