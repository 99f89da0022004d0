"""What strikes simulated nodes by itself: crashes, partitions, and nodes that lie.

What the network does to single messages is in `world.py`. All draws come from `chaos`, so that
faults of one kind do not change when those of another happen.
"""

from collections.abc import Callable
from random import Random
from typing import Final

from accordant_runtime.contract import Message, NodeId
from accordant_runtime.node import Node
from accordant_runtime.simulation.byzantine import Adversary
from accordant_runtime.simulation.faults import Faults
from accordant_runtime.simulation.network import TABLE_SIZE, latency_table
from accordant_runtime.simulation.record import Healed, Lost, Partitioned
from accordant_runtime.simulation.world import (
    CRASH,
    DELIVER,
    FORGE,
    HEAL,
    PARTITION,
    REQUEST,
    RESTART,
    VirtualWorld,
)
from accordant_runtime.step import Crash, CrashPoint

_FOR_EVER: Final = 0.2
"""The share of the crashes that happen where a crash is for ever; else little would be left."""


class Mishaps:
    """The faults of a run that no step brings about; each schedules the next of its kind.

    `mortal` are the nodes that may crash, `stopping` the roles whose nodes stay down then.
    `before_crash` is called with each node that is about to crash.
    """

    def __init__(
        self,
        world: VirtualWorld,
        faults: Faults,
        chaos: Random,
        adversary: Adversary,
        mortal: list[Node],
        stopping: frozenset[str],
    ) -> None:
        self._world = world
        self._faults = faults
        self._chaos = chaos
        self._adversary = adversary
        self._mortal = mortal
        self._stopping = stopping
        self._latencies = latency_table(faults.latency)
        self.before_crash: Callable[[Node], None] = lambda _: None

    def begin(self) -> None:
        """Schedule the first fault of each kind."""
        faults, world = self._faults, self._world
        if faults.crash_interval and self._mortal:
            world.schedule(self._wait(faults.crash_interval), CRASH)
        if faults.forge_interval and self._adversary.nodes:
            world.schedule(self._wait(faults.forge_interval), FORGE)
        if faults.partition_interval and len(world.nodes) > 1:
            world.schedule(self._wait(faults.partition_interval), PARTITION)

    def happen(self, kind: int) -> None:
        """Let a scheduled fault happen."""
        faults, world = self._faults, self._world
        if kind == CRASH:
            world.schedule(world.now + self._wait(faults.crash_interval), CRASH)
            self._strike()
        elif kind == PARTITION:
            self._partition()
            world.schedule(world.now + self._between(faults.partition_range), HEAL)
        elif kind == HEAL:
            for member in world.nodes.values():
                member.side = 0
            world.release()
            if world.witness.recording:
                world.witness.records.append(Healed(world.now))
            world.schedule(world.now + self._wait(faults.partition_interval), PARTITION)
        elif kind == FORGE:
            self._forge()
            world.schedule(world.now + self._wait(faults.forge_interval), FORGE)

    def crash(self, node: Node, point: CrashPoint) -> None:
        """Crash `node`; if it does not stay down, it comes up again some time later."""
        world = self._world
        self.before_crash(node)
        world.counts["crashes"] += 1
        if point != "idle":
            world.counts["torn"] += 1
        step = Crash(node.id, point)
        world.witness.before(step, node.code)
        node.crash()
        world.witness.after(world.now, step, node.code, ())
        if node.role in self._stopping:
            self._mortal.remove(node)
            node.outbox.clear()  # its application has gone with it
        else:
            world.schedule(world.now + self._between(self._faults.down_range), RESTART, node)

    def miss(self, node: Node, content: Message, sender: NodeId | None) -> None:
        """Let an event pass a node that is down, or that crashes instead of handling it.

        `sender` is that of a message, None of other events.
        """
        if node.doomed:
            self.crash(node, "before persist")
        if sender is not None and not self._world.retains(sender, node, content):
            world = self._world
            world.counts["down"] += 1
            if world.witness.recording:
                lost = Lost(world.now, sender, node.id, content, "down")
                world.witness.records.append(lost)

    def _strike(self) -> None:
        """Crash one of the nodes, now or in its next step."""
        if not self._mortal:
            return
        chaos = self._chaos
        victim = chaos.choice(self._mortal)
        lucky = victim.role in self._stopping and chaos.random() > _FOR_EVER
        if not victim.healthy or lucky:
            return
        if chaos.random() >= self._faults.torn:
            self.crash(victim, "idle")
        elif chaos.random() < 0.5:
            victim.torn = True
        else:
            victim.doomed, victim.healthy = True, False

    def _partition(self) -> None:
        world, chaos = self._world, self._chaos
        members = list(world.nodes.values())
        side = sorted(chaos.sample(range(len(members)), chaos.randrange(1, len(members))))
        for index in side:
            members[index].side = 1
        world.counts["partitions"] += 1
        if world.witness.recording:
            ids = tuple(members[index].id for index in side)
            world.witness.records.append(Partitioned(world.now, ids))

    def _forge(self) -> None:
        """Have a Byzantine node send what it likes. Partitions and losses do not stop it."""
        world = self._world
        around = [content for _, _, kind, _, content, _ in world.heap if kind in (DELIVER, REQUEST)]
        step = self._adversary.forge(around)
        if step is None or world.congested(step.node, step.receiver):
            return
        world.counts["forged"] += 1
        node = world.nodes[step.node]
        world.witness.before(step, node.code)
        world.witness.after(world.now, step, node.code, ())
        arrival = world.now + self._latencies[int(self._chaos.random() * TABLE_SIZE)]
        world.post(arrival, step.node, world.nodes[step.receiver], step.message)

    def _wait(self, mean: int) -> int:
        return 1 + int(self._chaos.expovariate(1.0) * mean * 1000)

    def _between(self, bounds: tuple[int, int]) -> int:
        return self._chaos.randrange(bounds[0] * 1000, bounds[1] * 1000 + 1)
