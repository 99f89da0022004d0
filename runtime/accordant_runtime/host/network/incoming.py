"""The receiving end of a durable link: it passes on each message once, in order.

A message that is not ready for its step holds up those behind it, where a message on a default link
would be dropped or overtaken: while its numbers are ahead (`wire/number_limits.py`), while the
application prepares for it, and while its large values are written. The sender's window bounds
what waits here, so the connection is still read and acknowledgements keep arriving.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Final

from accordant_runtime.contract import Message, NodeId
from accordant_runtime.host.admission import Admission
from accordant_runtime.host.events import LINKED, STAGED, Event
from accordant_runtime.host.network.peers import Peers
from accordant_runtime.host.staging import Staging
from accordant_runtime.large_values import LARGE, large_parts
from accordant_runtime.storage.files import ValueFile
from accordant_runtime.wire.frames import KIND_SIZE, FrameError, FrameReader
from accordant_runtime.wire.links import OVERHEAD, WINDOW, LinkError
from accordant_runtime.wire.number_limits import AheadError
from accordant_runtime.wire.versions import SKIP, VERSION, Discarded, skipped

RETRY_SECONDS: Final = 0.5
"""The pause before a message that was ahead, or that the application refused, is tried again."""


@dataclass(frozen=True, slots=True)
class Intake:
    """What a message passes on its way to the inbox; `kinds` are those of durable messages."""

    peers: Peers
    kinds: Collection[int]
    decode: Callable[[int, bytes, NodeId], Message]
    admission: Admission
    staging: Staging
    add: Callable[[int, object, object], None]
    fail: Callable[[BaseException], None]


class Incoming:
    """The messages from one peer: `received` are in memory or stepped, `consumed` are stepped."""

    def __init__(self, peer: NodeId, consumed: int, intake: Intake) -> None:
        self.peer = peer
        self.consumed = self.received = consumed
        self.blocked = False
        self._intake = intake
        self._reader: FrameReader | None = None
        self._number = 0  # of the next message in the run being read
        self._waiting: deque[tuple[int, bytes]] = deque()  # received, and not yet in the inbox
        self._sizes: deque[tuple[int, int]] = deque()  # `received` after a frame, and its size
        self._held = 0  # the sum of those sizes
        self._retry: asyncio.TimerHandle | None = None
        self._closed = False

    def begin(self, first: int) -> None:
        """Start reading a run; `LinkError` if it would leave a gap."""
        if first > self.received:
            raise LinkError(
                f"it sends message {first}, but this node has received only {self.received}: "
                "this node's data is an old copy, or the peer is faulty"
            )
        self._number = first
        self._reader = FrameReader(self._intake.peers.limits.message + KIND_SIZE)

    def feed(self, data: bytes) -> int:
        """Read the next bytes of the run; return the charged size of its new messages."""
        if self._reader is None:
            raise LinkError("a chunk that belongs to no run")
        frames = list(self._reader.feed(data))
        new = frames[self.received - self._number :]
        self._number += len(frames)
        if not new:
            return 0
        while self._sizes and self._sizes[0][0] <= self.consumed:
            self._held -= self._sizes.popleft()[1]
        if self._held > 2 * WINDOW:
            raise LinkError(f"it has sent {self._held} unacknowledged bytes, beyond its window")
        size = sum([len(body) for _, body in new]) + len(new) * OVERHEAD
        self.received += len(new)
        self._sizes.append((self.received, size))
        self._held += size
        if shift := self._intake.peers.members[self.peer].shift:
            new = [(kind + shift, body) for kind, body in new]
        self._waiting.extend(new)
        self._intake.peers.statistics.received[self.peer] += len(new)
        self._advance()
        return size

    def disconnected(self) -> None:
        """Forget a partly received message."""
        self._reader = None

    def delay(self, seconds: float) -> None:
        """Pass on nothing for a while, unless the link is blocked already."""
        if not self.blocked:
            self.blocked = True
            self._retry = self._intake.peers.loop.call_later(seconds, self._resume)

    def close(self) -> None:
        """Pass on nothing any more."""
        self._closed = True
        if self._retry is not None:
            self._retry.cancel()

    def _advance(self, *, prepared: bool = False) -> None:
        """Move messages to the inbox until one has to wait; `FrameError` if one is invalid.

        With `prepared`, the application has already admitted the first.
        """
        intake, waiting, peer = self._intake, self._waiting, self.peer
        kinds, decode, add = intake.kinds, intake.decode, intake.add
        awaited = intake.admission.awaited
        while waiting and not self.blocked:
            kind, body = waiting[0]
            try:
                if kind not in kinds:
                    if kind % VERSION == SKIP:
                        raise skipped(body)
                    raise LinkError(f"a frame of kind {kind} on a durable link")
                message = decode(kind, body, peer)
            except Discarded as error:
                waiting.popleft()
                prepared = False
                intake.peers.ignore(peer, error)
                add(LINKED, error, self)
                continue
            except AheadError as error:
                intake.peers.ignore(peer, error)
                self.delay(RETRY_SECONDS)
                return
            except FrameError:
                self._discard()
                raise
            if message.__class__ in awaited and not prepared and not self._admits(message):
                return
            prepared = False
            waiting.popleft()
            if len(body) >= LARGE and (values := tuple(large_parts(message))):
                self.blocked = True
                intake.staging.put((LINKED, message, self), values, self._staged)
            else:
                add(LINKED, message, self)

    def _discard(self) -> None:
        """Forget an invalid message and those behind it, so that they are expected again."""
        self.received -= len(self._waiting)
        self._waiting.clear()
        self._reader = None
        size = 0
        while self._sizes and self._sizes[-1][0] >= self.received:
            size += self._sizes.pop()[1]
        self._sizes.append((self.received, size))

    def _admits(self, message: Message) -> bool:
        try:
            preparing = self._intake.admission.prepare(message, self.peer)
        except Exception as error:
            self._intake.fail(error)
            return False
        if preparing is None:
            return True
        self.blocked = True
        preparing.add_done_callback(self._prepared)
        return False

    def _prepared(self, preparing: asyncio.Future[bool]) -> None:
        if not preparing.cancelled() and preparing.exception() is None and preparing.result():
            self._resume(prepared=True)
        elif not self._closed:
            self.blocked = False
            self.delay(RETRY_SECONDS)

    def _staged(self, event: Event, files: Sequence[ValueFile]) -> None:
        if not self._closed:
            self._intake.add(*event)
            self._intake.add(STAGED, files, None)
            self._resume()

    def _resume(self, *, prepared: bool = False) -> None:
        if self._closed:
            return
        self.blocked = False
        try:
            self._advance(prepared=prepared)
        except FrameError as error:
            self._intake.peers.refuse(self.peer, error)
