"""A copy of a node's directory as it was at one moment, made while the node goes on.

The rows are copied in slices, by their numbers. A commit that is about to write or delete one that
has not been copied yet has it copied first (`keep`); what it adds has a higher number than there
was, and is no part of the copy. So to begin a copy takes a few milliseconds, whatever there is.

All other files of a node that are large are written once, and then at most replaced or removed: the
copy has them under second names, which take no room.
"""

import os
import shutil
import sqlite3
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from time import perf_counter
from typing import Final

from accordant_common.files import sync

PREFIX: Final = "copy-"
"""What the names of copies begin with that are in a node's directory; its start removes them."""
_SMALL: Final = 16 * 1024
"""Files of so many bytes are copied; they may be written to in their places."""
_AT_ONCE: Final = 50
"""Rows that are read together."""


class Copy:
    """The copy in `target`, a new directory, of what a store has as its database.

    `cursor` is the store's own, and `last` the highest number of a row. `name` is that of the
    database's file.
    """

    def __init__(self, cursor: sqlite3.Cursor, target: Path, name: str, last: int) -> None:
        self._cursor = cursor
        self._last = last
        self._at = -1  # rows up to here are copied
        self._kept: set[int] = set()  # of those behind, these are as well
        self._failure: sqlite3.Error | None = None
        self.is_open = True
        """Whether `keep` is to be told."""
        self._path = target / name
        self._connection = sqlite3.connect(self._path, isolation_level=None)
        try:
            self._create_tables()
        except BaseException:
            self.close()
            raise

    def _create_tables(self) -> None:
        connection, cursor = self._connection, self._cursor
        connection.execute("PRAGMA journal_mode = OFF")  # it is synced as a whole, or removed
        connection.execute("PRAGMA synchronous = OFF")
        tables = cursor.execute(
            "SELECT name, sql FROM sqlite_master WHERE type = 'table' AND name != 'room'"
        ).fetchall()
        connection.execute("BEGIN")
        for table, sql in tables:
            connection.execute(sql)
            if table != "durable":  # these are small
                self._insert(table, cursor.execute(f"SELECT * FROM {table}").fetchall())

    def _insert(self, table: str, rows: list[tuple[object, ...]]) -> None:
        if rows:
            places = ", ".join("?" * len(rows[0]))
            self._connection.executemany(f"INSERT INTO {table} VALUES ({places})", rows)

    def keep(self, numbers: Iterable[int]) -> None:
        """Copy rows that are about to be written or deleted, if they are not copied yet.

        That it cannot be written, as on a full disk, costs the copy and not the store.
        """
        for number in numbers:
            if self._at < number <= self._last and number not in self._kept:
                self._kept.add(number)
                found = self._cursor.execute("SELECT * FROM durable WHERE number = ?", (number,))
                rows = found.fetchall()
                try:
                    self._insert("durable", rows)
                except sqlite3.Error as error:
                    self._failure = error
                    self.close()
                    return

    def go_on(self, seconds: float) -> bool:
        """Copy for about so long; return whether all is there. Raises `sqlite3.Error`."""
        if self._failure is not None:
            raise self._failure
        until = perf_counter() + seconds
        while self._at < self._last:
            rows = self._cursor.execute(
                "SELECT * FROM durable WHERE number > ? AND number <= ? ORDER BY number LIMIT ?",
                (self._at, self._last, _AT_ONCE),
            ).fetchall()
            self._insert("durable", [row for row in rows if row[0] not in self._kept])
            self._at = rows[-1][0] if rows else self._last
            if perf_counter() >= until:
                break
        return self._at >= self._last

    def finish(self) -> None:
        """Make the database whole, when all is there; what it has is not synced yet."""
        self._connection.execute("COMMIT")
        self.close()

    def close(self) -> None:
        """Let go of it, whole or not."""
        self.is_open = False
        with suppress(sqlite3.Error):
            self._connection.close()


def link_files(directory: Path, target: Path, without: Iterable[str]) -> None:
    """Have the files of a directory in another as well, those in folders too."""
    left_out = frozenset(without)
    for path in directory.iterdir():
        if path.name in left_out or path.name.startswith(PREFIX):
            continue
        if path.is_dir():
            (target / path.name).mkdir()
            link_files(path, target / path.name, ())
            continue
        with suppress(FileNotFoundError):  # nobody needs it any more
            if path.stat().st_size <= _SMALL or not _link(path, target / path.name):
                shutil.copyfile(path, target / path.name)


def _link(path: Path, target: Path) -> bool:
    """Give a file a second name; return False where the file system has none."""
    try:
        os.link(path, target)
    except FileNotFoundError:
        raise
    except OSError:
        return False
    return True


def remove_copies(directory: Path) -> None:
    """Remove the copies in a node's directory, which a process has left that has ended."""
    for path in directory.glob(f"{PREFIX}*"):
        if path.name.removeprefix(PREFIX).isdecimal():
            shutil.rmtree(path, ignore_errors=True)


def sync_files(directory: Path) -> None:
    """Make durable all that is in a directory."""
    for folder, _, names in os.walk(directory):
        for place in (*(Path(folder, name) for name in names), Path(folder)):
            file = os.open(place, os.O_RDONLY)
            try:
                sync(file)
            finally:
                os.close(file)
