"""What a node's data records of its earlier versions, and the cluster as those saw it."""

import json
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final

from accordant_runtime.calls import node_roles
from accordant_runtime.contract import NodeId
from accordant_runtime.conversion import Unrepresentable
from accordant_runtime.host.config import ClusterConfig, ConfigError, constants_by_node, shared_data
from accordant_runtime.host.membership.directory import SAME_ROLES
from accordant_runtime.roster import fixed_roles
from accordant_runtime.shared import shared_constants
from accordant_runtime.types import spec_name
from accordant_runtime.versions import Upgrade

VERSIONS: Final = "versions"
"""The note with the history, in JSON: one entry per migration or rollback, oldest first.

Each has `from`, `to` and `time`, and `override` if it was not proved. A migration also has the
`cluster` and `zero` of the identity that it replaced.
"""


def history(notes: Mapping[Any, Any]) -> list[dict[str, Any]]:
    """Return the migrations and rollbacks of a node's data."""
    entries: list[dict[str, Any]] = json.loads(notes.get(VERSIONS, "[]"))
    return entries


def left(notes: Mapping[Any, Any], version: str) -> dict[str, Any]:
    """Return the entry of the last migration from a version; empty if there was none."""
    entries = [e for e in history(notes) if e["from"] == version and "cluster" in e]
    return entries[-1] if entries else {}


def earlier_config(
    upgrade: Upgrade, config: ClusterConfig, id: NodeId, described: str | None
) -> ClusterConfig:
    """Return the old version's config for one of the new version; it may raise `ConfigError`.

    Parameters and constants that the new version lacks are taken from `described`, the `cluster`
    in the old identity of the node `id`.
    """
    new, old, down = upgrade.new, upgrade.old, upgrade.down
    if changed := sorted({*node_roles(old)} ^ {*node_roles(new)}):
        raise ConfigError(f"only one version has the role {changed[0]}, and {SAME_ROLES}")
    for node in config.everyone.values():
        if node.role in fixed_roles(old) and (node.join or node.id in config.removed):
            raise ConfigError(
                f"{node.id} has joined or left, and the version {upgrade.sha256[:12]} does not "
                f"allow that for a {node.role}"
            )
    facts, cluster = json.loads(described or "{}"), config.cluster(new)
    known = {**facts.get("parameters", {}), **config.parameters}
    ours, shared = shared_constants(new), {}
    for name, constant in shared_constants(old).items():
        shared[name] = json.loads(facts.get(f"shared constant {name}", "null"))
        if name in ours:
            value = getattr(cluster, ours[name].field)
            with suppress(Unrepresentable):
                value = down.of(ours[name].shape(value), constant.shape(value))(value)
                shared[name] = shared_data(old, {name: value}).get(name)
    nodes = {}
    for node in (config.founders | {id: config.nodes[id]}).values():
        source, target = new.ROLES[node.role], old.ROLES[node.role]
        stored = facts.get("constants", {}) if node.role == config.nodes[id].role else {}
        constants = {spec_name(target, name): data for name, data in stored.items()}
        needed = node.id == id or hasattr(old, "broken_assumptions")
        given = config.constants(new, node.id) if needed else {}
        shapes = down.source.constants(source)
        for argument, shape in down.target.constants(target).items():
            name = spec_name(target, argument)
            if (own := source.VARIABLES.get(name)) in given:
                with suppress(Unrepresentable):
                    values = {node.id: {name: down.of(shapes[own], shape)(given[own])}}
                    constants |= constants_by_node(old, {node.id: node.role}, values)[node.id]
        nodes[node.id] = replace(node, constants=_present(constants))
    return replace(
        config,
        nodes=nodes,
        removed={},
        parameters={name: value for name, value in known.items() if name in old.CLUSTER_FIELDS},
        shared=_present(shared),
    )


def _present(table: Mapping[str, Any]) -> dict[str, Any]:
    """Return a table as in a cluster file, which leaves out `none`."""
    return {name: value for name, value in table.items() if value is not None}
