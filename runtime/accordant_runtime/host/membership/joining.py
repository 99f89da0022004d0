"""The first start of a node: it joins the cluster that is running, or else founds one.

A node with an empty directory asks the other nodes of its file for their directories. If the
cluster was founded without it, it stores the founders and their settings, and starts as a joiner.
Only a node that nobody answers takes its file for the founding one, and never one that was told to
join, by `--join` or by `join = true` in its table.
"""

import asyncio
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path
from secrets import token_hex
from typing import Any, Final

import msgspec
from msgspec import structs

from accordant_runtime.contract import Module, NodeId
from accordant_runtime.host.clients.channel import Channel
from accordant_runtime.host.config import ClusterConfig, ConfigError, NodeConfig
from accordant_runtime.host.creation import is_created
from accordant_runtime.host.membership.directory import (
    FILE,
    Directory,
    combine,
    misfit,
    write_directory,
)
from accordant_runtime.host.membership.identity import identity, shared
from accordant_runtime.host.membership.members import Removed
from accordant_runtime.host.raft_state import RaftState
from accordant_runtime.host.security.tls import dial_context
from accordant_runtime.roster import open_roles, refusal
from accordant_runtime.storage.directory import StorageError, unusable
from accordant_runtime.storage.disk_ids import unrelated, write_notes
from accordant_runtime.storage.store import DATABASE, Identity, SqliteStore, Store
from accordant_runtime.wire.calls import ClientError
from accordant_runtime.wire.directory import Entry
from accordant_runtime.wire.hello import difference

JOIN_SECONDS: Final = 30.0
_ANSWER_SECONDS: Final = 2.0


class View(msgspec.Struct, frozen=True):
    """The result of the operation `members`: what one node knows of the cluster.

    `handshake` is what it says of the founders in a handshake, and `fixed` why roles are not open.
    """

    directory: Directory
    spec: str
    handshake: dict[str, str]
    disks: dict[NodeId, str]
    connected: frozenset[NodeId]
    fixed: dict[str, str]
    raft: RaftState | None = None

    @property
    def founders(self) -> set[NodeId]:
        """The nodes that the cluster began with."""
        return {name for name, entry in self.directory.entries.items() if not entry.join}

    def conflict(self, other: View) -> str | None:
        """Return an explanation if another view is of another cluster."""
        if self.founders == other.founders and not unrelated(self.disks, other.disks):
            return None
        one, two = sorted((self.directory.node, other.directory.node))
        return (
            f"{one} and {two} belong to different clusters; stop the node that is not meant, or "
            "take it out of the cluster file"
        )


async def ask_view(channel: Channel) -> View:
    """Return a node's view; `ClientError` if it gives none."""
    try:
        return msgspec.convert(await channel.ask("members"), View)
    except msgspec.ValidationError as error:
        raise ClientError(f"a malformed list of members: {error}") from None


def is_empty(data: Path) -> bool:
    """Whether a directory has no node's data, or only that of a join that was interrupted."""
    with suppress(OSError):
        return not is_created(data) and ((data / FILE).exists() or not (data / DATABASE).exists())
    return False


def as_founders(config: ClusterConfig) -> ClusterConfig:
    """Return a stand-in for the config that a joiner has yet to learn."""
    nodes = {id: replace(node, join=False) for id, node in config.nodes.items()}
    return replace(config, nodes=nodes)


async def join(
    module: Module,
    id: NodeId,
    config: ClusterConfig,
    data: Path,
    logger: Any,
    *,
    insist: bool = False,
    open_store: Callable[[Path, Module, Identity], Store] = SqliteStore,
) -> bool:
    """Create a node's data from what the running cluster says; return False if it has to found one.

    With `insist`, or if the file marks the node as a joiner, that is a `ConfigError` instead.
    """
    own = config.nodes[id]
    insist = insist or own.join
    if insist and own.role not in open_roles(module):
        raise ConfigError(f"{id} cannot join: {refusal(module, own.role)}")
    if not insist and (config.path is None or not open_roles(module)):
        return False  # a program that has made the config knows its cluster
    views = await _survey(config, id, logger, JOIN_SECONDS if insist else 0.0)
    if not views:
        return False
    view = max(views, key=lambda view: len(view.directory.entries))
    known = structs.replace(view.directory, node=id)
    founders = view.founders
    if not insist and id in founders and founders == config.founders.keys():
        return False
    if conflict := next(filter(None, map(view.conflict, views)), None):
        raise ConfigError(conflict)
    for other in views:
        if id in other.directory.entries and other.directory.entries[id].removed:
            raise Removed(id)
        if other.disks.get(id):
            raise StorageError(
                f"{id} has run before with another data directory, and would have forgotten its "
                f"promises. Mount that disk, or join under a new name and remove {id}: "
                f"`accordant members replace {id} NEW`"
            )
    problem = misfit(module, config, known)
    if problem is None:
        config = combine(module, config, known)
        config.cluster(module)
        if view.spec == module.SPEC_SHA256:
            facts = shared(module, config.founding(module), config, known.zero)
            problem = difference(facts, view.handshake)
    if problem is not None:
        raise ConfigError(f"{id} does not fit the cluster of {view.directory.node}: {problem}")
    whose = identity(module, config, id)
    entries = {id: Entry(own.role, join=True)} | known.entries
    try:
        data.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_directory(data, structs.replace(known, entries=entries))
        with closing(open_store(data, module, whose)):
            write_notes(data, token_hex(8), {name: d for name, d in view.disks.items() if d})
    except OSError as error:
        raise StorageError(unusable(data, error)) from None
    logger.info("joined", through=view.directory.node, founders=sorted(founders))
    return True


async def _survey(config: ClusterConfig, id: NodeId, logger: Any, seconds: float) -> list[View]:
    """Return the views of the file's other nodes. With `seconds`, wait for one, or fail."""
    try:
        tls = None if config.tls is None else dial_context(config.tls, id)
    except ConfigError:
        if seconds:
            raise
        return []  # data may be created before the certificates
    problems: dict[NodeId, str] = {}

    async def ask(node: NodeConfig) -> View | None:
        try:
            async with asyncio.timeout(_ANSWER_SECONDS):
                async with await Channel.open(node.address, tls, node.id, joiner=True) as channel:
                    view = await ask_view(channel)
            if view.directory.protocol == config.protocol:
                return view
            problem = f"{node.id} runs {view.directory.protocol}"
        except (ClientError, TimeoutError) as error:
            problem = str(error) or f"{node.id} does not answer"
        if seconds and problems.get(node.id) != problem:
            logger.info("waiting to join", reason=problem)
        problems[node.id] = problem
        return None

    others = [node for node in config.nodes.values() if node.id != id]
    end = asyncio.get_running_loop().time() + seconds
    while not (views := list(filter(None, await asyncio.gather(*map(ask, others))))) and seconds:
        if not others or asyncio.get_running_loop().time() > end:
            reasons = "; ".join(problems.values()) or "the file lists no other node"
            raise ConfigError(f"{id} has found no running node to join: {reasons}")
        await asyncio.sleep(0.25)
    return views
