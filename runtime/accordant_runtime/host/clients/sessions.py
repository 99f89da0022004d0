"""The node's end of the client protocol (wire/calls.py): who a client is, and what it may do.

Under TLS the certificate decides. Without TLS, a caller on this machine is an administrator, as it
could pose as any peer anyway, and any other caller is a client. If the application has a password,
nobody gets this far without it (host/security/password.py). Clients are served only by a node
that was started with `serve_clients`: their certificates may have been issued for the application.
The application's own operations are open to them in any case.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping
from dataclasses import dataclass
from typing import Any, Final

from accordant_common.errors import AccordantError
from accordant_common.introspection import signature

from accordant_runtime.host.application import HostError, RequestError
from accordant_runtime.host.config import Address
from accordant_runtime.host.security.tls import ADMIN, CLIENT, NODE, holder, is_loopback
from accordant_runtime.versions import upgrade_from
from accordant_runtime.wire import calls
from accordant_runtime.wire.calls import AccessDenied, ClientError, Disconnected, Unavailable
from accordant_runtime.wire.frames import FrameError, FrameReader

MOST_SESSIONS: Final = 512
"""Connections of clients; administrators and nodes are admitted beyond that."""

MOST_OPERATIONS: Final = 10_000
"""Unfinished operations of one connection."""

MOST_UNSENT: Final = 2 * calls.LIMIT
"""A connection is closed when its client has left so many bytes unread."""

_WINDOW: Final = 1024 * 1024


@dataclass(frozen=True, slots=True)
class Operation:
    """`await run(call, **arguments)` gives a JSON result, or raises an `AccordantError`.

    Administrators may ask for every operation; `access` lists who else: `CLIENT`, `NODE`.
    """

    run: Callable[..., Awaitable[Any]]
    access: Collection[str] = ()


@dataclass(frozen=True, slots=True)
class Call:
    """One operation in progress on the `Host`. `name` is in the caller's certificate, if any.

    `spec` is the hash of the caller's module, if that is an earlier version of the node's. `unsent`
    returns how many bytes wait to be sent to the caller.
    """

    host: Any
    access: str
    name: str | None
    push: Callable[[Any], None]
    spec: str | None = None
    unsent: Callable[[], int] = int

    async def drain(self) -> None:
        """Wait until the caller has read most of what was pushed."""
        while self.unsent() > _WINDOW:
            await asyncio.sleep(0.002)


class Sessions:
    """The connections of a host's clients; `added` has the operations of its application."""

    def __init__(
        self, host: Any, operations: Mapping[str, Operation], added: Mapping[str, Operation]
    ) -> None:
        self.host = host
        self.operations, self.added = {**operations, **added}, added
        self.open: set[Session] = set()

    def adopt(self, transport: asyncio.Transport, hello: bytes) -> None:
        """Take over a connection whose first frame was a client's; `FrameError` if malformed."""
        host = self.host
        said = calls.decode(calls.CLIENT, hello)
        version, spec = said.get("version"), said.get("spec")
        if not isinstance(spec, str) or upgrade_from(host.module, spec) is None:
            spec = None
        if transport.get_extra_info("ssl_object") is not None:
            access, name = holder(transport.get_extra_info("peercert"))
        else:
            local = is_loopback(Address(*(transport.get_extra_info("peername") or ("", 0))[:2]))
            access, name = ADMIN if local else NODE if said.get("joiner") else CLIENT, None
        session = Session(self, transport, access or "", name, spec)
        transport.set_protocol(session)
        error: ClientError
        if version != calls.VERSION:
            error = ClientError(f"{host.id} speaks version {calls.VERSION} of the client protocol")
        elif access is None:
            error = AccessDenied("the certificate was not made by `accordant certs`")
        elif access == CLIENT and not (host.options.serve_clients or self.added):
            advice = "use a certificate from `accordant certs admin`"
            if said.get("spec"):  # a client of the protocol; the option grants no administration
                advice = f"start it with --serve-clients (`serve_clients=True`), or {advice}"
            error = calls.ClientsNotServed(f"{host.id} serves administrators only; {advice}")
        elif access == CLIENT and len(self.open) >= MOST_SESSIONS:
            error = Unavailable(f"{host.id} has {MOST_SESSIONS} clients already")
        else:
            self.open.add(session)
            about = {"protocol": host.module.PROTOCOL, "spec": spec or host.module.SPEC_SHA256}
            about["operations"] = list(self.operations)
            session.send({"node": host.id, "role": host.role, "access": access, **about})
            return
        host.statistics.refuse("client")
        host.logger.warning("refused", kind="client", reason=str(error), name=name)
        refusal = {"error": error.code, "message": str(error)}
        if isinstance(error, calls.ClientsNotServed):
            refusal["cause"] = error.cause
        session.send(refusal)
        transport.close()

    async def close(self) -> None:
        """Close all connections, after sending the results that are ready."""
        if not self.open:
            return
        tasks = [task for session in self.open for task in session.tasks.values()]
        if tasks:
            await asyncio.wait(tasks, timeout=0.05)
        sessions = list(self.open)
        for session in sessions:
            session.transport.close()
        if sessions:
            await asyncio.wait([session.closed for session in sessions], timeout=0.5)
        self.abort()
        await asyncio.sleep(0)

    def abort(self) -> None:
        """Close all connections at once."""
        for session in list(self.open):
            session.transport.abort()


class Session(asyncio.Protocol):
    """One client's connection, after its hello."""

    def __init__(
        self,
        sessions: Sessions,
        transport: asyncio.Transport,
        access: str,
        name: str | None,
        spec: str | None,
    ) -> None:
        self._sessions = sessions
        self._access, self._name, self._spec = access, name, spec
        self._reader = FrameReader(calls.LIMIT)
        self.transport = transport
        self.tasks: dict[int, asyncio.Task[None]] = {}
        self.closed = asyncio.get_running_loop().create_future()

    def data_received(self, data: bytes) -> None:
        """Start or cancel the operations that have arrived."""
        try:
            for kind, body in self._reader.feed(data):
                asked = calls.decode(kind, body)
                id = asked.get("id", 0)
                if "operation" not in asked:
                    if id in self.tasks:
                        self.tasks.pop(id).cancel()
                elif id in self.tasks:
                    raise FrameError(f"two operations with the id {id}")
                else:
                    self.tasks[id] = asyncio.create_task(self._run(id, asked))
        except FrameError as error:
            self._drop(str(error))

    def connection_lost(self, error: Exception | None) -> None:
        """Cancel the client's operations. Requests that are queued are still stepped."""
        self._sessions.open.discard(self)
        for task in self.tasks.values():
            task.cancel()
        self.closed.set_result(None)

    def send(self, body: dict[str, Any]) -> None:
        """Send a frame, unless the connection has ended."""
        if self.closed.done() or self.transport.is_closing():
            return
        if self.transport.get_write_buffer_size() > MOST_UNSENT:
            self._drop("it reads too slowly")
        else:
            self.transport.write(calls.encode(body))

    def _drop(self, reason: str) -> None:
        host = self._sessions.host
        host.statistics.refuse("client")
        host.logger.warning("refused", kind="client", reason=reason, name=self._name)
        self.transport.abort()

    async def _run(self, id: int, asked: dict[str, Any]) -> None:
        host = self._sessions.host
        call = Call(
            host,
            self._access,
            self._name,
            lambda item: self.send({"id": id, "item": item}),
            self._spec,
            self.transport.get_write_buffer_size,
        )
        try:
            run, arguments = self._operation(asked["operation"]).run, asked.get("arguments", {})
            try:
                work = run(call, **arguments)
            except TypeError:
                names = ", ".join(list(signature(run).parameters)[1:]) or "no arguments"
                raise ClientError(f"`{asked['operation']}` takes: {names}") from None
            self.send({"id": id, "result": await work})
        except Exception as error:  # no client stops the node
            if not isinstance(error, AccordantError):
                host.logger.error("operation failed", operation=asked["operation"], exc_info=error)
            code = error.code if isinstance(error, ClientError) else ClientError.code
            if isinstance(error, HostError | RequestError):
                code = Disconnected.code if isinstance(error, HostError) else "request"
            self.send({"id": id, "error": code, "message": f"{error!s:.2000}" or repr(error)})
        finally:
            if self.tasks.get(id) is asyncio.current_task():
                del self.tasks[id]

    def _operation(self, name: object) -> Operation:
        operations = self._sessions.operations
        if not isinstance(name, str) or name not in operations:
            raise ClientError(f"no operation {name!r:.80}; there are: {', '.join(operations)}")
        served = self._sessions.host.options.serve_clients or name in self._sessions.added
        allowed = self._access in operations[name].access and (served or self._access != CLIENT)
        if self._access != ADMIN and not allowed:
            raise AccessDenied(f"`{name}` needs a certificate from `accordant certs admin`")
        if len(self.tasks) > MOST_OPERATIONS:
            raise Unavailable(f"more than {MOST_OPERATIONS} operations are in progress")
        return operations[name]
