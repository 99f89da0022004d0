"""A `Bucket` in a directory, with a file for each object, for the processes of one machine.

Writers and listings take turns by a lock that anyone can break safely, so a paused or killed
process holds up nobody for long. The lock is the folder `lock`, held while it has a subfolder with
its holder's random name. A folder can be renamed onto another only if that is empty, which is how
the lock is taken. The holder changes an object only by one rename out of or into its subfolder, so
it can change nothing once that has been removed, which is how the lock is released or broken.

A file is synced before it gets its name, and every answer follows a sync of the file's folder. So
nobody learns of a change, even another's, that a power failure could undo.

A new service's folder is private. Whatever is created in it gets the folder's permissions, less the
umask, so a folder that somebody has prepared for a group stays usable by that group.
"""

import errno
import os
import re
import time
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from shutil import rmtree
from threading import Lock
from typing import Final
from urllib.parse import unquote
from uuid import uuid4

from accordant_common.files import sync, sync_directory

from accordant_runtime.contract import Role
from accordant_runtime.services.buckets import bucket, bucket_snapshots
from accordant_runtime.services.buckets.bucket import IDENTITY, OBJECTS
from accordant_runtime.services.connection import Caller, Connection, ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.snapshots import Reading
from accordant_runtime.storage.locations import Locations

PATIENCE = 1.0
"""After how many seconds with one holder the lock is broken. Safety does not depend on it."""

_DRAFT: Final = "draft"
_PRIVATE: Final = 0o700


async def connect(declaration: Declaration, place: str, caller: Caller) -> Connection:
    """Open `file:DIRECTORY` or `file:///ABSOLUTE`."""
    folder = caller.directory / _folder(declaration, place)
    return await bucket.connect(declaration, caller, lambda: Directory(folder.absolute()))


async def read(reading: Reading, place: str) -> Role:
    """Return the state in a directory; see `bucket_snapshots.read`."""
    folder = reading.directory / _folder(reading.provisional, place)
    return bucket_snapshots.read(reading, lambda: Directory(folder.absolute()))


def _folder(declaration: Declaration, place: str) -> Path:
    if not (found := re.fullmatch("file:(?://(/.*)|(?!//)(.+))", place)):
        raise ServiceError(f"{declaration.name}: write its URL as file:DIRECTORY or file:///PATH")
    return Path(found[2] or unquote(found[1]), declaration.name)


class Directory:
    """The `Store` in a folder."""

    def __init__(self, folder: Path) -> None:
        self.where, self._folder = str(folder), folder
        self._lock, self._drafts = folder / "lock", folder / "drafts"
        self._turn = Lock()  # spares the threads of one process the polling
        self._mode = _PRIVATE
        self._locations = Locations()
        self._open = ExitStack()

    def check(self, operations: Collection[str]) -> None:
        """Create the folders, try them, and remove the drafts that killed processes have left."""
        objects = self._folder / OBJECTS
        _create_folder(self._folder.parent, _PRIVATE)
        _create_folder(self._folder, _PRIVATE)
        self._mode = self._folder.stat().st_mode & 0o777
        _create_folder(objects, self._mode)
        _create_folder(self._drafts, self._mode)
        self._open.callback(os.close, os.open(objects, os.O_RDONLY))  # for `Locations`
        self._locations = Locations(objects)
        self.write(probe := f"{OBJECTS}.probe-{uuid4().hex}", b"")
        self.write(probe, None)
        for draft in self._drafts.iterdir():
            with suppress(OSError):  # to remove one that is in use only makes its call fail
                if draft.stat().st_mtime < time.time() - 3600:
                    rmtree(draft)

    def read(self, name: str) -> bytes | None:
        """Return an object's content. A rename is atomic, so this needs no lock."""
        path = self._folder / name
        with self._in_place():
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

    def names(self, folder: str, wanted: int) -> Iterator[str]:
        """List a folder as it is at one instant. No object's name starts with a dot."""
        with self._in_place():
            with self._locked(None) as own:
                names = os.listdir(self._folder / folder)
                own.stat()  # fails if the lock was broken meanwhile
            sync_directory(self._folder / folder)
        return (name for name in names if name[0] != ".")

    def stamps(self, folder: str) -> Mapping[str, object]:
        """Return the identities of the files, each of which is written once. It takes no lock."""
        found: dict[str, object] = {}
        for name in os.listdir(self._folder / folder):
            with suppress(FileNotFoundError):
                status = (self._folder / folder / name).stat()
                found[name] = status.st_ino, status.st_ctime_ns
        return {name: stamp for name, stamp in found.items() if name[0] != "."}

    def least(self, folder: str, after: str) -> str | None:
        """Return the least name above `after`."""
        return min((name for name in self.names(folder, 1) if name > after), default=None)

    def close(self) -> None:
        """Close the folder of the objects."""
        self._open.close()

    @contextmanager
    def _in_place(self) -> Iterator[None]:
        """Let no step begin or succeed once the folder is not the one that was opened."""
        self._check_location()
        try:
            yield
        finally:
            self._check_location()

    def _check_location(self) -> None:
        if problem := self._locations.problem():
            raise ServiceError(
                f"{problem}. Stop all nodes that use {self.where}, put the right directory there, "
                "and start them again"
            )

    def _change(self, name: str, content: bytes | None, allowed: Callable[[Path], bool]) -> bool:
        path = self._folder / name
        with self._in_place():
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
            prepared.mkdir(self._mode)
            (prepared / token).mkdir(self._mode)
            if content is not None:
                opener = partial(os.open, mode=self._mode & 0o666)
                with open(prepared / token / _DRAFT, "xb", opener=opener) as file:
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


def _create_folder(folder: Path, mode: int) -> None:
    folder.mkdir(mode, exist_ok=True)
    sync_directory(folder.parent)


def _exists(path: Path) -> bool:
    """Unlike `Path.exists`, this takes no other error for an answer."""
    with suppress(FileNotFoundError):
        return bool(path.stat())
    return False


def _content(path: Path) -> bytes | None:
    with suppress(FileNotFoundError):
        return path.read_bytes()
    return None
