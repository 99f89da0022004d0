"""Copies of a node's directory, made while it runs: those of all nodes are of one moment.

Who makes a backup of a cluster first has all nodes stand still (`hold`), then begins a copy on each
(`begin`), and lets them go on (`release`). From the first to the last of these beginnings no node
takes a step; so no copy knows of a message that another one has not sent yet, and all of them
together are a state that the cluster was in. That is what a protocol's proof speaks of. Messages
that were on their way are lost to a cluster that begins with the copies, as messages may be.

To stand still takes a few milliseconds. A node does so for `PATIENCE` seconds at most, and begins
no copy if it has gone on meanwhile.
"""

import asyncio
import shutil
import sqlite3
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from itertools import count
from pathlib import Path
from typing import Final

from accordant_common.errors import AccordantError

from accordant_runtime.storage.copying import PREFIX, Copy, sync_files
from accordant_runtime.storage.store import BEGINNING, Store
from accordant_runtime.storage.wal import DATABASE, LOG, file_size

PATIENCE: Final = 2.0
_SLICE: Final = 0.002
_PAUSE: Final = 0.004


class CopyError(AccordantError):
    """A copy could not be made; the message says why."""


class Copies:
    """The copies of a node's `directory`; `stand` has the node stand still, or go on.

    `trace` is the file of its steps, if there is one.
    """

    def __init__(self, directory: Path, trace: Path | None, stand: Callable[[bool], None]) -> None:
        self.store: Store
        self._directory = directory
        self._trace = trace
        self._stand = stand
        self._numbers = count(1)
        self._held = 0  # the number of the hold that lasts
        self._alarm: asyncio.TimerHandle | None = None
        self._copy: Copy | None = None
        self._target: Path
        self.busy = False
        """Whether rows are being copied; beginning another copy would end this one."""

    def hold(self) -> int:
        """Have the node take no steps; return the number of this hold."""
        self.release()
        self._held = next(self._numbers)
        self._stand(True)
        self._alarm = asyncio.get_running_loop().call_later(PATIENCE, self.release)
        return self._held

    def release(self) -> None:
        """Let the node go on."""
        if self._alarm is not None:
            self._alarm.cancel()
            self._alarm = None
        if self._held:
            self._held = 0
            self._stand(False)

    def begin(self, hold: int) -> int:
        """Begin a copy of what is durable now; return how long the trace is. `CopyError`."""
        if hold != self._held:
            raise CopyError("the backup's pause timed out on this node; try again")
        self._target, self._copy = self._begin(hold)
        try:
            return 0 if self._trace is None else self._trace.stat().st_size
        except OSError as error:
            raise CopyError(f"cannot read {self._trace}: {error.strerror}") from None

    async def finish(self) -> str:
        """Go on with the copy until it is whole and durable; return where it is. `CopyError`."""
        copy, target, self._copy = self._copy, self._target, None
        assert copy is not None, "no copy was begun"
        with _writing(target):
            await self._complete(copy)
            await asyncio.to_thread(sync_files, target)
        return str(target)

    @asynccontextmanager
    async def temporary(self) -> AsyncIterator[Path]:
        """Yield a copy of what is durable now, without a hold, and remove it. `CopyError`."""
        # Filling the disk would stop the node.
        needed = sum(file_size(self._directory / name) for name in (DATABASE, LOG)) + BEGINNING
        if shutil.disk_usage(self._directory).free < needed:
            raise CopyError(f"a copy needs {needed // 1_000_000 + 1} MB of free disk space")
        target, copy = self._begin(next(self._numbers))
        try:
            with _writing(target):
                await self._complete(copy)
            yield target
        finally:
            await asyncio.to_thread(shutil.rmtree, target, ignore_errors=True)

    def _begin(self, number: int) -> tuple[Path, Copy]:
        target = self._directory / f"{PREFIX}{number}"
        with _writing(target):
            shutil.rmtree(target, ignore_errors=True)
            target.mkdir(mode=0o700)
            return target, self.store.copy(target)

    async def _complete(self, copy: Copy) -> None:
        self.busy = True
        try:
            while not copy.go_on(_SLICE):
                await asyncio.sleep(_PAUSE)
            copy.finish()
        finally:
            self.busy = False
            copy.close()


@contextmanager
def _writing(target: Path) -> Iterator[None]:
    """Remove a copy that cannot be written, and raise `CopyError`."""
    try:
        yield
    except (OSError, sqlite3.Error) as error:
        shutil.rmtree(target, ignore_errors=True)
        raise CopyError(f"cannot write {target}: {error}") from None
