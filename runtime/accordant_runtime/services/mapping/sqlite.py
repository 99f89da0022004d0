"""The application's tables in SQLite, as a `Dialect`.

A column can hold a value of any type, and may convert one to its own. So rows are read again after
the writes. Comparisons name their collation, since a column's own may ignore case.

A library reads many forms as one value, such as a time with a `T`, which a query compares as text.
So only the forms that the library writes are read. A decimal is a float, which drifts when other
code adds to it. It is read if it is very near a decimal, and compared with the midpoints between.
"""

import math
import re
from collections.abc import Collection, Sequence
from decimal import Decimal
from functools import reduce
from itertools import groupby, product
from typing import Any, Final, cast
from uuid import UUID

from accordant_runtime.services.mapping.conversions import Unfit
from accordant_runtime.services.mapping.dialect import (
    Batch,
    Expected,
    Reference,
    Row,
    Run,
    Step,
    StoredColumn,
    StoredTable,
    TableName,
    Triggers,
    Use,
    Wire,
    Written,
    folded,
    not_as_written,
    quoted,
    reason_of,
)
from accordant_runtime.services.mapping.models import TIMES, Convert, Field, Kind, Misfit, Model
from accordant_runtime.services.mapping.statements import Expression, Infix, Term, call
from accordant_runtime.services.mapping.triggers.policy import PREFIX
from accordant_runtime.services.mapping.triggers.sqlite import SQLiteTriggers, ending
from accordant_runtime.services.sql.transaction import Failure, Result, Statement, Violation

_TABLE: Final = "SELECT name, type, sql FROM sqlite_master WHERE name = ? COLLATE NOCASE"
_COLUMNS: Final = 'SELECT name, type, "notnull", dflt_value, pk, hidden FROM pragma_table_xinfo(?)'
_INDEXES: Final = """
    SELECT list.name, list."unique" AND NOT list.partial, part.name, upper(part.coll)
    FROM pragma_index_list(?) AS list, pragma_index_xinfo(list.name) AS part
    WHERE part.key ORDER BY list.name, part.seqno"""
_HAS_TRIGGERS: Final = f"""SELECT 1 FROM sqlite_master
    WHERE type = 'trigger' AND tbl_name = ? COLLATE NOCASE AND name NOT GLOB '{PREFIX}*'"""
_REFERENCES: Final = """
    SELECT tables.name, keys."from", keys."table", keys."to", on_delete, on_update,
        upper(tables.sql) LIKE '%DEFERRED%', keys.id
    FROM sqlite_master AS tables, pragma_foreign_key_list(tables.name) AS keys
    WHERE tables.type = 'table' ORDER BY tables.name, keys.id, keys.seq"""
_LINKS: Final = """
    SELECT tables.name, keys."from", keys."table", keys."to",
        upper(tables.sql) LIKE '%DEFERRED%'
    FROM sqlite_master AS tables, pragma_foreign_key_list(tables.name) AS keys
    WHERE tables.type = 'table' AND lower(?) IN (lower(tables.name), lower(keys."table"))"""
_FINGERPRINT: Final = """
    SELECT group_concat(sql), (SELECT foreign_keys FROM pragma_foreign_keys) FROM sqlite_master
    WHERE lower(tbl_name) IN (SELECT value FROM json_each(?)) OR sql LIKE '%REFERENCES%'"""
_RESETS: Final = ("SET NULL", "SET DEFAULT")
_BITS: Final = 64
_ONE_FORM: Final = (Kind.INTEGER, Kind.BOOLEAN, Kind.TEXT, Kind.UUID)
_SECONDS: Final = {Kind.TIMESTAMP: "2000-01-31 23:59:59", Kind.TIME: "23:59:59"}
_TIMES: Final = {
    kind: re.compile(re.sub(r"\d", "[0-9]", seconds) + r"(\.[0-9]{3,6})?")
    for kind, seconds in _SECONDS.items()
}
_MOMENT: Final = re.compile(r"((?:[\d-]{10} )?\d\d:\d\d:\d\d)\.?(\d*)", re.ASCII)
_DATE: Final = re.compile(r"\d{4}-\d\d-\d\d", re.ASCII)
_UUID: Final = re.compile("[0-9a-fA-F]{8}(-?[0-9a-fA-F]{4}){4}[0-9a-fA-F]{8}")
_MOST_UNITS: Final = 1e14
_DRIFT: Final = 1e-4
"""A float may differ from a decimal by so much of its last place."""


class SQLite:
    """A file in which statements `run`."""

    has_exact_sums = False  # one that overflows becomes a float
    has_exact_decimals = False
    compares_values = False
    has_sequences = False

    def __init__(self, run: Run) -> None:
        self.run = run
        self.triggers: Triggers = SQLiteTriggers(run)

    def _query(self, text: str, *values: str) -> list[Any]:
        return self.run([(text, values)])[0]

    def next_number(self, table: StoredTable, column: StoredColumn, field: Field) -> Statement:
        """Return the query for the number that SQLite would give a new row."""
        greatest = f"coalesce((SELECT max({quoted(column.name)}) FROM {quoted(table.name)}), 0)"
        if not self._query(_TABLE, "sqlite_sequence"):  # no table has AUTOINCREMENT
            return f"SELECT {greatest} + 1", ()
        given = "coalesce((SELECT seq FROM sqlite_sequence WHERE name = ?), 0)"
        return f"SELECT max({greatest}, {given}) + 1", [table.name]

    def own_schema(self) -> None:
        """Return None, since a file has no schemas."""

    def column_names(self, table: TableName) -> set[str]:
        """Return the columns of a table, or none if it does not exist."""
        is_table = any(kind == "table" for _, kind, _ in self._query(_TABLE, table.name))
        return {name for name, *_ in self._query(_COLUMNS, table.name) if is_table}

    def describe(self, model: Model) -> StoredTable:
        """Return a model's table. Raises `Misfit`."""
        found = [] if model.schema not in (None, "main") else self._query(_TABLE, model.table)
        if not found:
            raise Misfit(
                f"the database has no table {model.table}; run the application's migrations, or "
                "correct the database"
            )
        name, kind, definition = found[0]
        if kind != "table":
            raise Misfit(f"{name} is a {kind}, so no index keeps its keys apart; map a table")
        spellings = {folded(field.column): field.column for field in model.fields.values()}

        def spelled(column: Any) -> Any:
            return column and spellings.get(folded(column), column)

        unique: list[Sequence[str]] = []
        indexed: set[str] = set()
        inexact: set[str] = set()
        for (_, is_unique), group in groupby(self._query(_INDEXES, name), lambda row: row[:2]):
            parts = [(spelled(column), collation) for _, _, column, collation in group]
            indexed.add(parts[0][0])
            if is_unique:
                unique.append([column for column, _ in parts])
                inexact.update(column for column, collation in parts if collation != "BINARY")
        rows = [(spelled(column), *rest) for column, *rest in self._query(_COLUMNS, name)]
        primary = [(column, type_.upper()) for column, type_, _, _, is_key, _ in rows if is_key]
        row_id = primary[0][0] if [type_ for _, type_ in primary] == ["INTEGER"] else None
        if row_id is not None:  # which needs no index
            unique.append([row_id])
            indexed.add(row_id)
        columns = {
            column: StoredColumn(
                name=column,
                label=f"{name}.{column}",
                type=type_,
                is_nullable=not is_required and column != row_id,
                has_default=default is not None or column == row_id or bool(hidden),
                default_sql=default,
                is_generated=bool(hidden),
                compares_exactly=column not in inexact,
            )
            for column, type_, is_required, default, _, hidden in rows
        }
        triggers = self._query(_HAS_TRIGGERS, name)
        links = self._query(_LINKS, name)
        has_checks = _mentions(definition, "CHECK") or any(hidden for *_, hidden in rows)
        deferred = [link for *link, is_deferred in links if is_deferred]
        referring = [spelled(column) for table, column, _, _ in deferred if table == name]
        referenced = [
            column.lower()
            for _, _, target, named in deferred
            if target.lower() == name.lower()
            for column in ([named] if named else self._primary_key(name))
        ]
        linked = (one for one in columns if one in referring or one.lower() in referenced)
        return StoredTable(
            name=name,
            sql=folded(name),
            schema=None,
            own_name=name,
            columns=columns,
            unique=unique,
            indexed=frozenset(indexed),
            has_rules=bool(has_checks or triggers or links or len(unique) > 1),
            checked_at_commit=frozenset(linked),
            is_referenced=bool(referenced),
            resolves_conflicts=_mentions(definition, "CONFLICT"),
        )

    def as_read(self, column: StoredColumn, query: Statement) -> StoredColumn:
        """Return a column as it is, once the query that converts it has run."""
        self.run([query])
        return column

    def references(self, schemas: Collection[str | None]) -> list[Reference]:
        """Return all foreign keys."""
        found = []
        for _, group in groupby(self._query(_REFERENCES), lambda row: (row[0], row[-1])):
            rows = [*group]
            table, _, target, named, on_delete, on_update, is_deferred, _ = rows[0]
            reference = Reference(
                TableName(None, folded(table)),
                [row[1] for row in rows],
                TableName(None, folded(target)),
                [row[3] for row in rows] if named else self._primary_key(target),
                deletes=on_delete == "CASCADE",
                resets=on_delete in _RESETS,
                follows=on_update in ("CASCADE", *_RESETS),
                deferrable=table if is_deferred else None,
            )
            found.append(reference)
        return found

    def partitions(self, table: TableName) -> set[TableName]:
        """Return only the table, since SQLite has no partitions."""
        return {TableName(None, folded(table.name))}

    def fingerprint(self, tables: Collection[TableName]) -> Statement:
        """Return the query for what is defined on some tables, and for all foreign keys."""
        return _FINGERPRINT, [[one.name for one in tables]]

    def time_zone(self) -> str:
        """Return the zone of CURRENT_TIMESTAMP."""
        return "UTC"

    def _primary_key(self, table: str) -> list[str]:
        return [column for column, *_, is_key, _ in self._query(_COLUMNS, table) if is_key]

    def wire(self, value: object) -> Wire:
        """Return a driver's value as SQLite holds it."""
        if isinstance(value, int) and max(value, -1 - value).bit_length() < _BITS:
            return int(value)
        if isinstance(value, str):
            return value.encode().decode()  # which refuses a lone surrogate
        if isinstance(value, float | Decimal):
            return float(value)
        if isinstance(value, bytes | bytearray | memoryview):
            return bytes(value)
        raise ValueError("SQLite has no such value")

    def loader(self, column: StoredColumn, *, is_number: bool) -> Convert:
        """Return what undoes `wire` for a column."""
        return lambda value: value

    def exceeds(self, column: StoredColumn, value: Wire) -> bool:
        """Return False, since SQLite enforces no limit of a type."""
        return False

    def rewritten(self, column: StoredColumn, values: Sequence[Wire]) -> Sequence[Wire]:
        """Return some forms as they are, since `store` compares the rows with them."""
        return values

    def selected(self, field: Expression) -> Expression:
        """Return a column as an expression, to which no converter of `detect_types` applies."""
        return self.compared(field)

    def rows(self, result: Result) -> list[Row]:
        """Return the rows of a query as they are."""
        return cast(list[Row], result)

    def compared(self, field: Expression) -> Expression:
        """Return a column for a comparison or an order."""
        return Infix(field, "COLLATE", Term("BINARY"))

    def cast_of(self, value: object, column: StoredColumn | None) -> str:
        """Return nothing, since a parameter has the type of its value."""
        return ""

    def parameter(self, position: int, cast: str, use: Use) -> Term:
        """Return a parameter."""
        return Term(f"?{position}")

    def literal(self, value: Wire) -> Term:
        """Return a constant."""
        if isinstance(value, bytes):
            return Term(f"x'{value.hex()}'")
        return Term("'" + value.replace("'", "''") + "'" if isinstance(value, str) else repr(value))

    def lower_bound(self, value: Wire, kind: Kind, places: int) -> Wire:
        """Return a timestamp without trailing zeros, or a decimal less half a unit.

        `CURRENT_TIMESTAMP` has no fraction, and a decimal may have drifted.
        """
        if kind in TIMES and "." in value:
            return value.rstrip("0").removesuffix(".")
        if kind is Kind.DECIMAL:
            if abs(value) * 10**places >= _MOST_UNITS:
                raise ValueError("no float is reliably between two such decimals")
            return value - 0.5 / 10**places
        return value

    def finds_equal(self, field: Field) -> bool:
        """Whether a field reads each value from only one form, apart from those that it refuses."""
        return field.kind in _ONE_FORM or (field.kind is Kind.OTHER and bool(field.choices))

    def check_form(self, value: Wire, found: Any, kind: Kind, places: int) -> None:
        """Raise `Unfit` if a query would not take a form for what a plain field has `found`."""
        if kind is Kind.BOOLEAN and value not in (0, 1):
            raise Unfit("is neither 0 nor 1; store it as the model does")
        if kind in TIMES and not (isinstance(value, str) and _TIMES[kind].fullmatch(value)):
            raise Unfit(f"is not written as {_SECONDS[kind]}.000000; store it as the model does")
        if kind is Kind.UUID and value != found.hex:
            raise Unfit("is not 32 hexadecimal digits in lower case; store it as the model does")
        if kind is Kind.DECIMAL and not _is_near(value, found, places):
            raise Unfit("has more digits than the model reads; round it")

    def has_other_form(self, field: Field, places: int) -> Expression | None:
        """Return what is true of such a form, or None if a column cannot have one."""
        kind = field.kind
        if kind is Kind.INTEGER:
            return Infix(call("typeof", field), "NOT IN", Term("('integer', 'null')"))
        if kind is Kind.BOOLEAN:
            return Infix(field, "NOT IN", Term("(0, 1)"))
        if kind in TIMES:
            seconds = re.sub(r"\d", "d", _SECONDS[kind])
            forms = (seconds, *(f"{seconds}.{'d' * digits}" for digits in (6, 3, 4, 5)))
            patterns = (self.literal(one.replace("d", "[0-9]")) for one in forms)
            tests = (Infix(field, "NOT GLOB", pattern) for pattern in patterns)
            return reduce(lambda left, right: Infix(left, "AND", right), tests)
        if kind is Kind.UUID:
            return Infix(field, "NOT GLOB", self.literal("[0-9a-f]" * 32))
        if kind is Kind.DECIMAL:
            units = Infix(field, "*", Term(f"1e{places}"))
            drift = call("abs", Infix(units, "-", call("round", units)))
            is_no_number = Infix(call("typeof", field), "IN", Term("('text', 'blob')"))
            return Infix(is_no_number, "OR", Infix(drift, ">", Term("0.03")))
        return None

    def other_forms(self, value: Wire, field: Field) -> Sequence[Wire]:
        """Return the forms in which other libraries and SQLite itself write a value."""
        if field.kind is Kind.TEXT and not field.is_custom:
            return ()
        forms: list[Wire] = []
        if isinstance(value, float):
            forms = [value + steps * math.ulp(value) for steps in range(-4, 5)]
        elif not isinstance(value, str):
            return ()
        elif moment := _MOMENT.fullmatch(value):
            digits = moment[2].rstrip("0")
            fractions = {f".{digits:0<{length}}".rstrip(".") for length in (0, 3, 6)}
            starts = moment[1], moment[1].replace(" ", "T")
            forms = [*map("".join, product(starts, fractions, ("", "Z", "+00:00")))]
        elif _DATE.fullmatch(value):
            forms = [f"{value} 00:00:00", f"{value} 00:00:00.000000", f"{value}T00:00:00"]
        elif _UUID.fullmatch(value):
            forms = [UUID(value).hex, str(UUID(value))]
            forms += [*map(str.upper, forms), UUID(value).bytes]
        return [form for form in dict.fromkeys(forms) if form != value]

    def number(self, field: Field, places: int) -> Expression:
        """Raise an error; see `has_exact_sums`."""
        raise ValueError("SQLite has no exact sums")

    def sorted(self, field: Field, places: int) -> Expression:
        """Return what sorts as the spec's integer in a column does, with the same ties."""
        if field.kind in TIMES:
            length = self.literal(len(f"{_SECONDS[field.kind]}.000"))
            return call("substr", Infix(field, "||", Term("'.000'")), Term("1"), length)
        if field.kind is Kind.DECIMAL:
            return call("round", Infix(field, "*", Term(f"1e{places}")))
        return self.compared(field)

    def explain(self, batch: Batch) -> None:
        """Have SQLite plan an update of one column. Raises `Failure` if it cannot run."""
        text, values = batch.statement.bound([None for _ in range(len(batch.key) + 1)])
        self.run([(f"EXPLAIN {text}", values)])

    def store(self, steps: Sequence[Step], *, waits: bool) -> list[Statement]:
        """Write rows, and compare the tables with them. Raises `Violation`."""
        for batches, expected, announced in steps:
            self.run(self.triggers.announcing(announced))
            self._write(batches)
            self.run(ending(announced))
            self._compare(expected)
        return []

    def _write(self, batches: Sequence[Batch]) -> None:
        """An error in a trigger or a check, such as malformed JSON, must not stop the node."""
        try:
            self.run([statement for batch in batches for statement in _writing(batch)])
        except Failure as error:
            if error.is_about_data or error.is_about_statement:
                raise Violation(
                    "a column or a trigger has refused a row", reason_of(error)
                ) from None
            raise

    def _compare(self, expected: Sequence[Expected]) -> None:
        for one in expected:
            for row in one.rows:
                found = self._query(one.query.text, *one.parameters(row))
                if bool(found) == one.are_gone:
                    raise Violation(not_as_written(one.table.name))
                if found:
                    _compare_row(one.columns, found[0], row)


def _compare_row(columns: Sequence[Written], found: Row, row: Row) -> None:
    """A column may turn 1 into 1.0, which is equal, but is not the same to every field."""
    for column, stored, written in zip(columns, found, row, strict=True):
        is_alike = type(stored) is type(written) or column.have_one_value(stored, written)
        if stored != written or not is_alike:
            raise Violation(not_as_written(column.stored.label))


def _writing(batch: Batch) -> list[Statement]:
    """`OR ABORT` overrides a table's `ON CONFLICT REPLACE`, which would delete other rows.

    But it also overrides the clauses in triggers, so no other table gets it. Django has no such
    clause, so it is added here.
    """
    text = batch.statement.text
    if batch.table.resolves_conflicts and batch.use is not Use.DELETE:
        text = text.replace(" ", " OR ABORT ", 1)
    rows = [*map(batch.statement.values, batch.rows)]
    if batch.use is Use.INSERT:  # the connection takes its values by column
        return [(text, [list(column) for column in zip(*rows, strict=True)])]
    return [(text, row) for row in rows]


def _is_near(value: Wire, found: Decimal, places: int) -> bool:
    """Whether only the rounding of floats can have led from a decimal to a stored value."""
    if not isinstance(value, float):
        return isinstance(value, int) and value == found
    unit = 10.0 ** min(int(found.as_tuple().exponent), -places)
    return abs(value - float(found)) <= min(max(unit * _DRIFT, 4 * math.ulp(value)), unit / 4)


def _mentions(definition: str, word: str) -> bool:
    """Whether a table may have a clause that no pragma lists. A name or a comment counts too."""
    return re.search(rf"\b{word}\b", definition, re.IGNORECASE) is not None
