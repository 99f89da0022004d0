"""Tells a refused commit from one with an unknown outcome, if a call has its own transaction."""

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Final

from accordant_runtime.services.connection import Unknown
from accordant_runtime.services.mapping.locking.borrowed import driver_error, sqlstate

_IN_DOUBT: Final = ("08", "40003", "53", "57P", "58", "XX")
"""With these errors a pooler or a failing server may answer after the commit. Any other is
PostgreSQL's own report of a rollback."""

_REFUSALS_OF_SQLITE: Final = (sqlite3.SQLITE_BUSY, sqlite3.SQLITE_CONSTRAINT, sqlite3.SQLITE_FULL)


@contextmanager
def own_transaction(
    transaction: AbstractContextManager[object], has_committed: Callable[[], bool] = lambda: False
) -> Iterator[None]:
    """Run a block in a transaction that commits at its exit. Raises `Unknown`.

    If the exit does more than commit, `has_committed` says whether an error is a later one.
    """
    is_committing = False
    try:
        with transaction:
            yield
            is_committing = True
    except Exception as error:
        if not is_committing or (_is_refusal(driver_error(error)) and not has_committed()):
            raise
        raise Unknown(
            "the outcome of the call is unknown, since an error has come during its commit; find "
            "out whether it has taken effect before you repeat it"
        ) from error


def _is_refusal(error: object) -> bool:
    if code := sqlstate(error):
        return not code.startswith(_IN_DOUBT)
    return getattr(error, "sqlite_errorcode", 0) & 0xFF in _REFUSALS_OF_SQLITE
