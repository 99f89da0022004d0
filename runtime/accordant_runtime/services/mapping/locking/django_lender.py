"""The connection of Django that the present thread has."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from functools import lru_cache
from importlib import import_module
from typing import Any, Final

from accordant_runtime.services.mapping.declared import Tables
from accordant_runtime.services.mapping.django_models import alias_of
from accordant_runtime.services.mapping.layout import MappedTable, RowId
from accordant_runtime.services.mapping.locking.borrowed import Command, Rows
from accordant_runtime.services.mapping.models import Misfit

_db: Final[Any] = import_module("django.db")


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
        return self._connection.connection

    def atomic(self) -> AbstractContextManager[object]:
        """Return a savepoint, or a transaction if there is none."""
        connection = self._connection
        if self.is_sqlite and not (connection.get_autocommit() or self.driver.in_transaction):
            # Python's sqlite3 begins only at a write. Until then, releasing a savepoint commits.
            with connection.cursor() as cursor:
                cursor.execute("BEGIN IMMEDIATE")
        block: AbstractContextManager[object] = _db.transaction.atomic(self.database)
        return block

    def execute(self, commands: Sequence[Command]) -> Iterator[Rows]:
        """Run some commands in order, and yield the rows of each."""
        with self._connection.cursor() as cursor:
            own = cursor.cursor
            if hasattr(own, "mogrify") and hasattr(own, "pgresult"):
                # This cursor of psycopg's binds values itself, so a text may have several commands.
                text = ";\n".join(_text(one.pieces) for one in commands)
                cursor.execute(text, [value for one in commands for value in one.values])
                for _ in commands:
                    yield own.fetchall() if own.pgresult.ntuples else []
                    own.nextset()
                return
            for pieces, values in commands:
                cursor.execute(_text(pieces) if values else pieces[0], values or None)
                yield cursor.fetchall() if cursor.description else []

    def has_written(self, rows: Mapping[MappedTable, Mapping[RowId, bool]]) -> None:
        """Do nothing, since Django keeps no objects."""


@lru_cache(maxsize=4096)
def _text(pieces: tuple[str, ...]) -> str:
    return "%s".join(piece.replace("%", "%%") for piece in pieces)
