"""Inserts a request's row on the application's own connection, and notices a wrong database."""

from __future__ import annotations

from collections.abc import Awaitable, Generator
from typing import Final

from accordant_runtime.contract import Message
from accordant_runtime.embedding.connections import Insert, OtherDatabase, Row, inserter
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.host import Host
from accordant_runtime.services.submission_table import Target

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
    execute, is_async = inserter(connection)
    host.service_calls.check_size(request)
    row = (*submissions.codec.to_row(request), target.instance)
    if is_async:
        return _insert_later(execute, connection, target, row)
    try:
        execute(connection, target, row)
    except Exception as error:
        _check_database(error, target)
        raise
    return _DONE


async def _insert_later(execute: Insert, connection: object, target: Target, row: Row) -> None:
    try:
        await execute(connection, target, row)
    except Exception as error:
        _check_database(error, target)
        raise


def _check_database(error: BaseException, target: Target) -> None:
    """Raise `RequestError` if an error shows that the connection leads to another database."""
    cause: BaseException | None = error
    while cause is not None:
        if _shows_other_database(cause):
            raise RequestError(
                f"nothing was submitted: the connection's database does not have this node's table "
                f"{target.table}. The node uses that of the first service that its role calls in a "
                "database; for another, give `start` `options=HostOptions(submissions=URL)`"
            ) from error
        cause = cause.__cause__


def _shows_other_database(error: BaseException) -> bool:
    if isinstance(error, OtherDatabase):
        return True
    if str(error).startswith(("no such table", "CHECK constraint failed")):  # SQLite
        return True
    codes = [getattr(error, "sqlstate", None), getattr(error, "pgcode", None)]
    codes += [fields.get("C") for fields in error.args if isinstance(fields, dict)]  # pg8000
    return any(code in _OTHER_DATABASE for code in codes)
