"""A service with mapped variables: a `DatabaseConnection` whose transactions include their rows.

So the identity, the clock, the marks, unknown outcomes and repetitions are those of any service in
a database. These things differ:

- In PostgreSQL, transactions are SERIALIZABLE. Comparing them ourselves (overlaps.py) would miss
  the application's. Those that read `now` lock the service, and so do some others (contention.py).
- A `Violation` ends a whole transaction, which has then had no effect. Its calls are run one by
  one, so that only the call which causes it is refused.
- A column chooses the spelling of a decimal or a time, so a register of spellings could not tell
  the code how a row will be read. All compared values get a canonical spelling instead.
- Other code writes without leaving a mark, so an idle node cannot skip its calls (watching.py).
- A migration may take a table or a column away, and bring it back. It may also drop a trigger, or
  add a policy. So when a statement cannot run, or the tables' fingerprint has changed, the mapping
  is checked again. Until it fits, the service is `OutOfOrder`, and the node runs on.

A service that offers operations to other code takes locks in place of SERIALIZABLE (locking/).
"""

import asyncio
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, contextmanager, nullcontext, suppress
from functools import cached_property, partial
from typing import Any, ClassVar, Final, cast

import msgspec

from accordant_runtime.calls import Values
from accordant_runtime.contract import Role
from accordant_runtime.services.connection import (
    Caller,
    CallRefused,
    OutOfOrder,
    ServiceError,
    State,
    Unknown,
)
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.engines.overlaps import Way
from accordant_runtime.services.identity import with_way_back
from accordant_runtime.services.indexing.index_rows import IndexRows
from accordant_runtime.services.indexing.indexes import Indexes, Searcher
from accordant_runtime.services.lazy_variables import Loader
from accordant_runtime.services.mapping import first_start, null_keys, own_models, tenants, upgrades
from accordant_runtime.services.mapping.changes import RowChanges
from accordant_runtime.services.mapping.contention import Contention
from accordant_runtime.services.mapping.declared import (
    Tables,
    is_waived,
    migrated_tables,
    note_triggers,
)
from accordant_runtime.services.mapping.dialect import Dialect, reason_of
from accordant_runtime.services.mapping.fitting import (
    Neighbour,
    apply_usage,
    check_forms,
    check_writes,
    fit,
)
from accordant_runtime.services.mapping.layout import Variable
from accordant_runtime.services.mapping.library import Library
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.services.mapping.notices import log_notices
from accordant_runtime.services.mapping.searching.search_queries import Translator, translator
from accordant_runtime.services.mapping.searching.searches import MappedSearcher
from accordant_runtime.services.mapping.transaction import MappedTransaction
from accordant_runtime.services.mapping.triggers.checking import Guards
from accordant_runtime.services.mapping.triggers.policy import SIGNATURE
from accordant_runtime.services.mapping.usage import Usage, usage_of
from accordant_runtime.services.mapping.whole_state import read_variables
from accordant_runtime.services.spellings.compared import Compared
from accordant_runtime.services.sql.database import (
    Answers,
    Begun,
    DatabaseConnection,
    Effects,
    QueuedCall,
    SeenDraft,
)
from accordant_runtime.services.sql.migration import has_migration
from accordant_runtime.services.sql.outcomes import Draft
from accordant_runtime.services.sql.tables import Table, table_name, tables_of
from accordant_runtime.services.sql.transaction import (
    Changes,
    Conflict,
    Database,
    Failure,
    Locked,
    Result,
    Statement,
    Transaction,
    Violation,
)
from accordant_runtime.services.sql_views.view_dialects import Dialect as Views
from accordant_runtime.services.stored_identity import MAPPED_FORMAT, Identity
from accordant_runtime.types import TupleShape

LOCK_PATIENCE = 3.0
"""For so many seconds a call is tried again while the application has locked one of its rows."""

FULL_STOP = 5.0
"""A version that was locked out can return once the other has not written for so many seconds."""

_RECHECK: Final = 1.0
_FIRST_PAUSE: Final = 0.02
_LONGEST_PAUSE: Final = 0.5
_IMPATIENCE: Final = 1.0
"""For so many seconds after a wait for a row was in vain, no transaction waits for one. Otherwise
the thread would wait again for each call that wants the row."""


class _RowLocked(Unknown):
    """A call has not run, and can be tried again."""


class Outdated(Failure):
    """A statement does not fit the database any more. Its transaction has had no effect."""


class _Refusal(ServiceError):
    """The mapping does not fit the database."""


def call_refused(operation: str, cause: Failure) -> CallRefused:
    """Return the error for a call. Only our own triggers are known not to quote values."""
    detail = getattr(cause, "detail", "")
    reason = detail.removeprefix(SIGNATURE) if detail.startswith(SIGNATURE) else cause
    refusal = CallRefused(f"{operation} was refused, and has changed nothing: {reason}")
    refusal.detail = detail
    return refusal


class MappedConnection:
    """A `Connection`, once it is `opened`. It offers no register of spellings, and no hints."""

    instance: str | None

    def __init__(self, inner: MappedTransactions, url: str) -> None:
        self.instance = inner.instance
        self._inner = inner
        self._url = url
        self.is_migrated = bool(migrated_tables(inner._mapping))
        self._retrying = asyncio.Lock()
        self._rechecking: asyncio.Task[None] | None = None

    async def compare_clock(self) -> None:
        """Have the caller compare the database's clock with its own."""
        await self._inner.compare_clock()

    @property
    def seen(self) -> str:
        """A mark of the latest state that this connection has seen."""
        return self._inner.seen

    @property
    def problem(self) -> str | None:
        """Why it is `OutOfOrder`, if it is; from any thread."""
        return self._inner.problem

    @property
    def own_database(self) -> str | None:
        """The URL for other tables of the node's; None if those there are another tenant's."""
        return None if self._inner.is_other_tenant else self._url

    async def opened(self, views: Views) -> MappedConnection:
        """Check the mapping, and create or check the other tables. Raises `ServiceError`."""
        await self._inner.opened(views)
        self.instance = self._inner.instance
        self._inner.log_notices()
        return self

    async def call(self, operation: str, arguments: Values) -> object:
        """Run an operation at most once. While one of its rows is locked, other calls go on."""
        arguments = self._inner.respelled(operation, arguments)
        deadline = time.monotonic() + LOCK_PATIENCE
        pause = _FIRST_PAUSE
        turn: AbstractAsyncContextManager[object] = nullcontext()
        while True:
            try:
                async with turn:
                    return await self._inner.call(operation, arguments)
            except OutOfOrder:
                if self._rechecking is None or self._rechecking.done():
                    self._rechecking = asyncio.create_task(self._recheck())
                raise
            except _RowLocked:
                if time.monotonic() >= deadline:
                    raise
            turn = self._retrying  # so that other calls queue behind only one of those that wait
            await asyncio.sleep(pause)
            pause = min(2 * pause, _LONGEST_PAUSE)

    async def _recheck(self) -> None:
        """A node that says it is unhealthy may get no more calls."""
        while self.problem is not None:
            await asyncio.sleep(_RECHECK)
            with suppress(Unknown, ServiceError):  # the next call reports it
                await self._inner.recheck()

    async def update_identity(self, change: Callable[[Identity], Identity]) -> None:
        """Replace the stored identity atomically; see `Connection`."""
        await self._inner.update_identity(change)

    async def state(self) -> State:
        """Read the whole state from one snapshot."""
        return await self._inner.state()

    async def close(self) -> None:
        """Make the open calls unknown, and disconnect."""
        if self._rechecking is not None:
            self._rechecking.cancel()
        await self._inner.close()


class MappedTransactions(DatabaseConnection):
    """`_entries` has a `Table` for each mapped variable, which only describes its entries."""

    _FORMAT: ClassVar[int] = MAPPED_FORMAT
    _fingerprint_query: Statement
    _fingerprint: Result

    def __init__(
        self,
        declaration: Declaration,
        tables: Tables,
        library: Library,
        database: Database,
        dialect: Dialect,
        caller: Caller,
        neighbours: Sequence[Neighbour] = (),
    ) -> None:
        self._compared = compared = Compared(declaration.module, [declaration.name])
        self._spellings = compared.spellings(compared.held_by(declaration.code()))
        operations = declaration.operations.items()
        self._shapes = {name: TupleShape((*one.parameters.values(),)) for name, one in operations}
        self._may_vary = {name: compared.detector(shape) for name, shape in self._shapes.items()}
        self.problem: str | None = None
        self.is_other_tenant = False
        self._is_new_tenant = False
        self._is_new_version = False
        self._is_fitted = False
        self._last_write: int | None = None  # of the newer version, while this one waits to return
        self._given = tables.variables
        self._dialect = dialect
        self._fit = partial(
            fit, declaration, self._given, library, dialect, self._spellings, neighbours
        )
        self._variables: dict[str, Variable] = {}
        self._entries: dict[str, Table] = {}
        self._translators: dict[int, Translator] = {}
        self._changes: RowChanges | None = None
        self._contention = Contention()
        self._mapping = tables
        self._waits_from = 0.0
        self._has_waited = False
        super().__init__(declaration, database, caller, self._unindexed(declaration))

    def _unindexed(self, declaration: Declaration) -> Collection[str]:
        """Return the variables that no index of ours may read."""
        return self._given

    def respelled(self, operation: str, arguments: Values) -> Values:
        """Return equal arguments in the spellings that the service compares."""
        if self._may_vary[operation](arguments):
            shape = self._shapes[operation]
            arguments = self._compared.canonical(shape, arguments, self._spellings)
        return arguments

    @cached_property
    def _usage(self) -> Usage:
        """It is read once, since a deployment may replace the module's file."""
        return usage_of(self._declaration)

    def log_notices(self) -> None:
        """Warn of what may surprise the user of this mapping."""
        name = self._declaration.name
        log_notices(self._logger, name, self._variables, self._translators, self._usage)
        if self.is_other_tenant:
            self._logger.warning(
                "service's own tables are another tenant's",
                service=name,
                advice="this node takes no submitted requests there; give each tenant its own "
                "search path",
            )

    async def recheck(self) -> None:
        """Check the mapping again, unless it fits. Raises `Unknown` and `ServiceError`."""
        await self._ask(self._refit)

    def _refit(self) -> None:
        if not self._is_fitted:
            try:
                self._open_state()
            except _Refusal as error:
                self.problem = str(error)
                raise OutOfOrder(self.problem) from None
        self.problem = None

    @contextmanager
    def _refusing(self) -> Iterator[None]:
        try:
            yield
        except Misfit as error:
            self._is_fitted = False
            raise _Refusal(f"{self._declaration.name}: {error}") from None
        except Failure as error:
            if error.is_about_statement:  # a migration has come between two of the checks
                raise _Refusal(f"{self._declaration.name}: {reason_of(error)}") from None
            raise

    def _with_mapping(self, before: Identity | None, after: Identity) -> Identity:
        declaration = self._declaration
        with self._refusing():
            if not self._is_fitted:
                self._prepare()
            mapped = tuple(sorted({*after.mapped_variables, *self._given}))
            after = msgspec.structs.replace(after, format=self._FORMAT, mapped=mapped)
            if before is not None:
                self._check_history(before, after)
                after = self._with_versions(before, after)
            self.is_other_tenant = tenants.is_other_tenant(after, self._variables, self._dialect)
        self._is_new_version = before is None or before.versions != after.versions
        if self.is_other_tenant:
            audits = not is_waived(self._mapping, "audit")
            self._is_new_tenant = first_start.start_tenant(
                declaration, self._database, self._variables, audits=audits
            )
            return after
        return tenants.with_tables(after, self._variables, self._dialect)

    def _with_versions(self, before: Identity, after: Identity) -> Identity:
        declaration = self._declaration
        if reason := upgrades.obstacle(declaration, self._variables, before, after):
            self._logger.warning(
                "nodes of the previous version are locked out",
                service=declaration.name,
                reason=reason,
            )
            newest = after.versions[-1]
            after = msgspec.structs.replace(after, admitted={newest: after.admitted[newest]})
        elif before.versions == after.versions and after.admitted.keys() - before.admitted.keys():
            self._await_full_stop()
            self._logger.warning(
                "nodes of the newer version are locked out", service=declaration.name
            )
        return with_way_back(declaration, before, after)

    def _await_full_stop(self) -> None:
        """Keep a node that is merely restarted during an upgrade from undoing that."""
        marks, [(*_, clock)] = self._database.run(
            [self._marks.query(), self._sql("rows", "", ["identity"])]
        )
        last_write = max((int(mark) for _, mark in marks), default=0)
        if self._last_write not in (None, last_write):
            raise Misfit(
                "nodes of the newer version are still writing, and the two cannot share its "
                "tables; to roll back, stop them all first"
            )
        self._last_write = last_write
        if int(clock) - last_write < FULL_STOP * 1_000_000:
            raise Conflict("nodes of the newer version have just written")

    def _stored_identity(self) -> str | None:
        """A migration creates the service's own table empty, and a flush empties it."""
        return super()._stored_identity() or None

    def _to_create(self, added: list[str], identity: Identity) -> list[str]:
        """A table that we created could stand in for a lost one, and no dump would have it."""
        declaration, mapping = self._declaration, self._mapping
        missing = self._lacking(added)
        migrated = migrated_tables(mapping)
        if migrated:
            self._refuse_lacking(missing)
        elif added and not is_waived(mapping, "models"):
            raise ServiceError(
                f"{declaration.name}: its own tables must be part of your schema. Beside your "
                f'models, call `tables.add_models(MODULE, "{declaration.name}", APP_LABEL or '
                "METADATA)`, and migrate. If the service has run here before, restore its tables"
            )
        existing = [name for name in added if name not in missing]
        own_models.check_ids(self._database, declaration, identity, existing)
        if self._own in added and not is_waived(mapping, "audit"):
            if self._own in existing:  # the triggers have let open transactions write
                self._database.run([self._sql("exclusive")])
            first_start.check_audited(declaration, self._database, self._variables, existing)
        return missing

    def _check_tables(self, identity: Identity) -> None:
        self._refuse_lacking(
            self._lacking([one.name for one in tables_of(self._declaration, identity).values()])
        )
        super()._check_tables(identity)
        with self._refusing():
            self._check_triggers()

    def _check_triggers(self) -> None:
        """Even if we create them, we replace no lost one: rows may have changed meanwhile."""
        mapping, tables = self._mapping, {one.table for one in self._variables.values()}
        guards = Guards(self._declaration, self._given, self._dialect)
        are_needed = not is_waived(mapping, "guard")
        is_new = self._is_new_version or self._is_new_tenant
        if are_needed and is_new and is_waived(mapping, "models"):
            guards.create(tables)
            [self._fingerprint] = self._database.run([self._fingerprint_query])
        guards.check(tables, are_needed=are_needed)
        if guards.own:
            note_triggers(self._declaration, mapping)

    def _lacking(self, tables: Sequence[str]) -> list[str]:
        found = self._database.run([self._sql("exists", "", name) for name in tables])
        return [name for name, exists in zip(tables, found, strict=True) if not exists]

    def _refuse_lacking(self, tables: Sequence[str]) -> None:
        if tables:
            raise ServiceError(
                f"{self._declaration.name}: the database has no table {tables[0]}. If it was "
                "dropped, restore it with its rows; otherwise make and run your migrations. "
                "They see these tables only if `add_models` is in the module that has your models"
            )

    def _prepare(self) -> None:
        declaration = self._declaration
        self._database.run([self._sql("give_way")])  # the checks lock one table after another
        variables = self._fit()
        reached = {table for variable in variables.values() for table in variable.table.reached}
        self._fingerprint_query = self._dialect.fingerprint(reached)
        [self._fingerprint] = self._database.run([self._fingerprint_query])
        sets = getattr(declaration.code(), "_sets", None)
        apply_usage(variables, self._given, self._usage, sets.initial if sets else {})
        check_writes(variables)
        self._translators = {}
        indexes = Indexes(declaration)
        for index in (*indexes, *indexes.sums):
            if (found := translator(declaration, index, variables)) is not None:
                self._translators[index.number] = found
        for table in dict.fromkeys(variable.table for variable in variables.values()):
            searched = (column for one in self._translators.values() for column in one.columns)
            check_forms(table, [column for column in searched if column in table.positions])
        for name in sorted({scan.variable for scan in self._usage.scans} & variables.keys()):
            null_keys.check_searched(variables[name])
        self._entries = {name: Table(declaration, name, None) for name in variables}
        self._variables = variables
        self._is_fitted = True

    def _check_history(self, before: Identity, after: Identity) -> None:
        """A variable stays where it was first stored, or its rows would seem to be gone."""
        declaration = self._declaration
        again = (
            "To start again without the state in the service's own tables, drop all tables whose "
            f"names begin with {table_name(declaration)}"
        )
        if not before.is_mapped:
            raise Misfit(f"it has run in this database without `Tables`. {again}")
        for name in sorted({*before.variables, *before.removed} & declaration.variables.keys()):
            if name in before.mapped_variables and name not in self._given:
                raise Misfit(f"its nodes have mapped `{name}`; add it to `Tables` again. {again}")
            if name in self._given and name not in before.mapped_variables:
                raise Misfit(
                    f"`{name}` has a table of its own, since `Tables` lacked it at the first "
                    f"start. To keep that state, take it out of `Tables` again. {again}"
                )
        if has_migration(declaration, before, after):
            raise Misfit(
                "its `on upgrade` cannot run on the application's tables; take that out of the "
                "spec, and change those tables with the application's migrations"
            )
        if not is_waived(self._mapping, "audit"):
            added = self._variables.keys() - before.mapped_variables
            first_start.check_added(declaration, (self._variables[name] for name in sorted(added)))

    def _admit(self, stored: str | None) -> Identity:
        """Locks and SERIALIZABLE do not protect against each other."""
        identity = super()._admit(stored)
        if identity.format != self._FORMAT:
            self._identity = "refused"  # so that the next transaction asks again
            raise ServiceError(
                f"{self._declaration.name}: its state is now used by a module that offers other "
                "operations; start this process again with that module"
            )
        return identity

    def _table_locks(self) -> list[Statement]:
        names = ", ".join(dict.fromkeys(one.table.stored.sql for one in self._variables.values()))
        locks = [*super()._table_locks(), self._sql("give_way"), self._sql("keep", names)]
        return [*locks, self._fingerprint_query]

    def _transaction(self) -> Transaction:
        return MappedTransaction(self._database, self._variables)

    def _code(self, rows: Transaction, entries: IndexRows) -> tuple[Role, Searcher]:
        assert isinstance(rows, MappedTransaction)
        for query, found in rows.opening:
            if query is self._fingerprint_query:
                self._check_fingerprint(found)
        tables = self._tables | self._entries

        def stored() -> Role:
            return Loader(self._declaration, tables, rows).code

        code = stored()
        upkeep = self._upkeep
        own = upkeep.searcher(entries, code)
        self._changes = RowChanges(self._variables, rows)
        searcher = MappedSearcher(
            code, own, upkeep.indexes, self._translators, tables, rows, self._changes, stored
        )
        return code, cast(Searcher, searcher)

    def _way(self, changing: set[str], *, again: bool, timed: bool) -> Way:
        return Way.ALONE if timed or self._contention.locks(again=again) else Way.FREELY

    def _run(
        self,
        begun: Begun,
        calls: Sequence[QueuedCall],
        now: int,
        failed: dict[int, Exception],
        *,
        reserves: bool,
    ) -> Effects | None:
        """List the mapped entries among the changes, for the marks and the order of a trace."""
        effects = super()._run(begun, calls, now, failed, reserves=reserves)
        if effects is not None and self._changes is not None:
            for name, keys in self._changes.written:
                table = self._entries[name]
                effects.changes[table.name][table.id(keys)] = "", ""
        return effects

    def _statements(self, changes: Changes) -> Iterator[Statement]:
        listed = {table.name for table in self._entries.values()}
        return super()._statements({n: rows for n, rows in changes.items() if n not in listed})

    def _transact(self, calls: Sequence[QueuedCall], again: bool) -> SeenDraft[Answers]:
        try:
            draft = super()._transact(calls, again)
            assert self._changes is not None
            steps = self._changes.plan()
        except Misfit as error:  # the start cannot try every statement
            raise Violation(str(error)) from None
        except Failure as error:
            if error.is_about_data:  # its message may quote the value
                raise Violation("the database cannot read a value or a row", str(error)) from None
            if error.is_about_statement:
                self._is_fitted = False
                raise Outdated(reason_of(error)) from None
            raise
        self._changes = None  # which would keep all rows that were read
        if not steps:
            return draft
        self._has_waited = time.monotonic() >= self._waits_from
        self._before_writes()
        writes = self._dialect.store(steps, waits=self._has_waited)
        return Draft(draft.value, [*writes, *draft.statements])

    def _before_writes(self) -> None:
        """A node cannot run the library's code, so it leaves related rows to the database."""

    def _check_fingerprint(self, found: Result) -> None:
        """Raise `Outdated` if a migration has changed the tables since they were fitted."""
        if found != self._fingerprint:
            self._is_fitted = False
            raise Outdated("the definition of a mapped table keeps changing")

    def _note_lock(self, error: Violation) -> None:
        """Only a real wait counts, so the brief locks of other nodes never prolong impatience."""
        if isinstance(error, Locked) and self._has_waited:
            self._waits_from = time.monotonic() + _IMPATIENCE

    def _fitting(self, body: Callable[[bool], SeenDraft[Answers]]) -> Answers:
        """Commit a transaction, with the mapping checked again if a statement is outdated."""
        for _ in range(2):
            self._refit()
            try:
                return self._commit(body)
            except Outdated as error:
                reason = f"{self._declaration.name}: {error}"
        raise OutOfOrder(reason)

    def _public(self, error: Exception) -> Exception:
        return error if isinstance(error, OutOfOrder) else super()._public(error)

    def _run_calls(self, calls: Sequence[QueuedCall]) -> Answers:
        """A single call is tried again too, since a race can violate a unique index once."""
        try:
            return self._fitting(partial(self._transact, calls))
        except Violation as error:
            self._note_lock(error)
            for call in calls:
                self._answer(self._run_alone(call))
            return []
        except Exception as error:
            return [(call.future, self._public(error)) for call in calls]

    def _run_alone(self, call: QueuedCall) -> Answers:
        name = f"{self._declaration.name}.{call.operation}"
        outcome: Exception
        try:
            return self._fitting(lambda _: self._transact([call], again=True))
        except Locked as error:
            self._note_lock(error)
            outcome = _RowLocked(
                f"{name}: {error}. If that is the caller's own, as under Django's "
                "ATOMIC_REQUESTS, make the call outside it"
            )
        except Violation as error:
            outcome = call_refused(name, error)
        except Exception as error:
            outcome = self._public(error)
        return [(call.future, outcome)]

    def _state(self, again: bool) -> SeenDraft[State]:
        draft = super()._state(again)
        code: Any = draft.value[0].code
        for name, value in read_variables(self._declaration, self._variables).items():
            setattr(code, code.VARIABLES[name], value)
        return draft
