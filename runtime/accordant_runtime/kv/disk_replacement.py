"""What a server of Raft begins with whose disk is gone, from the logs of the others.

The logs are those of a moment at which all others were down. So whatever they had counted of the
lost server is forgotten, votes and acknowledgements among them, and nobody stands for election any
more.

An entry that was committed is in the logs of a majority, and so in one at least of any majority of
the others. Of these, the log for which all would vote has every such entry: that is the leader
completeness which is proved of the spec. The new server has that log, as if its server had been
elected and had sent it. Its term is new to all of them, and its vote there is its own: so it votes
in no term in which the lost one may have voted. It need not begin at once: what the others commit
without it is in the logs of a majority, as if it had been away.
"""

from __future__ import annotations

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
