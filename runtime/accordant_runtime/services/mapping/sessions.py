"""Connections to PostgreSQL that the application's library opens, as an `Opener`.

So the node has the application's server, credentials, TLS, role, events and adapters. Our engine
then takes the connection over, with its safeguards for standbys and unknown outcomes. Those need
psycopg's interface to libpq. If the library uses another driver, psycopg connects beside it, and
is refused unless it has the same server, user and TLS.
"""

import json
import os
import ssl
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, closing
from functools import partial
from typing import Any, Final, NamedTuple

import psycopg
from psycopg.conninfo import conninfo_to_dict

from accordant_runtime import threads
from accordant_runtime.services.engines.postgresql import libpq_options, parse_url
from accordant_runtime.services.engines.postgresql_session import Run
from accordant_runtime.services.mapping.library import Library, connection_problem
from accordant_runtime.services.sql.transaction import Failure, NoConnection, Unusable

type FindSchema = Callable[[Run, Sequence[str], str], str | None]

_PATIENCE: Final = 10.0
_ADDRESS: Final = ("host", "hostaddr", "port")
_VERIFYING: Final = ("verify-ca", "verify-full")

_FUNCTION_CODE: Final = """CASE WHEN prosrc = '' AND prokind <> 'a'
    THEN pg_get_functiondef(p.oid) ELSE prosrc END"""
"""Of the row `p` of `pg_proc`. A body in standard SQL, as after BEGIN ATOMIC, has no source."""

_READS_SETTING: Final = "':funcid (2077|3294) '"
"""In a parsed body, these are `current_setting`. Printing any other would lock tables in vain."""

_SETTING_NAME: Final = "concat('current_setting[(] *', chr(39), '([a-z0-9_]+[.][a-z0-9_.]+)')"
FACTS: Final = f"""SELECT json_build_object(
    'place', concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()), current_database(),
        session_user),
    'is_standby', pg_is_in_recovery(),
    'is_read_only', current_setting('default_transaction_read_only')::bool,
    'has_own_path', current_user <> session_user OR (
        SELECT source IN ('client', 'session') FROM pg_catalog.pg_settings
        WHERE name = 'search_path'),
    'settings', (
        SELECT json_object_agg(name, current_setting(name, true)) FROM (
            SELECT unnest(ARRAY['role', 'search_path', 'timezone'])
            UNION SELECT lower((regexp_matches(code, {_SETTING_NAME}, 'gi'))[1]) FROM (
                SELECT {_FUNCTION_CODE} FROM pg_catalog.pg_proc AS p WHERE oid >= 16384
                    AND (prosrc <> '' OR to_jsonb(p) ->> 'prosqlbody' ~ {_READS_SETTING})
                UNION ALL SELECT pg_get_expr(adbin, 0) FROM pg_catalog.pg_attrdef
                WHERE strpos(adbin::text, 'VAR ') = 0
                ) AS sources (code)
            EXCEPT SELECT name FROM pg_catalog.pg_settings
            WHERE strpos(name, '.') > 0 AND source NOT IN ('client', 'session')
            ) AS names (name) WHERE current_setting(name, true) <> ''))::text"""
"""No catalog lists settings such as `app.tenant`, so their names come from the code that reads
them, in functions and defaults. The user may not be allowed to set those of an extension, which
every session has anyway unless the application has set them."""


class _Opened(NamedTuple):
    connection: psycopg.Connection[Any]
    context: Any
    facts: dict[str, Any]


class Sessions:
    """The connections of a `library`. Its tables of ours may be where `find_schema` says.

    `context` is psycopg's for the values of the latest connection, and `settings` are those that
    the application has there.
    """

    def __init__(self, library: Library, find_schema: FindSchema) -> None:
        self.options: Mapping[str, Any] = {}
        self.context: Any = None
        self.settings: Mapping[str, str] = {}
        self.known_schema: str | None = None
        self._library = library
        self._find_schema = find_schema
        self._has_own_path = False
        self._pending: threads.Future[_Opened] | None = None

    def open(self, wanted: Mapping[str, Any]) -> tuple[psycopg.Connection[Any], Mapping[str, str]]:
        """Return a connection with the `wanted` options of libpq, and the settings to adopt."""
        connection, self.context, facts = self._awaited(wanted)
        target = wanted["target_session_attrs"]
        if facts["is_standby"] != (target == "standby") or (
            facts["is_read_only"] and target == "read-write"
        ):
            connection.close()
            raise Failure(
                "the application's session is read-only; check that it leads to the primary, with "
                "target_session_attrs=read-write if it lists several hosts, and that "
                "`default_transaction_read_only` is off"
            )
        self.learn_login(connection.info)
        self.learn_facts(facts)
        return connection, self.settings

    def learn_facts(self, facts: Mapping[str, Any]) -> None:
        """Take the `settings` from what `FACTS` has returned on a connection of the library."""
        self.settings = {name: one for name, one in facts["settings"].items() if one != "none"}
        self._has_own_path = facts["has_own_path"] and "search_path" not in self._library.url

    def learn_login(self, info: psycopg.ConnectionInfo) -> None:
        """Take the `options` from a connection of the same library."""
        given = info.get_parameters() | {"password": info.password}
        self.options = {name: one for name, one in given.items() if one and name not in _ADDRESS}

    def schema(self, run: Run, path: Sequence[str], table: str) -> str | None:
        """Return the schema of our `table`, if the search path must not decide that.

        Nodes of earlier releases have created it on the path that the URL alone gives.
        """
        if self.known_schema is None and self._has_own_path:
            return self._find_schema(run, path, table)
        return self.known_schema

    def _awaited(self, wanted: Mapping[str, Any]) -> _Opened:
        """An attempt that takes long goes on, and serves the next call, as if it had been quick."""
        attempt, self._pending = self._pending, None
        if attempt is None:
            attempt = threads.Future[_Opened]()
            connect = partial(self._connect, wanted)
            threads.start_in_program(partial(threads.settle, attempt, connect), "mapping")
        if not attempt.wait(_PATIENCE):
            self._pending = attempt
            raise NoConnection(
                f"the application's connection has not opened within {_PATIENCE:g} s; check that "
                "the server runs. A pooler stays silent while its pool is full"
            )
        try:
            return attempt.result()
        except Failure:
            raise
        except Exception as error:
            text = connection_problem(error)
            is_silent = "Is the server running" in text or "timeout expired" in text
            kind = NoConnection if is_silent or isinstance(error, ConnectionError) else Failure
            raise kind(text) from None

    def _connect(self, wanted: Mapping[str, Any]) -> _Opened:
        with self._library.session(wanted) as session:
            facts = json.loads(session.ask(FACTS))
            facts["settings"] |= session.settings
            driver = session.driver
            if hasattr(driver, "pgconn"):
                connection = _taken_over(driver)
                session.is_kept = True
                return _Opened(connection, driver, facts)
            options = _options_beside(driver, self._library.url)
        with ExitStack() as stack:
            context = self._library.adapters()
            fixed = {name: wanted[name] for name in ("client_encoding", "target_session_attrs")}
            options = {**wanted, **options, **fixed, "context": context, "prepare_threshold": None}
            connection = stack.enter_context(closing(psycopg.connect(autocommit=True, **options)))
            [(own,)] = connection.execute(FACTS).fetchall()
            if json.loads(own)["place"] != facts["place"]:
                raise Unusable(f"the engine's server, database or user is not its URL's. {_ADVICE}")
            stack.pop_all()
        return _Opened(connection, connection, facts)


_ADVICE: Final = (
    "A node can follow the arguments and events of an engine only with psycopg or psycopg2; put "
    "this into the URL, or give `Tables` an engine for postgresql+psycopg"
)


class _Borrowed(psycopg.Connection[Any]):
    """A connection on the socket of its `lender`, which would warn if it were collected."""

    lender: Any

    def close(self) -> None:
        """Disconnect. If the lender is from one of psycopg's pools, that then replaces it."""
        super().close()
        pool = getattr(self.lender, "_pool", None)
        if pool is not None and isinstance(self.lender, psycopg.Connection):
            pool.putconn(self.lender)


def _taken_over(driver: Any) -> psycopg.Connection[Any]:
    """Return a synchronous connection on the same socket, without the application's handlers."""
    connection = _Borrowed(driver.pgconn)
    connection.lender = driver
    connection.autocommit = True
    # A pooler keeps these two apart for each client.
    if connection.info.parameter_status("client_encoding") != "UTF8":
        connection.execute("SET client_encoding = 'UTF8'")
    if not connection.info.parameter_status("application_name"):
        connection.execute("SET application_name = 'accordant'")
    return connection


def _options_beside(driver: Any, url: str) -> dict[str, Any]:
    """Return libpq's options for a connection like that of another driver. Raises `Unusable`."""
    if hasattr(driver, "dsn"):  # psycopg2, which masks the password there
        return conninfo_to_dict(driver.dsn) | {"password": driver.info.password}
    options = libpq_options(parse_url(url))
    transport = getattr(driver, "_transport", None)  # asyncpg
    channel = transport.get_extra_info("ssl_object") if transport else vars(driver).get("_usock")
    if transport is None and channel is None:  # not pg8000 either
        raise Unusable(f"the TLS of the engine's driver is unknown. {_ADVICE}")
    context = getattr(channel, "context", None)
    if context is None:
        return options
    mode = options.get("sslmode") or os.environ.get("PGSSLMODE")
    if context.verify_mode == ssl.CERT_NONE:
        return options if mode in _VERIFYING else options | {"sslmode": "require"}
    if mode not in _VERIFYING[context.check_hostname :]:
        raise Unusable(
            f"the engine verifies the server's certificate, and its URL does not. {_ADVICE}"
        )
    return options
