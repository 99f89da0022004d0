"""The world of simulated nodes: clocks, network and applications in virtual time.

What will happen lies in a heap, ordered by time and, at one time, by the order in which it was
scheduled. A message that is sent is put there with its latency, and so arrives once; the network's
faults lose it, double it or hold it back. An armed timer lies there with the number of its arming.

All draws come from `network`, in the order of the effects: so a run depends on its seed alone.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from heapq import heapify, heappush
from itertools import count
from random import Random
from typing import Any, Final, Literal

from accordant_runtime.contract import Arm, Message, NodeId, Send, Tell
from accordant_runtime.node import Node
from accordant_runtime.simulation.faults import Faults
from accordant_runtime.simulation.network import TABLE_SIZE, latency_table
from accordant_runtime.simulation.observer import Witness
from accordant_runtime.simulation.record import Delayed, Duplicated, Lost

# Kinds of events in the heap; the steps of handlers come first.
DELIVER: Final = 0
TIMEOUT: Final = 1
REQUEST: Final = 2
START: Final = 3
RESTART: Final = 4
CRASH: Final = 5
PARTITION: Final = 6
HEAL: Final = 7
FORGE: Final = 8
PAUSE: Final = 9
TICK: Final = 10
ROLLOUT: Final = 11
CALL: Final = 12  # the last: like the first three, it waits for a paused node

type Event = tuple[int, int, int, Any, Any, Any]
"""Time, number, kind, node, content, and the sender of a message or the number of a timer.

For a request the last part is True if it has waited for a paused node. calling.py has the events
of calls.
"""


@dataclass(frozen=True, slots=True)
class TimedOutput:
    """An output of a node at a virtual time in microseconds."""

    time: int
    node: NodeId
    output: Message


class VirtualWorld:
    """A `World` in virtual time; `now` is in microseconds. `counts` are of faults, by kind.

    `stores` is whether outputs are stored. If not, a crash may swallow one; the witness sees that.
    The same goes for outputs of the `volatile` classes. `tune` gives a timer the delay of its
    node's settings.
    """

    __slots__ = (
        "_faults",
        "_latencies",
        "_network",
        "_random",
        "_ticket",
        "_trouble",
        "counts",
        "heap",
        "nodes",
        "now",
        "outputs",
        "stalled",
        "stores",
        "tune",
        "volatile",
        "witness",
    )

    def __init__(
        self,
        nodes: Mapping[NodeId, Node],
        faults: Faults,
        network: Random,
        witness: Witness,
        *,
        stores: bool = True,
        volatile: frozenset[type] = frozenset(),
    ) -> None:
        self.stores = stores
        self.volatile = volatile
        self.tune: Callable[[Node, Arm], Arm] | None = None
        self.nodes = nodes
        self.now = 0
        self.stalled = 0  # the part of the time in which no node ran
        self.heap: list[Event] = []
        self.outputs: list[TimedOutput] = []
        self.witness = witness
        self.counts = dict.fromkeys(
            ("lost", "duplicated", "delayed", "partitions", "cut", "crashes", "torn", "down"), 0
        )
        self._faults = faults
        self._latencies = latency_table(faults.latency)
        self._trouble = faults.loss + faults.duplication + faults.delay
        self._network = network
        self._random = network.random
        self._ticket = count().__next__

    def schedule(
        self, time: int, kind: int, node: Node | None = None, content: Any = None, about: Any = None
    ) -> None:
        """Have something happen at that time."""
        heappush(self.heap, (time, self._ticket(), kind, node, content, about))

    def post(self, arrival: int, sender: NodeId, receiver: Node, message: Message) -> None:
        """Have a message arrive at that time."""
        self.schedule(arrival, DELIVER, receiver, message, sender)

    def retains(self, sender: NodeId, receiver: Node, message: Message) -> bool:
        """Whether a message that cannot reach its receiver waits; not on default links."""
        return False

    def congested(self, sender: NodeId, receiver: NodeId) -> bool:
        """Whether a link is so far behind that forging more messages on it is pointless."""
        return False

    def release(self) -> None:
        """Learn that a node is up again, or that a partition is over."""

    def latency(self) -> int:
        """Draw how long a message travels."""
        return self._latencies[int(self._random() * TABLE_SIZE)]

    def stall(self, end: int) -> None:
        """Let nothing happen before `end`. Timers keep their deadlines; all else is postponed."""
        self.heap[:] = [
            (max(e[0], end + self.latency()) if e[2] == TIMEOUT else e[0] + end - self.now, *e[1:])
            for e in self.heap
        ]
        heapify(self.heap)
        self.stalled += end - self.now

    def jump(self, timeout: Event) -> None:
        """Stall until a timer is due. It goes first, so that no other step can restart it."""
        self.heap[:] = [
            e
            for e in self.heap
            if e is not timeout and (e[2] != TIMEOUT or e[3].timers.get(e[4]) == e[5])
        ]
        end = self.due(timeout)
        self.stall(end)
        heappush(self.heap, (end, -1, *timeout[2:]))
        self.counts["jumps"] = self.counts.get("jumps", 0) + 1

    def due(self, timeout: Event) -> int:
        """Return the time at which a running timer fires."""
        return timeout[0]

    # --- effects -----------------------------------------------------------------------------

    persist = staticmethod(Node.persist)

    def send(self, node: Node, effect: Send) -> None:
        """Put a message on its way, unless a partition is between the nodes."""
        receiver = self.nodes[effect.receiver]
        if node.side != receiver.side:
            self.counts["cut"] += 1
            if self.witness.recording:
                self._lost(node, effect, "partition")
            return
        random = self._random
        arrival = self.now + self._latencies[int(random() * TABLE_SIZE)]
        if self._trouble:
            luck = random()
            if luck < self._trouble:
                arrival = self._disturb(luck, node.id, receiver, effect.message)
                if not arrival:
                    return
        heappush(self.heap, (arrival, self._ticket(), DELIVER, receiver, effect.message, node.id))

    def tell(self, node: Node, effect: Tell) -> None:
        """Add to the outputs."""
        self.outputs.append(TimedOutput(self.now, node.id, effect.output))

    def withhold(self, node: Node, effect: Tell) -> None:
        """Keep an output until the node is back, if outputs are stored."""
        if self.stores and type(effect.output) not in self.volatile:
            node.outbox.append(effect.output)
        elif all((told.node, told.output) != (node.id, effect.output) for told in self.outputs):
            self.witness.missed(node.id, effect.output)

    def tell_again(self, node: Node) -> None:
        """Tell what a crash has kept from the application."""
        self.outputs += [TimedOutput(self.now, node.id, output) for output in node.outbox]
        node.outbox.clear()

    def arm(self, node: Node, effect: Arm) -> None:
        """Have a timer fire later, by the node's own clock."""
        if effect.if_idle and effect.timer in node.timers:
            return
        if self.tune is not None:
            effect = self.tune(node, effect)
        low = effect.low * 1000
        delay = low + int(self._random() * (effect.high * 1000 - low))
        number, timer = self._ticket(), effect.timer
        node.timers[timer] = number
        wait = max(1, int(delay * node.rate))  # so that time goes on
        heappush(self.heap, (self.now + wait, number, TIMEOUT, node, timer, number))

    disarm = staticmethod(Node.disarm)

    # --- what becomes of messages --------------------------------------------------------------

    def lose(self, node: Node, effect: Send) -> None:
        """Lose a message that a crash keeps from leaving."""
        if self.witness.recording:
            self._lost(node, effect, "crash")

    def _lost(self, node: Node, effect: Send, reason: Literal["crash", "partition"]) -> None:
        lost = Lost(self.now, node.id, effect.receiver, effect.message, reason)
        self.witness.records.append(lost)

    def _disturb(self, luck: float, sender: NodeId, receiver: Node, message: Message) -> int:
        """Return when a message in trouble arrives, 0 for never; a second copy is scheduled."""
        faults, now, witness = self._faults, self.now, self.witness
        arrival = now + self.latency()
        if luck < faults.loss:
            self.counts["lost"] += 1
            if witness.recording:
                witness.records.append(Lost(now, sender, receiver.id, message, "loss"))
            return 0
        if luck < faults.loss + faults.duplication:
            self.counts["duplicated"] += 1
            if witness.recording:
                witness.records.append(Duplicated(now, sender, receiver.id, message))
            self.schedule(arrival, DELIVER, receiver, message, sender)
            return now + self.latency()
        self.counts["delayed"] += 1
        if witness.recording:
            witness.records.append(Delayed(now, sender, receiver.id, message))
        low, high = faults.delay_range
        return arrival + self._network.randrange(low * 1000, high * 1000 + 1)
