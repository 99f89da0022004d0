"""A service in an SQLite file, which any number of processes on one machine can share."""

import errno
import json
import re
import sqlite3
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Final

from accordant_runtime.contract import Role
from accordant_runtime.services.connection import Caller, Connection, ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.engines.fork_guard import ForkGuard
from accordant_runtime.services.engines.sqlite_file import SharedFile, create, other_name
from accordant_runtime.services.engines.sqlite_schema import note
from accordant_runtime.services.identity import admit
from accordant_runtime.services.snapshots import Reading, Snapshot
from accordant_runtime.services.sql.database import DatabaseConnection
from accordant_runtime.services.sql.database_urls import opener_of, sqlite_file
from accordant_runtime.services.sql.tables import table_name
from accordant_runtime.services.sql.transaction import (
    SQL,
    Conflict,
    Database,
    Failure,
    Result,
    Statement,
    Unusable,
    Violation,
)
from accordant_runtime.services.sql_views.view_dialects import SQLiteViews
from accordant_runtime.storage.locations import Locations

type Opener = Callable[[], sqlite3.Connection | None]
"""Opens a connection through an application's library, or returns None if ours must do. Raises
`Unusable` and `sqlite3.Error`."""

_BEGIN: Final = "BEGIN IMMEDIATE"
_TRIGGER: Final = "work$"


def _trigger(event: str, *rows: str) -> str:
    """Return a trigger on the table {1} of the variable {2}, which leaves work in the table {0}."""
    inserts = (
        """INSERT INTO "{0}" SELECT value || '?write ' || hex(randomblob(16)), '', """
        f"""{note("{2}", row)} FROM "{{0}}" WHERE id >= '!{{1}} ' AND id < '!{{1}}!';"""
        for row in rows
    )
    head = f'CREATE TRIGGER "{_TRIGGER}{event} {{1}}" AFTER {event} ON "{{1}}"'
    return f"{head} BEGIN {' '.join(inserts)} END"


_STAMP: Final = (
    "(SELECT coalesce(group_concat(rowid), '') FROM sqlite_master WHERE name = '{{0}}' "
    f"OR name LIKE '{_TRIGGER}%' AND tbl_name IN (SELECT value FROM json_each({{tables}})))"
)
"""The positions in the schema of the indexes' table, and of the triggers on some `tables`."""

_SQL: Final = {kind: re.sub(r"\$\d", "?", text) for kind, text in SQL.items()} | {
    # Readers lock too: one that overtook a paused writer would make that writer's `now` stale.
    **dict.fromkeys(("begin", "setup"), _BEGIN),
    **dict.fromkeys(("shared", "exclusive", "alone", "changing", "maintained"), ""),
    **dict.fromkeys(("keep", "own_table", "give_way"), ""),
    "exists": "SELECT 1 FROM sqlite_master WHERE name = ?",
    "create": 'CREATE TABLE "{0}" (id TEXT PRIMARY KEY, key TEXT NOT NULL, value TEXT NOT NULL)',
    "relations": """SELECT name, printf('DROP %s "%w"', upper(type), name) FROM sqlite_master """
    "WHERE type IN ('view', 'table') ORDER BY type DESC, name",
    "may_create": "SELECT 1",
    "create_marker": """CREATE VIEW "{0}" AS SELECT '{1}' AS created_table""",
    "rows": 'SELECT id, value, microseconds() FROM "{0}" '
    "WHERE id IN (SELECT value FROM json_each(?))",
    "confirm": "",
    "flush": "",
    "get": 'SELECT key, value FROM "{0}" WHERE id IN (SELECT value FROM json_each(?))',
    "along": 'SELECT key, value FROM "{0}" WHERE id IN (SELECT id FROM "{1}")',
    "delete": 'DELETE FROM "{0}" WHERE id IN (SELECT value FROM json_each(?))',
    "put": 'INSERT INTO "{0}" VALUES (?, ?, ?) '
    "ON CONFLICT (id) DO UPDATE SET value = excluded.value",
    # The table of the indexes.
    "create_indexes": 'CREATE TABLE IF NOT EXISTS "{0}" '
    "(id TEXT PRIMARY KEY, key TEXT NOT NULL, value TEXT NOT NULL) WITHOUT ROWID",
    "note_insert": _trigger("INSERT", "NEW"),
    "note_update": _trigger("UPDATE", "OLD", "NEW"),
    "note_delete": _trigger("DELETE", "OLD"),
    **dict.fromkeys(("create_noting", "vacuum"), ""),
    # SQLite uses the last positions of the schema again. So this trigger, which does nothing, stays
    # behind those in the stamp, and a table that is restored gets other positions.
    "before_stamp_1": 'DROP TRIGGER IF EXISTS "stamp${0}"',
    "before_stamp_2": 'CREATE TRIGGER "stamp${0}" AFTER UPDATE OF id ON "{0}" BEGIN SELECT 1; END',
    "stamp": f"""REPLACE INTO "{{0}}" VALUES (?1, '', {_STAMP.format(tables="?2")})""",
    "is_stamped": f'SELECT 1 FROM "{{0}}" WHERE id = ?1 AND value = {_STAMP.format(tables="?2")}',
    "work": f"SELECT * FROM ({SQL['some'].replace('$', '?')}) UNION ALL SELECT '?build ', '', '' "
    'WHERE NOT EXISTS (SELECT 1 FROM "{0}" '
    f"WHERE id = ?4 AND value = {_STAMP.format(tables='?5')})",
    "noted": f"SELECT 'note_' || lower(substr(name, {len(_TRIGGER) + 1}, 6)) FROM sqlite_master "
    f"WHERE type = 'trigger' AND tbl_name = ? AND name LIKE '{_TRIGGER}%'",
    "entries": 'SELECT id, key, value FROM "{0}" WHERE id IN (SELECT value FROM json_each(?))',
    "replace": 'INSERT OR REPLACE INTO "{0}" VALUES (?, ?, ?)',
    "add": 'INSERT INTO "{0}" VALUES (?, ?, ?) '
    "ON CONFLICT (id) DO UPDATE SET value = value + excluded.value",
    "delete_zero": 'DELETE FROM "{0}" WHERE id IN (SELECT value FROM json_each(?)) '
    "AND value = '0'",
}
TEMPLATES: Final[Mapping[str, str]] = _SQL
_INTACT: Final = (
    "it must be an intact SQLite file, or a new one, and this user needs permission to read and "
    "write both it and its directory"
)
_PERMANENT: Final = (
    *(sqlite3.SQLITE_ERROR, sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB),
    *(sqlite3.SQLITE_READONLY, sqlite3.SQLITE_CANTOPEN),
)


async def connect(declaration: Declaration, place: str, caller: Caller) -> Connection:
    """Open `sqlite:///FILE`. Raises `ServiceError`."""
    database = of_service(declaration, place, caller)
    return await DatabaseConnection(declaration, database, caller).opened(SQLiteViews())


def of_service(
    declaration: Declaration, place: str, caller: Caller, *, is_mapped: bool = False
) -> Database:
    """Return a service's database. Raises `ServiceError`.

    If it `is_mapped`, foreign keys are enforced, and a constraint raises `Violation`. The service's
    own tables have no constraints that a call could violate, so there that is an error of the file.
    """
    try:
        if caller.instance is not None and not has_file(place, caller.directory):
            admit(declaration, None, caller.instance)  # refuses, before the file is created
        return open_database(place, caller.directory, is_mapped=is_mapped)
    except Unusable as error:
        raise ServiceError(f"{declaration.name}: {error}") from None


async def read(reading: Reading, place: str) -> Role:
    """Return the state in a file, without the write lock. Raises `ServiceError`."""
    with snapshot(reading, place) as found:
        return reading.of_tables(found.select, is_used=found.is_used)


@contextmanager
def snapshot(reading: Reading, place: str) -> Iterator[Snapshot]:
    """Yield a snapshot of a file. Raises `ServiceError`."""
    declaration = reading.provisional
    try:
        path = sqlite_file(place, reading.directory).resolve()
        if not path.exists():
            reading.declared(None)  # refuses
        if problem := other_name(path):
            raise Unusable(f"{path}: {problem}")
        # A read-only connection would leave a new log behind, and any other would copy an old one.
        mode = "ro" if Path(f"{path}-wal").exists() else "rw"
        opener: Opener | None = opener_of(place)
        given = opener() if opener else None
        with closing(given or sqlite3.connect(f"{path.as_uri()}?mode={mode}", uri=True)) as file:
            file.execute("PRAGMA query_only = ON")
            file.execute("BEGIN")
            is_used = bool(file.execute(_SQL["exists"], [table_name(declaration)]).fetchall())

            def select(table: str, columns: str, condition: str) -> Result:
                query = f'SELECT {columns} FROM "{table}" WHERE {condition}'
                return file.execute(query).fetchall()

            def run(statements: Sequence[Statement]) -> list[Result]:
                return [file.execute(text, values).fetchall() for text, values in statements]

            yield Snapshot(run, select, is_used)
    except Unusable as error:
        raise ServiceError(f"{declaration.name}: {error}") from None
    except (sqlite3.Error, OSError) as error:
        raise ServiceError(
            f"{declaration.name}: {place}: {error}; it must be an intact SQLite file that this "
            "user can read. While no node runs, the user must also be able to write its directory"
        ) from None


def open_database(url: str, directory: Path, *, is_mapped: bool = False) -> Database:
    """Return the database at a URL, whose file is created if necessary. Raises `Unusable`."""
    path = sqlite_file(url, directory)
    try:
        create(path)
        if problem := other_name(path):
            raise Unusable(f"{path}: {problem}")
        return _SQLite(path, opener_of(url), is_mapped=is_mapped)
    except OSError as error:
        raise _unusable(path, error) from None


def has_file(url: str, directory: Path) -> bool:
    """Whether the file at a URL exists. Raises `Unusable`."""
    path = sqlite_file(url, directory)
    try:
        return path.exists()
    except OSError as error:
        raise _unusable(path, error) from None


def _unusable(path: Path, error: OSError) -> Unusable:
    is_too_long = error.errno == errno.ENAMETOOLONG
    advice = "give it a URL with a shorter name for the file" if is_too_long else _INTACT
    return Unusable(f"{path}: {error.strerror}; {advice}")


def _without_triggers(
    action: int, _table: str | None, _column: str | None, _file: str | None, trigger: str | None
) -> int:
    """Skip the triggers that leave work for the indexes, since a node sees to those itself."""
    leaves_work = action == sqlite3.SQLITE_INSERT and (trigger or "").startswith(_TRIGGER)
    return sqlite3.SQLITE_IGNORE if leaves_work else sqlite3.SQLITE_OK


class _SQLite:
    sql: Mapping[str, str] = _SQL

    def __init__(
        self, path: Path, opener: Opener | None = None, *, is_mapped: bool = False
    ) -> None:
        self._opener = opener
        self._path = path
        self._is_mapped = is_mapped
        self._location = Locations(path)
        self._file: SharedFile | None = None
        self._moved: str | None = None
        self._guard = ForkGuard(self._is_idle, self._close)

    def run(self, statements: Sequence[Statement]) -> list[Result]:
        try:
            with self._guard.using():
                file = self._file or self._open()
                return [self._execute(file, *one) for one in statements]
        except OSError as error:
            raise Failure(f"{self._path}: {error.strerror}") from None
        except sqlite3.Error as error:
            code, text = getattr(error, "sqlite_errorcode", 0) & 0xFF, f"{self._path}: {error}"
            if code == sqlite3.SQLITE_BUSY:
                raise Conflict(f"{text}; is a process that uses it paused?") from None
            if self._is_mapped and code == sqlite3.SQLITE_CONSTRAINT:
                if error.sqlite_errorcode == sqlite3.SQLITE_CONSTRAINT_TRIGGER:
                    raise Violation("a trigger has refused a row", str(error)) from None
                raise Violation(str(error)) from None
            if code in _PERMANENT:
                unusable = Unusable(f"{text}; {_INTACT}")
                unusable.is_about_statement = code == sqlite3.SQLITE_ERROR
                raise unusable from None
            failure = Failure(text)
            # Python's own error for a text that is not UTF-8 has no code.
            failure.is_about_data = code in (sqlite3.SQLITE_TOOBIG, sqlite3.SQLITE_MISMATCH) or (
                not code and isinstance(error, sqlite3.OperationalError)
            )
            raise failure from None

    def _open(self) -> SharedFile:
        self._check_locations()
        self._file = file = SharedFile(self._path, self._opener() if self._opener else None)
        file.connection.create_function("microseconds", 0, lambda: time.time_ns() // 1000)
        file.connection.set_authorizer(_without_triggers)
        if self._is_mapped:
            file.connection.execute("PRAGMA foreign_keys = ON")
        return file

    def _execute(self, file: SharedFile, text: str, values: Sequence[str | list[str]]) -> Result:
        if text == _BEGIN:
            self._check_locations()
            file.begin()
        elif text == _SQL["commit"]:
            file.commit()
            # Only a check after the commit shows that it went to the file that others will open.
            self._check_locations()
        elif text.startswith("INSERT"):
            file.connection.executemany(text, zip(*values, strict=True))
        else:
            given = [json.dumps(one) if isinstance(one, list) else one for one in values]
            return file.connection.execute(text, given).fetchall()
        return []

    def _check_locations(self) -> None:
        """Raise `Unusable`, from then on, once one of the files is no longer at its path."""
        self._moved = self._moved or self._location.problem()
        if self._moved is None and self._file is not None:
            self._moved = self._file.locations.problem()
        if self._moved is not None:
            raise Unusable(
                f"{self._moved}. Stop all nodes that use {self._path.name}. If a file was moved, "
                "move it back, and keep its -wal file, which has acknowledged calls; remove that "
                "only if you restore a backup. Then start the nodes again"
            )

    def rollback(self) -> None:
        try:
            with self._guard.using():
                if self._file is not None:
                    self._file.rollback()
        except sqlite3.Error, OSError:
            self.close()

    def holds_locks(self) -> bool:
        with self._guard.using():
            return self._file is not None and self._file.is_reading

    def _is_idle(self) -> bool:
        file = self._file
        return file is None or not (file.is_reading or file.connection.in_transaction)

    def close(self) -> None:
        with self._guard.using():
            self._close()

    def _close(self) -> None:
        if self._file is not None:
            self._file.close()
            self._file = None
