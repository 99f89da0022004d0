"""Reads the variables of a module that has Raft's membership changes.

A host reports what is read here to administrators, and knows nothing else about Raft.
"""

from collections.abc import Iterable
from typing import Any

import msgspec

from accordant_runtime.contract import Module, NodeId


class RaftState(msgspec.Struct, frozen=True):
    """Raft's configuration at one node; `adopters` have it, as far as a leader knows.

    `matched` has the nodes that have just answered a leader, with how much of its log each has.
    One that has less than `base` needs the snapshot.
    """

    term: int
    leads: NodeId | None
    voters: frozenset[NodeId]
    learners: frozenset[NodeId]
    adopters: frozenset[NodeId]
    base: int
    matched: dict[NodeId, int]
    committed: int


def reconfigurable(module: Module) -> bool:
    """Whether a module has the requests and variables of Raft's membership changes."""
    requests, variables = {"AddLearner", "Promote", "Remove", "Transfer"}, {"voters", "learners"}
    variables |= {"term", "leads", "adopters", "base", "matched", "responsive"}
    return requests <= module.REQUESTS.keys() and all(
        variables <= role.VARIABLES.keys() for role in module.ROLES.values()
    )


def raft_state(module: Module, id: NodeId, code: Any) -> RaftState | None:
    """Return the state of the node `id`; None if its module is not `reconfigurable`."""
    if not reconfigurable(module):
        return None
    term = getattr(code.term, "number", code.term)
    voters, learners, adopters = map(frozenset, (code.voters, code.learners, code.adopters))
    matched = {node: code.matched.get(node, 0) for node in (*code.responsive, id)}
    return RaftState(
        term, code.leads, voters, learners, adopters, code.base, matched, code.committed
    )


def lags(code: Any, peers: Iterable[NodeId]) -> dict[NodeId, int]:
    """Return how many committed entries each peer has not acknowledged; none unless it leads."""
    if code.leads != code.id:
        return {}
    return {peer: max(0, code.committed - code.matched.get(peer, 0)) for peer in peers}


def in_configuration(module: Module, code: Any, node: NodeId) -> bool:
    """Whether `node` is a voter or a learner, according to the node with the variables `code`."""
    return reconfigurable(module) and node in {*code.voters, *code.learners}


def read_index(id: NodeId, code: Any, term: object) -> int | None:
    """Return a node's commit index if it leads `term` and has committed an entry of that term."""
    leads = code.leads == id and getattr(code.term, "number", code.term) == term
    return code.committed if leads and code.entry_term.get(code.committed) == code.term else None
