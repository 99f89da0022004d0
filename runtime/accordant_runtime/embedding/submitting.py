"""Inserts a request's row on the application's own connection.

A connection is recognized by its classes, so no library is imported that the program does not use.
Nothing here begins, commits or rolls back a transaction.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Generator
from functools import lru_cache
from importlib import import_module
from typing import Any, Final, TypeAlias

from accordant_runtime.contract import Message
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.host import Host
from accordant_runtime.services.submission_table import Target

_Row: TypeAlias = tuple[str, str, str]
_Insert: TypeAlias = Callable[[Any, str, _Row], Any]

_INSERT: Final = "INSERT INTO {} (request, fields, instance) VALUES ({})"
_OTHER_DATABASE: Final = ("42P01", "3F000", "23514")
"""PostgreSQL's codes for a missing table, a missing schema and a failed `CHECK`."""


class _Done:
    """The result of an insertion that needs no `await`."""

    def __await__(self) -> Generator[None, None, None]:
        yield from ()


_DONE: Final = _Done()


def insert(host: Host, request: Message, connection: object) -> Awaitable[None]:
    """Insert a packed request at once, or return a coroutine if the connection is asynchronous."""
    submissions = host.submissions
    target = submissions.target
    if target is None:
        raise RequestError(
            f"{host.id} has no table for submitted requests: "
            + (
                submissions.problem
                or "give it the URL of your SQLite or PostgreSQL database, in "
                "`options=HostOptions(submissions=URL)`"
            )
        )
    class_: type = connection.__class__
    execute, is_async = _inserter(class_)
    host.service_calls.check_size(request)
    row = (*submissions.codec.to_row(request), target.instance)
    if is_async:
        return _insert_later(execute, connection, target, row)
    try:
        execute(connection, target.table, row)
    except Exception as error:
        _check_database(error, target)
        raise
    return _DONE


async def _insert_later(execute: _Insert, connection: object, target: Target, row: _Row) -> None:
    try:
        await execute(connection, target.table, row)
    except Exception as error:
        _check_database(error, target)
        raise


def _check_database(error: BaseException, target: Target) -> None:
    """Raise `RequestError` if an error shows that the connection leads to another database."""
    cause: BaseException | None = error
    while cause is not None:
        is_sqlite = str(cause).startswith(("no such table", "CHECK constraint failed"))
        if is_sqlite or getattr(cause, "sqlstate", None) in _OTHER_DATABASE:
            raise RequestError(
                f"nothing was submitted: the connection's database does not have this node's table "
                f"{target.table}. The node uses that of the first service that its role calls in a "
                "database; for another, give `start` `options=HostOptions(submissions=URL)`"
            ) from error
        cause = cause.__cause__


def _on_sqlite(connection: Any, table: str, row: _Row) -> object:
    return connection.execute(_INSERT.format(table, "?, ?, ?"), row)


def _on_psycopg(connection: Any, table: str, row: _Row) -> object:
    return connection.execute(_with_percent_signs(table), row)


def _on_django(connection: Any, table: str, row: _Row) -> object:
    with connection.cursor() as cursor:
        cursor.execute(_with_percent_signs(table), row)
    return None


def _with_percent_signs(table: str) -> str:
    return _INSERT.format(table.replace("%", "%%"), "%s, %s, %s")


def _on_sqlalchemy(connection: Any, table: str, row: _Row) -> object:
    request, fields, instance = row
    values = {"request": request, "fields": fields, "instance": instance}
    return connection.execute(_sqlalchemy_text(table), values)


@lru_cache(maxsize=64)
def _sqlalchemy_text(table: str) -> object:
    text = _INSERT.format(table.replace(":", r"\:"), ":request, :fields, :instance")
    return import_module("sqlalchemy").text(text)


_KINDS: Final[dict[tuple[str, str], _Insert]] = {
    ("sqlite3", "Connection"): _on_sqlite,
    ("psycopg", "Connection"): _on_psycopg,
    ("psycopg", "AsyncConnection"): _on_psycopg,
    ("django", "BaseDatabaseWrapper"): _on_django,
    ("django", "ConnectionProxy"): _on_django,
    ("sqlalchemy", "Connection"): _on_sqlalchemy,
    ("sqlalchemy", "Session"): _on_sqlalchemy,
    ("sqlalchemy", "scoped_session"): _on_sqlalchemy,
    ("sqlalchemy", "AsyncConnection"): _on_sqlalchemy,
    ("sqlalchemy", "AsyncSession"): _on_sqlalchemy,
    ("sqlalchemy", "async_scoped_session"): _on_sqlalchemy,
}
"""By the package and the name of a class. Those of asynchronous classes say so."""


@lru_cache(maxsize=64)
def _inserter(class_: type) -> tuple[_Insert, bool]:
    """Return what inserts on connections of a class, and whether that must be awaited."""
    for base in class_.__mro__:
        if found := _KINDS.get((base.__module__.partition(".")[0], base.__name__)):
            return found, base.__name__.lower().startswith("async")
    raise RequestError(
        f"a `{class_.__name__}` has no transaction to submit in; pass a connection of sqlite3, "
        "psycopg or Django, or a connection or session of SQLAlchemy"
    )
