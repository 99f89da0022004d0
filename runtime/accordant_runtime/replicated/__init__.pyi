from accordant_runtime.replicated.checking import check
from accordant_runtime.replicated.classes import read, version
from accordant_runtime.replicated.determinism import now, random, uuid4
from accordant_runtime.replicated.errors import (
    CheckFailed,
    ClassError,
    LeaseLost,
    RemoteError,
    Unavailable,
    Uncertain,
)
from accordant_runtime.replicated.locks import Election, Lease, Lock
from accordant_runtime.replicated.proxy import blocking, host, start
from accordant_runtime.replicated.tuning import Tuning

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
