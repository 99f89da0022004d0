"""A psycopg connection as a participant."""

from collections.abc import Sequence
from contextlib import AbstractContextManager, suppress
from typing import Any, Final
from weakref import WeakKeyDictionary

import psycopg
from psycopg.pq import PipelineStatus, TransactionStatus
from psycopg.rows import tuple_row

from accordant_runtime.atomic.branches import REOPEN
from accordant_runtime.atomic.errors import UsageError
from accordant_runtime.atomic.participants import Enlisted, Participant
from accordant_runtime.atomic.sites import EXAMINE, Login
from accordant_runtime.services.engines.postgresql_standbys import cancel

_logins: Final = WeakKeyDictionary[psycopg.Connection[Any], Login]()


class ConnectionParticipant(Participant):
    """It keeps a transaction block of psycopg open, in which `commit` and `rollback` raise."""

    def __init__(self, connection: psycopg.Connection[Any], transaction: Enlisted) -> None:
        self._connection = connection
        self._transaction = transaction
        self._block: AbstractContextManager[object] | None = None
        self._refuse_pipeline()
        if connection.info.transaction_status not in (
            TransactionStatus.IDLE,
            TransactionStatus.UNKNOWN,  # it is closed, which psycopg reports
        ):
            raise UsageError(
                "a connection is in a transaction already; commit or roll back before the block"
            )
        if not transaction.sites.knows(_logins.get(connection)):
            try:
                _logins[connection] = Login.of(self.query(EXAMINE))
            finally:
                transaction.signals.defer(self._roll_back)
        self._login = _logins[connection]
        self.site = transaction.sites.reached_by(self._login).name

    def begin(self) -> None:
        """Open its transaction."""
        self._block = self._connection.transaction()
        self._block.__enter__()
        self._transaction.enlist(self._login, self)

    def flush(self) -> bool:
        """A connection has no pending writes, unless the block has left a pipeline open."""
        self._refuse_pipeline()
        return False

    def release(self, *, committed: bool) -> None:
        """End the block, unless `prepare` has."""
        if self._block is not None:
            with suppress(psycopg.Error):
                self._block.__exit__(psycopg.Rollback, psycopg.Rollback(), None)
            self._roll_back()

    def execute(self, text: str) -> None:
        """Run statements."""
        self._connection.execute(text, prepare=False)

    def query(self, text: str) -> Sequence[str]:
        """Run a statement, and return its row, if any."""
        with self._connection.cursor(row_factory=tuple_row) as cursor:
            cursor.execute(text, prepare=False)
            return cursor.fetchall()[0] if cursor.description else ()

    def prepare(self, text: str) -> None:
        """Run the statements, and end psycopg's block."""
        self.execute(text + REOPEN)
        self._transaction.signals.defer(self._leave)

    def _leave(self) -> None:
        assert self._block is not None
        self._block.__exit__(None, None, None)
        self._block = None

    def _roll_back(self) -> None:
        """A connection that was interrupted in a statement keeps its locks until it is closed."""
        try:
            self._connection.rollback()
        except psycopg.Error:
            if not self._connection.closed:
                with suppress(psycopg.Error):
                    cancel(self._connection)
                self._connection.close()

    def _refuse_pipeline(self) -> None:
        """In a pipeline, PREPARE would count as a vote before the server has answered."""
        if self._connection.pgconn.pipeline_status != PipelineStatus.OFF:
            raise UsageError("a connection is in a pipeline; begin and end that inside the block")
