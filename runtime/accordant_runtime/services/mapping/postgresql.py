"""The application's tables in PostgreSQL, as a `Dialect`.

Values travel as text, which the adapters of the application's connection write and read. The
writes, and the queries that compare the tables with them, run in the block of the commit
(engines/postgresql_script.py). So no row stays locked while a node is paused, and the server logs
no row that it has refused. The library's statements are on one row, so the block repeats them.
On the caller's connection, they are plain statements, or a loop of their own if there are many.
"""

import json
import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from decimal import Decimal
from functools import lru_cache
from itertools import groupby
from typing import Any, Final

from psycopg import abc, postgres
from psycopg.adapt import PyFormat, Transformer
from psycopg.pq import Format

from accordant_runtime.services.engines.postgresql import Server
from accordant_runtime.services.engines.postgresql_script import VERIFY, ForEach, Json
from accordant_runtime.services.engines.postgresql_session import check_tables, literal, parse_path
from accordant_runtime.services.identity import parse_identity
from accordant_runtime.services.mapping import tenants
from accordant_runtime.services.mapping.dialect import (
    WRITING_BLOCK,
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
    not_as_written,
    quoted,
)
from accordant_runtime.services.mapping.models import TIMES, Convert, Field, Kind, Misfit, Model
from accordant_runtime.services.mapping.sessions import Sessions
from accordant_runtime.services.mapping.statements import Expression, Infix, Term, call
from accordant_runtime.services.mapping.triggers.policy import PREFIX
from accordant_runtime.services.mapping.triggers.postgresql import PostgreSQLTriggers, ending
from accordant_runtime.services.sql.transaction import Result, Statement

SETTINGS: Final[Mapping[str, str]] = {
    # psycopg reads values in these forms.
    "datestyle": "ISO",
    "intervalstyle": "postgres",
    "extra_float_digits": "1",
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
_HOLDERS: Final = """
    SELECT nspname, has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')
    FROM pg_catalog.pg_class AS c JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid
    WHERE relname = $1 AND relkind IN ('r', 'p') ORDER BY nspname"""
_DOMAINS: Final = """LATERAL (
    WITH RECURSIVE chain AS (
        SELECT t.* FROM pg_catalog.pg_type AS t WHERE t.oid = own.oid
        UNION ALL SELECT t.* FROM pg_catalog.pg_type AS t JOIN chain ON t.oid = chain.typbasetype)
    SELECT max(oid::int8) FILTER (WHERE typbasetype = 0)::oid AS base, max(typtypmod) AS modifier
    FROM chain) AS domains
    JOIN pg_catalog.pg_type AS base ON base.oid = domains.base
    JOIN pg_catalog.pg_namespace AS n ON base.typnamespace = n.oid"""
"""The `base` type below the type `own`, which may be a domain over a domain."""
_COLUMNS: Final = f"""
    SELECT attname, format_type(atttypid, atttypmod), NOT attnotnull,
        atthasdef OR attidentity <> '' OR own.typdefault IS NOT NULL, attgenerated <> '',
        base.oid, (SELECT json_agg(enumlabel) FROM pg_catalog.pg_enum WHERE enumtypid = base.oid),
        quote_ident(nspname) || '.' || quote_ident(base.typname),
        greatest(atttypmod, domains.modifier), coalesce(collisdeterministic, true),
        attidentity <> '', coalesce((
            SELECT pg_get_expr(adbin, adrelid) FROM pg_catalog.pg_attrdef
            WHERE adrelid = attrelid AND adnum = attnum), own.typdefault)
    FROM pg_catalog.pg_attribute JOIN pg_catalog.pg_type AS own ON own.oid = atttypid
        CROSS JOIN {_DOMAINS}
        LEFT JOIN pg_catalog.pg_collation AS c ON c.oid = attcollation
    WHERE attrelid = $1::oid AND attnum > 0 AND NOT attisdropped"""
_TYPE_OF: Final = f"""
    SELECT base.oid, quote_ident(nspname) || '.' || quote_ident(base.typname),
        (SELECT json_agg(enumlabel) FROM pg_catalog.pg_enum WHERE enumtypid = base.oid)
    FROM pg_catalog.pg_type AS own CROSS JOIN {_DOMAINS}
    WHERE own.oid = pg_typeof(({{query}}))"""
_INDEXES: Final = """
    SELECT indisunique AND indimmediate AND indpred IS NULL, (
        SELECT json_agg(attname ORDER BY position)
        FROM unnest(indkey::int2[]) WITH ORDINALITY AS part (number, position)
            LEFT JOIN pg_catalog.pg_attribute ON attrelid = indrelid AND attnum = number
        WHERE position <= indnkeyatts)
    FROM pg_catalog.pg_index WHERE indrelid = $1::oid AND indisvalid"""
_PARTITIONS: Final = """
    SELECT nspname, relname
    FROM pg_catalog.pg_class AS c JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid
    WHERE c.oid = ANY ($1::oid || ARRAY(SELECT relid::oid FROM pg_partition_tree($1::oid)))"""
_IS_REWRITTEN: Final = "SELECT 1 FROM pg_catalog.pg_rewrite WHERE ev_class = $1::oid"
_HAS_RULES: Final = f"""
    WITH tables (id) AS (
        SELECT $1::oid UNION SELECT relid::oid FROM pg_catalog.pg_partition_tree($1::oid))
    SELECT 1 FROM tables
    WHERE EXISTS (SELECT FROM pg_catalog.pg_constraint
            WHERE conrelid = id AND contype NOT IN ('p', 'u', 'n'))
        OR (SELECT count(*) FROM pg_catalog.pg_index WHERE indrelid = id AND indisunique) > 1
        OR EXISTS (SELECT FROM pg_catalog.pg_trigger
            WHERE tgrelid = id AND NOT starts_with(tgname, '{PREFIX}'))
        OR EXISTS (SELECT FROM pg_catalog.pg_rewrite WHERE ev_class = id)
        OR EXISTS (SELECT FROM pg_catalog.pg_attribute
                JOIN pg_catalog.pg_type AS own ON own.oid = atttypid
            WHERE attrelid = id AND (typtype = 'd' OR attgenerated <> ''))"""
"""Both ends of a foreign key have triggers. A domain may have a check."""
_SEQUENCE: Final = """
    SELECT (pg_identify_object('pg_catalog.pg_class'::regclass, id, 0)).identity,
        has_sequence_privilege(id, 'USAGE, UPDATE')
    FROM to_regclass(coalesce(nullif($1, ''), pg_get_serial_sequence($2, $3))) AS id"""
_REFERENCES: Final = """
    SELECT (SELECT json_build_array(nspname, relname) FROM pg_catalog.pg_class AS c
            JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid WHERE c.oid = conrelid),
        (SELECT json_agg(attname) FROM pg_catalog.pg_attribute
            WHERE attrelid = conrelid AND attnum = ANY (conkey)),
        (SELECT json_build_array(nspname, relname) FROM pg_catalog.pg_class AS c
            JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid WHERE c.oid = confrelid),
        (SELECT json_agg(attname) FROM pg_catalog.pg_attribute
            WHERE attrelid = confrelid AND attnum = ANY (confkey)),
        confdeltype, confupdtype,
        CASE WHEN condeferrable THEN format('%s.%I', connamespace::regnamespace, conname) END
    FROM pg_catalog.pg_constraint
    WHERE contype = 'f' AND (confdeltype IN ('c', 'n', 'd') OR confupdtype IN ('c', 'n', 'd')
        OR EXISTS (SELECT FROM pg_catalog.pg_class AS c
            JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid
            WHERE c.oid IN (conrelid, confrelid) AND nspname = ANY ($1)))"""
_FINGERPRINT: Final = """
    SELECT concat_ws(' ', id::oid, row_security_active(id),
        (SELECT sum(objid::int8) FROM pg_catalog.pg_depend
            WHERE refclassid = 'pg_catalog.pg_class'::regclass AND refobjid = id),
        ARRAY(SELECT concat(t.xmin, '/', (SELECT xmin FROM pg_catalog.pg_proc WHERE oid = tgfoid))
            FROM pg_catalog.pg_trigger AS t WHERE tgrelid = id AND NOT tgisinternal ORDER BY oid),
        (SELECT xmin FROM pg_catalog.pg_class WHERE oid = id))
    FROM unnest($1::text[]) AS name, to_regclass(name) AS id"""
"""Each index, constraint, trigger, rule and child of a table has a row in `pg_depend`."""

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
_WITHOUT_OFFSET: Final = re.compile(r"[\d-]+ [\d:.]+")

type _Writes = tuple[str, Sequence[Sequence[Wire]]]
"""A statement on one row, and its parameters for each of some rows."""

RETURNED: Final = "/* what is not as written */"
"""The end of a write that returns one row, which may say why it must be undone."""

_FEW: Final = 6
"""So many writes cost less than compiling a loop, even if each is a round trip."""

_PART: Final = re.compile(r"\(\$1::jsonb ->> (\d+)\)")
_GIVEN: Final = '"given row"'
"""The name under which a check has each row that was written, as a JSON array."""


class PostgreSQL:
    """The database of a `server`, which has connected. The library has opened its `sessions`.

    If its transactions take `locks`, they are not SERIALIZABLE. A connection that `is_borrowed`
    has no block of the commit.
    """

    has_exact_sums = True
    has_exact_decimals = True
    compares_values = True
    has_sequences = True

    def __init__(
        self,
        server: Server,
        sessions: Sessions | None,
        adapters: Callable[[], Any],
        *,
        locks: bool = False,
        is_borrowed: bool = False,
    ) -> None:
        self._locks = locks
        self._is_borrowed = is_borrowed
        self.run: Run = server.run
        self.triggers: Triggers = PostgreSQLTriggers(self)
        self._server = server
        self._sessions = sessions
        self._adapters = adapters() if sessions is None else None
        self.forget_context()

    def forget_context(self) -> None:
        """Refer to no connection, until the next value is converted."""
        self._context: Any = None
        self._transformers = Transformer(), Transformer()

    def _current(self) -> tuple[abc.Transformer, abc.Transformer]:
        """Return what dumps values, also while disconnected, and what loads them."""
        context: Any = self._sessions.context if self._sessions else self._adapters
        if context is not self._context:
            self._context = context
            self._transformers = Transformer(context.adapters), Transformer(context)
        return self._transformers

    def next_number(self, table: StoredTable, column: StoredColumn, field: Field) -> Statement:
        """Return the query for the number of a new row. Raises `Misfit`."""
        in_default = re.fullmatch(r"nextval\('(.*)'::regclass\)", column.default_sql or "")
        named = field.sequence or (in_default and in_default[1].replace("''", "'"))
        [[(sequence, may_use)]] = self.run([(_SEQUENCE, [named or "", table.sql, column.name])])
        if sequence is None:
            raise Misfit(
                f"{column.label} has no sequence from which `fresh` could draw; make it an "
                "identity column, or let its default be a plain `nextval`"
            )
        if may_use != "t":
            raise Misfit(
                f"`fresh` draws from {sequence}; GRANT USAGE on that sequence to this user"
            )
        return "SELECT nextval($1::text::regclass)", [sequence]

    def own_schema(self) -> str | None:
        """Return the schema of the service's own tables."""
        return self._server.schema

    def column_names(self, table: TableName) -> set[str]:
        """Return the columns of a table, or none if it does not exist."""
        [found] = self.run([(_TABLE, [table.name, json.dumps([table.schema])])])
        queries = [(_COLUMNS, [number]) for number, *_, is_plain in found if is_plain == "t"]
        return {name for columns in self.run(queries) for name, *_ in columns}

    def describe(self, model: Model) -> StoredTable:
        """Return a model's table. Raises `Misfit`."""
        path = self._server.path
        found = _found(self.run, model, path)
        if found is None:
            raise Misfit(
                f"the database has no table {model.table} in the schema "
                f"{model.schema or ' or '.join(path)}; run the application's migrations, or "
                "correct the database or the search path"
            )
        number, schema, name, is_plain = found
        if is_plain != "t":
            raise Misfit(
                f"{name} is a view or has tables that inherit from it, so no index keeps its keys "
                "apart; map a plain or a partitioned table"
            )
        if self._sessions is not None and self._server.is_pooled():
            settings = self._sessions.settings
            user = settings.get("role", self._server.info().user)
            if _found(self.run, model, parse_path(settings.get("search_path", ""), user)) != found:
                raise Misfit(
                    f"the application's session has not found {schema}.{model.table}. Behind a "
                    "pooler, a search path may be another client's; give it with ALTER ROLE"
                )
        partitions = sorted(self.partitions(TableName(schema, model.table)))
        for home, group in groupby(partitions, lambda one: one.schema):
            check_tables(self.run, str(home), [one.name for one in group])
        columns, indexes, rewriting, rules = self.run(
            [(text, [number]) for text in (_COLUMNS, _INDEXES, _IS_REWRITTEN, _HAS_RULES)]
        )
        parts = [(is_unique == "t", json.loads(names)) for is_unique, names in indexes]
        return StoredTable(
            name=name,
            sql=_qualified(schema, model.table),
            schema=schema,
            own_name=model.table,
            columns={row[0]: _column(name, row) for row in columns},
            unique=[names for is_unique, names in parts if is_unique],
            indexed=frozenset(names[0] for _, names in parts),
            has_rules=bool(rules),
            is_rewritten=bool(rewriting),
        )

    def as_read(self, column: StoredColumn, query: Statement) -> StoredColumn:
        """Return a column with the type of a query that converts it, and has no row."""
        text, values = query
        [[(code, cast, labels)]] = self.run([(_TYPE_OF.format(query=text), values)])
        return replace(
            column,
            fraction_digits=None,
            compares_exactly=bool(labels) or _built_in(int(code)) in _EXACT,
            kinds=(),
            type_code=int(code),
            cast=cast,
            modifier=-1,
            labels=frozenset(json.loads(labels)) if labels else None,
        )

    def references(self, schemas: Collection[str | None]) -> list[Reference]:
        """Return the foreign keys of some schemas, and all that change rows by themselves."""
        [found] = self.run([(_REFERENCES, [[*map(str, schemas)]])])
        return [
            Reference(
                TableName(*json.loads(table)),
                json.loads(columns),
                TableName(*json.loads(target)),
                json.loads(referenced),
                deletes=on_delete == "c",
                resets=on_delete in ("n", "d"),
                follows=on_update in ("c", "n", "d"),
                deferrable=deferrable or None,
            )
            for table, columns, target, referenced, on_delete, on_update, deferrable in found
        ]

    def partitions(self, table: TableName) -> set[TableName]:
        """Return a table and its partitions; none if it is missing."""
        schemas = json.dumps([table.schema] if table.schema else [*self._server.path])
        [found] = self.run([(_TABLE, [table.name, schemas])])
        results = self.run([(_PARTITIONS, [number]) for number, *_ in found])
        return {TableName(schema, name) for rows in results for schema, name in rows}

    def fingerprint(self, tables: Collection[TableName]) -> Statement:
        """Return the query for the versions of some tables, and of what is defined on them."""
        return _FINGERPRINT, [sorted(_qualified(str(schema), name) for schema, name in tables)]

    def time_zone(self) -> str:
        """Return the zone of the session."""
        return self.run([("SELECT current_setting('timezone')", ())])[0][0][0]

    def wire(self, value: object) -> Wire:
        """Return the text of a driver's value. It refuses what would make a query fail."""
        if isinstance(value, int) and max(value, -1 - value).bit_length() >= _BITS["int8"]:
            raise ValueError("too large")
        if isinstance(value, Decimal) and abs(value.adjusted()) > _LARGEST_EXPONENT:
            raise ValueError("too large")
        dumped = self._current()[0].get_dumper(value, PyFormat.TEXT).dump(value)
        return None if dumped is None else bytes(dumped).decode()

    def loader(self, column: StoredColumn, *, is_number: bool) -> Convert:
        """Return what undoes `wire` for a column.

        A number needs the moment of a time, which Django's adapter drops without USE_TZ.
        """
        code = column.type_code or 0
        if is_number:
            load = Transformer().get_loader(code, Format.TEXT).load
            return lambda text: load(text.encode())
        has_zone = _type_name(column) == "timestamptz"

        def loaded(text: str) -> object:
            transformer = self._current()[1]
            if has_zone and _WITHOUT_OFFSET.fullmatch(text) and transformer.connection:
                zone = transformer.connection.info.timezone  # in which the server would read it
                text = str(datetime.fromisoformat(text).replace(tzinfo=zone))
            return transformer.get_loader(code, Format.TEXT).load(text.encode())

        return loaded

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
        rows = f"jsonb_array_elements($1::jsonb) WITH ORDINALITY AS {_GIVEN} (parts, position)"
        query = f"SELECT concat({_given(1, column.cast)}) FROM {rows} ORDER BY position"
        [result] = self.run([(query, [_json([(value,) for value in values])])])
        return [text for (text,) in result]

    def selected(self, field: Expression) -> Expression:
        """Return a column after a digit, which tells the empty text from NULL."""
        return call("concat", call("num_nulls", field), field)

    def rows(self, result: Result) -> list[Row]:
        """Return the rows of a query whose columns are `selected`."""
        return [tuple([text[1:] if text[0] == "0" else None for text in row]) for row in result]

    def compared(self, field: Field) -> Expression:
        """Return a column as it is."""
        return field

    def cast_of(self, value: object, column: StoredColumn | None) -> str:
        """Return a column's type, or else the one that the application's driver would send.

        A time may have an offset, which the cast of its text to a `timestamp` would drop. As a
        `timestamptz`, it is converted to the session's time zone.
        """
        if column is not None and not isinstance(value, datetime):
            return column.cast
        if value is None:
            return ""
        if isinstance(value, int) and not isinstance(value, bool):
            return "int4" if value.bit_length() < _BITS["int4"] else "int8"
        code = self._current()[0].get_dumper(value, PyFormat.TEXT).oid
        found = postgres.types.get(code)
        name = "text" if found is None else found.name
        return f"pg_catalog.{name}[]" if isinstance(value, list) else f"pg_catalog.{name}"

    def parameter(self, position: int, cast: str, use: Use) -> Term:
        """Return a parameter of a type; without one, it is NULL. A write has its row as JSON."""
        if not cast:
            return Term("NULL")
        if use is Use.QUERY:
            return Term(f"${position}::{cast}")
        if use is Use.CHECK:
            return Term(_given(position, cast))
        return Term(_part("$1::jsonb", position, cast))

    def literal(self, value: Wire) -> Term:
        """Return a constant."""
        return Term(literal(value))

    def lower_bound(self, value: Wire, kind: Kind, places: int) -> Wire:
        """Return a value as it is, since the server compares values and not their forms."""
        return value

    def finds_equal(self, field: Field) -> bool:
        """Return True, for the same reason."""
        return True

    def check_form(self, value: Wire, found: Any, kind: Kind, places: int) -> None:
        """Accept any form, since the server has written it."""

    def has_other_form(self, field: Field, places: int) -> Expression | None:
        """Return None, for the same reason."""
        return None

    def other_forms(self, value: Wire, field: Field) -> Sequence[Wire]:
        """Return none, for the same reason."""
        return ()

    def number(self, field: Field, places: int) -> Expression:
        """Return the spec's integer in a column, on which sums never overflow."""
        if field.kind not in TIMES:
            return Infix(field, "*", Term(f"{10**places}::numeric"))
        # A float has all milliseconds of the years that Python has.
        seconds = call("date_part", Term("'epoch'"), self.sorted(field, places))
        return Infix(call("round", Infix(seconds, "*", Term("1000"))), "::", Term("numeric"))

    def sorted(self, field: Field, places: int) -> Expression:
        """Return what sorts as the spec's integer in a column does, with the same ties."""
        is_time = field.kind in TIMES
        return call("date_trunc", Term("'milliseconds'"), field) if is_time else field

    def explain(self, batch: Batch) -> None:
        """Have the server plan a batch's statement. Raises `Failure` if it cannot run."""
        self.run([(f"EXPLAIN {batch.statement.text}", ["[]"])])

    def store(self, steps: Sequence[Step], *, waits: bool) -> list[Statement]:
        """Return the statements that write rows, and then compare the tables with them."""
        if self._is_borrowed:
            return [one for step in steps for one in self._storing_for_caller(step)]
        limit = _GIVE_WAY if waits else _GIVE_WAY_AT_ONCE
        return [(limit, ()), *(one for step in steps for one in self._storing(step))]

    def _storing(self, step: Step) -> list[Statement]:
        """Deferred constraints and triggers run at the end of each step, so inside the block."""
        return [
            ("SET CONSTRAINTS ALL DEFERRED", ()),
            *self.triggers.announcing(step.announced),
            *(_in_block(_writing(batch, locks=self._locks)) for batch in step.batches),
            ("SET CONSTRAINTS ALL IMMEDIATE", ()),
            *map(_comparing, step.expected),
        ]

    def _storing_for_caller(self, step: Step) -> list[Statement]:
        """A few writes each return what they have stored, if nothing can change that afterwards."""
        is_few = sum(len(batch.rows) for batch in step.batches) <= _FEW
        if is_few and all(one.is_final for one in step.expected):
            writes = [one for batch in step.batches for one in _returning(batch, step.expected)]
        else:
            writes = _in_loop([_writing(batch, locks=True) for batch in step.batches])
            writes += map(_comparing, step.expected)
        return [*self.triggers.announcing(step.announced), *writes, *ending(step.announced)]


def _found(run: Run, model: Model, path: Sequence[str]) -> tuple[str, ...] | None:
    schemas = json.dumps([model.schema] if model.schema else [*path])
    return next(iter(run([(_TABLE, [model.table, schemas])])[0]), None)


def earlier_schema(
    run: Run, path: Sequence[str], own_table: str, models: Mapping[str, Model]
) -> str | None:
    """Return the schema off the start of a path, if any, that has the state of these `models`.

    A state is another tenant's if it has recorded other tables that still exist. Without a record,
    it is if its schema has namesakes of ours.
    """
    found = {name: _found(run, model, path) for name, model in models.items()}
    ours = {name: TableName(one[1], models[name].table) for name, one in found.items() if one}
    [holders] = run([(_HOLDERS, [own_table])])
    if any(schema in path[:1] for schema, _ in holders):
        return None
    for schema, is_readable in holders:
        query = f"SELECT value FROM {_qualified(schema, own_table)} WHERE id = 'identity'"
        stored = run([(query, ())])[0] if is_readable == "t" else []
        identities = [parse_identity(own_table, text) for (text,) in stored]
        if any(not identity.is_mapped for identity in identities):
            continue
        recorded = {n: t for one in identities for n, t in tenants.recorded(one, schema).items()}
        theirs = {
            name: recorded.get(name, TableName(schema, one.name)) for name, one in ours.items()
        }
        others = (table for name, table in theirs.items() if table != ours[name])
        if not any(run([(_TABLE, [one.name, json.dumps([one.schema])]) for one in others])):
            return schema
    return None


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
    modifier, deterministic, identity, default_sql = rest
    built_in = _built_in(int(code))
    is_rounded = built_in in ("timestamp", "timestamptz") and int(modifier) >= 0
    return StoredColumn(
        name=name,
        label=f"{table}.{name}",
        type=type_,
        is_nullable=nullable == "t",
        has_default=default == "t",
        is_generated=generated == "t",
        is_numbered=identity == "t" or "nextval(" in default_sql,
        default_sql=default_sql or None,
        fraction_digits=int(modifier) if is_rounded else None,
        compares_exactly=bool(labels) or (built_in in _EXACT and deterministic == "t"),
        kinds=_KINDS.get(built_in, ()),
        type_code=int(code),
        cast="pg_catalog.int8" if built_in in _BITS else cast,
        modifier=int(modifier),
        labels=frozenset(json.loads(labels)) if labels else None,
    )


def _json(value: object) -> str:
    return json.dumps(value, ensure_ascii=False)


def _part(row: str, position: int, cast: str) -> str:
    """The cast has no limits, since a cast to `varchar(8)` would cut a text off in silence."""
    return f"({row} ->> {position - 1})::{cast}"


def _given(position: int, cast: str) -> str:
    return _part(f"{_GIVEN}.parts", position, cast)


def _writing(batch: Batch, *, locks: bool) -> _Writes:
    text = batch.statement.text
    if batch.use is Use.INSERT and batch.key[0].is_numbered:  # it may be GENERATED ALWAYS
        text = text.replace(") VALUES (", ") OVERRIDING SYSTEM VALUE VALUES (", 1)
    # A rule excludes the clause. Without SERIALIZABLE, it would skip the row in silence.
    if batch.use is Use.INSERT and not (batch.table.is_rewritten or locks):
        # If another transaction has just inserted the key, this clause makes that a serialization
        # failure, which is repeated. A duplicate in any other column remains a violation. Django
        # has no such clause for chosen columns.
        text += f" ON CONFLICT ({', '.join(quoted(one.name) for one in batch.key)}) DO NOTHING"
    return text, [*map(batch.statement.values, batch.rows)]


def _in_block(writes: _Writes) -> Statement:
    text, rows = writes
    return text, [Json(_json(rows[0])) if len(rows) == 1 else ForEach(_json(rows))]


def _returning(batch: Batch, expected: Sequence[Expected]) -> Iterator[Statement]:
    text, rows = _writing(batch, locks=True)
    if batch.use is Use.DELETE:
        yield from ((_with_returning(text, len(row), ()), row) for row in rows)
        return
    own = next(one for one in expected if one.table is batch.table and not one.are_gone)
    columns = tuple([one.stored for one in own.columns])
    by_key = {row[: own.key_length]: row for row in own.rows}
    for row in rows:
        yield _with_returning(text, len(row), columns), [*row, *by_key[(*row[: own.key_length],)]]


@lru_cache(maxsize=1024)
def _with_returning(write: str, parameters: int, columns: Sequence[StoredColumn]) -> str:
    """Return a write with plain parameters, after which come the values of some columns."""
    cases = "".join(
        f"WHEN {_differs(quoted(column.name), f'${at}::{column.cast}', column)} "
        f"THEN {literal(not_as_written(column.label))} "
        for at, column in enumerate(columns, parameters + 1)
    )
    plain = _PART.sub(lambda part: f"${int(part[1]) + 1}", write)
    return f"{plain} RETURNING CASE {cases}WHEN false THEN '' END {RETURNED}"


def _in_loop(writes: Sequence[_Writes]) -> list[Statement]:
    """Return two statements for any writes. Each row ends with the number of its text."""
    each = [(text, row) for text, rows in writes for row in rows]
    texts = [*dict.fromkeys(text for text, _ in writes)]
    cases = " ".join(
        f"WHEN '{at}' THEN {text.replace('($1::jsonb ->> ', f'({_GIVEN} ->> ')};"
        for at, text in enumerate(texts)
    )
    body = f"""#variable_conflict use_column
        DECLARE {_GIVEN} jsonb; BEGIN
        FOR {_GIVEN} IN SELECT jsonb_array_elements(current_setting('accordant.rows')::jsonb) LOOP
            CASE {_GIVEN} ->> -1 {cases} END CASE;
        END LOOP; END"""
    rows = _json([[*row, texts.index(text)] for text, row in each])
    upload = "SELECT length(set_config('accordant.rows', $1, true))"
    return [(upload, [rows]), (f"{WRITING_BLOCK} {literal(body)}", ())]


def _comparing(expected: Expected) -> Statement:
    table, columns, key_length, query, are_gone, _, rows = expected
    stored = tuple([one.stored for one in columns])
    parameters = key_length + len(query.constants)
    text = _comparison(table.name, stored, query.text, parameters, are_gone)
    return text, [_json([(*expected.parameters(row), *row) for row in rows])]


@lru_cache(maxsize=1024)
def _comparison(
    table: str, columns: Sequence[StoredColumn], query: str, parameters: int, are_gone: bool
) -> str:
    """Return what names a column or row in which the library's query differs from the writes.

    Each given row has the query's `parameters`, and then the values of the `columns`.
    """
    of_row = literal(not_as_written(table))
    names = ", ".join(f"c{at}" for at in range(1, len(columns) + 1))
    found = f"FROM ({query}) AS found ({names})"
    if are_gone:
        problem = f"max((SELECT {of_row} {found}))"
    else:
        cases = " ".join(
            f"WHEN {_differs(f'found.c{at}', _given(parameters + at, column.cast), column)} "
            f"THEN {literal(not_as_written(column.label))}"
            for at, column in enumerate(columns, 1)
        )
        problem = f"nullif(max(coalesce((SELECT CASE {cases} ELSE '' END {found}), {of_row})), '')"
    return f"{VERIFY} {problem} FROM jsonb_array_elements($1::jsonb) AS {_GIVEN} (parts)"


def _differs(stored: str, given: str, column: StoredColumn) -> str:
    if not column.compares_exactly:
        return (
            f"num_nulls({stored}) <> num_nulls({given}) "
            f'OR concat({stored}) COLLATE "C" <> concat({given})'
        )
    # A conversion in SQL may have any collation.
    collation = ' COLLATE "C"' if _type_name(column) in ("text", "varchar") else ""
    return f"{stored}{collation} IS DISTINCT FROM {given}"
