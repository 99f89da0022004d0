"""The place `raft:CLUSTER_FILE`: a caller of a service that runs on Raft (declared.py).

The calls of one turn of the event loop travel as one command. A command goes to one server, and to
another only if that could not be reached or has answered that it will never execute it.
"""

from __future__ import annotations

import asyncio
import json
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
from accordant_runtime.services.connection import Caller, Connection, ServiceError, State, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import admit
from accordant_runtime.wire.calls import ClientError, Unavailable

PATIENCE: Final = 15.0
"""Seconds for which a node that starts waits for the cluster."""
_SILENCE: Final = Tuning.patience + 1
"""Seconds after which a server that has not even reported a failure is given up."""
_AVOIDED: Final = 10.0
_COMMAND_BYTES: Final = 256 * 1024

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
        self._size, self._closed = 0, False
        self._sending: set[asyncio.Task[None]] = set()

    async def open(self) -> None:
        """Agree on the identity. A change is conditional on the one before, so it can repeat."""
        declaration, end = self._declaration, monotonic() + PATIENCE
        nodes = by_role(declaration.module, declaration.cluster)
        while self.instance is None:
            try:
                found = await self._ask(DESCRIBE, "null")
                stored = found and json.dumps(found["identity"])
                identity, new = admit(declaration, stored, self._caller.instance)
                if new:
                    about = About(identity, nodes)
                    await self._ask(ADOPT, msgspec.json.encode([found, about]).decode())
                else:
                    self.instance = identity.instance
            except Unknown as error:
                if monotonic() > end:
                    raise ServiceError(
                        f"{declaration.name}: the servers in {self._file} are not ready: {error}"
                    ) from None
                await asyncio.sleep(0.1)

    async def call(self, operation: str, arguments: Values) -> object:
        """Run an operation at most once. One that reads the clock goes through the log."""
        declared, codec = self._declaration.operations[operation], self._declaration.codec
        kind = WRITE if declared.changes or declared.clock else READ
        text = json.dumps([operation, [codec.encode(one) for one in arguments]])
        self._size += len(text)
        if kind not in self._queued or self._size > _COMMAND_BYTES:
            self._queued[kind], self._size = [], len(text)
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
            pieces: list[str] = []
            channel = None
            try:
                channel = await self._channel(id)
                async with asyncio.timeout(None if kind == STATE else _SILENCE):
                    self._leader, last = await channel.ask(
                        "service",
                        pieces.append,
                        format=FORMAT.decode(),
                        kind=kind.decode(),
                        data=data,
                    )
            except (ClientError, TimeoutError) as error:
                self._failed[id], reason = monotonic(), f"{id}: {str(error) or 'no answer'}"
                if self.instance is None and not isinstance(error, OSError):
                    if "no operation 'service'" in reason or "administrators only" in reason:
                        reason = f"{id} has no service; start it with --app service:MODULE:{name}"
                    raise ServiceError(f"{name}: {reason}") from None
                if channel is None or isinstance(error, Unavailable):
                    refusals.append(reason)
                    continue
                if isinstance(error, TimeoutError):
                    channel.abort()
                raise Unknown(reason) from None
            reply = json.loads("".join((*pieces, last)))
            if "refused" in reply:
                raise ServiceError(f"{name}: {reply['refused']}")
            return reply["result"]
        with suppress(ConfigError):  # the members may have changed
            self._servers = read_config(self._file).nodes
        raise Unknown("; ".join(refusals))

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
