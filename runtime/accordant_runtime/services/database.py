"""A service in an SQL database: its generated code runs in serializable transactions.

A thread runs all calls that wait in one transaction, one after the other, and answers them after
the commit. Each of them was open during all of it, so they are linearizable if transactions are.

A transaction first locks the service's own table, which has its identity and clock. The lock is
shared, except for a migration, for a repetition after a conflict, which therefore ends, and for
operations that read `now`. These store the time that they have used even if they write nothing
else, so `now` never decreases in the order of the transactions. And since no other transaction
overlaps theirs, they can be said to take effect at the moment when the clock was read.
Calls that are recorded for `check-trace` take the exclusive lock too, which puts their records in
the order of their effects.
"""

from __future__ import annotations

import asyncio
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from queue import SimpleQueue
from typing import Any, Final, NamedTuple, TypeAlias, TypeVar
from uuid import uuid4

from accordant_runtime.calls import Values
from accordant_runtime.codec import CodecError
from accordant_runtime.contract import clock_drift
from accordant_runtime.plain_json import PlainCodec
from accordant_runtime.services.connection import Caller, ServiceError, State, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import Identity, admit, stored_variables
from accordant_runtime.services.lazy import Loader
from accordant_runtime.services.outcomes import Committed, Draft, commit
from accordant_runtime.services.tables import Table, digest, dumps, loads, table_name
from accordant_runtime.services.transaction import (
    Database,
    Failure,
    Read,
    Statement,
    Transaction,
    Unusable,
    statement,
)

PATIENCE = 15.0
"""For so many seconds a database may be locked or silent."""

_BATCH: Final = 128

_Changes: TypeAlias = dict[str, dict[str, tuple[str, str] | None]]
"""By table and id, the key and value of a row; None deletes it."""

_Answers: TypeAlias = Sequence[tuple[asyncio.Future[Any], object]]
"""Futures, each with its result or exception."""


T = TypeVar("T")


class _Call(NamedTuple):
    """A call of an operation, which may share its transaction with others."""

    future: asyncio.Future[Any]
    operation: str
    arguments: Values


class _Task(NamedTuple):
    """A function that the thread runs between the transactions of calls."""

    future: asyncio.Future[Any]
    function: Callable[[], object]


class DatabaseConnection:
    """A `Connection`, once it is `opened`."""

    instance: str | None

    def __init__(self, declaration: Declaration, database: Database, caller: Caller) -> None:
        self.instance, self._keeps_outputs = caller.instance, caller.keep_outputs
        self._declaration, self._database = declaration, database
        self._plain = PlainCodec(declaration.module)
        self._stored = {
            v: Table(declaration, v, self._plain) for v in stored_variables(declaration)
        }
        self._tables = {
            v: self._stored.get(v) or self._stored["objects"] for v in declaration.variables
        }
        self._own, self._outputs = table_name(declaration), table_name(declaration, "_outputs")
        timed = clock_drift(declaration.module) is not None
        self._timed = {name for name, one in declaration.operations.items() if timed and one.clock}
        self._identity = ""
        # What each operation has read last time, with the positions of its arguments as keys.
        self._habits: dict[str, set[Read]] = {}
        self._queue: SimpleQueue[_Call | _Task] = SimpleQueue()
        self._open: set[asyncio.Future[Any]] = set()
        self._loop, self._closed = asyncio.get_running_loop(), False
        threading.Thread(target=self._serve, name=declaration.name, daemon=True).start()

    async def opened(self) -> DatabaseConnection:
        """Create, migrate or check the stored state. Raises `ServiceError`."""
        try:
            self._adopt(await self._ask(partial(self._commit, lambda _: self._start())))
        except BaseException as error:
            await self.close()
            raise ServiceError(str(error)) if isinstance(error, Unknown) else error from None
        return self

    async def call(self, operation: str, arguments: Values) -> object:
        """Run an operation at most once, and return its result."""
        return await self._submit(_Call(self._loop.create_future(), operation, arguments))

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
            _settle([(one, Unknown(f"{self._declaration.name} is closed")) for one in waiting])
            self._queue.put(_Task(done, self._database.close))
            await asyncio.wait([done], timeout=0 if waiting else 1)

    async def _ask(self, function: Callable[[], object]) -> Any:
        return await self._submit(_Task(self._loop.create_future(), function))

    async def _submit(self, job: _Call | _Task) -> Any:
        if self._closed:
            raise Unknown(f"{self._declaration.name} is closed")
        self._open.add(job.future)
        self._queue.put(job)
        try:
            return await job.future
        finally:
            self._open.discard(job.future)

    def _adopt(self, identity: Identity) -> None:
        self.instance, self._identity = identity.instance, identity.text

    # --- the thread ---

    def _serve(self) -> None:
        limit = _BATCH
        while True:
            jobs, began = [self._queue.get()], time.thread_time()
            while len(jobs) < limit and not self._queue.empty():
                jobs.append(self._queue.get())
            if calls := [job for job in jobs if isinstance(job, _Call)]:
                self._answer(self._run_calls(calls))
            # Many long scans in one transaction would look like a paused client.
            slow = time.thread_time() - began > 1
            limit = max(len(jobs) // 2, 1) if slow else min(limit + 1, _BATCH)
            for job in jobs:
                if isinstance(job, _Task):
                    if not job.future.done():
                        self._answer([(job.future, self._run_task(job))])
                    if job.function == self._database.close:
                        return

    def _run_calls(self, calls: Sequence[_Call]) -> _Answers:
        try:
            return self._commit(partial(self._transact, calls))
        except Exception as error:
            return [(call.future, self._public(error)) for call in calls]

    def _run_task(self, task: _Task) -> object:
        try:
            return task.function()
        except Exception as error:
            return self._public(error)

    def _answer(self, answers: _Answers) -> None:
        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(_settle, answers)

    def _commit(self, body: Callable[[bool], Draft[T]]) -> T:
        """Return the value of a transaction that has committed, or raise the cause of the doubt."""

        def unless_closed(again: bool) -> Draft[T]:
            if self._closed:
                raise Unknown("it is closed")
            return body(again)

        outcome = commit(self._database, unless_closed, PATIENCE)
        if isinstance(outcome, Committed):
            return outcome.value
        raise outcome.cause

    def _public(self, error: Exception) -> Exception:
        if isinstance(error, ServiceError):
            return error
        text = f"{self._declaration.name}: {error if isinstance(error, Failure) else repr(error)}"
        return ServiceError(text) if isinstance(error, Unusable) else Unknown(text)

    def _sql(self, kind: str, table: str = "", *values: str | list[str]) -> Statement:
        return statement(self._database, kind, table or self._own, *values)

    def _start(self) -> Draft[Identity]:
        run, sql = self._database.run, self._sql
        *_, exists = run([sql("setup"), sql("alone"), sql("exists", "", self._own)])
        rows = {name: value for name, value, _ in run([sql("own")])[0]} if exists else {}
        stored = rows.get("identity", "") if exists else None
        identity, is_new = admit(self._declaration, stored, self.instance)
        names = [self._own, self._outputs, *(table.name for table in self._stored.values())]
        if is_new:
            had = (*loads(stored)["variables"], *loads(stored)["removed"]) if stored else ()
            added = [table.name for name, table in self._stored.items() if name not in had]
            create = self._database.sql["create"].format
            run([sql("exclusive")] if exists else [])
            run([(create(name, digest(name)[:32]), ()) for name in (added if exists else names)])
            run([sql("put", "", ["identity"], ["null"], [identity.text])])
        # These change nothing, but fail if a table or a right is missing.
        run([s for name in names for s in (sql("put", name, [], [], []), sql("delete", name, []))])
        return Draft(identity)

    def _change_identity(self, change: Callable[[Identity], Identity]) -> Draft[None]:
        # A node that starts holds only `alone` between reading the identity and replacing it.
        *_, own = self._database.run([*map(self._sql, ("setup", "alone", "exclusive", "own"))])
        old = self._admit({name: value for name, value, _ in own}.get("identity"))
        if (new := change(old)) == old:
            return Draft(None)
        return Draft(None, [self._sql("put", "", ["identity"], ["null"], [new.text])])

    def _admit(self, stored: str | None) -> Identity:
        """Return the stored identity, if this running node may still use it."""
        identity, is_new = admit(self._declaration, stored, self.instance)
        if is_new:
            raise Unusable("its state has gone back to an earlier version; restart this node")
        self._identity = stored or identity.text
        return identity

    def _begin(self, reads: Iterator[Read], exclusive: bool) -> tuple[Transaction, int, int]:
        """Check the identity; return the stored clock in ms, and the database's in µs, too."""
        transaction, lock = Transaction(self._database), "exclusive" if exclusive else "shared"
        first = [self._sql("begin"), self._sql(lock), self._sql("own")]
        *_, own = transaction.read(reads, first)
        rows = {name: value for name, value, _ in own}
        if (stored := rows.get("identity")) != self._identity:
            self._admit(stored)
        self._records = int(rows.get("records", 0))
        return transaction, int(rows.get("clock", 0)), int(own[0][2])

    def _transact(self, calls: Sequence[_Call], again: bool) -> Draft[_Answers]:
        calls = [call for call in calls if not call.future.done()]
        if not calls:
            raise Unknown("all calls were cancelled")
        by_operation, timed = defaultdict[str, list[Values]](list), False
        for call in calls:
            by_operation[call.operation].append(call.arguments)
            timed |= call.operation in self._timed
        reads = (
            Read(table, tuple(arguments[at] for at in positions), along)
            for name, several in by_operation.items()
            for table, positions, along in self._habits.get(name, ())
            for arguments in several
        )
        operations = self._declaration.operations
        records = self._keeps_outputs and any(operations[name].recorded for name in by_operation)
        transaction, before, clock = self._begin(reads, timed or again or records)
        for name, several in by_operation.items():
            transaction.see([*operations[name].parameters.values()], several)
        now, failed = max(before, clock // 1000), dict[int, Unknown]()
        while (ran := self._run(transaction, calls, now, clock, failed)) is None:
            pass
        outcomes, changes = ran
        if timed and now > before:
            changes[self._own]["clock"] = "null", str(now)
        statements = []
        for table, rows in sorted(changes.items()):
            if gone := [at for at, row in rows.items() if row is None]:
                statements.append(self._sql("delete", table, gone))
            if kept := [(at, *row) for at, row in rows.items() if row is not None]:
                statements.append(self._sql("put", table, *map(list, zip(*kept, strict=True))))
        futures = [call.future for call in calls]
        return Draft(list(zip(futures, outcomes, strict=True)), statements)

    def _run(
        self,
        rows: Transaction,
        calls: Sequence[_Call],
        now: int,
        clock: int,
        failed: dict[int, Unknown],
    ) -> tuple[list[object], _Changes] | None:
        """Run the calls that have not `failed`. If another one does, all must start again."""
        declaration, outcomes, habits = self._declaration, list[object](), dict[str, set[Read]]()
        code = Loader(declaration, self._tables, rows).code
        changes: _Changes = defaultdict(dict)
        count = self._records
        for number, (_, name, arguments) in enumerate(calls):
            if number in failed:
                outcomes.append(failed[number])
                continue
            try:
                ran = declaration.run(code, name, arguments, now=now)
                for write in ran.writes:
                    if table := self._stored.get(write.variable):
                        row = None if write.initial else table.encode(write.keys, write.value)
                        changes[table.name][table.id(write.keys)] = row
                for output in ran.outputs if self._keeps_outputs else ():
                    kept = changes[self._outputs]
                    row = dumps(self._plain.name(output)), dumps(self._plain.encode_fields(output))
                    kept[f"{clock:019} {len(kept):09} {uuid4().hex}"] = row
                if self._keeps_outputs and (
                    record := declaration.record(name, arguments, now, ran)
                ):
                    count += 1
                    changes[self._outputs][f"~{count:019}"] = "null", dumps(record)
                    changes[self._own]["records"] = "null", str(count)
            except Failure:
                raise
            except Exception as error:
                rows.habits(arguments)
                failed[number] = Unknown(f"{declaration.name}.{name} has raised {error!r:.200}")
                return None
            outcomes.append(ran.result)
            habits.setdefault(name, set()).update(rows.habits(arguments))
        self._habits |= habits
        return outcomes, changes

    def _state(self, again: bool) -> Draft[State]:
        module, tables = self._declaration.module, self._tables
        transaction, _, _ = self._begin((Read(table, ()) for table in tables.values()), again)
        writes = [
            module.Write(name, keys, value if name == table.variable else value is not None)
            for name, table in tables.items()
            for keys, value in transaction.known(table)
        ]
        scans = [self._sql("scan", self._outputs, *ids) for ids in (("", "~"), ("~", "~~"))]
        kept, records = self._database.run(scans)
        outputs = None
        with suppress(KeyError, CodecError):  # another version's outputs need not fit this one
            outputs = [
                self._plain.decode_fields(module.OUTPUTS[loads(n)], loads(v)) for n, v in kept
            ]
        code = self._declaration.code(writes)
        return Draft(State(code, outputs, [loads(text) for _, text in records]))


def _settle(answers: _Answers) -> None:
    for future, outcome in answers:
        if future.done():
            continue
        if isinstance(outcome, Exception):
            future.set_exception(outcome)
        else:
            future.set_result(outcome)
