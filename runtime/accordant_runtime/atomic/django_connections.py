"""A connection of Django as a participant, on psycopg 2 or 3."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from importlib import import_module
from typing import Any, Final
from weakref import WeakKeyDictionary

import psycopg
from psycopg.pq import TransactionStatus

from accordant_runtime.atomic.branches import REOPEN
from accordant_runtime.atomic.errors import Aborted, UsageError
from accordant_runtime.atomic.participants import Enlisted, Participant
from accordant_runtime.atomic.sites import EXAMINE, Login

# Django has no type annotations.
_db: Final = import_module("django.db")
_transaction: Final = import_module("django.db.transaction")
WRAPPER: Final = import_module("django.db.backends.base.base").BaseDatabaseWrapper

_logins: Final = WeakKeyDictionary[Any, Login]()
"""By the driver's connection, which Django replaces when it reconnects or uses its pool."""


class DjangoParticipant(Participant):
    """It keeps the outermost `atomic` open, so that those in the block are savepoints."""

    def __init__(self, connection: Any, transaction: Enlisted) -> None:
        _check(connection)
        self._connection = connection
        self._transaction = transaction
        self._atomic: Any = None
        if not transaction.sites.knows(_logins.get(connection.connection)):
            _logins[connection.connection] = Login.of(self.query(EXAMINE))
        self._login = _logins[connection.connection]
        self.site = transaction.sites.reached_by(self._login).name

    def begin(self) -> None:
        """Open its transaction."""
        self._transaction.signals.defer(self._enter)
        self._transaction.enlist(self._login, self)

    def flush(self) -> bool:
        """Django has no pending writes. Raises if the block has caught the failure of one."""
        error = self._connection.rollback_exc
        if self._connection.needs_rollback and error is not None:
            id = self._transaction.id
            raise Aborted(
                f"the transaction {id} is aborted, since a write has failed: {error}", id
            ) from error
        return False

    def wants_rollback(self) -> bool:
        """Whether the block has called `set_rollback(True)`."""
        return bool(self._connection.needs_rollback)

    def release(self, *, committed: bool) -> None:
        """Leave `atomic`, which must not run the callbacks while other connections are in one."""
        connection = self._connection
        # After a signal at the very edge of the block, the garbage collector calls this, anywhere.
        if self._atomic not in _db.connections[connection.alias].atomic_blocks:
            return
        with suppress(ValueError):  # the block may have cleared the list
            connection.execute_wrappers.remove(_forget_failure)
        self.callbacks = [entry[1] for entry in connection.run_on_commit]
        connection.run_on_commit = []
        connection.needs_rollback = not committed
        with suppress(_db.Error):  # Django drops a connection that has broken
            self._atomic.__exit__(None, None, None)

    def execute(self, text: str) -> None:
        """Run statements."""
        self.query(text)

    def query(self, text: str) -> Sequence[str]:
        """Use the driver's cursor, since Django's refuses to run after `set_rollback`."""
        connection = self._connection
        if connection.closed_in_transaction:
            raise UsageError("the block has closed the connection")
        with connection.wrap_database_errors, connection.connection.cursor() as cursor:
            cursor.execute(text)
            return tuple(cursor.fetchone()) if cursor.description else ()

    def prepare(self, text: str) -> None:
        """Run the statements. Only psycopg 3 sees that they have ended the transaction."""
        raw = self._connection.connection
        self.execute(text if isinstance(raw, psycopg.Connection) else text + REOPEN)
        raw.commit()

    def _enter(self) -> None:
        atomic = _transaction.atomic(using=self._connection.alias)
        atomic.__enter__()
        self._atomic = atomic
        self._connection.rollback_exc = None  # Django keeps that of an earlier transaction
        self._connection.execute_wrappers.insert(0, _forget_failure)


def _forget_failure(
    execute: Callable[..., object], sql: str, parameters: object, many: bool, context: Any
) -> object:
    """Django also keeps a failure after a rollback to a savepoint, which comes through here."""
    connection = context["connection"]
    if not connection.needs_rollback:
        connection.rollback_exc = None
    return execute(sql, parameters, many, context)


def _check(connection: Any) -> None:
    """Connect, and raise `UsageError` unless the block can have a transaction of its own."""
    alias = connection.alias
    title = f"Django's connection `{alias}`"
    if connection.vendor != "postgresql":
        raise UsageError(f"{title} uses {connection.vendor}; only PostgreSQL can take part")
    if alias not in _db.connections or _db.connections[alias] is not connection:
        raise UsageError(f"{title} is a copy or another thread's; give `connections[{alias!r}]`")
    if connection.in_atomic_block:
        raise UsageError(
            f"{title} is in a transaction already, which could not undo the block; put `atomic` "
            "inside the block. With ATOMIC_REQUESTS, decorate the view with "
            f"`transaction.non_atomic_requests(using={alias!r})`. In tests, use TransactionTestCase"
        )
    connection.close_if_health_check_failed()
    if not connection.get_autocommit():
        raise UsageError(f"{title} has autocommit off; turn it on before the block")
    status = connection.connection.info.transaction_status
    if status not in (TransactionStatus.IDLE, TransactionStatus.UNKNOWN):
        raise UsageError(f"{title} is in a transaction already; end that before the block")
