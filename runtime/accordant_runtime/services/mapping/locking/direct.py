"""Runs operations on the caller's connection, each in a savepoint.

A `_Worker` has the mapping fitted to one place, and serves one call at a time. It keeps no
connection open, and believes nothing that a rollback could undo: each call reads the identity. If
that differs, the worker starts the service as a node would, but in the caller's transaction. So
what the first call in a test records goes with the test.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from contextlib import contextmanager
from copy import copy
from typing import Any, Final, cast

from accordant_runtime.calls import Values
from accordant_runtime.contract import Role
from accordant_runtime.services.connection import Caller, ServiceError
from accordant_runtime.services.declaration import Declaration, Ran
from accordant_runtime.services.engines.overlaps import Footprint, Way
from accordant_runtime.services.identity import check_still_admitted, parse_identity
from accordant_runtime.services.indexing.indexes import Searcher
from accordant_runtime.services.mapping import first_start
from accordant_runtime.services.mapping.connection import Outdated, call_refused
from accordant_runtime.services.mapping.declared import Tables, committed_calls, guard_writes
from accordant_runtime.services.mapping.dialect import quoted, reason_of
from accordant_runtime.services.mapping.layout import MappedTable, RowId
from accordant_runtime.services.mapping.locking import restores
from accordant_runtime.services.mapping.locking.advisory import AdvisoryLocks
from accordant_runtime.services.mapping.locking.borrowed import (
    Borrowed,
    Duplicate,
    Lender,
)
from accordant_runtime.services.mapping.locking.borrowed_sqlite import BorrowedSQLite
from accordant_runtime.services.mapping.locking.deletions import Followed, check_references
from accordant_runtime.services.mapping.locking.plan import MOST_RESTARTS, Busy, Plan
from accordant_runtime.services.mapping.locking.service import LockingTransactions
from accordant_runtime.services.mapping.locking.transaction import LockingTransaction
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.services.mapping.place import neighbours_of, refusing, resolved
from accordant_runtime.services.sql.database import Begun, Effects, QueuedCall
from accordant_runtime.services.sql.tables import table_name
from accordant_runtime.services.sql.transaction import (
    Conflict,
    Failure,
    Read,
    Result,
    Statement,
    Transaction,
    Violation,
)
lazy from accordant_runtime.services.mapping.locking.borrowed_postgresql import BorrowedPostgreSQL

_ATTEMPTS: Final = 4
"""Rolling back frees only our own locks, so a deadlock through one of the caller's comes again."""

_REFITS: Final = 10
"""Migrations come in a row, and each of them can outdate one attempt of a call."""

_KEPT_PLACES: Final = 256
_SAVEPOINT: Final = "SAVEPOINT accordant_start"
_in_use: Final[dict[int, Lender]] = {}
"""The calls that are running, by the `id` of the driver's connection."""


class _Restart(Failure):
    """The stored identity is not the one that a worker knows."""


class DirectCalls:
    """The calls of a service on some `tables`, from any threads and connections.

    `places` has the tables of the module's services, and may get more of them at any time.
    """

    def __init__(
        self, declaration: Declaration, tables: Tables, places: Mapping[str, Tables], logger: Any
    ) -> None:
        self._declaration = declaration
        self._tables = tables
        self._places = places
        self._caller = Caller(declaration.name, logger, is_probe=True)
        self._idle: dict[Hashable, list[_Worker]] = {}
        self._instances: set[str] = set()
        guard_writes(declaration, tables)

    def call(self, lender: Lender, operation: str, arguments: Values) -> object:
        """Run an operation, and return its result.

        Raises `Unknown`. With `CallRefused`, `ServiceError` or one of the library's own errors, it
        has had no effect.
        """
        name = f"{self._declaration.name}.{operation}"
        attempts = {Conflict: _ATTEMPTS, Duplicate: 2, Outdated: _REFITS, _Restart: _ATTEMPTS}
        plan = Plan()
        while True:
            try:
                with refusing(self._declaration.name), _alone_on(lender), lender.atomic():
                    return self._attempt(lender, operation, arguments, plan)
            except Busy as error:
                failure: Failure = error
                if plan.restarts <= MOST_RESTARTS:
                    continue
            except Failure as error:
                failure = error
            attempts[type(failure)] = attempts.get(type(failure), 1) - 1
            if not attempts[type(failure)]:
                break
        cause = lender.error
        if isinstance(failure, Outdated):
            raise ServiceError(f"{self._declaration.name}: {failure}") from cause
        if cause is not None and not isinstance(failure, Violation):
            raise cause
        raise call_refused(name, failure) from cause

    def _attempt(self, lender: Lender, operation: str, arguments: Values, plan: Plan) -> object:
        lender.error = None
        entered = borrowed_from(lender)
        key = lender.key, entered.enter(), len(self._places)
        if key not in self._idle and len(self._idle) >= _KEPT_PLACES:
            self._idle.clear()
        idle = self._idle.setdefault(key, [])
        try:
            worker = idle.pop()
        except IndexError:
            places = {**self._places, self._declaration.name: self._tables}
            lent = {name: through(lender, tables) for name, tables in places.items()}
            worker = _Worker(self._declaration, lent, entered, self._caller, self._instances)
            worker.place = key[:2]
        try:
            return worker.run(entered, operation, arguments, plan)
        except Failure:
            worker.forget_start()
            raise
        finally:
            worker.borrowed.give_back()
            idle.append(worker)


@contextmanager
def _alone_on(lender: Lender) -> Iterator[None]:
    """Calls on one connection share its locks, so nothing else would keep them apart."""
    key = id(lender.driver)
    if _in_use.setdefault(key, lender) is not lender:
        raise Misfit(
            "another call is running on this connection; wait for it, or give each thread and "
            "each session a connection of its own"
        )
    try:
        yield
    finally:
        del _in_use[key]


def through(lender: Lender, tables: Tables) -> Tables:
    """Return a mapping in the database of a lender."""
    lent = copy(tables)
    lent.database = lender.database
    return lent


def borrowed_from(lender: Lender) -> Borrowed:
    """Return a lender's connection as a `Database`."""
    if lender.is_sqlite:
        return BorrowedSQLite(lender)
    return BorrowedPostgreSQL(lender)


class _Worker(LockingTransactions):
    """`instances` are those that this process has used. Its connections lead to one `place`."""

    place: Hashable
    _has_stored_start = False
    _committed: restores.Committed
    _total: int
    _followed: Followed | None

    def __init__(
        self,
        declaration: Declaration,
        places: Mapping[str, Tables],
        database: Borrowed,
        caller: Caller,
        instances: set[str],
    ) -> None:
        tables, library = resolved(places[declaration.name])
        neighbours = [*neighbours_of(declaration, library, places)]
        dialect = database.open(table_name(declaration), tables, library)
        self.borrowed = database
        self._views = database.views
        self._instances = instances
        self._models = [rows.model for one in places.values() for rows in one.variables.values()]
        self._written: dict[MappedTable, dict[RowId, bool]] = defaultdict(dict)
        super().__init__(declaration, tables, library, database, dialect, caller, neighbours)

    def _start_thread(self) -> None:
        """The caller's thread does the work."""

    def run(self, entered: Borrowed, operation: str, arguments: Values, plan: Plan) -> object:
        """Make an attempt at the call that a connection has entered."""
        self._plan = plan
        self.borrowed.follow(entered)
        if not (self._identity and self._is_fitted):
            self._restart()
        call = QueuedCall(cast(Any, Future()), operation, self.respelled(operation, arguments))
        self._followed = None
        draft = self._attempt([call], again=False)
        [(_, outcome)], _ = draft.value
        if isinstance(outcome, Exception):
            raise Violation(str(outcome))
        self._store(
            [*draft.statements, *self._counting(entered.lender)] if draft.statements else []
        )
        if self._followed is not None:
            check_references(self.borrowed.check_now, self._references, self._followed)
        entered.lender.has_written(self._written)
        return outcome

    def _before_writes(self) -> None:
        self.borrowed.lender.will_write(self._written)
        deleted = {
            table: gone
            for table, rows in self._written.items()
            if (gone := [row_id for row_id, exists in rows.items() if not exists])
        }
        if deleted:
            self._followed = self.borrowed.lender.deleting(deleted, self._models)

    def _counting(self, lender: Lender) -> list[Statement]:
        """Return what counts the caller's transaction, unless an earlier call has done that."""
        committed, database = self._committed, copy(self.borrowed)  # which keeps the connection

        def recount() -> int:
            return restores.total(*database.run([restores.query(database, self._own)]))

        is_first = lender.after_commit(committed, committed.note, self._total + 1, recount)
        return [restores.count(self._own, is_sqlite=lender.is_sqlite)] if is_first else []

    def _store(self, statements: Sequence[Statement]) -> None:
        """The fingerprint comes last, since the call's locks then keep out any later change."""
        try:
            self._check_fingerprint(self._database.run([*statements, self._fingerprint_query])[-1])
        except Failure as error:
            if error.is_about_statement:
                self._is_fitted = False
                raise Outdated(reason_of(error)) from None
            raise

    def forget_start(self) -> None:
        """Prepare for a rollback, which may undo what the latest start has stored."""
        if self._has_stored_start:
            self._identity = ""

    def _restart(self) -> None:
        """A start that changes nothing must not keep its lock until the caller commits."""
        run = self._database.run
        is_first = not self._instances
        self._identity = ""
        self.instance = None
        run([(_SAVEPOINT, ())])
        [exists] = run([self._sql("exists", "", self._own)])
        stored = self._stored_identity() if exists else ""
        if stored and (found := parse_identity(self._own, stored)).instance in self._instances:
            check_still_admitted(self._declaration, found)
        self._open_state()
        self._has_stored_start = self._identity != stored or self._is_new_tenant
        if not self._has_stored_start:
            run([(f"ROLLBACK TO {_SAVEPOINT}", ())])
        run([(f"RELEASE {_SAVEPOINT}", ())])
        self._instances.add(str(self.instance))
        if is_first:
            self.log_notices()

    def _commit(self, body: Any) -> Any:
        """Only the caller commits."""
        try:
            return body(False).value[0]
        except Conflict as error:  # a start must not go on in a transaction that has failed
            raise Conflict(str(error)) from None

    def _prepare(self) -> None:
        super()._prepare()
        tables = {variable.table for variable in self._variables.values()}
        self.borrowed.restrict(tables)
        self._references = self._dialect.references({table.stored.schema for table in tables})

    def _await_full_stop(self) -> None:
        """Calls leave no marks, so only `check_still_admitted` keeps a version from returning."""

    def _begin(self, reads: Iterator[Read], own: Sequence[str], way: Way, **_: bool) -> Begun:
        rows = self._transaction()
        found: Result = []
        counters: Result = []
        committed = committed_calls(self._mapping).setdefault(
            (self._own, self.place, self.instance), restores.Committed()
        )
        known = committed.total
        tenant = [first_start.tenant_row(self._variables)] if self.is_other_tenant else []
        try:
            lock = self._sql("exclusive" if self._plan.is_whole_service else "shared")
            first = [lock, self._sql("rows", "", ["identity", *own, *tenant])]
            first.append(restores.query(self._database, self._own))
            first.append(self.borrowed.hiding(self._all_tables()))
            found, counters, hidden = self._database.run(first)[1:]
            if hidden:
                raise ServiceError(
                    f"{self._declaration.name}: row-level security may hide rows of {hidden[0][0]} "
                    "from the caller, and an operation must see all; call it as a user to whom no "
                    "policy applies"
                )
        except Failure as error:
            if not error.is_about_statement:  # otherwise its tables are gone
                raise
        values = {name: value for name, value, _ in found}
        has_started = all(values.pop(row, None) == first_start.STARTED for row in tenant)
        if values.get("identity") != self._identity or not has_started:
            self._identity = ""
            raise _Restart("its stored identity keeps changing")
        self._committed, self._total = committed, restores.total(counters)
        committed.check(self._declaration.name, known, self._total)
        return Begun(rows, values, int(found[0][2]), False, {}, None, None, Footprint(), 0.0)

    def _all_tables(self) -> list[str]:
        """Return the names in SQL of the tables of all variables, and of their guards."""
        schema = quoted(self._dialect.own_schema() or "main")
        own = [f"{schema}.{quoted(table.name)}" for table in self._stored.values()]
        guards = (guard.table for guard in self._row_locks.guards.values())
        return [*own, *self._row_locks.tables, *guards]

    def _advisory(self) -> AdvisoryLocks:
        return AdvisoryLocks(self._own, self.borrowed.held)

    def _take(self, rows: LockingTransaction) -> None:
        rows.take()

    def _effects(self, begun: Begun, calls: Sequence[QueuedCall], *, reserves: bool) -> Effects:
        """The call waits for a lock as long as the caller's own statements would."""
        if self._is_locking:
            return self._under_locks(begun, calls)
        return super()._effects(begun, calls, reserves=reserves)

    def _operate(
        self, code: Role, searcher: Searcher, rows: Transaction, call: QueuedCall, now: int
    ) -> Ran:
        ran = super()._operate(code, searcher, rows, call, now)
        assert self._changes is not None
        self._written.clear()
        for name, keys in self._changes.written:
            table, row_id = self._variables[name].table, self._variables[name].row_id(keys)
            self._written[table][row_id] = self._changes.latest(table, row_id) is not None
        return ran

    def _notification(self, begun: Begun) -> list[Statement]:
        return []
