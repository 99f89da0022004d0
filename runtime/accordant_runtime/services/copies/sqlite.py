"""Looking at a SQLite file. Its incarnation is its inode, which a move or a mount keeps."""

from __future__ import annotations

import os
import sqlite3
import stat
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Final

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.copies.records import Address, Kind, Sighting, this_machine
from accordant_runtime.services.copies.sources import Miss, Source, View, record_in
from accordant_runtime.services.engines.fork_guard import ForkGuard
from accordant_runtime.services.identity import Identity, parse_identity

_WRITABLE: Final = stat.S_IWUSR | stat.S_IWGRP | stat.S_IWOTH


class SQLiteSource:
    """The service whose own `table` is in a file."""

    def __init__(self, path: Path, table: str) -> None:
        self._path = path
        self._table = table

    def look(self) -> View | Miss:
        """Return what the path leads to now."""
        return self._view(self._path)

    def look_at(self, address: Address, others: Sequence[Source]) -> View | Miss:
        """Look for the same state in another file."""
        return self._view(Path(address.host))

    def names(self, address: Address) -> bool:
        """A URL has only one file."""
        return False

    def guesses(self, own: Sighting, partner: Sighting) -> list[Address]:
        """Return the partner's file, and the one with our name in its folder."""
        if partner.kind != "sqlite":
            return []
        beside = Path(partner.address.host).with_name(Path(own.address.host).name)
        return [partner.address, Address(str(beside), machine=this_machine())]

    def _view(self, path: Path) -> View | Miss:
        try:
            path = path.resolve(strict=True)
            return view_of_path("sqlite", path, self._identity(path))
        except (FileNotFoundError, NotADirectoryError):
            return Miss.ABSENT
        except (OSError, RuntimeError, ValueError, sqlite3.Error, ServiceError):
            return Miss.LOCKED

    def _identity(self, path: Path) -> Identity | None:
        # Without a log the file is complete, and any other mode would create a log beside it.
        mode = "mode=ro" if os.path.exists(f"{path}-wal") else "immutable=1"
        with (
            ForkGuard(lambda: True, lambda: None).using(),
            closing(sqlite3.connect(f"{path.as_uri()}?{mode}", timeout=1, uri=True)) as file,
        ):
            exists = "SELECT 1 FROM sqlite_master WHERE name = ?"
            if not file.execute(exists, [self._table]).fetchall():
                return None
            query = f"SELECT value FROM \"{self._table}\" WHERE id = 'identity'"
            rows = file.execute(query).fetchall()
        return parse_identity(self._table, rows[0][0]) if rows else None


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
    return View(sighting, record_in(identity), bool(status.st_mode & _WRITABLE))
