"""A store of JSON values and balances on many databases, on the generated `sharded_documents`.

docs/products/sharding.md describes the public names. Each is imported on first use.
"""

lazy from accordant_runtime.sharded.blocking import Store
lazy from accordant_runtime.sharded.errors import (
    Damaged,
    DataLoss,
    OutcomeUnknown,
    StoreError,
    Unavailable,
    UsageError,
)
lazy from accordant_runtime.sharded.results import MISSING, GroupStatus, Loss, Plan, Receipt, Totals
lazy from accordant_runtime.sharded.store import AsyncStore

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
