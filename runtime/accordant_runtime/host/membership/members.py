"""The members of a running node's cluster, and how changes spread among peers.

Peers exchange their directories in the handshake, and each later change at once. A change is
stored, and written to every connection, before the node sends anything else. So knowledge is
causal: whoever hears of a node's actions, even indirectly, already knows its name, its role and its
disk. A message therefore never names an unknown node, and a wiped disk is refused by everybody who
could depend on what it has forgotten.

Directories merge in any order: entries are only added, removal is final, and an address is replaced
only by a later announcement of its node. If two disks or roles claim one name of an open role, the
name is removed. A peer that may be Byzantine is believed only about its own address.
"""

import asyncio
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Final, Protocol

from msgspec import structs

from accordant_runtime.contract import Module, NodeId, forgeable
from accordant_runtime.host.backups import restores
from accordant_runtime.host.config import (
    Address,
    ClusterConfig,
    ConfigError,
    is_name,
    read_config,
)
from accordant_runtime.host.membership import zero_owner
from accordant_runtime.host.membership.directory import (
    Directory,
    address_of,
    combine,
    misfit,
    read_directory,
    recorded,
    text_of,
    write_directory,
)
from accordant_runtime.host.membership.identity import identity, shared
from accordant_runtime.host.network.disk_checks import Disks
from accordant_runtime.host.network.peers import Peers
from accordant_runtime.host.raft_state import in_configuration
from accordant_runtime.roster import open_roles, refusal
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.storage.disk_ids import generation
from accordant_runtime.wire.directory import Entry, encode_directory
from accordant_runtime.wire.frames import FrameError

_BY_FILE: Final = "it stays a member until `accordant members remove`"


class Removed(StorageError):
    """The node has been removed from its cluster."""

    def __init__(self, id: NodeId) -> None:
        super().__init__(
            f"{id} was removed from the cluster, and a name is never used again. Its data can be "
            "deleted. To rejoin, start with a new name, an empty directory and --join"
        )


class Member(Protocol):
    """The node that keeps the directory."""

    id: NodeId
    module: Module
    code: Any
    logger: Any

    def fail(self, error: BaseException) -> None:
        """Stop the node at once."""


class Members:
    """A node's directory while it runs. `file` is its cluster file, and `config` that completed.

    `changed` is called with `config` when nodes have joined or left. Unless the node `learns`
    addresses, it dials only those of the file.
    """

    def __init__(
        self,
        node: Member,
        file: ClusterConfig,
        config: ClusterConfig,
        data: Path,
        owners: zero_owner.Owners,
        disks: Disks,
        changed: Callable[[ClusterConfig], None],
        *,
        learns: bool,
    ) -> None:
        restores.check(data)
        self._node, self._data, self._disks, self._changed = node, data, disks, changed
        self._learns = learns
        self._open = open_roles(node.module)
        self._own = config.nodes[node.id]
        self._peers: Peers | None = None
        self.file, self.config = file, config
        self.revision = 0
        before = read_directory(data)
        self.directory = self._announced(recorded(config, node.id, owners, before))
        if self.directory != before:
            write_directory(data, self.directory)
        self._told = self.entries()
        self._note_unlisted()

    def attach(self, peers: Peers) -> None:
        """Keep the peers of a node up to date from now on."""
        self._peers, peers.directory = peers, self
        peers.update(self.addresses())

    # --- what the connections ask ----------------------------------------------------------------

    def entries(self) -> dict[NodeId, Entry]:
        """Return the entries as they are sent: with disks, and without constants."""
        return {
            id: structs.replace(entry, disk=self._disks.of(id, self._node.id), constants={})
            for id, entry in self.directory.entries.items()
        }

    def addresses(self) -> dict[NodeId, tuple[Address, ...]]:
        """Return where to try each peer: first where it has moved to, else where the file says."""
        found = {}
        for id in self.config.nodes:
            entry, listed = self.directory.entries[id], self.file.nodes.get(id)
            given = None if listed is None else listed.address
            both = [given, address_of(entry.address) if self._learns else None]
            found[id] = tuple(dict.fromkeys(filter(None, both[::-1] if entry.moved else both)))
        found.pop(self._node.id, None)
        return found

    @property
    def grown(self) -> bool:
        """Whether any node has joined or left."""
        return any(entry.join or entry.removed for entry in self.directory.entries.values())

    def knock_delay(self) -> float | None:
        """Return how long to wait for a peer's call before calling it; None is for ever.

        The peer may not know this node or its address, or the node may have been removed. A
        restored node should meet another restore before it serves.
        """
        own = self.directory.entries[self._node.id]
        if self._learns and (own.join or own.moved or restores.name_in(self.directory.entries)):
            return 0.0
        return 2.0 if self._learns and own.role in self._open else None

    def is_removed(self, peer: NodeId) -> bool:
        """Whether a node has left the cluster."""
        return peer in self.config.removed

    def is_foreign(self, peer: NodeId, disks: Mapping[NodeId, str]) -> bool:
        """Whether a peer that knows these disks belongs to another cluster with the same names."""
        founders = self.config.founders.keys() - self.config.removed.keys()
        return self._disks.is_foreign(self._node.id, peer, disks, founders)

    def meet_restore(self, peer: NodeId, theirs: Mapping[NodeId, Entry]) -> bool:
        """Return whether a peer is of another restore of the same data, and stop if it is a member.

        A cluster of several nodes does not stop for a single node, which stops by itself.
        """
        own = self.entries()
        if not restores.are_rivals(own, theirs):
            return False
        if peer in self.config.nodes and (restores.is_alone(own) or not restores.is_alone(theirs)):
            error = restores.stop(self._data, restores.name_in(own), peer, restores.name_in(theirs))
            asyncio.get_running_loop().call_soon(self._node.fail, error)
        return True

    def objection(self, peer: NodeId, entries: Mapping[NodeId, Entry], known: str) -> str | None:
        """Return why a node that is not in the directory cannot join, if it cannot."""
        entry = entries.get(peer)
        if entry is None or not entry.join or peer == self._node.id:
            return f"no other node of the cluster is called {peer!r:.80}"
        if known not in ("", self._disks.of(self._node.id, self._node.id)):
            return f"{peer!r:.80} knows this node with a different data directory"
        return self._problem(peer, entry)

    def merge(self, peer: NodeId, theirs: Mapping[NodeId, Entry]) -> None:
        """Learn what a peer knows; `FrameError` if that cannot be of this cluster."""
        entries, disks = dict(self.directory.entries), {}
        doubtful = peer in entries and entries[peer].role in forgeable(self._node.module)
        for id, entry in theirs.items():
            if doubtful and id != peer:
                continue
            own = entries.get(id)
            if problem := self._problem(id, entry):
                raise FrameError(problem)
            if own is None:
                own = structs.replace(entry, disk="", constants={})
            elif (entry.moved, not own.address) > (own.moved, False):
                where = {"address": entry.address, "clients": entry.clients}
                own = structs.replace(own, moved=entry.moved, **where)
            disk = self._disks.of(id, self._node.id)
            rivals = disk and entry.disk not in ("", disk)
            twice = own.role != entry.role or (
                rivals and generation(disk) == generation(entry.disk)
            )
            if own.role in self._open and not own.removed and (entry.removed or twice):
                own = structs.replace(own, removed=True)
                if not entry.removed:
                    self._node.logger.error("two nodes have used one name; removing it", member=id)
            entries[id], disks[id] = own, entry.disk
        self._update(structs.replace(self.directory, entries=entries), disks)

    def _problem(self, id: NodeId, entry: Entry) -> str | None:
        try:
            address_of(entry.address), address_of(entry.clients)
        except ConfigError as error:
            return str(error)
        if id in self.directory.entries:
            return None
        if not (is_name(id) and entry.join and entry.role in self._node.module.ROLES):
            return f"{id!r:.80} is not a node of this cluster"
        if entry.role not in self._open:
            return f"{id} cannot join: {refusal(self._node.module, entry.role)}"
        return None

    # --- what the operator asks ------------------------------------------------------------------

    def remove(self, id: NodeId) -> None:
        """Remove a node for ever; `ConfigError` if it cannot be removed."""
        entry, module = self.directory.entries.get(id), self._node.module
        if entry is None:
            raise ConfigError(f"no node is called `{id}`")
        if entry.role not in self._open:
            raise ConfigError(f"{id} cannot be removed: {refusal(module, entry.role)}")
        if in_configuration(module, self._node.code, id):
            raise ConfigError(f"{id} is in Raft's configuration; use `accordant members remove`")
        entries = self.directory.entries | {id: structs.replace(entry, removed=True)}
        self._update(structs.replace(self.directory, entries=entries), {})

    def reload(self) -> None:
        """Read the cluster file again; `ConfigError`, with nothing changed, if it does not fit."""
        if self.file.path is None:
            raise ConfigError("the node was not started from a cluster file")
        file, module, id = read_config(self.file.path), self._node.module, self._node.id
        if problem := misfit(module, file, self.directory):
            raise ConfigError(problem)
        if id not in file.everyone:
            raise ConfigError(f"the file lacks this node; {_BY_FILE}")
        config, owners = combine(module, file, self.directory), self.directory.zero
        config.cluster(module)
        if _settings(module, config, id, owners) != _settings(module, self.config, id, owners):
            raise ConfigError("parameters, constants and `zero` cannot change")
        now = file.everyone[id]
        if (now.address, now.clients) != (self._own.address, self._own.clients):
            self._node.logger.warning("this node's own addresses change when it is restarted")
        self.file = file
        self._update(recorded(config, id, owners, self.directory), {}, reloaded=True)
        self._note_unlisted()

    def _note_unlisted(self) -> None:
        if unlisted := [id for id in self.config.nodes if id not in self.file.nodes]:
            self._node.logger.info("not in the cluster file", members=unlisted, effect=_BY_FILE)

    # --- changes ---------------------------------------------------------------------------------

    def _announced(self, directory: Directory) -> Directory:
        """Return a directory with this node's true addresses."""
        own = directory.entries[self._own.id]
        address, clients = text_of(self._own.address), text_of(self._own.clients)
        if address and (address, clients or own.clients) != (own.address, own.clients):
            # The time orders announcements also when the data was restored from a backup.
            moved = max(own.moved + 1, time.time_ns() // 1_000_000)
            own = structs.replace(own, address=address, clients=clients, moved=moved)
        return structs.replace(directory, entries=directory.entries | {self._own.id: own})

    def _update(
        self, directory: Directory, disks: Mapping[NodeId, str], *, reloaded: bool = False
    ) -> None:
        """Store a directory, tell all peers what is new, and then act on it."""
        node, peers, before = self._node, self._peers, self.config
        assert peers is not None
        directory = self._announced(directory)
        differs = directory != self.directory
        try:
            config = combine(node.module, self.file, directory)
            if differs:
                write_directory(self._data, directory)
            self._disks.learn({id: disk for id, disk in disks.items() if id != node.id})
        except StorageError as error:
            node.fail(error)
            return
        self.directory, self.config = directory, config
        told, self._told = self._told, self.entries()
        if news := {id: entry for id, entry in self._told.items() if entry != told.get(id)}:
            self.revision += 1
            data = encode_directory(news)
            if len(data) > peers.limits.frame:
                data = b"".join(encode_directory({id: entry}) for id, entry in news.items())
            peers.announce(data)
        if node.id in config.removed:
            node.fail(Removed(node.id))
        elif differs or reloaded:
            peers.update(self.addresses())
            joined = [id for id in config.everyone if id not in before.everyone]
            left = [id for id in config.removed if id not in before.removed]
            if joined or left:
                node.logger.info("members changed", joined=joined, removed=left)
                self._changed(config)


def _settings(
    module: Module, config: ClusterConfig, id: NodeId, owners: zero_owner.Owners
) -> object:
    return identity(module, config, id), shared(module, config.founding(module), config, owners)
