"""What the methods of `Databases` return."""

from __future__ import annotations

import enum
from dataclasses import dataclass
from datetime import datetime, timedelta


@dataclass(frozen=True, slots=True)
class Transaction:
    """A transaction across databases. Any process can give its `id` to `Databases.outcome`."""

    id: str


class Outcome(enum.Enum):
    """What became of a transaction. One that is `FORGOTTEN` began more than `retention` ago."""

    COMMITTED = "committed"
    ABORTED = "aborted"
    FORGOTTEN = "forgotten"


@dataclass(frozen=True, slots=True)
class Branch:
    """The part of the transaction `id` in one `database`, prepared `since` then by its clock."""

    id: str
    database: str
    since: datetime
    age: timedelta
