"""A node that runs without a cluster file, because it deals only with services.

The module's table `NEEDS_CLUSTER` has the roles that cannot. The others are open (the compiler's
`emit/interface/open_roles.py`), exchange no messages, and neither their code nor that of a service
reads who the nodes are. So their steps are the same in every cluster, and a run of such processes
is a run of the model that has all of them, provided that no two have the same name.
"""

from collections.abc import Mapping
from typing import Any

from accordant_runtime.calls import needing_cluster, node_roles, without_roles
from accordant_runtime.contract import Module, NodeId, shared_fields
from accordant_runtime.host.config import (
    NOWHERE,
    Address,
    ClusterConfig,
    ConfigError,
    NodeConfig,
    constants_by_node,
    is_name,
    shared_data,
)


def alone(
    module: Module,
    id: NodeId,
    role: str | None,
    constants: Mapping[str, object],
    metrics: Address | None = None,
) -> ClusterConfig:
    """Return what stands for the cluster file of one node; raises `ConfigError`.

    `constants` has the node's own, the shared ones and the parameters.
    """
    roles = node_roles(module)
    reasons = needing_cluster(module)
    if reasons is None:
        raise ConfigError(f"{module.PROTOCOL} has no services, so its nodes need a cluster file")
    if not roles:
        raise ConfigError(without_roles(module))
    if role is None and len(roles) == 1:
        role = roles[0]
    if role not in roles:
        problem = "name the node's role" if role is None else f"no role is called `{role}`"
        raise ConfigError(f"{problem}; there are: {', '.join(roles)}")
    if role in reasons:
        raise ConfigError(f"a {role} needs a cluster file: {reasons[role]}")
    if not isinstance(id, str) or not is_name(id):
        raise ConfigError(
            f"{id!r} cannot name a node: use letters, digits, `_`, `-` and `.`, 63 at most"
        )
    own = dict(constants)
    parameters, shared = _common(module, own)
    encoded = constants_by_node(module, {id: role}, {id: own})[id]
    node = NodeConfig(id, role, NOWHERE, metrics=metrics, constants=encoded)
    return ClusterConfig(module.PROTOCOL, {id: node}, parameters, shared=shared, alone=True)


def without_nodes(module: Module, constants: Mapping[str, object]) -> ClusterConfig:
    """Return what stands for the cluster file of code that only calls public operations."""
    others = dict(constants)
    parameters, shared = _common(module, others)
    for name in others:
        raise ConfigError(f"{module.PROTOCOL} has no shared constant or parameter `{name}`")
    return ClusterConfig(module.PROTOCOL, {}, parameters, shared=shared, alone=True)


def _common(module: Module, own: dict[str, object]) -> tuple[dict[str, int], dict[str, Any]]:
    """Take the parameters and the shared constants out of some constants."""
    parameters = {}
    for name in module.CLUSTER_FIELDS.keys() - module.ROLES.keys():
        value = own.pop(name, None)
        if type(value) is not int or value < 0:
            raise ConfigError(f"the constants need the parameter `{name}`, a whole number from 0")
        parameters[name] = value
    shared = shared_data(module, {n: own.pop(n) for n in shared_fields(module) if n in own})
    return parameters, shared
