"""Calls that overlap in PostgreSQL wait for little, and make a history of the model."""

import asyncio
import os
import re
import signal
import time
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from fractions import Fraction
from itertools import count
from random import Random
from types import SimpleNamespace

import pytest
from accordant.interpreter import Machine, tasks
from accordant.interpreter.spec import Spec
from accordant.interpreter.state import CLOCK, Frame, Instance
from accordant.interpreter.values import NONE
from accordant.syntax.parser import source_of
from accordant_runtime.services.connection import Unknown
from accordant_runtime.services.engines import overlaps
from accordant_runtime.services.sql.transaction import Failure

from tests.servers.postgresql import PgBouncer, PostgreSQL, shared, wait_until
from tests.services.test_databases import Gate, of_text, opened

pytestmark = pytest.mark.ci

QUEUE = """protocol Work
clocks drift 1 percent
request Go(n: int)
service Store:
    open: set int
    due: map int to int
    operation add(call: int, job: int, delay: int): int:
        open += job
        due[job] := now + delay
        return now
    operation claim(call: int, lease: int): option int:
        let next = first job in open where due[job] <= now by due[job]
        if next is some job: due[job] := now + lease
        return next
    operation take(call: int, lease: int): option int:
        if all(due[job] > now for job in open): return none
        pick job in open where due[job] <= now
        due[job] := now + lease
        return some job
    operation finish(call: int, job: int): bool:
        let was_open = job in open
        open -= job
        return was_open
    operation overdue(call: int): int = size({job in open where due[job] < now})
    operation due_of(job: int): int = due[job]
role Client:
    async on request Go(n):
        await Store.add(n, n, n)
        await Store.claim(n, n)
        await Store.take(n, n)
        await Store.finish(n, n)
        await Store.overdue(n)
        await Store.due_of(n)
"""

HOUR = 3_600_000
LOG_WRITER = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'"


@asynccontextmanager
async def workers(number=2, url=None, jobs=(1, 2, 3), **options):
    """Yield connections to a queue whose jobs are due, the least one first."""
    url = url or shared().database()
    # A paused client keeps its session, so that a call that waited for it would never end.
    url += "?options=-c%20idle_in_transaction_session_timeout%3D0"
    async with AsyncExitStack() as stack:
        found = [
            await stack.enter_async_context(opened(of_text(QUEUE), url, **options))
            for _ in range(number)
        ]
        for job in jobs:
            await found[0].call("add", (0, job, (job - 10) * HOUR))
        yield found


async def overtaken(connection, paused, meanwhile):
    """Return the results of a call that pauses before its commit, and of what runs meanwhile.

    The third result says whether the call was repeated.
    """
    gate = Gate(connection)
    run = connection._database.run
    commits = count()

    def counting(statements):
        if statements and statements[-1][0] == "COMMIT" and len(statements) > 1:
            next(commits)
        return run(statements)

    connection._database.run = counting
    waiting = asyncio.ensure_future(connection.call(*paused))
    await gate.wait()
    try:
        other = await meanwhile
    finally:
        gate.open.set()
    return await waiting, other, next(commits) > 1


def outcome(paused, *meanwhile):
    async def calls(connection):
        return [await connection.call(*one) for one in meanwhile]

    async def main():
        async with workers() as (one, other):
            return await overtaken(one, paused, calls(other))

    return asyncio.run(main())


def test_workers_pick_different_jobs_at_once():
    assert outcome(("take", (0, HOUR)), ("take", (0, HOUR))) == (1, [2], False)


@pytest.mark.slow
def test_a_paused_claim_holds_up_nothing_that_concerns_other_jobs():
    others = ("add", (0, 4, 0)), ("finish", (0, 3)), ("due_of", (2,))
    job, _, repeated = outcome(("claim", (0, HOUR)), *others)
    assert (job, repeated) == (1, False)


def test_the_least_job_is_not_skipped_for_a_claim_that_may_never_commit():
    assert outcome(("claim", (0, HOUR)), ("claim", (0, HOUR))) == (2, [1], True)


def test_a_claim_sees_an_earlier_job_that_was_added_meanwhile():
    job, _, repeated = outcome(("claim", (0, HOUR)), ("add", (0, 4, -20 * HOUR)))
    assert (job, repeated) == (4, True)


@pytest.mark.parametrize("reader", [("due_of", (4,)), ("overdue", (0,))], ids=["row", "count"])
def test_a_call_takes_a_later_time_than_a_reader_that_has_missed_it(reader):
    async def later(connection):
        await asyncio.sleep(0.005)
        began = int(time.time() * 1000)
        await connection.call(*reader)
        return began

    async def main():
        async with workers() as (one, other):
            now, began, _ = await overtaken(one, ("add", (0, 4, -HOUR)), later(other))
            assert now >= began

    asyncio.run(main())


def test_a_call_is_repeated_if_the_footprints_that_it_needs_are_gone(monkeypatch):
    monkeypatch.setattr(overlaps, "KEPT", 2)
    others = [("add", (0, job, HOUR)) for job in (4, 5, 6, 7)]
    assert outcome(("claim", (0, HOUR)), ("claim", (0, HOUR)), *others)[0] == 2


def test_a_paused_worker_loses_its_turn():
    async def main():
        async with workers() as (one, other):
            for connection in (one, other):  # as after a conflict
                connection._turns.next(again=False, changing={"claim"})
                connection._turns.next(again=True, changing={"claim"})
            found = await overtaken(one, ("claim", (0, HOUR)), other.call("claim", (0, HOUR)))
            assert found == (2, 1, True)

    asyncio.run(main())


def test_now_does_not_follow_a_clock_that_steps_back():
    async def main():
        async with workers() as (one, late):
            own = re.sub(r' FROM (?=["$])', " - 3600000000 FROM ", late._database.sql["rows"])
            late._database.sql = {**late._database.sql, "rows": own}
            # The call that commits last has the earlier time, and must not lower the stored one.
            first, second, _ = await overtaken(late, ("add", (0, 4, 0)), one.call("add", (0, 5, 0)))
            assert first <= second == await late.call("add", (0, 6, 0))

    asyncio.run(main())


# --- waiting for the disk ---


@pytest.fixture(scope="module")
def server():
    """A server that leaves a commit in its memory unless somebody waits for it."""
    with PostgreSQL(wal_writer_delay="10s", bgwriter_delay="10s", autovacuum="off") as started:
        yield started


@pytest.mark.slow(but=["pooled"])
@pytest.mark.parametrize("pooled", [False, True], ids=["direct", "pooled"])
def test_workers_wait_for_a_standby_at_the_same_time_and_nobody_is_answered_early(server, pooled):
    def require_standby(name):
        server.sql(f"ALTER SYSTEM SET synchronous_standby_names = '{name}'")
        server.sql("SELECT pg_reload_conf()")

    waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"

    async def main(url):
        async with workers(3, url) as connections:
            require_standby("absent")
            await asyncio.sleep(0.5)  # until the checkpointer has read the setting
            made = ("claim", (0, HOUR)), ("claim", (0, HOUR)), ("due_of", (1,))
            calls = []
            for connection, call in zip(connections, made, strict=True):
                calls.append(asyncio.ensure_future(connection.call(*call)))
                await asyncio.to_thread(wait_until, lambda: server.sql(waiting) == [(len(calls),)])
            assert not any(call.done() for call in calls)
            require_standby("")
            first, second, due = await asyncio.gather(*calls)
            assert (first, second) == (1, 2)
            assert due > time.time() * 1000

    with PgBouncer(server, ignore_startup_parameters="options") as pooler:
        url = server.database()
        asyncio.run(main(pooler.url(url) if pooled else url))


@pytest.mark.parametrize("told", ["writer", "reader", "nobody"])
def test_a_write_that_somebody_was_told_of_survives_a_crash(server, told):
    async def main():
        url = server.database()
        async with workers(2, url) as (writer, reader):
            if told != "writer":  # as if it were still waiting for the disk
                writer._database.sql = {**writer._database.sql, "flush": "SELECT"}
            os.kill(server.sql(LOG_WRITER)[0][0], signal.SIGSTOP)
            now = await writer.call("add", (0, 7, 0))
            if told == "reader":
                assert await reader.call("due_of", (7,)) == now
            server.restart()
        async with workers(1, url, jobs=()) as (later,):
            assert await later.call("due_of", (7,)) == (0 if told == "nobody" else now)

    asyncio.run(main())


@pytest.mark.regression
def test_a_time_that_a_call_with_the_service_locked_was_told_survives_a_crash(server):
    async def main():
        url = server.database()
        async with workers(2, url) as (early, late):
            await late.call("due_of", (1,))
            ahead = re.sub(r' FROM (?=["$])', " + 3600000000 FROM ", early._database.sql["rows"])
            early._database.sql = {**early._database.sql, "rows": ahead, "flush": "SELECT"}
            os.kill(server.sql(LOG_WRITER)[0][0], signal.SIGSTOP)
            await early.call("overdue", (0,))  # stores only the clock, which then steps back
            late._turns.next = lambda **_: overlaps.Way.ALONE
            await late.call("overdue", (0,))
            server.restart()
        async with workers(1, url, jobs=()) as (later,):
            assert await later.call("add", (0, 7, 0)) > time.time() * 1000 + HOUR / 2

    asyncio.run(main())


def test_a_conflict_while_waiting_for_the_disk_does_not_repeat_the_call():
    async def main():
        async with workers() as (one, other):
            conflict = "DO $$ BEGIN RAISE serialization_failure; END $$"
            one._database.sql = {**one._database.sql, "flush": conflict}
            with pytest.raises(Unknown):
                await one.call("claim", (0, HOUR))
            assert await other.call("claim", (0, HOUR)) == 2

    asyncio.run(main())


# --- random histories ---


def interpreted(records):
    """Yield the result that the reference interpreter gives each record, in their order."""
    spec = Spec(source_of("work.accord", QUEUE))
    machine = Machine(spec)
    state = machine.initial(Instance({"Store": (0,), "Client": (1,)}, {}))
    for name, arguments, now, picked, _ in records:
        declared = machine.tasks.operations["Store", name]
        body, scope = tasks._routine(spec, spec.roles["Store"], declared)

        def choose(word, type_, options, picked=picked):
            if word != "pick":
                return min(options)
            assert picked
            assert picked[0] in options
            return picked[0]

        state.put(0, CLOCK, Fraction(now))
        names = dict(zip(scope.names, arguments, strict=True))
        activation = SimpleNamespace(choose=choose, stack=[], loops=())
        result = tasks._returned(body, Frame(state, 0, names, activation))
        if isinstance(result, tuple):
            result = None if result == NONE else result[1]
        yield result


def disturb(connection, random):
    """Let a connection dawdle before some reads and commits, and lose other commits."""
    run = connection._database.run

    def disturbed(statements):
        time.sleep(random.choice((0, 0, 0, 0.002, 0.01)))
        if len(statements) > 1 and statements[-1][0] == "COMMIT" and random.random() < 0.05:
            raise Failure("the connection is lost")
        return run(statements)

    connection._database.run = disturbed


def history(calls, seed=0):
    random = Random(seed)
    numbers = count(1)
    made = {}

    async def worker(connection):
        for _ in range(calls):
            job = random.randrange(8)
            time_ = random.randrange(-5, 20)
            name, *arguments = random.choice(
                [
                    ("add", job, time_),
                    ("claim", time_),
                    ("take", time_),
                    ("finish", job),
                    ("overdue",),
                ]
            )
            number = next(numbers)
            began = time.time() * 1000
            with suppress(Unknown):
                result = await connection.call(name, (number, *arguments))
                made[number] = result, began, time.time() * 1000

    async def main():
        async with workers(4, jobs=(), keep_outputs=True) as connections:
            for connection in connections:
                disturb(connection, Random(random.random()))
            await asyncio.gather(*map(worker, connections * 2))
            del connections[0]._database.run
            return (await connections[0].state()).records

    return asyncio.run(main()), made


def check(records, made):
    assert sorted(arguments[0] for _, arguments, *_ in records) == sorted(made)
    moment = 0.0  # the earliest at which the next call can have taken effect
    for record, expected in zip(records, interpreted(records), strict=True):
        name, (number, *_), now, *_ = record
        result, began, ended = made[number]
        assert result == expected, record
        moment = max(moment, began, 0 if name == "finish" else now)
        assert moment <= ended, record
        assert name == "finish" or moment < now + 1, record


@pytest.mark.parametrize("calls", [30, pytest.param(300, marks=pytest.mark.slow)])
def test_concurrent_workers_make_a_history_that_the_interpreter_repeats(calls):
    records, made = history(calls)
    assert len(records) > 6 * calls
    check(records, made)


@pytest.mark.slow
def test_a_history_without_the_comparison_is_refused(monkeypatch):
    monkeypatch.setattr(overlaps, "comparison", lambda *_, **__: [])
    with pytest.raises(AssertionError):
        check(*history(25))
