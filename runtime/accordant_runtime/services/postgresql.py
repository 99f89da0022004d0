"""A service in PostgreSQL.

Statements go through psycopg's interface to libpq, prepared and in a pipeline. Unlike its cursors,
that lets us stop waiting for a server that hangs.
"""

from __future__ import annotations

import json
import re
import selectors
from collections.abc import Mapping, Sequence
from typing import Any, Final

import psycopg
from psycopg.conninfo import conninfo_to_dict
from psycopg.pq import DiagnosticField, ExecStatus, TransactionStatus
from psycopg.pq.abc import PGconn, PGresult

from accordant_runtime.services import database
from accordant_runtime.services.connection import Caller, Connection, ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.transaction import (
    SQL,
    Conflict,
    Failure,
    Result,
    Statement,
    Unusable,
)

_SQL: Final = SQL | {
    "begin": "BEGIN ISOLATION LEVEL SERIALIZABLE",
    # `LOCK` precedes the snapshot, which therefore has all that the lock's last holder wrote.
    "shared": 'LOCK "{0}" IN ROW SHARE MODE',
    "exclusive": 'LOCK "{0}" IN EXCLUSIVE MODE',
    "setup": "BEGIN ISOLATION LEVEL READ COMMITTED",
    "alone": "SELECT pg_advisory_xact_lock(hashtext('{0}'))",
    "exists": "SELECT 1 FROM pg_tables WHERE tablename = $1 "
    "AND schemaname = ANY (current_schemas(false))",
    "create": 'CREATE TABLE "{0}" (id text COLLATE "C" CONSTRAINT "id${1}" PRIMARY KEY, '
    "key text NOT NULL, value text NOT NULL)",
    "own": 'SELECT id, value, (extract(epoch FROM clock_timestamp()) * 1e6)::int8 FROM "{0}" '
    "WHERE id IN ('identity', 'clock', 'records')",
    "get": 'SELECT key, value FROM "{0}" WHERE id = ANY ($1)',
    "along": 'SELECT key, value FROM "{0}" WHERE id = ANY (ARRAY(SELECT id FROM "{1}"))',
    "delete": 'DELETE FROM "{0}" WHERE id = ANY ($1)',
    "put": 'INSERT INTO "{0}" SELECT * FROM unnest($1::text[], $2::text[], $3::text[]) '
    "ON CONFLICT (id) DO UPDATE SET value = excluded.value",
}
_SETTINGS: Final = """
    SELECT set_config(name, wanted, false) FROM pg_settings JOIN (VALUES
        ('idle_in_transaction_session_timeout', '5s'), ('transaction_timeout', '60s'),
        ('tcp_user_timeout', '10s'), ('lock_timeout', '10s'), ('jit', 'off'),
        ('enable_seqscan', 'off'), ('enable_bitmapscan', 'off'),
        ('plan_cache_mode', 'force_generic_plan'), ('synchronous_commit', 'on')
    ) AS ours (name, wanted) USING (name)
    WHERE CASE name WHEN 'synchronous_commit' THEN setting <> 'remote_apply'
        ELSE source <> 'client' END
"""
"""The timeouts free the locks of a paused client; the URL can set others. Only a plain index scan
locks no more than it reads, and marks dead rows so that the next one skips them."""

_CONFLICTS: Final = ("40001", "40P01", "55P03")
_ADVICE: Final = {
    "42501": "the user must be able to create tables, and to read and change the service's",
    "3F000": "the user's search path needs a schema in which it can create tables",
    "42P01": "correct the URL, or restore the service's tables",
    "42P07": "it does not belong to this state; drop it, or use another schema or database",
}
_array: Final = json.JSONEncoder(ensure_ascii=False).encode


async def connect(declaration: Declaration, place: str, caller: Caller) -> Connection:
    """Open `postgresql://USER:PASSWORD@HOST:PORT/DATABASE?OPTIONS`. Raises `ServiceError`."""
    if (options := _parse(place)) is None:
        raise ServiceError(
            f"{declaration.name}: its URL should be postgresql://USER:PASSWORD@HOST:PORT/DATABASE, "
            "with libpq's options if any; write @ / ? % in a password as %40 %2F %3F %25"
        )
    return await database.DatabaseConnection(declaration, _PostgreSQL(options), caller).opened()


def _parse(url: str) -> dict[str, Any] | None:
    """Refuse a URL in which part of a password could pass for something that errors show."""
    try:
        options = conninfo_to_dict(url)
    except (psycopg.Error, ValueError):  # the message may quote the URL
        return None
    clear = re.fullmatch(r"\w+://([^@/?\0]*@)?[^@\0]*", url)
    return options if clear and re.fullmatch("[0-9,]*", str(options.get("port", ""))) else None


class _PostgreSQL:
    sql: Mapping[str, str] = _SQL

    def __init__(self, options: dict[str, Any]) -> None:
        defaults = {"connect_timeout": 10, "fallback_application_name": "accordant"}
        fixed = {"client_encoding": "UTF8", "target_session_attrs": "read-write"}
        self._options: dict[str, Any] = defaults | options | fixed
        self._connection: psycopg.Connection[Any] | None = None
        self._prepared: dict[str, bytes] = {}

    def run(self, statements: Sequence[Statement]) -> list[Result]:
        try:
            return self._exchange((self._connection or self._connect()).pgconn, statements)
        except Conflict:
            raise
        except Exception as error:
            advice = "; check the URL, and that the server runs" * (self._connection is None)
            self.close()  # unread results must not pass for those of later statements
            if isinstance(error, Failure):
                raise
            raise Failure(self._clean(str(error)) + advice) from None

    def _connect(self) -> psycopg.Connection[Any]:
        connection = psycopg.connect(autocommit=True, **self._options)
        self._connection, self._selector = connection, selectors.DefaultSelector()
        self._selector.register(connection.fileno(), selectors.EVENT_READ)
        if connection.info.parameter_status("server_encoding") not in ("UTF8", "SQL_ASCII"):
            raise Unusable("its database must have the encoding UTF8")
        connection.pgconn.enter_pipeline_mode()
        try:
            self._exchange(connection.pgconn, [(_SETTINGS, ())])
        except Conflict as error:  # the connection must not be used without them
            raise Failure(str(error)) from None
        return connection

    def _exchange(self, server: PGconn, statements: Sequence[Statement]) -> list[Result]:
        """After an error the server skips the other statements, so also a `COMMIT`."""
        new, sent = dict[str, bytes](), list[str | None]()
        for text, values in statements:
            if (name := self._prepared.get(text) or new.get(text)) is None:
                name = new[text] = f"{text.split()[0]}_{len(self._prepared) + len(new)}".encode()
                server.send_prepare(name, text.encode())
                sent.append(text)
            # The texts are JSON, so only quotes and backslashes are escaped, as arrays need it.
            given = [v if isinstance(v, str) else f"{{{_array(v)[1:-1]}}}" for v in values]
            server.send_query_prepared(name, [one.encode() for one in given])
            sent.append(None)
        server.pipeline_sync()
        while server.flush():
            self._selector.modify(server.socket, selectors.EVENT_READ | selectors.EVENT_WRITE)
            self._wait(server)
            self._selector.modify(server.socket, selectors.EVENT_READ)
        results: list[Result] = []
        failure: Failure | None = None
        for prepared in sent:
            result = self._next(server)
            if result.status not in (ExecStatus.TUPLES_OK, ExecStatus.COMMAND_OK):
                if not isinstance(failure := failure or self._failure(result), Conflict):
                    raise failure
            elif prepared is not None:
                self._prepared[prepared] = new[prepared]
            else:
                get, columns = result.get_value, range(result.nfields)
                rows = range(result.ntuples)
                results.append(
                    [tuple([(get(r, c) or b"").decode() for c in columns]) for r in rows]
                )
        self._next(server)  # the end of the pipeline
        if failure is not None:
            raise failure
        return results

    def _next(self, server: PGconn) -> PGresult:
        for _ in range(2):  # None separates the results of two statements
            while server.is_busy():
                self._wait(server)
            if (result := server.get_result()) is not None:
                return result
        raise OSError("the connection is lost")

    def _wait(self, server: PGconn) -> None:
        if not self._selector.select(database.PATIENCE):
            raise TimeoutError("the server does not answer")
        server.consume_input()

    def _failure(self, result: PGresult) -> Failure:
        code = (result.error_field(DiagnosticField.SQLSTATE) or b"").decode()
        message = result.error_field(DiagnosticField.MESSAGE_PRIMARY) or result.error_message
        text = self._clean(message.decode(errors="replace"))
        if code in _ADVICE:
            return Unusable(f"{text}; {_ADVICE[code]}")
        return Conflict(text) if code in _CONFLICTS else Failure(text)

    def _clean(self, text: str) -> str:
        for secret in filter(None, map(self._options.get, ("password", "sslpassword"))):
            text = text.replace(secret, "***")
        return " ".join(text.split())

    def rollback(self) -> None:
        connection = self._connection
        if connection and connection.pgconn.transaction_status != TransactionStatus.IDLE:
            try:
                self.run([("ROLLBACK", ())])
            except Failure:
                self.close()

    def close(self) -> None:
        connection, self._connection, self._prepared = self._connection, None, {}
        if connection is not None:
            self._selector.close()
            connection.close()
