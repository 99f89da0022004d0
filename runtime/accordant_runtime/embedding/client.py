"""`connect` and `connect_blocking`: clients of a deployed node.

A client connects again whenever it needs to. It never sends a request twice: whether that is safe
depends on the protocol.
"""

import asyncio
import os
import weakref
from collections import deque
from contextlib import suppress
from pathlib import Path
from random import random
from typing import Any, Final, Self

from accordant_runtime.codec import CodecError, Json
from accordant_runtime.contract import Message, Module, NodeId
from accordant_runtime.embedding.blocking import Blocking, BlockingClient
from accordant_runtime.embedding.endpoint import TIMEOUT, Endpoint, Outputs, configuration
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.bridge import Where
from accordant_runtime.host.clients.channel import Channel
from accordant_runtime.host.clients.client_codec import client_codec
from accordant_runtime.host.clients.requests import Requests
from accordant_runtime.host.config import ClusterConfig, ConfigError, TlsFiles
from accordant_runtime.host.network.peers import LONGEST_PAUSE, SHORTEST_PAUSE
from accordant_runtime.host.security.tls import client_context
from accordant_runtime.integers import show
from accordant_runtime.load import ModuleLike, load
from accordant_runtime.module_copies import adopted, translated
from accordant_runtime.payload_boundary import boundary_of
from accordant_runtime.payloads import PayloadError
from accordant_runtime.versions import upgrade_from
from accordant_runtime.wire.calls import ClientError, Disconnected, OutputsMissed, Unavailable

MOST_UNREAD: Final = 100_000
"""An iterator that is so many outputs behind misses the later ones."""


def connect(
    module: ModuleLike,
    node: NodeId,
    cluster: str | Path | ClusterConfig,
    *,
    certificate: str | Path | None = None,
    timeout: float | None = TIMEOUT,
) -> Client:
    """Return a client of a node of the cluster file, for `async with`.

    Under TLS, `certificate` is the name of a client or administrator in the cluster's certificate
    directory, or the path of its `.pem` file. `timeout` bounds the wait for the first connection.
    """
    code = load(module, prefer_imported=True)
    return Client(code, node, configuration(cluster, code), certificate, timeout)


def connect_blocking(
    module: ModuleLike,
    node: NodeId,
    cluster: str | Path | ClusterConfig,
    *,
    certificate: str | Path | None = None,
    timeout: float | None = TIMEOUT,
) -> BlockingClient:
    """Return a connected client with blocking methods, which threads may share; see `connect`."""
    return BlockingClient(connect(module, node, cluster, certificate=certificate, timeout=timeout))


class Client(Endpoint):
    """A client of one node. Its methods raise `ClientError`, `RequestError` and `TimeoutError`."""

    def __init__(
        self,
        module: Module,
        node: NodeId,
        config: ClusterConfig,
        certificate: str | Path | None,
        timeout: float | None,
    ) -> None:
        if node not in config.nodes:
            raise ConfigError(f"no node is called `{node}`; there are: {', '.join(config.nodes)}")
        self.id, self.module = node, module
        self._node, self._timeout = config.nodes[node], timeout
        self._tls = None
        if config.tls is not None and certificate is not None:
            path = Path(certificate)
            if path.suffix == ".pem":
                self._tls = client_context(TlsFiles(config.tls.ca, path.parent), path.stem)
            else:
                self._tls = client_context(config.tls, str(certificate))
        elif config.tls is not None:
            raise ConfigError("the cluster uses TLS: pass `certificate=`, see `accordant certs`")
        elif certificate is not None:
            raise ConfigError("a certificate was given, but the cluster file has no [tls]")
        self._requests = Requests(module, {id: each.role for id, each in config.nodes.items()})
        self._channel: Channel | None = None
        self._connecting = asyncio.Lock()
        self._unreachable = "no answer"
        self.closed = False

    async def __aenter__(self) -> Self:
        self.loop, self.process, self.closed = asyncio.get_running_loop(), os.getpid(), False
        try:
            async with asyncio.timeout(self._timeout):
                await self.channel()
        except TimeoutError:
            raise self._unavailable() from None
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Close the connection and end all iterations, as leaving the `async with` does."""
        self.closed = True
        if self._channel is not None:
            await self._channel.__aexit__()

    @property
    def blocking(self) -> Blocking:
        """The same methods for other threads."""
        return Blocking(self)

    @property
    def connected(self) -> Channel | None:
        """The connection, if there is one."""
        return self._channel if self._channel is not None and self._channel.usable else None

    async def channel(self) -> Channel:
        """Return the connection. If there is none, keep trying until an error is permanent."""
        if (channel := self.connected) is not None:
            return channel
        try:
            async with self._connecting:
                pause = SHORTEST_PAUSE
                while (channel := self.connected) is None:
                    if self.closed:
                        raise Unavailable(f"the client of {self.id} is closed")
                    try:
                        await self._open()
                    except Unavailable as error:
                        self._unreachable = str(error)
                        await asyncio.sleep(pause * (0.5 + random()))
                        pause = min(2 * pause, LONGEST_PAUSE)
                return channel
        except asyncio.CancelledError as error:
            error.add_note(_UNSENT)
            raise

    async def _open(self) -> None:
        channel = await Channel.open(
            self._node.address, self._tls, self.id, self.module.SPEC_SHA256
        )
        module, welcome = self.module, channel.welcome
        same = welcome["spec"] == module.SPEC_SHA256
        if not same and upgrade_from(module, welcome["spec"]) is None:
            await channel.__aexit__()
            raise ClientError(
                f"{self.id} runs {welcome['protocol']} with the hash {welcome['spec']:.12}, but "
                f"the client has {module.PROTOCOL} with {module.SPEC_SHA256:.12}; use the node's "
                "module, or one that was built --from it"
            )
        self._channel = channel
        if self.closed:
            await channel.__aexit__()

    def _unavailable(self) -> Unavailable:
        return Unavailable(f"no connection to {self.id}, and nothing was sent: {self._unreachable}")

    def _late(self, text: str, error: TimeoutError) -> Exception:
        unsent = _UNSENT in getattr(error.__context__, "__notes__", ())
        return self._unavailable() if unsent else TimeoutError(text)

    def outputs(self, *kinds: type, skip_gaps: bool = False) -> RemoteOutputs:
        """Return an iterator over the node's outputs of these classes, or of all, from now on.

        After a lost connection, the iterator raises `OutputsMissed` once, and you can then keep
        iterating. With `skip_gaps`, it continues without raising.
        """
        self._check_loop()
        return RemoteOutputs(self, self._kinds(kinds), kinds[0] if kinds else None, skip_gaps)

    def _checked(self, request: Message) -> Message:
        request = adopted(request, self.module)
        if not self._requests.names_nodes(request):
            return self._requests.check(self.id, self._node.role, request)
        try:  # the node checks it: members may have joined that the client's file lacks
            packed: Message = boundary_of(self.module).pack(request)
        except PayloadError as error:
            raise RequestError(str(error)) from None
        return packed

    async def _request(self, request: Message) -> bool:
        request = self._checked(request)
        return await _Calls(self.module, await self.channel()).request(request)

    async def _call(
        self,
        request: Message,
        kinds: tuple[type, ...],
        where: Where | None,
        insist: bool,
        queue: bool,
    ) -> Any:
        request = self._checked(request)
        calls = _Calls(self.module, await self.channel())
        waiting: dict[str, Json] = {"queue": True} if queue else {"wait_if_ignored": insist}
        if where is None:
            return await calls.call(request, kinds, waiting)
        # A predicate cannot be sent, so the candidates come here.
        stream = _Stream(calls, "candidates", kinds, request=calls.encoded(request), **waiting)
        try:
            while True:
                if where(output := await stream.next()):
                    return output
        finally:
            stream.close()


class _Calls:
    """The operations on one connection, in the version that is spoken on it."""

    def __init__(self, module: Module, channel: Channel) -> None:
        self.channel = channel
        self._module = module
        self._codec = client_codec(module, channel.welcome["spec"])

    async def request(self, request: Message) -> bool:
        """Return whether the node took a packed request."""
        return bool(await self.channel.ask("request", request=self.encoded(request)))

    async def call(
        self, request: Message, kinds: tuple[type, ...], waiting: dict[str, Json]
    ) -> Any:
        """Return the output that answers a packed request, with arguments on how it waits."""
        data = await self.channel.ask(
            "call",
            request=self.encoded(request),
            outputs=self.names(kinds),
            **waiting,
        )
        if (output := self.decoded(data)) is None:
            raise ClientError(f"the client's version cannot represent the answer, {data!r:.200}")
        return output

    def names(self, kinds: tuple[type, ...]) -> list[str]:
        """Return the names of those classes of outputs that the spoken version has."""
        spoken = self._codec.spoken.OUTPUTS
        return [
            name for name, kind in self._module.OUTPUTS.items() if kind in kinds and name in spoken
        ]

    def decoded(self, data: Json) -> Any:
        """Return an output; None if the client's version cannot represent it."""
        return boundary_of(self._module).unpack(self._codec.decode("OUTPUTS", data))

    def encoded(self, request: Message) -> Json:
        """Return a packed request as JSON."""
        try:
            data = self._codec.encode(request)
        except CodecError as error:
            raise RequestError(str(error)) from None
        if data is None:
            node = self.channel.welcome["node"]
            raise RequestError(
                f"the version that {node} runs cannot represent {show(request):.120}"
            )
        return data


_UNSENT: Final = "cancelled while connecting"


class _Stream:
    """The outputs that arrive over one connection."""

    def __init__(
        self, calls: _Calls, operation: str, kinds: tuple[type, ...], **arguments: Json
    ) -> None:
        self.queue: deque[Any] = deque()
        self._decoded = calls.decoded
        self._ready = asyncio.Event()
        self._error: BaseException | None = None
        self._asked = calls.channel.ask(
            operation, self._add, outputs=calls.names(kinds), **arguments
        )
        self._asked.add_done_callback(self._end)

    def _add(self, item: Json) -> None:
        if len(self.queue) >= MOST_UNREAD:
            self._asked.cancel()
        elif item is not None and (output := self._decoded(item)) is not None:
            self.queue.append(output)
            self._ready.set()

    def _end(self, asked: asyncio.Future[Any]) -> None:
        behind = OutputsMissed(f"the iterator was {MOST_UNREAD} outputs behind")
        self._error = behind if asked.cancelled() else asked.exception()
        self._ready.set()

    async def next(self) -> Any:
        """Return the next output; after the last, raise what ended the stream."""
        while not self.queue:
            if self._error is not None:
                raise self._error
            self._ready.clear()
            await self._ready.wait()
        return self.queue.popleft()

    def close(self) -> None:
        """Cancel the subscription; from any thread."""
        with suppress(RuntimeError):  # the loop is closed
            self._asked.get_loop().call_soon_threadsafe(self._asked.cancel)


class RemoteOutputs(Outputs):
    """Observes a deployed node's outputs. It acknowledges none: the node's application does."""

    def __init__(
        self, client: Client, kinds: tuple[type, ...], like: type | None, skip_gaps: bool
    ) -> None:
        self._client, self._kinds, self._like, self._skip = client, kinds, like, skip_gaps
        self._closed = False
        self._stream: _Stream | None = None
        if (channel := client.connected) is not None:
            self._subscribe(channel)

    def _subscribe(self, channel: Channel) -> _Stream:
        self._stream = _Stream(_Calls(self._client.module, channel), "outputs", self._kinds)
        self._unsubscribe = weakref.finalize(self, self._stream.close)
        return self._stream

    async def __anext__(self) -> Any:
        client = self._client
        while not self._closed and not client.closed:
            try:
                stream = self._stream or self._subscribe(await client.channel())
                return translated(await stream.next(), self._like)
            except (Disconnected, OutputsMissed, Unavailable) as error:
                gap = self._stream is not None
                if gap:
                    self._stream = None
                    self._unsubscribe()
                if not (self._skip or self._closed or client.closed):
                    raise OutputsMissed(f"outputs of {client.id} may be missing: {error}") from None
        raise StopAsyncIteration

    def close(self) -> None:
        """End the iteration."""
        self._closed = True
        if self._stream is not None:
            self._unsubscribe()
