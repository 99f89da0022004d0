"""A `Bucket` in a directory, with a file for each object, for the processes of one machine.

Writers and listings take turns by a lock that anyone can break safely, so a paused or killed
process holds up nobody for long. The lock is the folder `lock`, held while it has a subfolder with
its holder's random name. A folder can be renamed onto another only if that is empty, which is how
the lock is taken. The holder changes an object only by one rename out of or into its subfolder, so
it can change nothing once that has been removed, which is how the lock is released or broken.

A file is synced before it gets its name, and every answer follows a sync of the file's folder. So
nobody learns of a change, even another's, that a power failure could undo.
"""

from __future__ import annotations

import errno
import os
import re
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from shutil import rmtree
from threading import Lock
from typing import Final
from urllib.parse import unquote
from uuid import uuid4

from accordant_common.files import sync, sync_directory

from accordant_runtime.services import bucket
from accordant_runtime.services.bucket import IDENTITY, OBJECTS
from accordant_runtime.services.connection import Caller, Connection, ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration

PATIENCE = 1.0
"""After how many seconds with one holder the lock is broken. Safety does not depend on it."""

_DRAFT: Final = "draft"


async def connect(declaration: Declaration, place: str, caller: Caller) -> Connection:
    """Open `file:DIRECTORY` or `file:///ABSOLUTE`."""
    if not (found := re.fullmatch("file:(?://(/.*)|(?!//)(.+))", place)):
        raise ServiceError(f"{declaration.name}: write its URL as file:DIRECTORY or file:///PATH")
    folder = caller.directory / (found[2] or unquote(found[1])) / declaration.name
    return await bucket.connect(declaration, caller, lambda: Directory(folder.absolute()))


class Directory:
    """The `Store` in a folder."""

    def __init__(self, folder: Path) -> None:
        self.where, self._folder = str(folder), folder
        self._lock, self._drafts = folder / "lock", folder / "drafts"
        self._turn = Lock()  # spares the threads of one process the polling

    def check(self, operations: Collection[str]) -> None:
        """Create the folders, try them, and remove the drafts that killed processes have left."""
        for folder in (self._folder.parent, self._folder, self._folder / OBJECTS, self._drafts):
            folder.mkdir(exist_ok=True)
            sync_directory(folder.parent)
        self.write(probe := f"{OBJECTS}.probe-{uuid4().hex}", b"")
        self.write(probe, None)
        for draft in self._drafts.iterdir():
            with suppress(OSError):  # to remove one that is in use only makes its call fail
                if draft.stat().st_mtime < time.time() - 3600:
                    rmtree(draft)

    def read(self, name: str) -> bytes | None:
        """Return an object's content. A rename is atomic, so this needs no lock."""
        path = self._folder / name
        content = _content(path)
        if name != IDENTITY or content is not None:  # a new place has no folder yet
            sync_directory(path.parent)
        return content

    def write(self, name: str, content: bytes | None) -> None:
        """Create, replace or delete an object."""
        self._change(name, content, lambda path: content is not None or _exists(path))

    def create(self, name: str, content: bytes) -> bool:
        """Create an object, unless it exists."""
        return self._change(name, content, lambda path: not _exists(path))

    def replace(self, name: str, matches: Callable[[bytes], bool], content: bytes) -> bool:
        """Replace an object, if its content matches."""
        return self._change(
            name, content, lambda path: (old := _content(path)) is not None and matches(old)
        )

    def names(self, folder: str, after: str, wanted: int) -> Iterator[str]:
        """List a folder as it is at one instant. No object's name starts with a dot."""
        with self._locked(None) as own:
            names = os.listdir(self._folder / folder)
            own.stat()  # fails if the lock was broken meanwhile
        sync_directory(self._folder / folder)
        return iter(sorted(name for name in names if name > after and name[0] != "."))

    def close(self) -> None:
        """Nothing stays open between calls."""

    def _change(self, name: str, content: bytes | None, allowed: Callable[[Path], bool]) -> bool:
        path = self._folder / name
        with self._locked(content) as own:
            if (changes := allowed(path)) and content is None:
                path.rename(own / _DRAFT)
            elif changes:
                (own / _DRAFT).rename(path)
        sync_directory(path.parent)
        return changes

    @contextmanager
    def _locked(self, content: bytes | None) -> Iterator[Path]:
        """Hold the lock, and yield the holder's subfolder, which has a draft of `content`."""
        token = uuid4().hex
        prepared = self._drafts / token
        try:
            prepared.mkdir()
            (prepared / token).mkdir()
            if content is not None:
                with (prepared / token / _DRAFT).open("xb") as file:
                    file.write(content)
                    file.flush()
                    sync(file.fileno())
            with self._turn:
                self._acquire(prepared)
                try:
                    yield self._lock / token
                finally:
                    rmtree(self._lock / token, ignore_errors=True)
        finally:
            rmtree(prepared, ignore_errors=True)

    def _acquire(self, prepared: Path) -> None:
        holders: list[str] = []
        began = since = time.monotonic()
        while (now := time.monotonic()) < began + 30:
            try:
                prepared.rename(self._lock)
                return
            except OSError as error:
                if error.errno not in (errno.ENOTEMPTY, errno.EEXIST):
                    raise
            if (current := os.listdir(self._lock)) != holders:
                holders, since = current, now
            elif now > since + PATIENCE:
                for holder in holders:
                    rmtree(self._lock / holder, ignore_errors=True)
            time.sleep(0.001)
        raise Unknown(f"{self._lock} stays locked; if no process is running, remove it")


def _exists(path: Path) -> bool:
    """Unlike `Path.exists`, this takes no other error for an answer."""
    with suppress(FileNotFoundError):
        return bool(path.stat())
    return False


def _content(path: Path) -> bytes | None:
    with suppress(FileNotFoundError):
        return path.read_bytes()
    return None
