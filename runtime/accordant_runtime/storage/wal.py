"""SQLite's write-ahead log as a file: its reserved space, and making it durable after a restart.

https://www.sqlite.org/fileformat2.html#walformat: a header of 32 bytes, and before each page one of
24. The frames that count have the salt of the header.
"""

import errno
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from accordant_common.files import private, sync, write_all

DATABASE: Final = "state.sqlite"
LOG: Final = f"{DATABASE}-wal"
KEPT: Final = f"{LOG}.kept"
"""A second name of the log, for as long as SQLite may delete the first."""
ROOM: Final = 4_300_000
"""Bytes: somewhat more than the log has when SQLite restarts it, after 1000 pages."""
_HEADER: Final = 32
_PIECE: Final = 1024 * 1024


def file_size(path: Path) -> int:
    """Return how many bytes a file has; 0 if there is none."""
    return path.stat().st_size if path.exists() else 0


def written(log: Path) -> int:
    """Return how many bytes of a log count; those after them are of earlier rounds."""
    with log.open("rb") as file:
        header = file.read(_HEADER)
        if len(header) < _HEADER:
            return 0
        size, salt = int.from_bytes(header[8:12], "big"), header[16:24]
        end = _HEADER
        while size and file.read(24)[8:16] == salt:
            end += 24 + size
            file.seek(end)
        return end


def settle_log(directory: Path) -> None:
    """Make the log on the disk equal to the one that a reader sees; call it before reading.

    A killed process leaves commits that were never synced. And after a failed sync Linux marks the
    pages clean: they stay readable until they are evicted, no later sync writes them, and commits
    that follow them are lost with them. So the log is written again in place, which needs no space.
    Where even that is refused, as on a full copy-on-write file system, it is dropped from the cache
    instead, so that it is read from the disk.
    """
    restore_log(directory)
    log = directory / LOG
    if not log.exists():
        return
    end = written(log)
    with log.open("r+b", buffering=0) as file:
        descriptor = file.fileno()
        try:
            for start in range(0, end, _PIECE):
                file.seek(start)
                _write_at(descriptor, file.read(min(_PIECE, end - start)), start)
        except OSError as error:
            full = error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
            if not full or not hasattr(os, "posix_fadvise"):
                raise
            sync(descriptor)
            os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)
        else:
            sync(descriptor)


def _write_at(descriptor: int, data: bytes, start: int) -> None:
    done = 0
    while done < len(data):
        done += os.pwrite(descriptor, data[done:], start + done)


@contextmanager
def kept_log(directory: Path) -> Iterator[None]:
    """Have the log afterwards even if SQLite deletes it; a second name needs no room.

    Some file systems have none. There the log goes if nothing of it can be read.
    """
    link_log(directory)
    try:
        yield
    finally:
        restore_log(directory)


def link_log(directory: Path) -> None:
    """Give the log its second name, if the file system allows it."""
    with suppress(OSError):
        os.link(directory / LOG, directory / KEPT)


def restore_log(directory: Path) -> None:
    """Give the log its name back, if a second one is there."""
    kept = directory / KEPT
    if kept.exists():
        kept.replace(directory / LOG)
        # Where both are names of one file, renaming does nothing.
        kept.unlink(missing_ok=True)


def make_room(directory: Path) -> None:
    """Let the log have its full size now: a file that grows costs a sync twice the time.

    It keeps that, also when the store is closed; a copy may have none. SQLite takes nothing of what
    stands behind its last commit.
    """
    log = directory / LOG
    missing = ROOM - file_size(log)
    if missing > 0:
        with open(log, "ab", opener=private) as file:
            file.write(bytes(missing))


def keep_room(directory: Path) -> None:
    """Have an empty log of the same size in the place of one that SQLite has deleted at the end.

    So a node that was stopped can start again though the disk is full meanwhile.
    """
    kept, log = directory / KEPT, directory / LOG
    with suppress(OSError):
        # Where it is there, SQLite could not move all of it into the database.
        if log.exists() or file_size(kept) < ROOM:
            kept.unlink(missing_ok=True)
        else:
            with kept.open("r+b", buffering=0) as file:
                write_all(file.fileno(), bytes(_HEADER))
                sync(file.fileno())  # else a part of the log might be replayed over the database
                file.truncate(ROOM)  # a large transaction may have filled the disk with it
            kept.replace(log)
