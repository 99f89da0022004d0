"""Inserts a request's row on the application's own connection, and notices a wrong database."""

import re
from collections.abc import Awaitable, Generator
from typing import Final

from accordant_runtime.contract import Message
from accordant_runtime.embedding.connections import Insert, OtherDatabase, Row, inserter
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.host import Host
from accordant_runtime.services.sql.submission_table import Target

_OTHER_DATABASE: Final = ("42P01", "23514")
"""PostgreSQL's codes for a missing table, also in a missing schema, and for a failed `CHECK`."""

_OTHER_INSTANCE: Final = re.compile("CHECK constraint failed: instance = '[0-9a-f]{16}'")
"""SQLite names the condition. Its older versions name the table instead."""


class _Done:
    """The result of an insertion that needs no `await`."""

    def __await__(self) -> Generator[None]:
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
        if _shows_other_database(cause, target):
            raise RequestError(
                f"nothing was submitted: the connection's database does not have this node's table "
                f"{target.table}. The node uses that of the first service that its role calls in a "
                "database; for another, give `start` `options=HostOptions(submissions=URL)`"
            ) from error
        cause = cause.__cause__


def _shows_other_database(error: BaseException, target: Target) -> bool:
    """Whether the error is about the node's table.

    A session's flush, or a pipeline, also raises here for the application's earlier statements.
    """
    if isinstance(error, OtherDatabase):
        return True
    code = getattr(error, "sqlstate", None) or getattr(error, "pgcode", None)
    message = str(error).partition("\n")[0]  # further lines may quote a row
    if error.args and isinstance(fields := error.args[0], dict):  # pg8000
        code = fields.get("C")
        message = str(fields.get("M"))
    if _OTHER_INSTANCE.fullmatch(message):
        return True
    is_of_sqlite = message.startswith(("no such table", "CHECK constraint failed"))
    name = target.table.rpartition(".")[2].strip('"')
    names_table = name in re.findall(r"[\w$]+", message)
    return names_table and (is_of_sqlite or code in _OTHER_DATABASE)
