"""How an attempt at a transaction ends, and when another one may follow.

A call must run at most once. So a transaction is repeated only after `NotCommitted`, and `attempt`
is the only function that sends a commit with writes.
"""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from accordant_runtime.services.sql.transaction import (
    Conflict,
    Database,
    Failure,
    Statement,
    Violation,
)


@dataclass(frozen=True, slots=True)
class Draft[T]:
    """An open transaction: its last statements, and the value that is true once it commits."""

    value: T
    statements: Sequence[Statement] = ()


@dataclass(frozen=True, slots=True)
class Committed[T]:
    """The database has confirmed the commit."""

    value: T


@dataclass(frozen=True, slots=True)
class NotCommitted:
    """The transaction never takes effect: its commit was not sent, or the database refused it."""

    cause: Exception


@dataclass(frozen=True, slots=True)
class MaybeCommitted:
    """The commit may have been sent. The transaction may take effect at any time, or never."""

    cause: Exception


def attempt[T](
    database: Database, body: Callable[[], Draft[T]]
) -> Committed[T] | NotCommitted | MaybeCommitted:
    """Run `body`, which begins a transaction and leaves it open, and commit that."""
    try:
        draft = body()
    except Exception as error:
        database.rollback()
        return NotCommitted(error)
    try:
        database.run([*draft.statements, (database.sql["commit"], ())])
    except (Conflict, Violation) as error:
        database.rollback()
        return NotCommitted(error)
    except Exception as error:
        database.rollback()
        return MaybeCommitted(error)
    return Committed(draft.value)


def commit[T](
    database: Database, body: Callable[[bool], Draft[T]], patience: float
) -> Committed[T] | NotCommitted | MaybeCommitted:
    """Make attempts, and return the outcome of the last. `body` is told if it is being repeated.

    Conflicts are repeated for `patience` seconds. A plain `Failure` is repeated only if it ends the
    first attempt, whose connection may have broken while it was idle.
    """
    deadline = time.monotonic() + patience
    outcome = attempt(database, lambda: body(False))
    if isinstance(outcome, NotCommitted) and type(outcome.cause) in (Failure, Conflict):
        outcome = attempt(database, lambda: body(True))
    while isinstance(outcome, NotCommitted) and isinstance(outcome.cause, Conflict):
        if time.monotonic() >= deadline:
            break
        time.sleep(0.005)
        outcome = attempt(database, lambda: body(True))
    return outcome
