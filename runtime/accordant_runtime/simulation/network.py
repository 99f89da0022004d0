"""Which messages may be delivered, and how long they take.

The network of the model is the set of all messages that were ever sent: any of them may be
delivered to its receiver as soon as it was sent, at any time, any number of times, and some never
are. `Sent` is that set, for executions in which somebody chooses what comes next. In virtual time a
message has a latency, and what is on its way arrives once, unless a fault doubles it: that chooses
among the same executions.

Latencies come from a table. To sample their distribution at each send would cost more than the rest
of the send. The table holds the distribution's quantiles, so a uniform index into it is a sample.
"""

import math
from dataclasses import replace
from functools import lru_cache
from typing import Final

from accordant_runtime.contract import Message, NodeId
from accordant_runtime.simulation.faults import Latency
from accordant_runtime.step import Deliver

TABLE_BITS: Final = 10
TABLE_SIZE: Final = 1 << TABLE_BITS
CUTOFF: Final = 10.0


@lru_cache
def latency_table(latency: Latency) -> tuple[int, ...]:
    """Return `TABLE_SIZE` quantiles of the latency, in microseconds."""
    scale = latency.mean - latency.low
    quantiles = ((index + 0.5) / TABLE_SIZE for index in range(TABLE_SIZE))
    return tuple([latency.low + int(min(-math.log1p(-q), CUTOFF) * scale) for q in quantiles])


class Sent:
    """The messages that were ever sent, each with its sender and its receiver."""

    def __init__(self) -> None:
        self._messages: dict[tuple[NodeId, NodeId, Message], None] = {}  # a set in order

    def add(self, sender: NodeId, receiver: NodeId, message: Message) -> bool:
        """Add a message; return whether it is new."""
        before = len(self._messages)
        self._messages[sender, receiver, message] = None
        return len(self._messages) > before

    def permits(self, step: Deliver) -> bool:
        """Say whether the message can be delivered now, as far as the network goes."""
        return (step.sender, step.node, step.message) in self._messages

    def alike(self, step: Deliver) -> Deliver | None:
        """Return `step` with the latest message of its kind that was sent, if there is one."""
        for sender, receiver, message in reversed(self._messages):
            if (sender, receiver) == (step.sender, step.node) and (
                message.__class__ is step.message.__class__
            ):
                return replace(step, message=message)
        return None
