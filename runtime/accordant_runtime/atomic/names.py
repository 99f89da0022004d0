"""The names of transactions and of their branches. They are stored, in prepared transactions.

A transaction's id is `LOG-BEGAN-RANDOM`: the instance of its log, the milliseconds since 1970 at
which it began, and a UUID in hexadecimal digits. A branch is prepared as `accordant:ID:DATABASE`.
Only its own log can decide a transaction, so a name with another instance is not ours.
"""

from __future__ import annotations

import re
from typing import Any, Final

from accordant_runtime.atomic.protocol import spec

DATABASE: Final = re.compile(r"[A-Za-z0-9_-]{1,63}")
_ID: Final = re.compile(r"(?P<log>[0-9a-f]{16})-(?P<began>[1-9][0-9]{0,17})-(?P<id>[0-9a-f]{32})")
_BRANCH: Final = re.compile(rf"accordant:(?P<id>[^:]+):(?P<database>{DATABASE.pattern})")


def transaction_id(log: str, tx: Any) -> str:
    """Return the id of the spec's `tx`."""
    return f"{log}-{tx.began}-{tx.id}"


def read_id(text: str) -> tuple[str, Any] | None:
    """Return the log's instance and the spec's `Tx`, if the text is an id."""
    found = _ID.fullmatch(text)
    return None if found is None else (found["log"], spec.Tx(int(found["began"]), found["id"]))


def branch_name(log: str, tx: Any, database: str) -> str:
    """Return the name under which a branch is prepared. It needs no escaping in SQL."""
    return f"accordant:{transaction_id(log, tx)}:{database}"


def read_branch_name(text: str) -> tuple[str, Any, str] | None:
    """Return the arguments of `branch_name`, if the text is such a name."""
    found = _BRANCH.fullmatch(text)
    if found is None or (parts := read_id(found["id"])) is None:
        return None
    return *parts, found["database"]
