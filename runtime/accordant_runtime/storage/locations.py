"""Notices that a file which is in use has been deleted, renamed or replaced by another one.

Writes to an open file still succeed after that, but no other process will ever find them.
"""

import os
from pathlib import Path


class Locations:
    """Remembers which files some paths lead to now. Raises `OSError` if one leads to none.

    Somebody must keep the files open, or a new file could get the inode number of a deleted one.
    """

    def __init__(self, *paths: Path) -> None:
        self._files = {str(path.absolute()): path.stat() for path in paths}

    def problem(self) -> str | None:
        """Describe a path that no longer leads to its file, if there is one. Raises `OSError`."""
        for path, file in self._files.items():
            try:
                if not os.path.samestat(os.stat(path), file):
                    return f"{path} was replaced while it was in use"
            except FileNotFoundError, NotADirectoryError:
                return f"{path} was deleted or renamed while it was in use"
        return None
