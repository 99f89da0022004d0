"""State machines on the generated Raft: replicated classes, locks, and the core of the store.

docs/protocols/embedding.md describes the public names. Each is imported on first use.

Read `proxy` first for replicated classes, and the package `log` for the replication itself.
"""

lazy from accordant_runtime.replicated.checking import check
lazy from accordant_runtime.replicated.classes import read, version
lazy from accordant_runtime.replicated.determinism import now, random, uuid4
lazy from accordant_runtime.replicated.errors import (
    CheckFailed,
    ClassError,
    LeaseLost,
    RemoteError,
    Unavailable,
    Uncertain,
)
lazy from accordant_runtime.replicated.locks import Election, Lease, Lock
lazy from accordant_runtime.replicated.proxy import blocking, host, start
lazy from accordant_runtime.replicated.tuning import Tuning

__all__ = [
    "CheckFailed",
    "ClassError",
    "Election",
    "Lease",
    "LeaseLost",
    "Lock",
    "RemoteError",
    "Tuning",
    "Unavailable",
    "Uncertain",
    "blocking",
    "check",
    "host",
    "now",
    "random",
    "read",
    "start",
    "uuid4",
    "version",
]
