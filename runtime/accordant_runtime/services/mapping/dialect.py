"""What the mapping needs of a kind of database: its catalog, its SQL, and its form of values."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from typing import Any, Final, NamedTuple, Protocol

from accordant_runtime.services.mapping.models import Convert, Field, Kind, Model
from accordant_runtime.services.mapping.statements import Constant, Expression, Term
from accordant_runtime.services.mapping.triggers.policy import Policy
from accordant_runtime.services.sql.transaction import Failure, Result, Statement

type Wire = Any
"""A value as a statement takes and returns it: text in PostgreSQL. NULL is None."""

type Row = tuple[Wire, ...]
type Run = Callable[[Sequence[Statement]], list[Result]]

WRITING_BLOCK: Final = "DO /* write */"
"""The beginning of a block whose errors may be about rows, as those of a write are."""


@dataclass(frozen=True, eq=False, kw_only=True)
class StoredColumn:
    """A column as the catalog has it. `label` is its table's name and its own, for messages.

    It `compares_exactly` if the database finds only the same values equal. `kinds` are the fields
    that its `type` can stand behind; if it is empty, any can. `type_code`, `cast` and `modifier`
    describe that type to PostgreSQL, and `labels` are its members if it is an enum. It
    `is_numbered` by a sequence. A timestamp may keep only so many `fraction_digits` of a second.
    `default_sql` is the expression of its default.
    """

    name: str
    label: str
    type: str
    is_nullable: bool
    has_default: bool
    default_sql: str | None
    is_generated: bool
    is_numbered: bool = False
    fraction_digits: int | None = None
    compares_exactly: bool
    kinds: Sequence[Kind] = ()
    type_code: int | None = None
    cast: str = ""
    modifier: int = -1
    labels: frozenset[str] | None = None


class TableName(NamedTuple):
    """A table's `schema`, which is None in SQLite, and its `name` in the catalog."""

    schema: str | None
    name: str

    def __str__(self) -> str:
        return ".".join(filter(None, self))


class Reference(NamedTuple):
    """A foreign key from the `columns` of a `table` to the `referenced` ones of its `target`.

    It `deletes` its rows with the target's, or `resets` their columns. It `follows` an update.
    If it may be checked only by the commit, `deferrable` is its name, or that of its table.
    """

    table: TableName
    columns: Sequence[str]
    target: TableName
    referenced: Sequence[str]
    deletes: bool
    resets: bool
    follows: bool
    deferrable: str | None = None


@dataclass(frozen=True, kw_only=True)
class StoredTable:
    """A table as the catalog has it, with its `name` for messages.

    A statement names it by its `schema` and its `own_name`, or as `sql`.

    `unique` has the columns of each index that rules out equal keys. `indexed` are the columns with
    which some index begins. It `has_rules` if a constraint besides NOT NULL and its only unique
    index, or a trigger of the application's, may refuse a write. `checked_at_commit` are its
    columns at either end of a foreign key that nothing but the commit can check. It `is_referenced`
    if one leads to it. It `resolves_conflicts` if a constraint may replace or skip rows instead of
    refusing them. It `is_rewritten` if PostgreSQL has a rule for it.
    """

    name: str
    sql: str
    schema: str | None
    own_name: str
    columns: Mapping[str, StoredColumn]
    unique: Sequence[Sequence[str]]
    indexed: frozenset[str]
    has_rules: bool
    checked_at_commit: frozenset[str] = frozenset()
    is_referenced: bool = False
    resolves_conflicts: bool = False
    is_rewritten: bool = False

    @property
    def location(self) -> TableName:
        """Where it is."""
        return TableName(self.schema, self.own_name)


class Use(Enum):
    """What a statement does. A `CHECK` reads a row that has been written."""

    QUERY = "query"
    CHECK = "check"
    INSERT = "insert"
    UPDATE = "update"
    DELETE = "delete"


class Compiled(NamedTuple):
    """The `text` of a statement. Its last parameters are `constants`, whose form `wire` gives."""

    text: str
    constants: Sequence[Constant]
    wire: Convert

    def values(self, given: Sequence[Wire]) -> Sequence[Wire]:
        """Return all parameters, given the first ones."""
        if not self.constants:
            return given
        added = (constant() for constant in self.constants)
        return [*given, *(None if value is None else self.wire(value) for value in added)]

    def bound(self, given: Sequence[Wire]) -> Statement:
        """Return the statement with its parameters."""
        return self.text, self.values(given)


class Batch(NamedTuple):
    """A `statement` that writes one row of a table, and its parameters for each of some `rows`."""

    use: Use
    table: StoredTable
    key: Sequence[StoredColumn]
    statement: Compiled
    rows: list[Row]


class Written(Protocol):
    """A column that is compared with what was written to it."""

    stored: StoredColumn

    def have_one_value(self, wire: Wire, other: Wire) -> bool:
        """Whether two forms are read as the same value."""


class Expected(NamedTuple):
    """The `rows` that a table must have after all writes, or their keys if they `are_gone`.

    The `query` returns the `columns` of a row. The first `key_length` of those are its key. If it
    `is_final`, that query would find what the write of a row returns.
    """

    table: StoredTable
    columns: Sequence[Written]
    key_length: int
    query: Compiled
    are_gone: bool
    is_final: bool
    rows: list[Row]

    def parameters(self, row: Row) -> Sequence[Wire]:
        """Return those of the query for a row."""
        return self.query.values(row[: self.key_length])


class Step(NamedTuple):
    """Some `batches` in order, after which the tables must be as `expected`.

    They make as many changes as are `announced` to the triggers of each policy.
    """

    batches: Sequence[Batch]
    expected: Sequence[Expected]
    announced: Mapping[Policy, int]


class Found(NamedTuple):
    """A `policy` in the triggers of a table, which is among its `partitions`.

    Its service has its own table in a `schema`. It `is_intact` if all of its triggers are there,
    unchanged and enabled.
    """

    policy: Policy
    partitions: set[TableName]
    schema: str | None
    is_intact: bool


class Triggers(Protocol):
    """The triggers in one kind of database."""

    def found(self) -> list[Found]:
        """Return the policies of all services."""

    def completed(self, policy: Policy, table: StoredTable) -> Policy:
        """Return a policy with what this kind of database adds to it."""

    def creating(self, policy: Policy, table: TableName) -> list[Statement]:
        """Return what creates the triggers of a policy, once those of its name are dropped."""

    def dropping(self, name: str) -> list[Statement]:
        """Return what drops the triggers of a name, if there are any."""

    def restoring(self, policy: Policy) -> list[Statement]:
        """Return what creates triggers again that a migration has dropped, if they still fit."""

    def announcing(self, counts: Mapping[Policy, int]) -> list[Statement]:
        """Return what lets the service make so many changes; see `Conditions.counts`."""


class Dialect(Protocol):
    """A kind of database, with an open transaction."""

    run: Run
    triggers: Triggers

    has_exact_sums: bool
    """Whether `number` exists."""

    compares_values: bool
    """Whether a query finds a value in each of its forms."""

    has_exact_decimals: bool
    """Whether a decimal has only one value in a row, and is no float near it."""

    has_sequences: bool
    """Whether `next_number` gives a number only once. If not, a transaction is the only writer."""

    def next_number(self, table: StoredTable, column: StoredColumn, field: Field) -> Statement:
        """Return the query for the number of a new row. Raises `Misfit`."""

    def own_schema(self) -> str | None:
        """Return the schema of the service's own tables."""

    def column_names(self, table: TableName) -> set[str]:
        """Return the columns of a table, or none if it does not exist."""

    def describe(self, model: Model) -> StoredTable:
        """Return a model's table. Raises `Misfit`."""

    def as_read(self, column: StoredColumn, query: Statement) -> StoredColumn:
        """Return a column with the type of a query that converts it, and has no row."""

    def references(self, schemas: Collection[str | None]) -> list[Reference]:
        """Return the foreign keys of some schemas, and all that change rows by themselves."""

    def partitions(self, table: TableName) -> set[TableName]:
        """Return a table and its partitions, as a `Reference` names them; none if it is missing.

        A table without a schema is looked for on the search path.
        """

    def fingerprint(self, tables: Collection[TableName]) -> Statement:
        """Return a cheap query whose result changes with all that decides if some tables fit."""

    def time_zone(self) -> str:
        """Return the zone in which the database gives a column the present time."""

    def wire(self, value: object) -> Wire:
        """Return the form of a driver's value, which is not None. It may raise anything."""

    def loader(self, column: StoredColumn, *, is_number: bool) -> Convert:
        """Return what undoes `wire` for a column, which holds an integer of the spec or not."""

    def exceeds(self, column: StoredColumn, value: Wire) -> bool:
        """Whether a value is plainly too large for a column, or too precise."""

    def rewritten(self, column: StoredColumn, values: Sequence[Wire]) -> Sequence[Wire]:
        """Return the forms in which a later read would return some that `store` has accepted."""

    def selected(self, field: Expression) -> Expression:
        """Return what a query selects for a column."""

    def rows(self, result: Result) -> list[Row]:
        """Return the rows of a query whose columns are `selected`."""

    def compared(self, field: Field) -> Expression:
        """Return a column for a comparison or an order."""

    def cast_of(self, value: object, column: StoredColumn | None) -> str:
        """Return the type of the parameter for a driver's value, if it goes into a column as it is.

        Without a column, it is the argument of some SQL of the model's.
        """

    def parameter(self, position: int, cast: str, use: Use) -> Term:
        """Return a parameter of a type. The first position is 1."""

    def literal(self, value: Wire) -> Term:
        """Return a constant."""

    def lower_bound(self, value: Wire, kind: Kind, places: int) -> Wire:
        """Return what is above all forms of lesser values, and not above any of this one."""

    def finds_equal(self, field: Field) -> bool:
        """Whether a value's form equals that of each row from which a field reads the value."""

    def check_form(self, value: Wire, found: Any, kind: Kind, places: int) -> None:
        """Raise `Unfit` if a query would not take a form for what a plain field has `found`."""

    def has_other_form(self, field: Field, places: int) -> Expression | None:
        """Return what is true of such a form, or None if a column cannot have one."""

    def other_forms(self, value: Wire, field: Field) -> Sequence[Wire]:
        """Return some usual forms that a lookup of a value would miss."""

    def number(self, field: Field, places: int) -> Expression:
        """Return the spec's integer in a column, on which sums never overflow."""

    def sorted(self, field: Field, places: int) -> Expression:
        """Return what sorts as the spec's integer in a column does, with the same ties."""

    def explain(self, batch: Batch) -> None:
        """Have the database plan a batch's statement. Raises `Failure` if it cannot run."""

    def store(self, steps: Sequence[Step], *, waits: bool) -> list[Statement]:
        """Write rows, or return the statements that do so with the commit.

        Either raises `Violation` unless the tables are as expected after each step. It raises
        `Locked` at once for a locked row, unless it `waits` a moment.
        """


def quoted(name: str) -> str:
    """Return a name as SQL."""
    return '"' + name.replace('"', '""') + '"'


def folded(name: str) -> str:
    """Return a name as SQLite compares it: without the case of ASCII letters."""
    return name.encode().lower().decode()


def not_as_written(label: str) -> str:
    """Return the message for a column or table that differs from what was written to it."""
    return (
        f"{label} does not keep what the operation has written, because of its type, a trigger or "
        "a foreign key; change that, or the value"
    )


def reason_of(error: Failure) -> str:
    """Return what the database says about a statement, without the advice on files and URLs."""
    return str(error).rpartition("; ")[0] or str(error)
