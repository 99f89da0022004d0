"""What makes a cluster this one, as text: for a node's store, and for its peers."""

import json
from collections.abc import Mapping
from typing import Any

from accordant_runtime.calls import node_roles
from accordant_runtime.codec import Codec
from accordant_runtime.contract import Module, NodeId, clock_drift, clock_skew, links, time_bounds
from accordant_runtime.host.config import ClusterConfig
from accordant_runtime.host.membership.zero_owner import choose, remembered
from accordant_runtime.membership import parameters
from accordant_runtime.roster import fixed_roles
from accordant_runtime.shared import encode_shared
from accordant_runtime.storage.store import Identity
from accordant_runtime.types import spec_name


def identity(module: Module, config: ClusterConfig, id: NodeId) -> Identity:
    """Return whose the data of a node is; `ConfigError` if the cluster file does not fit."""
    return Identity(
        module.PROTOCOL,
        module.SPEC_SHA256,
        id,
        config.everyone[id].role,
        describe(module, config.founding(module), config.constants(module, id)),
        *map(remembered, choose(module, config)),
    )


def describe(module: Module, cluster: Any, constants: Mapping[str, object]) -> str:
    """Return the members of each role, the parameters, and a node's constants, as text.

    Equal texts mean equal clusters; where nodes are, and their order, is no part of it.
    """
    codec = Codec(module)
    members = {
        role: sorted(getattr(cluster, module.CLUSTER_FIELDS[role]))
        for role in sorted(node_roles(module))
    }
    return json.dumps(
        {
            "roles": members,
            "parameters": dict(sorted(parameters(module, cluster).items())),
            "constants": {name: codec.encode(constants[name]) for name in sorted(constants)},
            **assumed(module, cluster),
        }
    )


def assumed(module: Module, cluster: Any) -> dict[str, str]:
    """Return the module's links, time bounds and shared constants as text; empty if it has none.

    They are part of the stored identity and of the handshake. So a runtime that does not know them,
    and would run the module without them, can neither open a node's data nor join its cluster.
    """
    found = {
        f"shared constant {name}": json.dumps(value, sort_keys=True)
        for name, value in sorted(encode_shared(module, cluster).items())
    }
    if table := links(module):
        named = {name: table[class_] for name, class_ in module.MESSAGES.items() if class_ in table}
        found["links"] = json.dumps(named, sort_keys=True)
    if (drift := clock_drift(module)) is not None:
        found["clock drift"] = "/".join(map(str, drift))
    if (skew := clock_skew(module)) is not None:
        found["clock skew"] = str(skew)
    if any(bounds := time_bounds(module)):
        found["time bounds"] = json.dumps(bounds)
    return found


def shared(
    module: Module, cluster: Any, config: ClusterConfig, zero: Mapping[str, NodeId]
) -> dict[str, str]:
    """Return what all nodes have to have in common, by what it is.

    These are the founders with their roles, the parameters, and, where code asks for it, the owners
    of the least values. Constants are each node's own, and a proof takes any; but where the spec
    assumes something of them, it is of those of all founders.
    """
    founders = config.founders.values()
    members = {
        f"nodes of the role {role}": " ".join(sorted(n.id for n in founders if n.role == role))
        for role in node_roles(module)
    }
    fixed = {f"parameter {name}": str(v) for name, v in parameters(module, cluster).items()}
    owners = {f"owner of `zero` for {role}": node for role, node in zero.items()}
    found, codec = members | fixed | owners | assumed(module, cluster), Codec(module)
    for node in founders if hasattr(module, "broken_assumptions") else ():
        constants = {
            spec_name(module.ROLES[node.role], name): codec.encode(value)
            for name, value in config.constants(module, node.id).items()
        }
        found[f"constants of {node.id}"] = json.dumps(constants, sort_keys=True)
    return found


def founding(module: Module, config: ClusterConfig, zero: Mapping[str, NodeId]) -> dict[str, str]:
    """Return what all callers of a service must agree on, besides their settings.

    Nodes with other cluster files refuse each other as peers, but could still meet in a service.
    """
    roles = () if config.alone else fixed_roles(module).keys() & node_roles(module)
    nodes = sorted(config.founders.items())
    return {
        f"nodes of the role {role}": " ".join(id for id, node in nodes if node.role == role)
        for role in sorted(roles)
    } | {f"owner of `zero` for {role}": node for role, node in zero.items()}
