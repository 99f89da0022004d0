"""Runs operations on the caller's connection, each in a savepoint.

A `_Worker` has the mapping fitted to one place, and serves one call at a time. It keeps no
connection open, and believes nothing that a rollback could undo: each call reads the identity. If
that differs, the worker starts the service as a node would, but in the caller's transaction. So
what the first call in a test records goes with the test.
"""

import time
from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from contextlib import contextmanager, suppress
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
    is_about_names,
)
from accordant_runtime.services.mapping.locking.borrowed_sqlite import BorrowedSQLite
from accordant_runtime.services.mapping.locking.deletions import Followed, check_references
from accordant_runtime.services.mapping.locking.locks import with_same_locks
from accordant_runtime.services.mapping.locking.plan import MOST_RESTARTS, Busy, Plan
from accordant_runtime.services.mapping.locking.service import LockingTransactions
from accordant_runtime.services.mapping.locking.transaction import LockingTransaction
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.services.mapping.place import neighbours_of, refusing, resolved
from accordant_runtime.services.mapping.triggers.policy import SIGNATURE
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
from accordant_runtime.services.stored_identity import Identity
lazy from accordant_runtime.services.mapping.locking.borrowed_postgresql import BorrowedPostgreSQL

_ATTEMPTS: Final = 4
"""Rolling back frees only our own locks, so a deadlock through one of the caller's comes again."""

_REFITS: Final = 10
"""Migrations come in a row, and each of them can outdate one attempt of a call."""

_RECHECK: Final = 1.0
"""For so many seconds, calls in PostgreSQL go without the query for the tables' fingerprint."""

_KEPT_PLACES: Final = 256
_SAVEPOINT: Final = "SAVEPOINT accordant_start"
_in_use: Final[dict[int, Lender]] = {}
"""The calls that are running, by the `id` of the driver's connection."""


class _Restart(Failure):
    """The stored identity is not the one that a worker knows."""


class _Elsewhere(Exception):
    """A connection may not lead to the place that was guessed for it."""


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
        self._only_place: dict[Hashable, str] = {}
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
        guesses = True
        while True:
            try:
                with refusing(self._declaration.name), _alone_on(lender), lender.atomic():
                    worker = self._worker(lender, guesses=guesses)
                    return self._attempt(worker, lender, operation, arguments, plan)
            except _Elsewhere:
                guesses = False
                continue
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

    def _attempt(
        self, worker: _Worker, lender: Lender, operation: str, arguments: Values, plan: Plan
    ) -> object:
        try:
            return worker.run(lender, operation, arguments, plan)
        except Failure:
            worker.forget_start()
            raise
        finally:
            worker.borrowed.give_back()
            self._idle.setdefault(worker.key, []).append(worker)

    def _worker(self, lender: Lender, *, guesses: bool) -> _Worker:
        """If connections have led to only one place, the worker's first query checks that too."""
        lender.error = None
        if guesses and (guess := self._only_place.get(lender.key)):
            with suppress(KeyError, IndexError):
                worker = self._idle[lender.key, guess, len(self._places)].pop()
                worker.is_guessed = True
                return worker
        entered = borrowed_from(lender)
        place = entered.enter()
        key = lender.key, place, len(self._places)
        if key not in self._idle and len(self._idle) >= _KEPT_PLACES:
            self._idle.clear()
            self._only_place.clear()
        if self._only_place.setdefault(lender.key, place) != place:
            self._only_place[lender.key] = ""
        try:
            worker = self._idle.get(key, []).pop()
        except IndexError:
            places = {**self._places, self._declaration.name: self._tables}
            lent = {name: through(lender, tables) for name, tables in places.items()}
            worker = _Worker(self._declaration, lent, entered, self._caller, self._instances)
        worker.key, worker.is_guessed = key, False
        worker.borrowed.held = entered.held
        return worker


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
    """`instances` are those that this process has used. Its connections lead to one place.

    The `key` has the lender's, and then that place, which `is_guessed` for the present call or not.
    """

    key: tuple[Hashable, str, int]
    is_guessed: bool
    _checked_at = 0.0
    _hiding: Statement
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

    def run(self, lender: Lender, operation: str, arguments: Values, plan: Plan) -> object:
        """Make an attempt at a call."""
        self._plan = plan
        self.borrowed.follow(lender)
        if not (self._identity and self._is_fitted):
            if self.is_guessed:
                raise _Elsewhere
            self._restart()
        call = QueuedCall(cast(Any, Future()), operation, self.respelled(operation, arguments))
        self._followed = None
        try:
            outcome = self._call(call, lender)
        except Outdated:
            self._is_fitted = False
            raise
        except Violation as error:
            if error.detail.startswith(SIGNATURE):  # a migration may have replaced the triggers
                self._is_fitted = False
                raise Duplicate(str(error), error.detail) from None
            raise
        lender.has_written(self._written)
        return outcome

    def _call(self, call: QueuedCall, lender: Lender) -> object:
        draft = self._attempt([call], again=False)
        [(_, outcome)], _ = draft.value
        if isinstance(outcome, Exception):
            raise Violation(str(outcome))
        self._store(draft.statements, lender)
        if self._followed is not None:
            check_references(self.borrowed.check_now, self._references, self._followed)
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

    def _counts(self, lender: Lender) -> bool:
        """Whether this call counts the caller's transaction, unless an earlier one has."""
        committed, database = self._committed, copy(self.borrowed)  # which keeps the connection

        def recount() -> int:
            return restores.total(*database.run([restores.query(database, self._own, ())]))

        return lender.after_commit(committed, committed.note, self._total + 1, recount)

    def _store(self, writes: Sequence[Statement], lender: Lender) -> None:
        """The checks come last, since the call's locks then keep out any later migration.

        In PostgreSQL the fingerprint is slow, and few calls need it: a write checks that it was
        stored as it is and that our triggers have fired, and those refuse all else that it would
        change. But a deletion depends on the foreign keys that were found at the start.
        """
        has_written = writes or (lender.is_sqlite and self._written)  # whose rows are stored by now
        counts = bool(has_written) and self._counts(lender)
        counting = [restores.count(self._own, is_sqlite=lender.is_sqlite)] if counts else []
        is_guarded = self._followed is None and all(table.policy for table in self._written)
        now = time.monotonic()
        is_due = lender.is_sqlite or not is_guarded or now > self._checked_at + _RECHECK
        checks = [self._fingerprint_query, self._hiding] if is_due else [self._hiding]
        try:
            results = self._database.run([*writes, *counting, *checks])
            if counts and not (lender.is_sqlite or results[len(writes)]):
                self._database.run([restores.add_counter(self._database, self._own)])
        except Failure as error:
            self._doubt_guess()  # a policy may have refused a write
            if error.is_about_statement:
                raise Outdated(reason_of(error)) from None
            raise
        self._check_policies(results[-1])
        if is_due:
            self._check_fingerprint(results[-2])
            self._checked_at = now

    def _check_policies(self, hiding: Result) -> None:
        if hiding and (hidden := hiding[0][0]):
            raise ServiceError(
                f"{self._declaration.name}: row-level security may hide rows of {hidden} from the "
                "caller, and an operation must see all; call it as a user to whom no policy applies"
            )

    def _doubt_guess(self) -> None:
        """After a missing table or right, try again with all checks."""
        if self.is_guessed and is_about_names(self.borrowed.lender.error):
            raise _Elsewhere from None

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
        self._hiding = self.borrowed.hiding(self._all_tables())
        if is_first:
            self.log_notices()

    def _with_mapping(self, before: Identity | None, after: Identity) -> Identity:
        """A running process keeps the stored locks, or two builds would take turns at that."""
        after = super()._with_mapping(before, after)
        if before and before.instance in self._instances and before.versions == after.versions:
            return with_same_locks(after, before)
        return after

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
        committed = committed_calls(self._mapping).setdefault(
            (self._own, *self.key[:2], self.instance), restores.Committed()
        )
        known = committed.total
        tenant = [first_start.tenant_row(self._variables)] if self.is_other_tenant else []
        found = self._own_rows(["identity", *own, *tenant])
        values = {name: value for name, value, _ in found}
        has_started = all(values.pop(row, None) == first_start.STARTED for row in tenant)
        if values.get("identity") != self._identity or not has_started:
            self._identity = ""
            raise _Restart("its stored identity keeps changing")
        self._committed, self._total = committed, restores.total(found)
        committed.check(self._declaration.name, known, self._total)
        rows = self._transaction()
        return Begun(rows, values, int(found[0][2]), False, {}, None, None, Footprint(), 0.0)

    def _own_rows(self, ids: Sequence[str]) -> Result:
        """Lock the service's own table, and return some of its rows; none if a table is gone."""
        lock = self._sql("exclusive" if self._plan.is_whole_service else "shared")
        query = restores.query(self._database, self._own, ids)
        check = self.borrowed.entering if self.is_guessed else self._hiding
        try:
            checked, _, found = self._database.run([check, lock, query])
        except Failure as error:
            self._doubt_guess()
            if not error.is_about_statement:
                raise
            return []
        if not self.is_guessed:
            self._check_policies(checked)
            return found
        with refusing(self._declaration.name):
            if self.borrowed.entered(checked) != self.key[1]:
                raise _Elsewhere
        return found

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
