"""Disks that fail: a store whose writes the system refuses from some byte on.

The refusal is a real one. While the store commits, the process may not write to any file beyond a
limit (`RLIMIT_FSIZE`), so SQLite gets an error from the system somewhere in its log, perhaps in the
middle of a page. Everything else the process writes is outside of that time and goes on.
"""

import resource
import shutil
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

from accordant_runtime.contract import Module, Write
from accordant_runtime.storage.copying import Copy
from accordant_runtime.storage.store import LOG, Identity, SqliteStore, Store, notes_of
from accordant_runtime.storage.wal import written as written

StoreFactory = Callable[[Path, Module, Identity], Store]


class Room:
    """What this process is told of the room on its disks, which can be that there is none."""

    def __init__(self) -> None:
        self.is_full = False
        usage = shutil.disk_usage

        def told(path: Any) -> Any:
            found = usage(path)
            return found._replace(free=0) if self.is_full else found

        shutil.disk_usage = told


class FragileDisk:
    """Opens stores; `fail` makes the disk under them full."""

    def __init__(self, factory: StoreFactory = SqliteStore) -> None:
        self._factory = factory
        self.limit: int | None = None
        self.log: Path | None = None

    def open(self, directory: Path, module: Module, identity: Identity) -> Store:
        """Open a store, as the factory does."""
        self.log = directory / LOG
        return FragileStore(self, self._factory(directory, module, identity))

    def fail(self, room: int) -> None:
        """Leave room for so many bytes more in the log, and for nothing else."""
        self.limit = self.end + room

    @property
    def end(self) -> int:
        """How far the log has come."""
        return 0 if self.log is None else written(self.log)


class FragileStore:
    """A store on a fragile disk."""

    def __init__(self, disk: FragileDisk, store: Store) -> None:
        self._disk = disk
        self._store = store
        self.files = store.files
        self.commits = store.commits
        self.incarnation = store.incarnation
        self.zero = getattr(store, "zero", "")
        self.notes = notes_of(store)

    def load(self) -> list[Write]:
        """Return all that is durable."""
        return self._store.load()

    def commit(self, writes: Iterable[Write], incarnation: int | None = None) -> None:
        """Make the writes durable, as far as the disk lets it."""
        limit, store = self._disk.limit, self._store
        if limit is None:
            store.commit(writes, incarnation)
        else:
            before = self._disk.end
            soft, hard = resource.getrlimit(resource.RLIMIT_FSIZE)
            resource.setrlimit(resource.RLIMIT_FSIZE, (limit, hard))
            try:
                store.commit(writes, incarnation)
            finally:
                resource.setrlimit(resource.RLIMIT_FSIZE, (soft, hard))
            if (end := self._disk.end) < before:  # it has begun anew, below the limit
                self._disk.limit = end
        self.commits, self.incarnation = store.commits, store.incarnation

    def copy(self, target: Path) -> Copy:
        """Begin a copy."""
        return self._store.copy(target)

    def close(self) -> None:
        """Close the store."""
        self._store.close()
