"""What the connections to peers (peers.py) serve, and what they ask of the node."""

from collections.abc import Collection, Mapping
from typing import Protocol

from accordant_runtime.contract import NodeId
from accordant_runtime.wire.directory import Entry
from accordant_runtime.wire.messages import Body


class Receiver(Protocol):
    """Takes what peers send."""

    def message(self, peer: NodeId, kind: int, body: Body) -> None:
        """Take a message of the protocol; `FrameError` if it is none."""

    def received(self, peer: NodeId, body: bytes) -> None:
        """Take bytes of the application; `FrameError` if it refuses them."""

    def introduce(self, peer: NodeId) -> dict[str, str]:
        """Return the names of this node's disk and of the peer's, as `DISK` and `KNOWN`."""

    def meet(self, peer: NodeId, disk: str, known: str) -> str | None:
        """Note the disk of a peer, which knows this one's as `known`.

        Return why not to talk, if one of the two was lost.
        """

    @property
    def busy(self) -> bool:
        """Whether so much waits to be handled that no more is to be read for now."""


class Service(Protocol):
    """Uses the connections for frames of its own `kinds`."""

    @property
    def kinds(self) -> Collection[int]:
        """The kinds of its frames."""

    def connected(self, peer: NodeId) -> None:
        """Start on a new connection, which may replace another."""

    def disconnected(self, peer: NodeId) -> None:
        """Learn that the connection has ended."""

    def writable(self, peer: NodeId) -> None:
        """Learn that a paused connection has drained."""

    def frame(self, peer: NodeId, kind: int, body: bytes) -> None:
        """Take a frame; `FrameError` if it is invalid."""


class Roster(Protocol):
    """The node's directory (members.py); `revision` counts the changes that it has announced."""

    revision: int

    @property
    def grown(self) -> bool:
        """Whether any node has joined or left."""

    def entries(self) -> dict[NodeId, Entry]:
        """Return what to tell a peer."""

    def is_removed(self, peer: NodeId) -> bool:
        """Whether a node has left the cluster."""

    def is_foreign(self, peer: NodeId, disks: Mapping[NodeId, str]) -> bool:
        """Whether a peer that knows these disks belongs to another cluster with the same names."""

    def meet_restore(self, peer: NodeId, theirs: Mapping[NodeId, Entry]) -> bool:
        """Return whether a peer is of another restore of the same data, which may stop the node."""

    def objection(self, peer: NodeId, entries: Mapping[NodeId, Entry], known: str) -> str | None:
        """Return why an unknown node cannot join, if it cannot."""

    def merge(self, peer: NodeId, theirs: Mapping[NodeId, Entry]) -> None:
        """Learn what a peer knows; `FrameError` if that cannot be of this cluster."""

    def knock_delay(self) -> float | None:
        """Return how long to wait for a peer's call before knocking; None is for ever."""
