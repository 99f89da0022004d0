"""A service in an SQLite file, which any number of processes on one machine can share."""

from __future__ import annotations

import json
import sqlite3
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from accordant_runtime.services.connection import Caller, Connection, ServiceError
from accordant_runtime.services.database import DatabaseConnection
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import admit
from accordant_runtime.services.transaction import (
    SQL,
    Conflict,
    Failure,
    Result,
    Statement,
    Unusable,
)

_SQL: Final = {kind: text.replace("$1", "?").replace("$2", "?") for kind, text in SQL.items()} | {
    # Readers lock too: one that overtook a paused writer would make that writer's `now` stale.
    **dict.fromkeys(("begin", "setup"), "BEGIN IMMEDIATE"),
    **dict.fromkeys(("shared", "exclusive", "alone"), ""),
    "exists": "SELECT 1 FROM sqlite_master WHERE name = ?",
    "create": 'CREATE TABLE "{0}" (id TEXT PRIMARY KEY, key TEXT NOT NULL, value TEXT NOT NULL)',
    "own": 'SELECT id, value, microseconds() FROM "{0}"',
    "get": 'SELECT key, value FROM "{0}" WHERE id IN (SELECT value FROM json_each(?))',
    "along": 'SELECT key, value FROM "{0}" WHERE id IN (SELECT id FROM "{1}")',
    "delete": 'DELETE FROM "{0}" WHERE id IN (SELECT value FROM json_each(?))',
    "put": 'INSERT INTO "{0}" VALUES (?, ?, ?) '
    "ON CONFLICT (id) DO UPDATE SET value = excluded.value",
}
_PERMANENT: Final = (
    *(sqlite3.SQLITE_ERROR, sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB),
    *(sqlite3.SQLITE_READONLY, sqlite3.SQLITE_CANTOPEN),
)


async def connect(declaration: Declaration, place: str, caller: Caller) -> Connection:
    """Open `sqlite:///FILE`. Raises `ServiceError`."""
    name = place.removeprefix("sqlite:///")
    if name in (place, "", ":memory:") or "?" in name or "\0" in name:
        raise ServiceError(
            f"{declaration.name}: its URL should be sqlite:///FILE, without options; "
            "an absolute path makes four slashes"
        )
    path = (caller.directory / name).absolute()
    if caller.instance is not None and not path.exists():
        admit(declaration, None, caller.instance)  # refuses, before the file is created
    return await DatabaseConnection(declaration, _SQLite(path), caller).opened()


class _SQLite:
    sql: Mapping[str, str] = _SQL

    def __init__(self, path: Path) -> None:
        self._path = path
        self._connection: sqlite3.Connection | None = None

    def run(self, statements: Sequence[Statement]) -> list[Result]:
        try:
            connection, results = self._connection or self._connect(), list[Result]()
            for text, values in statements:
                if text.startswith("INSERT"):
                    cursor = connection.executemany(text, zip(*values, strict=True))
                else:
                    given = [one if isinstance(one, str) else json.dumps(one) for one in values]
                    cursor = connection.execute(text, given)
                results.append(cursor.fetchall())
            return results
        except sqlite3.Error as error:
            code, text = getattr(error, "sqlite_errorcode", 0) & 0xFF, f"{self._path}: {error}"
            if code == sqlite3.SQLITE_BUSY:
                raise Conflict(f"{text}; is a process that uses it paused?") from None
            if code in _PERMANENT:
                advice = "it must be an intact SQLite file, or a new one, in a writable directory"
                raise Unusable(f"{text}; {advice}") from None
            raise Failure(text) from None

    def _connect(self) -> sqlite3.Connection:
        connection = sqlite3.connect(self._path, timeout=0.25, isolation_level=None)
        try:
            for pragma in ("journal_mode = WAL", "synchronous = FULL", "fullfsync = ON"):
                connection.execute(f"PRAGMA {pragma}")
        except sqlite3.Error:
            connection.close()
            raise
        connection.create_function("microseconds", 0, lambda: time.time_ns() // 1000)
        self._connection = connection
        return connection

    def rollback(self) -> None:
        try:
            if self._connection is not None:
                self._connection.rollback()
        except sqlite3.Error:
            self.close()

    def close(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            with suppress(sqlite3.Error):
                connection.close()
