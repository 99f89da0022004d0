"""The values that the store's methods take and return."""

import enum
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, Literal

type Progress = Callable[[int, int], object]
"""Gets how much of a command's present phase is done, and how much that has in all."""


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
class Loss:
    """Something that a plan gives up, in words and by the `groups`, `slots` and `keys` concerned.

    Its `kind` is one of these:

    - `writes`: the latest writes to a group, in any of its slots.
    - `slots`: all or some keys of these slots.
    - `rivals`: a group's rows of slots that another group serves too.
    - `total`: the sum of the balances may change.
    - `contents`: what a restore replaces. Only this kind can list its keys.
    - `origin`: it is unclear whether the command works on the original or through a copy.
    """

    kind: Literal["writes", "slots", "rivals", "total", "contents", "origin"]
    text: str
    groups: tuple[str, ...] = ()
    slots: tuple[int, ...] = ()
    keys: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Plan:
    """The `steps` that a `command` takes, and its `losses`. Any other plan has another `id`.

    It is for the store whose `directory` has this URL, which is without a password.
    """

    id: str
    command: str
    steps: tuple[str, ...]
    losses: tuple[Loss, ...]
    directory: str

    def __str__(self) -> str:
        lines = [f"plan {self.id} of `{self.command}`, for the store at {self.directory}:"]
        lines += [f"  step: {step}" for step in self.steps] or ["  nothing to do"]
        lines += [f"  loss: {loss.text}" for loss in self.losses]
        return "\n".join(lines)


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
