"""The place `raft:CLUSTER_FILE`: a caller of a service that runs on Raft (server.py).

The calls of one turn of the event loop travel as one command. A command goes to one server, and to
another only if that could not be reached or has answered that it will never execute it.

A restore replaces all servers, and so ends all connections. Before the first call on a connection,
the caller therefore reads the index of the log. That read is linearizable, so it shows an index
below one that was seen before the read began only if the log has gone back.
"""

import asyncio
import json
from collections import Counter
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress
from pathlib import Path
from time import monotonic
from typing import Final

from accordant_runtime.calls import Values
from accordant_runtime.codec import CodecError, Json
from accordant_runtime.contract import NodeId, Role, clock_skew
from accordant_runtime.host.clients.channel import Channel
from accordant_runtime.host.config import ConfigError, TlsFiles, read_config
from accordant_runtime.host.security.tls import client_context
from accordant_runtime.replicated.spec_services import commands
from accordant_runtime.replicated.spec_services.commands import About, Outcome, Request
from accordant_runtime.replicated.spec_services.rows import decoded
from accordant_runtime.replicated.spec_services.service_machine import OTHER_STATE, RECORD
from accordant_runtime.replicated.tuning import Tuning
from accordant_runtime.roster import by_role
from accordant_runtime.services.connection import (
    BrokenPlace,
    Caller,
    CallTooLarge,
    Connection,
    ServiceError,
    State,
    Unknown,
    Unreachable,
)
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import Identity, admit
from accordant_runtime.services.snapshots import Reading
from accordant_runtime.services.spellings.compared import Compared, Spellings, Typed
from accordant_runtime.versions import upgrade_from
from accordant_runtime.wire.calls import LIMIT, ClientError, ClientsNotServed, Unavailable

PATIENCE: Final = 15.0
"""Seconds for which a node that starts waits for the cluster."""
_SILENCE: Final = Tuning.patience + 1
"""Seconds after which a server that has not even reported a failure is given up."""
_AVOIDED: Final = 10.0
_COMMAND_BYTES: Final = 256 * 1024
LARGEST_CALL = LIMIT - 1024
"""The bytes that a frame of the client protocol has left for a call."""

type _Queued = list[tuple[Json, asyncio.Future[Outcome | Exception]]]
type _Kind = type[commands.Read | commands.Write]


async def connect(declaration: Declaration, place: str, caller: Caller) -> Connection:
    """Open the service, and create or upgrade its state if necessary. Raises `ServiceError`."""
    if clock_skew(declaration.module) and any(one.clock for one in declaration.operations.values()):
        raise ServiceError(
            f"{declaration.name} reads `now`, which on Raft can fall behind by more than the "
            "spec's `skew`; run it on PostgreSQL or SQLite, or pass it the caller's `now`"
        )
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


async def read(reading: Reading, place: str) -> Role:
    """Return the state of a cluster by reads alone. Raises `ServiceError` and `Unknown`."""
    try:
        client = _Client(reading.provisional, place, Caller("reader", None, reading.directory))
    except ConfigError as error:
        raise ServiceError(f"{reading.provisional.name}: {error}") from None
    try:
        return await client.read(reading)
    finally:
        await client.close()


def servers_of(place: str, directory: Path) -> list[str]:
    """Return the addresses in the cluster file of a URL, in order. Raises `ServiceError`."""
    try:
        config = read_config(directory / place.removeprefix("raft:").partition("?certificate=")[0])
    except ConfigError as error:
        raise ServiceError(str(error)) from None
    return sorted(str(node.address) for node in config.nodes.values())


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
        self._queued: dict[_Kind, _Queued] = {}
        self._sizes = Counter[_Kind]()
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
                # This compares the marks.
                await self._ask(self._calls(commands.Read, []), commands.Outcomes)
                return
            except Unknown as error:
                if monotonic() > end or not self._caller.is_patient:
                    raise Unreachable(
                        f"{self._declaration.name}: the servers in {self._file} are not ready: "
                        f"{error}"
                    ) from None
                await asyncio.sleep(0.1)

    async def _admit(self) -> None:
        """Take the stored instance, or propose the identity that this caller needs."""
        declaration = self._declaration
        found = await self._about(commands.Describe())
        stored = None if found is None else found.identity.text
        identity, is_new = admit(declaration, stored, self._caller.instance)
        if not is_new:
            self.instance = identity.instance
            if identity != identity.migrated():
                await self.update_identity(Identity.migrated)
            return
        about = About(identity.migrated(), by_role(declaration.module, declaration.cluster))
        upgrade = None
        if found is not None and found.identity.versions != identity.versions:
            upgrade = upgrade_from(declaration.module, found.identity.versions[-1])
        if found and upgrade and declaration.name in upgrade.changed_services:
            await self._about(commands.Upgrade(found, about, upgrade.digest))
        else:
            await self._about(commands.Adopt(found, about))

    async def _about(self, request: Request) -> About | None:
        return (await self._ask(request, commands.Described)).about

    async def update_identity(self, change: Callable[[Identity], Identity]) -> None:
        """Replace the identity through the log, unless another caller has changed it meanwhile."""
        found = await self._about(commands.Describe())
        while True:
            admit(self._declaration, None if found is None else found.identity.text, self.instance)
            assert found is not None  # or it would not have been admitted
            if (changed := change(found.identity)) == found.identity:
                return
            found = await self._about(commands.Adopt(found, About(changed, found.nodes)))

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
        kind = commands.Write if declared.changes or declared.clock else commands.Read
        call = [operation, [codec.encode(one) for one in arguments]]
        text = json.dumps(call)
        self._check_size(text)
        self._sizes[kind] += len(text)
        if kind not in self._queued or self._sizes[kind] > _COMMAND_BYTES:
            self._queued[kind] = []
            self._sizes[kind] = len(text)
            task = asyncio.create_task(self._send(kind, self._queued[kind]))
            self._sending.add(task)
            task.add_done_callback(self._sending.discard)
        answer = asyncio.get_running_loop().create_future()
        self._queued[kind].append((call, answer))
        match await answer:
            case commands.Returned(result):
                return None if declared.result is None else codec.decode(declared.result, result)
            case commands.Refused(reason):
                raise ServiceError(f"{self._declaration.name}: {reason}")
            case commands.Failed(reason):
                raise Unknown(reason)
            case error:
                raise error

    async def _send(self, kind: _Kind, queued: _Queued) -> None:
        if self._queued.get(kind) is queued:
            del self._queued[kind]
        outcomes: Sequence[Outcome | Exception]
        outcomes = [commands.Failed("the connection was closed") for _ in queued]
        try:
            request = self._calls(kind, [call for call, _ in queued])
            outcomes = (await self._ask(request, commands.Outcomes)).outcomes
        except (Unknown, ServiceError) as error:
            outcomes = [type(error)(str(error)) for _ in queued]
        finally:
            for (_, answer), outcome in zip(queued, outcomes, strict=True):
                if not answer.done():
                    answer.set_result(outcome)

    def _calls[Calls: commands.Calls](self, kind: type[Calls], calls: list[Json]) -> Calls:
        spec = self._declaration.module.SPEC_SHA256
        return kind(spec, self.instance, self._caller.keep_outputs, calls)

    async def _ask[Answer: commands.Answer](
        self, request: Request, expected: type[Answer]
    ) -> Answer:
        """Return the answer to a request, which is executed at most once."""
        uses_state = isinstance(request, commands.Calls)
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
                if "service" not in channel.welcome.get("operations", ()):
                    raise ClientsNotServed("it has no service")
                if uses_state and self._compared.get(id) is not channel:
                    await self._compare_marks(channel)
                    self._compared[id] = channel
                sent = True
                restores = self._restores
                reply = await self._exchange(channel, request)
            except (ClientError, TimeoutError) as error:
                self._failed[id], reason = monotonic(), f"{id}: {str(error) or 'no answer'}"
                if self.instance is None and not isinstance(error, OSError):
                    if isinstance(error, ClientsNotServed):
                        reason = f"{id} has no service; start it with --app service:MODULE:{name}"
                    raise ServiceError(f"{name}: {reason}") from None
                if channel is not None and isinstance(error, TimeoutError):
                    channel.abort()
                if not sent or isinstance(error, Unavailable):
                    refusals.append(reason)
                    continue
                raise Unknown(reason) from None
            if isinstance(reply.answer, commands.Refused):
                refusal = BrokenPlace if reply.answer.reason == OTHER_STATE else ServiceError
                raise refusal(f"{name}: {reply.answer.reason}")
            if uses_state and restores == self._restores:
                self._index = max(self._index, reply.index or 0)
            assert isinstance(reply.answer, expected)
            return reply.answer
        with suppress(ConfigError):  # the members may have changed
            self._servers = read_config(self._file).nodes
        raise Unknown("; ".join(refusals))

    async def _exchange(self, channel: Channel, request: Request) -> commands.Reply:
        """Return one server's reply to a command. Raises `ClientError` and `TimeoutError`."""
        pieces: list[str] = []
        async with asyncio.timeout(None if isinstance(request, commands.ReadState) else _SILENCE):
            self._leader, last = await channel.ask(
                "service",
                pieces.append,
                format=request.format.decode(),
                kind=request.kind.decode(),
                data=commands.encode_request(request),
            )
        try:
            return commands.decode_reply("".join((*pieces, last)))
        except commands.UnknownTag as error:
            raise ClientError(str(error)) from None

    async def _compare_marks(self, channel: Channel) -> None:
        """Tell the caller if the log has gone back."""
        before = self._index
        restores = self._restores
        reply = await self._exchange(channel, commands.Describe())
        about = reply.answer.about if isinstance(reply.answer, commands.Described) else None
        index = reply.index
        is_same_state = about is not None and about.identity.instance == self.instance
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

    async def read(self, reading: Reading) -> Role:
        """Read the whole state in place of `open`, without proposing an identity."""
        about = await self._about(commands.Describe())
        stored = about.identity.text if about else None
        self._declaration, identity = reading.declared(stored, about.nodes if about else None)
        self.instance = identity.instance
        try:
            return (await self.state()).code
        except CodecError:
            raise Unknown(f"{identity.service} was upgraded while it was read") from None

    async def register(self, offers: Spellings, *, are_stored: bool) -> Spellings:
        """Offer spellings, and return their entries; see spellings/of_service.py."""
        request = commands.Register(self.instance, offers, are_stored)
        match (await self._ask(request, commands.Outcomes)).outcomes:
            case [commands.Returned(entries)]:
                return dict(entries)
        raise Unknown("its server did not register the spellings")

    async def stored_values(self, compared: Compared) -> AsyncIterator[list[Typed]]:
        """Yield the keys and values that can contain some types."""
        yield compared.held_by((await self.state()).code)

    async def state(self) -> State:
        """Read the whole state, which keeps a server busy for a time in proportion to it."""
        declaration = self._declaration
        whole = await self._ask(self._calls(commands.ReadState, []), commands.WholeState)
        rows, kept = whole.rows, whole.outputs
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
