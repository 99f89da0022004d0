from accordant_runtime.atomic.databases import Databases
from accordant_runtime.atomic.errors import (
    Aborted,
    OutcomeUnknown,
    SplitTransaction,
    Unavailable,
    UsageError,
)
from accordant_runtime.atomic.results import Branch, Outcome, Transaction

__all__ = [
    "Aborted",
    "Branch",
    "Databases",
    "Outcome",
    "OutcomeUnknown",
    "SplitTransaction",
    "Transaction",
    "Unavailable",
    "UsageError",
]
