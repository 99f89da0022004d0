"""A service in PostgreSQL.

Statements go through psycopg's interface to libpq (postgresql_link.py), in the forms that
postgresql_script.py gives them. They are prepared only on a direct connection: behind a pooler
nothing may outlive its transaction (postgresql_session.py).

A commit that is visible can still be missing on a synchronous standby: if the primary has restarted
since, or if the wait for the standby was cancelled. So every transaction, even one that only reads,
waits for the standby to have its own commit, and thereby all that it has read. PostgreSQL waits
only for a transaction that has an id and has written to its log. `confirm` gives it both, and so
does `flush`, also without a standby. postgresql_standbys.py has the safeguards for that wait.

A transaction that has the lock for commits (overlaps.py) must not keep it while it waits for the
disk. So at `unlock` it commits without waiting, and its remaining statements run in a second
transaction, whose commit waits for the whole log before it. Both are in one session, so no crash
lies between them, and the caller hears of neither before the end. Whoever reads its writes in the
meantime waits in the same way (`Marks.has_news`). The two are chained, so the session is never
outside a transaction, which is when a pooler could give the client another one.
"""

import math
import re
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any, Final, Protocol

import psycopg
from psycopg.conninfo import conninfo_to_dict
from psycopg.pq import Conninfo

from accordant_runtime.contract import Role
from accordant_runtime.services.connection import Caller, Connection, ServiceError, Unreachable
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.engines import postgresql_hosts, postgresql_session
from accordant_runtime.services.engines.postgresql_link import RIGHTS, Link, one_line
from accordant_runtime.services.engines.postgresql_script import CHECK, END_PAUSED, TURN, UNLOCK
from accordant_runtime.services.engines.postgresql_standbys import HAS_STANDBYS
from accordant_runtime.services.snapshots import Reading, Snapshot
from accordant_runtime.services.sql import database
from accordant_runtime.services.sql.database_urls import (
    RefusedOption,
    opener_of,
    postgresql_address,
)
from accordant_runtime.services.sql.table_names import table_names
from accordant_runtime.services.sql.tables import table_name
from accordant_runtime.services.sql.transaction import (
    SQL,
    Conflict,
    Database,
    Failure,
    NoConnection,
    Result,
    Statement,
    Unusable,
    Violation,
)
from accordant_runtime.services.sql_views.view_dialects import PostgreSQLViews

_MICROSECONDS: Final = "(extract(epoch FROM clock_timestamp()) * 1e6)::int8"
_LOCKS: Final = "hashtext($literal || '.{0}')"
_VACATED: Final = "accordant.vacated"

_STAMP: Final = """(
    SELECT concat(to_regclass(format('%I.%I', $literal::text, '{{0}}'))::oid,
        string_agg(concat(' ', t.oid, '.', t.xmin), '' ORDER BY t.oid))
    FROM pg_catalog.pg_trigger AS t WHERE tgname IN ('work$', 'work$all') AND tgrelid = ANY (ARRAY(
        SELECT to_regclass(format('%I.%I', $literal::text, name))::oid
        FROM unnest({tables}::text[]) AS name)))"""
"""The ids of the indexes' table and of the triggers on some `tables`, and of the transactions that
have last changed those triggers."""

_INDEXES: Final = {
    "create_indexes": 'CREATE TABLE IF NOT EXISTS "{0}" (id text COLLATE "C" CONSTRAINT "id${1}" '
    'PRIMARY KEY, key text COLLATE "C" NOT NULL, value text NOT NULL)',
    "entries": 'SELECT id, key, value FROM "{0}" WHERE id = ANY ($1)',
    "replace": 'INSERT INTO "{0}" SELECT * FROM unnest($1::text[], $2::text[], $3::text[]) '
    "ON CONFLICT (id) DO UPDATE SET key = excluded.key, value = excluded.value",
    "add": 'INSERT INTO "{0}" AS t SELECT * FROM unnest($1::text[], $2::text[], $3::text[]) '
    "ON CONFLICT (id) DO UPDATE SET value = (t.value::int8 + excluded.value::int8)::text",
    "vacuum": 'VACUUM (SKIP_LOCKED, TRUNCATE false, INDEX_CLEANUP true) "{0}"',
    "delete_zero": "DELETE FROM \"{0}\" WHERE id = ANY ($1) AND value = '0'",
    # {0} is the table of the indexes, {1} that of a variable, and {2} the variable as a string.
    "create_noting": """CREATE OR REPLACE FUNCTION "{0}"() RETURNS trigger LANGUAGE plpgsql AS $$
        DECLARE
            written text[];
        BEGIN
            IF TG_OP = 'TRUNCATE' THEN
                EXECUTE format('SELECT array_agg(key) FROM %s', TG_RELID::regclass) INTO written;
            ELSE
                written := array_remove(ARRAY[NULLIF(OLD.key, NEW.key), NEW.key], NULL);
            END IF;
            INSERT INTO "{0}"
            SELECT value || '?write ' || txid_current() || ' '
                    || encode(substr(convert_to(one, 'UTF8'), 1, 40), 'hex')
                    || md5(TG_TABLE_NAME || ' ' || one),
                '', json_build_array(TG_ARGV[0], one)::text
            FROM "{0}", unnest(written) AS one
            WHERE id >= '!' || TG_TABLE_NAME || ' ' AND id < '!' || TG_TABLE_NAME || '!'
            ON CONFLICT DO NOTHING;
            RETURN NULL;
        END $$""",
    "note_rows": 'CREATE TRIGGER "work$" AFTER INSERT OR UPDATE OR DELETE ON "{1}" FOR EACH ROW '
    f"WHEN (current_setting('{postgresql_session.IS_NODE}', true) IS DISTINCT FROM 'on') "
    'EXECUTE FUNCTION "{0}"({2})',
    "note_truncate": 'CREATE TRIGGER "work$all" BEFORE TRUNCATE ON "{1}" '
    'EXECUTE FUNCTION "{0}"({2})',
    "noted": "SELECT CASE tgname WHEN 'work$' THEN 'note_rows' ELSE 'note_truncate' END "
    "FROM pg_catalog.pg_trigger WHERE tgname IN ('work$', 'work$all') "
    "AND tgrelid = format('%I.%I', $literal::text, $1::text)::regclass",
    "stamp": f"""INSERT INTO "{{0}}" VALUES ($1, '', {_STAMP.format(tables="$2")})""",
    "is_stamped": f'SELECT 1 FROM "{{0}}" WHERE id = $1 AND value = {_STAMP.format(tables="$2")}',
    "work": f"({SQL['some']}) UNION ALL SELECT '?build ', '', '' WHERE NOT EXISTS ("
    f'SELECT FROM "{{0}}" WHERE id = $4 AND value = {_STAMP.format(tables="$5")})',
    # Nobody waits for these locks. They only show which entries others are about to take.
    "reserve": 'SELECT * FROM (SELECT id, key, value FROM "{0}" WHERE key >= $1 AND key < $2 '
    f"ORDER BY key OFFSET 0) AS entries WHERE pg_try_advisory_xact_lock({_LOCKS}, hashtext(id)) "
    "LIMIT $3",
}

_OVERLAPS: Final = {
    # A crash empties the table, but it also ends all transactions that could need its rows.
    "create_commits": 'CREATE UNLOGGED TABLE IF NOT EXISTS "{0}" (number int8 CONSTRAINT "id${1}" '
    "PRIMARY KEY, reads text[], writes text[], starts text[], stops text[])",
    "store_plainly": 'ALTER TABLE "{0}" ALTER reads SET STORAGE EXTERNAL, '
    "ALTER writes SET STORAGE EXTERNAL",
    "check_commits": 'WITH old AS (DELETE FROM "{0}" WHERE false) '
    'INSERT INTO "{0}" SELECT * FROM "{0}" WHERE false',
    "since": 'SELECT coalesce(max(number), 0) FROM "{0}"',
    "commit_lock": f"SELECT pg_advisory_xact_lock({_LOCKS}, hashtext('commit'))",
    "unlock": UNLOCK,
    "share_work": f"SELECT pg_advisory_xact_lock_shared({_LOCKS}, hashtext('work'))",
    "finish_work": f"SELECT pg_advisory_xact_lock({_LOCKS}, hashtext('work'))",
    "unclaimed": f"{SQL['some']} FOR UPDATE SKIP LOCKED",
    "turn": f"""{TURN} DECLARE usual text := current_setting('lock_timeout'); BEGIN
            PERFORM set_config('lock_timeout', '250ms', true);
            PERFORM pg_advisory_xact_lock({_LOCKS}, hashtext('turn'));
            PERFORM set_config('lock_timeout', usual, true);
        EXCEPTION WHEN lock_not_available THEN NULL; END $turn$""",
    "has_turn": f"SELECT pg_try_advisory_xact_lock({_LOCKS}, hashtext('turn'))",
    # The parameters are reads, writes, starts, stops, since, timed and kept.
    "compare": f"""{CHECK} count(*) FILTER (WHERE
            number >= $5::int8 + $7::int8
            OR EXISTS (SELECT unnest(writes) INTERSECT SELECT unnest($1::text[] || $2::text[]))
            OR EXISTS (SELECT FROM unnest(writes) AS w, unnest($3::text[], $4::text[]) AS r(a, b)
                WHERE w COLLATE "C" >= a AND w COLLATE "C" < b)
            OR $6::bool AND (
                EXISTS (SELECT unnest(reads) INTERSECT SELECT unnest($2::text[]))
                OR EXISTS (SELECT FROM unnest($2::text[]) AS w, unnest(starts, stops) AS r(a, b)
                    WHERE w COLLATE "C" >= a AND w COLLATE "C" < b))
        ) > 0 FROM "{{0}}" WHERE number > $5::int8""",
    # This keeps the present positions of some entries until `announce` adds them to the writes.
    "vacate": f"SELECT FROM set_config('{_VACATED}', "
    'ARRAY(SELECT key FROM "{0}" WHERE id = ANY ($1))::text, true)',
    "announce": 'WITH last AS (SELECT coalesce(max(number), 0) AS n FROM "{0}"), '
    'old AS (DELETE FROM "{0}" WHERE number = (SELECT n FROM last) - $5::int8) '
    'INSERT INTO "{0}" SELECT n + 1, $1::text[], '
    f"$2::text[] || nullif(current_setting('{_VACATED}', true), '')::text[], "
    "$3::text[], $4::text[] FROM last",
    "raise_clock": "INSERT INTO \"{0}\" AS t VALUES ('clock', 'null', $1) ON CONFLICT (id) "
    "DO UPDATE SET value = greatest(t.value::int8, excluded.value::int8)::text",
    "moment": "INSERT INTO \"{0}\" VALUES ('~~~' || lpad(coalesce(nullif($1, ''), "
    f"{_MICROSECONDS}::text), 19, '0') || ' ' || $2, 'null', $3)",
    "last_moment": 'INSERT INTO "{0}" '
    "SELECT coalesce(left(max(id), 22), '~~~' || repeat('0', 19)) "
    f"|| '+' || {_MICROSECONDS} || ' ' || $1, 'null', $2 FROM \"{{0}}\" WHERE id >= '~~~'",
}
"""The statements of overlaps.py."""

_VARIABLES: Final = {
    "begin": "BEGIN ISOLATION LEVEL SERIALIZABLE",
    # `LOCK` precedes the snapshot, which therefore has all that the lock's last holder wrote.
    "shared": 'LOCK "{0}" IN ROW SHARE MODE',
    "exclusive": 'LOCK "{0}" IN EXCLUSIVE MODE',
    # After ALTER TABLE has rewritten a table, it looks empty to older snapshots. So all tables that
    # a transaction may read are locked first. Even at READ COMMITTED, the snapshot of an EXECUTE
    # precedes its locks.
    "keep": "LOCK {0} IN ACCESS SHARE MODE",
    "own_table": '"{0}"',
    # A migration may hold one of those tables, and want another. We give up before the server looks
    # for a deadlock, since it might end the migration.
    "give_way": "SET LOCAL lock_timeout = '500ms'",
    "setup": "BEGIN ISOLATION LEVEL READ COMMITTED",
    "alone": "SELECT pg_advisory_xact_lock(hashtext('{0}'))",
    # Calls queue behind a request for a lock, so it must not wait long, as behind maintenance.
    # The change itself may take any time (migration.py).
    "changing": "SELECT set_config(name, value, true) FROM pg_catalog.pg_settings JOIN (VALUES "
    "('lock_timeout', '2s'), ('transaction_timeout', '0'), ('statement_timeout', '0')"
    ") AS given (name, value) USING (name)",
    "maintained": "SELECT 1 FROM pg_catalog.pg_locks "
    "WHERE mode IN ('ShareUpdateExclusiveLock', 'ShareLock') "
    "AND relation = to_regclass(format('%I.%I', $literal::text, '{0}')) "
    "AND database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database())",
    "exists": "SELECT 1 FROM pg_catalog.pg_tables WHERE tablename = $1 AND schemaname = $literal",
    "create": 'CREATE TABLE "{0}" (id text COLLATE "C" CONSTRAINT "id${1}" PRIMARY KEY, '
    "key text NOT NULL, value text NOT NULL)",
    "relations": """SELECT relname, format('DROP %s %I.%I',
            CASE relkind WHEN 'v' THEN 'VIEW' ELSE 'TABLE' END, nspname, relname)
        FROM pg_catalog.pg_class JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid
        WHERE nspname = $literal AND relkind IN ('v', 'r', 'p') ORDER BY relkind DESC, relname""",
    "may_create": "SELECT 1 WHERE has_schema_privilege($literal, 'CREATE')",
    "create_marker": """CREATE VIEW "{0}" AS SELECT '{1}' AS created_table""",
    "rows": f'SELECT id, value, {_MICROSECONDS} FROM "{{0}}" WHERE id = ANY ($1)',
    "get": 'SELECT key, value FROM "{0}" WHERE id = ANY ($1)',
    "along": 'SELECT key, value FROM "{0}" WHERE id = ANY (ARRAY(SELECT id FROM "{1}"))',
    "delete": 'DELETE FROM "{0}" WHERE id = ANY ($1)',
    "put": 'INSERT INTO "{0}" SELECT * FROM unnest($1::text[], $2::text[], $3::text[]) '
    "ON CONFLICT (id) DO UPDATE SET value = excluded.value",
    # This lock on a row is logged, and conflicts with nothing that other transactions do.
    "confirm": f"SELECT 1 FROM \"{{0}}\" WHERE id = 'identity' AND {HAS_STANDBYS} FOR KEY SHARE",
    "flush": "SELECT 1 FROM \"{0}\" WHERE id = 'identity' FOR KEY SHARE",
    "notify": "SELECT pg_notify('{0}', '')",
    "footprint": 'INSERT INTO "{0}" VALUES ($1, json_build_object('
    "'server', extract(epoch FROM pg_postmaster_start_time()), "
    "'id', txid_current(), 'snapshot', txid_current_snapshot()::text)::text, $2)",
}
_TEMPLATES: Final = SQL | _VARIABLES | _INDEXES | _OVERLAPS
_SQL: Final = {kind: re.sub(r'"{\d}"', r"$schema.\g<0>", text) for kind, text in _TEMPLATES.items()}
"""Each table is named with its schema, so that no search path and no temporary table can put
another in its place. `$schema` and `$literal` stand for the schema as a name and as a string."""

TEMPLATES: Final[Mapping[str, str]] = _SQL

_READABLE: Final = """
    SELECT format('%I.%I', nspname, relname)
    FROM pg_catalog.pg_class AS c JOIN pg_catalog.pg_namespace AS n ON relnamespace = n.oid
    WHERE nspname = $literal AND relname = ANY ($1) AND relkind IN ('r', 'p')
        AND has_table_privilege(c.oid, 'SELECT')"""

_URL: Final = (
    "its URL should be postgresql://USER:PASSWORD@HOST:PORT/DATABASE, with libpq's options if any; "
    "write @ / ? % in a password as %40 %2F %3F %25"
)
_CONNECTION_ADVICE: Final = {
    "unsupported startup parameter": "add it to `ignore_startup_parameters` in the pooler's "
    "configuration",
    "is an old primary": "stop it, and let the host with the later timeline take writes. If that "
    "host is a copy, take it out of the URL",
    "session is read-only": "check that the URL leads to the primary, and that "
    "`default_transaction_read_only` is off for this user and database",
    "timeout expired": "check the URL, and that the server runs. A pooler may stay silent if the "
    "database does not exist; see its log. It also does while its pool is full",
}
"""By parts of libpq's message; a failure to connect has no code."""


async def connect(declaration: Declaration, place: str, caller: Caller) -> Connection:
    """Open `postgresql://USER:PASSWORD@HOST:PORT/DATABASE?OPTIONS`. Raises `ServiceError`."""
    server = of_service(declaration, place)
    return await database.DatabaseConnection(declaration, server, caller).opened(PostgreSQLViews())


def of_service(
    declaration: Declaration, place: str, settings: Mapping[str, str] | None = None
) -> Server:
    """Return a service's database, whose sessions also get `settings`. Raises `ServiceError`."""
    options = _options(declaration, place)
    return _PostgreSQL(options, _own_tables(declaration), settings=settings)


def _own_tables(declaration: Declaration) -> list[str]:
    """Return the names that a service's tables may have, without the unlogged one."""
    both = [table_names(declaration, prefixed=prefixed) for prefixed in (False, True)]
    return [table for names in both for table in (*names.basic, names.indexes)]


async def read(reading: Reading, place: str) -> Role:
    """Return the state in a database, from a snapshot of it. Raises `ServiceError`."""
    with snapshot(reading, place) as (found, _):
        return reading.of_tables(found.select, is_used=found.is_used)


@contextmanager
def snapshot(
    reading: Reading,
    place: str,
    settings: Mapping[str, str] | None = None,
    other_tables: Callable[[Server], Iterable[str]] = lambda _: (),
) -> Iterator[tuple[Snapshot, Server]]:
    """Yield a snapshot, and the server that has it. Raises `ServiceError`.

    It serves for the service's tables, and for those that `other_tables` names in SQL.
    """
    declaration = reading.provisional
    own = table_name(declaration)
    options = _options(declaration, place)
    server = _PostgreSQL(options, [own], session="primary", settings=settings)

    def select(table: str, columns: str, condition: str) -> Result:
        return server.run([(f'SELECT {columns} FROM $schema."{table}" WHERE {condition}', ())])[0]

    try:
        level = "SERIALIZABLE READ ONLY DEFERRABLE"
        try:
            server.run([])
        except Failure as error:
            server = _PostgreSQL(options, [own], session="standby", settings=settings)
            level = "REPEATABLE READ READ ONLY"  # a standby has no serializable transactions
            try:
                server.run([])
            except Failure as other:
                raise other if isinstance(other, Unusable) else error from None
        [readable] = server.run([(_READABLE, [_own_tables(declaration)])])
        _begin_reading(server, level, [*(name for (name,) in readable), *other_tables(server)])
        [exists] = server.run([(_SQL["exists"], [own])])
        yield Snapshot(server.run, select, bool(exists)), server
    except Failure as error:
        reason = str(error).replace(RIGHTS, "the user needs SELECT on the service's tables")
        kind = Unreachable if isinstance(error, NoConnection) else ServiceError
        raise kind(f"{declaration.name}: {reason}") from None
    finally:
        server.close()


def _begin_reading(server: Server, level: str, tables: Sequence[str]) -> None:
    """Begin a transaction, and lock some tables before its snapshot. Raises `Failure`."""
    texts = [f"BEGIN ISOLATION LEVEL {level}"]
    if tables:
        texts += _SQL["give_way"], _SQL["keep"].format(", ".join(tables))
    deadline = time.monotonic() + database.PATIENCE
    while True:
        try:
            server.run([(text, ()) for text in texts])
            return
        except Conflict as error:
            server.run([("ROLLBACK", ())])
            if time.monotonic() > deadline:
                raise Failure(f"{error}; try again when no migration locks its tables") from None


def _options(declaration: Declaration, place: str) -> dict[str, Any]:
    try:
        return parse_url(place)
    except Unusable as error:
        problem = str(error)
    raise ServiceError(f"{declaration.name}: {problem}")


class Server(Database, Protocol):
    """A database of PostgreSQL.

    Once it has connected, `path` is its search path, and our tables are in the `schema`.
    """

    path: Sequence[str]
    schema: str | None

    def is_pooled(self) -> bool:
        """Whether the latest connection has led through a pooler."""

    def info(self) -> psycopg.ConnectionInfo:
        """Return where the open connection has gone."""


class Opener(Protocol):
    """Opens connections through an application's library. Its methods raise `Failure`.

    `options` are libpq's for logging in as the latest one did.
    """

    options: Mapping[str, Any]

    def open(self, wanted: Mapping[str, Any]) -> tuple[psycopg.Connection[Any], Mapping[str, str]]:
        """Return a connection with the `wanted` options of libpq, and the settings to adopt."""

    def schema(self, run: postgresql_session.Run, path: Sequence[str], table: str) -> str | None:
        """Return the schema of our `table`, if the search path must not decide that."""


def open_database(url: str, tables: list[str]) -> Server:
    """Return the database at a URL, for tables that are no service's. Raises `Unusable`."""
    return _PostgreSQL(parse_url(url), tables)


def parse_url(url: str) -> dict[str, Any]:
    """Return libpq's options, and perhaps a `schema`. Raises `Unusable`.

    It refuses a URL in which part of a password could pass for something that errors show. An
    `ApplicationURL` has the `opener` among them. Its library may know other options.
    """
    if (opener := opener_of(url)) is not None:
        written = {}
        with suppress(Unusable):
            written = parse_url(url[:])
        return {**written, **opener.options, "opener": opener}
    known = {option.keyword.decode() for option in Conninfo.parse(b"")}
    try:
        address = postgresql_address(url, known | {"requiressl"})
    except RefusedOption as option:
        raise Unusable(f"its URL has {option}, which libpq does not know; take it out") from None
    if address is not None:
        with suppress(psycopg.Error, ValueError):  # the message may quote the URL
            options: dict[str, Any] = conninfo_to_dict(address.url)
            if re.fullmatch("[0-9,]*", str(options.get("port", ""))):
                return options | {"schema": address.schema}
    raise Unusable(_URL)


def libpq_options(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the result of `parse_url` without our own entries."""
    return {name: value for name, value in options.items() if name not in ("schema", "opener")}


class _PostgreSQL:
    """A `Database` for these tables, of which the service's own is the first."""

    sql: Mapping[str, str] = _SQL

    def __init__(
        self,
        options: dict[str, Any],
        tables: list[str],
        session: str = "read-write",
        settings: Mapping[str, str] | None = None,
    ) -> None:
        self.path: Sequence[str] = ()
        self.on_connect: Callable[[Any], None] | None = None
        self._more_settings = settings or {}
        self.schema: str | None = None  # chosen once, so that it never changes under a node
        self._opener: Opener | None = options.get("opener")
        given = libpq_options(options) if self._opener is None else {}
        defaults = {"connect_timeout": 10, "fallback_application_name": "accordant"}
        fixed = {"client_encoding": "UTF8", "target_session_attrs": session}
        self._options: dict[str, Any] = defaults | given | fixed
        self._given_schema: str | None = options.get("schema")
        self._tables = tables
        self._link: Link | None = None
        self._info: psycopg.ConnectionInfo | None = None
        self._listens = False
        self._pooled = False
        self._settings: list[Statement] = []

    def run(self, statements: Sequence[Statement]) -> list[Result]:
        try:
            return self._run(self._link or self._connect(), statements)
        except Conflict, Violation:
            raise
        except Exception as error:
            was_connected = self._link is not None
            self.close()  # unread results must not pass for those of later statements
            if isinstance(error, Failure | ServiceError):
                raise
            text = one_line(str(error))
            if not was_connected:
                known = (advice for part, advice in _CONNECTION_ADVICE.items() if part in text)
                text += "; " + next(known, "check the URL, and that the server runs")
                if "Is the server running" in text or "timeout expired" in text:
                    raise NoConnection(text) from None
            raise Failure(text) from None

    def _connect(self) -> Link:
        opener = self._opener
        adopted: Mapping[str, str] = {}
        if opener is None:
            connection = postgresql_hosts.connect(self._options)
        else:
            connection, adopted = opener.open(self._options)
        link = self._link = Link(connection)
        self._info = connection.info
        if connection.info.parameter_status("server_encoding") not in ("UTF8", "SQL_ASCII"):
            raise Unusable("its database must have the encoding UTF8")
        try:
            info = connection.info
            session = postgresql_session.inspect(link.run, info.backend_pid, info.options, adopted)
            if self._options["target_session_attrs"] == "standby":
                read_only = {**session.settings, "transaction_read_only": "on"}
                session = replace(session, settings=read_only)
            if self._given_schema:  # statements name their schema, so the server need not know
                path = [self._given_schema]
                session = replace(session, path=path, found_path=path, url_has_path=True)
            session = replace(session, settings={**session.settings, **self._more_settings})
            self.path = session.path
            self._pooled = session.pooled
            self._settings = session.statements()
            if not session.pooled:
                link.run(self._settings)
            if self.schema is None and opener is not None:
                self.schema = opener.schema(link.run, session.path, self._tables[0])
            if self.schema is None:
                self.schema = postgresql_session.choose_schema(link.run, session, self._tables[0])
            postgresql_session.check_tables(link.run, self.schema, self._tables)
        except Conflict as error:  # the connection must not be used without all this
            raise Failure(str(error)) from None
        link.configure(self.schema, prepares=not session.pooled)
        if self.on_connect is not None:
            try:
                self.on_connect(self)
            except Conflict as error:  # as above
                raise Failure(str(error)) from None
        return link

    def _run(self, link: Link, statements: Sequence[Statement]) -> list[Result]:
        """Run statements, of which those after `unlock` get a transaction of their own.

        Behind a pooler, each transaction begins with the settings.
        """
        extended = list[Statement]()
        positions = list[int]()
        committed_after = math.inf
        for text, values in statements:
            positions.append(len(extended))
            extended.append((text, values))
            if text == UNLOCK:
                extended.append(("COMMIT AND CHAIN", ()))
                committed_after = len(extended)
            if self._pooled and text.startswith(("BEGIN", UNLOCK)):
                extended += self._settings
        results = link.run(extended, committed_after)
        return [results[at] for at in positions]

    def may_be_notified(self, channel: str) -> bool:
        if self._link is None or self._pooled:
            return True
        if not self._listens:
            self.run([(f"LISTEN {postgresql_session.identifier(channel)}", ())])
            self._listens = True
            return True
        try:
            return self._link.take_notifications()
        except psycopg.Error:
            self.close()
            return True

    def rollback(self) -> None:
        link = self._link
        if link is None:
            return
        try:
            if link.is_in_transaction:
                self.run([("ROLLBACK", ())])
            if link.has_missed_lock:
                link.has_missed_lock = False
                self.run([(_SQL["setup"], ()), (END_PAUSED, ()), (_SQL["commit"], ())])
        except Failure:
            self.close()

    def is_pooled(self) -> bool:
        return self._pooled

    def info(self) -> psycopg.ConnectionInfo:
        assert self._info is not None
        return self._info

    def holds_locks(self) -> bool:
        return False

    def close(self) -> None:
        link = self._link
        self._link = None
        self._listens = False
        if link is not None:
            link.close()
