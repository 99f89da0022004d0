"""The nodes and parameters of a module's `Cluster`."""

from typing import Any

from accordant_common.errors import AccordantError

from accordant_runtime.contract import Module, NodeId, optional_table


class ClusterError(AccordantError):
    """A cluster cannot be made as asked for; the message says why and what is possible."""


def nodes(module: Module, cluster: Any) -> dict[NodeId, str]:
    """Return the role of each node, in the order of roles and of nodes in them."""
    return {
        node: role
        for role in module.ROLES
        for node in getattr(cluster, module.CLUSTER_FIELDS[role])
    }


def by_role(module: Module, cluster: Any) -> dict[str, tuple[NodeId, ...]]:
    """Return the nodes of each role."""
    return {role: tuple(getattr(cluster, module.CLUSTER_FIELDS[role])) for role in module.ROLES}


def parameters(module: Module, cluster: Any) -> dict[str, int]:
    """Return the value of each parameter of the protocol."""
    return {
        name: getattr(cluster, field)
        for name, field in module.CLUSTER_FIELDS.items()
        if name not in module.ROLES
    }


def fixed_roles(module: Module) -> dict[str, str]:
    """Return the roles whose nodes can neither join nor leave, each with the reason."""
    table = optional_table(module, "FIXED_ROLES")
    if table is None:
        return dict.fromkeys(module.ROLES, "the module predates membership changes; rebuild it")
    return dict(table)


def open_roles(module: Module) -> frozenset[str]:
    """Return the roles whose nodes may join and leave a running cluster."""
    return frozenset(module.ROLES.keys() - fixed_roles(module).keys())


def refusal(module: Module, role: str) -> str:
    """Return why the nodes of a role that is not open cannot change."""
    return f"the nodes of the role {role} are fixed: {fixed_roles(module)[role]}"
