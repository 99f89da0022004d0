"""The files of large snapshots: written and read one by one, and fetched from other nodes.

A file is named by the SHA-256 of its content. So snapshots share files, and a node that receives a
snapshot fetches only those that it lacks. A sender keeps its files for a while (`LEASE`), even if
it has a later snapshot by then.
"""

import asyncio
import shutil
from collections.abc import Callable, Collection, Coroutine, Iterable
from contextlib import suppress
from errno import ENOSPC
from hashlib import sha256
from pathlib import Path
from threading import get_ident
from time import sleep
from typing import Any, Final

import msgspec
from accordant_common.files import sync_directory, write_atomically

ASK: Final = b"P"
"""A message: the name of a file that is wanted."""
GIVE: Final = b"D"
"""Its answer: the name, and what the file has; nothing if it is there no more."""
LEASE: Final = 30.0
"""Seconds for which files stay that another node has asked for last."""
PATIENCE: Final = 10.0
"""Seconds after which a file is asked for again."""
TRIES: Final = 3
AT_ONCE: Final = 2
_POLL: Final = 0.01
MOST_RESERVE: Final = 64 * 1024 * 1024
_PART: Final = 8
_NAME: Final = 64


class ImageError(Exception):
    """A kept state is none of the service's, or not whole; the message says why."""

    def __init__(self, reason: str) -> None:
        super().__init__(f"the snapshot cannot be used: {reason}")


class File(msgspec.Struct, array_like=True, frozen=True):
    """A file of a snapshot. `end` is where its content ends, in the snapshot format's units."""

    sha256: str
    size: int
    end: int


def reserve(total: int) -> int:
    """Return how many bytes of a disk of that size are left for the node to go on."""
    return min(MOST_RESERVE, total // _PART)


class Files:
    """The files in a directory, which is made when it is needed.

    `send` sends bytes to the service on another node, and says whether that was possible.
    `damaged` is called with a file that another node has asked for, and why it cannot be read.
    """

    def __init__(self, directory: Path, send: Callable[[str, bytes], bool]) -> None:
        for path in directory.glob("*.new") if directory.exists() else ():
            path.unlink()
        self._directory = directory
        self._send = send
        self.damaged: Callable[[str, ImageError], None] = lambda *_: None
        self._fetched: dict[str, asyncio.Future[bool]] = {}  # what other nodes were asked for
        self._needed: dict[int, Collection[str]] = {}  # by what is under way
        self._removed: set[str] = set()  # what is about to go
        self._asked_at = -LEASE
        self._fetching: tuple[str, asyncio.Task[bool]] | None = None  # the latest, and from whom
        self._tasks: set[asyncio.Task[None]] = set()

    # --- own files -----------------------------------------------------------------------------

    def has(self, name: str) -> bool:
        """Return whether there is a file."""
        return name not in self._removed and (self._directory / name).exists()

    async def write(self, data: bytes) -> str:
        """Write a file, unless an intact one is there; return its name when it is durable."""
        return await asyncio.to_thread(self._write, data)

    def _write(self, data: bytes) -> str:
        name = sha256(data).hexdigest()
        path = self._directory / name
        while name in self._removed:
            sleep(0.001)  # in a thread
        try:
            self._read(File(name, 0, 0))
        except ImageError:
            self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            self._check_room(len(data))
            draft = path.with_suffix(f".{get_ident()}.new")  # two threads may write equal data
            write_atomically(path, data, mode=0o600, name=draft, durable=True)
        # The folders may be new, and an earlier write may have failed after its rename.
        for folder in path.parents[:3]:
            sync_directory(folder)
        return name

    def _check_room(self, size: int) -> None:
        """Raise `OSError` if a file would take what the node needs to go on."""
        usage = shutil.disk_usage(self._directory)
        if usage.free - size < reserve(usage.total) // 2:
            raise OSError(ENOSPC, "not enough disk space for the snapshot", str(self._directory))

    async def read(self, file: File) -> bytes:
        """Return what a file has; `ImageError` if it is not there, or not as it was written."""
        return await asyncio.to_thread(self._read, file)

    def _read(self, file: File) -> bytes:
        try:
            data = (self._directory / file.sha256).read_bytes()
        except OSError as error:
            raise ImageError(f"its file {file.sha256} cannot be read: {error.strerror}") from None
        if sha256(data).hexdigest() != file.sha256:
            raise ImageError(f"its file {file.sha256} is damaged")
        return data

    @property
    def are_lent(self) -> bool:
        """Whether another node is getting files from this one."""
        return asyncio.get_running_loop().time() < self._asked_at + LEASE

    def sweep(self, files: Iterable[File]) -> None:
        """Remove all but these files, and those that somebody needs."""
        if self.are_lent or not self._directory.exists():
            return  # the next time
        needed = {file.sha256 for file in files}.union(*self._needed.values())
        found = {path.name for path in self._directory.iterdir() if path.suffix != ".new"}
        self._removed |= found - needed
        asyncio.get_running_loop().run_in_executor(None, self._remove, found - needed)

    def _remove(self, names: Iterable[str]) -> None:
        for name in names:
            with suppress(OSError):  # it is tried again
                (self._directory / name).unlink()
            self._removed.discard(name)

    # --- those of other nodes ------------------------------------------------------------------

    def fetch(self, peer: str, files: Collection[File]) -> asyncio.Future[bool] | None:
        """Get the files that are missing from another node; None if none are.

        The result is whether all are there, and False if that is under way already.
        """
        missing = [name for name in {file.sha256 for file in files} if not self.has(name)]
        if not missing:
            return None
        loop = asyncio.get_running_loop()
        if self._fetching is not None and not self._fetching[1].done():
            if self._fetching[0] != peer:  # a new leader, which will send its snapshot again
                self._fetching[1].cancel()
            done: asyncio.Future[bool] = loop.create_future()
            done.set_result(False)
            return done
        needed = [file.sha256 for file in files]
        self._needed[id(needed)] = needed
        task = loop.create_task(self._fetch(peer, missing))
        task.add_done_callback(lambda _: self._needed.pop(id(needed)))
        self._fetching = peer, task
        return task

    async def _fetch(self, peer: str, missing: list[str]) -> bool:
        """Get files, and give up at the first failure: the peer may be dead or removed."""
        failed = False

        async def work() -> None:
            nonlocal failed
            while missing and not failed:
                if not await self._get(peer, missing.pop()):
                    failed = True

        async with asyncio.TaskGroup() as group:
            for _ in range(AT_ONCE):
                group.create_task(work())
        return not failed

    async def _get(self, peer: str, name: str) -> bool:
        for _ in range(TRIES):
            answer = asyncio.get_running_loop().create_future()
            self._fetched[name] = answer
            try:
                async with asyncio.timeout(PATIENCE):
                    await self._post(peer, ASK + name.encode())
                    return bool(await answer)
            except TimeoutError:
                continue
            finally:
                del self._fetched[name]
        return False

    def give(self, peer: str, body: bytes) -> None:
        """Send a file to another node that has asked for it."""
        self._asked_at = asyncio.get_running_loop().time()
        self._run(self._give(peer, body.decode("ascii")))

    async def _give(self, peer: str, name: str) -> None:
        try:
            data = await self.read(File(name, 0, 0)) if name.isalnum() else b""
        except ImageError as error:
            data = b""
            self.damaged(name, error)
        with suppress(TimeoutError):  # the peer asks again
            async with asyncio.timeout(PATIENCE):
                await self._post(peer, GIVE + name.encode() + data)

    async def _post(self, peer: str, body: bytes) -> None:
        """Send as soon as the link takes bytes: it may be busy with the previous file."""
        while not self._send(peer, body):
            await asyncio.sleep(_POLL)

    def take(self, body: bytes) -> None:
        """Take a file that another node has sent."""
        answer = self._fetched.get(body[:_NAME].decode("ascii"))
        if answer is not None and not answer.done():
            self._run(self._take(body[:_NAME].decode("ascii"), body[_NAME:], answer))

    async def _take(self, name: str, data: bytes, answer: asyncio.Future[bool]) -> None:
        try:
            written = bool(data) and await self.write(data) == name
        except OSError:  # the disk is full; the state will be sent again
            written = False
        if not answer.done():
            answer.set_result(written)

    def _run(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def stop(self) -> None:
        """Give up what is under way."""
        for task in self._tasks:
            task.cancel()
        if self._fetching is not None:
            self._fetching[1].cancel()
