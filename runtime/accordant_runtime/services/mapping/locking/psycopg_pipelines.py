"""Sends several commands in one pipeline, as a single statement of SQLAlchemy's.

So its events, logs and errors are the usual ones, while psycopg binds and prepares each command as
it does the application's own.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from importlib import import_module
from typing import Any, Final, NamedTuple, Self

import psycopg

from accordant_runtime.services.mapping.locking.borrowed import Command, Rows
from accordant_runtime.services.mapping.locking.psycopg_batches import (
    batch,
    results,
    with_placeholders,
)

_sql: Final[Any] = import_module("sqlalchemy")
_OPTION: Final = "accordant_batch"


class _Batch(NamedTuple):
    """Some `commands` with their joined `text`, and the `cursors` that have executed them.

    `carriers` has the cursor that SQLAlchemy has made for that text.
    """

    commands: Sequence[Command]
    text: str
    cursors: list[Any]
    carriers: list[Any]


class _Pipeline(psycopg.Cursor[Any]):
    """It executes the commands of a `batch` in place of its text, unless an event has changed that.

    Until it has the batch, events may execute statements of their own with it. psycopg would log an
    error that leaves a pipeline's block, so that is raised afterwards.
    """

    batch: _Batch | None = None

    def execute(self, query: Any, *arguments: Any, **options: Any) -> Self:
        if (own := vars(self).pop("batch", None)) is None:
            return super().execute(query, *arguments, **options)
        connection, errors = self.connection, list[psycopg.Error]()
        with _collecting(errors), connection.pipeline(), _collecting(errors):
            for pieces, values in own.commands if own.text in query else ():
                own.cursors.append(connection.execute(with_placeholders(pieces), values))
        if errors:
            raise errors[0]
        return self


class _AsyncPipeline(psycopg.AsyncCursor[Any]):
    batch: _Batch | None = None

    async def execute(self, query: Any, *arguments: Any, **options: Any) -> Self:
        if (own := vars(self).pop("batch", None)) is None:
            return await super().execute(query, *arguments, **options)
        connection, errors = self.connection, list[psycopg.Error]()
        with _collecting(errors):
            async with connection.pipeline():
                with _collecting(errors):
                    for pieces, values in own.commands if own.text in query else ():
                        cursor = await connection.execute(with_placeholders(pieces), values)
                        own.cursors.append(cursor)
        if errors:
            raise errors[0]
        return self


@contextmanager
def _collecting(errors: list[psycopg.Error]) -> Iterator[None]:
    try:
        yield
    except psycopg.Error as error:
        errors.append(error)


def execute(connection: Any, commands: Sequence[Command]) -> list[Rows]:
    """Return the rows of some commands, on a connection of SQLAlchemy; none if none has run."""
    driver = connection.connection.driver_connection
    usual = driver.cursor_factory
    kind: Any = _AsyncPipeline if connection.dialect.is_async else _Pipeline
    text, values = batch(commands)
    own = _Batch(commands, text, [], [])

    def pipeline(*arguments: object, **options: object) -> object:
        driver.cursor_factory = usual
        own.carriers.append(kind(*arguments, **options))
        return own.carriers[0]

    options = {_OPTION: own, "stream_results": False, "yield_per": None, "no_parameters": False}
    driver.cursor_factory = pipeline
    try:
        connection.exec_driver_sql(text, values, options)
    finally:
        driver.cursor_factory = usual
    return [rows for cursor in own.cursors for rows in results(cursor)]


def _hand_over(_cursor: object, _statement: str, _values: object, context: Any) -> None:
    """This event follows all those that may use the cursor."""
    if own := context.execution_options.get(_OPTION):
        own.carriers.pop().batch = own


_sql.event.listen(_sql.Engine, "do_execute", _hand_over, insert=True)
