"""Reads an adapter's state from the application's tables, if its `read_state` is a `Tables`.

It only reads, so it needs neither the service's own tables nor an audit. A check reads thousands of
times, so a connection to a server is kept, with the mapping that was fitted on it.
"""

import threading
from collections.abc import Callable
from contextlib import ExitStack, suppress
from types import SimpleNamespace
from typing import Any, Final

from accordant_runtime.services.connection import Unknown, Unreachable
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import stored_variables
from accordant_runtime.services.mapping.declared import Tables
from accordant_runtime.services.mapping.fitting import fit
from accordant_runtime.services.mapping.place import refusing, resolved, snapshot_of
from accordant_runtime.services.mapping.whole_state import read_variables
from accordant_runtime.services.snapshots import Reading
from accordant_runtime.services.sql.database_urls import scheme
from accordant_runtime.services.sql.transaction import Failure
from accordant_runtime.services.state_rows import READ, Stored, rows_in

_BEGIN: Final = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"


class TablesReader:
    """The variables that some `tables` map. Its methods block, and may run in any thread."""

    def __init__(self, declaration: Declaration, tables: Tables) -> None:
        self._declaration = declaration
        self._tables = tables
        self._turn = threading.Lock()
        self._open = ExitStack()
        self._read_again: Callable[[], dict[str, Any]] | None = None

    def stored(self) -> Stored:
        """Return the rows of one snapshot. Raises `Unknown` and `ServiceError`."""
        declaration = self._declaration
        with self._turn, refusing(f"{declaration.name}: its adapter's `{READ}`"):
            values = self._values()
        names = tuple(name for name in stored_variables(declaration) if name in values)
        code: Any = SimpleNamespace(VARIABLES={name: name for name in names}, **values)
        return Stored(names, rows_in(declaration, code, names))

    def close(self) -> None:
        """Disconnect."""
        with self._turn:
            self._open.close()

    def _values(self) -> dict[str, Any]:
        read_again, self._read_again = self._read_again, None
        if read_again is not None:
            with suppress(Failure):  # the check may have cut the connection
                values = read_again()
                self._read_again = read_again
                return values
        self._open.close()
        try:
            return self._first_values()
        except Unreachable as error:
            raise Unknown(str(error)) from None

    def _first_values(self) -> dict[str, Any]:
        declaration = self._declaration
        tables, library = resolved(self._tables)
        with ExitStack() as stack:
            reading = Reading(declaration.module, declaration.name)
            _, dialect = stack.enter_context(snapshot_of(reading, tables, library))
            variables = fit(declaration, tables.variables, library, dialect, {})
            values = read_variables(declaration, variables)

            def read_again() -> dict[str, Any]:
                dialect.run([(_BEGIN, ())])
                found = read_variables(declaration, variables)
                dialect.run([("COMMIT", ())])
                return found

            if scheme(library.url) != "sqlite":
                dialect.run([("COMMIT", ())])
                self._open, self._read_again = stack.pop_all(), read_again
            return values
