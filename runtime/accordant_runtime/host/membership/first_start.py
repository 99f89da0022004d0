"""The precautions of a node that finds no data, and creates it without being told to.

The node may have lost its disk, and with it its promises. A peer that has met the old disk says so
in the handshake, which stops the node (disk_checks.py). That leaves two gaps:

- Replicas can form a quorum without the only one that knows. So a new replica takes no step until
  it has met all others.
- There may be no peer, or all nodes may start on wrong directories. So a record beside the cluster
  file says that the node has run. In a read-only folder, the lack of a record shows nothing, so
  there a start creates no data.

Data from `--init` or from a join needs neither. `require_init = false` turns both off.
"""

import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from accordant_common.files import sync_directory, write_atomically

from accordant_runtime.contract import Module, NodeId
from accordant_runtime.host.config import ClusterConfig
from accordant_runtime.host.network.peers import Peers
from accordant_runtime.roster import fixed_roles
from accordant_runtime.storage.directory import StorageError, unusable
from accordant_runtime.storage.store import MissingData

UNCONFIRMED: Final = "unconfirmed"
"""The file that a data directory has until its node has met the other replicas."""

_PATIENCE: Final = 3.0
"""Seconds after which the log says for whom the node waits."""


def _record(config: ClusterConfig, id: NodeId) -> Path | None:
    if config.path is None or config.require_init is not None:
        return None
    return config.path.with_name(f".{config.path.name}.{config.protocol}.{id}")


def _is_writable(record: Path) -> bool:
    return os.access(record.parent, os.W_OK)


def begin(config: ClusterConfig, id: NodeId, data: Path) -> None:
    """Prepare an empty directory for a start that creates its data. Raises `StorageError`."""
    if config.require_init is not None:
        return
    try:
        if (path := _record(config, id)) and path.exists():
            raise MissingData(
                f"{data} holds no data of {id}, which has run on "
                f"{path.read_text('utf-8', 'replace')}. Mount that disk, or use `accordant members "
                f"replace`. To start the whole cluster over, delete {path}"
            )
        if path and not _is_writable(path):
            raise MissingData(
                f"{data} holds no data of {id}, and {path.parent} is read-only, so no record there "
                f"says whether {id} has run before. If it has, mount its disk, or use `accordant "
                "members replace`. If it is new, or the whole cluster starts over, create its data "
                "once with `accordant node --init` (in Python: "
                "accordant_runtime.host.creation.create_data)"
            )
        data.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(data / UNCONFIRMED, b"", durable=True)
    except OSError as error:
        raise StorageError(unusable(data, error)) from None


def record(config: ClusterConfig, id: NodeId, data: Path) -> None:
    """Note that a node has data, wherever `begin` would rely on that. Raises `StorageError`."""
    path = _record(config, id)
    if path is None or path.exists() or not _is_writable(path):
        return
    try:
        write_atomically(path, bytes(data.absolute()), durable=True)
    except OSError as error:
        raise StorageError(
            f"{unusable(path, error)}. Without that record, a lost disk of {id} would look new. "
            "Remove the cause, or set `require_init = true` in the cluster file"
        ) from None


def other_replicas(module: Module, config: ClusterConfig, id: NodeId) -> set[NodeId]:
    """Return the other nodes of a role whose nodes the spec counts, or that talk to each other.

    A single one is left out, since no majority forms without it.
    """
    role = config.nodes[id].role
    others = {node.id for node in config.nodes.values() if node.role == role} - {id}
    receivers = {receiver for _, receiver in module.SENDS.get(role, ())}
    is_replica = role in receivers or role in fixed_roles(module)
    return others if is_replica and len(others) > 1 and config.require_init is not False else set()


class Witnesses:
    """The `replicas` that a node has yet to meet, as a `Service` of its connections.

    `confirmed` is called when none is left.
    """

    kinds = ()

    def __init__(
        self,
        data: Path,
        replicas: set[NodeId],
        peers: Peers,
        confirmed: Callable[[], None],
        logger: Any,
    ) -> None:
        self._file = data / UNCONFIRMED
        self._peers = peers
        self._confirmed = confirmed
        self._logger = logger
        self.missing = replicas if self._file.exists() else set()
        if self.missing:
            peers.loop.call_later(_PATIENCE, self._report)
        else:
            self._file.unlink(missing_ok=True)

    @property
    def problem(self) -> str:
        """What the node waits for, and how to end that."""
        return (
            f"this node is new, and waits to meet {', '.join(sorted(self.missing))}, which may "
            "know that it has lost a disk. Start them; or, if it has never run, start it once "
            "with `require_init = false` in the cluster file"
        )

    def connected(self, peer: NodeId) -> None:
        """Learn that a peer has not objected to this node's disk."""
        if not self.missing:
            return
        self.missing = (self.missing & self._peers.members.keys()) - {peer}
        if not self.missing:
            with suppress(OSError):  # the next start would then ask again
                self._file.unlink()
                sync_directory(self._file.parent)
            self._confirmed()

    def _report(self) -> None:
        if self.missing and not self._peers.stopping:
            self._logger.warning("waiting for the other replicas", reason=self.problem)

    def disconnected(self, peer: NodeId) -> None:
        """Do nothing."""

    def writable(self, peer: NodeId) -> None:
        """Do nothing."""

    def frame(self, peer: NodeId, kind: int, body: bytes) -> None:
        """Do nothing; it has no frames."""
