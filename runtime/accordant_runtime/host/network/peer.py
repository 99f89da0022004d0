"""What waits to be sent to one peer, and in which order it goes.

Small messages go in the order in which they were sent, all that there are in one write. A message
that is larger than a frame goes in pieces, as many as the connection takes, and whatever small ones
have come meanwhile go before the next piece: a heartbeat does not wait for a snapshot. So a small
message may overtake a large one. Protocols can bear that, since in their proofs the network is the
set of all messages ever sent, of which any may arrive next. Applications may not bear it: their
bytes never overtake each other.

What can't be written waits, up to a bound; beyond it the oldest goes, and is counted. The protocol
has to live with lost messages anyway, and a peer that is slow or gone takes no memory without end.
Large messages have the same bound for themselves, with two exceptions. The one that is under way
stays: what is there of it already would be worth nothing. And if there is a connection, the newest
one that would be alone stays, or what is larger than the bound could never be sent. So of snapshots
beyond the bound a newer one takes the place of one that has not begun, and is lost itself while one
is under way; the protocol will repeat it.

Protocols repeat what is not answered, and a large message takes long to be. One that is equal to
one that still waits, or is under way, is not sent again: to the set of all messages it adds
nothing, and should the first copy be lost with its connection, it will be repeated once more. Only
equal ones are left out, not all of a kind: a leader may send one large entry after the other.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final, Protocol

from accordant_runtime.contract import Message, NodeId
from accordant_runtime.host.config import Address
from accordant_runtime.host.monitoring.statistics import Statistics
from accordant_runtime.wire.fragments import Large, cut
from accordant_runtime.wire.frames import BYTES, KIND_SIZE, frame

MOST_AT_ONCE: Final = 2 * 1024 * 1024
"""So many bytes of large messages, about, are written to a peer in one turn of the event loop."""


@dataclass(frozen=True, slots=True)
class Limits:
    """Bounds in bytes: of one frame, of one message, of what waits for a peer, and of that while
    there is no connection to it.
    """

    frame: int
    message: int
    waiting: int
    disconnected: int


class Link(Protocol):
    """A connection to a peer; `paused` is whether it has more to write than it should have.

    `closed` is done when it has ended.
    """

    paused: bool
    transport: asyncio.Transport
    closed: asyncio.Future[None]

    def abort(self) -> None:
        """Close the connection at once."""


class Spoken(Protocol):
    """An earlier version of the spec that a peer has (`host/upgrades/older_peers.py`)."""

    @property
    def version(self) -> str:
        """Its hash."""

    @property
    def shift(self) -> int:
        """What is added to the kinds of its frames."""


class Peer:
    """Another node: the connection to it, if there is one, and what waits to be sent.

    `size` is the number of bytes that wait in `queue`, the frames of small messages. `large` are
    the messages that go in pieces, the first of which may be under way. `later` calls a function in
    the next turn of the event loop.
    """

    __slots__ = (
        "_continuing",
        "_large_size",
        "_later",
        "_limits",
        "_pieces",
        "_statistics",
        "address",
        "connection",
        "dialect",
        "id",
        "large",
        "queue",
        "size",
    )

    def __init__(
        self,
        id: NodeId,
        address: Address,
        limits: Limits,
        statistics: Statistics,
        later: Callable[[Callable[[], None]], object],
    ) -> None:
        self.id = id
        self.address = address
        self.connection: Link | None = None
        self.dialect: Spoken | None = None  # of the last connection, and of what waits
        self.queue: deque[bytes] = deque()
        self.size = 0
        self.large: deque[Large] = deque()
        self._large_size = 0  # of their bodies
        self._pieces: Iterator[list[bytes | memoryview]] | None = None  # of the one under way
        self._continuing = False  # `_continue` will be called
        self._later = later
        self._limits = limits
        self._statistics = statistics
        statistics.connected[id] = 0
        statistics.sent[id] = statistics.received[id] = statistics.dropped[id] = 0

    # --- small messages ------------------------------------------------------------------------

    def put(self, frame: bytes) -> None:
        """Add a frame to what is to be sent; `flush` sends it."""
        self.queue.append(frame)
        self.size += len(frame)

    def flush(self) -> None:
        """Send what small messages wait, if that is possible now; else keep what is allowed."""
        connection, queue = self.connection, self.queue
        if connection is not None and not connection.paused:
            if queue:
                connection.transport.write(queue[0] if len(queue) == 1 else b"".join(queue))
                self._statistics.sent[self.id] += len(queue)
                queue.clear()
                self.size = 0
            return
        most = self._limits.disconnected if connection is None else self._limits.waiting
        while self.size > most:
            self.size -= len(queue.popleft())
            self._statistics.dropped[self.id] += 1

    # --- large ones ----------------------------------------------------------------------------

    def carries(self, message: Message) -> bool:
        """Whether an equal message waits to go in pieces, or is under way."""
        return any(large.message == message for large in self.large)

    def put_large(self, large: Large) -> None:
        """Send a message in pieces, after all that was sent before; begin now if possible."""
        self.large.append(large)
        self._large_size += large.size
        if len(self.large) == 1:
            self.resume()
        self._bound()

    def resume(self) -> None:
        """Send all that waits, as far as that is possible now: small messages, then pieces."""
        self.flush()
        connection, left = self.connection, MOST_AT_ONCE
        if connection is None or self._continuing or connection.transport.is_closing():
            return
        while self.large and not connection.paused:
            if left <= 0:
                self._continuing = True
                self._later(self._continue)
                return
            if self._pieces is None:
                self._pieces = cut(self.large[0], self._limits.frame)
            piece = next(self._pieces, None)
            if piece is None:
                self._statistics.sent[self.id] += 1
                self._remove(0)
                self._pieces = None
            else:
                connection.transport.writelines(piece)
                left -= sum(map(len, piece))

    def _continue(self) -> None:
        self._continuing = False
        self.resume()

    def _bound(self) -> None:
        """Keep no more large messages than is allowed."""
        connected, begun = self.connection is not None, self._pieces is not None
        most = self._limits.waiting if connected else self._limits.disconnected
        while self._large_size > most and len(self.large) > connected:
            self._remove(1 if begun else 0)
            self._statistics.dropped[self.id] += 1

    def _remove(self, index: int) -> None:
        self._large_size -= self.large[index].size
        del self.large[index]

    # --- bytes of the application --------------------------------------------------------------

    @property
    def takes_bytes(self) -> bool:
        """Whether there is a connection, and it is not held up but by a large message."""
        connection = self.connection
        return connection is not None and (not connection.paused or bool(self.large))

    def send_bytes(self, body: bytes) -> None:
        """Send bytes of the application, after all that it has sent before."""
        if len(body) + KIND_SIZE > self._limits.frame or any(
            one.kind == BYTES for one in self.large
        ):
            self.put_large(Large(BYTES, body))
        else:
            self.put(frame(BYTES, body))
            self.flush()

    # --- connections ---------------------------------------------------------------------------

    def connect(self, connection: Link) -> None:
        """Send on another connection from now on, and first what waits."""
        self.disconnect()
        self.connection = connection
        self.resume()

    def take_back(self) -> list[bytes | Large]:
        """Disconnect, and remove and return all that waits."""
        self.disconnect()
        waiting: list[bytes | Large] = [*self.queue, *self.large]
        self.queue.clear()
        self.large.clear()
        self.size = self._large_size = 0
        return waiting

    @property
    def shift(self) -> int:
        """What is added to the kinds of its messages, to mark their version."""
        return 0 if self.dialect is None else self.dialect.shift

    def disconnect(self) -> None:
        """Send on no connection any more; the message that was under way is lost."""
        self.connection = None
        if self._pieces is not None:
            self._pieces = None
            self._remove(0)
            self._statistics.dropped[self.id] += 1
        self._bound()
