"""The connections of a node to its peers.

There is one connection between two nodes, used in both directions. The node whose name comes first
in the order of strings dials, so that the two never dial each other at the same time; it dials
again after a pause that doubles from try to try, up to a second, with jitter. A new connection of
a peer takes the place of an old one, which is closed: what was on its way there is lost, and
nothing that was sent later on one connection arrives before what was sent earlier on another.

What waits for a peer, and which of it goes first, is the matter of `host/peer.py`.

Whatever comes that is not as it should be closes the connection it came on, and touches nothing
else.
"""

from __future__ import annotations

import asyncio
import socket
import ssl
from collections.abc import Callable, Collection, Coroutine, Mapping
from contextlib import suppress
from functools import partial
from random import Random
from typing import Any, Final, Protocol, cast

from msgspec import structs

from accordant_runtime.contract import Message, NodeId
from accordant_runtime.host.config import Address
from accordant_runtime.host.peer import Limits, Peer
from accordant_runtime.host.statistics import Statistics
from accordant_runtime.host.tls import certified
from accordant_runtime.host.upgrade_peers import AGAIN, Dialects
from accordant_runtime.wire.calls import CLIENT
from accordant_runtime.wire.frames import BYTES, FIRST_MESSAGE, REFUSAL, FrameError, FrameReader
from accordant_runtime.wire.hello import (
    DISK,
    KNOWN,
    OLDER,
    SHARED_LIMIT,
    Hello,
    decode_handshake,
    decode_shared,
    difference,
    encode_hello,
    encode_refusal,
    encode_shared,
    fallback,
    objection,
)
from accordant_runtime.wire.hello import LIMIT as HELLO_LIMIT
from accordant_runtime.wire.links import LinkError
from accordant_runtime.wire.messages import Body
from accordant_runtime.wire.pieces import BEGINNING, PIECE, Assembler, Large

HANDSHAKE_SECONDS: Final = 5.0
SHORTEST_PAUSE: Final = 0.02
LONGEST_PAUSE: Final = 1.0
MOST_STRANGERS: Final = 256
"""Accepted connections of which it is not known yet whose they are."""

_USER_TIMEOUT: Final = 10_000
"""After so many milliseconds without an acknowledgement a connection is given up."""

_UNSENT: Final = 256 * 1024
"""So many bytes the system takes before it can send them, about. By itself it takes some MB, and
small messages would wait behind as much of a large one."""


class Receiver(Protocol):
    """Takes what peers send."""

    def message(self, peer: NodeId, kind: int, body: Body) -> None:
        """Take a message of the protocol; `FrameError` if it is none."""

    def received(self, peer: NodeId, body: bytes) -> None:
        """Take bytes of the application; `FrameError` if it refuses them."""

    def introduce(self, peer: NodeId) -> dict[str, str]:
        """Return the names of this node's disk and of the peer's, as `DISK` and `KNOWN`."""

    def meet(self, peer: NodeId, disk: str, known: str) -> str | None:
        """Note the disk of a peer, which knows this one's as `known`.

        Return why not to talk, if one of the two was lost.
        """

    @property
    def busy(self) -> bool:
        """Whether so much waits to be handled that no more is to be read for now."""


class Service(Protocol):
    """Uses the connections for frames of its own `kinds`."""

    @property
    def kinds(self) -> Collection[int]:
        """The kinds of its frames."""

    def connected(self, peer: NodeId) -> None:
        """Start on a new connection, which may replace another."""

    def disconnected(self, peer: NodeId) -> None:
        """Learn that the connection has ended."""

    def writable(self, peer: NodeId) -> None:
        """Learn that a paused connection has drained."""

    def frame(self, peer: NodeId, kind: int, body: bytes) -> None:
        """Take a frame; `FrameError` if it is invalid."""


class Connection(asyncio.Protocol):
    """One connection, from its first byte to its last; `peer` is known after the handshake.

    `paused` is whether the transport has more to write than it should have.
    """

    def __init__(self, peers: Peers, expected: Peer | None) -> None:
        self._peers = peers
        self._expected = expected
        self._reader = FrameReader(HELLO_LIMIT)
        self._assembler = Assembler(peers.limits.message)
        self._timeout: asyncio.TimerHandle | None = None
        self._certified: str | None = None
        self._said: Hello | None = None
        self._hello: Hello | None = None  # the peer's, until it has said what it shares
        self.paused = False
        self.refused = False  # by either end, after the handshake
        self.peer: Peer | None = None
        self.closed = asyncio.get_running_loop().create_future()
        self.transport: asyncio.Transport

    # --- what the transport calls ----------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Begin the handshake."""
        self.transport = transport = cast(asyncio.Transport, transport)
        peers = self._peers
        if self.closed.done():  # it had to make room before it was there
            transport.abort()
            return
        tune(transport.get_extra_info("socket"))
        self._timeout = peers.loop.call_later(HANDSHAKE_SECONDS, self._refuse, "handshake", _SLOW)
        if peers.server_tls is not None:
            self._certified = certified(transport.get_extra_info("peercert"))
            if self._certified is None and self._expected is not None:
                self._refuse("certificate", _NO_NODE)
                return
            if self._expected is not None and self._certified != self._expected.id:
                self._refuse("certificate", f"its certificate is for {self._certified}")
                return
        if self._expected is not None:
            # A fallback is for one attempt: the peer may have been upgraded by the next.
            id = self._expected.id
            self._greet(self._expected, peers.fallbacks.pop(id, peers.hello(id)))

    def data_received(self, data: bytes) -> None:
        """Take what has arrived."""
        peers = self._peers
        try:
            if self.peer is not None:
                peer, shift, receive = self.peer.id, self.peer.shift, peers.receiver.message
                for kind, body in self._reader.feed(data):
                    if kind < FIRST_MESSAGE:
                        self._take(peer, kind, body)
                    else:
                        receive(peer, kind + shift, body)
                if peers.receiver.busy:
                    peers.hold(self)
                return
            self._shake(data)
        except LinkError as error:
            # It may last until somebody restores data, so both ends should log it and back off.
            self.transport.write(encode_refusal(str(error)))
            self.refused = True
            self._refuse(error.reason, str(error), gently=True)
        except FrameError as error:
            self._refuse(error.reason, str(error))

    def _take(self, peer: NodeId, kind: int, body: Body) -> None:
        """Take a frame of any kind."""
        for service in self._peers.services:
            if kind in service.kinds:
                service.frame(peer, kind, bytes(body))
                return
        if kind == REFUSAL and self._peers.strict:
            self.refused = True
            raise FrameError(f"it refuses this node: {decode_handshake(kind, bytes(body))}")
        if kind in (BEGINNING, PIECE):
            whole = self._assembler.add(kind, body)
            if whole is None:
                return
            kind, body = whole
        if kind == BYTES:
            self._peers.receiver.received(peer, bytes(body))
        else:
            self._peers.receiver.message(peer, kind + self._peers.members[peer].shift, body)

    def eof_received(self) -> None:
        """Close when the other side has ended; a frame that has begun is one too few."""
        if self._reader.pending:
            self._refuse(
                "frame", f"closed in the middle of a frame, after {self._reader.pending} bytes"
            )

    def connection_lost(self, error: Exception | None) -> None:
        """Forget the connection."""
        self._end()
        if error is not None and self.peer is None:
            # With TLS 1.3 the side that dials learns here that it was refused.
            self._peers.logger.warning(
                "connection lost in the handshake", **self._about(), reason=str(error)
            )
        del self.transport  # asyncio's own may not be closed once more

    def pause_writing(self) -> None:
        """Let what is sent wait: the other side reads too slowly."""
        self.paused = True

    def resume_writing(self) -> None:
        """Send what waits."""
        self.paused = False
        if self.peer is not None:
            self.peer.resume()
            for service in self._peers.services:
                service.writable(self.peer.id)

    def abort(self) -> None:
        """Close the connection at once."""
        if hasattr(self, "transport"):
            self.transport.abort()
        self._end()

    # --- the handshake ---------------------------------------------------------------------

    def _greet(self, peer: Peer, like: Hello) -> None:
        """Say hello with the format and hash of `like`, and what this node shares with others."""
        hello = structs.replace(self._peers.hello(peer.id), format=like.format, spec=like.spec)
        self._said = hello
        if hello.format == OLDER:
            self.transport.write(encode_hello(hello))
        else:
            disks = self._peers.receiver.introduce(peer.id)
            shared = (self._peers.dialects.of(hello.spec) or self._peers).shared
            self.transport.write(encode_hello(hello) + encode_shared({**shared, **disks}))

    def _shake(self, data: bytes) -> None:
        frames = self._reader.feed(data)
        for kind, body in frames:
            if self._hello is not None:
                said, peer = decode_shared(kind, body), self._peers.members[self._hello.sender]
                disk, known = said.pop(DISK, ""), said.pop(KNOWN, "")
                own = (self._peers.dialects.of(self._hello.spec) or self._peers).shared
                problem = difference(own, said)
                if problem is not None:
                    self._object("cluster", problem)
                    return
                lost = self._peers.receiver.meet(peer.id, disk, known)
                if lost is not None:
                    if self._expected is None:  # it sees by what this node knows what is wrong
                        self._greet(peer, self._hello)
                    self._refuse("disk", lost, gently=True)
                    return
                self._welcome(peer)
                break
            if kind == CLIENT and self._expected is None and self._peers.adopt is not None:
                self._peers.adopt(self.transport, body)
                del self.transport  # it is the client's session's now
                self._end()
                return
            if self._peers.server_tls is not None and self._certified is None:
                self._refuse("certificate", _NO_NODE)
                return
            hello = decode_handshake(kind, body)
            if isinstance(hello, str):
                self._refused(hello)
                return
            problem = self._problem(hello)
            if problem is not None:
                certificate = self._certified and hello.sender != self._certified
                self._object("certificate" if certificate else "hello", problem)
                return
            self._hello = hello
            if hello.format == OLDER:
                self._welcome(self._peers.members[hello.sender])
                break
            self._reader.limit = SHARED_LIMIT
        else:
            return
        # Nothing that is allowed comes with a hello but what its sender may say after it.
        assert self.peer is not None
        for kind, body in frames:
            self._take(self.peer.id, kind, body)

    def _object(self, reason: str, problem: str) -> None:
        """Refuse a peer that does not fit; if it has dialled, it has not heard from us yet."""
        if self._expected is None:
            self.transport.write(encode_refusal(problem))
        self._refuse(reason, problem, gently=True)

    def _refused(self, reason: str) -> None:
        """Take note that the peer refuses this node, and say so in the log when it is news."""
        peers, peer = self._peers, self._expected
        if peer is None or self._said is None:
            raise FrameError("a refusal without a preceding handshake")
        other = fallback(self._said, reason, peers.dialects.named(reason) or peers.legacy)
        if reason == AGAIN:
            other = peers.hello(peer.id)
        if other is not None:
            peers.fallbacks[peer.id] = other
        elif peers.refusals.get(peer.id) != reason:
            peers.refusals[peer.id] = reason
            about = self._about() | peers.dialects.advice(reason)
            peers.logger.error("refused by peer", **about, reason=reason)
        self.abort()

    def _problem(self, hello: Hello) -> str | None:
        own = self._peers.hello("" if self._expected is None else self._expected.id)
        dialect = self._peers.dialects.of(hello.spec)
        problem = objection(own, hello, hello.spec if dialect else self._peers.legacy)
        if problem is not None:
            return problem
        if hello.format == OLDER and (dialect or self._peers).strict:
            return "it runs an older runtime, which does not provide what the spec assumes"
        if hello.sender not in self._peers.members:
            return f"no other node of the cluster is called {hello.sender!r:.80}"
        if self._certified is not None and self._certified != hello.sender:
            return f"it claims to be {hello.sender}, but its certificate is for {self._certified}"
        if self._expected is None and hello.sender > own.sender:
            return f"{own.sender} dials {hello.sender}, not the other way round"
        if dialect and self._expected is None and not self._peers.dialects.believes(hello.sender):
            return AGAIN
        return None

    def _welcome(self, peer: Peer) -> None:
        peers = self._peers
        if self._timeout is not None:
            self._timeout.cancel()
        peers.strangers.pop(self, None)
        assert self._hello is not None
        older = self._hello.format == OLDER
        if self._expected is None:
            self._greet(peer, self._hello)
        if older:
            peers.logger.warning(
                "older peer, which does not say what cluster it is of", peer=peer.id
            )
        old, dialect = peer.connection, peers.dialects.of(self._hello.spec)
        if dialect is not peer.dialect:
            peers.dialects.switch(peer, dialect)
        self.peer = peer
        self._reader.limit = peers.limits.frame
        peers.refusals.pop(peer.id, None)
        peers.statistics.connected[peer.id] = 1
        peers.logger.info(
            "connected", peer=peer.id, **{"older": dialect.version} if dialect else {}
        )
        peer.connect(self)
        for service in peers.services:
            service.connected(peer.id)
        if old is not None:
            peers.logger.info("connection replaced", peer=peer.id)
            old.abort()

    # --- the end ---------------------------------------------------------------------------

    def _refuse(self, reason: str, text: str, *, gently: bool = False) -> None:
        """Close the connection, count that and log it; gently: what was written still goes."""
        self._peers.statistics.refuse(reason)
        about = self._about() | self._peers.dialects.advice(text)
        self._peers.logger.warning("refused", kind=reason, reason=text, **about)
        if gently:
            self.transport.close()
            self._end()
        else:
            self.abort()

    def _about(self) -> dict[str, Any]:
        peer = self.peer or self._expected
        if peer is not None:
            return {"peer": peer.id}
        return {"address": str(self.transport.get_extra_info("peername"))}

    def _end(self) -> None:
        peers = self._peers
        if self._timeout is not None:
            self._timeout.cancel()
        peers.strangers.pop(self, None)
        peers.held.discard(self)
        self._assembler.clear()
        peer = self.peer
        if peer is not None and peer.connection is self:
            peer.disconnect()
            for service in peers.services:
                service.disconnected(peer.id)
            peers.statistics.connected[peer.id] = 0
            peers.logger.info("disconnected", peer=peer.id)
        if not self.closed.done():
            self.closed.set_result(None)


_NO_NODE: Final = "its certificate is not a node certificate"
_SLOW: Final = f"no handshake within {HANDSHAKE_SECONDS:g} s"


class Peers:
    """All peers of a node: dials those that it has to, and listens for the others."""

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        receiver: Receiver,
        addresses: dict[NodeId, Address],
        limits: Limits,
        statistics: Statistics,
        logger: Any,
        hello: Callable[[NodeId], Hello],
        shared: Mapping[str, str],
        server_tls: ssl.SSLContext | None,
        dial_tls: ssl.SSLContext | None,
        legacy: str | None = None,
        *,
        once: Collection[type] = (),
        strict: bool = False,
    ) -> None:
        """`once` are the messages whose copies count; `strict` refuses the older handshake."""
        self.services: list[Service] = []
        self.dialects = Dialects()
        self.adopt: Callable[[asyncio.Transport, bytes], None] | None = None  # takes clients
        self.strict = strict
        self._once = once
        self.loop = loop
        self.receiver = receiver
        self.members = {
            id: Peer(id, address, limits, statistics, loop.call_soon)
            for id, address in addresses.items()
        }
        self.limits = limits
        self.statistics = statistics
        self.logger = logger
        self.hello = hello
        self.legacy = legacy  # the hash by which older modules know the spec
        self.shared = shared
        self.server_tls = server_tls
        self._dial_tls = dial_tls
        self._listener: socket.socket | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        # Accepted connections without a handshake, the oldest first: their sockets and addresses.
        self.strangers: dict[Connection, tuple[socket.socket, Any]] = {}
        self.held: set[Connection] = set()
        self.refusals: dict[NodeId, str] = {}  # what peers say again and again, to log it once
        self.fallbacks: dict[NodeId, Hello] = {}  # what to say next to older peers
        self._ignored: set[NodeId] = set()  # of which the log says that a message was
        self._random = Random()

    def listen(self, listener: socket.socket) -> None:
        """Accept the connections of peers on a bound socket."""
        listener.setblocking(False)
        listener.listen(128)
        self._listener = listener
        self._run(self._accept(listener))

    def dial(self, own: NodeId) -> None:
        """Start to dial the peers whose names come after one's own."""
        for peer in self.members.values():
            if own < peer.id:
                self._run(self._dial(peer))

    def send(self, sends: list[Any], encode: Callable[[Message], bytes | Large]) -> None:
        """Send what steps have to send, effects `Send`; a message to several is encoded once."""
        members = self.members
        touched = {}
        last: Message | None = None
        data: bytes | Large = b""
        for effect in sends:
            receiver, message = effect.receiver, effect.message
            peer = members[receiver]
            if peer.large and type(message) not in self._once and peer.carries(message):
                continue
            try:
                if peer.dialect is not None:
                    touched[receiver] = peer
                    self.dialects.send(peer, message)
                    continue
                if message is not last:
                    last, data = message, encode(message)
            except FrameError as error:
                self.statistics.dropped[receiver] += 1
                self.logger.error("message too large, lost", peer=receiver, reason=str(error))
                continue
            if isinstance(data, bytes):
                peer.put(data)
                touched[receiver] = peer
            else:
                peer.put_large(data)
        for peer in touched.values():
            peer.flush()

    def ignore(self, peer: NodeId, error: FrameError) -> None:
        """Count that a message of a peer is ignored, and say so in the log the first time."""
        self.statistics.refuse(error.reason)
        if peer not in self._ignored:
            self._ignored.add(peer)
            self.logger.warning("ignored", kind=error.reason, reason=str(error), peer=peer)

    def refuse(self, peer: NodeId, error: FrameError) -> None:
        """Close the connection to a peer because of a frame that it has sent earlier."""
        self.statistics.refuse(error.reason)
        self.logger.warning("refused", kind=error.reason, reason=str(error), peer=peer)
        connection = self.members[peer].connection
        if connection is not None:
            connection.abort()

    def _run(self, work: Coroutine[Any, Any, None]) -> None:
        task = self.loop.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _accept(self, listener: socket.socket) -> None:
        """Accept connections one by one.

        A server of the event loop would not say which of them failed in the TLS handshake.
        """
        while True:
            try:
                accepted, address = await accept(self.loop, listener)
            except OSError as error:  # too many open files, for one
                self.logger.error("cannot accept", reason=str(error))
                await asyncio.sleep(LONGEST_PAUSE)
                continue
            if len(self.strangers) >= MOST_STRANGERS:
                self._make_room()
            connection = Connection(self, None)
            self.strangers[connection] = accepted, address
            self._run(self._admit(connection, accepted, address))

    def _make_room(self) -> None:
        """Close the oldest connection without a handshake.

        Peers are quick to say who they are. Were the newest one refused, whoever opens many and
        says nothing would keep them out.
        """
        oldest, (accepted, address) = next(iter(self.strangers.items()))
        self._turn_away("strangers", address, "too many connections without a handshake")
        with suppress(OSError):
            accepted.shutdown(socket.SHUT_RDWR)  # while TLS begins there is no transport yet
        oldest.abort()

    async def _admit(self, connection: Connection, accepted: socket.socket, address: Any) -> None:
        tls = self.server_tls
        try:
            await self.loop.connect_accepted_socket(
                partial(_same, connection),
                accepted,
                ssl=tls,
                ssl_handshake_timeout=None if tls is None else HANDSHAKE_SECONDS,
            )
        except OSError as error:  # `SSLError` is one
            if connection in self.strangers:  # else it had to make room
                self._turn_away("tls", address, _text(error))
                connection.abort()

    def _turn_away(self, reason: str, address: Any, text: str) -> None:
        self.statistics.refuse(reason)
        self.logger.warning("refused", kind=reason, reason=text, address=str(address))

    async def _dial(self, peer: Peer) -> None:
        pause, told = SHORTEST_PAUSE, ""
        while True:
            connection = Connection(self, peer)
            try:
                async with asyncio.timeout(HANDSHAKE_SECONDS):
                    await self.loop.create_connection(
                        partial(_same, connection),
                        peer.address.host,
                        peer.address.port,
                        ssl=self._dial_tls,
                    )
            except (OSError, TimeoutError) as error:
                connection.abort()
                if (reason := _text(error)) != told:
                    self.logger.info("cannot connect", peer=peer.id, reason=reason)
                told = reason
            else:
                told = ""
                try:
                    await asyncio.shield(connection.closed)
                finally:
                    # When dialing is over, a connection to a peer still serves until `close`.
                    if connection.peer is None:
                        connection.abort()
                if peer.id in self.fallbacks:
                    await asyncio.sleep(SHORTEST_PAUSE)
                    continue
                if connection.peer is not None and not connection.refused:
                    pause = SHORTEST_PAUSE
            await asyncio.sleep(pause * (0.5 + self._random.random()))
            pause = min(2 * pause, LONGEST_PAUSE)

    def hold(self, connection: Connection) -> None:
        """Read no more from a connection until `resume`."""
        if connection not in self.held:
            self.held.add(connection)
            connection.transport.pause_reading()

    def resume(self) -> None:
        """Read again from all connections."""
        for connection in self.held:
            connection.transport.resume_reading()
        self.held.clear()

    def stop_accepting(self) -> None:
        """Accept and dial nobody any more; the connections to peers stay."""
        for task in self._tasks:
            task.cancel()

    def abort(self) -> None:
        """Close the connections to all peers at once."""
        for peer in self.members.values():
            if peer.connection is not None:
                peer.connection.abort()

    async def close(self, *, abruptly: bool = False) -> None:
        """Close all connections, after what was written has gone, unless abruptly."""
        self.stop_accepting()
        strangers = dict(self.strangers)
        for stranger in strangers:
            stranger.abort()
        connections = [p.connection for p in self.members.values() if p.connection is not None]
        if connections and not abruptly:
            for connection in connections:
                connection.transport.close()
            await asyncio.wait([connection.closed for connection in connections], timeout=1.0)
        self.abort()
        if self._tasks:
            await asyncio.wait(self._tasks)
        for accepted, _ in strangers.values():
            accepted.close()  # some never got a transport
        if self._listener is not None:
            self._listener.close()


async def accept(
    loop: asyncio.AbstractEventLoop, listener: socket.socket
) -> tuple[socket.socket, Any]:
    """Accept a connection, as `loop.sock_accept` does; that loses one if it is cancelled then."""
    await asyncio.sleep(0)  # many who come at once must not hold up the rest
    while True:
        try:
            accepted, address = listener.accept()
        except BlockingIOError:
            ready = asyncio.Event()
            loop.add_reader(listener, ready.set)
            try:
                await ready.wait()
            finally:
                loop.remove_reader(listener)
        else:
            accepted.setblocking(False)
            return accepted, address


def _text(error: BaseException) -> str:
    return str(error) or type(error).__name__


def _same(connection: Connection) -> Connection:
    return connection


def tune(sock: Any) -> None:
    """Have the system notice a peer that has vanished without a word, and queue little itself."""
    if sock is None or sock.family not in (socket.AF_INET, socket.AF_INET6):
        return
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    if hasattr(socket, "TCP_USER_TIMEOUT"):
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, _USER_TIMEOUT)
    if hasattr(socket, "TCP_NOTSENT_LOWAT"):
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NOTSENT_LOWAT, _UNSENT)
