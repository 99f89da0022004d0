"""A driven simulation that can be upgraded, with the same calls as a cluster of processes."""

from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from heapq import heapify
from typing import Any, Final

from accordant_runtime.cluster.driver import NodeOutput
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.plan import sizes
from accordant_runtime.cluster.simulated import SimulatedCluster
from accordant_runtime.cluster.upgrade import Turn
from accordant_runtime.cluster.upgrade_data import UpgradeOptions
from accordant_runtime.cluster.variables import variables
from accordant_runtime.codec import Codec
from accordant_runtime.contract import Message, Module, NodeId, pausing
from accordant_runtime.conversion import Conversion
from accordant_runtime.host.application import RequestError
from accordant_runtime.load import ModuleLike, load
from accordant_runtime.node import Node
from accordant_runtime.simulation.mixed import inner_node, mixture_of, version_of
from accordant_runtime.step import Deliver, Recover, Request
from accordant_runtime.types import Types
from accordant_runtime.versions import upgrades

_BETWEEN: Final = 0.05
"""Virtual seconds between the upgrades of two nodes."""


class UpgradingCluster(SimulatedCluster):
    """A `SimulatedCluster` of `old` that can go to `new` and back; `mixed` has the code of both.

    `added` has the values that only the new version needs: the model has them from the start.
    """

    def __init__(
        self,
        mixed: Module,
        old: Module,
        new: Module,
        nodes: int | Mapping[str, int] = 3,
        *,
        added: UpgradeOptions | None = None,
        **options: Any,
    ) -> None:
        mixture, added = mixture_of(mixed), added or UpgradeOptions()
        assert mixture is not None
        self._mixture, (change,) = mixture, mixture.changes
        constants = {name: dict(c) for name, c in (options.pop("constants", None) or {}).items()}
        for name, more in added.constants.items():
            constants.setdefault(name, {}).update(more)
        for role, class_ in mixed.ROLES.items():
            if class_.VARIABLES.get(change.born) in Types(mixed).constants(class_):
                constants.setdefault(role, {})[change.born] = False
        options["shared"] = {**(options.get("shared") or {}), **added.shared}
        options["answers"] = {**added.answers, **(options.get("answers") or {})}
        size = {**sizes(old, nodes), **added.parameters}
        super().__init__(mixed, size, constants=constants, **options)
        self.module = old
        self._modules = old, new
        self._wanted: dict[NodeId, int] = {}
        self._told: list[NodeOutput] = []
        self._converted = 0  # how many of the world's outputs were looked at
        pairs = list(zip(self._modules, mixture.versions, strict=True))
        self._inward = [Conversion(module, version.module) for module, version in pairs]
        self._outward = [Conversion(version.module, module) for module, version in pairs]

    @property
    def outputs(self) -> list[NodeOutput]:
        """All outputs so far, each in the version that `module` was when it was made."""
        index, made = self._modules.index(self.module), super().outputs
        for told in made[self._converted :]:
            if (output := self._mixture.versions[index].lower(told.output)) is not None:
                self._told.append(NodeOutput(told.node, self._outward[index](output)))
        self._converted = len(made)
        return self._told

    async def request(self, node: NodeId, request: Message) -> bool:
        """Give a node a request of either version; see `Driver`."""
        for inward, version in zip(self._inward, self._mixture.versions, strict=True):
            if (own := inward(request)) is not None:
                request = version.lift(own)
                running = self._mixture.versions[version_of(self._node(node).code)]
                if running.lower(request) is None:
                    raise RequestError(f"{node} runs another version, which lacks this request")
                break
        return await super().request(node, request)

    async def variables(self, node: NodeId) -> dict[str, Any]:
        """Return the variables that a node has in its version; see `Driver`."""
        code = self._up(node).code
        module = self._mixture.versions[version_of(code)].module
        return variables(Codec(module), inner_node(code).code)

    async def upgrade(
        self, module: ModuleLike, options: UpgradeOptions | None = None, turn: Turn | None = None
    ) -> list[str]:
        """Move all nodes to the new version, as `Cluster.upgrade` does."""
        old, new = self._modules
        entry = upgrades(new).get(old.SPEC_SHA256)
        if load(module).SPEC_SHA256 != new.SPEC_SHA256:
            raise ClusterFailure("this simulated cluster can upgrade only to its `upgrade_to`")
        if entry is None or not (entry.proved or (options and options.unproved)):
            raise ClusterFailure("the upgrade is not proved; build the new module with --from")
        behind = [id for id in self.members if not self._wanted.get(id)]
        stop = self._mixture.control(0, "stop")
        self._adopt(new)
        for group in [[id] for id in behind] if stop is None else [behind] * bool(behind):
            async with (turn or nullcontext)(group):
                if stop is not None:
                    self._stop(stop)
                await self._move(group, 1)
        return [f"{id} upgraded" for id in behind] or ["all nodes run this version already"]

    async def roll_back(self, module: ModuleLike, *, unproved: bool = False) -> list[str]:
        """Move all nodes back to the old version, as `Cluster.roll_back` does."""
        if load(module).SPEC_SHA256 != self._modules[0].SPEC_SHA256:
            raise ClusterFailure("this simulated cluster can roll back only to its first module")
        ahead = [id for id in self.members if self._wanted.get(id)]
        if ahead and self._mixture.control(0, "rollback") is None:
            raise ClusterFailure("the rollback is not proved, so it cannot be simulated here")
        for id in ahead:
            await self._move([id], 0)
        self._adopt(self._modules[0])
        return [f"{id} rolled back" for id in ahead] or ["all nodes run this version already"]

    def _adopt(self, module: Module) -> None:
        self._told = self.outputs
        self.module = module

    def _stop(self, request: Message) -> None:
        """Take the full stop, and migrate the services. Only durable links keep their messages."""
        if not any(self._step(Request(id, request)) is not None for id in self.members):
            raise ClusterFailure("the model of the upgrade does not allow a full stop here")
        for id, role in self._roles.items():
            if role in self._mixture.changes[0].migrated:
                self._step(Request(id, self._mixture.control(0, "upgrade")))
        world = self._world
        world.heap[:] = [
            event
            for event in world.heap
            if not isinstance(step := event[2], Deliver)
            or world.in_flight.link(step.message).durable
        ]
        heapify(world.heap)

    async def _move(self, group: Sequence[NodeId], version: int) -> None:
        """Restart the nodes in a version. Those that are down change it when they come up."""
        self._wanted |= dict.fromkeys(group, version)
        for member in (self._nodes[id] for id in group):
            if member.up and self._convert(member) and member.role not in pausing(self._code):
                member.timers.clear()
                self._step(Recover(member.id))
        await self.sleep(_BETWEEN)

    def _convert(self, member: Node) -> bool:
        wanted = self._wanted.get(member.id, 0)
        if member.role not in self._modules[0].ROLES or wanted == version_of(member.code):
            return False
        request = self._mixture.control(0, "upgrade" if wanted else "rollback")
        self._step(Request(member.id, request))
        return True
