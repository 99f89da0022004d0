"""The transactions of a service that offers operations, in a node or in the caller's transaction.

In SQLite, each has the file's write lock before it reads, so nothing else is needed. In PostgreSQL,
each first has the shared lock on the service's own table, so the identity cannot change before the
commit. It then takes the locks of transaction.py.

The service keeps no indexes of ours: all writers would wait for each other at their entries.
"""

import time
from collections.abc import Collection, Iterator, Sequence
from functools import cached_property
from typing import Final

from accordant_runtime.contract import Role
from accordant_runtime.services.declaration import Declaration, Ran
from accordant_runtime.services.engines.overlaps import Way
from accordant_runtime.services.indexing.indexes import Searcher
from accordant_runtime.services.mapping.connection import MappedTransactions
from accordant_runtime.services.mapping.layout import columns_of
from accordant_runtime.services.mapping.locking.advisory import AdvisoryLocks
from accordant_runtime.services.mapping.locking.habits import Habits
from accordant_runtime.services.mapping.locking.locks import Scopes, with_locked_values
from accordant_runtime.services.mapping.locking.plan import (
    MOST_RESTARTS,
    RESTARTS,
    Busy,
    Need,
    Plan,
)
from accordant_runtime.services.mapping.locking.row_locks import RowLocks
from accordant_runtime.services.mapping.locking.transaction import LockingTransaction
from accordant_runtime.services.mapping.searching.search_queries import Group
from accordant_runtime.services.sql.database import Answers, Begun, Effects, QueuedCall, SeenDraft
from accordant_runtime.services.sql.transaction import (
    Conflict,
    Locked,
    Read,
    Statement,
    Transaction,
)
from accordant_runtime.services.stored_identity import LOCKING_FORMAT, Identity

_IMPATIENT: Final = "SET LOCAL lock_timeout = '20ms'"
_READINGS: Final = 8
"""An attempt reads the clock so many times at most."""


def offered(declaration: Declaration) -> Sequence[str]:
    """Return the operations that other code may call."""
    return getattr(declaration.module.ROLES[declaration.name], "PUBLIC", ())


class LockingTransactions(MappedTransactions):
    """Only the transactions of calls lock. Any other reads a snapshot, or has the service alone."""

    _FORMAT = LOCKING_FORMAT
    _is_locking = False
    _scopes: Scopes
    _row_locks: RowLocks
    _plan: Plan

    @cached_property
    def _lock_habits(self) -> dict[str, Habits]:
        operations = self._declaration.operations.items()
        return {name: Habits(one.parameters.values()) for name, one in operations}

    def _unindexed(self, declaration: Declaration) -> Collection[str]:
        return declaration.variables

    def _with_mapping(self, before: Identity | None, after: Identity) -> Identity:
        after = super()._with_mapping(before, after)
        is_newest = after.versions[-1] == self._declaration.module.SPEC_SHA256
        if is_newest and not self.is_other_tenant:
            return with_locked_values(after, self._selecting_groups())
        return after

    def _selecting_groups(self) -> Iterator[Group]:
        for scan in self._usage.scans:
            if scan.keys and (variable := self._variables.get(scan.variable)):
                yield variable.table, next(columns_of(variable.keys[0]))
        for translator in self._translators.values():
            yield from translator.groups

    def _prepare(self) -> None:
        super()._prepare()
        self._row_locks = RowLocks(variable.table for variable in self._variables.values())

    def _follow(self, identity: Identity, text: str) -> None:
        super()._follow(identity, text)
        self._scopes = Scopes(self._dialect.own_schema(), self._own, identity)
        vars(self).pop("_lock_habits", None)  # which name the earlier scopes and tables

    def _transact(self, calls: Sequence[QueuedCall], again: bool) -> SeenDraft[Answers]:
        self._plan = Plan()
        while True:
            try:
                return self._attempt(calls, again)
            except Busy as error:
                if self._plan.restarts > MOST_RESTARTS:
                    raise Locked(str(error)) from None
                self._database.rollback()

    def _attempt(self, calls: Sequence[QueuedCall], again: bool) -> SeenDraft[Answers]:
        self._is_locking = not self._takes_turns
        try:
            return super()._transact(calls, again)
        finally:
            self._is_locking = False

    def _begin(self, reads: Iterator[Read], own: Sequence[str], way: Way, **options: bool) -> Begun:
        """Locking the service waits for every open transaction of the application's."""
        if self._is_locking:
            way = Way.ALONE if self._plan.is_whole_service else Way.FREELY
            return super()._begin(iter(()), own, way, **options)
        return super()._begin(reads, own, way, **options)

    def _opening(self, *, compared: bool) -> Statement:
        return super()._opening(compared=self._is_locking)

    def _transaction(self) -> Transaction:
        if self._is_locking:
            return LockingTransaction(
                self._database, self._variables, self._row_locks, self._advisory(), self._plan
            )
        return super()._transaction()

    def _advisory(self) -> AdvisoryLocks:
        return AdvisoryLocks(self._own)

    def _take(self, rows: LockingTransaction) -> None:
        rows.take_quietly()

    def _effects(self, begun: Begun, calls: Sequence[QueuedCall], *, reserves: bool) -> Effects:
        """A node gives way to the application, and goes on with its other calls."""
        if not self._is_locking:
            return super()._effects(begun, calls, reserves=reserves)
        self._has_waited = time.monotonic() >= self._waits_from
        if not self._has_waited:
            self._database.run([(_IMPATIENT, ())])
        try:
            return self._under_locks(begun, calls)
        except Busy:
            raise
        except Conflict:
            raise Locked("a row is locked by another transaction") from None

    def _under_locks(self, begun: Begun, calls: Sequence[QueuedCall]) -> Effects:
        rows, plan = begun.rows, self._plan
        assert isinstance(rows, LockingTransaction)
        rows.scopes = self._scopes
        is_timed = not self._timed.isdisjoint(call.operation for call in calls)
        plan.add([Need(self._scopes.clock, ())] if is_timed else ())
        for call in calls:
            plan.add(self._lock_habits[call.operation].needs(call.arguments))
        try:
            self._take(rows)
            if is_timed:
                return self._at_one_time(begun, rows, calls)
            return super()._effects(begun, calls, reserves=False)
        except Busy:
            plan.add(rows.needs)
            plan.restarts += 1
            raise

    def _at_one_time(
        self, begun: Begun, rows: LockingTransaction, calls: Sequence[QueuedCall]
    ) -> Effects:
        """A call must take effect at its `now`, so it runs again until it needs no further lock.

        With `now` in a key or a locked value, each run may need another. The call then has the
        whole service, so no other call can take effect between its `now` and its locks.
        """
        for _ in range(_READINGS):
            steps = rows.steps
            [found] = self._database.run([self._sql("rows", "", ["identity", "clock"])])
            own = {name: value for name, value, _ in found}
            effects = super()._effects(
                begun._replace(own=own, clock=int(found[0][2])), calls, reserves=False
            )
            if rows.steps == steps:
                return effects
        if not self._plan.is_whole_service:
            self._plan.restarts = RESTARTS
            raise Busy
        return effects

    def _run(
        self,
        begun: Begun,
        calls: Sequence[QueuedCall],
        now: int,
        failed: dict[int, Exception],
        *,
        reserves: bool,
    ) -> Effects | None:
        if isinstance(begun.rows, LockingTransaction):
            begun.rows.rewind()
        return super()._run(begun, calls, now, failed, reserves=reserves)

    def _operate(
        self, code: Role, searcher: Searcher, rows: Transaction, call: QueuedCall, now: int
    ) -> Ran:
        if not isinstance(rows, LockingTransaction):
            return super()._operate(code, searcher, rows, call, now)
        earlier = len(rows.needs)
        ran = super()._operate(code, searcher, rows, call, now)
        assert self._changes is not None
        mapped = {}
        for write in ran.writes:
            if variable := self._variables.get(write.variable):
                at = variable.table, variable.row_id(write.keys)
                mapped[at] = self._changes.latest(*at)
        own = (one for one in ran.writes if one.variable not in self._variables)
        rows.writing(mapped, [(self._stored[one.variable], one.keys) for one in own])
        self._lock_habits[call.operation].learn(call.arguments, rows.needs[earlier:])
        return ran
