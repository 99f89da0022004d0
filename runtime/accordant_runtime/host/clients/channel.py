"""The client's end of the client protocol (wire/calls.py): one connection to one node."""

import asyncio
import os
import ssl
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import count
from typing import Any, Final, cast

from accordant_common.errors import AccordantError

from accordant_runtime.contract import NodeId
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.config import Address
from accordant_runtime.host.network.peers import HANDSHAKE_SECONDS, tune
from accordant_runtime.host.security.password import (
    PASSWORD_VARIABLE,
    Exchange,
    OtherPassword,
    Password,
)
from accordant_runtime.host.security.tls import certified, rejection
from accordant_runtime.wire import calls
from accordant_runtime.wire.calls import AccessDenied, ClientError, Disconnected, Unavailable
from accordant_runtime.wire.frames import FrameError, FrameReader

_ERRORS: Final[dict[str, type[AccordantError]]] = {
    "request": RequestError,
    **{class_.code: class_ for class_ in ClientError.__subclasses__()},
}
_CAUSES: Final = {one.cause: one for one in (calls.ClientsNotServed, calls.PasswordNeeded)}


class Channel(asyncio.Protocol):
    """A connection to a node; `welcome` has its "node", "role", "protocol", "spec" and "access".

    async with await Channel.open(address, context, "s1") as channel:
        status = await channel.ask("status")
    """

    def __init__(self, where: str) -> None:
        self._where = where
        self._reader = FrameReader(calls.LIMIT)
        self._ids = count(1)
        self._pending: dict[int, tuple[asyncio.Future[Any], Callable[[Any], None] | None]] = {}
        self._transport: asyncio.Transport
        self._lost: Exception | None = None
        self.closed = asyncio.get_running_loop().create_future()
        self.welcome: dict[str, Any] = {}

    @classmethod
    async def open(
        cls,
        address: Address,
        tls: ssl.SSLContext | None,
        node: NodeId | None = None,
        spec: str | None = None,
        *,
        joiner: bool = False,
    ) -> Channel:
        """Connect once, to `node` if one is named. `tls` is from `tls.client_context`.

        `spec` is the hash of the client's module. A `joiner` asks as a node, also without TLS.
        Raises `Unavailable` if another attempt may succeed, and otherwise another `ClientError`.
        If the node asks for a password, that is taken from the environment.
        """
        hello = {"spec": spec, "joiner": joiner}
        try:
            return await cls._open(address, tls, node, hello, None)
        except calls.PasswordNeeded:
            if not (text := os.environ.get(PASSWORD_VARIABLE)):
                raise
        return await cls._open(address, tls, node, hello, Password(text))

    @classmethod
    async def _open(
        cls,
        address: Address,
        tls: ssl.SSLContext | None,
        node: NodeId | None,
        hello: dict[str, Any],
        password: Password | None,
    ) -> Channel:
        where = str(address) if node is None else f"{node} at {address}"
        channel, loop = cls(where), asyncio.get_running_loop()
        try:
            async with asyncio.timeout(HANDSHAKE_SECONDS):
                connect = partial(loop.create_connection, host=address.host, port=address.port)
                if password is None:
                    await connect(lambda: channel, ssl=tls)
                else:
                    _, exchange = await connect(Exchange, ssl=tls)
                    await exchange.prove(password, node or "", channel)
                await channel._greet(tls is not None, node, hello)
        except BaseException as error:
            channel.abort()
            if isinstance(error, OtherPassword):
                raise AccessDenied(str(error)) from None
            if isinstance(error, ssl.SSLCertVerificationError):
                reason = error.verify_message
                raise AccessDenied(f"the certificate of {where} is not trusted: {reason}") from None
            if why := rejection(channel._lost):
                raise AccessDenied(f"{where} rejects this certificate: {why}") from None
            if isinstance(error, Disconnected | ssl.SSLError | ConnectionResetError):
                likely = "it has no TLS, or rejects this certificate" if tls else "it needs TLS"
                raise Unavailable(
                    f"{where} closed the connection in the handshake: it is stopping, or {likely}; "
                    "see its log"
                ) from error
            if isinstance(error, OSError) and not isinstance(error, ClientError):
                raise Unavailable(f"cannot reach {where}: {str(error) or 'no answer'}") from None
            raise
        return channel

    async def _greet(self, tls: bool, node: NodeId | None, hello: dict[str, Any]) -> None:
        if self.closed.done():
            raise Disconnected
        if tls:
            found = certified(self._transport.get_extra_info("peercert"))
            if found is None or node not in (None, found):
                raise AccessDenied(f"{self._where} has the certificate of {found or 'no node'}")
        self._pending[0] = (welcome := asyncio.get_running_loop().create_future()), None
        self._transport.write(calls.encode({"version": calls.VERSION, **hello}))
        self.welcome = await welcome
        if node not in (None, self.welcome.get("node")):
            raise ClientError(f"expected {self._where}, but reached {self.welcome.get('node')}")

    @property
    def usable(self) -> bool:
        """Whether the connection is still open."""
        return not self.closed.done() and not self._transport.is_closing()

    def ask(
        self, operation: str, on_item: Callable[[Any], None] | None = None, /, **arguments: Any
    ) -> asyncio.Future[Any]:
        """Send an operation now; cancelling the future of its result cancels it on the node."""
        if not self.usable:
            raise Unavailable(f"the connection to {self._where} has ended")
        id, result = next(self._ids), asyncio.get_running_loop().create_future()
        self._transport.write(
            calls.encode({"id": id, "operation": operation, "arguments": arguments})
        )
        self._pending[id] = result, on_item

        def forget(_: object) -> None:
            if self._pending.pop(id, None) and not self._transport.is_closing():
                self._transport.write(calls.encode({"id": id}))

        result.add_done_callback(forget)
        return result

    def abort(self) -> None:
        """Close the connection at once."""
        if hasattr(self, "_transport") and not self.closed.done():
            self._transport.abort()

    async def __aenter__(self) -> Channel:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.abort()
        await asyncio.shield(self.closed)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Keep the transport."""
        self._transport = cast(asyncio.Transport, transport)
        with suppress(OSError):
            tune(transport.get_extra_info("socket"))

    def data_received(self, data: bytes) -> None:
        """Hand out the results and items that have arrived."""
        try:
            for kind, body in self._reader.feed(data):
                self._take(calls.decode(kind, body))
        except FrameError as error:
            text = f"{self._where} is not the peer address of a node: it sent {error}"
            self._fail(lambda: ClientError(text))
            self.abort()

    def _take(self, reply: dict[str, Any]) -> None:
        id = reply.get("id", 0)
        result, on_item = self._pending.get(id, (None, None))
        if result is None or result.done():
            return
        if "item" in reply:
            if on_item is not None:
                on_item(reply["item"])
            return
        del self._pending[id]
        if class_ := _CAUSES.get(reply.get("cause", "")):
            result.set_exception(class_(reply.get("message")))
        elif "error" in reply:
            result.set_exception(_ERRORS.get(reply["error"], ClientError)(reply.get("message")))
        else:
            result.set_result(reply.get("result") if id else reply)

    def connection_lost(self, error: Exception | None) -> None:
        """Fail the operations in progress."""
        self._lost = error
        text = f"lost the connection to {self._where}; a request in progress may have taken effect"
        self._fail(lambda: Disconnected(text))
        if not self.closed.done():
            self.closed.set_result(None)

    def _fail(self, error: Callable[[], Exception]) -> None:
        pending, self._pending = self._pending, {}
        for result, _ in pending.values():
            if not result.done():
                result.set_exception(error())
