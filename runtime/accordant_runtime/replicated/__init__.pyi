from accordant_runtime.replicated.classes import now, read, version
from accordant_runtime.replicated.errors import (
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
    "host",
    "now",
    "read",
    "start",
    "version",
]
