"""The files of a local cluster across versions: its nodes' data, and its cluster files."""

import asyncio
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from accordant_runtime.calls import services
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.plan import Layout, write_config
from accordant_runtime.cluster.services import refuse
from accordant_runtime.contract import Module, NodeId, pausing, shared_fields, stopping
from accordant_runtime.groups import service_of
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.config import (
    ClusterConfig,
    ConfigError,
    constants_by_node,
    read_config,
    shared_data,
)
from accordant_runtime.host.membership.identity import identity
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.host.upgrades.data import (
    TYPES_ONLY,
    Preview,
    migrate,
    pending,
    preview,
    require_proof,
    require_rollback,
    roll_back,
)
from accordant_runtime.host.upgrades.history import earlier_config
from accordant_runtime.host.upgrades.service_overrides import (
    Unproved,
    find_unproved,
    states_to_check,
    upgrade_anyway,
)
from accordant_runtime.load import LoadError
from accordant_runtime.storage.directory import StorageError, unusable
from accordant_runtime.storage.store import DATABASE
from accordant_runtime.types import Types, spec_name
from accordant_runtime.versions import Upgrade, upgrade_from

type Check = Callable[[Mapping[NodeId, Preview]], str]
"""Checks stored state and returns how, in words, or raises `StorageError`."""


@dataclass(frozen=True, slots=True)
class UpgradeOptions:
    """How to upgrade a cluster.

    `constants`, `shared`, `parameters` and `answers` give those that the new version adds, as for
    `Cluster`. `unproved` overrides a missing proof; `check` then sees the state of all nodes first.
    """

    constants: Mapping[str, Mapping[str, object]] = field(default_factory=dict)
    shared: Mapping[str, object] = field(default_factory=dict)
    parameters: Mapping[str, int] = field(default_factory=dict)
    answers: Mapping[str, object] = field(default_factory=dict)
    unproved: bool = False
    check: Check | None = None


@contextmanager
def refusing(layout: Layout) -> Iterator[None]:
    """Turn what can go wrong with modules, configs and data into `ClusterFailure`."""
    try:
        yield
    except (ConfigError, LoadError, RequestError, StorageError) as error:
        raise ClusterFailure(str(error)) from None
    except OSError as error:
        if error.errno is None:
            raise  # a timeout
        raise ClusterFailure(unusable(layout.directory, error)) from None


def adapted(config: ClusterConfig, module: Module, options: UpgradeOptions) -> ClusterConfig:
    """Return a config with the constants that `module` has; `ConfigError` if one is missing."""
    roles = {id: node.role for id, node in config.everyone.items()}
    if config.protocol != module.PROTOCOL or not module.ROLES.keys() >= set(roles.values()):
        config.cluster(module)  # which says what is wrong
    given, types, nodes = constants_by_node(module, roles, options.constants), Types(module), {}
    for id, node in config.everyone.items():
        class_ = module.ROLES[node.role]
        names = {n for name in types.constants(class_) for n in (name, spec_name(class_, name))}
        constants = _only(node.constants, names) | given[id]
        nodes[id] = replace(node, constants={n: v for n, v in constants.items() if v is not None})
    found = replace(
        config,
        nodes=_only(nodes, config.nodes),
        removed=_only(nodes, config.removed),
        parameters={**_only(config.parameters, module.CLUSTER_FIELDS), **options.parameters},
        shared=_only(config.shared, shared_fields(module)) | shared_data(module, options.shared),
    )
    found.cluster(module)
    for id in found.nodes:
        found.constants(module, id)
    return found


def _only(table: Mapping[str, Any], names: Collection[str]) -> dict[str, Any]:
    return {name: value for name, value in table.items() if name in names}


def _saved(layout: Layout, version: str) -> Path:
    return layout.directory / f"cluster-{version[:12]}.toml"


def save_config(layout: Layout, upgrades: Collection[Upgrade]) -> None:
    """Keep a copy of the cluster file for a rollback, if it is still that of an old version."""
    config = read_config(layout.config)
    for upgrade in upgrades:
        with suppress(ConfigError):
            if adapted(config, upgrade.old, UpgradeOptions()) == config:
                write_config(_saved(layout, upgrade.sha256), config)


def earlier_values(layout: Layout, old: Module, config: ClusterConfig) -> UpgradeOptions:
    """Return the constants and parameters that a cluster had in an earlier version, if known."""
    path = _saved(layout, old.SPEC_SHA256)
    return values_of(read_config(path), config) if path.exists() else UpgradeOptions()


def values_of(source: ClusterConfig, config: ClusterConfig) -> UpgradeOptions:
    """Return the constants and parameters of one config, for the nodes of another."""
    constants = {id: node.constants for id, node in source.nodes.items() if id in config.nodes}
    return UpgradeOptions(constants, source.shared, source.parameters)


def way_back(new: Module, old: Module) -> Upgrade:
    """Return the upgrade from `old` to `new`; `ClusterFailure` if there is none."""
    upgrade = upgrade_from(new, old.SPEC_SHA256)
    if upgrade is None and upgrade_from(old, new.SPEC_SHA256):
        raise ClusterFailure(
            "the versions are the wrong way round: `accordant cluster upgrade` goes to the newer "
            "one, and `accordant cluster rollback` to the older"
        )
    if upgrade is None:
        raise ClusterFailure(
            f"the module with the hash {new.SPEC_SHA256[:12]} was not built for an upgrade from "
            f"{old.SPEC_SHA256[:12]}; build it with `accordant build NEW --from OLD`"
        )
    return upgrade


def require_restarts(module: Module) -> None:
    """Raise `ClusterFailure` if some nodes could not return from the restart of an upgrade."""
    for role in sorted(stopping(module) - pausing(module)):
        raise ClusterFailure(
            f"the spec does not let a {role} restart, so its nodes cannot change their version. "
            "Start a new cluster"
        )


def require_same_constants(
    old: Module, before: ClusterConfig, new: Module, config: ClusterConfig
) -> None:
    """Raise `ClusterFailure` if a new config changes a value that the nodes' data records."""
    upgrade = upgrade_from(new, old.SPEC_SHA256)
    for id in config.nodes:
        stored, seen = identity(old, before, id).cluster, config
        if upgrade is not None:
            seen = earlier_config(upgrade, config, id, stored)
        if (found := identity(old, seen, id).cluster) != stored:
            raise ClusterFailure(
                f"an upgrade cannot change existing constants or parameters: {id} has {stored}, "
                f"and would get {found}"
            )


def with_data(layout: Layout, config: ClusterConfig) -> list[NodeId]:
    """Return the nodes that have not lost their disks."""
    return [id for id in config.nodes if (layout.data(id) / DATABASE).exists()]


def check_previews(previews: Mapping[NodeId, Preview], options: UpgradeOptions) -> str | None:
    """Return the override for migrations that have no proof, after its check."""
    if not options.unproved:
        return None
    return options.check(previews) if options.check and previews else TYPES_ONLY


def previews_of(layout: Layout, module: Module, config: ClusterConfig) -> dict[NodeId, Preview]:
    """Migrate all stopped nodes in memory; raises what a migration would, but for the disk."""
    return {id: preview(module, id, config, layout.data(id)) for id in with_data(layout, config)}


def migrate_node(
    layout: Layout, module: Module, config: ClusterConfig, id: NodeId, override: str | None
) -> bool:
    """Migrate a stopped node, and write that to its log; return whether it needed that."""
    with _logger(layout, id) as logger:
        # A local cluster is for tests, and a refusal here would leave it half upgraded.
        return id in with_data(layout, config) and migrate(
            module,
            id,
            config,
            layout.data(id),
            logger=logger,
            override=override,
            accepts_history=True,
        )


def roll_back_node(
    layout: Layout, upgrade: Upgrade, config: ClusterConfig, id: NodeId, override: bool
) -> None:
    """Roll a stopped node back, and write that to its log. `config` is the newer version's."""
    if id in with_data(layout, config):
        with _logger(layout, id) as logger:
            new, data = upgrade.new, layout.data(id)
            roll_back(new, id, config, data, logger=logger, to=upgrade.sha256, override=override)


@contextmanager
def _logger(layout: Layout, id: NodeId) -> Iterator[Any]:
    log = (layout.node(id) / "log").open("a", encoding="utf-8")
    try:
        yield node_logger(id, stream=log)
    finally:
        with suppress(OSError):  # a line that a full disk refuses is lost, as in the node
            log.close()


def upgrade_what_is_down(layout: Layout, module: Module, options: UpgradeOptions) -> list[str]:
    """Migrate all nodes of a cluster that is down, and return a report.

    The caller holds the directory. Raises `ClusterFailure`.
    """
    with refusing(layout):
        config = adapted(read_config(layout.config), module, options)
        found = (pending(module, layout.data(id)) for id in with_data(layout, config))
        upgrades = {upgrade.sha256: upgrade for upgrade in found if upgrade is not None}.values()
        for upgrade in upgrades:
            require_proof(upgrade, override=options.unproved)
        previews = previews_of(layout, module, config)
        unproved: dict[str, Unproved] = {}
        override = None
        if options.unproved:
            lacks_proof = any(upgrade.proved is None for upgrade in upgrades)
            unproved, states = asyncio.run(
                _services_to_check(layout, module, config, previews, lacks_proof=lacks_proof)
            )
            if unproved or lacks_proof:
                override = check_previews(previews | states, options)
        for one in unproved.values():
            asyncio.run(upgrade_anyway(one, override or TYPES_ONLY))
        save_config(layout, upgrades)
        write_config(layout.config, config)
        done = [id for id in config.nodes if migrate_node(layout, module, config, id, override)]
    report = [f"override: checked {override}"] if override else []
    report += [f"{name} migrated" for name in unproved]
    return report + [
        f"{id} {'migrated' if id in done else 'has nothing to migrate'}" for id in config.nodes
    ]


async def _services_to_check(
    layout: Layout,
    module: Module,
    config: ClusterConfig,
    previews: Mapping[NodeId, Preview],
    *,
    lacks_proof: bool,
) -> tuple[dict[str, Unproved], dict[str, Preview]]:
    """Return the services that the nodes could not upgrade when they start, and the states of all.

    No state is read unless there is such a service, or the nodes' own upgrade `lacks_proof`.
    """
    cluster = next(iter(previews.values())).cluster if previews else config.cluster(module)
    located = {
        name: (url, layout.config.parent)
        for name, url in config.services.items()
        if service_of(name) in services(module)
    }
    logger = node_logger("upgrade")
    unproved = await find_unproved(module, cluster, located, logger)
    if not (unproved or lacks_proof):
        return {}, {}
    states = await states_to_check(
        module, cluster, located, logger, unproved=unproved, called=services(module), rebind={}
    )
    return unproved, {name: Preview(code, cluster, config) for name, code in states.items()}


def roll_back_what_is_down(layout: Layout, new: Module, old: Module, unproved: bool) -> list[str]:
    """Roll back all nodes of a cluster that is down; otherwise as `upgrade_what_is_down`."""
    with refusing(layout):
        upgrade, config = way_back(new, old), read_config(layout.config)
        refuse(config, "a rollback")
        earlier = adapted(config, old, earlier_values(layout, old, config))
        ahead = [id for id in with_data(layout, config) if not pending(new, layout.data(id))]
        if ahead:
            require_rollback(upgrade, override=unproved)
        for id in ahead:
            roll_back_node(layout, upgrade, config, id, unproved)
        write_config(layout.config, earlier)
    return [
        f"{id} {'rolled back' if id in ahead else 'has nothing to roll back'}"
        for id in config.nodes
    ]
