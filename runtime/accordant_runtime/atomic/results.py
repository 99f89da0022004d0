"""What the methods of `Databases` return."""

import enum
from dataclasses import dataclass
from datetime import datetime, timedelta


@dataclass(frozen=True, slots=True)
class Transaction:
    """A transaction across databases. Any process can give its `id` to `Databases.outcome`."""

    id: str


class Outcome(enum.Enum):
    """What became of a transaction: `COMMITTED`, `ABORTED` or `FORGOTTEN`.

    `FORGOTTEN` means that the outcome is no longer known, because the transaction began more than
    `retention` seconds ago.
    """

    COMMITTED = "committed"
    ABORTED = "aborted"
    FORGOTTEN = "forgotten"


@dataclass(frozen=True, slots=True)
class Branch:
    """The part of a transaction in one database, which is prepared but not yet finished.

    `since` is the time at which it was prepared, by that database's clock.
    """

    id: str
    database: str
    since: datetime
    age: timedelta
