"""How to insert a row on the connections of each library.

A connection is recognized by its classes, so no library is imported that the program does not use.
Nothing here commits or rolls back a transaction.
"""

import asyncio
import os
from collections.abc import Callable
from functools import lru_cache
from importlib import import_module
from typing import Any, Final, NamedTuple
from weakref import WeakKeyDictionary

from accordant_runtime.host.application import RequestError
from accordant_runtime.libraries import require_supported
from accordant_runtime.services.sql.submission_table import Target

type Row = tuple[str, str, str]
type Insert = Callable[[Any, Target, Row], Any]

_INSERT: Final = "INSERT INTO {} (request, fields, instance) VALUES ({})"


class OtherDatabase(Exception):
    """None of a session's databases has the table."""


class Inserter(NamedTuple):
    """A function that inserts a row, and whether its result must be awaited."""

    insert: Insert
    is_async: bool = False


def inserter(connection: object) -> Inserter:
    """Return what inserts on a connection. Raises `RequestError`."""
    class_: type = connection.__class__
    found = _by_class(class_)
    if found.insert is _on_django and _is_async_for_django():
        return Inserter(_on_django_in_its_thread, is_async=True)
    return found


def _with_percent_signs(target: Target) -> str:
    return _INSERT.format(target.table.replace("%", "%%"), "%s, %s, %s")


def _with_numbers(target: Target) -> str:
    return _INSERT.format(target.table, "$1, $2, $3")


def _on_sqlite(connection: Any, target: Target, row: Row) -> None:
    connection.execute(_INSERT.format(target.table, "?, ?, ?"), row)


def _on_asyncpg(connection: Any, target: Target, row: Row) -> object:
    return connection.execute(_with_numbers(target), *row)


def _on_cursor(connection: Any, target: Target, row: Row) -> None:
    with connection.cursor() as cursor:
        cursor.execute(_with_percent_signs(target), row)


def _on_psycopg2(connection: Any, target: Target, row: Row) -> None:
    if connection.async_:  # it would return before the server has the row
        raise RequestError("psycopg2's asynchronous connections are not supported")
    _on_cursor(connection, target, row)


# --- psycopg ---


def _for_psycopg(connection: Any, target: Target) -> str:
    is_raw = any("RawCursor" in base.__name__ for base in connection.cursor_factory.__mro__)
    text = _with_numbers(target) if is_raw else _with_percent_signs(target)
    # A pipeline reports an error only at a fetch, which unlike a sync commits nothing.
    return f"{text} RETURNING 1" if connection.pgconn.pipeline_status else text


def _on_psycopg(connection: Any, target: Target, row: Row) -> None:
    cursor = connection.execute(_for_psycopg(connection, target), row)
    if connection.pgconn.pipeline_status:
        cursor.fetchone()


async def _on_async_psycopg(connection: Any, target: Target, row: Row) -> None:
    cursor = await connection.execute(_for_psycopg(connection, target), row)
    if connection.pgconn.pipeline_status:
        await cursor.fetchone()


# --- Django ---


def _is_async_for_django() -> bool:
    """Whether Django would refuse a query in this thread."""
    return asyncio._get_running_loop() is not None and not os.getenv("DJANGO_ALLOW_ASYNC_UNSAFE")


def _on_django(connection: Any, target: Target, row: Row) -> None:
    _on_cursor(connection, target, row)


async def _on_django_in_its_thread(connection: Any, target: Target, row: Row) -> None:
    """Insert where the asynchronous methods of Django's ORM run, which has its own connection."""
    alias = connection.alias

    def insert() -> None:
        _on_django(import_module("django.db").connections[alias], target, row)

    await import_module("asgiref.sync").sync_to_async(insert)()


# --- SQLAlchemy ---

_HAS_INSTANCE: Final = {
    "sqlite": "SELECT 1 FROM sqlite_master WHERE instr(sql, :instance)",
    "postgresql": "SELECT 1 FROM pg_catalog.pg_attrdef "
    "WHERE strpos(pg_get_expr(adbin, adrelid), :instance) > 0",
}
"""Finds the table by its random constant. These cannot fail, which would end the transaction."""

_has_table: Final = WeakKeyDictionary[Any, dict[Target, bool]]()
"""By engine, so that a session does not connect to all its databases for each request."""


@lru_cache(maxsize=64)
def _text(table: str) -> object:
    text = _INSERT.format(table.replace(":", r"\:"), ":request, :fields, :instance")
    return import_module("sqlalchemy").text(text)


def _on_sqlalchemy(connection: Any, target: Target, row: Row, **options: object) -> None:
    request, fields, instance = row
    values = {"request": request, "fields": fields, "instance": instance}
    connection.execute(_text(target.table), values, **options)


def _on_session(session: Any, target: Target, row: Row) -> None:
    bind = _choose_bind(session, target)
    _on_sqlalchemy(session, target, row, bind_arguments={} if bind is None else {"bind": bind})


def _choose_bind(session: Any, target: Target) -> object:
    """Return the one of a session's `binds` that has the table, or None for its usual choice."""
    require_supported("sqlalchemy", RequestError)
    binds = list(dict.fromkeys(session.binds.values()))
    if not binds or (session.bind is not None and _leads_to(session, session.bind, target)):
        return None
    if len(binds) > 1:
        binds = [bind for bind in binds if _leads_to(session, bind, target)]
    if not binds:
        raise OtherDatabase
    if len(binds) > 1:  # each has its own transaction
        raise RequestError(
            "nothing was submitted: several of the session's binds lead to this node's table. "
            'Choose one, as in `session.connection(bind_arguments={"mapper": Order})`'
        )
    return binds[0]


def _leads_to(session: Any, bind: Any, target: Target) -> bool:
    known = _has_table.setdefault(bind.engine, {})
    if target not in known and (query := _HAS_INSTANCE.get(bind.dialect.name)):
        connection = session.connection(bind_arguments={"bind": bind})
        text = import_module("sqlalchemy").text(query)
        known[target] = bool(connection.execute(text, {"instance": target.instance}).all())
    return known.get(target, False)


def _on_scoped_session(scoped: Any, target: Target, row: Row) -> object:
    session = scoped()
    return inserter(session).insert(session, target, row)


def _on_async_sqlalchemy(connection: Any, target: Target, row: Row) -> object:
    return connection.run_sync(lambda plain: inserter(plain).insert(plain, target, row))


_KINDS: Final = {
    ("sqlite3", "Connection"): Inserter(_on_sqlite),
    ("psycopg", "Connection"): Inserter(_on_psycopg),
    ("psycopg", "AsyncConnection"): Inserter(_on_async_psycopg, is_async=True),
    ("psycopg2", "connection"): Inserter(_on_psycopg2),
    ("asyncpg", "Connection"): Inserter(_on_asyncpg, is_async=True),
    ("asyncpg", "PoolConnectionProxy"): Inserter(_on_asyncpg, is_async=True),
    ("django", "BaseDatabaseWrapper"): Inserter(_on_django),
    ("django", "ConnectionProxy"): Inserter(_on_django),
    ("sqlalchemy", "Connection"): Inserter(_on_sqlalchemy),
    ("sqlalchemy", "Session"): Inserter(_on_session),
    ("sqlalchemy", "scoped_session"): Inserter(_on_scoped_session),
    ("sqlalchemy", "AsyncConnection"): Inserter(_on_async_sqlalchemy, is_async=True),
    ("sqlalchemy", "AsyncSession"): Inserter(_on_async_sqlalchemy, is_async=True),
    ("sqlalchemy", "async_scoped_session"): Inserter(_on_scoped_session, is_async=True),
}
"""By the package and the name of a class."""


@lru_cache(maxsize=64)
def _by_class(class_: type) -> Inserter:
    for base in class_.__mro__:
        if found := _KINDS.get((base.__module__.partition(".")[0], base.__name__)):
            return found
    package = class_.__module__.partition(".")[0]
    is_supported = package == "builtins" or any(package == known for known, _ in _KINDS)
    problem = (
        "has no transaction to submit in" if is_supported else f"of {package} is not supported"
    )
    raise RequestError(
        f"a `{class_.__name__}` {problem}; pass a connection of sqlite3, psycopg, psycopg2, "
        "asyncpg or Django, or a connection or session of SQLAlchemy"
    )
