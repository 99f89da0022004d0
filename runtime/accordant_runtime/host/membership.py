"""The node's side of `accordant members`: two operations of the client protocol."""

from __future__ import annotations

from typing import Any

import msgspec

from accordant_runtime.host.application import RequestError
from accordant_runtime.host.identity import shared
from accordant_runtime.host.joining import View
from accordant_runtime.host.members import Members
from accordant_runtime.host.sessions import Call
from accordant_runtime.raft_state import raft_state
from accordant_runtime.roster import fixed_roles, refusal
from accordant_runtime.wire.hello import briefly


async def view(call: Call) -> Any:
    """Return what the node knows of the cluster."""
    host = call.host
    members: Members = host.members
    module, directory = host.module, members.directory
    found = View(
        directory,
        module.SPEC_SHA256,
        briefly(shared(module, host.cluster, members.config, directory.zero)),
        {id: entry.disk for id, entry in members.entries().items()},
        frozenset(peer for peer, up in host.statistics.connected.items() if up),
        {role: refusal(module, role) for role in fixed_roles(module)},
        raft_state(module, host.id, host.code),
    )
    return msgspec.to_builtins(found)


async def retire(call: Call, node: object) -> None:
    """Remove a node from the directory for ever."""
    if not isinstance(node, str):
        raise RequestError("`node` should be the name of a node")
    call.host.members.remove(node)
    call.host.logger.info("removed", member=node, by=call.name)
