"""Runs the requests that applications have submitted in their transactions.

A node claims rows of its role's table (services/sql/submission_table.py), and steps each request in
its turn. It has a row deleted in one case only: a handler has taken the request, its task has ended
without an uncaught `Unknown`, and all steps of that are durable. To the model this is a client that
repeats a request, which every proof allows.
"""

import asyncio
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from math import inf
from pathlib import Path
from time import monotonic
from typing import Any, Final

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

from accordant_runtime import threads
from accordant_runtime.contract import Message
from accordant_runtime.host.application import HostError
from accordant_runtime.host.calls.known_tables import SUBMISSIONS, KnownTables, TableKey
from accordant_runtime.host.calls.tasks import Origin
from accordant_runtime.host.config import ConfigError
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.identity import OtherState
from accordant_runtime.services.sql.markers import Dropped
from accordant_runtime.services.sql.submission_format import SubmissionCodec, takes_requests
from accordant_runtime.services.sql.submission_table import (
    Claim,
    Counts,
    Release,
    Round,
    SubmissionTable,
    Target,
    is_database,
    table_of_role,
)
from accordant_runtime.services.sql.transaction import Failure
from accordant_runtime.wire.calls import Unavailable

POLL: Final = 0.2
"""Seconds between two looks at a table in which nothing was due."""

_AT_ONCE: Final = 32
"""So many requests of one class run at a time. Each class has its own, so none holds up another."""
_SLOW: Final = 5.0
"""After so many seconds an attempt no longer counts for `_AT_ONCE`, so it holds up no others. Nor
does one that has waited for a service that fails."""
_MOST: Final = 1000
"""The limit on all attempts of one class."""
_SKIP_SHARE: Final = 0.1
"""Skipping a class reads all of its backlog, so a node spends at most this share of its time on
doing that in vain."""
_LONGEST_DELAY: Final = 300.0
_COUNT_EVERY: Final = 5.0
_COUNT_SHARE: Final = 0.02
"""Counting reads the whole table, so a node spends at most this share of its time on it."""
_LONGEST_PAUSE: Final = 10.0
_LAST_ROUND: Final = 2.0


@dataclass(slots=True)
class _Attempt:
    """A claimed request. `run` is known once a handler has taken it."""

    task: asyncio.Task[None]
    began: float
    run: Origin | None = None

    def is_active(self, now: float) -> bool:
        """Whether it counts for `_AT_ONCE`."""
        return now - self.began < _SLOW and not (self.run is not None and self.run.met_outage)


class Submissions:
    """The submitted requests of a `Host`.

    `target` is where applications insert, once the table has been opened. `problem` says why the
    table cannot be used at present.
    """

    _tables: KnownTables

    def __init__(self, host: Any) -> None:
        self.target: Target | None = None
        self.problem: str | None = None
        self.counts = Counts()
        self.codec = SubmissionCodec(host.module)
        self._host = host
        self._name = table_of_role(host.module, host.role)
        self._key = TableKey(SUBMISSIONS)
        self._thread: _TableThread | None = None
        self._loop_task: asyncio.Task[None] | None = None
        self._attempts: dict[Claim, _Attempt] = {}
        self._finished: list[Claim] = []
        self._released: list[Release] = []
        self._wake = asyncio.Event()
        self._renewed = monotonic()
        self._next_count = -inf
        self._earliest_count = -inf
        self._took_suspect = -inf
        self._earliest_skip = -inf
        self._outcomes = dict.fromkeys(("ended", "failed"), 0)

    # --- life ---

    async def open(
        self, places: list[tuple[object, Path, str | None, bool]], tables: KnownTables
    ) -> None:
        """Open the table, given the `databases` of the role's services.

        A table that was not asked for stops the start only if it has been lost. Raises
        `ConfigError` and `ServiceError`.
        """
        host = self._host
        chosen = host.options.submissions
        if chosen is False or not takes_requests(host.module, host.role):
            return
        if chosen is not True:
            if not is_database(chosen):  # it is not shown, since it may have a password
                raise ConfigError("submissions: give the URL of a SQLite or PostgreSQL database")
            places = [(chosen, host.working_directory or Path.cwd(), None, False)]
        self._tables = tables
        is_rebound = bool(host.options.rebind.keys() & {SUBMISSIONS, *host.service_calls.places})
        for place, directory, service, is_migrated in places:
            if is_database(place):
                self._key = TableKey(SUBMISSIONS, beside=service)
                known = tables.expected(self._key)
                table = partial(SubmissionTable, self._name, str(place), directory, known)
                table = partial(table, is_migrated=is_migrated, is_rebound=is_rebound)
                self._thread = _TableThread(table)
                break
        else:
            return
        host.registry.register(self)
        try:
            await self._open_table(self._thread)
        except Failure as error:
            if chosen is not True:
                raise ServiceError(f"the table of submitted requests: {error}") from None
            self._report(error)

    def begin(self) -> None:
        """Begin to run requests."""
        if self._thread is not None:
            self._loop_task = asyncio.create_task(self._serve(self._thread))

    async def close(self, *, graceful: bool) -> None:
        """End. If that is `graceful`, let other nodes have the unfinished requests at once."""
        thread = self._thread
        self._thread = None
        if thread is None:
            return
        self._wake.set()
        try:
            with suppress(Failure, OtherState, TimeoutError):  # then the claims expire
                async with asyncio.timeout(_LAST_ROUND):
                    if self._loop_task is not None:
                        await self._loop_task
                    self._released += map(Release, self._cancel_attempts())
                    if graceful:
                        await self._exchange(thread, wanted=0)
                    await thread.run(SubmissionTable.close)
        finally:
            self._cancel_attempts()
            thread.close()

    def _cancel_attempts(self) -> list[Claim]:
        claims = list(self._attempts)
        for claim in claims:
            self._attempts.pop(claim).task.cancel()
        return claims

    # --- the table ---

    async def _open_table(self, thread: _TableThread) -> None:
        """Raises `Failure`, and `ServiceError` if the table has been lost."""
        try:
            target: Target = await thread.run(SubmissionTable.open)
        except OtherState as error:
            raise self._tables.refusal(self._key, error) from None
        except Dropped as error:
            raise ServiceError(f"submitted requests: {error}") from None
        self.target = target
        self._tables.use(self._key, target.instance)

    async def _serve(self, thread: _TableThread) -> None:
        pause = POLL
        while self._host.is_running:
            self._wake.clear()
            try:
                await self._round(thread)
                pause = min(POLL, self._host.options.submission_lease / 4)
            except Failure as error:
                self._report(error)
                pause = min(2 * pause, _LONGEST_PAUSE)
            except Exception as error:  # as in a step, whatever goes wrong is a crash
                self._host.fail(error)
                return
            with suppress(TimeoutError):
                async with asyncio.timeout(pause):
                    await self._wake.wait()

    async def _round(self, thread: _TableThread) -> None:
        if self.problem is not None:
            await self._open_table(thread)
        now = monotonic()
        wanted, skipped = self._room(now)
        if self._host.turns.closed or (skipped and now < self._earliest_skip):
            wanted = 0
        claims = await self._exchange(thread, wanted, skipped)
        if wanted and skipped and not claims:
            self._earliest_skip = now + min((monotonic() - now) / _SKIP_SHARE, _SLOW)
        for claim in claims:
            self._attempts[claim] = _Attempt(asyncio.create_task(self._attempt(claim)), monotonic())
        if now >= max(self._next_count, self._earliest_count):
            await self._count(thread)
        if self.problem is not None:
            self.problem = None
            self._host.logger.info("submitted requests can be run again", table=self._name)

    def _room(self, now: float) -> tuple[int, list[str]]:
        """Return how many requests to claim, and the classes that have no room for any."""
        known = self._host.module.REQUESTS  # any other row fails at once
        running = Counter(claim.request for claim in self._attempts if claim.request in known)
        active = Counter(c.request for c, one in self._attempts.items() if one.is_active(now))
        room = {name: _AT_ONCE - active[name] for name in running}
        full = [name for name in room if room[name] <= 0 or running[name] + _AT_ONCE > _MOST]
        wanted = min((room[name] for name in room if name not in full), default=_AT_ONCE)
        return wanted, sorted(full)

    async def _count(self, thread: _TableThread) -> None:
        """Count the rows, and notice a table that has been replaced."""
        await self._open_table(thread)
        began = monotonic()
        self.counts = await thread.run(SubmissionTable.count)
        self._next_count = began + _COUNT_EVERY
        self._earliest_count = began + min((monotonic() - began) / _COUNT_SHARE, _LONGEST_DELAY)

    async def _exchange(
        self, thread: _TableThread, wanted: int, skipped: Sequence[str] = ()
    ) -> list[Claim]:
        """Store what has become of the claims, and return new ones."""
        now = monotonic()
        lease = self._host.options.submission_lease
        renews = now >= self._renewed + lease / 4
        work = Round(
            finished=tuple(self._finished),
            released=tuple(self._released),
            renewed=tuple(self._attempts) if renews else (),
            lease=lease,
            wanted=wanted,
            takes_suspect=now >= self._took_suspect + POLL,
            skipped=skipped,
        )
        claims = await thread.run(lambda table: table.exchange(work))
        del self._finished[: len(work.finished)]
        del self._released[: len(work.released)]
        if renews:
            self._renewed = now
        if work.takes_suspect:
            self._took_suspect = now
        if any(release.set_aside for release in work.released):
            self._next_count = -inf
        return claims

    def _report(self, error: Failure) -> None:
        if self.problem is None:
            self._host.logger.warning(
                "submitted requests cannot be run",
                table=self._name,
                reason=str(error),
                advice="the node keeps trying. If nothing submits requests, start it with "
                "`--no-submissions` or `HostOptions(submissions=False)`",
            )
        self.problem = str(error)

    # --- one request ---

    async def _attempt(self, claim: Claim) -> None:
        try:
            await self._run(claim)
        except Unavailable, HostError:  # the node is ending, or cannot look up equal keys
            if not self._host.turns.closed:
                await asyncio.sleep(POLL)  # or it would claim the row again at once
            self._released.append(Release(claim))
        except Exception as error:  # as in a step, whatever goes wrong is a crash
            self._host.fail(error)
            return
        del self._attempts[claim]
        self._wake.set()

    async def _run(self, claim: Claim) -> None:
        host = self._host
        if claim.attempt > host.options.submission_attempts:
            self._fail(claim, "it has used up its attempts; a node has ended during the last one")
            return
        try:
            request = self._decoded(claim)
        except Exception as error:  # any program can write a row, and none may end a node
            self._fail(claim, "this version of the spec cannot take the row", str(error))
            return
        with host.callers.expect(request, (), None, False) as waiting:
            await host.turns.step(waiting, None)
        if waiting.own is None:
            self._fail(claim, "no handler's condition holds")
            return
        self._attempts[claim].run = waiting.own
        await _ended(waiting.own)
        label = waiting.own.ended_by_unknown
        if label is None:
            self._finished.append(claim)
            self._outcomes["ended"] += 1
        else:
            line = host.running_tasks.line(label) or "an `await`"
            self._fail(claim, f"the outcome of {label} at {line} is unknown")

    def _decoded(self, claim: Claim) -> Message:
        host = self._host
        request = self.codec.from_row(claim.request, claim.fields)
        checked: Message = host.requests.check(
            host.id, host.role, request, packed=True, limit=host.request_limit
        )
        host.service_calls.check_size(checked)
        return checked

    def _fail(self, claim: Claim, reason: str, detail: str | None = None) -> None:
        """Release a claim. `detail` may have users' data, so it goes only into the row."""
        host = self._host
        options = host.options
        doublings = min(max(claim.attempt - 1, 0), 30)
        delay = min(options.submission_delay * 2**doublings, _LONGEST_DELAY)
        release = Release(claim, reason if detail is None else f"{reason}: {detail}", delay)
        fields = {"table": self._name, "id": claim.id, "attempt": claim.attempt, "reason": reason}
        if claim.request in host.module.REQUESTS:
            fields["request"] = claim.request
        if claim.attempt >= options.submission_attempts:
            release = replace(release, delay=0.0, set_aside=True)
            advice = "to run it again, update its row: SET set_aside = false, attempts = 0"
            host.logger.error("submitted request set aside", **fields, advice=advice)
        else:
            host.logger.warning("submitted request failed", **fields, retry_in=delay)
        self._released.append(release)
        self._outcomes["failed"] += 1

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics, for a registry."""
        counts = self.counts
        rows = GaugeMetricFamily(
            "accordant_submitted_requests",
            "Requests that `submit` has stored, for all nodes of the role. The state is open (not "
            "yet ended) or set_aside (failed too often).",
            labels=["state"],
        )
        rows.add_metric(["open"], counts.open)
        rows.add_metric(["set_aside"], counts.set_aside)
        yield rows
        yield GaugeMetricFamily(
            "accordant_oldest_submitted_seconds",
            "The age of the oldest request that `submit` has stored and that has neither ended "
            "nor been set aside.",
            counts.oldest,
        )
        attempts = CounterMetricFamily(
            "accordant_submitted_attempts",
            "This node's attempts at submitted requests. The outcome is ended or failed.",
            labels=["outcome"],
        )
        for outcome, count in self._outcomes.items():
            attempts.add_metric([outcome], count)
        yield attempts


async def _ended(run: Origin) -> None:
    """Wait until the last step of a request is durable. That never happens after a crash."""
    if not run.ended:
        ended = asyncio.Event()
        run.at_end[ended] = ended.set
        await ended.wait()


class _TableThread:
    """Uses a table in a daemon thread. An executor would refuse work while Python exits."""

    def __init__(self, make: Callable[[], SubmissionTable]) -> None:
        self._make = make
        self._table: SubmissionTable | None = None
        self._queue: threads.SimpleQueue[Callable[[], None] | None] = threads.SimpleQueue()
        threads.start(self._serve, "submitted requests")

    async def run[T](self, function: Callable[[SubmissionTable], T]) -> T:
        future = threads.Future[T]()

        def work() -> None:
            if not future.set_running_or_notify_cancel():
                return
            try:
                self._table = self._table or self._make()
                future.set_result(function(self._table))
            except Exception as error:
                future.set_exception(error)

        self._queue.put(work)
        return await asyncio.wrap_future(future)

    def close(self) -> None:
        self._queue.put(None)

    def _serve(self) -> None:
        while (work := self._queue.get()) is not None:
            work()
        if self._table is not None:
            self._table.close()
