"""Cheap hints that a call which only reads may now get another answer than last time.

A node uses them only to delay a timer (host/calls/idle_polling.py). So a wrong hint costs time, and
can break no claim: nothing here takes part in the comparison of transactions, and nothing is
written.

An answer changes with the variables, or with `now`. Every change of a variable raises a mark
(restore_marks.py), so one query finds it. A service that has been quiet for a while needs even that
only seldom, since the first change after a pause notifies the listeners. For `now`, the operation
is tried at the coming times, in a transaction that is rolled back.
"""

import math
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, Protocol, runtime_checkable

from accordant_runtime.services.connection import LastAnswer
from accordant_runtime.services.sql.transaction import Database, Result, Statement

PAUSE = 0.5
"""A connection that has changed nothing for so many seconds notifies with its next change."""

QUIET = 1.0
"""After so many seconds without a change, every writer has paused, so notifications suffice."""

RECHECK = 1.0
"""Even then the marks are read at this interval, since earlier versions do not notify."""

_HORIZON: Final = 5000
_STEP: Final = 50
_MOST_SECONDS: Final = 0.1


@runtime_checkable
class Notifies(Protocol):
    """A `Database` with the statement `notify`."""

    def may_be_notified(self, channel: str) -> bool:
        """Whether a notification may have been sent since the last call. Raises `Failure`."""


@dataclass(slots=True)
class _Watch:
    """An `answer` stays right `until` some time, while the marks are those of a `version`."""

    answer: LastAnswer
    version: int
    until: float = -math.inf


class Watcher:
    """Watches the service whose own `table` has the marks that `query` reads.

    `foresee` returns `unchanged_for` of an answer. Only the connection's thread may use this.
    """

    def __init__(
        self,
        database: Database,
        table: str,
        query: Statement,
        foresee: Callable[[LastAnswer], float],
    ) -> None:
        self._database = database
        self._notifies = database if isinstance(database, Notifies) else None
        self._table = table
        self._query = query
        self._foresee = foresee
        self._watches: dict[object, _Watch] = {}
        self._marks: Result | None = None
        self._version = 0
        self._changed_at = -math.inf
        self._read_at = -math.inf

    def may_differ(self, answer: LastAnswer) -> bool:
        """Whether a call is worth repeating. Raises `Failure` and `ServiceError`."""
        self._read_marks()
        watch = self._watches.get(answer.asker)
        if watch is None or watch.answer != answer or watch.version != self._version:
            self._watches[answer.asker] = _Watch(answer, self._version)
            return True
        now = time.monotonic()
        if now >= watch.until:
            watch.until = now + self._foresee(answer)
        return now >= watch.until

    def _read_marks(self) -> None:
        now = time.monotonic()
        if self._notifies is not None:
            if self._notifies.may_be_notified(self._table):
                self._changed_at = now
            if self._read_at >= self._changed_at + QUIET and now < self._read_at + RECHECK:
                return
        [marks] = self._database.run([self._query])
        self._read_at = now
        if marks != self._marks:
            self._marks = marks
            self._version += 1
            self._changed_at = time.monotonic()


def unchanged_for(is_same: Callable[[int], bool], now: int | None) -> float:
    """Return for how many seconds an answer `is_same`; `now` is None if it does not depend on it.

    The limit lets a node notice what raises no mark, such as an upgrade or rows loaded with SQL.
    """
    if now is None:
        return _HORIZON / 1000 if is_same(0) else 0.0
    deadline = time.monotonic() + _MOST_SECONDS
    is_same(now + _HORIZON)  # the rows that this reads usually serve the earlier times too
    for ahead in range(0, _HORIZON, _STEP):
        if not is_same(now + ahead) or (ahead and time.monotonic() > deadline):
            return ahead / 1000
    return _HORIZON / 1000
