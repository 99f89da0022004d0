"""Looking at a SQLite file. Its incarnation is its inode, which a mount keeps."""

from __future__ import annotations

import os
import sqlite3
import stat
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.copies.records import Address, Kind, Sighting, this_machine
from accordant_runtime.services.copies.rule import Found
from accordant_runtime.services.copies.sources import Change, Source, View, amended, record_in
from accordant_runtime.services.engines.fork_guard import ForkGuard
from accordant_runtime.services.identity import Identity, parse_identity

_WRITABLE: Final = stat.S_IWUSR | stat.S_IWGRP | stat.S_IWOTH


class SQLiteSource:
    """The service whose own `table` is in a file."""

    def __init__(self, path: Path, table: str) -> None:
        self._path = path
        self._table = table

    def look(self) -> View | Found:
        """Return what the path leads to now."""
        return self._view(self._path)

    def look_at(self, address: Address, others: Sequence[Source]) -> View | Found:
        """Look for the same state in another file."""
        return self._view(Path(address.host))

    def amend(self, own: Sighting, change: Change) -> None:
        """Store a change to the record; see `Source`."""
        with (
            suppress(OSError, sqlite3.Error, ServiceError),
            ForkGuard(lambda: True, lambda: None).using(),
            closing(_open(Path(own.address.host), "mode=rw")) as file,
            file,
        ):
            for text in self._texts(file):
                new = amended(parse_identity(self._table, text), change).text
                update = (
                    f"UPDATE \"{self._table}\" SET value = ? WHERE id = 'identity' AND value = ?"
                )
                file.execute(update, [new, text])

    def names(self, address: Address) -> bool:
        """A URL has only one file."""
        return False

    def guesses(self, own: Sighting, partner: Sighting) -> list[Address]:
        """Return the partner's file, and the one with our name in its folder."""
        if partner.kind != "sqlite":
            return []
        beside = Path(partner.address.host).with_name(Path(own.address.host).name)
        return [partner.address, Address(str(beside), machine=this_machine())]

    def _view(self, path: Path) -> View | Found:
        try:
            path = path.resolve(strict=True)
            return view_of_path("sqlite", path, self._identity(path))
        except (FileNotFoundError, NotADirectoryError):
            return Found.ABSENT
        except (OSError, RuntimeError, ValueError, sqlite3.Error, ServiceError):
            return Found.LOCKED

    def _identity(self, path: Path) -> Identity | None:
        # Without a log the file is complete, and any other mode would create a log beside it.
        mode = "mode=ro" if os.path.exists(f"{path}-wal") else "immutable=1"
        with ForkGuard(lambda: True, lambda: None).using(), closing(_open(path, mode)) as file:
            texts = self._texts(file)
        return parse_identity(self._table, texts[0]) if texts else None

    def _texts(self, file: sqlite3.Connection) -> list[str]:
        """Return the text of the identity, if there is one."""
        if not file.execute("SELECT 1 FROM sqlite_master WHERE name = ?", [self._table]).fetchall():
            return []
        query = f"SELECT value FROM \"{self._table}\" WHERE id = 'identity'"
        return [text for (text,) in file.execute(query)]


def _open(path: Path, mode: str) -> sqlite3.Connection:
    return sqlite3.connect(f"{path.as_uri()}?{mode}", timeout=1, uri=True)


def view_of_path(kind: Kind, path: Path, identity: Identity | None) -> View:
    """Return the view of a file or a folder that has an identity. Raises `OSError`."""
    status = path.stat()
    sighting = Sighting(
        kind,
        identity.instance if identity else "",
        f"{status.st_dev}:{status.st_ino}",
        str(path.parent),
        (Address(str(path), machine=this_machine()),),
    )
    state = Found.WRITABLE if status.st_mode & _WRITABLE else Found.READ_ONLY
    return View(sighting, record_in(identity), state)
