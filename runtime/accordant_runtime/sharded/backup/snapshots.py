"""Reading the groups on PostgreSQL and SQLite as they were during a pause, after it has ended.

A snapshot is a transaction that only reads. It counts only if it shows the pause, so it is of the
right database and of the right time, and only for slots that it shows wholly served.

During a pause no value changes and no transfer commits, but locks are still resolved. So a payee
can be `Prepared` in its snapshot although a later snapshot no longer shows the payer's decision.
Each group therefore gets two snapshots, and all first ones precede all second ones. Rows come from
the second, and decisions from the first. A payer forgets its commit only once the payee is unlocked
(`a_decision_waits_for_the_payee`). So if the payee is still locked, the payer's first snapshot has
the commit exactly if there was one, and the sum is the spec's `balance` (`only_a_credit_is_late`).
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from typing import Any, Final

from accordant_runtime import threads
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.snapshots import UNREADABLE, Reading, Snapshot
from accordant_runtime.services.sql.database_urls import scheme
from accordant_runtime.services.sql.tables import Table, tables_of
from accordant_runtime.services.sql.transaction import SQL
from accordant_runtime.sharded import links
from accordant_runtime.sharded.errors import Damaged, Unavailable
from accordant_runtime.sharded.locking import Lock
from accordant_runtime.sharded.protocol import spec
from accordant_runtime.sharded.waiting import each
lazy from accordant_runtime.services.engines import postgresql, sqlite

_WITHOUT_TIME_LIMITS: Final = (
    "SELECT set_config(name, '0', true) FROM pg_catalog.pg_settings "
    "WHERE name IN ('idle_in_transaction_session_timeout', 'transaction_timeout')"
)
"""A snapshot waits while other groups are read. Older servers lack the second setting."""
_MOST_ROWS: Final = 1000
_BYTES_AT_ONCE: Final = 1 << 22


def has_snapshots(url: str) -> bool:
    """Whether the group at a URL can be read in this way."""
    return scheme(url) != "raft"


class Snapshots:
    """The state of some slots during the pause of a `lock`. `routes` has the route of each."""

    def __init__(self, lock: Lock, routes: Mapping[int, Any]) -> None:
        self._lock = lock
        self._routes = routes
        self._first: dict[str, _Reader] = {}
        self._second: dict[str, _Reader] = {}

    async def take(self) -> None:
        """Begin the transactions, while all groups are paused. Raises `Unavailable`."""
        session = self._lock.session
        for readers in (self._first, self._second):
            for group in sorted({route.target for route in self._routes.values()}):
                url = session.urls.private(group, session.layout.groups[group].url)
                readers[group] = _Reader(group, url)
            try:
                async with asyncio.timeout(links.CALL_SECONDS):
                    await each(self._begin, readers.values())
            except TimeoutError:
                raise Unavailable("a group has not begun its snapshot in time") from None

    async def _begin(self, reader: _Reader) -> None:
        epochs = {
            slot: route.epoch
            for slot, route in self._routes.items()
            if route.target == reader.group
        }
        await reader.begin(self._lock.token, epochs)

    async def contents(self, begun: Callable[[int], object]) -> AsyncIterator[tuple[str, Any]]:
        """Yield the name and `Content` of each row that has one, and report each row's slot."""
        for group, reader in self._second.items():
            async for slot, name, row in reader.rows():
                if slot not in self._routes or self._routes[slot].target != group:
                    continue
                begun(slot)
                content = spec.content(row)
                if row.lock is not None and await self._is_paid(slot, name, row):
                    content = spec.Balance(row.value + row.lock.credit)
                if not isinstance(content, spec.Missing):
                    yield name, content

    async def _is_paid(self, slot: int, name: str, row: Any) -> bool:
        """Whether a row is the payee of a transfer that has committed."""
        payer = row.lock.partner
        # Any other group was scanned earlier, which has unlocked the payees of its commits.
        if row.lock.phase != spec.Phase.PREPARED or payer.slot not in self._routes:
            return False
        decider = await self._first[self._routes[payer.slot].target].row(payer)
        decision = None if decider is None else decider.lock
        if decision is None or decision.phase != spec.Phase.COMMITTED:
            return False
        payee = decision.partner
        return bool((payee.slot, payee.name, decision.version) == (slot, name, row.version))

    async def aclose(self) -> None:
        """End the transactions."""
        await each(_Reader.aclose, [*self._first.values(), *self._second.values()])


class _Reader:
    """One snapshot of a `group`, with the thread that has its connection."""

    def __init__(self, group: str, url: str) -> None:
        self.group = group
        self._url = url
        self._snapshot: Snapshot
        self._query = ""
        self._tables: dict[str, Table] = {}
        self._opened = ExitStack()
        self._jobs: threads.SimpleQueue[Callable[[], None] | None] = threads.SimpleQueue()
        self._ended = threads.start(self._serve, f"snapshot of {group}")

    def _serve(self) -> None:
        with self._opened:
            while job := self._jobs.get():
                job()

    async def _in_thread[T](self, work: Callable[[], T]) -> T:
        def guarded() -> T:
            try:
                return work()
            except BaseException:
                with self._opened:  # whose exit turns the engine's error into a `ServiceError`
                    raise

        future = threads.Future[T]()
        self._jobs.put(lambda: threads.settle(future, guarded))
        try:
            return await asyncio.wrap_future(future)
        except ServiceError as error:
            raise Unavailable(f"cannot read the group {self.group}: {error}") from None
        except UNREADABLE as error:
            raise Damaged(f"a row of the group {self.group} is damaged ({error})") from None

    async def begin(self, pause: str, epochs: Mapping[int, int]) -> None:
        """Take the snapshot, which must show a pause, and serve some slots in some epochs."""

        def begin() -> None:
            reading = Reading(spec, f"Store.{self.group}")
            self._snapshot, self._query = self._opened.enter_context(_snapshot(reading, self._url))
            is_used = self._snapshot.is_used
            stored = reading.stored_identity(self._snapshot.select) if is_used else None
            self._tables = tables_of(*reading.declared(stored))
            if self._variable("pause").get((self.group,)) != pause:
                raise ServiceError("its snapshot does not show the pause")
            epoch, floor, limit = map(self._variable, ("epoch", "floor", "limit"))
            for slot, expected in epochs.items():
                keys = self.group, slot
                found = epoch.get(keys), floor.get(keys, spec.PAGE_ZERO), limit.get(keys)
                if found != (expected, spec.PAGE_ZERO, None):
                    raise ServiceError(f"slot {slot} is moving")

        await self._in_thread(begin)

    def _variable(self, name: str) -> dict[Any, Any]:
        table = self._tables[name]
        rows = self._snapshot.select(table.name, "key, value", "1 = 1")
        return dict(table.decode(*row) for row in rows)

    def _range(self, start: str, stop: str, most: int) -> Sequence[tuple[str, ...]]:
        query = self._query.format(self._tables["rows"].name)
        return self._snapshot.run([(query, [start, stop, str(most)])])[0]

    async def row(self, key: Any) -> Any:
        """Return the `Row` of a key, if it has one."""

        def read() -> Any:
            table = self._tables["rows"]
            id = table.id((self.group, (key.slot, key.page), key.name))
            rows = self._range(id, f"{id} ", 1)
            return table.decode(*rows[0][1:])[1] if rows else None

        return await self._in_thread(read)

    async def rows(self) -> AsyncIterator[tuple[int, str, Any]]:
        """Yield the slot, name and `Row` of all keys."""
        start = ""
        most = 8

        def read() -> list[tuple[Any, Any]]:
            nonlocal start, most
            rows = self._range(start, "~", most)
            if rows:
                start = f"{rows[-1][0]} "  # no id has a character below the space
                largest = max(len(key) + len(value) for _, key, value in rows)
                most = min(2 * most, _MOST_ROWS, 1 + _BYTES_AT_ONCE // largest)
            return [self._tables["rows"].decode(key, value) for _, key, value in rows]

        while rows := await self._in_thread(read):
            for (_, (slot, _), name), row in rows:
                yield slot, name, row

    async def aclose(self) -> None:
        """Disconnect as soon as the thread is free."""
        self._jobs.put(None)
        with suppress(TimeoutError):
            await asyncio.wait_for(asyncio.shield(asyncio.wrap_future(self._ended)), 1)


@contextmanager
def _snapshot(reading: Reading, url: str) -> Iterator[tuple[Snapshot, str]]:
    """Yield a snapshot, and the query for a range of rows in its dialect."""
    if scheme(url) == "sqlite":
        with sqlite.snapshot(reading, url) as found:
            yield found, SQL["some"].replace("$", "?")
    else:
        with postgresql.snapshot(reading, url) as (found, server):
            found.run([(_WITHOUT_TIME_LIMITS, ())])
            yield found, server.sql["some"]
