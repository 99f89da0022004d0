"""A transaction that also reads rows of the application's tables, each only once.

A row is decoded only when an operation needs it. So one that does not fit the spec fails the calls
that use it, and no others.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from accordant_runtime.services.lazy_variables import ABSENT
from accordant_runtime.services.mapping import queries
from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.dialect import Row
from accordant_runtime.services.mapping.layout import MappedTable, RowId, Variable
from accordant_runtime.services.mapping.numbers import Numbers, refuse_uuid
from accordant_runtime.services.mapping.searching.guesses import Guesses
from accordant_runtime.services.sql.tables import Keys, Table
from accordant_runtime.services.sql.transaction import (
    Database,
    Read,
    Result,
    Statement,
    Transaction,
    Violation,
)
from accordant_runtime.types import Shape


class MappedTransaction(Transaction):
    """The rows that a transaction has read, also of the mapped `variables`.

    `opening` has the statements that have begun it, with their results.
    """

    def __init__(self, database: Database, variables: Mapping[str, Variable]) -> None:
        super().__init__(database)
        self._variables = variables
        self._rows: dict[MappedTable, dict[RowId, Row | None]] = defaultdict(dict)
        self._scans: dict[tuple[str, Keys], dict[Keys, Any]] = {}
        self._guesses = Guesses(self.seen_with)
        self.numbers = Numbers(variables, self.row)
        self.opening: list[tuple[Statement, Result]] = []

    def fresh(self, *question: object) -> object:
        """Return a value for `fresh`, or a key for a new row of the variables with these names."""
        return self.numbers.draw([*map(str, question)])

    def row(self, table: MappedTable, row_id: RowId) -> Row | None:
        """Return a row as it was when the transaction began. Raises `Violation`."""
        self._guess(table, row_id)
        if row_id not in self._rows[table]:
            refuse_uuid(table, row_id)
            [result] = self._database.run([queries.lookup(table, row_id)])
            self._keep_found(table, row_id, result)
        return self._rows[table][row_id]

    def load(self, table: MappedTable, row_ids: Iterable[RowId]) -> None:
        """Read some rows at once. A key that raises `Violation` is left to `row`."""
        self._look_up((table, row_id) for row_id in row_ids)

    def see_group(self, table: MappedTable, row_ids: Collection[RowId]) -> None:
        """Note rows that belong together: code that follows one's reference may follow all."""
        rows = [*filter(None, map(self._rows[table].get, row_ids))]

        def columns(shape: Shape) -> list[list[Any]]:
            alike = (column for column in table.positions if column.shape == shape)
            return [[_readable(table, row, column) for row in rows] for column in alike]

        self._guesses.see(columns, len(rows))

    def see(self, shapes: Sequence[Shape], rows: Sequence[Keys]) -> None:
        """Like `see_group`, for the service's own rows."""

        def columns(shape: Shape) -> list[list[Any]]:
            return [[row[at] for row in rows] for at, own in enumerate(shapes) if own == shape]

        super().see(shapes, rows)
        self._guesses.see(columns, len(rows))

    def _guess(self, table: MappedTable, row_id: RowId) -> None:
        """Before an unknown row is read, read those that a loop will look up next."""
        if row_id not in self._rows[table]:
            likely = self._guesses.after(table, [column.shape for column in table.key], row_id)
            self.load(table, likely)
            self.see_group(table, likely)

    def _need(self, read: Read) -> Any:
        """The same for the service's own tables."""
        table, keys, _, ends = read
        if not self._has(read) and (likely := self._guesses.after((table, ends), table.keys, keys)):
            self.read(Read(table, one, ends=ends) for one in likely)
        return super()._need(read)

    def keep(self, table: MappedTable, row: Row) -> RowId:
        """Remember a row that a query has returned, and return its key. Raises `Violation`."""
        row_id = table.row_id(row)
        self._rows[table][row_id] = row
        return row_id

    def note_search(self, table: Table) -> None:
        """Note that a call depends on any row of a variable, for the order of a trace."""
        self._sliced.add(Read(table, ()))

    def selecting(self, table: MappedTable, *equal: Mapping[Column, Any]) -> None:
        """Announce queries. The rows of each are `equal` to some values in some columns."""

    def entry(self, table: Table, keys: Keys) -> Any:
        """Return the value of a row, or `ABSENT`."""
        variable = self._variables.get(table.variable)
        if variable is None:
            return super().entry(table, keys)
        self._used.add(Read(table, keys))
        row = self.row(variable.table, variable.row_id(keys))
        return ABSENT if row is None else variable.read(row)

    def scan(self, table: Table, prefix: Keys) -> Mapping[Keys, Any]:
        """Return all rows whose keys begin so."""
        variable = self._variables.get(table.variable)
        if variable is None:
            return super().scan(table, prefix)
        self._used.add(Read(table, prefix))
        if (variable.name, prefix) not in self._scans:
            self.selecting(variable.table, variable.shares(prefix))
            queries.refuse_other_forms(variable.table, variable.shares(prefix))
            self._scans[variable.name, prefix] = {
                variable.keys_of(self.keep(variable.table, row)): variable.read(row)
                for page in queries.pages(variable.table, variable.shares(prefix))
                for row in page
            }
            found = self._scans[variable.name, prefix]
            self.see_group(variable.table, [*map(variable.row_id, found)])
        return self._scans[variable.name, prefix]

    def read(self, reads: Iterable[Read], first: Sequence[Statement] = ()) -> list[Result]:
        """Read ahead, in one round trip with `first`. Mapped variables are scanned on demand."""
        own = []
        mapped = []
        for read in reads:
            variable = self._variables.get(read.table.variable)
            if variable is None:
                if read.along is None or read.along.variable not in self._variables:
                    own.append(read)
            elif len(read.keys) == len(variable.keys):
                mapped.append((variable.table, variable.row_id(read.keys)))
        results = self._look_up(mapped, own, first)
        self.opening = self.opening or [*zip(first, results, strict=True)]
        return results

    def _look_up(
        self,
        rows: Iterable[tuple[MappedTable, RowId]],
        own: Iterable[Read] = (),
        first: Sequence[Statement] = (),
    ) -> list[Result]:
        lookups: dict[tuple[MappedTable, RowId], Statement] = {}
        for table, row_id in dict.fromkeys(rows):
            if row_id not in self._rows[table]:
                with suppress(Violation):  # it counts only if the operation uses that key
                    refuse_uuid(table, row_id)
                    lookups[table, row_id] = queries.lookup(table, row_id)
        results = super().read(own, [*first, *lookups.values()])
        for (table, row_id), result in zip(lookups, results[len(first) :], strict=True):
            with suppress(Violation):
                self._keep_found(table, row_id, result)
        return results[: len(first)]

    def _keep_found(self, table: MappedTable, row_id: RowId, result: Result) -> None:
        """The key is compared again, since SQLite may have converted it for the lookup."""
        row = next(iter(table.dialect.rows(result)), None)
        if row is not None and tuple([table.read(row, one) for one in table.key]) != row_id:
            raise Violation(
                f"{table.stored.name} takes a key for another one; give its key a column of the "
                "type that the model has",
                table.described(row_id),
            )
        if row is None:
            queries.refuse_other_forms(table, dict(zip(table.key, row_id, strict=True)))
        self._rows[table][row_id] = row


def _readable(table: MappedTable, row: Row, column: Column) -> Any:
    """A value that does not fit counts only if an operation uses it."""
    with suppress(Violation):
        return table.read(row, column)
    return None
