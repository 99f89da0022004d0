"""What INFO and CONFIG GET tell operators and libraries of the server, and how it stands."""

import os
import struct
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from accordant_runtime.host.application import Node
from accordant_runtime.kv.clients import Clients
from accordant_runtime.kv.local import VERSION
from accordant_runtime.kv.machine import Machine
from accordant_runtime.replicated.log.clock import Clock
from accordant_runtime.replicated.log.members import learners, voters
from accordant_runtime.replicated.log.replica import Replica


def information(
    node: Node, clock: Clock, clients: Clients, replica: Replica[Machine], sections: Sequence[str]
) -> bytes:
    """Return the sections that are asked for, all if none are."""
    code: Any = node.code
    uptime = int(clock.uptime())
    state = getattr(code.state, "value", str(code.state))
    keys = replica.machine.keys
    known: dict[str, dict[str, object]] = {
        "server": {
            "redis_version": VERSION.decode(),
            "redis_mode": "standalone",
            "arch_bits": 8 * struct.calcsize("P"),
            "accordant_node": node.id,
            "process_id": os.getpid(),
            "uptime_in_seconds": uptime,
            "uptime_in_days": uptime // 86400,
        },
        "clients": {
            "connected_clients": len(clients.connections),
            "maxclients": clients.options.most_clients,
            "blocked_clients": 0,  # no command blocks
        },
        "memory": {**_memory(), "maxmemory": 0},
        "persistence": {
            "loading": int(replica.is_loading),
            "aof_enabled": 1,
            "disk_full": ",".join(clients.full),
        },
        "stats": {
            "total_connections_received": clients.accepted,
            "total_commands_processed": clients.executed,
        },
        "replication": {"role": "master", "connected_slaves": 0},
        "cluster": {"cluster_enabled": 0},  # Redis Cluster, whose keys are sharded
        "raft": {
            "raft_state": state,
            "raft_leader": code.leads or "",
            "raft_term": code.term.number,
            "raft_base": code.base,
            "raft_last": code.last,
            "raft_committed": code.committed,
            "raft_applied": code.applied,
            "raft_servers": ",".join(sorted({*voters(node), *learners(node)})),
            "raft_voters": ",".join(sorted(voters(node))),
            "raft_learners": ",".join(sorted(learners(node))),
        },
        "keyspace": {
            f"db{number}": f"keys={len(one)},expires={one.expiring}"
            for number, one in sorted(({0: keys} | keys.others).items())
            if len(one)
        },
    }
    everything = not sections or {"all", "default", "everything"} & set(sections)
    return "\r\n".join(
        f"# {name.capitalize()}\r\n" + "".join(f"{k}:{v}\r\n" for k, v in values.items())
        for name, values in known.items()
        if everything or name in sections
    ).encode()


def _memory() -> dict[str, object]:
    """Return how many bytes of memory the process has, where the system tells."""
    try:
        pages = Path("/proc/self/statm").read_text("ascii").split()[1]
    except OSError:  # macOS has no such file
        return {}
    return {"used_memory": int(pages) * os.sysconf("SC_PAGE_SIZE")}
