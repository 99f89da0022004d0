"""Who takes part: from a number of nodes for each role to a module's `Cluster`."""

from collections.abc import Mapping
from typing import Any

from accordant_runtime.constants import complete_cluster
from accordant_runtime.contract import Module
from accordant_runtime.payload_boundary import converted, pack_unhashable
from accordant_runtime.roster import ClusterError, by_role, nodes, parameters
from accordant_runtime.shared import shared_constants

__all__ = [
    "DEFAULT_SIZE",
    "ClusterError",
    "by_role",
    "make_cluster",
    "node_prefixes",
    "nodes",
    "parameters",
]

DEFAULT_SIZE = 3


def make_cluster(
    module: Module,
    sizes: Mapping[str, int] | None = None,
    shared: Mapping[str, Any] | None = None,
) -> Any:
    """Return an instance of the module's `Cluster`, with the given numbers of nodes.

    `sizes` has the number of nodes of each role, and the value of each parameter. A role that is
    left out has three nodes, or one if it is `single`. Every parameter must be given, since only
    the spec knows which values it may have.

    Nodes are named after their role, such as `a1` and `a2` for acceptors. More letters are used if
    the first letter would be ambiguous.

    `shared` has the shared constants by name. Those that you leave out keep the spec's default, if
    there is one. Otherwise a set of nodes has all nodes. A function that returns a node, such as
    the leader of each term, returns the role's nodes in turn. Other constants get arbitrary values.
    If these choices break the spec's assumptions, different ones are tried.

    Raises `ClusterError` if the sizes or constants do not fit the spec.
    """
    given = dict(sizes or {})
    unknown = [name for name in given if name not in module.CLUSTER_FIELDS]
    if unknown:
        known = ", ".join(module.CLUSTER_FIELDS)
        raise ClusterError(f"no role or parameter is called `{unknown[0]}`; there are: {known}")
    missing = [name for name in module.CLUSTER_FIELDS if name not in {*module.ROLES, *given}]
    if missing:
        option = ",".join(f"{name}=N" for name in missing)
        raise ClusterError(
            f"the parameter `{missing[0]}` needs a value; on the command line, --nodes {option}"
        )
    prefixes = node_prefixes(tuple(module.ROLES))
    values: dict[str, Any] = {}
    for name, field in module.CLUSTER_FIELDS.items():
        if name not in module.ROLES:
            values[field] = given[name]
            continue
        size = given.get(name, 1 if name in module.SINGLE else DEFAULT_SIZE)
        values[field] = tuple(f"{prefixes[name]}{number}" for number in range(1, size + 1))
    try:
        packed = dict(shared or {})
        for name, constant in shared_constants(module).items() if packed else ():
            if name in packed:
                packed[name] = converted(
                    constant.shape(packed[name]), pack_unhashable, packed[name]
                )
        return complete_cluster(module, values, packed)
    except (TypeError, ValueError) as error:
        raise ClusterError(str(error)) from None


def node_prefixes(roles: tuple[str, ...]) -> dict[str, str]:
    """Return for each role the shortest start of its name, in lower case, that is its own."""
    prefixes: dict[str, str] = {}
    for role in roles:
        others = [other.lower() for other in roles if other != role]
        lower = role.lower()
        prefixes[role] = next(
            (
                lower[:length]
                for length in range(1, len(lower) + 1)
                if not any(other.startswith(lower[:length]) for other in others)
            ),
            lower + "_",
        )
    return prefixes
