"""The adapter of the service `Payments`, here for a stand-in that keeps its charges in a file.

An adapter for a real provider sends one HTTP request, with the order as its idempotency key.
"""

import os
import sqlite3
import threading
from contextlib import closing
from typing import Any

from examples.shop.checkout import Charged, Order, Outcome

LIMIT = 100_000
"""The stand-in refuses to charge more cents than this."""

# Under `gunicorn --preload` the master makes payments too, and forks a worker whenever one dies.
# A child of a process that is using a SQLite file would wait for ever for its parent's lock.
_in_use = threading.Lock()
os.register_at_fork(
    before=_in_use.acquire, after_in_parent=_in_use.release, after_in_child=_in_use.release
)


class Payments:
    """Its methods block, so a node runs them in threads. What they raise is an unknown outcome."""

    def __init__(self, file: str) -> None:
        self._file = file
        self._execute("CREATE TABLE IF NOT EXISTS charges (key TEXT PRIMARY KEY, cents, paid)")

    def charge(self, order: Order, cents: int) -> Outcome:
        """Charge an order, unless an earlier attempt has decided it."""
        accepted = cents <= LIMIT
        self._execute("INSERT OR IGNORE INTO charges VALUES (?, ?, ?)", order, cents, accepted)
        [paid] = self._execute("SELECT paid FROM charges WHERE key = ?", order)
        return Outcome.PAID if paid else Outcome.REFUSED

    def recorded_outputs(self) -> list[Charged]:
        """Return the charges that were really made, for `check-adapter`."""
        return [Charged(key) for key in self._execute("SELECT key FROM charges WHERE paid")]

    def _execute(self, statement: str, *values: object) -> list[Any]:
        with (
            _in_use,
            closing(sqlite3.connect(self._file, timeout=30, isolation_level=None)) as database,
        ):
            return [row[0] for row in database.execute(statement, values)]
