"""The initial state of a Raft server whose disk is lost, built from the logs of the others.

The logs are taken while all other servers are down. So they have forgotten the votes and
acknowledgements that they had counted of the lost server, and none is still a candidate.

A committed entry is in the logs of a majority, and so in at least one log of any majority of the
others. Among these, the log for which all would vote has every committed entry: that is leader
completeness, which is proved of the spec. The new server gets that log, as if its owner had been
elected and had sent it. Its term is new to all of them, and it has voted for itself in that term,
so it votes in no term in which the lost server may have. It need not start at once: what the others
commit without it is in the logs of a majority, as if it had been down.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Final

from accordant_runtime.contract import Module, NodeId, Role, Write

_VARIABLES: Final = frozenset({"term", "voted", "last", "entry_term", "entry", "base", "image"})


def is_raft(module: Module) -> bool:
    """Return whether a module has what this knows of Raft."""
    return any(role.VARIABLES.keys() >= _VARIABLES for role in module.ROLES.values())


def newest(servers: Mapping[NodeId, Role]) -> NodeId:
    """Return the server whose log all would vote for, as code that was made of what is durable."""
    return max(servers, key=lambda id: _age(servers[id]))


def _age(server: Any) -> tuple[Any, int]:
    """Return the term of the last entry of a log, and its index."""
    zero = type(server.term)(0)
    return server.entry_term.get(server.last, zero), server.last


def inherited(
    module: Module, heir: NodeId, servers: Mapping[NodeId, Role], log: Iterable[Write]
) -> list[Write]:
    """Return what is durable of the server `heir`; `log` is that of the newest of the others."""
    terms: list[Any] = [server.term for server in servers.values()]  # type: ignore[attr-defined]
    latest = max(terms)
    return [
        *log,
        module.Write("term", (), latest._replace(number=latest.number + 1)),
        module.Write("voted", (), heir),
    ]
