"""What the mapping needs of a kind of database: its catalog, its SQL, and its form of values."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from typing import Any, NamedTuple, Protocol, TypeAlias

from accordant_runtime.services.mapping.models import Convert, Field, Kind, Model
from accordant_runtime.services.sql.transaction import Result, Statement

Wire: TypeAlias = Any
"""A value as a statement takes and returns it: text in PostgreSQL. NULL is None."""

Row: TypeAlias = tuple[Wire, ...]
Run: TypeAlias = Callable[[Sequence[Statement]], list[Result]]


@dataclass(frozen=True, eq=False, kw_only=True)
class StoredColumn:
    """A column as the catalog has it. `label` is its table's name and its own, for messages.

    It `compares_exactly` if the database finds only the same values equal. `kinds` are the fields
    that its `type` can stand behind; if it is empty, any can. `type_code`, `cast` and `modifier`
    describe that type to PostgreSQL, and `labels` are its members if it is an enum. It
    `is_numbered` by a sequence. A timestamp may keep only so many `fraction_digits` of a second.
    """

    name: str
    label: str
    type: str
    is_nullable: bool
    has_default: bool
    is_generated: bool
    is_numbered: bool = False
    fraction_digits: int | None = None
    compares_exactly: bool
    kinds: Sequence[Kind] = ()
    type_code: int | None = None
    cast: str = ""
    modifier: int = -1
    labels: frozenset[str] | None = None


class Reference(NamedTuple):
    """A foreign key from the `columns` of a `table` to the `referenced` ones of its `target`.

    It `deletes` its rows with the target's, or `resets` their columns. It `follows` an update.
    """

    table: str
    columns: Sequence[str]
    target: str
    referenced: Sequence[str]
    deletes: bool
    resets: bool
    follows: bool


@dataclass(frozen=True, kw_only=True)
class StoredTable:
    """A table as the catalog has it. `sql` is its name in a statement, and in a `Reference`.

    `unique` has the columns of each index that rules out equal keys. `indexed` are the columns with
    which some index begins. It `has_rules` if a constraint besides NOT NULL and its only unique
    index, or a trigger, may refuse a write. `checked_at_commit` are its columns at either end of a
    foreign key that nothing but the commit can check. It `is_referenced` if one leads to it. It
    `resolves_conflicts` if a constraint may replace or skip rows instead of refusing them.
    """

    name: str
    sql: str
    columns: Mapping[str, StoredColumn]
    unique: Sequence[Sequence[str]]
    indexed: frozenset[str]
    triggers: Sequence[str]
    has_rules: bool
    checked_at_commit: frozenset[str] = frozenset()
    is_referenced: bool = False
    resolves_conflicts: bool = False


class Action(Enum):
    """What a `Batch` does with its rows."""

    INSERT = "insert"
    UPDATE = "update"
    DELETE = "delete"


class Batch(NamedTuple):
    """A statement for some `rows` of a table, each with its `key` and then the other `columns`.

    An insert also sets the columns in `expressions`.
    """

    action: Action
    table: StoredTable
    key: Sequence[StoredColumn]
    columns: Sequence[StoredColumn]
    expressions: Mapping[str, str]
    rows: list[Row]


class Expected(NamedTuple):
    """The `rows` that a table must have after all writes, and the keys that must be `gone`."""

    table: StoredTable
    key: Sequence[StoredColumn]
    columns: Sequence[StoredColumn]
    rows: list[Row]
    gone: list[Row]


class Step(NamedTuple):
    """Some `batches` in order, after which the tables must be as `expected`."""

    batches: Sequence[Batch]
    expected: Sequence[Expected]


class Dialect(Protocol):
    """A kind of database, with an open transaction. Its table is called `t` in a statement."""

    run: Run

    has_exact_sums: bool
    """Whether `number` exists."""

    has_exact_decimals: bool
    """Whether a decimal has only one value in a row, and is no float near it."""

    def describe(self, model: Model) -> StoredTable:
        """Return a model's table. Raises `Misfit`."""

    def references(self) -> list[Reference]:
        """Return the foreign keys that change rows by themselves."""

    def wire(self, value: object) -> Wire:
        """Return the form of a driver's value, which is not None. It may raise anything."""

    def loader(self, column: StoredColumn, model: Model) -> Convert:
        """Return what undoes `wire` for a column."""

    def exceeds(self, column: StoredColumn, value: Wire) -> bool:
        """Whether a value is plainly too large for a column, or too precise."""

    def rewritten(self, column: StoredColumn, values: Sequence[Wire]) -> Sequence[Wire]:
        """Return the forms in which a later read would return some that `store` has accepted."""

    def selected(self, column: StoredColumn) -> str:
        """Return the SQL by which a query returns a column."""

    def rows(self, result: Result) -> list[Row]:
        """Return the rows of a query whose columns are `selected`."""

    def compared(self, column: StoredColumn) -> str:
        """Return the SQL for a column in a comparison or an order."""

    def parameter(self, position: int, column: StoredColumn | None) -> str:
        """Return the SQL for a parameter that is compared with a column, or with a `number`."""

    def literal(self, value: Wire) -> str:
        """Return the SQL for a constant."""

    def lower_bound(self, value: Wire, kind: Kind, places: int) -> Wire:
        """Return what is above all forms of lesser values, and not above any of this one."""

    def finds_equal(self, field: Field) -> bool:
        """Whether a value's form equals that of each row from which a field reads the value."""

    def check_form(self, value: Wire, found: Any, kind: Kind, places: int) -> None:
        """Raise `Unfit` if a query would not take a form for what a plain field has `found`."""

    def has_other_form(self, column: StoredColumn, kind: Kind, places: int) -> str | None:
        """Return the SQL that is true of such a form, or None if a column cannot have one."""

    def number(self, column: StoredColumn, kind: Kind, places: int) -> str:
        """Return the SQL for the spec's integer in a column, on which sums never overflow."""

    def sorted(self, column: StoredColumn, kind: Kind, places: int) -> str:
        """Return SQL that sorts as the spec's integer in a column does, with the same ties."""

    def store(self, steps: Sequence[Step], *, waits: bool) -> list[Statement]:
        """Write rows, or return the statements that do so with the commit.

        Either raises `Violation` unless the tables are as expected after each step. It raises
        `Locked` at once for a locked row, unless it `waits` a moment.
        """


def quoted(name: str) -> str:
    """Return a name as SQL."""
    return '"' + name.replace('"', '""') + '"'


def not_as_written(label: str) -> str:
    """Return the message for a column or table that differs from what was written to it."""
    return (
        f"{label} does not keep what the operation has written, because of its type, a trigger or "
        "a foreign key; change that, or the value"
    )
