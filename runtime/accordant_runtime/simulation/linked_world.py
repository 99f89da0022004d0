"""The virtual world of a module that declares links or clocks.

A fault that a link's declaration excludes is replaced by a delay, which is how retransmission looks
from above. Only the head of a fifo link is in the heap, so whatever delays it delays the rest.

Protocols with clocks go wrong within milliseconds of a deadline that may be minutes away. So a
pause often ends when some node's clock reaches one of its thresholds. And requests that keep
restarting a long timer would keep it from ever firing, so there are quiet periods without them.

Under bounds on time, a timer or durable message that would be too late happens at its last instant
instead, whatever pause or partition is in its way. Other messages that are too late are lost.
"""

from collections import defaultdict, deque
from collections.abc import Mapping
from heapq import heapify
from random import Random
from typing import Any, Final

from accordant_runtime.contract import (
    NANOSECONDS,
    Arm,
    Link,
    Message,
    Module,
    NodeId,
    Send,
    clock_drift,
    links,
)
from accordant_runtime.node import Node
from accordant_runtime.simulation.clocks import Clocks, Thresholds
from accordant_runtime.simulation.faults import Faults
from accordant_runtime.simulation.observer import Witness
from accordant_runtime.simulation.record import Lost
from accordant_runtime.simulation.time_bounds import Limits, Sending
from accordant_runtime.simulation.world import (
    CALL,
    DELIVER,
    HEAL,
    PAUSE,
    RESTART,
    TICK,
    TIMEOUT,
    Event,
    VirtualWorld,
)
from accordant_runtime.step import Deliver, Handled

_LONGEST_ALONE: Final = 2_000_000
"""A longer pause, in microseconds, is one of all nodes: the others would use up the run's steps."""

_BACKLOG: Final = 8
"""Nothing is forged on a fifo link that holds this many messages."""

_QUIET: Final = 0.25
"""The share of the pauses that are quiet periods instead, if a timer is running."""

_AROUND: Final = (0, 0, 0, 1, -1, -10)
"""Where a pause ends, in milliseconds from a threshold."""


class DeclaredWorld(VirtualWorld):
    """A `VirtualWorld` that provides what the module declares; `clocks` is None without them."""

    def __init__(
        self,
        nodes: Mapping[NodeId, Node],
        faults: Faults,
        network: Random,
        witness: Witness,
        *,
        stores: bool,
        volatile: frozenset[type],
        module: Module,
        cluster: Any,
        timing: Random,
    ) -> None:
        super().__init__(nodes, faults, network, witness, stores=stores, volatile=volatile)
        self._links = links(module)
        self._queues = defaultdict[tuple[NodeId, NodeId], deque[tuple[int, Message]]](deque)
        self._waiting: list[tuple[NodeId, Node, Message]] = []
        self.clocks = None if clock_drift(module) is None else Clocks(module, nodes, timing)
        self._limits = limits = Limits(module)
        self.bounded = bool(limits.late or limits.within)
        self._within = (limits.within or 0) * 1000
        self._owed = defaultdict[Sending, deque[int]](deque)  # the limits of durable copies
        self._thresholds = Thresholds(module, cluster)
        self._timing = timing
        self._deadlines: dict[tuple[NodeId, Message], int] = {}
        self._paused: dict[NodeId, int] = {}
        if self.clocks is not None and faults.pause_interval:
            self.counts["pauses"] = 0
            self._schedule_pause()

    def admits(self, event: Event) -> bool:
        """Let time pass up to an event; return whether it happens now."""
        _, _, kind, node, content, about = event
        if kind == TIMEOUT and node.timers.get(content) != about:
            return False
        if (clocks := self.clocks) is not None:
            if (tick := clocks.advance(self.now)) is not None:
                self.witness.tick(self.now, tick)
            if kind == PAUSE:
                self._pause(clocks)
            if kind in (PAUSE, TICK) or self.witness.stopped:
                return False
            if kind == TIMEOUT and clocks.readings[node.id] < self._deadlines[node.id, content]:
                wait = clocks.until(node.id, self._deadlines[node.id, content])
                self.schedule(self.now + wait, kind, node, content, about)  # the rate has changed
                return False
        if kind == DELIVER and self._within:
            expired = self._limits.expired((about, node.id, content), self.now * 1000)
            self.counts["lost"] += expired
            if expired and self.witness.recording:
                self.witness.records.append(Lost(self.now, about, node.id, content, "loss"))
            return not expired
        cut = kind == DELIVER and self.nodes[about].side != node.side
        return not (cut and self.retains(about, node, content))

    def hurry(self) -> None:
        """Move to the front the event that would be too late after the next one, if any would."""
        limits = [(limit, e) for e in self.heap if (limit := self._last_instant(e)) is not None]
        if limits and (first := min(limits))[0] < self.heap[0][0]:
            limit, event = first
            self.heap[self.heap.index(event)] = (max(limit, self.now), *event[1:])
            heapify(self.heap)
            self._paused.pop(event[3].id, None)

    def _last_instant(self, event: Event) -> int | None:
        _, _, kind, node, content, about = event
        if kind == TIMEOUT and self._limits.late and node.timers.get(content) == about:
            assert self.clocks is not None
            return self.clocks.last_before(node.id, self._limits.timers[node.id, content])
        owed = self._owed.get((about, node.id, content)) if kind == DELIVER else None
        return owed[0] if owed else None

    def resumes(self, node: Node) -> int | None:
        """Return when an event of a paused node happens instead; None if the node is running."""
        end = self._paused.get(node.id, 0)
        return end + self.latency() if end > self.now else None

    def stamped(self, step: Handled) -> Handled:
        """Return a step with its `now`, if there are clocks."""
        return step if self.clocks is None else self.clocks.stamped(step)

    # --- links -------------------------------------------------------------------------------

    def send(self, node: Node, effect: Send) -> None:
        """Put a message on its way, with the faults that its link allows."""
        message, faults = effect.message, self._faults
        link, receiver = self._links.get(type(message)), self.nodes[effect.receiver]
        if self._within:
            link, sending = link or Link(), (node.id, receiver.id, message)
            self._limits.send(sending, Link(), self.now * 1000)
            if link.durable:
                self._owed[sending].append(self.now + self._within)
        if link is None or (not link.durable and node.side != receiver.side):
            super().send(node, effect)
            return
        arrival, luck = self.now + self.latency(), self._random()
        if luck < faults.loss and link.durable:
            luck = self._trouble  # delayed
        elif link.once and faults.loss <= luck < faults.loss + faults.duplication:
            luck = 1.0  # untouched
        if self._trouble and luck <= self._trouble:
            arrival = self._disturb(luck, node.id, receiver, message)
        if self._within:
            arrival = min(arrival, self.now + self._within)
        if arrival:
            self.post(arrival, node.id, receiver, message)

    def lose(self, node: Node, effect: Send) -> None:
        """Lose a message to a crash, unless it was committed with the step."""
        if self._is_durable(effect.message):
            self.send(node, effect)
        else:
            super().lose(node, effect)

    def post(self, arrival: int, sender: NodeId, receiver: Node, message: Message) -> None:
        """Have a message arrive at that time, or after those ahead of it on a fifo link."""
        if self._is_fifo(message):
            queue = self._queues[sender, receiver.id]
            queue.append((arrival, message))
            if len(queue) > 1:
                return
        super().post(arrival, sender, receiver, message)

    def consume(self, step: Handled) -> None:
        """Take the message of a step off its link."""
        if not isinstance(step, Deliver):
            return
        if self._owed and (owed := self._owed.get((step.sender, step.node, step.message))):
            owed.popleft()
        if self._is_fifo(step.message):
            queue = self._queues[step.sender, step.node]
            queue.popleft()
            if queue:
                arrival, message = queue[0]
                super().post(max(arrival, self.now), step.sender, self.nodes[step.node], message)

    def retains(self, sender: NodeId, receiver: Node, message: Message) -> bool:
        """Keep a message that cannot reach its receiver until `release`, if its link does so."""
        if not self._is_durable(message):
            return False
        self._waiting.append((sender, receiver, message))
        return True

    def congested(self, sender: NodeId, receiver: NodeId) -> bool:
        """Whether a fifo link has a backlog, which would only slow the checker down."""
        return len(self._queues[sender, receiver]) >= _BACKLOG

    def release(self) -> None:
        """Retransmit the waiting messages whose receivers can be reached again."""
        waiting, self._waiting = self._waiting, []
        for sender, receiver, message in waiting:
            if receiver.up and self.nodes[sender].side == receiver.side:
                super().post(self.now + self.latency(), sender, receiver, message)
            else:
                self._waiting.append((sender, receiver, message))

    def _is_fifo(self, message: Message) -> bool:
        return (link := self._links.get(type(message))) is not None and link.order == "fifo"

    def _is_durable(self, message: Message) -> bool:
        return (link := self._links.get(type(message))) is not None and link.durable

    # --- time --------------------------------------------------------------------------------

    def arm(self, node: Node, effect: Arm) -> None:
        """Have a timer fire when the node's own clock reaches its deadline."""
        if self.clocks is None:
            super().arm(node, effect)
        elif not (effect.if_idle and effect.timer in node.timers):
            tuned = effect if self.tune is None else self.tune(node, effect)
            deadline = self._deadlines[node.id, effect.timer] = self.clocks.deadline(node.id, tuned)
            self._limits.arm(node.id, effect, self.clocks.now(node.id))
            number = node.timers[effect.timer] = self._ticket()
            time = self.now + self.clocks.until(node.id, deadline)
            self.schedule(time, TIMEOUT, node, effect.timer, number)

    def due(self, timeout: Event) -> int:
        """Return the time at which a running timer fires, at the present rate of its clock."""
        time, _, _, node, timer, _ = timeout
        if self.clocks is None:
            return time
        return self.now + self.clocks.until(node.id, self._deadlines[node.id, timer])

    def _schedule_pause(self) -> None:
        wait = self._timing.expovariate(1.0) * self._faults.pause_interval * 1000
        self.schedule(self.now + 1 + int(wait), PAUSE)

    def _pause(self, clocks: Clocks) -> None:
        """Pause one node or all of them, until a threshold or for a random time."""
        random, nodes = self._timing, list(self.nodes.values())
        self._schedule_pause()
        due = [
            (node.id, self._deadlines[node.id, timer]) for node in nodes for timer in node.timers
        ]
        if due and random.random() < _QUIET:
            length = int(clocks.until(*random.choice(due)) * random.uniform(1.0, 4.0))
            self._quiet(length, repairs=random.random() < 0.5)
            return
        self.counts["pauses"] += 1
        low, high = self._faults.pause_range
        length = extra = random.randint(low * 1000, high * 1000)
        node = random.choice(nodes)
        if (threshold := self._thresholds.draw(node.code, clocks.now(node.id), random)) is not None:
            length = clocks.until(node.id, (threshold + random.choice(_AROUND)) * NANOSECONDS)
        if length > _LONGEST_ALONE or random.random() < 0.3:
            self.stall(self.now + length)
            self.schedule(self.now + length, TICK)
            if random.random() < 0.7:
                return
            length += extra
        self._paused[random.choice(nodes).id] = self.now + length

    def _quiet(self, length: int, repairs: bool) -> None:
        """Postpone requests and new faults. Without `repairs`, partitions and outages last, too."""
        running = (DELIVER, TIMEOUT, CALL, *((RESTART, HEAL) if repairs else ()))
        self.heap[:] = [e if e[2] in running else (e[0] + length, *e[1:]) for e in self.heap]
        heapify(self.heap)
