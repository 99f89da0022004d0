"""The outputs of an embedded node that its program has not acknowledged yet.

The host keeps an output in its store until the future that `Backlog.add` returns is done, and
delivers it again after a restart otherwise.
"""

import asyncio
import weakref
from collections import OrderedDict, deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Final

from accordant_runtime.contract import Message
from accordant_runtime.embedding.endpoint import Outputs
from accordant_runtime.module_copies import translated

KEEP: Final = 10_000
"""How many unread outputs are kept by default, of those that the node's end would lose anyway."""

GRACE: Final = 60.0
"""Seconds after the start during which redelivered outputs are kept beyond the limit."""


@dataclass(slots=True, eq=False)
class _Entry:
    """`readers` counts the iterators that have yet to pass it.

    It is `used` once a call or an iterator is done with it, and `left` if an iterator ended on it.
    """

    number: int
    output: Message
    taken: asyncio.Future[None]
    readers: int = 0
    used: bool = False
    left: bool = False


@dataclass(slots=True, eq=False)
class _Reader:
    """The state of an iterator, which outlives it; `current` is the entry it returned last."""

    kinds: tuple[type, ...]
    queue: deque[_Entry] = field(default_factory=deque)
    ready: asyncio.Event = field(default_factory=asyncio.Event)
    current: _Entry | None = None


class Backlog:
    """Keeps at most `keep` outputs of the kinds that no iterator has ever asked for.

    If it `spares_stored` outputs, only those without a number count, and only those are dropped.
    """

    def __init__(self, keep: int | None, logger: Any, *, spares_stored: bool = False) -> None:
        self.loop = asyncio.get_running_loop()
        self.readers: set[_Reader] = set()
        self.ended = False
        self.failure: Callable[[], BaseException] | None = None
        self._keep, self._logger = keep, logger
        self._spares_stored = spares_stored
        self._entries: dict[_Entry, None] = {}  # in order; all but those that were left
        self._unwanted: OrderedDict[_Entry, None] = OrderedDict()
        self._wanted: set[type] = set()
        self._redelivered: int | None = None  # how many there were; None while they arrive
        self._began = self.loop.time()
        self._warned = False
        self._alarm = 50_000

    def __len__(self) -> int:
        return len(self._entries)

    def started(self) -> None:
        """Learn that the stored outputs have all been delivered again."""
        self._redelivered = len(self._unwanted)

    def add(self, number: int, output: Message, answered: bool) -> asyncio.Future[None] | None:
        """Queue an output; one that has `answered` a call goes only to the open iterators."""
        readers = [reader for reader in self.readers if type(output) in reader.kinds]
        if answered and not readers:
            return None
        entry = _Entry(number, output, self.loop.create_future(), len(readers), answered)
        self._entries[entry] = None
        for reader in readers:
            reader.queue.append(entry)
            reader.ready.set()
        if type(output) not in self._wanted and not (number and self._spares_stored):
            self._unwanted[entry] = None
            self._trim()
        elif len(self._entries) >= self._alarm:
            self._logger.warning(
                "outputs are read too slowly",
                waiting=len(self._entries),
                advice="iterate over `outputs()`, or pass `keep=0` to `start` to drop unread ones",
            )
            self._alarm *= 2
        return entry.taken

    def _trim(self) -> None:
        if self._keep is None or self._redelivered is None:
            return
        extra = self._redelivered if self.loop.time() < self._began + GRACE else 0
        while len(self._unwanted) > self._keep + extra:
            entry, _ = self._unwanted.popitem(last=False)
            self._acknowledge(entry)
            if self._keep and not self._warned:
                self._warned = True
                self._logger.warning(
                    "dropping the oldest outputs that nobody reads",
                    kept=self._keep,
                    advice="iterate over `outputs()`, or pass `keep=0` to `start` to drop them all",
                )

    def _acknowledge(self, entry: _Entry) -> None:
        self._entries.pop(entry, None)
        if not entry.taken.done():
            entry.taken.set_result(None)

    def open(self, kinds: tuple[type, ...]) -> _Reader:
        """Return a reader that begins with the queued outputs which no other has in hand."""
        reader = _Reader(kinds)
        self._wanted.update(kinds)
        in_hand = {other.current for other in self.readers}
        for entry in self._entries:
            if type(entry.output) in kinds and entry not in in_hand:
                self._unwanted.pop(entry, None)
                entry.readers += 1
                reader.queue.append(entry)
        self.readers.add(reader)
        return reader

    def passed(self, reader: _Reader) -> None:
        """Learn that a reader is done with its current output."""
        entry, reader.current = reader.current, None
        if entry is not None:
            entry.used = True
            self._let_go(entry)

    def _let_go(self, entry: _Entry) -> None:
        entry.readers -= 1
        if entry.used and not entry.readers and not entry.left:
            self._acknowledge(entry)

    def close(self, reader: _Reader) -> None:
        """End a reader. Its current output stays stored for the next start; the rest is queued."""
        if reader not in self.readers:
            return
        self.readers.remove(reader)
        if reader.current is not None:
            reader.current.left = True
            self._entries.pop(reader.current, None)
            reader.current = None
        for entry in reader.queue:
            self._let_go(entry)
        reader.queue.clear()
        reader.ready.set()

    def end(self, failure: Callable[[], BaseException] | None) -> None:
        """End all iterations, with an error if the node has failed."""
        self.ended, self.failure = True, failure
        for reader in self.readers:
            reader.ready.set()


class LocalOutputs(Outputs):
    """Iterates over an embedded node's outputs. Asking for the next one acknowledges the last.

    `number` is that of the last output: increasing, and the same when it is delivered again.
    """

    def __init__(self, backlog: Backlog, kinds: tuple[type, ...], like: type | None) -> None:
        self._backlog, self._like = backlog, like
        self._reader = backlog.open(kinds)
        self.number = 0
        weakref.finalize(self, _release, backlog, self._reader)

    async def __anext__(self) -> Any:
        backlog, reader = self._backlog, self._reader
        backlog.passed(reader)
        while not backlog.ended and reader in backlog.readers:
            if reader.queue:
                reader.current = entry = reader.queue.popleft()
                self.number = entry.number
                return translated(entry.output, self._like)
            reader.ready.clear()
            await reader.ready.wait()
        if backlog.failure is not None:
            raise backlog.failure()
        raise StopAsyncIteration

    def acknowledge(self) -> None:
        """Acknowledge the last output now, for example before `break`."""
        self._backlog.passed(self._reader)

    def close(self) -> None:
        """End the iteration, without acknowledging the last output."""
        self._backlog.close(self._reader)


def _release(backlog: Backlog, reader: _Reader) -> None:
    """Close a reader from the garbage collector, which may run anywhere and in any thread."""
    with suppress(RuntimeError):  # the loop is closed
        backlog.loop.call_soon_threadsafe(backlog.close, reader)
