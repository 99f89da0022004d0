"""Who owns the least value of an ordered type whose values have owners.

The language does not say which node `zero.owner` is, only that it is one, and the same for all
nodes, for ever. Generated code takes the first node of the role in its `Cluster`. So that is chosen
here, for the roles where code asks for it: the node whose name comes first, wherever it stands in
the cluster file. Data remembers the choice. What was stored before there was this rule remembers
the first node of the file with which it is opened again, as it was meant then.

A cluster file may name the nodes in `zero`, for a node that begins anew beside such data.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import replace
from types import CodeType, FunctionType
from typing import Any

from accordant_runtime.contract import Module, NodeId
from accordant_runtime.host.config import ClusterConfig, ConfigError
from accordant_runtime.types import NodeShape, Types

type Owners = Mapping[str, NodeId]
"""By role, the node that owns the least values."""


def choose(module: Module, config: ClusterConfig) -> tuple[Owners, Owners]:
    """Return who owns the least values: for new data, and for data that does not say.

    Both are empty if no code asks. Raises `ConfigError` if the cluster file names a wrong node.
    """
    members = {
        role: [n.id for n in config.founders.values() if n.role == role] for role in module.ROLES
    }
    for role, node in config.zero.items():
        if node not in members.get(role, ()):
            raise ConfigError(f"`zero` in the cluster file: there is no {role} called {node}")
    asked = [role for role in _asked(module) if members[role] and not config.alone]
    return (
        {role: config.zero.get(role, min(members[role])) for role in asked},
        {role: config.zero.get(role, members[role][0]) for role in asked},
    )


def settle(config: ClusterConfig, stored: str) -> Owners:
    """Return the owners that a node's data remembers, as `remembered` has them.

    Raises `ConfigError` if the cluster file names others.
    """
    owners: dict[str, NodeId] = json.loads(stored) if stored else {}
    for role, node in owners.items():
        if config.zero.get(role, node) != node:
            raise ConfigError(
                f"`zero` in the cluster file names {config.zero[role]}, but this node's data "
                f"records {node} as the {role} that owns `zero`"
            )
    return owners


def remembered(owners: Owners) -> str:
    """Return owners as text, empty if there are none."""
    return json.dumps(dict(sorted(owners.items()))) if owners else ""


def arrange(module: Module, cluster: Any, owners: Owners) -> Any:
    """Return the module's `Cluster` with the owners of the least values first in their roles."""
    for role, owner in owners.items():
        field = module.CLUSTER_FIELDS[role]
        others = (node for node in getattr(cluster, field) if node != owner)
        cluster = replace(cluster, **{field: (owner, *others)})
    return cluster


def _asked(module: Module) -> tuple[str, ...]:
    """Return the roles that own ordered values, if any code of the module asks for an owner.

    A module has no table of that, but its functions have the names that they use.
    """
    functions = (f for role in module.ROLES.values() for f in vars(role).values())
    codes = (f.__code__ for f in functions if isinstance(f, FunctionType))
    if not any("owner" in names for code in codes for names in _names(code)):
        return ()
    types = Types(module)
    found = set()
    for zero in module.ORDEREDS.values():
        for part in types.of_class(type(zero)).parts if isinstance(zero, tuple) else ():
            found |= set(part.roles) if isinstance(part, NodeShape) else set()
    return tuple(sorted(found))


def _names(code: CodeType) -> Iterator[tuple[str, ...]]:
    """Yield the names that a function uses, and those inside it."""
    yield code.co_names
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _names(constant)
