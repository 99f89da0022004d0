"""Looking at a SQLite file. Its incarnation is its inode, which a mount keeps."""

import os
import sqlite3
import stat
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Final

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.copies.records import Address, Kind, Sighting, this_machine
from accordant_runtime.services.copies.rule import Found
from accordant_runtime.services.copies.sources import (
    Change,
    InIdentity,
    Source,
    View,
    record_in,
    require_same,
)
from accordant_runtime.services.engines.fork_guard import ForkGuard
from accordant_runtime.services.engines.sqlite import open_database
from accordant_runtime.services.identity import Identity, parse_identity
from accordant_runtime.services.sql.database_urls import sqlite_file

_WRITABLE: Final = stat.S_IWUSR | stat.S_IWGRP | stat.S_IWOTH


class SQLiteSource(Source):
    """The service whose own `table` is in the file at a URL. Raises `Unusable` for a wrong URL."""

    def __init__(self, url: str, directory: Path, table: str) -> None:
        self._url = url
        self._directory = directory.absolute()
        self._path = sqlite_file(url, directory)
        self._table = table

    def look(self) -> View | Found:
        """Return what the path leads to now."""
        return self.look_at(Address(str(self._path)), ())

    def look_at(self, address: Address, others: Sequence[Source]) -> View | Found:
        """Look for the same state in any file."""
        try:
            path = Path(address.host).resolve(strict=True)
            return view_of_path("sqlite", path, self._identity(path))
        except FileNotFoundError, NotADirectoryError:
            return Found.ABSENT
        except OSError, RuntimeError, ValueError, sqlite3.Error, ServiceError:
            return Found.LOCKED

    def amend(self, own: Sighting, change: Change) -> None:
        """Store a change to the record; see `Source`."""
        require_same(own, self.look())
        with closing(open_database(self._url, self._directory)) as database:
            InIdentity(self._table).amend(database, change)

    def _identity(self, path: Path) -> Identity | None:
        if os.path.exists(f"{path}-wal"):
            mode = "mode=ro"
        elif os.access(path, os.W_OK) and os.access(path.parent, os.W_OK):
            mode = "mode=rw"  # it waits for a writer, and removes any log that it has created
        else:
            mode = "immutable=1"
        with (
            ForkGuard(lambda: True, lambda: None).using(),
            closing(sqlite3.connect(f"{path.as_uri()}?{mode}", timeout=1, uri=True)) as file,
        ):
            if file.execute("SELECT 1 FROM sqlite_master WHERE name = ?", [self._table]).fetchall():
                query = f"SELECT value FROM \"{self._table}\" WHERE id = 'identity'"
                for (text,) in file.execute(query).fetchall():
                    return parse_identity(self._table, text)
        return None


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
