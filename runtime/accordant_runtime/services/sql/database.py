"""A service in an SQL database: its generated code runs in serializable transactions.

A thread runs all calls that wait in one transaction, one after the other, and answers them after
the commit. Each of them was open during all of it, so they are linearizable if transactions are.

A transaction first locks the service's own table, which has its identity and clock. The lock is
shared, except for a migration, and for the last repetition after a conflict, which therefore ends.
Before its snapshot, it also keeps all tables that it may read from being rewritten.
Operations that read `now` store the time that they have used even if they write nothing else, so it
never decreases. They must take effect at the moment when the clock was read.

In PostgreSQL, overlaps.py keeps transactions apart. A mapped service uses the server's
serializable transactions instead, and those that read `now` lock the whole service, as all
transactions do in SQLite.

outcomes.py decides when a transaction is repeated, restore_marks.py notices a state that has gone
back, and markers.py one that was dropped. index_upkeep.py keeps the indexes right, and
call_records.py keeps the calls of traced nodes. mapping/connection.py extends all this to variables
in the application's tables.
"""

import asyncio
import time
from collections import Counter, defaultdict
from collections.abc import (
    AsyncIterator,
    Awaitable,
    Callable,
    Collection,
    Iterator,
    Mapping,
    Sequence,
)
from contextlib import suppress
from functools import partial
from typing import Any, Final, NamedTuple
from uuid import uuid4

import msgspec

from accordant_runtime import threads
from accordant_runtime.calls import Values
from accordant_runtime.codec import CodecError, Json
from accordant_runtime.contract import NANOSECONDS, Role, clock_drift
from accordant_runtime.plain_json import PlainCodec
from accordant_runtime.services import watching
from accordant_runtime.services.connection import (
    BrokenPlace,
    Caller,
    ClockReading,
    LastAnswer,
    Reconnects,
    ServiceError,
    State,
    Unknown,
    Unreachable,
)
from accordant_runtime.services.declaration import Declaration, Ran
from accordant_runtime.services.engines import overlaps
from accordant_runtime.services.engines.overlaps import Footprint, SlowOperations, Turns, Way
from accordant_runtime.services.identity import (
    Identity,
    admit,
    check_still_admitted,
    check_unmapped,
    parse_identity,
)
from accordant_runtime.services.indexing.index_building import IndexBuilder
from accordant_runtime.services.indexing.index_rows import Behind, IndexRows, columns
from accordant_runtime.services.indexing.index_upkeep import IndexChanges, IndexUpkeep
from accordant_runtime.services.indexing.indexes import Change, Searcher
from accordant_runtime.services.lazy_variables import Loader
from accordant_runtime.services.progress_log import ProgressLog
from accordant_runtime.services.spellings.compared import Compared, Spellings, Typed
from accordant_runtime.services.sql import call_records as records
from accordant_runtime.services.sql import field_orders, markers, spelling_rows
from accordant_runtime.services.sql.argument_parts import ArgumentParts
from accordant_runtime.services.sql.migration import has_migration, migrate
from accordant_runtime.services.sql.outcomes import Committed, Draft, MaybeCommitted, commit
from accordant_runtime.services.sql.restore_marks import Marks, Seen
from accordant_runtime.services.sql.table_names import table_names, with_format
from accordant_runtime.services.sql.tables import (
    Table,
    by_variable,
    digest,
    dumps,
    loads,
    owned_table_name,
    table_name,
    tables_of,
)
from accordant_runtime.services.sql.transaction import (
    Changes,
    Conflict,
    Database,
    Failure,
    Read,
    Result,
    Statement,
    Transaction,
    Unusable,
    statement,
)
from accordant_runtime.services.sql_views.view_dialects import Dialect
from accordant_runtime.services.sql_views.views import free_names, refresh_views

PATIENCE = 15.0
"""For so many seconds a database may be locked or silent."""

_BATCH: Final = 128
_WORK_LOCKS: Final = {Way.SHARING_WORK: "share_work", Way.FINISHING_WORK: "finish_work"}

type Answers = Sequence[tuple[asyncio.Future[Any], object]]
"""Futures, each with its result or exception."""


type SeenDraft[T] = Draft[tuple[T, Seen]]
"""A transaction's value, and what the connection has seen once it commits. If it has statements,
one of them stores a row."""


class QueuedCall(NamedTuple):
    """A call of an operation, which may share its transaction with others."""

    future: asyncio.Future[Any]
    operation: str
    arguments: Values


class _Task(NamedTuple):
    """A function that the thread runs between the transactions of calls."""

    future: asyncio.Future[Any]
    function: Callable[[], object]


class Begun(NamedTuple):
    """An open transaction, with rows of the service's `own` table and the database's `clock` in µs.

    `marks` are all of them, and `work` is what remains for the indexes, if it has read these. If it
    must be compared with later commits, `since` is the number of the last one before it. The
    `footprint` has what all runs of its calls have read of the indexes. Its first reads have taken
    so many `seconds`.
    """

    rows: Transaction
    own: Mapping[str, str]
    clock: int
    exclusive: bool
    marks: Seen | None
    since: str | None
    work: Result | None
    footprint: Footprint
    seconds: float

    @property
    def now(self) -> int:
        """The database's clock in milliseconds, or the last `now` if that is later and was read."""
        return max(int(self.own.get("clock", 0)), self.clock // 1000)


class Effects(NamedTuple):
    """What calls have returned and written, and their outputs and records if these are kept.

    `entries` has the changes of the module's indexes, unless it could not keep them right.
    """

    results: list[object]
    changes: Changes
    outputs: list[tuple[str, str]]
    records: list[Json]
    written: list[Change]
    now: int
    entries: IndexRows | None = None


class _Occupied(Conflict):
    """Another node is starting, and may be migrating the state."""


class DatabaseConnection:
    """A `Connection`, once it is `opened`."""

    instance: str | None
    _views: Dialect

    def __init__(
        self,
        declaration: Declaration,
        database: Database,
        caller: Caller,
        mapped: Collection[str] = (),
    ) -> None:
        self.instance, self._keeps_outputs = caller.instance, caller.keep_outputs
        self._declaration, self._database = declaration, database
        self._logger = caller.logger
        self._is_rebound = caller.is_rebound
        self._compare_clock = caller.compare_clock
        self._asked = 0.0  # before the database has read its clock for the present calls
        if isinstance(database, Reconnects):
            database.on_connect = caller.on_connect
        self._plain = PlainCodec(declaration.module)
        self._stored: dict[str, Table] = {}
        self._tables: dict[str, Table] = {}
        self._own = table_name(declaration)
        self._outputs = ""  # this name and `_commits` depend on the identity
        self._marks = Marks(database, self._own, caller)
        self._takes_turns = database.sql["shared"] == database.sql["exclusive"]
        timed = clock_drift(declaration.module) is not None
        self._timed = {name for name, one in declaration.operations.items() if timed and one.clock}
        self._identity = ""
        self._upkeep = IndexUpkeep(database, declaration, mapped)
        self._searching: set[str] = set()  # the operations that have searched an index
        self._builder = IndexBuilder(
            partial(self._ask, self._index_step),
            partial(ProgressLog, self._logger, declaration.name, "building indexes"),
            rests=self._takes_turns,
        )
        self._commits = ""
        self._own_tables = ""  # as SQL
        self._turns = Turns()
        self._slow = SlowOperations()
        self._watcher = watching.Watcher(database, self._own, self._marks.query(), self._foresee)
        self._compares = False  # whether overlaps.py applies
        self._overlaps_timed = False
        # What each operation has read last time, with the positions of its arguments as keys.
        self._habits: dict[str, set[Read]] = {}
        self._queue: threads.SimpleQueue[QueuedCall | _Task] = threads.SimpleQueue()
        self._open: set[asyncio.Future[Any]] = set()
        self._closed = False
        self._start_thread()

    def _start_thread(self) -> None:
        self._loop = asyncio.get_running_loop()
        threads.start(self._serve, self._declaration.name)

    @property
    def seen(self) -> str:
        """A mark of the latest state that this connection has seen."""
        return self._marks.text

    async def opened(self, views: Dialect) -> DatabaseConnection:
        """Create, migrate or check the stored state and its `views`. Raises `ServiceError`."""
        self._views = views
        try:
            await self._builder.catch_up(partial(self._ask, self._open_state))
            await self._ask(
                partial(refresh_views, self._database, views, self._declaration, self._logger)
            )
        except BaseException as error:
            await self.close()
            raise Unreachable(str(error)) if isinstance(error, Unknown) else error from None
        return self

    async def call(self, operation: str, arguments: Values) -> object:
        """Run an operation at most once, and return its result.

        One that finds the indexes behind has had no effect. It waits for them, while others run.
        """

        def run() -> Awaitable[object]:
            return self._submit(QueuedCall(self._loop.create_future(), operation, arguments))

        for _ in range(2):
            with suppress(Behind):
                return await run()
            await self._builder.catch_up(
                partial(self._ask, partial(self._open_state, searching=True))
            )
        while True:
            with suppress(Behind):
                return await run()
            self._upkeep.pause()

    async def rebuild_indexes(self) -> None:
        """Drop all indexes, and build this module's again. Raises `ServiceError` and `Unknown`."""
        rebuild = partial(self._open_state, searching=True, afresh=True)
        await self._builder.catch_up(partial(self._ask, rebuild))

    async def may_differ(self, answer: LastAnswer) -> bool:
        """Return False if a call would probably get the same answer; see watching.py."""
        return bool(await self._ask(partial(self._watcher.may_differ, answer)))

    async def compare_clock(self) -> None:
        """Have the caller compare the database's clock with its own."""

        def compare() -> None:
            self._asked = time.monotonic()
            try:
                begun = self._begin(
                    iter(()), ["clock"], Way.FREELY, changes=False, compared=self._compares
                )
                self._clock_obstacle(begun)
            finally:
                self._database.rollback()

        await self._ask(compare)

    async def register(self, offers: Spellings, *, are_stored: bool) -> Spellings:
        """Offer spellings, and return their entries; see spellings/of_service.py."""

        def offer(_: bool) -> SeenDraft[Spellings]:
            entries, changes = spelling_rows.register(
                self._database, self._own, offers, are_stored=are_stored
            )
            return Draft((entries, self._marks.seen), list(self._statements(changes)))

        registered: Spellings = await self._ask(partial(self._commit, offer))
        return registered

    async def stored_values(self, compared: Compared) -> AsyncIterator[list[Typed]]:
        """Yield the keys and values that can contain some types."""

        def read(table: Table, start: str, _: bool) -> SeenDraft[tuple[list[Typed], str | None]]:
            return Draft((spelling_rows.page(self._database, table, start), self._marks.seen))

        for name, table in self._stored.items():
            start = "" if compared.occur_in(self._declaration.variables[name]) else None
            while start is not None:
                values, start = await self._ask(partial(self._commit, partial(read, table, start)))
                yield values

    async def state(self) -> State:
        """Read the whole state."""
        state: State = await self._ask(partial(self._commit, self._state))
        return state

    async def update_identity(self, change: Callable[[Identity], Identity]) -> None:
        """Replace the stored identity atomically. `change` is pure, and may raise `ServiceError`.

        Raises `Unknown` if the change may or may not have been stored.
        """
        await self._ask(partial(self._commit, lambda _: self._change_identity(change)))

    async def close(self) -> None:
        """Make the open calls unknown, and disconnect as soon as the thread is free."""
        if not self._closed:
            self._closed, waiting, done = True, list(self._open), self._loop.create_future()
            self._builder.stop()
            _settle([(one, Unknown(f"{self._declaration.name} is closed")) for one in waiting])
            self._queue.put(_Task(done, self._database.close))
            await asyncio.wait([done], timeout=0 if waiting else 1)

    async def _ask(self, function: Callable[[], object]) -> Any:
        return await self._submit(_Task(self._loop.create_future(), function))

    async def _submit(self, job: QueuedCall | _Task) -> Any:
        if self._closed:
            raise Unknown(f"{self._declaration.name} is closed")
        self._open.add(job.future)
        self._queue.put(job)
        try:
            return await job.future
        finally:
            self._open.discard(job.future)

    # --- the thread ---

    def _open_state(self, *, searching: bool = False, afresh: bool = False) -> bool:
        """Return whether the indexes are behind; see `IndexUpkeep.with_own` for the options."""
        log = ProgressLog(self._logger, self._declaration.name, "waiting for another node's start")
        while True:
            with suppress(_Occupied):
                identity, is_behind = self._commit(
                    lambda _: self._start(searching=searching, afresh=afresh)
                )
                break
            log.note()
        self.instance = identity.instance
        self._follow(identity, identity.text)
        self._stored = tables_of(self._declaration, identity)
        self._tables = self._upkeep.layout.tables = by_variable(self._declaration, self._stored)
        self._habits = {}
        self._upkeep.layout.usual.clear()
        return is_behind

    def _follow(self, identity: Identity, text: str) -> None:
        self._identity = text
        self._name_tables(identity)
        self._compares = identity.is_indexed and not (self._takes_turns or identity.is_mapped)
        self._overlaps_timed = self._compares and identity.timed is True

    def _name_tables(self, identity: Identity) -> None:
        names = table_names(self._declaration, prefixed=identity.is_prefixed)
        self._outputs = names.outputs
        self._commits = names.commits
        self._upkeep.adopt(identity)
        mapped = identity.mapped_variables
        tables = [name for variable, name in names.variables.items() if variable not in mapped]
        tables += [names.outputs, names.indexes] if self._upkeep.are_listed else [names.outputs]
        self._own_tables = ", ".join(map(self._database.sql["own_table"].format, tables))

    def _table_locks(self) -> list[Statement]:
        """Return what keeps the tables that a transaction may read from being rewritten."""
        return [self._sql("keep", self._own_tables)]

    def _index_step(self) -> bool:
        """Do some of the work that remains for the indexes; return whether to go on."""
        goes_on = self._upkeep.are_listed and any(
            self._commit(partial(self._index_work, way)) for way in _WORK_LOCKS
        )
        self._upkeep.after_step(is_last=not goes_on)
        return goes_on

    def _index_work(self, way: Way, again: bool) -> SeenDraft[bool]:
        """Begin one transaction of an `_index_step`.

        What others leave meanwhile is done by calls, since there may always be some.
        """
        way = Way.ALONE if again and not self._is_maintained() else way
        begun = self._begin(iter(()), (), way, changes=False, compared=self._compares)
        shares = way is Way.SHARING_WORK and self._compares
        step = self._upkeep.next_work(begun.rows, shares=shares)
        if step is None:
            return Draft((False, self._marks.seen))
        work, is_behind = step
        compare = self._comparison(begun, work.footprint, {}, timed=False)
        return Draft((is_behind, self._marks.seen), [*work.entries, *compare, *work.counters])

    def _drop_abandoned_indexes(self) -> None:
        def find(_: bool) -> SeenDraft[list[str]]:
            self._database.run([self._sql("setup")])
            return Draft((self._upkeep.abandoned(), self._marks.seen))

        with suppress(Exception):  # the next call meets the same problem, and reports it
            if self._commit(find) and not self._is_maintained():
                self._commit(lambda _: self._change_identity(self._upkeep.without_abandoned))

    def _is_maintained(self) -> bool:
        """Whether locking the service would wait for maintenance, and so hold up all calls."""
        return bool(self._database.run([self._sql("maintained")])[0])

    def _sweep_indexes(self) -> None:
        def sweep(_: bool) -> SeenDraft[None]:
            self._database.run([self._sql("setup"), self._sql("shared")])
            self._admit(self._stored_identity())  # which cannot change under that lock
            return Draft((None, self._marks.seen), self._upkeep.sweep(shares=self._compares))

        with suppress(Exception):  # as above
            self._commit(sweep)

    def _serve(self) -> None:
        limit = _BATCH
        while True:
            while self._database.holds_locks() and self._queue.empty():
                self._database.rollback()
            jobs, began = [self._queue.get()], time.thread_time()
            while len(jobs) < limit and not self._queue.empty():
                jobs.append(self._queue.get())
            if calls := [job for job in jobs if isinstance(job, QueuedCall)]:
                self._answer(self._run_calls(calls))
                if self._upkeep.is_check_due():
                    self._drop_abandoned_indexes()
                if self._upkeep.has_leftovers:
                    self._sweep_indexes()
            # Many long scans in one transaction would look like a paused client.
            slow = time.thread_time() - began > 1
            limit = max(len(jobs) // 2, 1) if slow else min(limit + 1, _BATCH)
            for job in jobs:
                if isinstance(job, _Task):
                    if not job.future.done():
                        self._answer([(job.future, self._run_task(job))])
                    if job.function == self._database.close:
                        return

    def _run_calls(self, calls: Sequence[QueuedCall]) -> Answers:
        try:
            return self._commit(partial(self._transact, calls))
        except Exception as error:
            return [(call.future, self._public(error)) for call in calls]

    def _run_task(self, task: _Task) -> object:
        try:
            return task.function()
        except Exception as error:
            return self._public(error)

    def _answer(self, answers: Answers) -> None:
        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(_settle, answers)

    def _commit[T](self, body: Callable[[bool], SeenDraft[T]]) -> T:
        """Return the value of a transaction that has committed, or raise the cause of the doubt."""

        def durable(again: bool) -> SeenDraft[T]:
            if self._closed:
                raise Unknown("it is closed")
            draft = body(again)
            # A commit that was compared with others is visible before it is durable.
            if (self._compares or not self._identity) and self._marks.has_news(draft.value[1]):
                return Draft(draft.value, [*draft.statements, self._sql("flush")])
            return draft if draft.statements else Draft(draft.value, [self._sql("confirm")])

        outcome = commit(self._database, durable, PATIENCE)
        if isinstance(outcome, Committed):
            value, seen = outcome.value
            self._marks.remember(seen)
            return value
        if isinstance(outcome, MaybeCommitted):
            self._marks.rename()
        raise outcome.cause

    def _public(self, error: Exception) -> Exception:
        if isinstance(error, ServiceError):
            return error
        text = f"{self._declaration.name}: {error if isinstance(error, Failure) else repr(error)}"
        return BrokenPlace(text) if isinstance(error, Unusable) else Unknown(text)

    def _sql(self, kind: str, table: str = "", *values: str | list[str]) -> Statement:
        return statement(self._database, kind, table or self._own, *values)

    def _start(self, *, searching: bool, afresh: bool) -> SeenDraft[tuple[Identity, bool]]:
        """Return the identity, and whether the indexes are behind. Only a change holds up calls."""
        run = self._database.run
        sql = self._sql
        declaration = self._declaration
        run([sql("setup")])
        try:
            _, exists = run([sql("alone"), sql("exists", "", self._own)])
        except Conflict as error:
            raise _Occupied(str(error)) from None
        stored = self._stored_identity() if exists else None
        if self._identity:  # a running node must not migrate
            self._admit(stored)
        identity, _ = admit(declaration, stored, self.instance)
        before = msgspec.json.decode(stored, type=Identity) if stored else None
        seen = self._marks.check(run([self._marks.query()])[0]) if exists else {}
        identity = self._with_mapping(before, identity)
        if not identity.is_mapped:  # otherwise the application's migrations create the tables
            module = declaration.module
            requests = [owned_table_name(module.PROTOCOL, one, "requests") for one in module.ROLES]
            markers.mark(self._database, self._own, requests, is_rebound=self._is_rebound)
        identity = self._with_overlaps(identity)
        is_damaged = before is not None and self._has_damaged_indexes(before)
        afresh |= is_damaged or (
            before is not None and has_migration(declaration, before, identity)
        )
        identity = field_orders.with_all_orders(declaration, identity)
        identity = self._upkeep.with_own(identity, searching=searching, afresh=afresh)
        identity = with_format(declaration, before, identity)
        self._name_tables(identity)
        try:
            if identity != before or afresh:
                self._change_tables(before, identity, afresh=afresh)
            self._check_tables(identity)
            self._upkeep.look_for_leftovers(identity)
            return Draft(((identity, self._upkeep.are_behind()), seen))
        finally:
            if before is not None:  # the transaction may yet fail
                self._name_tables(before)

    def _with_mapping(self, before: Identity | None, after: Identity) -> Identity:
        """Return the identity `after`, with this connection's mapped variables."""
        check_unmapped(after)
        return after

    def _has_damaged_indexes(self, identity: Identity) -> bool:
        """Whether a table of the stored indexes is missing, or they were built for other rows."""
        self._name_tables(identity)
        if self._missing_tables(identity):
            reason = "one of their tables is missing"
        elif self._upkeep.are_foreign():
            reason = "tables were restored or copied, or their triggers have changed"
        else:
            return False
        name = self._declaration.name
        self._logger.warning("indexes must be built again", service=name, reason=reason)
        return True

    def _missing_tables(self, identity: Identity) -> list[str]:
        """Return the missing tables among those that can be made again from the variables."""
        if not identity.is_indexed:
            return []
        indexes = self._upkeep.layout.table
        names = [indexes] if self._takes_turns else [indexes, self._commits]
        found = self._database.run([self._sql("exists", "", name) for name in names])
        return [name for name, exists in zip(names, found, strict=True) if not exists]

    def _change_tables(self, before: Identity | None, after: Identity, *, afresh: bool) -> None:
        """Lock the service, and take its tables from one identity to the next."""
        run = self._database.run
        sql = self._sql
        declaration = self._declaration
        names = table_names(declaration, prefixed=after.is_prefixed, mapped=after.mapped_variables)
        added = names.basic
        if before is not None:
            run([sql("changing"), sql("exclusive")])
            had = (*before.variables, *before.removed)
            added = [table for variable, table in names.variables.items() if variable not in had]
            if added:
                free_names(self._database, self._views, declaration, added)
        create = self._database.sql["create"].format
        run([(create(name, digest(name)[:32]), ()) for name in self._to_create(added, after)])
        missing = self._missing_tables(after)
        if names.indexes in missing:
            self._upkeep.create_table()
        if names.commits in missing:
            create = self._database.sql["create_commits"].format
            run([(create(self._commits, digest(self._commits)[:32]), ())])
            run([sql("store_plainly", self._commits)])  # compressing them would take longer
        self._upkeep.change(before, after, afresh=afresh)
        if before is not None and has_migration(declaration, before, after):
            migrate(self._database, declaration, before, after, self._statements, self._logger)
        run([sql("put", "", ["identity"], ["null"], [after.text])])
        if before is not None:
            field_orders.check_ids(self._database, declaration, before, after)

    def _to_create(self, added: list[str], identity: Identity) -> list[str]:
        """Return those of some new tables that nobody else creates."""
        return added

    def _check_tables(self, identity: Identity) -> None:
        """Run statements that change nothing, but fail if a table or a right is missing."""
        run = self._database.run
        sql = self._sql
        mapped = identity.mapped_variables
        names = table_names(self._declaration, prefixed=identity.is_prefixed, mapped=mapped).basic
        if identity.is_indexed:
            names.append(self._upkeep.layout.table)
            run([] if self._takes_turns else [sql("check_commits", self._commits)])
        run([s for name in names for s in (sql("put", name, [], [], []), sql("delete", name, []))])

    def _with_overlaps(self, identity: Identity) -> Identity:
        """Return an identity under which overlaps.py applies, if it can.

        The change is sound: it waits for all open transactions, and every later one follows it.
        """
        if self._takes_turns or identity.is_mapped:
            return identity
        timed = True if self._timed else identity.timed
        return msgspec.structs.replace(identity, indexes=identity.listed_indexes, timed=timed)

    def _stored_identity(self) -> str | None:
        [rows] = self._database.run([self._sql("rows", "", ["identity"])])
        return rows[0][1] if rows else ""

    def _change_identity(self, change: Callable[[Identity], Identity]) -> SeenDraft[None]:
        # Whoever changes the identity holds `alone` from before reading it.
        run = self._database.run
        sql = self._sql
        run([sql("setup"), sql("alone")])
        old = self._admit(self._stored_identity())
        if (new := change(old)) == old:
            return Draft((None, self._marks.seen))
        run([sql("changing"), sql("exclusive")])
        self._upkeep.change(old, new)
        self._upkeep.look_for_leftovers(new)
        return Draft((None, self._marks.seen), [sql("put", "", ["identity"], ["null"], [new.text])])

    def _admit(self, stored: str | None) -> Identity:
        """Return the stored identity, if this running node may still use it."""
        identity, is_new = admit(self._declaration, stored, self.instance)
        if is_new:
            if stored:
                check_still_admitted(self._declaration, parse_identity(self._own, stored))
            raise Unusable("its state has gone back to an earlier version; restart this node")
        self._follow(identity, stored or identity.text)
        return identity

    def _begin(
        self,
        reads: Iterator[Read],
        own: Sequence[str],
        way: Way,
        *,
        changes: bool,
        compared: bool = False,
        searches: bool = False,
    ) -> Begun:
        """Begin a transaction, which `changes` variables or not; check the identity and the marks.

        It is serializable unless it is `compared` with others (overlaps.py). It reads only the rows
        of the service's `own` table that it needs. Given more than two, PostgreSQL would watch
        their whole page, on which every writer's mark changes.
        """
        marks = self._marks
        sql = self._sql
        if marks.crowded and self._is_maintained():
            marks.postpone_pruning()
        exclusive = way is Way.ALONE or self._takes_turns or marks.crowded
        # Writers that overlap would conflict if each read the others' marks in its transaction.
        all_inside = not changes or marks.crowded or (exclusive and not marks.own_suffices)
        all_before = not all_inside and not marks.own_suffices
        first = [sql("setup"), marks.query(), sql("commit")] if all_before else []
        first.append(self._opening(compared=compared))
        in_turn = way is Way.IN_TURN and not exclusive
        has_turn = sql("has_turn", self._commits) if in_turn else None
        first += [sql("turn", self._commits), has_turn] if has_turn else []
        if way in _WORK_LOCKS and compared:
            first.append(sql(_WORK_LOCKS[way], self._commits))
        first += [sql("exclusive" if exclusive else "shared"), *self._table_locks()]
        since = sql("since", self._commits) if compared and not exclusive else None
        work = self._upkeep.layout.search_query() if searches else None
        first += filter(None, (since, work))  # `since` must precede all other reads
        first += [marks.query()] if all_inside else []
        first += [sql("rows", "", ["identity", marks.row, *own])]
        transaction = self._transaction()
        began = time.monotonic()
        results = transaction.read(reads, first)
        if has_turn and results[first.index(has_turn)] != [("t",)]:
            self._turns.missed()
        rows = {name: value for name, value, _ in results[-1]}
        if (stored := rows.get("identity")) != self._identity:
            rules = self._compares, self._overlaps_timed
            self._admit(stored)
            if rules != (self._compares, self._overlaps_timed):
                raise Conflict("its format has changed")
        if all_before:
            marks.check(results[1])
        found = marks.check(results[-2]) if all_inside else None
        marks.check_own(rows.get(marks.row))
        return Begun(
            transaction,
            rows,
            int(results[-1][0][2]),
            exclusive,
            found,
            None if since is None else results[first.index(since)][0][0],
            None if work is None else results[first.index(work)],
            Footprint(),
            time.monotonic() - began,
        )

    def _opening(self, *, compared: bool) -> Statement:
        return self._sql("setup" if compared else "begin")

    def _transaction(self) -> Transaction:
        return Transaction(self._database)

    def _code(self, rows: Transaction, entries: IndexRows) -> tuple[Role, Searcher]:
        """Return the code on the rows of a transaction, and what answers its searches."""
        code = Loader(self._declaration, self._tables, rows).code
        return code, self._upkeep.searcher(entries, code)

    def _transact(self, calls: Sequence[QueuedCall], again: bool) -> SeenDraft[Answers]:
        calls = [call for call in calls if not call.future.done()]
        if not calls:
            raise Unknown("all calls were cancelled")
        by_operation = defaultdict[str, list[Values]](list)
        for call in calls:
            by_operation[call.operation].append(call.arguments)
        reads = self._usual_reads(calls)
        operations = self._declaration.operations
        timed = not self._timed.isdisjoint(by_operation)
        own = ["clock"] if timed else []
        own += ["records"] if self._keeps_outputs else []
        changing = {name for name in by_operation if operations[name].changes}
        may_change = bool(changing)
        way = self._way(changing, again=again, timed=timed)
        if self._slow.need_lock(by_operation.keys(), again=again):
            way = Way.ALONE
        searches = self._upkeep.are_listed and not self._searching.isdisjoint(by_operation)
        self._asked = time.monotonic()
        begun = self._begin(
            reads, own, way, changes=may_change, compared=self._compares, searches=searches
        )
        for name, several in by_operation.items():
            begun.rows.see([*operations[name].parameters.values()], several)
        before = int(begun.own.get("clock", 0))
        reserves = may_change and way is Way.FREELY and begun.since is not None
        effects = self._effects(begun, calls, reserves=reserves)
        now = effects.now
        changes: Changes = defaultdict(dict, effects.changes)
        entries, counters, footprint = self._index_changes(effects, begun.footprint)
        if begun.since is not None and self._overlaps_timed and footprint.replaced:
            entries.insert(0, self._upkeep.layout.sql("vacate", [*footprint.replaced]))
        compare = self._comparison(begun, footprint, changes, timed=timed)
        notify = self._notification(begun) if changes else []
        seen = self._mark(begun, changes)
        # Many transactions change the counters and the clock, so these follow the lock for commits.
        last = [*counters, *notify]
        if timed and now > before and begun.since is not None:
            last.append(self._sql("raise_clock", "", str(now)))
        elif timed and now > before:
            changes[self._own]["clock"] = "null", str(now)
        if self._keeps_outputs:
            last += self._keep(begun, effects, changes, timed=timed)
            if effects.records and self._skips_commit_lock(begun):
                store = records.store_after_last(self._database, self._outputs, effects.records)
                compare.insert(0, store)
        stores = list(self._statements(changes))
        # `now` may come from a commit that has no mark, and is not durable yet.
        if begun.since is not None and not self._skips_commit_lock(begun):
            must_flush = bool(stores or last) or timed
            last += self._sql("unlock"), self._sql("flush" if must_flush else "confirm")
        elif not stores and timed and self._overlaps_timed:
            last.append(self._sql("flush"))
        elif not stores and (entries or compare):  # those need not write to the log
            last.append(self._sql("confirm"))
        answers = [(call.future, one) for call, one in zip(calls, effects.results, strict=True)]
        return Draft((answers, seen), [*stores, *entries, *compare, *last])

    def _effects(self, begun: Begun, calls: Sequence[QueuedCall], *, reserves: bool) -> Effects:
        if obstacle := self._clock_obstacle(begun, calls):
            raise Failure(f"the call has not run, since {obstacle}")
        failed = dict[int, Exception]()
        while (effects := self._run(begun, calls, begun.now, failed, reserves=reserves)) is None:
            pass
        return effects

    def _clock_obstacle(self, begun: Begun, calls: Sequence[QueuedCall] = ()) -> str | None:
        if self._compare_clock is None:
            return None
        is_read = not self._timed.isdisjoint(call.operation for call in calls)
        is_file = self._takes_turns
        reading = ClockReading(self._asked, begun.now * NANOSECONDS, is_read, is_local=is_file)
        return self._compare_clock(reading)

    def _usual_reads(self, calls: Sequence[QueuedCall]) -> Iterator[Read]:
        for call in calls:
            parts = ArgumentParts(call.arguments)
            for table, positions, along, ends in self._habits.get(call.operation, ()):
                try:
                    yield Read(table, parts.keys(positions), along, ends)
                except IndexError:  # an option or a union has fewer fields this time
                    continue

    def _notification(self, begun: Begun) -> list[Statement]:
        """Return the statement that wakes idle nodes, if this connection's changes have paused."""
        last_change = self._marks.seen.get(self._marks.row, 0)
        has_paused = begun.clock - last_change >= watching.PAUSE * 1_000_000
        return [self._sql("notify")] if has_paused and "notify" in self._database.sql else []

    def _foresee(self, answer: LastAnswer) -> float:
        """Return for how many seconds a call would get the same answer if nobody wrote."""
        if self._marks.crowded:  # a real call must prune them
            return 0.0
        upkeep = self._upkeep
        try:
            begun = self._begin(
                iter(()), ["clock"], Way.FREELY, changes=False, compared=self._compares
            )
            code = Loader(self._declaration, self._tables, begun.rows).code
            entries = IndexRows(upkeep.layout, begun.rows, None, begun.footprint, reserves=False)
            upkeep.searcher(entries, code)

            def is_same(now: int) -> bool:
                ran = self._declaration.run(code, answer.operation, answer.arguments, now=now)
                return bool(ran.result == answer.result)

            now = begun.now if answer.operation in self._timed else None
            return watching.unchanged_for(is_same, now)
        finally:
            self._database.rollback()

    def _comparison(
        self, begun: Begun, footprint: Footprint, changes: Changes, *, timed: bool
    ) -> list[Statement]:
        if begun.since is None:
            return []
        footprint.add_variables(begun.rows, changes)
        return overlaps.comparison(
            self._database,
            self._commits,
            begun.since,
            footprint,
            timed=timed,
            announced=self._overlaps_timed,
        )

    def _skips_commit_lock(self, begun: Begun) -> bool:
        """Whether a transaction, whose footprint is complete, is compared without that lock."""
        takes_lock = overlaps.takes_lock(begun.footprint, announced=self._overlaps_timed)
        return begun.since is not None and not takes_lock

    def _way(self, changing: set[str], *, again: bool, timed: bool) -> Way:
        if timed and not self._overlaps_timed:
            return Way.ALONE
        if self._compares:
            return self._turns.next(again=again, changing=changing)
        return Way.ALONE if again else Way.FREELY

    def _index_changes(self, effects: Effects, footprint: Footprint) -> IndexChanges:
        own = effects.entries
        entries, counters = own.statements() if own else ([], [])
        if work := self._upkeep.work_for(effects.written, self._stored, also_own=own is None):
            entries.append(self._upkeep.layout.sql("replace", *columns(work)))
            footprint.writes.update(row[0] for row in work)
        return IndexChanges(entries, counters, footprint)

    def _mark(self, begun: Begun, changes: Changes) -> Seen:
        """Add marks to the changes of the variables; return what is seen after the commit."""
        marks = self._marks
        has_changed = bool(changes)
        if begun.exclusive and begun.marks is not None:
            changes[self._own].update(marks.prune(begun.marks))
        if has_changed:
            seen, row = marks.advance(begun.clock)
            changes[self._own].update(row)
            return seen
        if begun.marks is None:
            return marks.check(self._database.run([marks.query()])[0])
        return begun.marks

    def _keep(
        self, begun: Begun, effects: Effects, changes: Changes, *, timed: bool
    ) -> list[Statement]:
        """Add outputs and records to the changes; return other statements that store them."""
        for number, row in enumerate(effects.outputs):
            changes[self._outputs][f"{begun.clock:019} {number:09} {uuid4().hex}"] = row
        count = int(begun.own.get("records", 0))
        if self._compares:
            moment = begun.clock if timed else None
            store = records.store_at(self._database, self._outputs, effects.records, moment)
            return [store] if effects.records and not self._skips_commit_lock(begun) else []
        if not self._takes_turns:
            reads, writes = records.touched(self._database, begun.rows, effects.changes)
            footprint = records.Footprint(count, begun.clock, effects.records, reads, writes)
            return [records.store(self._database, self._outputs, footprint)]
        if effects.records:
            changes[self._outputs].update(records.numbered_rows(effects.records, count))
            changes[self._own]["records"] = "null", str(count + len(effects.records))
        return []

    def _statements(self, changes: Changes) -> Iterator[Statement]:
        """Yield the statements that store changes, in an order that makes deadlocks rare."""
        for table, rows in sorted(changes.items()):
            if gone := sorted(at for at, row in rows.items() if row is None):
                yield self._sql("delete", table, gone)
            if kept := sorted((at, *row) for at, row in rows.items() if row is not None):
                yield self._sql("put", table, *map(list, zip(*kept, strict=True)))

    def _run(
        self,
        begun: Begun,
        calls: Sequence[QueuedCall],
        now: int,
        failed: dict[int, Exception],
        *,
        reserves: bool,
    ) -> Effects | None:
        """Run the calls that have not `failed`. If another one does, all must start again."""
        declaration = self._declaration
        plain = self._plain
        habits = dict[str, set[Read]]()
        rows = begun.rows
        upkeep = self._upkeep
        entries = IndexRows(upkeep.layout, rows, begun.work, begun.footprint, reserves=reserves)
        code, searcher = self._code(rows, entries)
        effects = Effects([], defaultdict(dict), [], [], [], now)
        left = Counter(call.operation for call in calls)
        seconds = defaultdict[str, float](float)
        for number, (_, name, arguments) in enumerate(calls):
            if number in failed:
                effects.results.append(failed[number])
                continue
            entries.page = left[name]
            left[name] -= 1
            searches = entries.searches
            began = time.monotonic()
            try:
                ran = self._operate(code, searcher, rows, calls[number], now)
                for write in ran.writes:
                    if table := self._stored.get(write.variable):
                        row = None if write.initial else table.encode(write.keys, write.value)
                        effects.changes[table.name][table.id(write.keys)] = row
                        effects.written.append((write.variable, write.keys))
                if self._keeps_outputs:
                    for output in ran.outputs:
                        row = dumps(plain.name(output)), dumps(plain.encode_fields(output))
                        effects.outputs.append(row)
                    if record := declaration.record(name, arguments, now, ran):
                        effects.records.append(record)
            except Behind as error:
                rows.habits(arguments)
                self._searching.add(name)
                failed[number] = error
                return None
            except Failure:
                raise
            except Exception as error:
                rows.habits(arguments)
                failed[number] = Unknown(f"{declaration.name}.{name} has raised {error!r:.200}")
                return None
            effects.results.append(ran.result)
            seconds[name] += time.monotonic() - began
            habits.setdefault(name, set()).update(rows.habits(arguments))
            if entries.searches > searches:
                self._searching.add(name)
        self._habits |= habits
        for name, taken in seconds.items():
            self._slow.ran(name, taken + begun.seconds)
        entries.learn()
        return effects if searcher.failed else effects._replace(entries=entries)

    def _operate(
        self, code: Role, searcher: Searcher, rows: Transaction, call: QueuedCall, now: int
    ) -> Ran:
        ran = self._declaration.run(code, call.operation, call.arguments, now=now, fresh=rows.fresh)
        searcher.finish(ran.writes)
        return ran

    def _state(self, again: bool) -> SeenDraft[State]:
        module, tables = self._declaration.module, self._tables
        reads = (Read(table, ()) for table in tables.values())
        begun = self._begin(reads, (), Way.ALONE if again else Way.FREELY, changes=False)
        writes = [
            module.Write(name, keys, value if name == table.variable else value is not None)
            for name, table in tables.items()
            for keys, value in begun.rows.known(table)
        ]
        kept, *recorded = self._database.run(
            [
                self._sql("scan", self._outputs, "", "~"),
                *records.queries(self._database, self._outputs),
            ]
        )
        outputs = None
        with suppress(KeyError, CodecError):  # another version's outputs need not fit this one
            outputs = [
                self._plain.decode_fields(module.OUTPUTS[loads(n)], loads(v)) for n, v in kept
            ]
        code = self._declaration.code(writes)
        return Draft((State(code, outputs, records.ordered(*recorded)), begun.marks or {}))


def _settle(answers: Answers) -> None:
    for future, outcome in answers:
        if future.done():
            continue
        if isinstance(outcome, Exception):
            future.set_exception(outcome)
        else:
            future.set_result(outcome)
