"""Creating a node's data: an explicit step, taken once, before the node's first start.

A node cannot tell an empty directory that is new from one that has replaced a lost disk, and its
peers can only if they have met the old disk (`disk_checks.py`). Starting from nothing would forget
votes and acknowledged writes. So with `require_init = true` in the cluster file, a start never
creates data. Without that key it does, but takes the precautions of membership/first_start.py.
"""

import os
from collections.abc import Callable
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Final

from accordant_runtime.contract import Module, NodeId
from accordant_runtime.host.config import ClusterConfig, ConfigError
from accordant_runtime.host.membership.directory import recorded, write_directory
from accordant_runtime.host.membership.identity import identity
from accordant_runtime.host.membership.zero_owner import choose
from accordant_runtime.storage.directory import StorageError, unusable
from accordant_runtime.storage.disk_ids import FILE, DiskIds
from accordant_runtime.storage.store import DATABASE, Identity, MissingData, SqliteStore, Store

ORIGIN: Final = "origin"
"""The note that says from whose data a node founded its cluster (cluster/recovery.py)."""


def create_data(
    module: Module,
    id: NodeId,
    config: ClusterConfig,
    data: Path,
    *,
    open_store: Callable[[Path, Module, Identity], Store] = SqliteStore,
) -> None:
    """Create the data of a node that has never run. An interrupted call can be repeated.

    Do not call this at every start: after a lost disk, the node would then run with empty data. To
    expose that mistake early, this raises `StorageError` if `data` already holds a node's data.
    Raises `ConfigError` if `config` does not fit.
    """
    if id not in config.nodes:
        raise ConfigError(f"no node is called `{id}`; there are: {', '.join(config.nodes)}")
    if not is_created(data):
        with closing(open_store(data, module, identity(module, config, id))) as store:
            if not store.incarnation:
                DiskIds(data)  # names the disk, which completes the creation
                write_directory(data, recorded(config, id, choose(module, config)[0], None))
                return
    raise StorageError(
        f"{data} already holds a node's data, and is unchanged. Data is created only once: "
        "start the node without --init"
    )


def is_created(data: Path) -> bool:
    """Whether the creation of a node's data has been completed in this directory."""
    return os.path.exists(data / FILE)


def open_data(
    config: ClusterConfig,
    data: Path,
    module: Module,
    own: Identity,
    open_store: Callable[[Path, Module, Identity], Store],
) -> Store:
    """Open the store of a starting node; `MissingData` if it must exist and does not."""
    if not config.require_init:
        return open_store(data, module, own)
    try:
        found = (data / DATABASE).exists() or is_created(data)
    except OSError as error:
        raise StorageError(unusable(data, error)) from None
    if not found:
        raise missing_data(own.node, data)
    try:
        return open_store(data, module, replace(own, must_exist=True))
    except MissingData:
        raise missing_data(own.node, data) from None


def missing_data(id: NodeId, data: Path) -> MissingData:
    """Return the error for a directory without data."""
    return MissingData(
        f"{data} holds no data of {id}. If {id} has run before, starting it empty could lose "
        "acknowledged writes: mount its disk, or use `accordant members replace`, "
        "`accordant cluster replace` (Raft) or `accordant cluster restore`; if Raft has lost its "
        f"majority, `accordant node --restore` or `--force-new-cluster`. Only if {id} has "
        "never run, add it to a running cluster with `accordant node --join` (in Python: "
        "`join=True`), or create its data once with `accordant node --init` (in Python: "
        "accordant_runtime.host.creation.create_data). "
        "To start a whole local cluster over, remove the cluster's directory"
    )
