"""Checks in the handshake that a node and its peer have the disks that each remembers.

A node that returns with an empty directory has forgotten its promises, such as votes and log
entries. So peers that knew its old disk refuse it, and it stops as soon as one of them says so. If
the spec allows that peer to be faulty, it could stop honest nodes that way; the node then only
refuses the peer.

A node of another cluster with the same names makes the same claim, and must not be believed either.
The disks distinguish the clusters (`is_foreign`), and every runtime that has them sends them.
"""

from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from typing import Final

from accordant_runtime.contract import NodeId
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.storage.disk_ids import DiskIds, unrelated
from accordant_runtime.wire.hello import DISK, KNOWN

_WAY_ON: Final = (
    "Starting from this directory would lose the node's promises. Restore its most recent data "
    "directory. If that is lost, use `accordant members replace` or `accordant cluster replace` "
    "(no data of Raft is lost), or restore a backup of the whole cluster with `accordant cluster "
    "restore`. Until then the other nodes continue without this one"
)
_OR_FOREIGN: Final = (
    "If no disk was lost, {} belongs to another cluster with the same node names: correct the "
    "addresses in the cluster files, and start this node again"
)


class Disks:
    """The disks that a node in `directory` knows.

    What peers say that are `doubtful`, since they may be faulty by the spec, does not stop the
    node. `stop` is called with the reason if something else has to.
    """

    def __init__(
        self,
        directory: Path,
        doubtful: Collection[NodeId],
        stop: Callable[[StorageError], object],
    ) -> None:
        self._directory = directory
        self._known = DiskIds(directory)
        self._doubtful = doubtful
        self._stop = stop

    def of(self, node: NodeId, own: NodeId) -> str:
        """Return the name of a node's disk, or an empty text; `own` is this node."""
        return self._known.own if node == own else self._known.of(node)

    def learn(self, disks: Mapping[NodeId, str]) -> None:
        """Note the disks that a peer has met, where none is known; it may raise `StorageError`."""
        for node, disk in disks.items():
            self._known.meet(node, disk)

    def introduce(self, peer: NodeId) -> dict[str, str]:
        """Return what to say to a peer: the names of this node's disk, and of the peer's."""
        return {DISK: self._known.own, KNOWN: self._known.of(peer)}

    def is_foreign(
        self, own: NodeId, peer: NodeId, theirs: Mapping[NodeId, str], founders: Collection[NodeId]
    ) -> bool:
        """Whether a peer that knows the disks `theirs` belongs to another cluster.

        If not, `meet` decides. A node that has met neither this peer nor all of the `founders` that
        remain cannot tell another cluster from one that it has forgotten, and assumes the worse.
        """
        ours = {node: self.of(node, own) for node in theirs if node not in self._doubtful}
        met, apart = self._known.of(peer), unrelated(ours, theirs)
        if theirs[own] in ("", self._known.own):
            return apart and not met  # a peer that was met may have lost its disk, and is told so
        if met:
            return met != theirs[peer]
        others = [node for node in founders if node != own]
        return apart and self._known.has_met and all(map(self._known.of, others))

    def meet(self, peer: NodeId, disk: str, known: str) -> str | None:
        """Note a peer's disk, which knows this node's as `known`.

        Return why not to talk, if one of the two was lost.
        """
        before = self._known.of(peer)
        if known and known != self._known.own:
            reason = f"{peer} knows this node with a different data directory"
            if peer not in self._doubtful:
                advice = _WAY_ON if before else f"{_WAY_ON}. {_OR_FOREIGN.format(peer)}"
                self._stop(StorageError(f"{reason} than {self._directory}. {advice}"))
            return reason
        if before and before != disk:
            return f"{peer} has a different data directory than when it first connected"
        try:
            self._known.meet(peer, disk)
        except StorageError as error:
            self._stop(error)
            return str(error)
        return None
