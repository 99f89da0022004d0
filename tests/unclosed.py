"""What a test leaves open fails that test's file, and not some later test.

An object that was never closed warns when it is collected, and warnings are errors. The cycle
collector runs rarely here, so the failure would come by chance, and name an innocent test.

SQLite's connections are tracked, because a pool or a cache can keep one alive far beyond its test.
"""

import gc
import os
import sqlite3
import time
from collections.abc import Iterator

import pytest

PATIENCE = 10.0
"""For so many seconds a thread may still be closing its connection."""

_opened: list[tuple[sqlite3.Connection, str]] = []


def pytest_configure(config: pytest.Config) -> None:
    connect = sqlite3.connect

    def tracked(database, *arguments, **options):
        connection = connect(database, *arguments, **options)
        _opened.append((connection, f"{database}, by {os.environ.get('PYTEST_CURRENT_TEST')}"))
        return connection

    patch = pytest.MonkeyPatch()
    for module in sqlite3, sqlite3.dbapi2:  # SQLAlchemy and Django use the second
        patch.setattr(module, "connect", tracked)
    config.add_cleanup(patch.undo)


def _is_open(connection: sqlite3.Connection) -> bool:
    try:
        return connection.total_changes >= 0  # any thread may ask for this
    except sqlite3.ProgrammingError:
        return False


@pytest.fixture(scope="module", autouse=True)
def nothing_stays_open() -> Iterator[None]:
    first = len(_opened)
    yield
    gc.collect(1)  # the oldest generation takes seconds, and few objects of a test reach it
    deadline = time.monotonic() + PATIENCE
    while left := [origin for connection, origin in _opened[first:] if _is_open(connection)]:
        if time.monotonic() > deadline:
            # They stay in the list, so that no other test gets their warning.
            pytest.fail("\n".join(["these databases were not closed:", *left]), pytrace=False)
        time.sleep(0.05)
    del _opened[first:]
