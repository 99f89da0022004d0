"""The values that the store's methods take and return."""

from __future__ import annotations

import enum
from dataclasses import dataclass
from typing import Final, Literal


class _Missing(enum.Enum):
    MISSING = "missing"


MISSING: Final = _Missing.MISSING
"""Stands for a key without a value. `None` is a value, the `null` of JSON."""


@dataclass(frozen=True, slots=True)
class Receipt:
    """A transfer that has taken effect. `time` is in seconds since 1970, by its client's clock."""

    payer: str
    id: str
    payee: str
    amount: int
    time: int


@dataclass(frozen=True, slots=True)
class Totals:
    """How many `keys` and `receipts` a backup has, and the sum of its `balances`."""

    keys: int
    receipts: int
    balances: int


@dataclass(frozen=True, slots=True)
class GroupStatus:
    """A group's state. `slots` counts its slots, and `arriving` those still moving to it.

    `reason` explains any `state` but `ok`. The `url` has no password.
    """

    name: str
    url: str
    slots: int
    arriving: int
    is_leaving: bool
    state: Literal["ok", "paused", "read-only", "hanging", "unreachable", "damaged"]
    reason: str
