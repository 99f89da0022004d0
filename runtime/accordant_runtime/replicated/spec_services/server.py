"""The application `service:MODULE:SERVICE`: a server of a spec's service, on a Raft node.

It takes commands from callers (client.py) and passes them to the log (log/service.py).

The service's clock is the leader's unslewed clock plus an offset, which is fixed for its term. A
new leader first applies all earlier entries, and continues from the last one's time as of the
moment when it applied that entry. That moment is after the time was read, so the clock never runs
faster than a server's, however the servers' clocks are set. It falls behind by the delay between
those two moments, which includes any time for which the new leader was down.
"""

import asyncio
import json
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final, cast

import msgspec

from accordant_runtime.calls import services
from accordant_runtime.codec import Json
from accordant_runtime.contract import NANOSECONDS, Module
from accordant_runtime.host.application import Node
from accordant_runtime.host.clients import sessions
from accordant_runtime.host.config import ConfigError
from accordant_runtime.host.security.tls import CLIENT
from accordant_runtime.host.timing.suspension import unslewed_ns
from accordant_runtime.load import LoadError, load
from accordant_runtime.replicated import errors
from accordant_runtime.replicated.log.batch import Arguments, Header
from accordant_runtime.replicated.log.members import learners, voters
from accordant_runtime.replicated.log.service import Service
from accordant_runtime.replicated.spec_services.commands import (
    REQUESTS,
    Adopt,
    Request,
    Upgrade,
    decode_request,
)
from accordant_runtime.replicated.spec_services.service_machine import Machine
from accordant_runtime.replicated.spec_services.snapshots import Snapshots
from accordant_runtime.replicated.tuning import Tuning
from accordant_runtime.replicated.user_objects.object_service import Call
from accordant_runtime.versions import upgrades
from accordant_runtime.wire.calls import ClientError, Disconnected, Unavailable

LOG_VARIABLE: Final = "ACCORDANT_SERVICE_LOG_BYTES"
_VERSIONS: Final = b"V"
"""A message: the hashes of the modules that a server has, and the `_step`s that it can take."""
_TICK: Final = 0.5
_SPARE: Final = 200
"""A command must parse with so much more nesting, or it might exhaust the replicas' stacks."""
_PIECE: Final = 1024 * 1024


def factory(text: str) -> Callable[[], Server]:
    """Return what makes the application `service:MODULE[,MODULE…]:SERVICE`; `ConfigError`."""
    paths, _, name = text.removeprefix("service:").rpartition(":")
    try:
        modules = [load(path) for path in paths.split(",")]
    except LoadError as error:
        raise ConfigError(str(error)) from None
    for module in modules:
        if name not in services(module):
            known = ", ".join(services(module)) or "none"
            raise ConfigError(f"{module.PROTOCOL} has no service `{name}`; there are: {known}")
    tuning = Tuning()
    if log_bytes := os.environ.get(LOG_VARIABLE):
        if not (log_bytes.isascii() and log_bytes.isdigit()):
            raise ConfigError(f"{LOG_VARIABLE} is {log_bytes!r}, and should be a number of bytes")
        tuning = replace(tuning, log_bytes=int(log_bytes))
    return partial(Server, {module.SPEC_SHA256: module for module in modules}, name, tuning)


def _step(old: str, new: str, digest: str) -> str:
    """Return the name of an upgrade that changes the service."""
    return f"{old} {new} {digest}"


class Server(Service[Machine]):
    """One replica of the service `name`. `modules` are its versions, by their hashes."""

    title = "a service"
    metrics = "accordant_service"

    def __init__(self, modules: Mapping[str, Module], name: str, options: Tuning) -> None:
        super().__init__(options, Snapshots(modules, name))
        self.operations = {"service": sessions.Operation(self._serve, (CLIENT,))}
        self._name = name
        steps = (
            _step(old, new, upgrade.digest)
            for new, module in modules.items()
            for old, upgrade in upgrades(module).items()
            if name in upgrade.changed_services
        )
        self._versions = {"": [*modules, *steps]}  # by server; "" is this one
        self._last = 0, unslewed_ns()  # the service's time, and when it was applied here
        self._term: object = None
        self._offset = 0
        self._running = self._alone = ""  # the versions that were logged last

    async def start(self, node: Node) -> None:
        """Begin; `ConfigError` unless the protocol is Raft."""
        await super().start(node)
        self._ticking: asyncio.Handle = self.loop.call_soon(self._tick)

    async def stop(self) -> None:
        """End."""
        if not self._stopping:
            self._ticking.cancel()
            await super().stop()

    async def _serve(self, call: sessions.Call, format: str, kind: str, data: str) -> Json:
        """Return the leader, and the end of a command's reply; what comes before it is pushed.

        `Unavailable` promises that the command will never be executed.
        """
        if (class_ := REQUESTS.get((format.encode(), kind.encode()))) is None:
            raise ClientError(f"{self.node.id} runs another version of Accordant")
        if self._stopping or (class_.logged and self.disk.full):
            raise Unavailable("it is stopping" if self._stopping else "a server's disk is full")
        json.loads(f"{'[' * _SPARE}{data}{']' * _SPARE}")
        if class_ in (Adopt, Upgrade):
            self._check_version(cast(Adopt | Upgrade, decode_request(class_, data)))
        reply = await self._execute(class_, data)
        last = max(len(reply) - 1, 0) // _PIECE * _PIECE
        for start in range(0, last, _PIECE):
            call.push(reply[start : start + _PIECE].decode())
            await call.drain()
        return self._leader(), reply[last:].decode()

    async def _execute(self, class_: type[Request], data: str) -> bytes:
        """Return the reply to a request. Raises `Unavailable` and `Disconnected`."""
        done: asyncio.Future[bytes | Exception] = self.loop.create_future()
        turn = Call(
            [class_.format, class_.kind, os.urandom(16), data.encode()],
            class_.logged,
            lambda reply: None if done.done() else done.set_result(reply),
        )
        turn.deadline = self.loop.time() + self.options.patience
        self._take([(turn, turn)])
        reply = await done
        if isinstance(reply, Exception):
            unsent = isinstance(reply, errors.Unavailable)
            raise (Unavailable if unsent else Disconnected)(str(reply))
        return reply

    def _check_version(self, request: Adopt | Upgrade) -> None:
        """Keep a version out of the log if it would stop this server, or a running cluster."""
        before, identity = request.expected, request.new.identity
        name, spec = identity.service, identity.versions[-1]
        needed = spec
        if isinstance(request, Upgrade):
            needed = _step(request.expected.identity.versions[-1], spec, request.digest)
        advice = f"--app service:{'OLD,' if before else ''}MODULE:{name}, with the caller's MODULE"
        if name != self._name or needed not in self._versions[""]:
            raise ClientError(
                f"{self.node.id} serves {self._name} of another spec or version; start each server "
                f"with {advice}"
            )
        is_upgrade = before is not None and before.identity.versions[-1] != spec
        others = {*voters(self.node), *learners(self.node)} - {self.node.id} if is_upgrade else ()
        if lacking := sorted(id for id in others if needed not in self._versions.get(id, ())):
            raise Unavailable(f"the upgrade waits for {', '.join(lacking)} to run with {advice}")

    def _tick(self) -> None:
        self._ticking = self.loop.call_later(_TICK, self._tick)
        for peer in self.node.peers:
            self.send(peer, _VERSIONS + json.dumps(self._versions[""]).encode())
        about = self.machine.about
        *earlier, version = about.identity.versions if about else ("",)
        if version != self._running:
            self._running = version
            event = "service upgraded" if earlier else "service running"
            self.node.logger.info(event, service=self._name, version=version[:12])
        if self.machine.adopted > cast(Any, self.node.code).base:
            self.replica.relieve()  # after this snapshot, the earlier module is not needed
        elif earlier and version != self._alone and self.machine.previous_nodes is None:
            self._alone = version
            self.node.logger.info("old module no longer needed", version=earlier[-1][:12])

    def received(self, peer: str, body: bytes) -> None:
        """Take bytes of another node; raises `ValueError`."""
        if body[:1] == _VERSIONS:
            self._versions[peer] = msgspec.json.decode(body[1:], type=list[str])
        else:
            super().received(peer, body)

    def _changed(self) -> None:
        if self.machine.time != self._last[0]:
            self._last = self.machine.time, unslewed_ns()

    def _submit(self, header: Header, body: bytes) -> bool:
        code: Any = self.node.code
        if code.term != self._term:
            established = code.entry_term.get(code.committed) == code.term
            if not established or self.machine.index < code.committed:
                return False
            self._term, self._offset = code.term, self._last[0] * NANOSECONDS - self._last[1]
        return super()._submit(header, body)

    def _time(self) -> int:
        return (unslewed_ns() + self._offset) // NANOSECONDS

    def pack_replies(self, replies: Sequence[bytes]) -> bytes:
        """Encode replies for another node."""
        return msgspec.msgpack.encode(replies)

    def read_replies(self, body: bytes) -> list[bytes]:
        """Decode replies."""
        return msgspec.msgpack.decode(body, type=list[bytes])

    def read_reads(self, body: bytes) -> list[Arguments]:
        """Decode reads. The machine refuses those that would change something."""
        commands = msgspec.msgpack.decode(body, type=list[tuple[bytes, bytes, bytes, bytes]])
        return [list(command) for command in commands]
