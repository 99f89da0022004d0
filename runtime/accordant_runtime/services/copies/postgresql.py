"""Looking at a database of PostgreSQL. It takes only functions that every role may call.

An incarnation is the server's start time, with the database and the schema. So two connections are
compared by reading alone, and the lag of a standby does not matter.
"""

import socket
from collections.abc import Sequence
from contextlib import closing
from typing import Any, Final, Protocol, cast

import psycopg
from msgspec.structs import replace
from psycopg.pq import Conninfo

from accordant_runtime.services.connection import Reconnects
from accordant_runtime.services.copies.records import (
    Address,
    Record,
    Sighting,
    is_loopback,
    machine_of,
    this_machine,
)
from accordant_runtime.services.copies.rule import Found
from accordant_runtime.services.copies.sources import Change, Source, View, require_same
from accordant_runtime.services.engines.postgresql import (
    Server,
    libpq_options,
    open_database,
    parse_url,
)
from accordant_runtime.services.engines.postgresql_link import Link
from accordant_runtime.services.engines.postgresql_session import Run
from accordant_runtime.services.sql.database_urls import opener_of
from accordant_runtime.services.sql.transaction import Database, Failure

_KNOCK_SECONDS: Final = 1.5
_CONNECT_SECONDS: Final = 3
_DEFAULT_PORT: Final = "5432"

_IS_READ_ONLY: Final = """(
    SELECT coalesce(bool_and(split_part(given, '=', 2)::bool), true) AND (
        SELECT (coalesce(bool_or(setrole = 0), false) AND source <> 'client')
            OR (reset_val = 'on' AND source IN ('configuration file', 'command line'))
        FROM pg_catalog.pg_settings WHERE name = 'default_transaction_read_only')
    FROM pg_catalog.pg_db_role_setting, unnest(setconfig) AS given
    WHERE setdatabase IN (0, d.oid) AND given LIKE 'default_transaction_read_only=%')"""
"""Whether the database or its server is read-only by default, and no role is exempt.

The session's own setting may be that of one login, or be older than an `ALTER DATABASE`.
"""

_BASICS: Final = f"""SELECT
    (extract(epoch FROM pg_catalog.pg_postmaster_start_time()) * 1000000)::bigint, oid, datname,
    $literal::text, host(pg_catalog.inet_server_addr()), current_setting('port'),
    pg_catalog.pg_is_in_recovery(), {_IS_READ_ONLY},
    EXISTS (SELECT FROM pg_catalog.pg_tables WHERE schemaname = $literal AND tablename = $1),
    has_function_privilege('pg_catalog.pg_control_system()', 'EXECUTE'),
    has_function_privilege('pg_catalog.pg_walfile_name(pg_lsn)', 'EXECUTE')
        AND has_function_privilege('pg_catalog.pg_current_wal_lsn()', 'EXECUTE')
        AND NOT pg_catalog.pg_is_in_recovery() AND to_regproc('aurora_version') IS NULL
    FROM pg_catalog.pg_database AS d WHERE datname = current_database()"""
_SYSTEM: Final = "SELECT system_identifier FROM pg_catalog.pg_control_system()"
_TIMELINE: Final = "SELECT left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), 8)"
_NOTHING: Final = "SELECT ''"

_WITHOUT_SECRETS: Final = (
    *("sslmode", "sslrootcert", "sslcrl", "sslcrldir", "sslnegotiation", "sslsni"),
    *("gssencmode", "ssl_min_protocol_version"),
)
"""The options that a look at an unknown server takes from the URL."""


class Keeper(Protocol):
    """How a state keeps its record, in tables that exist."""

    def read(self, run: Run) -> tuple[str, Record]:
        """Return the instance and the record."""

    def amend(self, database: Database, change: Change) -> None:
        """Change the record, and undo no change of another process."""


class PostgreSQLSource:
    """The state in a `table` at a URL. Without a `keeper`, the state is the database itself."""

    def __init__(self, url: str, table: str, keeper: Keeper | None) -> None:
        self._url = url
        self._table = table
        self._keeper = keeper
        self._peers: set[tuple[str, int]] = set()  # to which the URL's names have led

    def look(self) -> View | Found:
        """Return what a new connection leads to."""
        try:
            with closing(open_database(self._url, [self._table])) as server:
                return self.look_through(server)
        except Failure:
            return Found.SILENT

    def look_through(self, server: Server) -> View:
        """Return what a connection to the URL leads to. Raises `Failure`."""
        server.run([])
        if (opener := opener_of(self._url)) is not None:  # for `look_at`, which must keep its TLS
            opener.learn_login(server.info())
        view = self._view(server.run, server.info(), is_pooled=server.is_pooled())
        if view.peer is not None:
            self._peers = {(view.peer.host.lower(), view.peer.port)}
        return view

    def look_at(self, address: Address, others: Sequence[Source]) -> View | Found:
        """Look for the same state elsewhere; see `Source`."""
        if (miss := _knock(address)) is not None:
            return miss
        miss = Found.LOCKED
        for login in self._logins(address, others):
            try:
                return self._view_at(address, login)
            except psycopg.errors.ConnectionTimeout:
                return Found.SILENT
            except (psycopg.Error, Failure, OSError) as error:
                if f'database "{address.database}" does not exist' in str(error):
                    miss = Found.ABSENT
        return miss

    def amend(self, own: Sighting, change: Change) -> None:
        """Store a change to the record; see `Source`."""
        assert self._keeper is not None
        with closing(open_database(self._url, [self._table])) as server:
            cast(Reconnects, server).on_connect = lambda _: require_same(
                own, self.look_through(server)
            )
            self._keeper.amend(server, change)

    def names(self, address: Address) -> bool:
        """Whether the URL lists the server of an address, or has led to it."""
        options = _defaults() | parse_url(self._url)
        hosts = str(options.get("host") or options.get("hostaddr") or "").lower().split(",")
        ports = str(options.get("port") or "").split(",")
        if len(ports) == 1:
            ports *= len(hosts)
        listed = {(h, int(p or _DEFAULT_PORT)) for h, p in zip(hosts, ports, strict=False)}
        return (address.host.lower(), address.port) in listed | self._peers

    def _logins(self, address: Address, others: Sequence[Source]) -> list[dict[str, Any]]:
        """Return libpq's options for each way to log in that the user has given for a server."""
        logins = []
        for source in (self, *others):
            if isinstance(source, PostgreSQLSource) and source.names(address):
                options = libpq_options(parse_url(source._url))
                login = {k: v for k, v in options.items() if k != "dbname"}
                if login not in logins:
                    logins.append(login)
        if logins:
            return logins
        own = parse_url(self._url)
        # An empty password keeps libpq from sending PGPASSWORD. It still reads the password file,
        # which names its hosts.
        anonymous = {"user": address.user, "password": ""}
        return [{name: own[name] for name in _WITHOUT_SECRETS if name in own} | anonymous]

    def _view_at(self, address: Address, login: dict[str, Any]) -> View:
        options: dict[str, Any] = login | {
            "host": address.host,
            "hostaddr": "",
            "port": address.port,
            "dbname": address.database,
            "target_session_attrs": "any",
            "connect_timeout": _CONNECT_SECONDS,
            "client_encoding": "UTF8",
            "fallback_application_name": "accordant",
        }
        connection = psycopg.connect(autocommit=True, **options)
        with closing(Link(connection)) as link:
            link.configure(address.schema, prepares=False)
            return self._view(link.run, connection.info)

    def _view(self, run: Run, info: psycopg.ConnectionInfo, *, is_pooled: bool = False) -> View:
        [[row]] = run([(_BASICS, [self._table])])
        started, oid, database, schema, host, port, *flags = row
        is_standby, is_read_only, exists, has_system, has_timeline = (flag == "t" for flag in flags)
        [[(system,)], [(timeline,)]] = run(
            [
                (_SYSTEM if has_system else _NOTHING, ()),
                (_TIMELINE if has_timeline else _NOTHING, ()),
            ]
        )
        lineage = f"{system}/{oid}" if system else ""
        if self._keeper is None:
            instance = lineage
            record = Record()
        else:
            instance, record = self._keeper.read(run) if exists else ("", Record())
        address = Address(
            info.host, info.port, info.dbname, schema, info.user, machine_of(info.host)
        )
        endpoint = None
        # Behind a remote pooler, a loopback address is that of the pooler's machine.
        if host and (is_loopback(info.hostaddr or info.host) or not is_loopback(host)):
            machine = this_machine() if is_loopback(host) else ""
            endpoint = Address(host, int(port), database, schema, info.user, machine)
        sighting = Sighting(
            "postgresql",
            instance,
            f"{started}/{oid}/{schema if self._keeper else ''}",
            started,
            (address,),
            endpoint,
            int(port),
            lineage,
            int(timeline or "0", 16),
            is_pooled=is_pooled,
        )
        peer = replace(address, host=info.hostaddr or info.host)
        state = Found.STANDBY if is_standby else Found.READ_ONLY if is_read_only else Found.WRITABLE
        return View(sighting, record, state, peer)


def _defaults() -> dict[str, Any]:
    """Return the options that libpq takes from the environment."""
    return {one.keyword.decode(): one.val.decode() for one in Conninfo.get_defaults() if one.val}


def _knock(address: Address) -> Found | None:
    """Tell a closed port from a silent one, which libpq does only in translated messages."""
    try:
        if address.host.startswith(("/", "@")):
            path = f"{address.host}/.s.PGSQL.{address.port}"
            with socket.socket(socket.AF_UNIX) as client:
                client.settimeout(_KNOCK_SECONDS)
                client.connect("\0" + path[1:] if path.startswith("@") else path)
        else:
            socket.create_connection((address.host, address.port), _KNOCK_SECONDS).close()
    except ConnectionRefusedError, FileNotFoundError:
        return Found.DOWN
    except OSError, ValueError:
        return Found.SILENT
    return None
