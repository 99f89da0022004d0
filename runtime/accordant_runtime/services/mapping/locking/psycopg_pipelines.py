"""Sends several commands in one pipeline, as a single statement of SQLAlchemy's.

So its events, logs and errors are the usual ones, while psycopg binds and prepares each command as
it does the application's own.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any, NamedTuple, Self

import psycopg

from accordant_runtime.services.mapping.locking.borrowed import Command, Rows
from accordant_runtime.services.mapping.locking.psycopg_batches import (
    batch,
    results,
    with_placeholders,
)


class _Batch(NamedTuple):
    """Some `commands` with their joined `text`, and the `cursors` that have executed them."""

    commands: Sequence[Command]
    text: str
    cursors: list[Any]


class _Pipeline(psycopg.Cursor[Any]):
    """It executes the commands of a `batch` in place of its text, to which an event may add.

    An event may also execute statements of its own with it. psycopg would log an error that leaves
    a pipeline's block, so that is raised afterwards.
    """

    batch: _Batch

    def execute(self, query: Any, *arguments: Any, **options: Any) -> Self:
        if self.batch.text not in str(query):
            return super().execute(query, *arguments, **options)
        connection, errors = self.connection, list[psycopg.Error]()
        with _collecting(errors), connection.pipeline(), _collecting(errors):
            for pieces, values in self.batch.commands:
                self.batch.cursors.append(connection.execute(with_placeholders(pieces), values))
        if errors:
            raise errors[0]
        return self


class _AsyncPipeline(psycopg.AsyncCursor[Any]):
    batch: _Batch

    async def execute(self, query: Any, *arguments: Any, **options: Any) -> Self:
        if self.batch.text not in str(query):
            return await super().execute(query, *arguments, **options)
        connection, errors = self.connection, list[psycopg.Error]()
        with _collecting(errors):
            async with connection.pipeline():
                with _collecting(errors):
                    for pieces, values in self.batch.commands:
                        cursor = await connection.execute(with_placeholders(pieces), values)
                        self.batch.cursors.append(cursor)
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
    """Return the rows of some commands, on a connection of SQLAlchemy."""
    driver = connection.connection.driver_connection
    usual = driver.cursor_factory
    kind: Any = _AsyncPipeline if connection.dialect.is_async else _Pipeline
    text, values = batch(commands)
    own = _Batch(commands, text, [])

    def pipeline(*arguments: object, **options: object) -> object:
        driver.cursor_factory = usual
        made = kind(*arguments, **options)
        made.batch = own
        return made

    driver.cursor_factory = pipeline
    try:
        connection.exec_driver_sql(text, values, {"stream_results": False, "yield_per": None})
    finally:
        driver.cursor_factory = usual
    return [rows for cursor in own.cursors for rows in results(cursor)]
