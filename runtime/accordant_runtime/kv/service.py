"""The key-value service: a replicated state machine (replicated/log/service.py) for Redis clients.

Keys expire by the times that batches carry. When a key is due and nobody writes, the leader
proposes an empty batch.
"""

import os
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from accordant_runtime.host.application import Node
from accordant_runtime.host.config import ConfigError
from accordant_runtime.host.security.password import PASSWORD_VARIABLE
from accordant_runtime.kv import snapshots
from accordant_runtime.kv.clients import Clients
from accordant_runtime.kv.information import information
from accordant_runtime.kv.machine import Machine
from accordant_runtime.kv.options import Options
from accordant_runtime.kv.remote import pack_replies, read_reads, read_replies
from accordant_runtime.replicated.log.expirations import Expirations
from accordant_runtime.replicated.log.service import Service

LOG_VARIABLE: Final = "ACCORDANT_KV_LOG_BYTES"


def application() -> KeyValue:
    """Return the service, for `accordant node --app`, with options from the environment.

    Raises `ConfigError` if one of them makes no sense.
    """
    options = Options(password=os.environ.get(PASSWORD_VARIABLE) or None)
    log_bytes = os.environ.get(LOG_VARIABLE)
    if log_bytes:
        if not (log_bytes.isascii() and log_bytes.isdigit()):
            raise ConfigError(f"{LOG_VARIABLE} is {log_bytes!r}, and should be a number of bytes")
        options = replace(options, log_bytes=int(log_bytes))
    return KeyValue(options)


class KeyValue(Service[Machine]):
    """The service on one node."""

    title = "the key-value store"
    metrics = "accordant_kv"
    options: Options
    clients: Clients

    pack_replies = staticmethod(pack_replies)
    read_replies = staticmethod(read_replies)
    read_reads = staticmethod(read_reads)

    def __init__(self, options: Options | None = None) -> None:
        super().__init__(options or Options(), snapshots)

    async def start(self, node: Node) -> None:
        """Listen for clients, if the node has an address for them.

        Raises `ConfigError` if the node's protocol is another than Raft.
        """
        await super().start(node)
        self._expirations = Expirations(
            self.loop, self.clock, lambda: self.machine.keys.next_expiry(), self._expire
        )
        self.clients = Clients(node, self.loop, self.options, self._take, self._info, self.disk)
        if node.clients_address is None:
            node.logger.warning(
                "serves no clients; to let them in, give the node an address `clients` in the "
                "cluster file"
            )
        else:
            await self.clients.listen(node.clients_address)

    @property
    def node_password(self) -> str | None:
        """What the node also demands at its own address, where the same data can be had."""
        return self.options.password

    @property
    def port(self) -> int:
        """The port on which it listens for clients."""
        return self.clients.port

    async def stop(self) -> None:
        """Close all clients."""
        if not self._stopping:
            await super().stop()
            self._expirations.stop()
            await self.clients.stop()

    def _info(self, sections: Sequence[str]) -> bytes:
        return information(self.node, self.clock, self.clients, self.replica, sections)

    def _changed(self) -> None:
        self._expirations.schedule()

    def _expire(self) -> None:
        """Have an entry with the time in the log, if this node leads and none is on its way."""
        on_its_way = self._batches or self._submissions.under_way()
        if self._leader() == self.node.id and not on_its_way:
            self._propose([], [], self.loop.time() + self.options.patience)
            self._go_on()  # writes that wait for others now wait for this one
