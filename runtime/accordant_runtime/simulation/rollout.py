"""When the nodes of a simulated run change their versions.

The moments are drawn as shares of the run's steps, so that a run of any length has an old, a mixed
and a new phase. All draws come from one generator of their own.
"""

from collections.abc import Callable, Mapping
from heapq import heapify
from random import Random
from typing import Final

from accordant_runtime.calls import Calls, services
from accordant_runtime.contract import Message, Module, NodeId, links, pausing
from accordant_runtime.membership import nodes
from accordant_runtime.node import Node
from accordant_runtime.simulation.mixed import Mixture, mixture_of, version_of
from accordant_runtime.simulation.world import DELIVER, ROLLOUT, VirtualWorld
from accordant_runtime.step import Handled, Recover, Request
from accordant_runtime.types import Types

_POLL: Final = 8_000
"""The mean time between two looks at the run's progress, in microseconds."""


def with_first_versions(
    module: Module, cluster: object, given: Mapping[NodeId, Mapping[str, object]], seed: int
) -> dict[NodeId, dict[str, object]]:
    """Add the constants that say in which version each node first starts: mostly the oldest."""
    found = {node: dict(constants) for node, constants in given.items()}
    if (mixture := mixture_of(module)) is None:
        return found
    random = Random(f"{seed}:versions")
    types, late = Types(module), random.choice((0.0, 0.0, 0.3))
    for node, role in nodes(module, cluster).items():
        class_ = module.ROLES[role]
        newer = mixture.changes[0].stop is None and random.random() < late
        for index, change in enumerate(mixture.changes):
            if (born := class_.VARIABLES.get(change.born)) in types.constants(class_):
                found.setdefault(node, {}).setdefault(born, newer and index == 0)
    return found


class Rollout:
    """Moves the nodes through the versions, one change after the other.

    `take` takes a step and carries out its effects; it returns False if that was not possible.
    """

    def __init__(
        self,
        module: Module,
        mixture: Mixture,
        world: VirtualWorld,
        random: Random,
        steps: int,
        take: Callable[[Node, Handled], bool],
    ) -> None:
        self._module = module
        self._mixture = mixture
        self._world = world
        self._random = random
        self._take = take
        self._types = Types(module)
        self._stopped = -1  # the last change whose full stop has happened
        self._nodes = [node for node in world.nodes.values() if node.role not in services(module)]
        moves = sum(
            1 if change.stop else len(self._nodes) * (3 if change.rollback else 1)
            for change in mixture.changes
        )
        first, last = sorted(random.uniform(0.0, 0.85) * steps for _ in range(2))
        self._due = sorted((random.uniform(first, last) for _ in range(moves)), reverse=True)
        world.counts |= {"upgrades": 0, "rollbacks": 0}
        self._public = Calls(module).public
        if self._due:  # without nodes, only a stop is a move
            world.schedule(1, ROLLOUT)

    def is_stopped(self, request: Message) -> bool:
        """Whether this calls a public operation of a version on the other side of a full stop."""
        if (public := self._public.get(type(request))) is None:
            return False
        name, mixture = f"{public.service}.{public.operation}", self._mixture
        first = next(
            index
            for index, version in enumerate(mixture.versions)
            if mixture.plain.REQUESTS.get(version.names("request").get(name, "")) is public.runs
        )
        stops = (index for index, change in enumerate(mixture.changes) if change.stop)
        return any((first <= index) == (index <= self._stopped) for index in stops)

    def poll(self, taken: int) -> None:
        """Make the next move if the run has come that far."""
        world = self._world
        if taken >= self._due[-1] and self._move():
            self._due.pop()
        if self._due:
            world.schedule(world.now + 1 + int(self._random.expovariate(1.0) * _POLL), ROLLOUT)

    def restarted(self, node: Node) -> None:
        """Upgrade a node that was down at a full stop, before it recovers."""
        while (index := version_of(node.code)) <= self._stopped:
            if not self._change(node, index, "upgrade"):
                return

    def _move(self) -> bool:
        mixture, random, nodes = self._mixture, self._random, self._nodes
        up = [node for node in nodes if node.up]
        index = min((version_of(node.code) for node in nodes), default=0)
        index = min(max(index, self._stopped + 1), len(mixture.changes) - 1)
        if mixture.changes[index].stop is not None:
            return index <= self._stopped or self._stop(index)
        moves = [
            (node, "upgrade" if version_of(node.code) == index else "rollback")
            for node in up
            if node.healthy
        ]
        moves = [(node, kind) for node, kind in moves if self._can(node, index, kind)]
        forward = [move for move in moves if move[1] == "upgrade"]
        if not moves:
            return len(up) == len(nodes)
        node, kind = random.choice(forward if forward and random.random() < 0.4 else moves)
        return self._restart(node, index, kind)

    def _stop(self, index: int) -> bool:
        """Stop all nodes at once, and start them in the next version."""
        world, request = self._world, self._mixture.control(index, "stop")
        nodes = self._nodes
        able = [n for n in nodes if version_of(n.code) == index and self._can(n, index, "stop")]
        if not nodes:  # a service takes the step
            able = [n for n in world.nodes.values() if self._can(n, index, "stop")]
        if any(node.up and not node.healthy for node in nodes) or not any(
            self._take(node, Request(node.id, request)) for node in able if node.up
        ):
            return False
        self._stopped = index
        world.counts["upgrades"] += not nodes  # only the code that calls has changed
        durable = {class_ for class_, link in links(self._module).items() if link.durable}
        world.heap[:] = [e for e in world.heap if e[2] != DELIVER or type(e[4]) in durable]
        heapify(world.heap)
        for service in world.nodes.values():
            if service.role in self._mixture.changes[index].migrated:
                self._change(service, index, "upgrade")
        for node in nodes:
            if node.up:
                self._restart(node, index, "upgrade")
        return True

    def _can(self, node: Node, index: int, kind: str) -> bool:
        request = self._mixture.control(index, kind)
        role = self._module.ROLES[node.role]
        return request is not None and self._types.handlers(role, type(request))

    def _restart(self, node: Node, index: int, kind: str) -> bool:
        changed = self._change(node, index, kind)
        if changed and node.role not in pausing(self._module):
            node.timers.clear()
            self._take(node, Recover(node.id))
        return changed

    def _change(self, node: Node, index: int, kind: str) -> bool:
        changed = self._take(node, Request(node.id, self._mixture.control(index, kind)))
        self._world.counts[f"{kind}s"] += changed
        return changed
