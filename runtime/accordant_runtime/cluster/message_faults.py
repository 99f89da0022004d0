"""A node that some messages reach late, twice, or never.

Between two nodes there is a connection, which keeps messages in order; so a real network shows
little of what the proofs allow. This host holds messages up where they come in, before the node has
seen them: what it takes then, and writes down in its trace, is what a worse network would bring.

The faults stay within the module's declarations. An at-most-once message is never duplicated. Fifo
and reliable messages are delayed in order, or lost with their connection, which their link repairs.
"""

from __future__ import annotations

import asyncio
from random import Random
from typing import Any, Final

from accordant_runtime.contract import NodeId
from accordant_runtime.host.host import Host
from accordant_runtime.wire.messages import Body
from accordant_runtime.wire.versions import kinds

_BREAKS: Final = 0.25
"""The share of the faults of a durable link that break its connection."""


class WeatheredHost(Host):
    """A host in the weather that `weather` has said, none at first."""

    def __init__(self, *arguments: Any, **named: Any) -> None:
        super().__init__(*arguments, **named)
        self._share = 0.0
        self._delay = 0.0
        self._luck = Random()
        self._once = kinds(self.module, lambda link: link.once)
        self._next_fault: asyncio.TimerHandle | None = None

    def weather(self, share: float, delay: float) -> None:
        """From now on let a share of the messages be lost, doubled, or late by up to `delay` s.

        Half of them are late, a quarter is lost, and of a quarter there is a late copy.
        """
        self._share, self._delay = share, delay
        if self._next_fault is not None:
            self._next_fault.cancel()
        self._disturb_links()

    def _disturb_links(self) -> None:
        if self._links is None or not self._share or not self._running:
            return
        for channel in self._links.channels.values():
            luck, connection = self._luck.random(), channel.peer.connection
            if luck < self._share * _BREAKS and connection is not None:
                connection.abort()
            elif luck < self._share:
                channel.incoming.delay(self._delay * self._luck.random())
        self._next_fault = self._loop.call_later(max(self._delay, 0.05), self._disturb_links)

    def message(self, peer: NodeId, kind: int, body: Body) -> None:
        """Take a message, or not yet."""
        if not self._share or (luck := self._luck.random()) >= self._share:
            super().message(peer, kind, body)
            return
        kind_of_luck = luck / self._share
        if kind_of_luck < 0.25:
            return
        if kind_of_luck < 0.5 and kind not in self._once:
            super().message(peer, kind, body)
        late = self._delay * self._luck.random()
        self._loop.call_later(late, super().message, peer, kind, body)
