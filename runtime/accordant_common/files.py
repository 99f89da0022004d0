"""Atomic and durable writes: a reader of a path finds the old file or the new one, never a part."""

import os
import stat
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, NamedTuple
lazy import fcntl


class Draft(NamedTuple):
    """The temporary file `name`, open as `file` without a buffer, that is to replace `target`."""

    target: Path
    name: Path
    file: IO[bytes]

    def write(self, data: bytes, *, durable: bool = False) -> None:
        """Write all of `data`; with `durable`, sync the file."""
        with naming(self.name):
            write_all(self.file.fileno(), data)
            if durable:
                sync(self.file.fileno())

    def commit(self) -> None:
        """Replace the target."""
        self.file.close()
        os.replace(self.name, self.target)


@contextmanager
def drafting(target: Path, *, mode: int = 0o666, name: Path | None = None) -> Iterator[Draft]:
    """Open a draft of `target`, and remove it at the end unless it was committed.

    The umask applies to `mode`. The draft has a random name beside the target. A caller that cleans
    up after a crash gives its own `name`, on the same file system and with a single writer.
    """
    name = name or target.parent / f".accordant-{os.urandom(8).hex()}"
    name.unlink(missing_ok=True)
    try:
        with open(name, "x+b", 0, opener=lambda path, flags: os.open(path, flags, mode)) as file:
            yield Draft(target, name, file)
    finally:
        with suppress(OSError):
            name.unlink()


def write_atomically(
    path: Path, data: bytes, *, mode: int = 0o666, name: Path | None = None, durable: bool = False
) -> None:
    """Create or replace a file; see `drafting`. With `durable` it survives a power failure."""
    with drafting(path, mode=mode, name=name) as draft:
        draft.write(data, durable=durable)
        draft.commit()
    if durable:
        sync_directory(path.parent)


def private(path: str | Path, flags: int) -> int:
    """An `opener` for `open`. A file that it creates is for its owner alone."""
    return os.open(path, flags, 0o600)


def write_privately(path: Path, text: str) -> None:
    """Write text that has users' values. A new file is for its owner alone."""
    with open(path, "w", encoding="utf-8", opener=private) as file:
        file.write(text)


def rewrite(path: Path, data: bytes) -> None:
    """Replace the content of a user's file, keeping its mode and the symbolic links to it."""
    with drafting(path.resolve(), mode=0o600) as draft:
        draft.write(data)
        draft.name.chmod(stat.S_IMODE(draft.target.stat().st_mode))
        draft.commit()


@contextmanager
def naming(path: Path) -> Iterator[None]:
    """Add the file's name to an `OSError`; an operation on a descriptor leaves it out."""
    try:
        yield
    except OSError as error:
        if error.errno is not None:
            error.filename = str(path)
        raise


def write_all(descriptor: int, data: bytes | memoryview) -> None:
    """Write to a file; where a disk is nearly full, one call may take only a part."""
    rest = memoryview(data)
    while rest:
        rest = rest[os.write(descriptor, rest) :]


def sync(descriptor: int) -> None:
    """Flush a file to the disk. On macOS `fsync` alone leaves it in the drive's cache."""
    if sys.platform == "darwin":
        with suppress(OSError):  # some file systems do not have it
            fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
            return
    os.fsync(descriptor)


def sync_directory(directory: Path) -> None:
    """Sync a directory, so that the creation, renaming or deletion of its files is durable."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        sync(descriptor)
    finally:
        os.close(descriptor)
