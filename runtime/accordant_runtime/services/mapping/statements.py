"""What a statement on a mapped table must do. The user's library builds it, as a `Builder`.

A `Field` stands for its column as the application reads it, and a value is written as the
application writes it. So a type's conversions in SQL apply to both.

These are tuples, so that a query is its own key in a cache. No two of the expressions have the same
length, so they are never equal.
"""

from collections.abc import Callable, Sequence
from typing import Final, NamedTuple, Protocol

from accordant_runtime.services.mapping.models import Field


class Term(NamedTuple):
    """The `sql` for a parameter, a constant or a keyword."""

    sql: str


class Call(NamedTuple):
    """A `function` of some `arguments`. Without a name, it is their row.

    The function `CASE` is its second argument if the first holds, and otherwise NULL.
    """

    function: str
    arguments: tuple[Expression, ...]


class Infix(NamedTuple):
    """An `operator` between two operands."""

    left: Expression
    operator: str
    right: Expression


type Expression = Field | Term | Call | Infix

NEVER: Final = Infix(Term("1"), "=", Term("0"))
"""The condition of a query that is only tried. Django would not build one with `LIMIT 0`."""


class Order(NamedTuple):
    """Rows are sorted `by` an expression."""

    by: Expression
    is_descending: bool = False


class Select(NamedTuple):
    """Some `columns` of the rows `where` all conditions hold."""

    columns: tuple[Expression, ...]
    where: tuple[Expression, ...] = ()
    order: tuple[Order, ...] = ()
    limit: int | None = None


class Insert(NamedTuple):
    """A new row with `values`, and with the model's SQL defaults in the fields of `defaults`."""

    values: Sequence[tuple[Field, Term]]
    defaults: Sequence[Field]


class Update(NamedTuple):
    """The row `where` all conditions hold gets `values`, and the model's SQL for `computed`."""

    values: Sequence[tuple[Field, Term]]
    where: Sequence[Expression]
    computed: Sequence[Field]


class Delete(NamedTuple):
    """The row `where` all conditions hold is deleted."""

    where: Sequence[Expression]


type Request = Select | Insert | Update | Delete

type Constant = Callable[[], object]
"""Returns the driver's value for a parameter that the model adds, such as a key for decrypting."""


class Builder(Protocol):
    """Builds the statements on one table, and runs none."""

    def build(self, request: Request) -> tuple[str, Sequence[Term | Constant]]:
        """Return a statement with `%s` for each parameter, and those. It may raise anything."""


def call(function: str, *arguments: Expression) -> Call:
    """Return a `Call`."""
    return Call(function, arguments)
