"""A new Raft cluster from one node's data: from a backup, or from the only disk that survived.

The new cluster has one voter, and others join it like any cluster. So there is a single copy of the
restored log, and no two nodes can be given different ones. The state is one that a single server
reaches by itself, having led each of the log's terms, so the proof covers what follows. The
application's files and the entries are taken as they are.

The founders are that node and a removed one with a random name. Every runtime compares founders in
the handshake, so no node of the old cluster can connect, nor one of another restore of this data
(see host/backups/restores.py).
"""

import json
import shutil
from contextlib import ExitStack, closing, suppress
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final, cast

from accordant_runtime.cluster.backup import REMOTE_FORMAT, checksums, data_files, read_manifest
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.contract import Module, NodeId, Write, clock_drift, links, shared_fields
from accordant_runtime.host.backups import restores
from accordant_runtime.host.config import NOWHERE, ClusterConfig, ConfigError, NodeConfig
from accordant_runtime.host.creation import ORIGIN
from accordant_runtime.host.membership import directory
from accordant_runtime.host.membership.identity import identity
from accordant_runtime.host.membership.zero_owner import choose
from accordant_runtime.host.raft_state import reconfigurable
from accordant_runtime.host.upgrades.data import migrate
from accordant_runtime.kv.disk_replacement import is_raft
from accordant_runtime.storage import disk_ids
from accordant_runtime.storage.copying import sync_files
from accordant_runtime.storage.directory import (
    APPLICATION,
    DirectoryInUse,
    DirectoryLock,
    StorageError,
    sync_directory,
)
from accordant_runtime.storage.store import COMMITS, DATABASE, LOG, NOTES, SqliteStore, StoreFailure

_FILES: Final = COMMITS, APPLICATION, directory.FILE, LOG, DATABASE, disk_ids.FILE
"""In the order in which they are put in place: from the first on, a node refuses to start without
the database."""
_STAGING: Final = "restore.accordant-partial"
_CONFIGURATION: Final = frozenset({"voted", "stamp", "voters", "learners"})


@dataclass(frozen=True, slots=True)
class Origin:
    """What a new cluster was made of: `source`, up to the entry `index`. `lost` says what is not in
    it, and `cluster` is its name.
    """

    cluster: str
    source: str
    index: int
    lost: str


def restore_backup(
    module: Module, id: NodeId, config: ClusterConfig, data: Path, backup: Path, *, logger: Any
) -> Origin:
    """Create in `data` the only voter of a new cluster, from a backup of `back_up_remotely`.

    The backup is only read. Raises `ClusterFailure`.
    """
    manifest = read_manifest(backup)
    if manifest.format != REMOTE_FORMAT:
        raise ClusterFailure(
            f"{backup} is a backup of a local cluster; restore it with `accordant cluster restore`"
        )
    source = backup / "nodes" / next(iter(manifest.nodes), "")
    try:
        found = checksums(source)
    except OSError as error:
        raise ClusterFailure(f"cannot read {backup}: {error}") from None
    if wrong := sorted(name for name, _ in found.items() ^ manifest.files.items()):
        raise ClusterFailure(
            f"{backup} is damaged: {source / wrong[0]} was removed, modified or added"
        )
    taken = f"{datetime.fromtimestamp(manifest.time, UTC):%Y-%m-%d %H:%M:%S} UTC"
    return _found(module, id, config, data, source, logger, (manifest.index, taken))


def force_new_cluster(
    module: Module, id: NodeId, config: ClusterConfig, data: Path, survivor: Path, *, logger: Any
) -> Origin:
    """Create in `data` the only voter of a new cluster, from a stopped node's data directory.

    That directory is only read. Raises `ClusterFailure`.
    """
    with ExitStack() as stack:
        if not (survivor / DATABASE).exists():
            raise ClusterFailure(f"{survivor} holds no node's data; for a backup, use --restore")
        with suppress(StorageError):  # a failing disk may be read-only, and then no node runs on it
            try:
                stack.enter_context(closing(DirectoryLock(survivor)))
            except DirectoryInUse as error:
                raise ClusterFailure(f"{error}; stop that node first") from None
        return _found(module, id, config, data, survivor, logger, None)


def _found(
    module: Module,
    id: NodeId,
    config: ClusterConfig,
    data: Path,
    source: Path,
    logger: Any,
    backup: tuple[int, str] | None,
) -> Origin:
    """Create the new node's data; `backup` is the commit index and the time, if `source` is one."""
    _check(module, id, config)
    if data.resolve().is_relative_to(source.resolve()):
        raise ClusterFailure(f"{data} must be a new directory outside {source}")
    old, new = data / _STAGING / "old", data / _STAGING / "new"
    try:
        with closing(DirectoryLock(data)), ExitStack() as stack:
            if any((data / file).exists() for file in _FILES):
                raise ClusterFailure(
                    f"{data} already holds a node's data, or a part of it, and is unchanged. Move "
                    "it aside, or give another directory"
                )
            shutil.rmtree(data / _STAGING, ignore_errors=True)
            stack.callback(shutil.rmtree, data / _STAGING, ignore_errors=True)
            for file in data_files(source):  # opening a store writes to its directory
                (old / file).parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(source / file, old / file)
            before, code, rows = _read(module, id, config, old, logger)
            name = restores.new_name(_founders_disks(old, before))
            origin = _origin(name, code, backup)
            if not code.base <= origin.index <= code.last or not origin.index:
                raise ClusterFailure(f"{source} holds no log up to entry {origin.index or 1}")
            founding = _founding(module, id, config, before, name)
            rows = _founder(module, rows, id, origin)
            with closing(SqliteStore(new, module, identity(module, founding, id))) as store:
                store.commit(rows, incarnation=1)  # so its first start is one after a crash
            owners = choose(module, founding)[0]
            directory.write_directory(new, directory.recorded(founding, id, owners, None))
            disk_ids.DiskIds(new)
            if (old / APPLICATION).exists():
                (old / APPLICATION).rename(new / APPLICATION).chmod(0o700)
            sync_files(new)
            for file in _FILES:
                if (new / file).exists():
                    (new / file).rename(data / file)
                    sync_directory(data)
    except (ConfigError, StorageError, StoreFailure, OSError) as error:
        reason = str(error).replace(str(old), str(source))
        raise ClusterFailure(f"no cluster was created: {reason}") from None
    logger.warning("new cluster created", **asdict(origin))
    return origin


def _check(module: Module, id: NodeId, config: ClusterConfig) -> None:
    plain = clock_drift(module) is None and not any(link.durable for link in links(module).values())
    raft = is_raft(module) and reconfigurable(module) and "founders" in shared_fields(module)
    if not (plain and raft):
        raise ClusterFailure(
            f"one node of this module of {module.PROTOCOL} cannot found a new cluster; that needs "
            "Raft with membership changes. Restore copies of all nodes instead "
            "(docs/operators/restore.md)"
        )
    if id not in config.nodes:
        raise ClusterFailure(f"no node is called `{id}`; there are: {', '.join(config.nodes)}")
    if config.shared.get("founders", [id]) != [id]:
        raise ClusterFailure(
            f"{id} will be the only first voter; delete `founders` from the cluster file"
        )


def _read(
    module: Module, id: NodeId, config: ClusterConfig, data: Path, logger: Any
) -> tuple[ClusterConfig, Any, list[Write]]:
    """Return the cluster, the state and the rows of the node whose data this is."""
    known = directory.read_directory(data)
    if known is not None:  # else it is from before directories, and the file has to describe it
        if known.protocol != module.PROTOCOL:
            raise StorageError(f"{data} holds data of {known.protocol}, not of {module.PROTOCOL}")
        id, config = known.node, directory.combine(module, ClusterConfig(known.protocol, {}), known)
    migrate(module, id, config, data, logger=logger)
    with closing(SqliteStore(data, module, identity(module, config, id))) as store:
        rows = store.load()
    role = module.ROLES[config.nodes[id].role]
    return config, role(id, config.cluster(module), rows, **config.constants(module, id)), rows


def _founders_disks(data: Path, config: ClusterConfig) -> dict[NodeId, str]:
    """Return what identifies the cluster of a node's data, whichever of its nodes that is."""
    disks, known = disk_ids.DiskIds(data), directory.read_directory(data)
    return {id: disks.own if known and id == known.node else disks.of(id) for id in config.founders}


def _origin(name: str, code: Any, backup: tuple[int, str] | None) -> Origin:
    if backup is not None:
        index, taken = backup
        return Origin(name, f"a backup of {taken}", index, f"writes acknowledged after {taken}")
    term = getattr(code.entry_term.get(code.last), "number", 0)
    others = ", ".join(sorted(code.voters - {code.id})) or "voters that were added later"
    return Origin(
        name,
        f"the disk of {code.id}, whose last entry is of term {term}",
        code.last,
        f"writes that {others} acknowledged without {code.id}. Writes that were never acknowledged "
        "may take effect",
    )


def _founding(
    module: Module, id: NodeId, config: ClusterConfig, before: ClusterConfig, name: str
) -> ClusterConfig:
    """Return the config of the new cluster's founders; `ConfigError` if it does not fit."""
    own = replace(config.nodes[id], join=False)
    founding = replace(
        config,
        nodes={id: own},
        removed={name: NodeConfig(name, own.role, NOWHERE, constants=own.constants)},
        parameters={**before.parameters, **config.parameters},
        shared={**before.shared, **config.shared, "founders": [id]},
    )
    founding.cluster(module)
    return founding


def _founder(module: Module, rows: list[Write], id: NodeId, origin: Origin) -> list[Write]:
    """Return a server's rows with the initial configuration, and a log that ends at the origin."""
    kept = [
        row
        for row in rows
        if row.variable not in _CONFIGURATION
        and not (row.variable in ("entry", "entry_term") and cast(int, row.keys[0]) > origin.index)
    ]
    return [
        *kept,
        module.Write("last", (), origin.index),
        module.Write("voted", (), id),
        module.Write(NOTES, (ORIGIN,), json.dumps(asdict(origin))),
    ]
