"""Follows a transaction of SQLAlchemy in which calls have run, until it ends.

SQLite may roll a whole transaction back after an error. SQLAlchemy does not notice that, and would
commit only what follows. Nor has it an event after the commit of a connection. So the dialect's
`do_commit` is wrapped.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from importlib import import_module
from typing import Any, Final
from weakref import ref

from accordant_runtime.services.connection import ServiceError

_sql: Final[Any] = import_module("sqlalchemy")
_OUTCOME: Final = "accordant.outcome"
"""The key in a connection's `info`."""


@dataclass
class Outcome:
    """What the commit of a `transaction` must do: fail if it `is_lost`, or else run `hooks`."""

    transaction: Callable[[], Any] = lambda: None
    is_lost: bool = False
    hooks: dict[object, Callable[[], None]] = field(default_factory=dict)

    @property
    def is_open(self) -> bool:
        """Whether the transaction has not ended."""
        return bool(getattr(self.transaction(), "is_active", False))

    def has_committed(self) -> None:
        """Run the hooks."""
        for hook in self.hooks.values():
            hook()


def outcome_of(connection: Any) -> Outcome:
    """Return the outcome of a connection's transaction. Raises `ServiceError` if that is lost."""
    dialect = connection.dialect
    if "do_commit" not in vars(dialect):
        dialect.do_commit = partial(_commit, dialect.do_commit)
    outcome: Outcome | None = connection.info.get(_OUTCOME)
    if outcome is None or not outcome.is_open:
        outcome = connection.info[_OUTCOME] = Outcome(ref(connection.get_transaction()))
    if outcome.is_lost:
        raise _lost()
    return outcome


def _lost() -> ServiceError:
    return ServiceError(
        "the database has rolled this whole transaction back after an error; roll back, and "
        "repeat it"
    )


def _commit(commit: Callable[[Any], None], pooled: Any) -> None:
    outcome = getattr(pooled, "info", {}).pop(_OUTCOME, None)
    if outcome is None or not outcome.is_open:
        outcome = Outcome()
    if outcome.is_lost:
        pooled.rollback()
        raise _lost()
    commit(pooled)
    outcome.has_committed()


def _open_outcome(connection: Any) -> Outcome | None:
    if connection is None or connection.closed or connection.invalidated:
        return None
    outcome: Outcome | None = connection.info.get(_OUTCOME)
    return outcome if outcome is not None and outcome.is_open else None


def _note_error(context: Any) -> None:
    """After an error, PostgreSQL answers a commit with a rollback."""
    if not context.is_disconnect and (outcome := _open_outcome(context.connection)):
        outcome.hooks.clear()
        driver = context.connection.connection.driver_connection
        outcome.is_lost |= not getattr(driver, "in_transaction", True)


def _note_statement(connection: Any, _cursor: object, statement: str, *_: object) -> None:
    if statement.lstrip()[:8].upper() == "ROLLBACK" and (outcome := _open_outcome(connection)):
        outcome.hooks.clear()


_sql.event.listen(_sql.Engine, "handle_error", _note_error)
_sql.event.listen(_sql.Engine, "before_cursor_execute", _note_statement)
