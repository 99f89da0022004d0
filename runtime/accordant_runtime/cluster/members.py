"""Adding, removing and replacing the nodes of a running local cluster.

The cluster's side is here: names, ports, data, processes and links. The change itself is made as on
separate hosts (raft/administration.py).
"""

import re
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from typing import Any

from accordant_runtime.calls import node_roles
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.plan import ADMIN, new_node, write_config
from accordant_runtime.cluster.upgrade_data import refusing
from accordant_runtime.contract import NodeId
from accordant_runtime.host.config import ClusterConfig
from accordant_runtime.host.raft_state import reconfigurable
from accordant_runtime.membership import node_prefixes
from accordant_runtime.raft.administration import Administration, MembershipError, MemberStatus
from accordant_runtime.roster import open_roles, refusal
from accordant_runtime.wire.calls import ClientError


class Membership:
    """The methods of `Cluster` that change its members.

    They raise `ClusterFailure`, and `TimeoutError` if a change is not complete in `seconds`. A node
    whose addition has timed out keeps running; `promote` finishes that, and `remove` undoes it.
    """

    async def add(
        self,
        role: str | None = None,
        *,
        learner: bool = False,
        constants: Mapping[str, object] | None = None,
        seconds: float = 60.0,
    ) -> NodeId:
        """Start a new node, and return its name. In Raft it becomes a voter, unless `learner`.

        Its role must be open, which means that the spec does not depend on a fixed set of its
        nodes.
        """
        cluster: Any = self
        async with cluster.reconfiguring:
            node = await _start(cluster, role, constants or {})
            await _administer(cluster, seconds, lambda admin: admin.add(node, learner=learner))
        return node

    async def promote(self, node: NodeId, *, seconds: float = 60.0) -> None:
        """Make a node of Raft a voter."""
        cluster: Any = self
        async with cluster.reconfiguring:
            await _administer(cluster, seconds, lambda admin: admin.add(cluster.node(node)))

    async def remove(self, node: NodeId, *, seconds: float = 60.0) -> None:
        """Remove a node for ever, whether it is up or not. Its files stay."""
        cluster: Any = self
        async with cluster.reconfiguring:
            old = cluster.node(node)
            await _retire(cluster, old, seconds, lambda admin: admin.remove(old))

    async def replace(self, node: NodeId, *, seconds: float = 60.0) -> NodeId:
        """Put a new node with the same constants in the place of another; return its name."""
        cluster: Any = self
        async with cluster.reconfiguring:
            old = cluster.config.nodes[cluster.node(node)]
            new = await _start(cluster, old.role, old.constants)
            await _retire(cluster, old.id, seconds, lambda admin: admin.replace(old.id, new))
        return new

    async def transfer(self, node: NodeId, *, seconds: float = 60.0) -> None:
        """Make a voter of Raft the leader."""
        cluster: Any = self
        async with cluster.reconfiguring:
            await _administer(cluster, seconds, lambda admin: admin.transfer(cluster.node(node)))

    async def membership(self) -> list[MemberStatus]:
        """Return what `accordant members list` shows."""
        found: list[MemberStatus] = await _administer(self, 0.0, Administration.members)
        return found


async def _administer(
    cluster: Any, seconds: float, act: Callable[[Administration], Awaitable[Any]]
) -> Any:
    try:
        with refusing(cluster.layout):
            return await act(
                Administration(cluster.config, ADMIN, seconds=seconds, notice=cluster.note)
            )
    except (MembershipError, ClientError) as error:
        raise ClusterFailure(str(error)) from None


async def _start(cluster: Any, role: str | None, constants: Mapping[str, object]) -> NodeId:
    """Create a joiner and start its process."""
    module, config = cluster.module, cluster.config
    known = node_roles(module)
    roles = sorted(open_roles(module)) or known[:1]
    if role is None and len(roles) > 1:
        raise ClusterFailure(f"name the role of the new node: {' or '.join(roles)}")
    role = role or roles[0]
    if role not in known:
        raise ClusterFailure(f"no role is called `{role}`; there are: {', '.join(known)}")
    if role not in open_roles(module):
        raise ClusterFailure(refusal(module, role))
    _require_one_version(cluster)
    if reconfigurable(module):
        await cluster.membership()  # nothing is created if no node answers
    prefix = node_prefixes(tuple(module.ROLES))[role]
    numbers = (re.fullmatch(rf"{re.escape(prefix)}(\d+)", id) for id in config.everyone)
    id = f"{prefix}{1 + max((int(found[1]) for found in numbers if found), default=0)}"
    with refusing(cluster.layout):
        ports = cluster.reserved_ports
        await _adopt(cluster, new_node(module, cluster.layout, config, id, role, constants, ports))
    await cluster.restart(id)
    return id


async def _retire(
    cluster: Any, id: NodeId, seconds: float, act: Callable[[Administration], Awaitable[None]]
) -> None:
    _require_one_version(cluster)
    process = cluster.process(id)
    process.leaving = True
    try:
        await _administer(cluster, seconds, act)
    except ClusterFailure:
        process.leaving = False
        raise
    await process.stop()
    config: ClusterConfig = cluster.config
    nodes = {name: node for name, node in config.nodes.items() if name != id}
    with refusing(cluster.layout):
        await _adopt(
            cluster, replace(config, nodes=nodes, removed={**config.removed, id: config.nodes[id]})
        )


async def _adopt(cluster: Any, config: ClusterConfig) -> None:
    write_config(cluster.layout.config, config)
    await cluster.arrange(config)


def _require_one_version(cluster: Any) -> None:
    if cluster.versions.behind:
        raise ClusterFailure("an upgrade is incomplete; finish it or roll it back first")
