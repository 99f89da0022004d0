"""The safeguards that make a commit mean that the synchronous standbys have it.

PostgreSQL reports success without them if `synchronous_commit` is weak, or if the wait for them is
cancelled. So each of our own connections has the `settings`, and fails after `is_cancelled_wait`.

That does not cover an application's connection, whose driver may hide warnings, or COMMIT PREPARED
behind a pooler, which can have no settings. Nor does it cover a commit that we have only read. Each
of those counts only when a transaction of our own has seen its effect, and has then written and
committed. Standbys receive the write-ahead log in order, so they have the earlier commit too.
"""

import threading
from contextlib import suppress
from typing import Any, Final

import psycopg

from accordant_runtime.services.sql.transaction import Statement

HAS_STANDBYS: Final = "current_setting('synchronous_standby_names') <> ''"

CONFIRM: Final[tuple[Statement, ...]] = (
    ("SAVEPOINT confirm", ()),
    (f"SELECT pg_catalog.pg_logical_emit_message(true, 'accordant', '') WHERE {HAS_STANDBYS}", ()),
    ("ROLLBACK TO confirm", ()),
)
"""A write that needs no table, and makes the commit wait. Logical decoding never delivers it."""

CONFIRMED_LATER: Final = "SET LOCAL synchronous_commit = local"
"""For an application's connection, on which a wait for the standbys would have no time limit."""

_CANCEL_SECONDS: Final = 2.0


def is_cancelled_wait(notice: psycopg.errors.Diagnostic) -> bool:
    """That warning has no code of its own, and its text may be translated."""
    return notice.source_function == "SyncRepWaitForLSN"


def cancel(connection: psycopg.Connection[Any]) -> None:
    """Ask the server to end a statement, within a time limit. Raises `psycopg.Error`.

    A backend that waits for a standby does not notice that its client has disconnected.
    """
    if psycopg.capabilities.has_cancel_safe():
        connection.cancel_safe(timeout=_CANCEL_SECONDS)
    elif psycopg.pq.__impl__ == "python":
        # Before libpq 17 the request has no time limit. Through ctypes it blocks only its thread.
        request = connection.pgconn.get_cancel()

        def send() -> None:
            with suppress(psycopg.Error):
                request.cancel()

        thread = threading.Thread(target=send, name="accordant cancel", daemon=True)
        thread.start()
        thread.join(_CANCEL_SECONDS)
