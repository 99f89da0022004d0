"""Events with large values, held back until these are on the disk.

To make 100 MB durable takes seconds. Were that part of a step's commit, the node would do nothing
else for so long, and a leader would be deposed. So the value is written first, while the node goes
on, and then the event is stepped: its commit only names the file (`storage/files.py`).

The protocol cannot tell. A message that waits here is one that the network still has: in the proof
that is the set of all messages ever sent, of which any may arrive next, and some never. A request
may come at any time, so it may come later. Nothing is said of it before its step is durable. But
other events overtake those that wait, also other requests: `Node.request` says so.

A protocol that repeats what is not answered may send a large message faster than the disk takes it.
Equal values that come while one is being written share its file. And for memory's sake messages of
more than `limit` bytes do not wait together: what comes then is lost. One alone is always taken. To
read no more from the peer instead would hold up its heartbeats as well. That is only done when
`most` bytes wait, which messages alone never come to, but requests may that an application makes of
what it is sent.
"""

import asyncio
from collections.abc import Callable, Sequence

from accordant_runtime.host.events import Event
from accordant_runtime.storage.files import ValueFile, ValueFiles

type Ready = Callable[[Event, Sequence[ValueFile]], None]


class Staging:
    """What waits for the disk before it is stepped.

    `ready` is called with an event and the files of its values, which have to be released when its
    step is durable. `failed` is told why a value cannot be written.
    """

    def __init__(
        self,
        files: ValueFiles,
        limit: int,
        most: int,
        ready: Ready,
        failed: Callable[[BaseException], None],
    ) -> None:
        self._files = files
        self._limit = limit
        self._most = most
        self._ready = ready
        self._failed = failed
        self._size = 0  # of the values that wait
        self._waiting: dict[asyncio.Task[None], Event] = {}
        self._writing: list[tuple[bytes, asyncio.Future[ValueFile]]] = []

    @property
    def full(self) -> bool:
        """Whether so much waits that no more should come."""
        return self._size > self._most

    def takes(self, values: Sequence[bytes]) -> bool:
        """Whether there is room for a message with these values."""
        return not self._size or self._size + sum(map(len, values)) <= self._limit

    def put(self, event: Event, values: Sequence[bytes], ready: Ready | None = None) -> None:
        """Have an event wait until its large values are durable; `ready` replaces the default."""
        staging = self._stage(event, values, ready or self._ready)
        task = asyncio.get_running_loop().create_task(staging)
        self._waiting[task] = event
        task.add_done_callback(self._waiting.pop)
        self._size += sum(map(len, values))

    async def _stage(self, event: Event, values: Sequence[bytes], ready: Ready) -> None:
        held = []
        try:
            for value in values:
                file = self._files.find(value) or await self._written(value)
                self._files.hold(file)
                held.append(file)
        except Exception as error:
            self._failed(error)
            return
        finally:
            self._size -= sum(map(len, values))
        ready(event, held)

    def _written(self, value: bytes) -> asyncio.Future[ValueFile]:
        """Return what will be the file of a value, the same for all that are equal."""
        for other, writing in self._writing:
            if other == value:
                return writing
        writing = asyncio.wrap_future(self._files.write(value))
        one = value, writing
        self._writing.append(one)
        writing.add_done_callback(lambda _: self._writing.remove(one))
        return writing

    async def finish(self) -> None:
        """Wait until what waits now is ready."""
        if self._waiting:
            await asyncio.wait(tuple(self._waiting))

    def close(self) -> Sequence[Event]:
        """Give up what waits, and return it."""
        events = tuple(self._waiting.values())
        for task in self._waiting:
            task.cancel()
        return events
