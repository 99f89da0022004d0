"""Noticing that a service in an SQL database has gone back to an earlier state.

Each connection is a writer with a random name. A transaction that changes a variable also raises
its writer's mark, a time in a row of the service's own table. No other connection raises that mark,
so transactions do not conflict over it, and later writes of others cannot hide that it has fallen.
A writer takes a new name whenever it cannot be sure of its own mark.

A backup or a replica has a prefix of the commits. If it lacks one that a connection has seen, it
lacks all later ones too. So after a write, a connection remembers only its own mark, and after a
transaction that changed nothing, all marks that it has read. It remembers nothing before the
database has confirmed the commit, so an intact service never causes an alarm.

The marks of writers that have long been silent are deleted. The row `_FORGOTTEN` then has the
highest of them, and a missing mark counts as that high.
"""

import time
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final
from uuid import uuid4

import msgspec

from accordant_runtime.services.connection import Caller, ServiceError
from accordant_runtime.services.sql.transaction import Database, Result, Statement, statement

type Seen = Mapping[str, int]
"""Marks by the ids of their rows, in microseconds on the database's clock."""

KEPT = 32
"""So many of the latest marks are never deleted."""

SILENCE = 60_000_000
"""Nor is a mark that is at most so many microseconds older than the latest one."""

_POSTPONED: Final = 10.0
_PREFIX: Final = "writer "
_FORGOTTEN: Final = f"{_PREFIX}forgotten"


class Marks:
    """The marks that one connection has seen. Only `text` may be used by other threads.

    `row` is the id of this writer's mark. `crowded` is whether the marks that were last read call
    for `prune`.
    """

    def __init__(self, database: Database, table: str, caller: Caller) -> None:
        self._database = database
        self._table = table
        self._went_back = caller.went_back
        self._is_probe = caller.is_probe
        self._refusal: ServiceError | None = None
        self.seen: Seen = {}
        with suppress(msgspec.MsgspecError):  # a damaged mark is as good as none
            self.seen = msgspec.json.decode(caller.seen or "{}", type=dict[str, int])
        self._durable: dict[str, int] = {}
        self.crowded = False
        self._prunes_from = 0.0
        self.rename()

    @property
    def text(self) -> str:
        """What has been seen, for `Caller.seen`."""
        return msgspec.json.encode(self.seen).decode()

    @property
    def own_suffices(self) -> bool:
        """Whether this writer's mark alone shows if the state has gone back."""
        return self.seen.keys() == {self.row}

    def has_news(self, seen: Seen) -> bool:
        """Whether some marks show a change by another writer that may not be durable yet."""
        return any(
            row != self.row and mark > self._durable.get(row, 0) for row, mark in seen.items()
        )

    def remember(self, seen: Seen) -> None:
        """Note what a transaction has seen, once the database has confirmed it."""
        self.seen = seen
        if seen.keys() != {self.row}:
            self._durable = dict(seen)

    def rename(self) -> None:
        """Continue as another writer."""
        self.row = _PREFIX + uuid4().hex[:16]

    def query(self) -> Statement:
        """Return the statement that reads all marks."""
        return statement(self._database, "scan", self._table, _PREFIX, f"{_PREFIX}~")

    def check_own(self, stored: str | None) -> None:
        """Check the value of this writer's `row`, in an open transaction. Raises `ServiceError`."""
        if int(stored or 0) < self.seen.get(self.row, 0):
            self.check(self._database.run([self.query()])[0])

    def check(self, result: Result) -> Seen:
        """Report if the result of `query` lacks anything, and return it. Raises `ServiceError`."""
        if self._refusal is not None:
            raise self._refusal
        found = {key.strip('"'): int(value) for key, value in result}
        forgotten = found.get(_FORGOTTEN, 0)
        lost = [
            mark
            for row, mark in self.seen.items()
            if row != _FORGOTTEN and found.get(row, forgotten) < mark
        ]
        if lost:
            self._report(max(lost))
        self.crowded = len(_silent(found)) >= KEPT and time.monotonic() >= self._prunes_from
        return found

    def _report(self, mark: int) -> None:
        moment = datetime.fromtimestamp(mark // 1_000_000, UTC)
        self.rename()
        try:
            self._went_back(f"it lacks a commit of {moment:%F %T} UTC that this node has seen")
        except ServiceError as error:
            self._refusal = error
            raise
        self.seen = {}

    def advance(self, clock: int) -> tuple[Seen, dict[str, tuple[str, str]]]:
        """Return what is seen once a change has committed, and the row to store with it."""
        if self._is_probe:
            return self.seen, {}
        # The clock may have stepped back since this writer's mark was stored or deleted.
        mark = max(clock, self.seen.get(self.row, self.seen.get(_FORGOTTEN, 0)) + 1)
        return {self.row: mark}, _row(self.row, mark)

    def postpone_pruning(self) -> None:
        """Let the marks not be `crowded` for some seconds."""
        self.crowded = False
        self._prunes_from = time.monotonic() + _POSTPONED

    def prune(self, found: Seen) -> dict[str, tuple[str, str] | None]:
        """Return the rows to store or delete, in the exclusive transaction that has `found` all."""
        self.crowded = False
        silent = _silent(found)
        if len(silent) < KEPT:
            return {}
        highest = max(found.get(_FORGOTTEN, 0), *(found[row] for row in silent))
        return {**dict.fromkeys(silent), **_row(_FORGOTTEN, highest)}


def _row(row: str, mark: int) -> dict[str, tuple[str, str]]:
    return {row: (f'"{row}"', str(mark))}


def _silent(found: Seen) -> list[str]:
    """Return the rows that may be deleted."""
    if len(found) <= KEPT:
        return []
    rows = sorted(found.keys() - {_FORGOTTEN}, key=found.__getitem__)
    return [row for row in rows[:-KEPT] if found[row] < found[rows[-1]] - SILENCE]
