"""The application's tables in PostgreSQL, as a `Dialect`.

Values travel as text, which psycopg writes and reads as it would for the application. The writes,
and the queries that compare the tables with them, run in the block of the commit
(engines/postgresql_script.py). So no row stays locked while a node is paused, and the server logs
no row that it has refused.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from decimal import Decimal
from typing import Any, Final

from psycopg import postgres
from psycopg.adapt import PyFormat, Transformer
from psycopg.pq import Format

from accordant_runtime.services.engines.postgresql_script import VERIFY
from accordant_runtime.services.engines.postgresql_session import check_tables, literal
from accordant_runtime.services.mapping.dialect import (
    Action,
    Batch,
    Expected,
    Reference,
    Row,
    Run,
    Step,
    StoredColumn,
    StoredTable,
    Wire,
    not_as_written,
    quoted,
)
from accordant_runtime.services.mapping.models import Convert, Field, Kind, Misfit, Model
from accordant_runtime.services.mapping.sessions import ApplicationSession, location
from accordant_runtime.services.sql.transaction import Result, Statement

SETTINGS: Final[Mapping[str, str]] = {
    # psycopg reads values in these forms.
    "datestyle": "ISO",
    "intervalstyle": "postgres",
    "extra_float_digits": "1",
    # A merge join would go through a whole index to write a few rows, if the table seemed small.
    "enable_mergejoin": "off",
}

_GIVE_WAY: Final = "SET LOCAL lock_timeout = '50ms'"
"""Our writes may deadlock with the application's. We give up long before the server looks for that,
since it might end the other transaction."""

_GIVE_WAY_AT_ONCE: Final = "SET LOCAL lock_timeout = '1ms'"

_TABLE: Final = """
    SELECT c.oid, nspname, c.oid::regclass::text,
        relkind = 'p' OR relkind = 'r' AND NOT EXISTS (
            SELECT FROM pg_catalog.pg_inherits WHERE inhparent = c.oid)
    FROM pg_catalog.pg_class AS c JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid,
        json_array_elements_text($2::json) WITH ORDINALITY AS path (name, position)
    WHERE relname = $1 AND nspname = path.name ORDER BY position LIMIT 1"""
_COLUMNS: Final = """
    SELECT attname, format_type(atttypid, atttypmod), NOT attnotnull,
        atthasdef OR attidentity <> '' OR own.typdefault IS NOT NULL, attgenerated <> '',
        base.oid, (SELECT json_agg(enumlabel) FROM pg_catalog.pg_enum WHERE enumtypid = base.oid),
        quote_ident(nspname) || '.' || quote_ident(base.typname),
        greatest(atttypmod, own.typtypmod), coalesce(collisdeterministic, true),
        attidentity <> '' OR coalesce((
            SELECT pg_get_expr(adbin, adrelid) FROM pg_catalog.pg_attrdef
            WHERE adrelid = attrelid AND adnum = attnum), own.typdefault) LIKE '%nextval(%'
    FROM pg_catalog.pg_attribute JOIN pg_catalog.pg_type AS own ON own.oid = atttypid
        JOIN pg_catalog.pg_type AS base ON base.oid = coalesce(nullif(own.typbasetype, 0), own.oid)
        JOIN pg_catalog.pg_namespace AS n ON base.typnamespace = n.oid
        LEFT JOIN pg_catalog.pg_collation AS c ON c.oid = attcollation
    WHERE attrelid = $1::oid AND attnum > 0 AND NOT attisdropped"""
_INDEXES: Final = """
    SELECT indisunique AND indimmediate AND indpred IS NULL, (
        SELECT json_agg(attname ORDER BY position)
        FROM unnest(indkey::int2[]) WITH ORDINALITY AS part (number, position)
            LEFT JOIN pg_catalog.pg_attribute ON attrelid = indrelid AND attnum = number
        WHERE position <= indnkeyatts)
    FROM pg_catalog.pg_index WHERE indrelid = $1::oid AND indisvalid"""
_TRIGGERS: Final = """
    SELECT tgname FROM pg_catalog.pg_trigger
    WHERE tgrelid = $1::oid AND NOT tgisinternal AND tgenabled <> 'D' ORDER BY tgname"""
_HAS_RULES: Final = """
    WITH tables (id) AS (
        SELECT $1::oid UNION SELECT relid::oid FROM pg_catalog.pg_partition_tree($1::oid))
    SELECT FROM tables
    WHERE EXISTS (SELECT FROM pg_catalog.pg_constraint
            WHERE conrelid = id AND contype NOT IN ('p', 'u', 'n'))
        OR (SELECT count(*) FROM pg_catalog.pg_index WHERE indrelid = id AND indisunique) > 1
        OR EXISTS (SELECT FROM pg_catalog.pg_trigger WHERE tgrelid = id)
        OR EXISTS (SELECT FROM pg_catalog.pg_rewrite WHERE ev_class = id)
        OR EXISTS (SELECT FROM pg_catalog.pg_attribute
                JOIN pg_catalog.pg_type AS own ON own.oid = atttypid
            WHERE attrelid = id AND (typtype = 'd' OR attgenerated <> ''))"""
"""Both ends of a foreign key have triggers. A domain may have a check."""
_REFERENCES: Final = """
    SELECT (SELECT json_build_array(nspname, relname) FROM pg_catalog.pg_class AS c
            JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid WHERE c.oid = conrelid),
        (SELECT json_agg(attname) FROM pg_catalog.pg_attribute
            WHERE attrelid = conrelid AND attnum = ANY (conkey)),
        (SELECT json_build_array(nspname, relname) FROM pg_catalog.pg_class AS c
            JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid WHERE c.oid = confrelid),
        (SELECT json_agg(attname) FROM pg_catalog.pg_attribute
            WHERE attrelid = confrelid AND attnum = ANY (confkey)),
        confdeltype, confupdtype
    FROM pg_catalog.pg_constraint
    WHERE contype = 'f' AND (confdeltype IN ('c', 'n', 'd') OR confupdtype IN ('c', 'n', 'd'))"""

_BITS: Final = {"int2": 16, "int4": 32, "int8": 64}
_EXACT: Final = (
    *(*_BITS, "bool", "text", "varchar", "numeric"),
    *("uuid", "bytea", "date", "time", "timestamp", "timestamptz"),
)
_KINDS: Final[Mapping[str, Sequence[Kind]]] = {
    **dict.fromkeys(_BITS, (Kind.INTEGER,)),
    **dict.fromkeys(("text", "varchar", "bpchar"), (Kind.TEXT, Kind.UUID, Kind.OTHER)),
    **dict.fromkeys(("timestamp", "timestamptz"), (Kind.TIMESTAMP,)),
    **dict.fromkeys(("float4", "float8", "date", "json", "jsonb", "bytea"), (Kind.OTHER,)),
    "bool": (Kind.BOOLEAN,),
    "numeric": (Kind.DECIMAL, Kind.OTHER),
    "uuid": (Kind.UUID, Kind.TEXT),
}
_HEADER: Final = 4
"""The modifier of a type is so much greater than the limits that it encodes."""

_LARGEST_EXPONENT: Final = 1000


class PostgreSQL:
    """A database in which statements `run`. `path` returns its search path.

    A table must be the one that the `application` finds.
    """

    has_exact_sums = True
    has_exact_decimals = True

    def __init__(
        self, run: Run, path: Callable[[], Sequence[str]], application: ApplicationSession
    ) -> None:
        self.run = run
        self._path = path
        self._application = application
        self._transformer = Transformer()

    def describe(self, model: Model) -> StoredTable:
        """Return a model's table. Raises `Misfit`."""
        path = [model.schema] if model.schema else [*self._path()]
        [found] = self.run([(_TABLE, [model.table, json.dumps(path)])])
        if not found:
            raise Misfit(
                f"the database has no table {model.table} in the schema {' or '.join(path)}; "
                "run the application's migrations, or correct the database or the search path in "
                "its URL"
            )
        [(number, schema, name, is_plain)] = found
        if is_plain != "t":
            raise Misfit(
                f"{name} is a view or has tables that inherit from it, so no index keeps its keys "
                "apart; map a plain or a partitioned table"
            )
        [[(own,)]] = self.run([(location(_qualified(schema, model.table)), ())])
        self._application.check(model, own)
        check_tables(self.run, schema, [model.table])
        columns, indexes, triggers, rules = self.run(
            [(text, [number]) for text in (_COLUMNS, _INDEXES, _TRIGGERS, _HAS_RULES)]
        )
        parts = [(is_unique == "t", json.loads(names)) for is_unique, names in indexes]
        return StoredTable(
            name=name,
            sql=_qualified(schema, model.table),
            columns={row[0]: _column(name, row) for row in columns},
            unique=[names for is_unique, names in parts if is_unique],
            indexed=frozenset(names[0] for _, names in parts),
            triggers=[trigger for (trigger,) in triggers],
            has_rules=bool(rules),
        )

    def references(self) -> list[Reference]:
        """Return the foreign keys that change rows by themselves."""
        [found] = self.run([(_REFERENCES, ())])
        return [
            Reference(
                _qualified(*json.loads(table)),
                json.loads(columns),
                _qualified(*json.loads(target)),
                json.loads(referenced),
                deletes=on_delete == "c",
                resets=on_delete in ("n", "d"),
                follows=on_update in ("c", "n", "d"),
            )
            for table, columns, target, referenced, on_delete, on_update in found
        ]

    def wire(self, value: object) -> Wire:
        """Return the text of a driver's value. It refuses what would make a query fail."""
        if isinstance(value, int) and value.bit_length() >= _BITS["int8"]:
            raise ValueError("too large")
        if isinstance(value, Decimal) and abs(value.adjusted()) > _LARGEST_EXPONENT:
            raise ValueError("too large")
        dumped = self._transformer.get_dumper(value, PyFormat.TEXT).dump(value)
        return None if dumped is None else bytes(dumped).decode()

    def loader(self, column: StoredColumn, model: Model) -> Convert:
        """Return what undoes `wire` for a column."""
        if _type_name(column) in ("json", "jsonb") and not model.decodes_json:
            return str
        load = self._transformer.get_loader(column.type_code or 0, Format.TEXT).load
        return lambda text: load(text.encode())

    def exceeds(self, column: StoredColumn, value: Wire) -> bool:
        """Whether a value is plainly too large for a column, or too precise."""
        name = _type_name(column)
        limit = column.modifier - _HEADER
        if name in _BITS:
            half = 1 << (_BITS[name] - 1)
            return not -half <= int(value) < half
        if name in ("varchar", "bpchar"):
            return 0 <= limit < len(value)
        if name == "numeric" and limit >= 0 and (number := Decimal(value)):
            digits, places = divmod(limit, 1 << 16)
            return places <= digits and number.adjusted() >= digits - places
        return False

    def rewritten(self, column: StoredColumn, values: Sequence[Wire]) -> Sequence[Wire]:
        """Return the texts in which a later read would return some that `store` has accepted.

        `store` compares a column with the value after its cast, which may already round. Only the
        casts to the types that compare exactly are known to keep what psycopg reads back.
        """
        if column.compares_exactly:
            return values
        numbered = "jsonb_array_elements($1::jsonb) WITH ORDINALITY AS given (parts, position)"
        query = f"SELECT concat({_given(0, column)}) FROM {numbered} ORDER BY position"
        [result] = self.run([_with_rows(query, [(value,) for value in values])])
        return [text for (text,) in result]

    def selected(self, column: StoredColumn) -> str:
        """Return the SQL for a column. A mark tells the empty text from NULL."""
        name = self.compared(column)
        return f"CASE WHEN num_nulls({name}) = 0 THEN concat('=', {name}) END"

    def rows(self, result: Result) -> list[Row]:
        """Return the rows of a query whose columns are `selected`."""
        return [tuple([text[1:] if text else None for text in row]) for row in result]

    def compared(self, column: StoredColumn) -> str:
        """Return the SQL for a column in a comparison or an order."""
        return f"t.{quoted(column.name)}"

    def parameter(self, position: int, column: StoredColumn | None) -> str:
        """Return the SQL for a parameter that is compared with a column, or with a `number`."""
        return f"${position}::{'numeric' if column is None else column.cast}"

    def literal(self, value: Wire) -> str:
        """Return the SQL for a constant."""
        return literal(value)

    def lower_bound(self, value: Wire, kind: Kind, places: int) -> Wire:
        """Return a value as it is, since the server compares values and not their forms."""
        return value

    def finds_equal(self, field: Field) -> bool:
        """Return True, for the same reason."""
        return True

    def check_form(self, value: Wire, found: Any, kind: Kind, places: int) -> None:
        """Accept any form, since the server has written it."""

    def has_other_form(self, column: StoredColumn, kind: Kind, places: int) -> str | None:
        """Return None, for the same reason."""
        return None

    def number(self, column: StoredColumn, kind: Kind, places: int) -> str:
        """Return the SQL for the spec's integer in a column, on which sums never overflow."""
        if kind is Kind.TIMESTAMP:
            return f"round(extract(epoch FROM {self.sorted(column, kind, 0)}) * 1000)::numeric"
        return f"{self.compared(column)}::numeric * {10**places}"

    def sorted(self, column: StoredColumn, kind: Kind, places: int) -> str:
        """Return SQL that sorts as the spec's integer in a column does, with the same ties."""
        name = self.compared(column)
        return f"date_trunc('milliseconds', {name})" if kind is Kind.TIMESTAMP else name

    def store(self, steps: Sequence[Step], *, waits: bool) -> list[Statement]:
        """Return the statements that write rows, and then compare the tables with them."""
        limit = _GIVE_WAY if waits else _GIVE_WAY_AT_ONCE
        return [(limit, ()), *(statement for step in steps for statement in _storing(step))]


def _storing(step: Step) -> list[Statement]:
    """Deferred constraints and triggers run at the end of each step, and so inside the block."""
    batches, expected = step
    return [
        ("SET CONSTRAINTS ALL DEFERRED", ()),
        *(_with_rows(_writing(batch), batch.rows) for batch in batches),
        ("SET CONSTRAINTS ALL IMMEDIATE", ()),
        *(_with_rows(_comparing(one), one.rows) for one in expected if one.rows),
        *(_with_rows(_missing(one), one.gone) for one in expected if one.gone),
    ]


def _qualified(schema: str, table: str) -> str:
    return f"{quoted(schema)}.{quoted(table)}"


def _type_name(column: StoredColumn) -> str:
    return _built_in(column.type_code or 0)


def _built_in(code: int) -> str:
    """Return the name of a built-in type other than an array, or else nothing."""
    found = postgres.types.get(code)
    return found.name if found is not None and found.oid == code else ""


def _column(table: str, row: Sequence[str]) -> StoredColumn:
    name, type_, nullable, default, generated, code, labels, cast, *rest = row
    modifier, deterministic, numbered = rest
    built_in = _built_in(int(code))
    is_rounded = built_in in ("timestamp", "timestamptz") and int(modifier) >= 0
    return StoredColumn(
        name=name,
        label=f"{table}.{name}",
        type=type_,
        is_nullable=nullable == "t",
        has_default=default == "t",
        is_generated=generated == "t",
        is_numbered=numbered == "t",
        fraction_digits=int(modifier) if is_rounded else None,
        compares_exactly=bool(labels) or (built_in in _EXACT and deterministic == "t"),
        kinds=_KINDS.get(built_in, ()),
        type_code=int(code),
        cast="pg_catalog.int8" if built_in in _BITS else cast,
        modifier=int(modifier),
        labels=frozenset(json.loads(labels)) if labels else None,
    )


_GIVEN: Final = "jsonb_array_elements($1::jsonb) AS given (parts)"


def _with_rows(text: str, rows: Sequence[Row]) -> Statement:
    return text, [json.dumps(rows, ensure_ascii=False)]


def _given(position: int, column: StoredColumn) -> str:
    """The cast has no limits, since a cast to `varchar(8)` would cut a text off in silence."""
    return f"(given.parts ->> {position})::{column.cast}"


def _in_local_time(position: int, column: StoredColumn) -> str:
    """A default may have an offset, which the cast of a text would drop.

    The application's driver sends it as a `timestamptz`, which the session's time zone converts.
    """
    text = f"(given.parts ->> {position})"
    return (
        f"CASE WHEN {text} ~ ':[0-9.]+[+-][0-9]' THEN {text}::timestamptz::{column.cast} "
        f"ELSE {_given(position, column)} END"
    )


def _has_key(key: Sequence[StoredColumn]) -> str:
    return " AND ".join(f"t.{quoted(one.name)} = {_given(at, one)}" for at, one in enumerate(key))


def _writing(batch: Batch) -> str:
    table = batch.table.sql
    everything = enumerate((*batch.key, *batch.columns))
    values = {column.name: _given(at, column) for at, column in everything}
    if batch.action is Action.DELETE:
        return f"DELETE FROM {table} AS t USING {_GIVEN} WHERE {_has_key(batch.key)}"
    if batch.action is Action.UPDATE:
        changes = ", ".join(f"{quoted(one.name)} = {values[one.name]}" for one in batch.columns)
        return f"UPDATE {table} AS t SET {changes} FROM {_GIVEN} WHERE {_has_key(batch.key)}"
    for at, column in enumerate(batch.columns, len(batch.key)):
        if _type_name(column) in ("timestamp", "date"):
            values[column.name] = _in_local_time(at, column)
    values |= batch.expressions
    key = ", ".join(quoted(column.name) for column in batch.key)
    # If another transaction has just inserted the key, this clause makes that a serialization
    # failure, which is repeated. A duplicate in any other column remains a violation.
    return (
        f"INSERT INTO {table} ({', '.join(map(quoted, values))}) "
        f"SELECT {', '.join(values.values())} FROM {_GIVEN} ON CONFLICT ({key}) DO NOTHING"
    )


def _comparing(expected: Expected) -> str:
    """Return the query for the first column or row that differs from what was written."""
    cases = "".join(
        f" WHEN {_differs(at, column)} THEN {literal(not_as_written(column.label))}"
        for at, column in enumerate(expected.columns, len(expected.key))
    )
    problem = f"CASE WHEN false THEN ''{cases} ELSE '' END"
    found = f"SELECT {problem} FROM {expected.table.sql} AS t WHERE {_has_key(expected.key)}"
    absent = literal(not_as_written(expected.table.name))
    return f"{VERIFY} nullif(max(coalesce(({found}), {absent})), '') FROM {_GIVEN}"


def _differs(position: int, column: StoredColumn) -> str:
    stored = f"t.{quoted(column.name)}"
    given = _given(position, column)
    if column.compares_exactly:
        return f"{stored} IS DISTINCT FROM {given}"
    return (
        f"num_nulls({stored}) <> num_nulls({given}) "
        f'OR concat({stored}) COLLATE "C" <> concat({given})'
    )


def _missing(expected: Expected) -> str:
    """Return the query for a row that remains although it was deleted."""
    problem = literal(not_as_written(expected.table.name))
    found = f"SELECT {problem} FROM {expected.table.sql} AS t WHERE {_has_key(expected.key)}"
    return f"{VERIFY} max(({found})) FROM {_GIVEN}"
