"""The connections of a node to its peers.

There is one connection between two nodes, used in both directions. The node whose name comes first
in the order of strings dials, so that the two never dial each other at the same time (dialing.py).
A new connection of a peer takes the place of an old one, which is closed: what was on its way there
is lost, and nothing that was sent later on one connection arrives before what was sent earlier on
another.

What waits for a peer, and which of it goes first, is the matter of `host/network/peer.py`.

Whatever comes that is not as it should be closes the connection it came on, and touches nothing
else.
"""

import asyncio
import socket
import ssl
from collections.abc import Callable, Collection, Coroutine, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Final, cast

from msgspec import structs

from accordant_runtime.contract import Message, NodeId
from accordant_runtime.host.config import NOWHERE, Address
from accordant_runtime.host.monitoring.statistics import Statistics
from accordant_runtime.host.network.dialing import LONGEST_PAUSE as LONGEST_PAUSE
from accordant_runtime.host.network.dialing import SHORTEST_PAUSE as SHORTEST_PAUSE
from accordant_runtime.host.network.dialing import dial, knock
from accordant_runtime.host.network.listening import accept
from accordant_runtime.host.network.listening import tune as tune
from accordant_runtime.host.network.peer import Limits, Peer
from accordant_runtime.host.network.peer_interfaces import Receiver, Roster, Service
from accordant_runtime.host.security.password import (
    Exchange,
    OtherPassword,
    Password,
    PasswordError,
)
from accordant_runtime.host.security.tls import Alerting, certified
from accordant_runtime.host.upgrades.older_peers import AGAIN, Dialects
from accordant_runtime.wire.calls import CLIENT
from accordant_runtime.wire.directory import DIRECTORY, Entry, decode_directory, encode_directory
from accordant_runtime.wire.fragments import BEGINNING, PIECE, Assembler, Large
from accordant_runtime.wire.frames import BYTES, FIRST_MESSAGE, REFUSAL, FrameError, FrameReader
from accordant_runtime.wire.hello import (
    DISK,
    FOREIGN,
    KNOWN,
    SHARED_LIMIT,
    Hello,
    decode_handshake,
    decode_shared,
    difference,
    encode_hello,
    encode_refusal,
    encode_shared,
    objection,
)
from accordant_runtime.wire.hello import LIMIT as HELLO_LIMIT
from accordant_runtime.wire.links import LinkError
from accordant_runtime.wire.messages import Body

HANDSHAKE_SECONDS: Final = 5.0
MOST_STRANGERS: Final = 256
"""Accepted connections of which it is not known yet whose they are."""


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
        self._shared: dict[str, str] | None = None  # that, until it has sent its directory
        self._revision = 0  # of the directory that this node has sent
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
            self._greet(id, peers.fallbacks.pop(id, peers.hello(id).spec))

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
        if kind == DIRECTORY and self._peers.directory is not None:
            self._peers.directory.merge(peer, decode_directory(kind, bytes(body)))
            return
        if kind == REFUSAL:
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
            self._peers.receiver.message(peer, kind + cast(Peer, self.peer).shift, body)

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

    def close(self) -> None:
        """Close the connection after what was written."""
        self.transport.close()
        self._end()

    # --- the handshake ---------------------------------------------------------------------

    def _greet(self, peer: NodeId, spec: str) -> None:
        """Say hello with a version's hash, and what this node shares with others."""
        hello = structs.replace(self._peers.hello(peer), spec=spec)
        self._said = hello
        disks = self._peers.receiver.introduce(peer)
        shared = (self._peers.dialects.of(spec) or self._peers).shared
        self.transport.write(encode_hello(hello) + encode_shared({**shared, **disks}))
        self._send_directory()

    def _send_directory(self) -> None:
        if (directory := self._peers.directory) is not None:
            self._revision = directory.revision
            self.transport.write(encode_directory(directory.entries()))

    def _shake(self, data: bytes) -> None:
        frames = self._reader.feed(data)
        for kind, body in frames:
            if self._hello is not None:
                if self._shared is None:
                    self._shared = decode_shared(kind, body)
                    continue
                if not self._meet(self._hello, self._shared, decode_directory(kind, body)):
                    return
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
            self._reader.limit = SHARED_LIMIT
        else:
            return
        # Nothing that is allowed comes with a hello but what its sender may say after it.
        assert self.peer is not None
        for kind, body in frames:
            self._take(self.peer.id, kind, body)

    def _meet(self, hello: Hello, said: dict[str, str], entries: dict[NodeId, Entry]) -> bool:
        """End the handshake; return whether the connection now serves the peer."""
        peers, sender, directory = self._peers, hello.sender, self._peers.directory
        disk, known = said.pop(DISK, ""), said.pop(KNOWN, "")
        problem = difference((peers.dialects.of(hello.spec) or peers).shared, said)
        if problem is not None and directory and directory.meet_restore(sender, entries):
            if self._expected is None:  # so that it sees the same
                self._greet(sender, hello.spec)
            self._refuse("cluster", problem, gently=True)
            return False
        disks = {id: e.disk for id, e in entries.items()} | {sender: disk, hello.receiver: known}
        if problem is None and directory is not None and directory.is_foreign(sender, disks):
            problem = FOREIGN
        removed = directory is not None and directory.is_removed(sender)
        if directory is not None and not (problem or removed or sender in peers.members):
            problem = directory.objection(sender, entries, known)
        if problem is not None:
            self._object("cluster", problem)
            return False
        lost = f"{sender} was removed" if removed else peers.receiver.meet(sender, disk, known)
        if lost is None and directory is not None:
            directory.merge(sender, entries)
        if self.closed.done():
            return False
        knocks = (self._expected is None) == (sender > hello.receiver)
        if lost is None and not (knocks or peers.stopping) and sender in peers.members:
            self._welcome(peers.members[sender])
            return True
        if self._expected is None:  # it sees by what this node knows what is wrong
            self._greet(sender, hello.spec)
        if lost is None:
            self.close()
        else:
            self._refuse("removed" if removed else "disk", lost, gently=True)
        return False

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
        spec = peers.dialects.named(reason)
        if reason == AGAIN:
            peers.fallbacks[peer.id] = peers.hello(peer.id).spec
        elif spec is not None and spec != self._said.spec:
            peers.fallbacks[peer.id] = spec
        elif peers.refusals.get(peer.id) != reason:
            peers.refusals[peer.id] = reason
            about = self._about() | peers.dialects.advice(reason)
            peers.logger.error("refused by peer", **about, reason=reason)
        self.abort()

    def _problem(self, hello: Hello) -> str | None:
        own = self._peers.hello("" if self._expected is None else self._expected.id)
        dialect = self._peers.dialects.of(hello.spec)
        problem = objection(own, hello, hello.spec if dialect else None)
        if problem is not None:
            return problem
        if self._certified is not None and self._certified != hello.sender:
            return f"it claims to be {hello.sender}, but its certificate is for {self._certified}"
        if dialect and self._expected is None and not self._peers.dialects.believes(hello.sender):
            return AGAIN
        return None

    def _welcome(self, peer: Peer) -> None:
        peers = self._peers
        if self._timeout is not None:
            self._timeout.cancel()
        peers.strangers.pop(self, None)
        assert self._hello is not None
        if self._expected is None:
            self._greet(peer.id, self._hello.spec)
        elif peers.directory and peers.directory.revision != self._revision:
            self._send_directory()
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
            self.close()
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
        *,
        once: Collection[type] = (),
        password: Password | None = None,
    ) -> None:
        """`once` are the messages whose copies count."""
        self.services: list[Service] = []
        self.dialects = Dialects()
        self.directory: Roster | None = None
        self.stopping = False
        self._own: NodeId | None = None  # once it dials
        self._addresses: dict[NodeId, tuple[Address, ...]] = {n: (a,) for n, a in addresses.items()}
        self._dialing: dict[NodeId, asyncio.Task[None]] = {}
        self.adopt: Callable[[asyncio.Transport, bytes], None] | None = None  # takes clients
        self._password = password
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
        self.shared = shared
        self.server_tls = server_tls
        self._dial_tls = dial_tls
        self._listener: socket.socket | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        # Accepted connections without a handshake, the oldest first: their sockets and addresses.
        self.strangers: dict[Connection, tuple[socket.socket, Any]] = {}
        self.held: set[Connection] = set()
        self.refusals: dict[NodeId, str] = {}  # what peers say again and again, to log it once
        self.fallbacks: dict[NodeId, str] = {}  # the hash to say next to peers of other versions
        self._ignored: set[NodeId] = set()  # of which the log says that a message was

    def listen(self, listener: socket.socket) -> None:
        """Accept the connections of peers on a bound socket."""
        listener.setblocking(False)
        listener.listen(128)
        self._listener = listener
        self._run(self._accept(listener))

    def dial(self, own: NodeId) -> None:
        """Start to dial the peers whose names come after one's own."""
        self._own = own
        for peer in self.members.values():
            self._reach(peer)

    def update(self, addresses: Mapping[NodeId, tuple[Address, ...]]) -> None:
        """Have exactly these peers from now on, each with the addresses to try in turn."""
        for id in self.members.keys() - addresses.keys():
            connection = cast(Connection | None, self.members[id].connection)
            if connection is not None:
                connection.close()
            if id in self._dialing:
                self._dialing.pop(id).cancel()
            del self.members[id], self._addresses[id], self.statistics.connected[id]
        for id, places in addresses.items():
            if id not in self.members:
                self.members[id] = Peer(
                    id, NOWHERE, self.limits, self.statistics, self.loop.call_soon
                )
            if (before := self._addresses.get(id)) != places:
                peer, self._addresses[id] = self.members[id], places
                peer.address = places[0] if places else NOWHERE
                if peer.connection is not None and peer.address not in (before or ()):
                    peer.connection.abort()  # its old host may have vanished without a word
                self._reach(peer)

    def announce(self, frames: bytes) -> None:
        """Write changes of the directory to all peers, ahead of whatever waits."""
        for peer in self.members.values():
            connection = cast(Connection | None, peer.connection)
            if connection is not None:
                if not connection.transport.is_closing():
                    connection.transport.write(frames)
            elif connection is not None and self.directory and self.directory.grown:
                connection.abort()

    def _reach(self, peer: Peer) -> None:
        """Start, or start again, to dial a peer or to knock."""
        if self._own is None or self.stopping:
            return
        if peer.id in self._dialing:
            self._dialing.pop(peer.id).cancel()
        attempt, addresses = partial(self._attempt, peer), self._addresses[peer.id]
        if self._own < peer.id:
            self._dialing[peer.id] = self._run(dial(attempt, addresses, self.logger, peer.id))
        elif self.directory is not None and (delay := self.directory.knock_delay()) is not None:
            work = knock(attempt, addresses, lambda: peer.connection is not None, delay)
            self._dialing[peer.id] = self._run(work)

    async def _attempt(self, peer: Peer, address: Address) -> bool | None:
        """Connect, unless there is a connection, and wait for its end; see `dialing.Attempt`."""
        connection = cast(Connection | None, peer.connection) or Connection(self, peer)
        try:
            if connection.peer is None:
                async with asyncio.timeout(HANDSHAKE_SECONDS):
                    await self._connect(connection, peer.id, address)
            await asyncio.shield(connection.closed)
        except OtherPassword as error:
            if self.refusals.get(peer.id) != str(error):
                self.refusals[peer.id] = str(error)
                self.logger.error("refused by peer", peer=peer.id, reason=str(error))
        finally:
            # When dialing is over, a connection to a peer still serves until `close`.
            if connection.peer is None:
                connection.abort()
        if peer.id in self.fallbacks:
            return None
        return connection.peer is not None and not connection.refused

    async def _connect(self, connection: Connection, peer: NodeId, address: Address) -> None:
        connect = partial(self.loop.create_connection, host=address.host, port=address.port)
        if self._password is None or self._dial_tls is not None:
            await connect(partial(_same, connection), ssl=self._dial_tls)
        else:
            _, exchange = await connect(Exchange)
            await exchange.prove(self._password, peer, connection)

    def send(self, sends: list[Any], encode: Callable[[Message], bytes | Large]) -> None:
        """Send what steps have to send, effects `Send`; a message to several is encoded once."""
        members = self.members
        touched = {}
        last: Message | None = None
        data: bytes | Large = b""
        for effect in sends:
            receiver, message = effect.receiver, effect.message
            peer = members.get(receiver)
            if peer is None:
                continue  # it was removed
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
        connection = self.members[peer].connection if peer in self.members else None
        if connection is not None:
            connection.abort()

    def _run(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = self.loop.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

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
        tls = self.server_tls and Alerting(self.server_tls, accepted)
        exchange = Exchange()
        try:
            await self.loop.connect_accepted_socket(
                lambda: connection if self._password is None else exchange,
                accepted,
                ssl=tls,
                ssl_handshake_timeout=None if tls is None else HANDSHAKE_SECONDS,
            )
            if self._password is not None:
                await exchange.demand(self._password, self.hello("").sender, connection)
        except OSError as error:  # `SSLError` is one
            if connection in self.strangers:  # else it had to make room
                kind = "password" if isinstance(error, PasswordError) else "tls"
                self._turn_away(kind, address, str(error) or type(error).__name__)
                connection.abort()

    def _turn_away(self, reason: str, address: Any, text: str) -> None:
        self.statistics.refuse(reason)
        self.logger.warning("refused", kind=reason, reason=text, address=str(address))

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
        self.stopping = True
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


def _same(connection: Connection) -> Connection:
    return connection
