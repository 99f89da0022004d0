from accordant_runtime.sharded.blocking import Store
from accordant_runtime.sharded.errors import (
    Damaged,
    DataLoss,
    OutcomeUnknown,
    StoreError,
    Unavailable,
    UsageError,
)
from accordant_runtime.sharded.results import MISSING, GroupStatus, Loss, Plan, Receipt, Totals
from accordant_runtime.sharded.store import AsyncStore

__all__ = [
    "MISSING",
    "AsyncStore",
    "Damaged",
    "DataLoss",
    "GroupStatus",
    "Loss",
    "OutcomeUnknown",
    "Plan",
    "Receipt",
    "Store",
    "StoreError",
    "Totals",
    "Unavailable",
    "UsageError",
]
