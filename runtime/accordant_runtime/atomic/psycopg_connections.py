"""A psycopg connection as a participant."""

from __future__ import annotations

from contextlib import suppress
from typing import Any, Final
from weakref import WeakKeyDictionary

import psycopg
from psycopg.pq import PipelineStatus, TransactionStatus
from psycopg.rows import tuple_row

from accordant_runtime.atomic.errors import UsageError
from accordant_runtime.atomic.participants import REOPEN, Enlisted
from accordant_runtime.atomic.sites import EXAMINE, Login

_logins: Final = WeakKeyDictionary[psycopg.Connection[Any], Login]()


class ConnectionParticipant:
    """It keeps a transaction block of psycopg open, in which `commit` and `rollback` raise."""

    def __init__(self, connection: psycopg.Connection[Any], transaction: Enlisted) -> None:
        self._connection = connection
        self._refuse_pipeline()
        if connection.info.transaction_status not in (
            TransactionStatus.IDLE,
            TransactionStatus.UNKNOWN,  # it is closed, which psycopg reports
        ):
            raise UsageError(
                "a connection is in a transaction already; commit or roll back before the block"
            )
        if not transaction.sites.knows(_logins.get(connection)):
            with connection.transaction(), connection.cursor(row_factory=tuple_row) as cursor:
                _logins[connection] = Login.of(cursor.execute(EXAMINE).fetchall()[0])
        transaction.enlist(_logins[connection], self._execute)
        self._block = connection.transaction()
        self._block.__enter__()

    def flush(self) -> bool:
        """A connection has no pending writes, unless the block has left a pipeline open."""
        self._refuse_pipeline()
        return False

    def release(self, *, committed: bool) -> None:
        """End the block. If the connection has broken, the server rolls back by itself."""
        with suppress(psycopg.Error):
            if committed:
                self._block.__exit__(None, None, None)
            else:
                self._block.__exit__(psycopg.Rollback, psycopg.Rollback(), None)

    def _refuse_pipeline(self) -> None:
        """In a pipeline, PREPARE would count as a vote before the server has answered."""
        if self._connection.pgconn.pipeline_status != PipelineStatus.OFF:
            raise UsageError("a connection is in a pipeline; begin and end that inside the block")

    def _execute(self, text: str) -> None:
        self._connection.execute(text + REOPEN, prepare=False)
