"""Gives every armed timer its turn within a run's steps, whatever its delay.

A few hundred steps cover seconds of virtual time, or milliseconds beside a fast heartbeat. So time
jumps to the deadline of a timer that the run would not reach, as if all nodes were paused until
then. No timer fires early, and the world keeps any upper bounds on delays, so the run is still an
execution of the model. Jumps are spaced by steps, which leaves room for their consequences.
"""

from collections import Counter
from random import Random
from typing import Final

from accordant_runtime.contract import Message, Module
from accordant_runtime.node import Node
from accordant_runtime.simulation.world import (
    CALL,
    DELIVER,
    REQUEST,
    START,
    TIMEOUT,
    Event,
    VirtualWorld,
)

_GAPS: Final = (2 / 3, 1 / 3, 1 / 6, 1 / 12, 1 / 30)
"""The mean distance between jumps, as a share of the steps; each run has one of these."""

_SHORT_RUN: Final = 100_000
"""A run that covers less virtual time, in microseconds, has hardly any requests."""

_LONG_WAIT: Final = 1_000_000
"""A longer wait, in microseconds, is beyond the time scale of requests and faults."""

_DEFERRAL: Final = (20_000, 60_000)
"""How long a frequent timer is deferred at a time, in microseconds."""

type _Kind = tuple[str, str, Message | None]
"""A role and the name of a timer. Private timers share one name, and differ in their values."""


class Turns:
    """The timers of a run of `steps` steps that ends at the virtual time `end` at the latest.

    The loop calls `poll` when it has taken `due` steps, and `wake` after `patience` events without
    a step. If not `enabled`, it only keeps count.
    """

    def __init__(
        self,
        module: Module,
        world: VirtualWorld,
        random: Random,
        steps: int,
        end: int,
        *,
        enabled: bool,
    ) -> None:
        self._world, self._random, self._steps, self._end = world, random, steps, end
        self._names = {class_: name for (_, name), class_ in module.TIMERS.items()}
        self._armed: set[_Kind] = set()
        self._fired = Counter[_Kind]()
        self._helped: set[_Kind] = set()
        self._gap = steps * random.choice(_GAPS)
        self._next_jump = max(steps / 10, self._distance())
        self._may_defer, self._defers = random.random() < 0.5, False
        self._calm = random.random() < 0.5  # early timeouts keep work from ever completing
        self.due = 1 if enabled else steps
        self.patience = random.choice((2, 4, 8)) if enabled else -1

    def fires(self, node: Node, timer: Message, number: int) -> bool:
        """Count a timeout that is due; return False if it is deferred to leave steps for others."""
        if node.healthy and node.timers.get(timer) == number:
            kind, world = self._kind(node, timer), self._world
            frequent = self._defers and self._fired[kind] >= len(world.nodes)
            if frequent and kind not in self._helped and self._random.random() < 0.8:
                later = world.now + self._random.randrange(*_DEFERRAL)
                world.schedule(later, TIMEOUT, node, timer, number)
                return False
            self._fired[kind] += 1
        return True

    def poll(self, taken: int) -> None:
        """Jump to a timer that is out of the run's reach, or has not fired in half of the run."""
        steps, now = self._steps, self._world.now
        self.due = min(taken + max(1, steps // 100), max(steps - 1, taken + 1))
        timers = self._running()
        if taken < steps / 10:
            return
        ending = taken > steps * 0.85  # only first turns: others could have no consequences
        if self._calm and not ending:
            timers = [event for event in timers if event[0] - now > _LONG_WAIT]
        reach = (now - self._world.stalled) * steps // taken
        starved = [event for event in timers if 0 < reach < event[0] - now]
        self._defers |= self._may_defer and (bool(starved) or 0 < reach < _SHORT_RUN)
        if taken < self._next_jump and not ending:
            return
        unfired = [event for event in timers if self._kind(*event[3:5]) not in self._fired]
        if self._jump(unfired if ending or (unfired and taken >= steps / 2) else starved):
            self._next_jump = taken + self._distance()

    def wake(self) -> None:
        """Jump to a distant timer if nothing else can cause a step."""
        world = self._world
        if not any(event[2] in (DELIVER, REQUEST, START, CALL) for event in world.heap):
            timers = self._running()
            if all(event[0] - world.now > _LONG_WAIT for event in timers):
                self._jump(timers)

    def timeouts(self) -> dict[str, int]:
        """Return how often each `Role.timer` that was seen running has come due."""
        self._running()
        counts = Counter[str]()
        for kind in {*self._armed, *self._fired}:
            counts[f"{kind[0]}.{kind[1]}"] += self._fired[kind]
        return dict(sorted(counts.items()))

    def _kind(self, node: Node, timer: Message) -> _Kind:
        name = self._names[type(timer)]
        return node.role, name, None if name.isidentifier() else timer

    def _distance(self) -> float:
        return self._gap * self._random.uniform(0.5, 1.5)

    def _running(self) -> list[Event]:
        """Return the events of the armed timers that are due before the end."""
        heap = self._world.heap
        timers = [e for e in heap if e[2] == TIMEOUT and e[3].timers.get(e[4]) == e[5]]
        self._armed.update(self._kind(*event[3:5]) for event in timers)
        return [event for event in timers if event[0] < self._end]

    def _jump(self, timers: list[Event]) -> bool:
        """Jump to one of the timers, often the last: then all the others come due with it."""
        if not timers:
            return False
        event = max(timers) if self._random.random() < 0.5 else self._random.choice(timers)
        self._helped.update(self._kind(*one[3:5]) for one in timers)
        self._world.jump(event)
        return True
