"""Notices that a database lacks calls which this process has committed.

Each transaction whose calls change something raises one of some counters in the service's own
table. It takes one that no other has locked, so transactions never wait for each other there.
Their sum only grows, unless the database goes back. A process remembers the sum that it knows to
be committed, so a rollback never causes an alarm. Calls of a process that started after a restore
raise the sum again, and so can hide the loss from one that was idle meanwhile.

A node's marks (sql/restore_marks.py) would not do: they are written for a connection that is kept.
"""

from collections.abc import Sequence
from typing import Final
from uuid import uuid4

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.sql.transaction import Database, Result, Statement, statement

_PREFIX: Final = "calls "
_RAISE_IN_SQLITE: Final = (
    f"""REPLACE INTO "{{0}}" SELECT '{_PREFIX}0', 'null', 1 + coalesce(max(value), 0) """
    f"""FROM "{{0}}" WHERE id = '{_PREFIX}0'"""
)
_RAISE_IN_POSTGRESQL: Final = f"""UPDATE $schema."{{0}}" SET value = (value::int8 + 1)::text
    WHERE id = (SELECT id FROM $schema."{{0}}" WHERE id > '{_PREFIX}' AND id < '{_PREFIX}~'
        LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED) RETURNING 1"""


def query(database: Database, own: str, others: Sequence[str]) -> Statement:
    """Return the query for the counters and some other rows, like `rows`."""
    text, values = statement(database, "rows", own, [*others])
    return f"{text} OR id > '{_PREFIX}' AND id < '{_PREFIX}~'", values


def total(rows: Result) -> int:
    """Return the sum of the counters in the result of `query`."""
    return sum(int(value) for name, value, _ in rows if name.startswith(_PREFIX))


def count(own: str, *, is_sqlite: bool) -> Statement:
    """Return the statement that raises a counter. In PostgreSQL, it has no row if none is free."""
    return (_RAISE_IN_SQLITE if is_sqlite else _RAISE_IN_POSTGRESQL).format(own), ()


def add_counter(database: Database, own: str) -> Statement:
    """Return the statement for a new counter, in place of `count`."""
    return statement(database, "put", own, [_PREFIX + uuid4().hex[:16]], ["null"], ["1"])


class Committed:
    """The sum that one instance of a service in one place is known to have reached."""

    def __init__(self) -> None:
        self.total = 0
        self._has_gone_back = False

    def note(self, found: int) -> None:
        """Remember a committed sum. A race between threads can only make it too low."""
        self.total = max(self.total, found)

    def check(self, service: str, known: int, found: int) -> None:
        """Compare a sum with the `total` that was `known` before it was read.

        Raises `ServiceError`, and then always.
        """
        if found < known:
            self._has_gone_back = True
        if self._has_gone_back:
            raise ServiceError(
                f"{service}: the database lacks calls that this process has committed, as after a "
                "restore. Recover them or accept the loss, run `accordant audit`, and restart this "
                'process; in tests, call `tables.waive("audit")` after each restore'
            )
