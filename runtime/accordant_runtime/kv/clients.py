"""The clients of a node: where they come in, and whose turn it is.

What a turn asks of the keys goes to whoever serves them (`take`); nothing here knows of the log.
"""

import asyncio
import socket
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from prometheus_client import Gauge

from accordant_runtime.host.application import Node
from accordant_runtime.host.config import ConfigError, parse_address
from accordant_runtime.kv.connection import Connection
from accordant_runtime.kv.descriptors import clients_for
from accordant_runtime.kv.local import Client
from accordant_runtime.kv.options import Options, settings
from accordant_runtime.kv.session import Turn
from accordant_runtime.replicated.log.disk_space import Disk

_KEEPALIVE: Final = 300
"""Seconds after which the system asks whether a silent client is still there, as Redis has it."""


class Clients:
    """All clients of a node, and what a connection asks of the service (`connection.Service`).

    `take` is given the turns of one turn of the loop, and `tell` says what INFO tells.
    """

    def __init__(
        self,
        node: Node,
        loop: asyncio.AbstractEventLoop,
        options: Options,
        take: Callable[[Sequence[tuple[Connection, Turn]]], None],
        tell: Callable[[Sequence[str]], bytes],
        disk: Disk,
    ) -> None:
        self.loop = loop
        self.options = options
        self.connections: dict[int, Connection] = {}
        self.accepted = 0  # clients so far; the last has this number
        self.executed = 0
        self._node = node
        self._take = take
        self._tell = tell
        self.disk = disk
        self._ready: list[Connection] = []
        self._scheduled = False
        self._stopping = False
        self._server: asyncio.Server | None = None
        self._count = Gauge(
            "accordant_kv_clients",
            "Clients that are connected to the key-value store.",
            registry=node.registry,
        )

    async def listen(self, clients_address: str) -> None:
        """Let clients in there; `ConfigError` if that is not possible."""
        wanted = self.options.most_clients
        self.options = replace(self.options, most_clients=clients_for(wanted))
        if self.options.most_clients < wanted:
            self._node.logger.warning(
                "fewer clients than usual, for want of open files; raise the limit (ulimit -n)",
                most_clients=self.options.most_clients,
                usual=wanted,
            )
        address = parse_address(clients_address, "clients")
        try:
            self._server = await self.loop.create_server(
                lambda: Connection(self),
                address.host,
                address.port,
                ssl=self._node.client_tls,
                # Who comes in the same turn of the loop has a file before anybody is told to go.
                backlog=min(1024, 1 + self.options.most_clients // 8),
            )
        except OSError as error:
            raise ConfigError(f"cannot listen at {address} for clients: {error}") from None
        for listener in self._server.sockets:
            # What clients connect to inherits it: one that vanishes without a word does not stay.
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            if hasattr(socket, "TCP_KEEPIDLE"):
                listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, _KEEPALIVE)
        self._node.logger.info("serves clients", address=str(replace(address, port=self.port)))

    @property
    def port(self) -> int:
        """The port on which it listens for clients."""
        assert self._server is not None
        port: int = self._server.sockets[0].getsockname()[1]
        return port

    async def stop(self) -> None:
        """Close all clients."""
        self._stopping = True
        if self._server is not None:
            self._server.close()
        for connection in list(self.connections.values()):
            connection.abort()
        if self._server is not None:
            await self._server.wait_closed()

    # --- what connections ask ------------------------------------------------------------------

    def connected(self, connection: Connection) -> Client | None:
        """Let a client in; None if there are too many."""
        if len(self.connections) >= self.options.most_clients or self._stopping:
            return None
        self.accepted += 1
        client = Client(self.accepted)
        self.connections[client.id] = connection
        self._count.set(len(self.connections))
        return client

    def disconnected(self, client: Client) -> None:
        """Forget a client."""
        self.connections.pop(client.id, None)
        self._count.set(len(self.connections))

    def ready(self, connection: Connection) -> None:
        """Let a connection that has no turn under way take one after this turn of the loop."""
        self._ready.append(connection)
        if not self._scheduled:
            self._scheduled = True
            self.loop.call_soon(self._take_turns)

    def failed(self, connection: Connection, error: Exception) -> None:
        """Give up a client over a mistake of ours; it costs nobody else anything."""
        self._node.logger.error("client failed", reason=repr(error), exc_info=error)
        connection.abort()

    def _take_turns(self) -> None:
        self._scheduled = False
        ready, self._ready = self._ready, []
        turns: list[tuple[Connection, Turn]] = []
        for connection in ready:
            try:
                turn = connection.next_turn()
            except Exception as error:
                self.failed(connection, error)
                continue
            if turn is not None:
                turns.append((connection, turn))
        self._take(turns)

    # --- what sessions ask ---------------------------------------------------------------------

    @property
    def password(self) -> str | None:
        """What clients have to know."""
        return self.options.password

    @property
    def full(self) -> Sequence[str]:
        """The nodes whose disks have no room for writes."""
        return self.disk.full

    def info(self, sections: Sequence[str]) -> bytes:
        """Return the text of INFO."""
        return self._tell(sections)

    def clients(self) -> Sequence[Client]:
        """Return all clients."""
        return [connection.client for connection in self.connections.values()]

    def config(self) -> Mapping[bytes, bytes]:
        """Return what CONFIG GET may tell."""
        return settings(self.options)
