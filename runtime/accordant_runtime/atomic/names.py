"""The names of transactions and of their branches. They are stored, in prepared transactions.

A transaction's id is `LOG-BEGAN-RANDOM`: the instance of its log, the milliseconds since 1970 at
which it began, and a UUID in hexadecimal digits. A branch is prepared as `accordant:ID:DATABASE`.
Only its own log can decide a transaction, so a name with another instance is not ours.

The UUID has the version 8 if the log had a record of its place, and otherwise 4. Sites have no
table in which to vouch for the log, but such a branch shows that a log without a record is a copy.

In the same way it shows that a log is an old primary. After the variant digit `e`, which no other
UUID of ours has, follow 4 digits of the log's timeline, and 6 of a hash of its lineage.
"""

import re
from hashlib import sha256
from typing import Any, Final
from uuid import uuid4

from accordant_runtime.atomic.protocol import spec
from accordant_runtime.services.copies.records import Sighting

DATABASE: Final = re.compile(r"[A-Za-z0-9_-]{1,63}")
_ID: Final = re.compile(r"(?P<log>[0-9a-f]{16})-(?P<began>[1-9][0-9]{0,17})-(?P<id>[0-9a-f]{32})")
_BRANCH: Final = re.compile(rf"accordant:(?P<id>[^:]+):(?P<database>{DATABASE.pattern})")
_VERSION_AT: Final = 12
_OF_RECORDED_LOG: Final = "8"
_VARIANT_AT: Final = 16


def random_part(log: Sighting, *, is_recorded: bool) -> str:
    """Return the `id` of a new `Tx`, for a log that `is_recorded` or not."""
    digits = uuid4().hex
    version = _OF_RECORDED_LOG if is_recorded else digits[_VERSION_AT]
    head = digits[:_VERSION_AT] + version + digits[_VERSION_AT + 1 : _VARIANT_AT] + _stamp(log)
    return head + digits[len(head) :]


def is_of_successor(tx: Any, log: Sighting) -> bool:
    """Whether a transaction began on a later timeline of a log."""
    own = _stamp(log)
    found = tx.id[_VARIANT_AT : _VARIANT_AT + len(own)]
    return bool(log.timeline and (found[0], found[5:]) == (own[0], own[5:]) and found > own)


def _stamp(log: Sighting) -> str:
    return f"e{min(log.timeline, 0xFFFF):04x}{sha256(log.lineage.encode()).hexdigest()[:6]}"


def is_of_recorded_log(tx: Any) -> bool:
    """Whether a transaction's log had a record when it began."""
    return bool(tx.id[_VERSION_AT] == _OF_RECORDED_LOG)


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
