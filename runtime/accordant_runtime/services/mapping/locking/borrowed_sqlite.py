"""The caller's connection to SQLite."""

import json
import sqlite3
from collections.abc import Collection, Sequence
from typing import Any, Final

from accordant_runtime.services.engines.sqlite import TEMPLATES
from accordant_runtime.services.mapping.declared import Tables
from accordant_runtime.services.mapping.dialect import Dialect, Reference, quoted
from accordant_runtime.services.mapping.layout import MappedTable
from accordant_runtime.services.mapping.library import Library
from accordant_runtime.services.mapping.locking.borrowed import (
    OMITTED,
    Borrowed,
    Command,
    Rows,
    split,
)
from accordant_runtime.services.mapping.sqlite import SQLite
from accordant_runtime.services.sql.transaction import Failure, Result, Violation
from accordant_runtime.services.sql_views.view_dialects import SQLiteViews

_CLOCK: Final = "CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000"
"""Only a node's connection has the function `microseconds`."""

_SQL: Final = {**TEMPLATES, **OMITTED, "rows": TEMPLATES["rows"].replace("microseconds()", _CLOCK)}


class BorrowedSQLite(Borrowed):
    """A connection to SQLite, whose transaction has the write lock."""

    sql = _SQL
    views = SQLiteViews()

    def enter(self) -> str:
        """Take the write lock. After a read, SQLite would fail instead of waiting for it."""
        try:
            self.run([(f"DELETE FROM {quoted(self.lender.table)} WHERE 0", ())])
        except Failure as error:
            if not error.is_about_statement:  # otherwise fitting.py says what is missing
                raise
        return ""

    def open(self, own: str, tables: Tables, library: Library) -> Dialect:
        """Return the dialect."""
        return SQLite(self.run)

    def restrict(self, tables: Collection[MappedTable]) -> None:
        """A deletion relies on foreign keys, which may be turned off."""
        [[(are_enforced,)]] = self.run([("PRAGMA foreign_keys", ())])
        if not are_enforced:
            dialect = SQLite(self.run)
            targets = {one.target for one in dialect.references(())}
            for table in (t for t in tables if targets & dialect.partitions(t.stored.location)):
                table.no_delete = table.no_delete or (
                    f"other rows may refer to a row of {table.stored.name}, and this connection "
                    "would leave them behind; let each connection run PRAGMA foreign_keys = ON"
                )

    def check_now(self, reference: Reference) -> None:
        """SQLite can only check all rows of the table that refers."""
        query = "SELECT 1 FROM pragma_foreign_key_check(?) WHERE lower(parent) = ? LIMIT 1"
        if self.run([(query, [str(reference.deferrable), reference.target.name])])[0]:
            raise Violation("a foreign key is broken")

    def _commands(self, text: str, values: Sequence[Any]) -> list[Command]:
        pieces, order = split(text, "?", "")
        if text.startswith("INSERT"):  # its values are given by column
            return [Command(pieces, [row[at] for at in order]) for row in zip(*values, strict=True)]
        given = [json.dumps(one) if isinstance(one, list) else one for one in values]
        return [Command(pieces, [given[at] for at in order])]

    def _result(self, text: str, rows: Rows) -> Result:
        return [*map(tuple, rows)]

    def _failure(self, error: Any, *, is_write: bool) -> Failure:
        code = getattr(error, "sqlite_errorcode", 0)
        if code == sqlite3.SQLITE_CONSTRAINT_TRIGGER:
            return Violation("a trigger has refused a row", str(error))
        if code & 0xFF == sqlite3.SQLITE_CONSTRAINT:
            return Violation(str(error))
        failure = Failure(str(error))
        failure.is_about_statement = code == sqlite3.SQLITE_ERROR
        failure.is_about_data = code in (sqlite3.SQLITE_TOOBIG, sqlite3.SQLITE_MISMATCH)
        return failure
