"""The directory of a node: one process has it at a time."""

import os
import sqlite3
from contextlib import suppress
from errno import EDQUOT, EINVAL, ENOSPC
from itertools import takewhile
from pathlib import Path
from typing import Final

from accordant_common.errors import AccordantError
from accordant_common.files import sync
from accordant_common.files import sync_directory as sync_directory

LOCK: Final = "lock"
APPLICATION: Final = "application"
"""The folder in a node's directory with the files of its application."""


class StorageError(AccordantError):
    """A node's data directory cannot be used. The message says why, and what to do."""


class DirectoryInUse(StorageError):
    """A process that is alive has the directory; the message names it."""


class DirectoryLock:
    """Holds a directory for this process until closed, or until the process ends, however it does.

    Raises `DirectoryInUse` if another process, or another node of this one, has it, and
    `StorageError` if it cannot be made.
    """

    def __init__(self, directory: Path) -> None:
        try:
            import fcntl  # here, so that commands without a node can import this module anywhere
        except ImportError:
            raise StorageError("nodes run on Linux and macOS; on Windows, use WSL") from None
        try:
            directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            self._file = os.open(directory / LOCK, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        except OSError as error:
            raise StorageError(unusable(directory, error)) from None
        try:
            fcntl.flock(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            owner = os.read(self._file, 64).decode("ascii", "replace").strip()
            os.close(self._file)
            raise DirectoryInUse(
                f"{directory} is in use by another process"
                + (f" (process {owner})" if owner else "")
            ) from None
        with suppress(OSError):  # on a full disk; it only helps whoever finds the lock
            content = os.pread(self._file, 64, 0).strip(b"\0\n")
            if not content or content.isdigit():  # else it is a user's file with the same name
                os.ftruncate(self._file, 0)
                os.pwrite(self._file, f"{os.getpid()}\n".encode(), 0)

    def close(self) -> None:
        """Let go of the directory."""
        if self._file >= 0:
            os.close(self._file)
            self._file = -1


def sync_data(directory: Path) -> None:
    """Make a node's files durable, with their names and the path to them; raises `OSError`.

    A process may have died between a rename and its sync, and `cp` syncs nothing.
    """
    for path in (*directory.iterdir(), *(directory / APPLICATION).rglob("*"), directory):
        if path.is_file() or path.is_dir():
            _sync_path(path)
    real = directory.resolve()
    device = real.stat().st_dev
    for parent in takewhile(lambda path: path.stat().st_dev == device, real.parents):
        _sync_path(parent)


def _sync_path(path: Path) -> None:
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    except PermissionError, FileNotFoundError:  # then the node recovers nothing from it
        return
    try:
        sync(descriptor)
    except OSError as error:
        if error.errno != EINVAL:  # which says that the file system cannot sync such a file
            raise
    finally:
        os.close(descriptor)


def unusable(path: Path, error: OSError) -> str:
    """Return why a file or directory cannot be used, and what to do if its disk is full."""
    if is_full(error):
        return f"the disk of {path} is full. No data is lost: free space there, and start again"
    return f"cannot use {path}: {error.strerror}"


def is_full(error: BaseException | None) -> bool:
    """Return whether an error, or what it comes from, is that a disk is full."""
    if isinstance(error, sqlite3.Error):
        return getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_FULL
    if isinstance(error, OSError):
        return error.errno in (ENOSPC, EDQUOT)
    return error is not None and is_full(error.__cause__)
