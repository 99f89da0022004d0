"""The connection of Django that the present thread has."""

import sys
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from importlib import import_module
from typing import Any, Final

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.mapping.declared import Tables
from accordant_runtime.services.mapping.layout import MappedTable, RowId
from accordant_runtime.services.mapping.locking.borrowed import Command, Rows, Written
from accordant_runtime.services.mapping.locking.deletions import Followed
from accordant_runtime.services.mapping.locking.django_deletions import cascade
from accordant_runtime.services.mapping.locking.own_transactions import own_transaction
from accordant_runtime.services.mapping.locking.psycopg_batches import (
    batch,
    results,
    with_placeholders,
)
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.services.mapping.orms.django_models import alias_of
from accordant_runtime.services.sql.transaction import Failure

_db: Final[Any] = import_module("django.db")
_LOST: Final = "the database has rolled this whole transaction back after an error; repeat it"


class DjangoLender:
    """A `Lender` for the database of some `tables`. Raises `Misfit`."""

    def __init__(self, tables: Tables) -> None:
        models: list[Any] = [rows.model for rows in tables.variables.values()]
        self.database: object = alias_of(tables.database, models)
        self._connection = connection = _db.connections[self.database]
        if connection.vendor not in ("sqlite", "postgresql"):
            raise Misfit("its tables must be in PostgreSQL or SQLite")
        address = map(connection.settings_dict.get, ("NAME", "HOST", "PORT"))
        self.key: Hashable = (self.database, *address)
        self.is_sqlite: bool = connection.vendor == "sqlite"
        self.table: str = models[0]._meta.db_table.strip('"')
        self.error: Exception | None = None

    @property
    def driver(self) -> Any:
        """The driver's connection."""
        self._connection.ensure_connection()
        return self._connection.connection

    @contextmanager
    def atomic(self) -> Iterator[None]:
        """Have a savepoint during a block, or a transaction if there is none."""
        connection = self._connection
        if self.is_sqlite and not (connection.get_autocommit() or self.driver.in_transaction):
            if connection.in_atomic_block and connection.commit_on_exit:
                connection.set_rollback(True)
                _fail_at_exit(connection)
                raise ServiceError(_LOST)
            # Python's sqlite3 begins only at a write. Until then, releasing a savepoint commits.
            with connection.cursor() as cursor:
                cursor.execute("BEGIN IMMEDIATE")
        elif self.is_sqlite and connection.in_atomic_block and not connection.commit_on_exit:
            _keep_first_savepoint(connection)
        was_usable = not connection.needs_rollback
        block = _db.transaction.atomic(self.database)
        if connection.get_autocommit():
            block = own_transaction(block, lambda: connection.run_commit_hooks_on_set_autocommit_on)
        try:
            with block:
                yield
        finally:
            if was_usable and connection.needs_rollback and connection.in_atomic_block:
                _fail_at_exit(connection)

    def execute(self, commands: Sequence[Command]) -> Iterator[Rows]:
        """Run some commands in order, and yield the rows of each."""
        with self._connection.cursor() as cursor:
            own = cursor.cursor
            if hasattr(own, "mogrify") and hasattr(own, "pgresult"):
                cursor.execute(*batch(commands))
                yield from results(own)
                return
            for pieces, values in commands:
                cursor.execute(with_placeholders(pieces) if values else pieces[0], values or None)
                yield cursor.fetchall() if cursor.description else []

    def after_commit(
        self, key: object, note: Callable[[int], None], total: int, recount: Callable[[], int]
    ) -> bool:
        """Have a sum noted after a commit. Django misses savepoints that are set by hand.

        There can be none if the call is the whole transaction.
        """
        connection = self._connection
        if any(getattr(hook[1], "key", None) is key for hook in connection.run_on_commit):
            return False

        is_whole = len(connection.atomic_blocks) == 1 and connection.commit_on_exit

        def hook() -> None:
            with suppress(Failure):  # the commit has succeeded all the same
                note(total if is_whole else recount())

        vars(hook)["key"] = key
        # A test may count the hooks, or run them without a commit.
        if not any(block._from_testcase for block in connection.atomic_blocks):
            connection.on_commit(hook)
        return True

    def deleting(
        self, rows: Mapping[MappedTable, Collection[RowId]], models: Collection[Any]
    ) -> Followed:
        """Follow `on_delete` for rows that are about to be deleted."""
        return cascade(self.database, rows, models)

    def will_write(self, rows: Written) -> None:
        """Do nothing, since Django keeps no objects."""

    def has_written(self, rows: Written) -> None:
        """Do nothing, since Django keeps no objects."""


def _keep_first_savepoint(connection: Any) -> None:
    """With autocommit off, it may have begun the transaction, and then its release would commit.

    Nothing tells whether it has. Left as it is, it ends with the transaction in either case.
    """
    first = next(filter(None, connection.savepoint_ids), None)

    def savepoint_commit(name: str) -> None:
        if name != first:
            type(connection).savepoint_commit(connection, name)

    connection.savepoint_commit = savepoint_commit


def _fail_at_exit(connection: Any) -> None:
    """Let the outermost block raise. Django would silently roll back its earlier calls."""

    def rollback() -> None:
        is_raising = sys.exception() is not None
        del connection.rollback
        with suppress(_db.Error):
            connection.rollback()
        if not is_raising:
            raise ServiceError(_LOST)

    connection.rollback = rollback
