"""Raft's current configuration, as a node knows it.

A module without membership changes has no `voters`: all its nodes vote.
"""

from collections.abc import Collection

from accordant_runtime.host.application import Node


def voters(node: Node) -> Collection[str]:
    """Return the nodes that count for a majority."""
    found: Collection[str] | None = getattr(node.code, "voters", None)
    return (node.id, *node.peers) if found is None else found


def learners(node: Node) -> Collection[str]:
    """Return the members without a vote."""
    found: Collection[str] = getattr(node.code, "learners", ())
    return found


def is_member(node: Node, id: str) -> bool:
    """Return whether `id`, which is this node or a peer, is a voter or a learner."""
    found = getattr(node.code, "voters", None)
    return found is None or id in found or id in learners(node)
