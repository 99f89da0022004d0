"""Nodes whose disks are gone get new ones, with what the others have: in Raft, whose servers agree.

The cluster is down meanwhile. What a lost server begins with is said in kv/disk_replacement.py. The
others keep all that they have, and learn the name of the new disk (storage/disk_ids.py), so
the old one is refused if it turns up again.
"""

import shutil
from collections.abc import Collection, Iterable, Mapping
from contextlib import ExitStack, closing
from itertools import combinations
from pathlib import Path
from typing import Any, Final

from msgspec import structs

from accordant_runtime.cluster.backup import fresh_data, put_in_place
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.plan import Layout, member
from accordant_runtime.contract import Module, NodeId, Role, Write, clock_drift, links
from accordant_runtime.host.config import ClusterConfig, ConfigError, read_config
from accordant_runtime.host.membership.directory import (
    Directory,
    combine,
    read_directory,
    write_directory,
)
from accordant_runtime.host.membership.identity import identity
from accordant_runtime.host.membership.members import Removed
from accordant_runtime.host.raft_state import reconfigurable
from accordant_runtime.kv.disk_replacement import inherited, is_raft, newest
from accordant_runtime.storage.copying import link_files, sync_files
from accordant_runtime.storage.directory import APPLICATION, StorageError
from accordant_runtime.storage.disk_ids import DiskIds, successor, write_notes
from accordant_runtime.storage.store import DATABASE, SqliteStore, StoreFailure

ASIDE: Final = "before-replace-"
"""What the names begin with of what a new disk has taken the place of."""
_BACKUP: Final = "restore a backup (`accordant cluster restore`)"


def replace(layout: Layout, module: Module, nodes: Iterable[str]) -> NodeId:
    """Give nodes whose disks are gone what another one has; return which.

    All nodes are down, and whoever calls holds the cluster's directory. What is in the places of
    the lost disks is put aside. `ClusterFailure` if it can't be done; then nothing was replaced.
    """
    with ExitStack() as stack:
        try:
            config = read_config(layout.config)
            lost = {member(config, node) for node in nodes}
            known = _directory(layout, config, lost)
            if known is not None and known.protocol == config.protocol:
                config = combine(module, config, known)
            config.cluster(module)
            for id in lost - config.nodes.keys():
                raise Removed(id)
            others = _others(layout, module, config, lost)
            disks = _disks(others)
            logs = {}
            for id, data in others.items():
                store = SqliteStore(data, module, identity(module, config, id))
                stack.enter_context(closing(store))
                logs[id] = store.load()
            servers = {id: _code(module, config, id, log) for id, log in logs.items()}
            first = _source(module, servers)
            notes = [DiskIds(data) for data in others.values()]
            names = disks | {id: successor(note.of(id) for note in notes) for id in lost}
            fresh = {id: fresh_data(layout, id) for id in lost}
            for id, path in fresh.items():
                stack.callback(shutil.rmtree, path, ignore_errors=True)
                log = inherited(module, id, servers, logs[first])
                _begin(path, module, config, id, log, others[first])
                if known is not None:
                    write_directory(path, structs.replace(known, node=id))
                write_notes(path, names[id], _without(names, id))
                sync_files(path)
            for id, data in others.items():
                write_notes(data, names[id], _without(names, id))
            put_in_place(layout, fresh, ASIDE)
        except (ConfigError, StorageError, StoreFailure) as error:
            raise ClusterFailure(str(error)) from None
        except OSError as error:
            raise ClusterFailure(f"no disk was replaced: {error}") from None
    return first


def _directory(layout: Layout, config: ClusterConfig, lost: Collection[NodeId]) -> Directory | None:
    """Return what the remaining nodes together know of the members, which the file may not say."""
    stored = [read_directory(layout.data(id)) for id in config.nodes if id not in lost]
    found = [directory for directory in stored if directory is not None]
    entries = sorted(
        (pair for directory in found for pair in directory.entries.items()),
        key=lambda pair: (pair[1].removed, pair[1].moved),
    )
    return structs.replace(found[0], entries=dict(entries)) if found else None


def _others(
    layout: Layout, module: Module, config: ClusterConfig, lost: Collection[NodeId]
) -> dict[NodeId, Path]:
    """Return the directories of the nodes that have theirs; `ClusterFailure` if they don't do."""
    if not is_raft(module):
        raise ClusterFailure(
            f"only Raft nodes can be rebuilt from their peers, not those of {module.PROTOCOL}: "
            f"{_BACKUP}, or start a new cluster. A node of an open role can be replaced by one "
            "with a new name and no data: `accordant members replace`"
        )
    if clock_drift(module) is not None or any(link.durable for link in links(module).values()):
        raise ClusterFailure(
            "a node's clock and its fifo or reliable links cannot be rebuilt from its peers: "
            f"{_BACKUP}, or start a new cluster"
        )
    others = {id: layout.data(id) for id in config.nodes if id not in lost}
    if not others or not reconfigurable(module):
        _require_majority(others, config.nodes)
    for id, data in others.items():
        if not (data / DATABASE).exists():
            raise ClusterFailure(
                f"{data} has no data; if the disk of {id} is also lost, name that node too"
            )
    return others


def _require_majority(others: Collection[NodeId], voters: Collection[NodeId]) -> None:
    left = sum(id in others for id in voters)
    if 2 * left <= len(voters):
        raise ClusterFailure(
            f"only {left} of {len(voters)} nodes would remain, which is not a "
            f"majority and may lack acknowledged writes: {_BACKUP}"
        )


def _source(module: Module, servers: Mapping[NodeId, Any]) -> NodeId:
    """Return the server to copy: it has the newest log, and also the newest configuration.

    The others must be a majority of that configuration's voters. A configuration that only lost
    nodes knew differs from it by one voter at most, so each of its majorities has a survivor.
    """
    if not reconfigurable(module):
        return newest(servers)
    order = sorted(
        servers, key=lambda id: (servers[id].stamp.term, servers[id].stamp.index), reverse=True
    )
    latest, first = servers[order[0]], newest({id: servers[id] for id in order})
    _require_majority(servers, latest.voters)
    if servers[first].stamp != latest.stamp:
        raise ClusterFailure(
            "the nodes were stopped during an election or a change of members. Let them run until "
            "they have a leader, and then try again"
        )
    return first


def _disks(directories: Mapping[NodeId, Path]) -> dict[NodeId, str]:
    """Return the names of disks; `ClusterFailure` if one of them is not the one that others know.

    It would lack what its node had.
    """
    known = {id: DiskIds(data) for id, data in directories.items()}
    for one, other in combinations(known, 2):
        for here, there in ((one, other), (other, one)):
            met = known[here].of(there)
            if met != known[there].own:
                raise ClusterFailure(
                    f"{here} knows {there} with a different data directory than "
                    f"{directories[there]}; if that disk is also lost, name {there} too"
                    if met
                    else f"{here} and {there} have never connected: start them once, then stop them"
                )
    return {id: notes.own for id, notes in known.items()}


def _code(module: Module, config: ClusterConfig, id: NodeId, log: Iterable[Write]) -> Role:
    role = module.ROLES[config.nodes[id].role]
    code: Role = role(id, config.cluster(module), log, **config.constants(module, id))
    return code


def _begin(
    path: Path, module: Module, config: ClusterConfig, id: NodeId, log: list[Write], source: Path
) -> None:
    """Make a node's directory; `source` is that of the node whose application's files it has."""
    shutil.rmtree(path, ignore_errors=True)
    with closing(SqliteStore(path, module, identity(module, config, id))) as store:
        store.commit(log, incarnation=1)  # so its first start is one after a crash
    if (source / APPLICATION).exists():
        (path / APPLICATION).mkdir()
        link_files(source / APPLICATION, path / APPLICATION, ())


def _without(names: Mapping[NodeId, str], id: NodeId) -> dict[NodeId, Any]:
    return {other: name for other, name in names.items() if other != id}
