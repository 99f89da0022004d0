"""The store of a node that has no data directory. It keeps nothing."""

import os
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from accordant_runtime.contract import Write
from accordant_runtime.storage.copying import Copy
from accordant_runtime.storage.files import ValueFiles
from accordant_runtime.storage.store import NOTES, StoreFailure

NO_DIRECTORY: Final = Path(os.devnull)
"""Stands for the directory of such a node: no file is found in it, and none can be created."""


class NoStore:
    """A `Store` for a node that never starts again. It drops the notes of its host."""

    def __init__(self) -> None:
        self.commits = 0
        self.incarnation = 0
        self.files = ValueFiles(NO_DIRECTORY)

    def load(self) -> list[Write]:
        """Return nothing."""
        return []

    def commit(self, writes: Iterable[Write], incarnation: int | None = None) -> None:
        """Count the commit; `StoreFailure` for a write to a durable variable."""
        for write in writes:
            if write.variable != NOTES:
                raise StoreFailure(f"`{write.variable}` is durable, but the node has no directory")
        self.commits += 1

    def copy(self, target: Path) -> Copy:
        """Raise `StoreFailure`."""
        raise StoreFailure("the node has no directory to copy")

    def close(self) -> None:
        """Release everything."""
        self.files.close()
