"""A relay on loopback that holds or loses one request or one reply.

It parses nothing. A *request* begins when a client sends on a connection where it is not waiting
already, and its *reply* begins with the server's next bytes. So pipelined commands are one request,
and a handshake has several. Whatever the relay does, a network could do too.

It runs in threads, since an adapter in this process may block the event loop when it connects.
"""

import selectors
import socket
import threading
from collections import Counter, defaultdict
from collections.abc import Iterable
from concurrent.futures import Future
from contextlib import suppress
from enum import Enum
from typing import Final, NamedTuple

from accordant.testing.adapters.redirect import LOOPBACK
from accordant.testing.adapters.systems import Address

_CHUNK: Final = 1 << 16

_CONNECTING: Final = 10.0
"""Seconds in which the system must accept a connection."""

_GATHERING: Final = 0.005
"""Seconds of silence after which a request that is sent in parts is taken to be whole."""

_REPLYING: Final = 1.0
"""Seconds for which a late request's connection stays open, or the server might drop it."""


class Part(Enum):
    """Half of an exchange."""

    REQUEST = "request"
    REPLY = "reply"


class Action(Enum):
    """`LOSE` and `DELAY` cut the client off. A delayed request still reaches the server later."""

    HOLD = "hold"
    LOSE = "lose"
    DELAY = "delay"


class Point(NamedTuple):
    """What is done to the request or reply with some `number`, counted from 1."""

    action: Action
    part: Part
    number: int


class Trap:
    """Waits for a `point` among the parts that are `counted` from now on, on all connections.

    It is `sprung` at that point. A held or delayed part continues once the trap is `released`, and
    else after `limit` seconds, when it `has_expired`. After a cut, the trap is `over` when the
    server has closed its side too. `rest_of_handshake` counts the exchanges of a `_Handshake` that
    were to follow on its connection.
    """

    def __init__(self, point: Point | None, limit: float) -> None:
        self.point = point
        self.counted: Counter[Part] = Counter()
        self.sprung: Future[None] = Future()
        self.over: Future[None] = Future()
        self.released = threading.Event()
        self.has_expired = False
        self.rest_of_handshake = 0
        self._limit = limit

    def wait(self) -> None:
        """Wait until the trap is released."""
        self.has_expired = not self.released.wait(self._limit)


class _Handshake:
    """The sizes of the requests with which all connections to a system have begun."""

    def __init__(self) -> None:
        self._sizes: list[int] = []
        self._has_end = False

    def note(self, position: int, size: int) -> None:
        if position < len(self._sizes) and self._sizes[position] != size:
            del self._sizes[position:]
            self._has_end = True
        elif position == len(self._sizes) and not self._has_end:
            self._sizes.append(size)

    def rest(self, requests: int) -> int:
        return max(0, len(self._sizes) - requests) if self._has_end else 0


class Relay:
    """Listens for each of the `systems`, and connects to nothing else.

    `routes` has its port for each of their addresses. `used` are the systems that were asked for.
    `counted` has the numbers of all requests and replies. `down` says why a system has not accepted
    its latest connection.
    """

    def __init__(self, systems: Iterable[Address]) -> None:
        self.routes: dict[Address, int] = {}
        self.used: set[Address] = set()
        self.down: dict[Address, str] = {}
        self.counted = Counter(dict.fromkeys(Part, 0))
        self._lock = threading.Lock()
        self._trap: Trap | None = None
        self._links: set[_Link] = set()
        self._handshakes: dict[Address, _Handshake] = defaultdict(_Handshake)
        self._listeners: dict[socket.socket, Address] = {}
        for system in systems:
            listener = socket.create_server((LOOPBACK, 0))
            self._listeners[listener] = system
            self.routes.update(dict.fromkeys(system.aliases(), listener.getsockname()[1]))
        self._closing, self._closed = socket.socketpair()
        self._accepting = threading.Thread(target=self._accept, name="relay", daemon=True)
        self._accepting.start()

    def arm(self, trap: Trap | None) -> None:
        """Let a trap count what comes from now on, in place of the one before."""
        with self._lock:
            self._trap = trap

    @property
    def waiting(self) -> int:
        """How many connections wait for a server, and not for a trap."""
        with self._lock:
            return sum(link.is_asking and link.trap is None for link in self._links)

    @property
    def is_quiet(self) -> bool:
        """Whether the servers have answered every request, or closed its connection."""
        with self._lock:
            return not any(link.is_busy for link in self._links)

    def probe(self) -> None:
        """Connect to each system and send nothing, to see which are `down`."""
        for system in self._listeners.values():
            with suppress(OSError):
                self.connected(system).close()

    def connected(self, system: Address) -> socket.socket:
        """Return a connection to a system, or note that it is `down` and raise `OSError`."""
        try:
            server = _connected(system)
        except (OSError, UnicodeError) as error:  # the latter is for a malformed name
            is_refused = isinstance(error, ConnectionRefusedError)
            self.down[system] = "refuses connections" if is_refused else "cannot be reached"
            raise OSError from None
        self.down.pop(system, None)
        return server

    def close(self) -> None:
        """Stop listening, and close all connections."""
        self._closing.close()
        self._accepting.join()
        for one in (self._closed, *self._listeners):
            one.close()
        with self._lock:
            links = list(self._links)
        for link in links:
            link.abort()

    def count(self, part: Part, link: _Link, size: int) -> Trap | None:
        """Count a part that begins with so many bytes, and return the trap that waits for it."""
        with self._lock:
            handshake = self._handshakes[link.system]
            if part is Part.REQUEST:
                handshake.note(link.requests, size)
                link.requests += 1
            self.counted[part] += 1
            trap = self._trap
            if trap is None:
                return None
            trap.counted[part] += 1
            if trap.point is None or trap.point[1:] != (part, trap.counted[part]):
                return None
            trap.rest_of_handshake = handshake.rest(link.requests)
            return trap

    def _accept(self) -> None:
        with selectors.DefaultSelector() as selector:
            for one in (self._closed, *self._listeners):
                selector.register(one, selectors.EVENT_READ, one)
            while True:
                for key, _ in selector.select():
                    if key.data is self._closed:
                        return
                    with suppress(OSError):
                        self._begin(key.data.accept()[0], self._listeners[key.data])

    def _begin(self, client: socket.socket, system: Address) -> None:
        link = _Link(self, client, system)
        with self._lock:
            self.used.add(system)
            self._links.add(link)
        threading.Thread(target=self._serve, args=(link,), name="relay", daemon=True).start()

    def _serve(self, link: _Link) -> None:
        try:
            link.serve()
        finally:
            with self._lock:
                self._links.discard(link)


class _Link:
    """One connection, with a thread for each direction. `trap` is the one that has caught it."""

    def __init__(self, relay: Relay, client: socket.socket, system: Address) -> None:
        self.system = system
        self.requests = 0
        self.is_asking = False
        self.trap: Trap | None = None
        self._relay = relay
        self._client = client
        self._sockets = [client]
        self._is_cut = False
        self._has_replied = threading.Event()

    @property
    def is_busy(self) -> bool:
        trap = self.trap
        return self.is_asking or (trap is not None and not trap.over.done())

    def serve(self) -> None:
        try:
            with suppress(OSError):
                server = self._relay.connected(self.system)
                self._sockets.append(server)
                for one in self._sockets:
                    one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                sending = threading.Thread(target=self._send, args=(server,), daemon=True)
                sending.start()
                self._receive(server)
                sending.join()
        finally:
            for one in self._sockets:
                one.close()
            if self.trap is not None:
                self.trap.over.set_result(None)

    def abort(self) -> None:
        if (trap := self.trap) is not None:
            trap.released.set()
        for one in self._sockets:
            _shut(one, socket.SHUT_RDWR)

    def _send(self, server: socket.socket) -> None:
        with suppress(OSError):
            while (data := self._client.recv(_CHUNK)) and not self._is_cut:
                trap = None if self.is_asking else self._relay.count(Part.REQUEST, self, len(data))
                self.is_asking = True
                if trap is not None and trap.point and trap.point.action is Action.DELAY:
                    self._delay(trap, data, server)
                    break
                if trap is not None and not self._passes(trap):
                    break
                server.sendall(data)
        _shut(server, socket.SHUT_WR)

    def _receive(self, server: socket.socket) -> None:
        """After a cut this reads on, so that it ends when the server has dealt with the loss."""
        with suppress(OSError):
            while data := server.recv(_CHUNK):
                self._has_replied.set()
                if self._is_cut:
                    continue
                trap = self._relay.count(Part.REPLY, self, len(data)) if self.is_asking else None
                self.is_asking = False
                if trap is None or self._passes(trap):
                    self._client.sendall(data)
        self.is_asking = False
        self._has_replied.set()
        _shut(self._client, socket.SHUT_RDWR)

    def _passes(self, trap: Trap) -> bool:
        """Hold a part and return True, or cut the client off."""
        self.trap = trap
        if trap.point and trap.point.action is Action.HOLD:
            trap.sprung.set_result(None)
            trap.wait()
            self.trap = None
            return True
        self._cut(trap)
        return False

    def _delay(self, trap: Trap, data: bytes, server: socket.socket) -> None:
        self.trap = trap
        with selectors.DefaultSelector() as selector:
            selector.register(self._client, selectors.EVENT_READ)
            while selector.select(_GATHERING) and (more := self._client.recv(_CHUNK)):
                data += more
        self._cut(trap)
        trap.wait()
        self._has_replied.clear()
        server.sendall(data)
        self._has_replied.wait(_REPLYING)

    def _cut(self, trap: Trap) -> None:
        self._is_cut = True
        trap.sprung.set_result(None)
        _shut(self._client, socket.SHUT_RDWR)


def _connected(system: Address) -> socket.socket:
    """Connect with the base class's method, which a `Redirect` in this process leaves alone."""
    failure = OSError()
    for family, kind, protocol, _, address in socket.getaddrinfo(*system, type=socket.SOCK_STREAM):
        server = socket.socket(family, kind, protocol)
        try:
            server.settimeout(_CONNECTING)
            socket.SocketType.connect(server, address)
        except OSError as error:
            server.close()
            failure = failure if isinstance(failure, ConnectionRefusedError) else error
        else:
            server.settimeout(None)
            return server
    raise failure


def _shut(one: socket.socket, how: int) -> None:
    with suppress(OSError):  # the other side has closed it
        one.shutdown(how)
