"""Looking at a database of PostgreSQL. It takes only functions that every role may call.

An incarnation is the server's start time, with the database and the schema. So two connections are
compared by reading alone, and the lag of a standby does not matter.
"""

from __future__ import annotations

import socket
from collections.abc import Callable, Sequence
from contextlib import closing
from typing import Any, Final, TypeAlias

import psycopg
from msgspec.structs import replace
from psycopg.pq import Conninfo

from accordant_runtime.services.copies.records import (
    Address,
    Record,
    Sighting,
    is_loopback,
    machine_of,
    this_machine,
)
from accordant_runtime.services.copies.sources import Miss, Source, View
from accordant_runtime.services.engines.postgresql import (
    Server,
    libpq_options,
    open_database,
    parse_url,
)
from accordant_runtime.services.engines.postgresql_link import Link
from accordant_runtime.services.engines.postgresql_session import Run
from accordant_runtime.services.sql.database_urls import opener_of
from accordant_runtime.services.sql.transaction import Failure

Reader: TypeAlias = Callable[[Run], tuple[str, Record]]
"""Returns the instance and the record in a table that exists."""

_KNOCK_SECONDS: Final = 1.5
_CONNECT_SECONDS: Final = 3
_DEFAULT_PORT: Final = "5432"

_BASICS: Final = """SELECT
    (extract(epoch FROM pg_catalog.pg_postmaster_start_time()) * 1000000)::bigint, oid, datname,
    $literal::text, host(pg_catalog.inet_server_addr()), current_setting('port'),
    pg_catalog.pg_is_in_recovery() OR (
        SELECT reset_val = 'on' FROM pg_catalog.pg_settings
        WHERE name = 'default_transaction_read_only'),
    EXISTS (SELECT FROM pg_catalog.pg_tables WHERE schemaname = $literal AND tablename = $1),
    has_function_privilege('pg_catalog.pg_control_system()', 'EXECUTE'),
    has_function_privilege('pg_catalog.pg_walfile_name(pg_lsn)', 'EXECUTE')
        AND has_function_privilege('pg_catalog.pg_current_wal_lsn()', 'EXECUTE')
        AND NOT pg_catalog.pg_is_in_recovery() AND to_regproc('aurora_version') IS NULL
    FROM pg_catalog.pg_database WHERE datname = current_database()"""
_SYSTEM: Final = "SELECT system_identifier FROM pg_catalog.pg_control_system()"
_TIMELINE: Final = "SELECT left(pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()), 8)"
_NOTHING: Final = "SELECT ''"

_WITHOUT_SECRETS: Final = (
    *("sslmode", "sslrootcert", "sslcrl", "sslcrldir", "sslnegotiation", "sslsni"),
    *("gssencmode", "ssl_min_protocol_version"),
)
"""The options that a look at an unknown server takes from the URL."""


class PostgreSQLSource:
    """The state in a `table` at a URL. Without a `reader`, the state is the database itself."""

    def __init__(self, url: str, table: str, reader: Reader | None) -> None:
        self._url = url
        self._table = table
        self._reader = reader
        self._peers: set[tuple[str, int]] = set()  # to which the URL's names have led

    def look(self) -> View | Miss:
        """Return what a new connection leads to."""
        try:
            with closing(open_database(self._url, [self._table])) as server:
                return self.look_through(server)
        except Failure:
            return Miss.SILENT

    def look_through(self, server: Server) -> View:
        """Return what a connection to the URL leads to. Raises `Failure`."""
        server.run([])
        if (opener := opener_of(self._url)) is not None:  # for `look_at`, which must keep its TLS
            opener.learn_login(server.info())
        view = self._view(server.run, server.info(), is_pooled=server.is_pooled())
        if view.peer is not None:
            self._peers = {(view.peer.host.lower(), view.peer.port)}
        return view

    def look_at(self, address: Address, others: Sequence[Source]) -> View | Miss:
        """Look for the same state elsewhere; see `Source`."""
        if (miss := _knock(address)) is not None:
            return miss
        miss = Miss.LOCKED
        for login in self._logins(address, others):
            try:
                return self._view_at(address, login)
            except psycopg.errors.ConnectionTimeout:
                return Miss.SILENT
            except (psycopg.Error, Failure, OSError) as error:
                if f'database "{address.database}" does not exist' in str(error):
                    miss = Miss.ABSENT
        return miss

    def names(self, address: Address) -> bool:
        """Whether the URL lists the server of an address, or has led to it."""
        options = _defaults() | parse_url(self._url)
        hosts = str(options.get("host") or options.get("hostaddr") or "").lower().split(",")
        ports = str(options.get("port") or "").split(",")
        if len(ports) == 1:
            ports *= len(hosts)
        listed = {(h, int(p or _DEFAULT_PORT)) for h, p in zip(hosts, ports, strict=False)}
        return (address.host.lower(), address.port) in listed | self._peers

    def guesses(self, own: Sighting, partner: Sighting) -> list[Address]:
        """Return the partner's database, and the one with our name on its server."""
        if partner.kind != "postgresql" or self._reader is None:
            return []
        beside = replace(partner.address, schema=own.address.schema)
        return [beside, replace(beside, database=own.address.database)]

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
        is_read_only, exists, has_system, has_timeline = (flag == "t" for flag in flags)
        [[(system,)], [(timeline,)]] = run(
            [
                (_SYSTEM if has_system else _NOTHING, ()),
                (_TIMELINE if has_timeline else _NOTHING, ()),
            ]
        )
        lineage = f"{system}/{oid}" if system else ""
        if self._reader is None:
            instance = lineage
            record = Record()
        else:
            instance, record = self._reader(run) if exists else ("", Record())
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
            f"{started}/{oid}/{schema if self._reader else ''}",
            started,
            (address,),
            endpoint,
            int(port),
            lineage,
            int(timeline or "0", 16),
            is_pooled=is_pooled,
        )
        peer = replace(address, host=info.hostaddr or info.host)
        return View(sighting, record, not is_read_only, peer)


def _defaults() -> dict[str, Any]:
    """Return the options that libpq takes from the environment."""
    return {one.keyword.decode(): one.val.decode() for one in Conninfo.get_defaults() if one.val}


def _knock(address: Address) -> Miss | None:
    """Tell a closed port from a silent one, which libpq does only in translated messages."""
    try:
        if address.host.startswith(("/", "@")):
            path = f"{address.host}/.s.PGSQL.{address.port}"
            with socket.socket(socket.AF_UNIX) as client:
                client.settimeout(_KNOCK_SECONDS)
                client.connect("\0" + path[1:] if path.startswith("@") else path)
        else:
            socket.create_connection((address.host, address.port), _KNOCK_SECONDS).close()
    except (ConnectionRefusedError, FileNotFoundError):
        return Miss.DOWN
    except (OSError, ValueError):
        return Miss.SILENT
    return None
