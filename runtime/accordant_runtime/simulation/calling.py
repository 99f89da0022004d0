"""Calls to services in virtual time, and their faults.

A call travels to its service and its answer back, each like a message: it can be lost, delayed, or
cut off by a partition, behind which a call may already be queued. A caller gives up only on a call
that has met such a fault, so without faults no outcome is unknown. It often gives up early, and a
call that is held up often lands soon afterwards: the bugs are where it lands among the caller's
next few calls.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from random import Random
from typing import Final, Literal

from accordant_runtime.calls import Call, Calls, Task
from accordant_runtime.contract import Message, NodeId, Tell
from accordant_runtime.node import Node
from accordant_runtime.simulation.faults import Faults
from accordant_runtime.simulation.open_calls import Fresh
from accordant_runtime.simulation.world import CALL, VirtualWorld
from accordant_runtime.step import PICKS, Request

COUNTS: Final = ("unknown outcomes", "lost answers", "late effects", "calls never run")
"""The kinds of faults in `Run.faults` that only calls have."""

_PATIENT: Final = 0.3
"""The share of the delays that the caller sits out."""

_TARGETED: Final = 0.3
"""How often a fault strikes the calls of one site, which each run chooses. Faults that are frequent
at all sites would keep a task from getting far."""

_LINGERING: Final = 0.8
"""The probability that a call of a node that is down waits again, so that it outlasts a restart."""

type _Stage = Literal["arrives", "answered", "unknown"]


@dataclass(slots=True)
class Flight:
    """A call, and what has become of it. It is `coming` while it will still reach its service.

    It has an `identity` once it is delayed.
    """

    call: Call
    coming: bool = False
    identity: str | None = None
    returned: Message | None = None


class Calling:
    """The driver of a run's calls: a `FragileWorld` that keeps the hidden outputs from `world`.

    `take` has a node take a step at once, and carries out its effects.
    """

    def __init__(
        self,
        calls: Calls,
        services: Mapping[str, NodeId],
        world: VirtualWorld,
        faults: Faults,
        random: Random,
        take: Callable[[Node, Request], object],
    ) -> None:
        self.persist, self.send, self.lose = world.persist, world.send, world.lose
        self.arm, self.disarm = world.arm, world.disarm
        self._calls, self._world, self._faults = calls, world, faults
        self._services = {name: world.nodes[node] for name, node in services.items()}
        self._random, self._take, self._fresh = random, take, Fresh()
        self._awaited: dict[Task, Flight] = {}
        self._running: Flight | None = None
        self._target = random.choice([None, *(s for s in calls.sites.values() if s.lands)])
        world.counts |= dict.fromkeys(COUNTS, 0)

    def tell(self, node: Node, effect: Tell) -> None:
        """Put a call or an answer on its way, or pass an output on."""
        if (call := self._calls.made(node.id, effect.output)) is not None:
            flight = self._awaited[call.task] = Flight(call)
            flight.coming = self._travel(flight, self._services[call.site.service], "arrives")
        elif type(effect.output) not in self._calls.returns:
            self._world.tell(node, effect)
        elif (running := self._running) is not None:
            running.returned, self._running = effect.output, None
            self._travel(running, self._world.nodes[running.call.caller], "answered")

    def withhold(self, node: Node, effect: Tell) -> None:
        """Learn of an output of a torn step. A call among them has never left."""
        if type(effect.output) in self._calls.sites:
            self._count("unknown outcomes", "calls never run")
        else:
            self._world.withhold(node, effect)

    def _travel(self, flight: Flight, receiver: Node, stage: _Stage) -> bool:
        """Send a call or its answer, with the faults of a message; return whether it arrives."""
        world, faults, random = self._world, self._faults, self._random
        caller, luck = world.nodes[flight.call.caller], random.random()
        if flight.call.site is self._target and random.random() < _TARGETED:
            luck *= faults.loss + faults.delay
        cut = caller.side != self._services[flight.call.site.service].side
        lost = luck < faults.loss or (cut and (stage == "answered" or random.random() < 0.5))
        time = world.now + world.latency()
        if cut or luck < faults.loss + faults.delay:
            if lost or cut or random.random() > _PATIENT:
                time += self._wait()
                world.schedule(time, CALL, caller, flight, "unknown")
            time += self._wait()
        if not lost:
            world.schedule(time, CALL, receiver, flight, stage)
        return not lost

    def _wait(self) -> int:
        """Draw the time of a few calls, or else a long delay."""
        if self._random.random() < 0.6:
            return self._world.latency() * self._random.randint(1, 8)
        low, high = self._faults.delay_range
        return self._random.randrange(low * 1000, high * 1000 + 1)

    def awaits(self, flight: Flight) -> bool:
        """Whether a task still waits for this very call."""
        return self._awaited.get(flight.call.task) is flight

    def happen(self, node: Node, flight: Flight, stage: _Stage) -> Request | None:
        """Return the step that an event of a call causes at a healthy node, if it causes one."""
        call, self._running = flight.call, None
        if stage == "arrives":
            down = not self._world.nodes[call.caller].up
            if flight.coming and down and self._random.random() < _LINGERING:
                self._world.schedule(self._world.now + self._wait(), CALL, node, flight, stage)
                return None
            coming, flight.coming = flight.coming, False
            pick = self._random.randrange(PICKS) if call.site.picks else 0
            if coming and flight.identity is not None:
                self._count("late effects")
                return Request(node.id, call.lands(flight.identity), pick=pick)
            self._running = flight if coming else None
            return Request(node.id, call.runs(), pick=pick) if coming else None
        if not self.awaits(flight):
            return None
        if stage == "answered":
            del self._awaited[call.task]
            return Request(node.id, call.answered(flight.returned))
        self._give_up(flight)
        return Request(node.id, call.unknown())

    def abandon(self, node: Node) -> None:
        """Give up the calls of a node whose tasks are about to end."""
        for flight in self._of(node):
            self._give_up(flight)

    def refuse_earlier(self, node: Node) -> None:
        """Drop the calls that are on their way to a node, as a service does when it migrates."""
        for _, _, kind, receiver, flight, stage in self._world.heap:
            if kind == CALL and receiver is node and stage == "arrives" and flight.coming:
                flight.coming = False
                self._count("calls never run")

    def interrupt(self, node: Node) -> None:
        """Have the calls of a node end as unknown, before a step that may end its tasks."""
        for flight in self._of(node):
            self._hold_up(flight)
            self._world.schedule(self._world.now + 1, CALL, node, flight, "unknown")

    def _of(self, node: Node) -> list[Flight]:
        return [flight for task, flight in self._awaited.items() if task[0] == node.id]

    def _give_up(self, flight: Flight) -> None:
        self._hold_up(flight)
        del self._awaited[flight.call.task]
        self._count("unknown outcomes")
        if flight.returned is not None:
            self._count("lost answers")
        elif flight.identity is None:
            self._count("calls never run")

    def _hold_up(self, flight: Flight) -> None:
        """Turn a call that is still on its way into a late one, or drop it if it has no effect."""
        call = flight.call
        flight.coming &= call.site.delayed is not None
        if flight.coming and flight.identity is None:
            service, flight.identity = self._services[call.site.service], self._fresh("Call")
            self._take(service, Request(service.id, call.delayed(flight.identity)))

    def _count(self, *kinds: str) -> None:
        for kind in kinds:
            self._world.counts[kind] += 1
