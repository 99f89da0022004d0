"""Atomic commit across PostgreSQL databases, on the generated `prepared_commit`.

docs/products/atomic-commit.md describes the public names. Each is imported on first use.
"""

lazy from accordant_runtime.atomic.databases import Databases
lazy from accordant_runtime.atomic.errors import (
    Aborted,
    OutcomeUnknown,
    SplitTransaction,
    Unavailable,
    UsageError,
)
lazy from accordant_runtime.atomic.results import Branch, Outcome, Transaction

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
