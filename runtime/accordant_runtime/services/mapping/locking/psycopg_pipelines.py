"""Sends several commands in one pipeline, as a single statement of SQLAlchemy's.

So its events, logs and errors are the usual ones, while psycopg binds and prepares each command as
it does the application's own.
"""

from collections.abc import Sequence
from typing import Any, Self

import psycopg

from accordant_runtime.services.mapping.locking.borrowed import Command, Rows
from accordant_runtime.services.mapping.locking.psycopg_batches import (
    batch,
    results,
    with_placeholders,
)


class _Pipeline(psycopg.Cursor[Any]):
    """It executes its `commands` in place of their joined text, each with one of the `cursors`."""

    commands: Sequence[Command]
    cursors: list[Any]

    def execute(self, *_: object, **__: object) -> Self:
        connection = self.connection
        with connection.pipeline():
            for pieces, values in self.commands:
                self.cursors.append(connection.execute(with_placeholders(pieces), values))
        return self


class _AsyncPipeline(psycopg.AsyncCursor[Any]):
    commands: Sequence[Command]
    cursors: list[Any]

    async def execute(self, *_: object, **__: object) -> Self:
        connection = self.connection
        async with connection.pipeline():
            for pieces, values in self.commands:
                self.cursors.append(await connection.execute(with_placeholders(pieces), values))
        return self


def execute(connection: Any, commands: Sequence[Command]) -> list[Rows]:
    """Return the rows of some commands, on a connection of SQLAlchemy."""
    driver = connection.connection.driver_connection
    usual = driver.cursor_factory
    kind: Any = _AsyncPipeline if connection.dialect.is_async else _Pipeline
    cursors: list[Any] = []

    def pipeline(*arguments: object, **options: object) -> object:
        driver.cursor_factory = usual
        made = kind(*arguments, **options)
        made.commands, made.cursors = commands, cursors
        return made

    driver.cursor_factory = pipeline
    try:
        connection.exec_driver_sql(*batch(commands), {"stream_results": False, "yield_per": None})
    finally:
        driver.cursor_factory = usual
    return [rows for cursor in cursors for rows in results(cursor)]
