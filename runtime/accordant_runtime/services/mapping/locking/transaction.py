"""A transaction in PostgreSQL at READ COMMITTED, which locks whatever it reads before reading it.

A row of a mapped table is locked itself, which also keeps out other code that locks or updates it.
locks.py has the locks for everything else. They keep the rows that a query finds from changing, so
those are locked only if they are written. The row that guards a group is locked in addition, and
only keeps out other code. So calls exclude each other even if their mappings name other guards.

Only `take` and `take_quietly` wait. All else raises `Busy`; see plan.py.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from accordant_runtime.services.engines.postgresql_script import WAITED
from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.dialect import Row
from accordant_runtime.services.mapping.layout import MappedTable, RowId, Variable
from accordant_runtime.services.mapping.locking import row_locks
from accordant_runtime.services.mapping.locking.advisory import AdvisoryLocks, Missing, outcomes
from accordant_runtime.services.mapping.locking.locks import Scopes
from accordant_runtime.services.mapping.locking.plan import Busy, Need, Plan, Rank
from accordant_runtime.services.mapping.locking.row_locks import RowLocks, lookups, possible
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

_NO_WAIT: Final = " SKIP LOCKED"


class LockingTransaction(MappedTransaction):
    """One attempt with a `plan`. `needs` lists what its calls have needed.

    `steps` counts the round trips that may have taken locks.
    """

    scopes: Scopes
    """It is set once the transaction has read the identity."""

    def __init__(
        self,
        database: Database,
        variables: Mapping[str, Variable],
        rows: RowLocks,
        advisory: AdvisoryLocks,
        plan: Plan,
    ) -> None:
        super().__init__(database, variables)
        self.needs: list[Need] = []
        self.steps = 0
        self._row_locks = rows
        self._advisory = advisory
        self._plan = plan
        self._is_alone = plan.is_whole_service
        self._clause = row_locks.LOCKING + ("" if self._is_alone else _NO_WAIT)
        self._guarded: dict[str, set[Any]] = defaultdict(set)
        self._unlocked: set[tuple[MappedTable, RowId]] = set()
        self._is_drawing = False
        self._drawn: dict[tuple[object, ...], list[object]] = defaultdict(list)
        self._unused: dict[tuple[object, ...], list[object]] = {}

    def take(self) -> None:
        """Wait for the planned locks, and read the planned rows."""
        plan, missing = self._plan, self._missing(self._plan.locks)
        if plan.has_met_entry:
            awaiting = self._advisory.awaiting(missing, is_brief=not plan.is_behind_entry)
            plan.is_behind_entry = "busy" in outcomes(awaiting, self._run(awaiting))
            if plan.is_behind_entry:
                raise Busy
        try:
            self._take(missing)
        except Busy:
            plan.has_met_entry = True
            raise

    def _take(self, missing: Missing) -> None:
        """Raises `Busy` only because of an entry."""
        first = self._advisory.waiting(missing)
        waiting = self._row_locks.waiting(self._plan)
        if missing.entries:
            self._run(first)
            self._try(self._plan_of_locks())
            first, missing = [], Missing({}, {})
        results = self._run([*first, *(one.statement for one in waiting)])
        is_untested = "untested" in outcomes(first, results)
        if is_untested:
            self._test_entries(missing)
        self._advisory.note(missing)
        self._guarded |= {name: {*values} for name, values in self._plan.guards.items()}
        for (_, table, keys), result in zip(waiting, results[len(first) :], strict=True):
            if table is not None:
                with suppress(Violation):  # it counts only if an operation uses that key
                    found = _by_key(table, keys, result)
                    # The owner of an entry may have created a row between the lookup and the test.
                    absent = (one for one in keys if not is_untested and self._has_key(table, one))
                    self._rows[table] |= dict.fromkeys(absent) | found

    def take_quietly(self) -> None:
        """Like `take`, for a node. It soon gives up, and the server would log that as an error."""
        plan = self._plan
        try:
            if plan.restarts:
                self._wait_quietly()
            self._try(plan)
        except Busy:
            if plan.restarts:  # it has waited for all but entries, and now gives way to those
                raise Conflict("an entry is locked") from None
            raise
        for name, table in self._row_locks.tables.items():
            with suppress(Violation):  # as above
                self._fetch(table, plan.rows.get(name, ()))

    def _wait_quietly(self) -> None:
        """A node that only tried its entries would never get past a queue of other calls."""
        missing = self._missing(self._plan.locks)
        first = self._advisory.waiting(missing)
        if missing.entries:
            self._run([*first, (WAITED, ())])
            self._try(self._plan_of_locks(), queues=True)
            first = []
        rows = (one.statement for one in self._row_locks.waiting(self._plan))
        self._run([*first, *rows, (WAITED, ())])

    def row(self, table: MappedTable, row_id: RowId) -> Row | None:
        """Return a row, which no other call can then change or create. Raises `Violation`."""
        self._guess(table, row_id)
        self._need_rows(table, [row_id])
        return self._rows[table][row_id]

    def load(self, table: MappedTable, row_ids: Iterable[RowId]) -> None:
        """Lock and read some rows in a fixed number of round trips. Only `row` refuses a key."""
        with suppress(Violation):
            self._need_rows(table, possible(table.key, dict.fromkeys(row_ids)))

    def keep(self, table: MappedTable, row: Row) -> RowId:
        """Remember a row that a query has returned, and return its key. Raises `Violation`."""
        row_id = table.row_id(row)
        if row_id not in self._rows[table]:
            self._rows[table][row_id] = row
            self._unlocked.add((table, row_id))
        elif self._rows[table][row_id] is None:  # other code has just created it
            raise Busy
        return row_id

    def selecting(self, table: MappedTable, *alternatives: Mapping[Column, Any]) -> None:
        """Keep other calls from changing what a query finds."""
        needs = []
        for equal in alternatives:
            group = self.scopes.narrowest(table, equal)
            needs.append(Need(self.scopes.of_columns(table), (), is_exclusive=not group))
            if group:
                values = tuple([equal[column] for column in group])
                needs.append(Need(self.scopes.of_columns(table, *group), values))
            if table.guard and table.guard.column in equal:
                needs.append(Need(table.guard, (equal[table.guard.column],)))
        self.lock(needs)

    def read(self, reads: Iterable[Read], first: Sequence[Statement] = ()) -> list[Result]:
        """Read in the service's own tables, after `first`. Mapped rows are read on demand."""
        own = [one for one in reads if one.table.variable not in self._variables]
        self.lock([self._own_lock(one.table, one.keys) for one in own])
        return super().read(own, first)

    def _likely(self, table: Table, keys: Keys, *_: object) -> list[Keys]:
        """Any further guess would lock rows in vain."""
        return []

    def writing(
        self,
        rows: Mapping[tuple[MappedTable, RowId], Row | None],
        entries: Iterable[tuple[Table, Keys]],
    ) -> None:
        """Lock for giving some mapped `rows` their new values, and for some unmapped `entries`."""
        needs = [need for one in entries for need in self._for_entry(*one)]
        unlocked: dict[MappedTable, dict[RowId, Row | None]] = defaultdict(dict)
        for (table, row_id), after in rows.items():
            if (before := self.row(table, row_id)) != after:
                needs += self._for_row(table, row_id, before, after)
                if (table, row_id) in self._unlocked:
                    unlocked[table][row_id] = before
                    self.needs.append(Need(table, row_id))
        results = self.lock(needs, [lookups(*one, self._clause) for one in unlocked.items()])
        for (table, expected), result in zip(unlocked.items(), results, strict=True):
            if _by_key(table, expected, result) != expected:  # locked, or changed by other code
                raise Busy
            self._unlocked -= {(table, row_id) for row_id in expected}

    def lock(self, needs: Sequence[Need], then: Sequence[Statement] = ()) -> list[Result]:
        """Take some advisory locks and guards, and return the results of statements after that."""
        self.needs += needs
        return self._try(Plan(needs), then)

    def fresh(self, *question: object) -> object:
        """Return a value for `fresh`. After `rewind`, the same ones come again."""
        if self._unused.get(question):
            return self._unused[question].pop(0)
        self._is_drawing = True
        try:
            self._drawn[question].append(super().fresh(*question))
        finally:
            self._is_drawing = False
        return self._drawn[question][-1]

    def rewind(self) -> None:
        """Prepare for running the calls again. New `fresh` values would need new locks."""
        self._unused = {question: [*values] for question, values in self._drawn.items()}

    def _for_row(
        self, table: MappedTable, row_id: RowId, before: Row | None, after: Row | None
    ) -> Iterator[Need]:
        if after is None:  # whoever waits for this row would miss one that a later call creates
            yield self._key(table, row_id)
        whole = self.scopes.of_columns(table)
        yield Need(whole, (), is_exclusive=False)
        for row in filter(None, (before, after)):
            for group in self.scopes.locked_groups(table):
                need = Need(whole, ())  # if a value is unknown
                if group is not None:
                    with suppress(Violation):
                        values = tuple([table.read(row, column) for column in group])
                        need = Need(self.scopes.of_columns(table, *group), values, False)
                yield need
            if table.guard and (value := table.read(row, table.guard.column)) is not None:
                yield Need(table.guard, (value,))

    def _for_entry(self, table: Table, keys: Keys) -> Iterator[Need]:
        own = self._own_lock(table, keys)
        yield own
        for length in range(len(own.values)):
            yield Need(self.scopes.of_own(table, length), keys[:length], is_exclusive=False)

    def _own_lock(self, table: Table, keys: Keys) -> Need:
        """A list is locked as a whole, since a write may depend on its length."""
        keys = keys[: table.depth] if table.is_list else keys
        return Need(self.scopes.of_own(table, len(keys)), keys)

    def _key(self, table: MappedTable, row_id: RowId) -> Need:
        return Need(self.scopes.of_columns(table, *table.key), row_id)

    def _has_key(self, table: MappedTable, row_id: RowId) -> bool:
        number = self.scopes.of_columns(table, *table.key).number(row_id)
        return self._advisory.has((len(row_id), number))

    def _need_rows(self, table: MappedTable, row_ids: Collection[RowId]) -> None:
        known = self._rows[table]
        self.needs += (Need(table, one) for one in row_ids if (table, one) not in self._unlocked)
        self._fetch(table, row_ids)
        self.needs += (self._key(table, one) for one in row_ids if known[one] is None)

    def _fetch(self, table: MappedTable, row_ids: Iterable[RowId]) -> None:
        """A row that a locking lookup skips may be missing or busy. A plain one tells which."""
        known = self._rows[table]
        unknown = [one for one in row_ids if one not in known]
        if unknown and not self._is_drawing:
            self._lock_rows(table, [one for one in unknown if not self._has_key(table, one)])
        if skipped := [one for one in unknown if one not in known]:
            keys = [self._key(table, one) for one in skipped]
            [result] = self.lock(keys, [lookups(table, skipped)])
            existing = _by_key(table, skipped, result).keys()
            self._lock_rows(table, existing)
            if not existing <= known.keys():
                raise Busy
            known |= dict.fromkeys(one for one in skipped if one not in existing)

    def _lock_rows(self, table: MappedTable, keys: Collection[RowId]) -> None:
        if keys:
            [result] = self._run([lookups(table, keys, self._clause)])
            self._rows[table] |= _by_key(table, keys, result)

    def _try(
        self, wanted: Plan, then: Sequence[Statement] = (), *, queues: bool = False
    ) -> list[Result]:
        """Until a guard is locked, other code may create a row that was missing."""
        missing = self._missing(wanted.locks)
        first = self._advisory.trying(missing, queues=queues)
        guards = {name: values - self._guarded[name] for name, values in wanted.guards.items()}
        guarding = self._row_locks.guarding(guards, self._clause)
        absences = [
            lookups(table, keys)
            for table, rows in (self._rows.items() if guarding else ())
            if (keys := [row_id for row_id, row in rows.items() if row is None])
        ]
        results = self._run([*first, *guarding, *absences, *then])
        found = outcomes(first, results)
        rest = iter(results[len(first) :])
        if "busy" in found or any(next(rest) != [("t",)] for _ in guarding):
            raise Busy
        if any(next(rest) for _ in absences):
            raise Busy
        results = self._test_entries(missing, then) if "untested" in found else [*rest]
        self._advisory.note(missing)
        for name, values in guards.items():
            self._guarded[name] |= values
        return results

    def _test_entries(self, missing: Missing, then: Sequence[Statement] = ()) -> list[Result]:
        testing = self._advisory.testing(missing.in_memory)
        results = self._run([*testing, *then])
        if "busy" in outcomes(testing, results):
            raise Busy
        return results[len(testing) :]

    def _missing(self, locks: Mapping[Rank, bool]) -> Missing:
        return self._advisory.missing({} if self._is_alone else locks)

    def _plan_of_locks(self) -> Plan:
        plan = Plan()
        plan.locks = self._plan.locks
        return plan

    def _run(self, statements: Sequence[Statement]) -> list[Result]:
        self.steps += bool(statements)
        return self._database.run(statements) if statements else []


def _by_key(table: MappedTable, keys: Collection[RowId], result: Result) -> dict[RowId, Row | None]:
    """Return the rows that a lookup of some keys has found. Raises `Violation`."""
    found: dict[RowId, Row | None] = {table.row_id(row): row for row in table.dialect.rows(result)}
    if not found.keys() <= {*keys}:
        raise Violation(
            f"{table.stored.name} takes a key for another one; give its key a column of the type "
            "that the model has"
        )
    return found
