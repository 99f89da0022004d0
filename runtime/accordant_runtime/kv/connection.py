"""The connection of one client: bytes to and from its session, and how many of them may wait."""

import asyncio
from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from typing import Final, Protocol, cast

from accordant_runtime.kv.local import Client
from accordant_runtime.kv.options import Options
from accordant_runtime.kv.resp import BEFORE_LOGIN, Arguments, Failure, Parser, Reply
from accordant_runtime.kv.session import LONGEST_TURN, Server, Session, Turn
from accordant_runtime.replicated.log.waiting import DOWN

MOST_WAITING: Final = 4 * LONGEST_TURN
"""Commands of one client that may wait before it is no longer read from."""
MOST_WAITING_BYTES: Final = 1024 * 1024
LINGER: Final = 5.0
"""Seconds for which a client may go on to send after it was told that its bytes are wrong."""


class Service(Server, Protocol):
    """What a connection asks the service that it belongs to, and tells it."""

    loop: asyncio.AbstractEventLoop
    options: Options

    def connected(self, connection: Connection) -> Client | None:
        """Let a client in; None if there are too many."""

    def disconnected(self, client: Client) -> None:
        """Forget a client."""

    def ready(self, connection: Connection) -> None:
        """Let a connection that has no turn under way take one soon."""

    def failed(self, connection: Connection, error: Exception) -> None:
        """Give up a client over a mistake of ours."""


class Connection(asyncio.Protocol):
    """One client."""

    client: Client
    session: Session

    def __init__(self, service: Service) -> None:
        self._service = service
        self._transport: asyncio.Transport | None = None
        self._parser = Parser()
        self._most = MOST_WAITING_BYTES  # of its bytes that may wait
        self._waiting: deque[Arguments] = deque()
        self._waiting_bytes = 0  # at least that of the commands that wait
        self._waiting_since = 0.0  # the first of them
        self._in_vain = False  # the turn before this one had to be given up
        self._busy = False  # a turn is under way, or about to be taken
        self._full = False  # the client does not read what it is sent
        self._held = False  # it is not read from
        self._ended = False  # the client sends no more

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Let the client in, or tell it that there are too many."""
        self._transport = cast(asyncio.Transport, transport)
        client = self._service.connected(self)
        if client is None:
            self._transport.write(b"-ERR max number of clients reached\r\n")
            self._transport.close()
            self._transport = None
            return
        client.address = _place(transport.get_extra_info("peername"))
        client.local_address = _place(transport.get_extra_info("sockname"))
        self.client = client
        self.session = Session(self._service, client)
        self._bound()

    def connection_lost(self, exc: Exception | None) -> None:
        """Forget the client."""
        if self._transport is not None:
            self._transport = None
            self._waiting.clear()
            self._service.disconnected(self.client)

    def data_received(self, data: bytes) -> None:
        """Take bytes of the client."""
        if self._transport is None or self.session.closing:
            return
        self._read(data)

    def _read(self, data: bytes) -> None:
        assert self._transport is not None
        commands = self._parser.feed(data)
        if commands:
            if not self._waiting:
                self._waiting_since = self._service.loop.time()
            self._waiting += commands
            self._waiting_bytes += len(data)
            if not self._busy and not self._full:
                self._busy = True
                self._service.ready(self)
            if (
                len(self._waiting) > MOST_WAITING or self._waiting_bytes > self._most
            ) and not self._held:
                self._hold(self._transport)
        elif self._parser.waits and self._parser.unread() > self._most and not self._held:
            self._hold(self._transport)
        if not self._busy and not self._waiting:
            self._rest()

    def _hold(self, transport: asyncio.Transport) -> None:
        self._held = True
        transport.pause_reading()

    def eof_received(self) -> bool:
        """Return whether there are replies to send yet, now that the client sends no more.

        With TLS, a connection is closed on both sides at once.
        """
        self._ended = True
        if self._transport is None or not self._transport.can_write_eof():
            return False
        return self._busy or bool(self._waiting)

    def pause_writing(self) -> None:
        """Take no more turns: the client does not read."""
        self._full = True

    def resume_writing(self) -> None:
        """Go on."""
        self._full = False
        if self._waiting and not self._busy:
            self._busy = True
            self._service.ready(self)

    def abort(self) -> None:
        """Close the connection at once."""
        if self._transport is not None:
            self._transport.abort()

    def next_turn(self) -> Turn | None:
        """Take a turn; answer what needs no keys. None if there is nothing else.

        What has waited for a turn that was given up has waited as long as that, and is not to wait
        anew: the client may have given up as well, and send it again.
        """
        session, now = self.session, self._service.loop.time()
        since = self._waiting_since if self._in_vain else now
        deadline = since + self._service.options.patience
        if self._transport is None:
            return None
        while self._waiting:
            turn = session.take(self._waiting)
            if self._parser.waits:
                self._let_in()
            if turn.commands and now < deadline:
                turn.size, turn.deadline = self._waiting_bytes, deadline
                self._took()
                return turn
            self._write(session.finish(turn, [DOWN] * len(turn.commands)))
        self._took()
        self._busy = False
        self._rest()
        return None

    def _let_in(self) -> None:
        """Read on after a login, with other bounds if it was one."""
        rest = self._parser.rest()
        self._bound()
        if rest:
            self._read(rest)

    def _bound(self) -> None:
        """Read on with the bounds of the session; also what waits is bounded by a login's needs.

        A client that reads no replies takes no turns, and could go on sending.
        """
        if self.session.authenticated:
            self._parser, self._most = Parser(), MOST_WAITING_BYTES
        else:
            self._parser, self._most = Parser(BEFORE_LOGIN), BEFORE_LOGIN.command

    def _took(self) -> None:
        if not self._waiting:
            self._waiting_bytes = 0
        if (
            self._held
            and self._transport is not None
            and len(self._waiting) <= MOST_WAITING
            and not self._parser.waits
        ):
            self._held = False
            self._transport.resume_reading()

    def finish(self, turn: Turn, results: Sequence[Reply]) -> None:
        """Send the results of a turn, and take the next one if there is something to do."""
        self._in_vain = False
        if self._transport is None:
            return
        try:
            data = self.session.finish(turn, results)
        except Exception as error:
            self._service.failed(self, error)
            return
        self._write(data)
        if self._transport is None:
            return
        if self._waiting and not self._full:
            self._service.ready(self)
        else:
            self._busy = False
            if not self._waiting:
                self._rest()

    def fail(self, turn: Turn, error: Failure) -> None:
        """Answer the commands of a turn by an error."""
        self.finish(turn, [error] * len(turn.commands))
        self._in_vain = True

    def _write(self, data: bytes) -> None:
        transport = self._transport
        if transport is None:
            return
        if data:
            transport.write(data)
        if self.session.closing:
            self._waiting.clear()
            transport.close()

    def _rest(self) -> None:
        """See whether the client has to be told that its bytes were wrong, or is done.

        All that it has asked before is answered.
        """
        if self._transport is None or self.session.closing:
            return
        if self._parser.error is not None:
            self._complain(self._transport, self._parser.error)
        elif self._ended:
            self._transport.close()

    def _complain(self, transport: asyncio.Transport, error: str) -> None:
        """Tell the client what was wrong with its bytes, and close the connection.

        It may be about to send megabytes, and read nothing before. If the connection was closed
        at once, the system would reset it, and the client would never see the error. So what it
        sends is read for a moment, and thrown away.
        """
        self.session.closing = True
        transport.write(b"-%b\r\n" % error.encode("latin-1", "replace"))
        if self._ended:
            transport.close()
            return
        if transport.can_write_eof():
            with suppress(OSError):  # the client has gone, which the transport is about to tell
                transport.write_eof()
        self._service.loop.call_later(LINGER, transport.close)


def _place(address: object) -> str:
    if isinstance(address, tuple) and len(address) >= 2:
        host = f"[{address[0]}]" if ":" in str(address[0]) else address[0]
        return f"{host}:{address[1]}"
    return str(address)
