"""A transaction in PostgreSQL at READ COMMITTED, which locks whatever it reads before reading it.

A row of a mapped table is locked itself, which also keeps out other code that locks or updates it.
locks.py has the locks for everything else. They keep the rows that a query finds from changing, so
those are locked only if they are written.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from accordant_runtime.services.mapping import queries
from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.dialect import Row
from accordant_runtime.services.mapping.layout import MappedTable, RowId, Variable
from accordant_runtime.services.mapping.locking.habits import Need
from accordant_runtime.services.mapping.locking.locks import Lock, Scope, Scopes, taking
from accordant_runtime.services.mapping.transaction import MappedTransaction
from accordant_runtime.services.sql.tables import Keys, Table
from accordant_runtime.services.sql.transaction import (
    Conflict,
    Database,
    Read,
    Result,
    Statement,
    Violation,
)

_LOCKING: Final = " FOR NO KEY UPDATE"
"""Unlike FOR UPDATE, this lets other code insert rows that refer to the locked one."""


class LockingTransaction(MappedTransaction):
    """`needs` lists what calls have needed. `waits` counts the statements that have taken locks.

    One that `is_alone` has locked the whole service, and needs no advisory lock. One that
    `rehearses` locks nothing, and serves only to find those needs.
    """

    scopes: Scopes
    """It is set once the transaction has read the identity."""

    def __init__(
        self, database: Database, variables: Mapping[str, Variable], *, rehearses: bool = False
    ) -> None:
        super().__init__(database, variables)
        self.needs: list[Need] = []
        self.waits = 0
        self.is_alone = False
        self._rehearses = rehearses
        self._held: dict[int, bool] = {}
        self._unlocked: set[tuple[MappedTable, RowId]] = set()
        self._drawn: dict[tuple[object, ...], list[object]] = defaultdict(list)
        self._unused: dict[tuple[object, ...], list[object]] = {}

    def take(self, needs: Iterable[Need]) -> None:
        """Take some locks and read some rows, in the order that all transactions have."""
        locks = []
        keys: dict[MappedTable, dict[RowId, None]] = defaultdict(dict)
        for subject, values, is_exclusive in needs:
            if isinstance(subject, Scope):
                locks.append(Lock(subject, values, is_exclusive))
            elif values not in self._rows[subject]:
                keys[subject][values] = None
        first = self._taking(locks)
        lookups = {}
        for table in sorted(keys, key=lambda one: one.stored.sql):
            with suppress(Violation):  # it counts only if an operation uses that key
                lookups[table] = self._locking(queries.lookups(table, [*keys[table]]))
        results = self._locked([*first, *lookups.values()])
        for table, result in zip(lookups, results[len(first) :], strict=True):
            with suppress(Violation):  # as above
                found = {table.row_id(row): row for row in table.dialect.rows(result)}
                if found.keys() <= keys[table].keys():
                    scope = self.scopes.of_columns(table, *table.key)
                    absent = (one for one in keys[table] if self._held.get(scope.number(one)))
                    self._rows[table] |= dict.fromkeys(absent) | found

    def row(self, table: MappedTable, row_id: RowId) -> Row | None:
        """Return a row, which no other call can then change or create. Raises `Violation`."""
        self.needs.append(Need(table, row_id))
        known = self._rows[table]
        if row_id in known and known[row_id] is not None:
            return known[row_id]
        key = Lock(self.scopes.of_columns(table, *table.key), row_id, is_exclusive=True)
        if row_id not in known:
            lookup = self._locking(queries.lookup(table, row_id))
            [result] = self._locked([lookup])
            if not result and (locks := self._taking([key])):
                *_, result = self._locked([*locks, lookup])  # the lock's holder may have created it
            self._keep_found(table, row_id, result)
        if known[row_id] is None:
            self.needs.append(Need(*key))
        return known[row_id]

    def keep(self, table: MappedTable, row: Row) -> RowId:
        """Remember a row that a query has returned, and return its key. Raises `Violation`."""
        row_id = table.row_id(row)
        if row_id not in self._rows[table]:
            self._rows[table][row_id] = row
            self._unlocked.add((table, row_id))
        elif self._rows[table][row_id] is None:
            raise Conflict(f"other code has just created a row of {table.stored.name}")
        return row_id

    def selecting(self, table: MappedTable, equal: Mapping[Column, Any]) -> None:
        """Keep other calls from changing what a query finds."""
        locked = self.scopes.locked_columns(table)
        column = next((one for one in equal if one in locked), None)
        locks = [Lock(self.scopes.of_columns(table), (), is_exclusive=column is None)]
        if column is not None:
            locks.append(Lock(self.scopes.of_columns(table, column), (equal[column],), True))
        self.lock(locks)

    def read(self, reads: Iterable[Read], first: Sequence[Statement] = ()) -> list[Result]:
        """Read in the service's own tables, after `first`. Mapped rows are read on demand."""
        own = [one for one in reads if one.table.variable not in self._variables]
        locks = [self._own_lock(one.table, one.keys) for one in own]
        self.needs += (Need(*one) for one in locks)
        statements = self._taking(locks)
        self.waits += len(statements)
        return super().read(own, [*first, *statements])[: len(first)]

    def _likely(self, *_: object) -> list[Keys]:
        """A guess would lock rows in vain."""
        return []

    def for_row(self, table: MappedTable, row_id: RowId, after: Row | None) -> Iterator[Lock]:
        """Lock a row that is about to be written, and yield the other locks that this needs."""
        before = self.row(table, row_id)
        if before == after:
            return
        if (table, row_id) in self._unlocked:
            [result] = self._locked([self._locking(queries.lookup(table, row_id))])
            if table.dialect.rows(result) != [before]:
                raise Conflict(f"other code has just changed a row of {table.stored.name}")
            self._unlocked.remove((table, row_id))
        if after is None:  # whoever waits for this row would miss one that a later call creates
            yield Lock(self.scopes.of_columns(table, *table.key), row_id, is_exclusive=True)
        whole = self.scopes.of_columns(table)
        yield Lock(whole, (), is_exclusive=False)
        for column in self.scopes.locked_columns(table):
            for row in filter(None, (before, after)):
                lock = Lock(whole, (), is_exclusive=True)  # if the value is unknown
                if column is not None:
                    with suppress(Violation):
                        values = (table.read(row, column),)
                        lock = Lock(self.scopes.of_columns(table, column), values, False)
                yield lock

    def for_entry(self, table: Table, keys: Keys) -> Iterator[Lock]:
        """Yield the locks for writing a row in a table of the service's own."""
        own = self._own_lock(table, keys)
        yield own
        for length in range(len(own.values)):
            yield Lock(self.scopes.of_own(table, length), keys[:length], is_exclusive=False)

    def lock(self, locks: Sequence[Lock]) -> None:
        """Take some locks that a call needs."""
        self.needs += (Need(*one) for one in locks)
        self._locked(self._taking(locks))

    def fresh(self, *question: object) -> object:
        """Return a value for `fresh`. After `rewind`, the same ones come again."""
        if self._rehearses:
            raise LookupError("a rehearsal would use up a number")
        if self._unused.get(question):
            return self._unused[question].pop(0)
        self._drawn[question].append(super().fresh(*question))
        return self._drawn[question][-1]

    def rewind(self) -> None:
        """Prepare for running the calls again. New `fresh` values would need new locks."""
        self._unused = {question: [*values] for question, values in self._drawn.items()}

    def _own_lock(self, table: Table, keys: Keys) -> Lock:
        """A list is locked as a whole, since a write may depend on its length."""
        keys = keys[: table.depth] if table.is_list else keys
        return Lock(self.scopes.of_own(table, len(keys)), keys, is_exclusive=True)

    def _taking(self, locks: Iterable[Lock]) -> list[Statement]:
        statements = taking(locks, self._held)
        return [] if self.is_alone or self._rehearses else statements

    def _locking(self, query: Statement) -> Statement:
        return query if self._rehearses else (query[0] + _LOCKING, query[1])

    def _locked(self, statements: Sequence[Statement]) -> list[Result]:
        self.waits += len(statements)
        return self._database.run(statements) if statements else []
