"""Where the mapped variables are: their tables, and the columns of their keys and values.

All variables in a table have the same key, so each has one entry per row. At most one of them is
the table's *owner*: a set, or a map to an option that has no NULL to stand for `none`. It has an
element or a value exactly if the row exists. For any other, a missing row has the initial value. A
row with NULL in its key belongs to no variable; null_keys.py sees that this is intended.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from functools import cached_property
from typing import Any, NamedTuple

from accordant_runtime.payloads import unpack
from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.compiler import Compiler, Slot
from accordant_runtime.services.mapping.conversions import Unfit
from accordant_runtime.services.mapping.dialect import (
    Compiled,
    Dialect,
    Row,
    StoredTable,
    TableName,
    Use,
)
from accordant_runtime.services.mapping.models import Field
from accordant_runtime.services.mapping.statements import Expression, Infix, Select
from accordant_runtime.services.mapping.triggers.policy import Policy
from accordant_runtime.services.sql.tables import Keys
from accordant_runtime.services.sql.transaction import Statement, Violation
from accordant_runtime.types import ClassShape, TupleShape, assembled, components

type RowId = tuple[Any, ...]
"""The spec's values in the key columns of a row, in the table's order."""


class Group(NamedTuple):
    """A record or a tuple, whose `parts` have columns of their own."""

    shape: ClassShape | TupleShape
    parts: Sequence[Part]


type Part = Column | Group


def columns_of(part: Part) -> Iterator[Column]:
    """Yield the columns of a value."""
    if isinstance(part, Column):
        yield part
    else:
        for inner in part.parts:
            yield from columns_of(inner)


def spread(part: Part, value: Any) -> Iterator[tuple[Column, Any]]:
    """Yield the columns of a value, each with its share."""
    if isinstance(part, Column):
        yield part, value
    else:
        for inner, (_, share) in zip(part.parts, components(part.shape, value), strict=True):
            yield from spread(inner, share)


def gathered(part: Part, share: Callable[[Column], Any]) -> Any:
    """Return the value that has a `share` in each column."""
    if isinstance(part, Column):
        return share(part)
    return assembled(part.shape, [gathered(inner, share) for inner in part.parts])


def slots(columns: Iterable[Column]) -> tuple[Slot, ...]:
    """Return the parameters for the values of some columns."""
    return tuple([column.slot for column in columns])


class Unstated(Enum):
    """The initial value of a variable that no operation reads, which its module does not state."""

    VALUE = "unstated"


@dataclass(eq=False)
class Variable:
    """A variable in a `table`. A set has its element among the `keys`, and no `value`."""

    name: str
    table: MappedTable
    keys: Sequence[Part]
    value: Part | None
    is_owner: bool
    skips_null_keys: bool
    initial: Any = Unstated.VALUE

    def row_id(self, keys: Keys) -> RowId:
        """Return the row of an entry."""
        if self._has_plain_keys:
            return keys
        shares = self.shares(keys)
        return tuple([shares[column] for column in self.table.key])

    def shares(self, keys: Keys) -> dict[Column, Any]:
        """Return the values that the first keys of an entry have in their columns."""
        return dict(pair for one in zip(self.keys, keys, strict=False) for pair in spread(*one))

    def keys_of(self, row_id: RowId) -> Keys:
        """Undo `row_id`."""
        if self._has_plain_keys:
            return row_id
        shares = dict(zip(self.table.key, row_id, strict=True))
        return tuple([gathered(part, shares.__getitem__) for part in self.keys])

    def read(self, row: Row) -> Any:
        """Return the entry in a row, which is true for a set. Raises `Violation`."""
        if self.value is None:
            return True
        return gathered(self.value, lambda column: self.table.read(row, column))

    @cached_property
    def _has_plain_keys(self) -> bool:
        return [*self.keys] == self.table.key


@dataclass(frozen=True, eq=False)
class Guard:
    """The `guarded` table's foreign key from a `column` to the `referenced` one of a `table`.

    Other code locks the row there before it uses those that refer to it. Tables are named in SQL.
    """

    guarded: str
    column: Column
    table: str
    referenced: str


@dataclass(eq=False)
class MappedTable:
    """A `stored` table. A `Row` of it has the `key`, and then the `values` of all `variables`.

    `others` are the remaining fields that the model gives a default, and `touched` those that it
    sets in an update. A row that was read ends with its `counter`, if that is among them.

    `no_insert`, `no_update` and `no_delete` say why no row can be created, changed or deleted, if
    that is so. `unknown_children` refuses only a deletion, and not the start. A write may change
    the `reached` tables.

    If operations draw its keys from the database, `next_number` is the query for one. `policy` is
    that of the service's triggers on it.
    """

    stored: StoredTable
    dialect: Dialect
    compiler: Compiler
    key: list[Column] = field(default_factory=list)
    values: list[Column] = field(default_factory=list)
    variables: list[Variable] = field(default_factory=list)
    others: list[Field] = field(default_factory=list)
    touched: list[Field] = field(default_factory=list)
    no_insert: str | None = None
    no_update: str | None = None
    no_delete: str | None = None
    unknown_children: str | None = None
    reached: set[TableName] = field(default_factory=set)
    next_number: Statement | None = None
    guard: Guard | None = None
    policy: Policy | None = None

    @cached_property
    def counter(self) -> Field | None:
        """The version counter that an update raises."""
        return next((one for one in self.touched if one.is_counter and one.on_update), None)

    @cached_property
    def owner(self) -> Variable | None:
        """The variable that decides whether a row exists."""
        return next((one for one in self.variables if one.is_owner), None)

    @cached_property
    def positions(self) -> Mapping[Column, int]:
        """The position of each column in a `Row`."""
        return {column: at for at, column in enumerate((*self.key, *self.values))}

    @cached_property
    def selected(self) -> tuple[Expression, ...]:
        """What a query for rows selects."""
        fields = *(column.field for column in self.positions), self.counter
        return tuple(self.dialect.selected(one) for one in fields if one is not None)

    @cached_property
    def key_slots(self) -> tuple[Slot, ...]:
        """The parameters for the key."""
        return slots(self.key)

    @cached_property
    def lookup(self) -> Compiled:
        """The query for the row with a key."""
        dialect = self.dialect
        where = tuple(
            Infix(dialect.compared(one), "=", dialect.parameter(at, cast, Use.QUERY))
            for at, (one, cast) in enumerate(self.key_slots, 1)
        )
        return self.compiler.query(Select(self.selected, where), len(where))

    def read(self, row: Row, column: Column) -> Any:
        """Return the value in a column of a row. Raises `Violation`."""
        try:
            return column.decode(row[self.positions[column]])
        except Unfit as error:
            stored = column.stored
            raise Violation(f"in a row, {stored.label} {error}", self._named(row)) from None

    def row_id(self, row: Row) -> RowId:
        """Return the key of a row, if looking that key up would find it. Raises `Violation`."""
        row_id = tuple([self.read(row, column) for column in self.key])
        for column, value, wire in zip(self.key, row_id, row, strict=False):
            if value is not wire and not column.is_found_by(value, wire):
                raise Violation(
                    f"in a row, {column.stored.label} is not written as the model writes it; "
                    "store that key again",
                    self._named(row),
                )
        return row_id

    def _named(self, row: Row) -> str:
        return f"the row with {self._key_text(row)}"

    def described(self, row_id: RowId) -> str:
        """Return words for a row, which have the user's values."""
        return f"the row with {self._key_text([unpack(value) for value in row_id])}"

    def _key_text(self, values: Sequence[object]) -> str:
        pairs = zip(self.key, values, strict=False)
        return ", ".join(f"{column.stored.name} = {value!s:.100}" for column, value in pairs)
