"""A host that delays, duplicates or loses some of the messages that it receives.

TCP keeps messages in order, so a real network shows little of what the proofs allow. This host
injects faults before the node sees a message, so its steps and trace are those of a worse network.

The faults stay within the module's declarations. An at-most-once message is never duplicated. Fifo
and reliable messages are delayed in order, or lost with their connection, which their link repairs.
Calls to services get their faults here too, so they have them on every kind of place.
"""

import asyncio
from contextlib import suppress
from random import Random, random
from typing import Any, Final, NamedTuple

from accordant_runtime.calls import Call
from accordant_runtime.cluster.faults.steered_calls import SteeredCalls
from accordant_runtime.contract import Message, NodeId
from accordant_runtime.host.host import Host
from accordant_runtime.services.connection import ServiceError, Unknown
from accordant_runtime.wire.messages import Body
from accordant_runtime.wire.versions import kinds

_BREAKS: Final = 0.25
"""The share of the faults of a durable link that break its connection."""


class CallFaults(NamedTuple):
    """The arguments of `Cluster.set_call_faults`."""

    lost: float = 0.0
    late: float = 0.0
    delay: float = 0.0
    only: str | None = None


class _FaultyCalls(SteeredCalls):
    """Calls that really run on their service, although their task hears `Unknown`."""

    faults = CallFaults()

    async def _answer(self, call: Call) -> Message:
        faults, drawn = self.faults, random()
        chosen = faults.only in (None, f"{call.site.service}.{call.site.operation}")
        if not chosen or drawn >= faults.lost + faults.late:
            return await super()._answer(call)
        if drawn < faults.lost:
            await super()._answer(call)
            raise Unknown("an injected fault has dropped the answer")
        task = asyncio.create_task(self._land(call, faults.delay))
        self._open.add(task)
        task.add_done_callback(self._open.discard)
        raise Unknown("an injected fault holds the call back")

    async def _land(self, call: Call, delay: float) -> None:
        await asyncio.sleep(delay)
        with suppress(Unknown, ServiceError):  # the next call meets the latter too
            await super()._answer(call)


class MessageFaultHost(Host):
    """A host without faults until `set_message_faults` is called."""

    def __init__(self, *arguments: Any, **named: Any) -> None:
        super().__init__(*arguments, **named)
        self.faulty_calls = _FaultyCalls(self, self._outcome)
        if self.service_calls.calls.sites:
            self.registry.unregister(self.service_calls)
            self.service_calls = self.faulty_calls
            self.registry.register(self.service_calls)
        self._share = 0.0
        self._delay = 0.0
        self._fault_random = Random()
        self._once = kinds(self.module, lambda link: link.once)
        self._next_fault: asyncio.TimerHandle | None = None

    def set_message_faults(self, share: float, delay: float) -> None:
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
            drawn, connection = self._fault_random.random(), channel.peer.connection
            if drawn < self._share * _BREAKS and connection is not None:
                connection.abort()
            elif drawn < self._share:
                channel.incoming.delay(self._delay * self._fault_random.random())
        self._next_fault = self._loop.call_later(max(self._delay, 0.05), self._disturb_links)

    def message(self, peer: NodeId, kind: int, body: Body) -> None:
        """Take a message, or not yet."""
        if not self._share or (drawn := self._fault_random.random()) >= self._share:
            super().message(peer, kind, body)
            return
        fault = drawn / self._share
        if fault < 0.25:
            return
        if fault < 0.5 and kind not in self._once:
            super().message(peer, kind, body)
        late = self._delay * self._fault_random.random()
        self._loop.call_later(late, super().message, peer, kind, body)
