"""Runs one node in this process, or prepares its data directory."""

import argparse
import asyncio
import json
import sys
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Final

from accordant_common.command_line.progress import progress
from accordant_common.command_line.spelling import spelled

from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.contract import Module, NodeId
from accordant_runtime.host.calls.service_opening import called_by, check_names, labels_for, locate
from accordant_runtime.host.config import ClusterConfig, ConfigError, parse_address, read_config
from accordant_runtime.host.creation import create_data
from accordant_runtime.host.host import Options
from accordant_runtime.host.membership.anonymous import new_name
from accordant_runtime.host.membership.directory import effective
from accordant_runtime.host.membership.joining import as_founders, is_empty, join
from accordant_runtime.host.membership.without_cluster import alone
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.host.process import run_node
from accordant_runtime.host.upgrades.data import Preview, migrate, pending, preview, roll_back
from accordant_runtime.host.upgrades.service_overrides import find_unproved, states_to_check
from accordant_runtime.load import LoadError, load
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.storage.memory import NO_DIRECTORY
from accordant_runtime.storage.store import MissingData
lazy from accordant_runtime.cluster.recovery import force_new_cluster, restore_backup

INPUT_ERRORS: Final = (LoadError, ConfigError, StorageError, ClusterFailure)

type StateCheck = Callable[[Module, Mapping[NodeId, Preview]], str]
"""Checks stored state against a module's spec, and returns what it checked."""


def run(options: argparse.Namespace, check: StateCheck | None = None) -> int:
    """Run a node until it is stopped; return 0, or 1 if it has failed. Raises `INPUT_ERRORS`.

    With `check`, its data and services change their version even if that has no proof.
    """
    module = load(options.module)
    if options.id is None or options.data is None:
        return _run_anonymous(module, options, check)
    config = _config(module, options)
    if options.restore is not None or options.force_new_cluster is not None:
        return _recover(module, config, options)
    known = config
    if is_empty(options.data):
        checked = as_founders(config)
    else:
        checked = known = effective(module, config, options.data, options.id)
    try:
        checked.cluster(module)
    except ConfigError as error:
        raise ConfigError(f"{options.cluster or options.id}: {error}") from None
    if options.init:
        if not _joins(module, config, options):
            create_data(module, options.id, config, options.data)
        sys.stdout.write(f"created the data of {options.id}; now start it without --init\n")
        return 0
    if options.rollback:
        return _roll_back(module, known, options, unproved=check is not None)
    return _run(module, config, options, check, known)


def _run_anonymous(module: Module, options: argparse.Namespace, check: StateCheck | None) -> int:
    """Run a node that has neither a name nor data, or raise `ConfigError` if it needs them."""
    if options.id is not None or options.data is not None:
        raise ConfigError(
            "give both --id and --data, or neither for a role without durable state or peers"
        )
    for name in ("cluster", "join", "init", "rollback", "restore", "force_new_cluster"):
        if getattr(options, name):
            raise ConfigError(f"--{name.replace('_', '-')} needs --id and --data")
    options.id = new_name()
    config = _config(module, options)
    return _run(module, config, options, check, config)


def _run(
    module: Module,
    config: ClusterConfig,
    options: argparse.Namespace,
    check: StateCheck | None,
    known: ClusterConfig,
) -> int:
    """Run a node. `known` is its `config` with the members that its data has recorded."""
    settings = Options(insecure_listen=options.insecure_listen, trace=options.trace)
    settings = replace(settings, serve_clients=options.serve_clients, join=options.join)
    settings = replace(settings, services=dict(options.service or ()))
    if len(settings.services) < len(options.service or ()):
        raise ConfigError("--service names one service twice")
    settings = replace(settings, rebind=dict(options.rebind or ()))
    if len(settings.rebind) < len(options.rebind or ()):
        raise ConfigError("--rebind names one service twice")
    settings = replace(settings, stop_on_older_state=options.stop_on_older_state)
    settings = replace(settings, accept_unclear=options.accept_unclear)
    settings = replace(settings, settings=_settings(options.setting or ()))
    if options.call_timeout is not None:
        settings = replace(settings, call_timeout=options.call_timeout)
    if options.outbox_limit is not None:
        settings = replace(settings, outbox_limit=options.outbox_limit * 1024 * 1024)
    settings = replace(settings, stop_timeout=options.stop_timeout, show_keys=options.show_keys)
    settings = replace(settings, versions=options.versions)
    if options.submissions is not None and options.no_submissions:
        raise ConfigError("--submissions cannot be combined with --no-submissions")
    if options.submissions is not None:
        settings = replace(settings, submissions=options.submissions)
    if options.no_submissions:
        settings = replace(settings, submissions=False)
    if check is not None:
        settings = _override(module, known, options, settings, check)
    return run_node(
        module, options.id, config, options.data, options.app, settings, options.log_level
    )


def _settings(pairs: Iterable[tuple[str, str]]) -> dict[str, int]:
    """Return the values of `--setting`."""
    values: dict[str, int] = {}
    for name, text in pairs:
        if name in values:
            raise ConfigError(f"--setting names `{name}` twice")
        try:
            values[name] = int(text)
        except ValueError:
            raise ConfigError(f"--setting {name}: {text!r} is not a whole number") from None
    return values


def _config(module: Module, options: argparse.Namespace) -> ClusterConfig:
    """Return the cluster file, or what stands for it."""
    if options.cluster is not None:
        for name in ("role", "constant", "metrics"):
            if getattr(options, name):
                raise ConfigError(f"--{name} cannot be combined with --cluster; use the file")
        return read_config(options.cluster)
    if options.join:
        raise ConfigError("--join needs --cluster")
    constants = {}
    for name, text in options.constant or ():
        try:
            constants[name] = json.loads(text)
        except ValueError, RecursionError:  # a bare word, such as a member of an enum
            constants[name] = text
    metrics = options.metrics and parse_address(options.metrics, "--metrics")
    try:
        return alone(module, options.id, options.role, constants, metrics or None)
    except ConfigError as error:
        raise ConfigError(f"without --cluster: {error}") from None


def _joins(module: Module, config: ClusterConfig, options: argparse.Namespace) -> bool:
    """Create the node's data as a joiner's, if it is one."""
    id, data = options.id, options.data
    if config.alone or id not in config.nodes or not is_empty(data):
        return False
    logger = node_logger(id, options.log_level)
    return asyncio.run(join(module, id, config, data, logger, insist=options.join))


def _recover(module: Module, config: ClusterConfig, options: argparse.Namespace) -> int:
    modes = ("restore", "force_new_cluster", "init", "join", "rollback")
    given = [f"--{mode.replace('_', '-')}" for mode in modes if getattr(options, mode)]
    if len(given) > 1:
        raise ConfigError(f"{given[0]} cannot be combined with {given[1]}")
    id, create = options.id, restore_backup if options.restore else force_new_cluster
    source = options.restore or options.force_new_cluster
    with progress("restoring"):
        origin = create(module, id, config, options.data, source, logger=node_logger(id))
    sys.stdout.write(
        f"{id} is the only voter of the new cluster {origin.cluster}.\n"
        f"It has the log up to entry {origin.index} from {origin.source}.\n"
        f"May be lost: {origin.lost}.\n"
        "Nodes of the old cluster cannot connect to it, but may still serve clients: stop them.\n"
        f"Now start {id} without {given[0]}. Start each other node on an empty directory with "
        f"--join, and run `{spelled('members add')}` for it.\n"
    )
    return 0


def _roll_back(
    module: Module, config: ClusterConfig, options: argparse.Namespace, unproved: bool
) -> int:
    logger = node_logger(options.id, options.log_level)
    upgrade = roll_back(module, options.id, config, options.data, logger=logger, override=unproved)
    sys.stdout.write(
        f"the data of {options.id} is of the version {upgrade.sha256[:12]}; now start the node "
        "with that version's module\n"
    )
    return 0


def _override(
    module: Module,
    config: ClusterConfig,
    options: argparse.Namespace,
    settings: Options,
    check: StateCheck,
) -> Options:
    """Check the node's data and services, as far as they need an upgrade that has no proof.

    Migrate the data, and return the settings with which the node upgrades the services.
    """
    id = options.id
    data = options.data or NO_DIRECTORY
    if id not in config.nodes:  # its start will explain that
        return settings
    logger = node_logger(id)  # an override is logged at every level
    own: dict[NodeId, Preview] = {}
    lacks_proof = False
    with suppress(MissingData):  # a new node, or one whose start will explain that
        if options.data:
            upgrade = pending(module, data)
            lacks_proof = upgrade is not None and upgrade.proved is None
            own[id] = preview(module, id, config, data)
    cluster = own[id].cluster if own else config.cluster(module)
    check_names(module, config, settings)
    role = config.nodes[id].role
    located = {
        name: locate(module, name, config, settings, data, None)
        for name in labels_for(module, role, config, settings)
    }
    unproved = asyncio.run(find_unproved(module, cluster, located, logger))
    if not (lacks_proof or unproved):
        if own:
            migrate(module, id, config, data, logger=logger, accepts_history=True)
        return settings
    reading = states_to_check(
        module,
        cluster,
        located,
        logger,
        unproved=unproved,
        called=called_by(module, role),
        rebind=settings.rebind,
    )
    states = {name: Preview(code, cluster, config) for name, code in asyncio.run(reading).items()}
    checked = check(module, own | states)
    if own:
        migrate(module, id, config, data, logger=logger, override=checked)
    return replace(settings, unproved_upgrade=checked) if unproved else settings
