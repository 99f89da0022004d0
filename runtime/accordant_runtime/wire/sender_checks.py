"""Which messages a node accepts from which peer.

A proof covers what the nodes of each role can send, faulty ones included, and no more. A
certificate proves only who a peer is, so a message that its role never sends would reach handlers
that were not written for it. A peer may therefore send only what its role sends to this node's.
"""

from collections.abc import Mapping

from accordant_runtime.contract import Module, NodeId, links
from accordant_runtime.versions import other_versions
from accordant_runtime.wire.frames import FIRST_MESSAGE, FrameError


class RoleError(FrameError):
    """A peer has sent what its role never sends."""

    reason = "role"


class SenderCheck:
    """What each peer may send to the node `own`; `roles` has the role of each node of the cluster.

    `kinds` has, by peer, the kinds of frames that are messages which it can send.
    """

    def __init__(self, module: Module, roles: Mapping[NodeId, str], own: NodeId) -> None:
        self._roles = roles
        self._own = own
        self._names = dict(enumerate(module.MESSAGES, FIRST_MESSAGE))
        # A peer's outbox may still have what it sent in an earlier version, if that had its role.
        versions = [
            module,
            *(upgrade.old for upgrade in other_versions(module).values() if links(module)),
        ]
        self.kinds = {
            peer: frozenset().union(
                *(self._kinds(version.SENDS[role]) for version in versions if role in version.ROLES)
            )
            for peer, role in roles.items()
        }

    def _kinds(self, ways: frozenset[tuple[str, str]]) -> frozenset[int]:
        role = self._roles[self._own]
        return frozenset(kind for kind, name in self._names.items() if (name, role) in ways)

    def refusal(self, peer: NodeId, kind: int) -> FrameError:
        """Return what is wrong with a frame that is none of the `kinds` of `peer`."""
        name = self._names.get(kind)
        if name is None:
            return FrameError(f"a frame of the unknown kind {kind}")
        return RoleError(
            f"the message {name}: no {self._roles[peer]} sends it to any {self._roles[self._own]}"
        )
