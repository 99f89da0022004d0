"""The place `raft:CLUSTER_FILE`: a caller of a service that runs on Raft (declared.py).

The calls of one turn of the event loop travel as one command. A command goes to one server, and to
another only if that could not be reached or has answered that it will never execute it.

A restore replaces all servers, and so ends all connections. Before the first call on a connection,
the caller therefore reads the index of the log. That read is linearizable, so it shows an index
below one that was seen before the read began only if the log has gone back.
"""

from __future__ import annotations

import asyncio
import json
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from time import monotonic
from typing import Any, Final, TypeAlias

import msgspec

from accordant_runtime.calls import Values
from accordant_runtime.codec import CodecError, Json
from accordant_runtime.contract import NodeId
from accordant_runtime.host.channel import Channel
from accordant_runtime.host.config import ConfigError, TlsFiles, read_config
from accordant_runtime.host.tls import client_context
from accordant_runtime.replicated.declared_machine import (
    ADOPT,
    DESCRIBE,
    FORMAT,
    READ,
    RECORD,
    STATE,
    WRITE,
    About,
    decoded,
)
from accordant_runtime.replicated.tuning import Tuning
from accordant_runtime.roster import by_role
from accordant_runtime.services.connection import (
    Caller,
    CallTooLarge,
    Connection,
    ServiceError,
    State,
    Unknown,
)
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import Identity, admit
from accordant_runtime.wire.calls import LIMIT, ClientError, Unavailable

PATIENCE: Final = 15.0
"""Seconds for which a node that starts waits for the cluster."""
_SILENCE: Final = Tuning.patience + 1
"""Seconds after which a server that has not even reported a failure is given up."""
_AVOIDED: Final = 10.0
_COMMAND_BYTES: Final = 256 * 1024
LARGEST_CALL = LIMIT - 1024
"""The bytes that a frame of the client protocol has left for a call."""

_Queued: TypeAlias = list[tuple[str, asyncio.Future[Json]]]


async def connect(declaration: Declaration, place: str, caller: Caller) -> Connection:
    """Open the service, and create or upgrade its state if necessary. Raises `ServiceError`."""
    try:
        client = _Client(declaration, place, caller)
    except ConfigError as error:
        raise ServiceError(f"{declaration.name}: {error}") from None
    try:
        await client.open()
    except BaseException:
        await client.close()
        raise
    return client


class _Client:
    def __init__(self, declaration: Declaration, place: str, caller: Caller) -> None:
        self._declaration, self._caller = declaration, caller
        file, _, certificate = place.removeprefix("raft:").partition("?certificate=")
        self._file = caller.directory / file
        config = read_config(self._file)
        self._servers, self._tls = config.nodes, None
        if config.tls is not None and certificate.endswith(".pem"):
            path: Path = caller.directory / certificate
            self._tls = client_context(TlsFiles(config.tls.ca, path.parent), path.stem)
        elif config.tls is not None:
            self._tls = client_context(config.tls, certificate or "client")
        elif certificate:
            raise ConfigError(f"a certificate was given, but {self._file} has no [tls]")
        self.instance: str | None = None
        self._leader: NodeId | None = None
        self._failed: dict[NodeId, float] = {}
        self._channels: dict[NodeId, asyncio.Task[Channel]] = {}
        self._queued: dict[bytes, _Queued] = {}
        self._sizes = Counter[bytes]()
        self._closed = False
        self._index = int(caller.seen) if caller.seen and caller.seen.isdecimal() else 0
        self._restores = 0  # how many have been noticed
        self._stopped: str | None = None  # why `went_back` has refused to go on
        self._compared: dict[NodeId, Channel] = {}
        self._sending: set[asyncio.Task[None]] = set()

    @property
    def seen(self) -> str | None:
        """The highest index of the log that a reply has shown."""
        return str(self._index) if self._index else None

    async def open(self) -> None:
        """Agree on the identity. A change is conditional on the one before, so it can repeat."""
        end = monotonic() + PATIENCE
        while True:
            try:
                while self.instance is None:
                    await self._admit()
                await self._ask(READ, self._command(""))  # which compares the marks
                return
            except Unknown as error:
                if monotonic() > end:
                    raise ServiceError(
                        f"{self._declaration.name}: the servers in {self._file} are not ready: "
                        f"{error}"
                    ) from None
                await asyncio.sleep(0.1)

    async def _admit(self) -> None:
        """Take the stored instance, or propose the identity that this caller needs."""
        declaration = self._declaration
        found = await self._ask(DESCRIBE, "null")
        stored = found and json.dumps(found["identity"])
        identity, is_new = admit(declaration, stored, self._caller.instance)
        if is_new:
            about = About(identity, by_role(declaration.module, declaration.cluster))
            await self._ask(ADOPT, msgspec.json.encode([found, about]).decode())
        else:
            self.instance = identity.instance

    async def update_identity(self, change: Callable[[Identity], Identity]) -> None:
        """Replace the identity through the log, unless another caller has changed it meanwhile."""
        found = await self._ask(DESCRIBE, "null")
        while True:
            admit(self._declaration, found and json.dumps(found["identity"]), self.instance)
            about = msgspec.convert(found, About)
            if (changed := change(about.identity)) == about.identity:
                return
            both = msgspec.json.encode([found, About(changed, about.nodes)])
            found = await self._ask(ADOPT, both.decode())

    def check_size(self, value: object) -> None:
        """Raise `CallTooLarge` if no call can have this value."""
        self._check_size(json.dumps(self._declaration.codec.encode(value)))

    def _check_size(self, text: str) -> None:
        # A command is a string within JSON, which at most doubles its length.
        if 2 * len(text) > LARGEST_CALL and (size := len(json.dumps(text))) > LARGEST_CALL:
            raise CallTooLarge(
                f"{self._declaration.name} runs on Raft, where a call has at most {LARGEST_CALL} "
                f"bytes as JSON, and this needs {size}; store large values in a bucket, and pass "
                "their keys"
            )

    async def call(self, operation: str, arguments: Values) -> object:
        """Run an operation at most once. One that reads the clock goes through the log."""
        declared, codec = self._declaration.operations[operation], self._declaration.codec
        kind = WRITE if declared.changes or declared.clock else READ
        text = json.dumps([operation, [codec.encode(one) for one in arguments]])
        self._check_size(text)
        self._sizes[kind] += len(text)
        if kind not in self._queued or self._sizes[kind] > _COMMAND_BYTES:
            self._queued[kind] = []
            self._sizes[kind] = len(text)
            task = asyncio.create_task(self._send(kind, self._queued[kind]))
            self._sending.add(task)
            task.add_done_callback(self._sending.discard)
        answer = asyncio.get_running_loop().create_future()
        self._queued[kind].append((text, answer))
        match await answer:
            case [result]:
                return None if declared.result is None else codec.decode(declared.result, result)
            case {"refused": reason}:
                raise ServiceError(f"{self._declaration.name}: {reason}")
            case failure:
                raise Unknown(failure) if isinstance(failure, str) else failure

    async def _send(self, kind: bytes, queued: _Queued) -> None:
        if self._queued.get(kind) is queued:
            del self._queued[kind]
        replies: list[Any] = ["the connection was closed"] * len(queued)
        try:
            replies = await self._ask(kind, self._command(",".join(text for text, _ in queued)))
        except (Unknown, ServiceError) as error:
            replies = [type(error)(str(error)) for _ in queued]
        finally:
            for (_, answer), reply in zip(queued, replies, strict=True):
                if not answer.done():
                    answer.set_result(reply)

    def _command(self, calls: str) -> str:
        head = self._declaration.module.SPEC_SHA256, self.instance, self._caller.keep_outputs
        return f"{json.dumps(head)[:-1]},[{calls}]]"

    async def _ask(self, kind: bytes, data: str) -> Json:
        """Return the result of a command, which is executed at most once."""
        name, since = self._declaration.name, monotonic() - _AVOIDED
        refusals: list[str] = []
        for id in sorted(
            self._servers,
            key=lambda id: (max(self._failed.get(id, since), since), id != self._leader),
        ):
            channel = None
            sent = False
            try:
                channel = await self._channel(id)
                if kind in (READ, WRITE, STATE) and self._compared.get(id) is not channel:
                    await self._compare_marks(channel)
                    self._compared[id] = channel
                sent = True
                restores = self._restores
                reply = await self._exchange(channel, kind, data)
            except (ClientError, TimeoutError) as error:
                self._failed[id], reason = monotonic(), f"{id}: {str(error) or 'no answer'}"
                if self.instance is None and not isinstance(error, OSError):
                    if "no operation 'service'" in reason or "administrators only" in reason:
                        reason = f"{id} has no service; start it with --app service:MODULE:{name}"
                    raise ServiceError(f"{name}: {reason}") from None
                if channel is not None and isinstance(error, TimeoutError):
                    channel.abort()
                if not sent or isinstance(error, Unavailable):
                    refusals.append(reason)
                    continue
                raise Unknown(reason) from None
            if "refused" in reply:
                raise ServiceError(f"{name}: {reply['refused']}")
            if kind in (READ, WRITE, STATE) and restores == self._restores:
                self._index = max(self._index, reply.get("index", 0))
            return reply["result"]
        with suppress(ConfigError):  # the members may have changed
            self._servers = read_config(self._file).nodes
        raise Unknown("; ".join(refusals))

    async def _exchange(self, channel: Channel, kind: bytes, data: str) -> Json:
        """Return one server's reply to a command. Raises `ClientError` and `TimeoutError`."""
        pieces: list[str] = []
        async with asyncio.timeout(None if kind == STATE else _SILENCE):
            self._leader, last = await channel.ask(
                "service", pieces.append, format=FORMAT.decode(), kind=kind.decode(), data=data
            )
        return json.loads("".join((*pieces, last)))

    async def _compare_marks(self, channel: Channel) -> None:
        """Tell the caller if the log has gone back. Servers of earlier releases show no index."""
        before = self._index
        restores = self._restores
        reply = await self._exchange(channel, DESCRIBE, "null")
        about = reply.get("result")
        index = reply.get("index", before)
        is_same_state = about is not None and about["identity"]["instance"] == self.instance
        is_news = self._stopped is None and restores == self._restores
        if is_same_state and index < before and is_news:
            try:
                self._caller.went_back(f"its log ends at entry {index}, and had reached {before}")
            except ServiceError as error:
                self._stopped = str(error)
            else:
                self._index = index
                self._restores += 1
        if self._stopped is not None:
            raise ServiceError(self._stopped)

    async def _channel(self, id: NodeId) -> Channel:
        task = self._channels.get(id)
        if task is None or (task.done() and (task.exception() or not task.result().usable)):
            if self._closed or id not in self._servers:
                raise Unavailable("the connection was closed")
            opening = Channel.open(self._servers[id].address, self._tls, id)
            task = self._channels[id] = asyncio.create_task(opening)
        return await asyncio.shield(task)

    async def state(self) -> State:
        """Read the whole state, which keeps a server busy for a time in proportion to it."""
        declaration = self._declaration
        rows, kept = await self._ask(STATE, self._command(""))
        writes = [decoded(declaration, *row) for row in rows if row[0] in declaration.variables]
        outputs, records = None, [one[RECORD] for one in kept if RECORD in one]
        kept = [one for one in kept if RECORD not in one]
        with suppress(CodecError):  # another version's outputs need not fit this one
            outputs = [
                declaration.codec.decode_message(declaration.module.OUTPUTS, o) for o in kept
            ]
        return State(declaration.code(writes), outputs, records)

    async def close(self) -> None:
        """Close the connections; open calls are unknown."""
        self._closed, opened = True, list(self._channels.values())
        self._channels.clear()
        for task in opened:
            task.cancel()
        for channel in await asyncio.gather(*opened, return_exceptions=True):
            if isinstance(channel, Channel):
                await channel.__aexit__()
