"""The queue on real databases: order, failures, slow jobs, deletion, backlogs and its upgrade."""

import asyncio
import json
import subprocess
import sys
from collections import Counter
from contextlib import AsyncExitStack, asynccontextmanager

import pytest
from accordant_runtime import ConfigError, HostOptions, start
from accordant_runtime.load import load

from generated import job_queue
from tests.job_queue.versions import first_queue, second_queue
from tests.manual import block
from tests.servers.postgresql import shared, wait_until
from tests.services.test_databases import sql

pytestmark = pytest.mark.ci

PAID = job_queue.Outcome.PAID
PATIENCE = 120


@pytest.fixture(params=["sqlite", pytest.param("postgresql", marks=pytest.mark.slow)])
def url(request, tmp_path):
    return f"sqlite:///{tmp_path}/s.db" if request.param == "sqlite" else shared().database()


class Payments:
    """Pays every job but the `failing` ones. Those in `held` wait for their event."""

    def __init__(self, module=job_queue):
        self.outcome = module.Outcome.PAID
        self.calls = []
        self.failing = set()
        self.held = {}

    async def charge(self, job):
        self.calls.append(job)
        if job in self.failing:
            raise KeyError(400)
        if job in self.held:
            await self.held[job].wait()
        return self.outcome


class Queue:
    """A front node, and a way to start workers."""

    def __init__(self, stack, url, folder, module):
        self.stack = stack
        self.folder = folder
        self.module = module
        self.payments = Payments(module)
        self.services = {"Database": url, "Payments": self.payments}

    async def node(self, role, name, stop_timeout=None, **settings):
        options = {"services": self.services, "settings": settings, "log_level": "error"}
        options["options"] = HostOptions(stop_timeout=stop_timeout)
        node = start(self.module, name, role=role, data=self.folder / name, **options)
        return await self.stack.enter_async_context(node)

    async def enqueue(self, *jobs):
        for job in jobs:
            await self.front.call(self.module.Enqueue(job), self.module.Queued, timeout=PATIENCE)

    async def outcome(self, job):
        return (await self.front.call(self.module.Query(job), self.module.Status)).outcome

    async def dead(self):
        return (await self.front.call(job_queue.ListDead(), job_queue.DeadLetters)).jobs

    async def finished(self, *jobs):
        for job in jobs:
            while await self.outcome(job) is None:
                await asyncio.sleep(0.01)

    async def buried(self, job):
        while job not in await self.dead():
            await asyncio.sleep(0.01)

    async def charged(self, count):
        while len(self.payments.calls) < count:
            await asyncio.sleep(0.01)


@asynccontextmanager
async def opened(url, folder, module=job_queue, name="f", **settings):
    async with asyncio.timeout(PATIENCE), AsyncExitStack() as stack:
        queue = Queue(stack, url, folder, module)
        queue.front = await queue.node("Front", name, **settings)
        yield queue


def rows(url, variable):
    found = sql(url, f"SELECT key, value FROM job_queue__database__{variable}")
    return {json.loads(key): json.loads(value) for key, value in found}


@pytest.mark.slow
def test_jobs_are_taken_in_the_order_in_which_they_are_due(url, tmp_path):
    async def main():
        async with opened(url, tmp_path) as queue:
            for job in (99, 7, 100, 8):
                await queue.enqueue(job, 99)  # the repeat must not move the job back
                await asyncio.sleep(0.003)  # due times are whole milliseconds
            await queue.node("Worker", "w", concurrency=1, lease=600_000)
            await queue.finished(99, 7, 100, 8)
            assert queue.payments.calls == [99, 7, 100, 8]

    asyncio.run(main())


@pytest.mark.slow
def test_a_failing_job_backs_off_alone_and_becomes_a_dead_letter(url, tmp_path):
    async def main():
        async with opened(url, tmp_path) as queue:
            queue.payments.failing.add("poison")
            await queue.enqueue("poison", *range(20))
            arrived = rows(url, "leased")["poison"]
            await queue.node("Worker", "w", concurrency=1, lease=100, max_attempts=3)
            await queue.finished(*range(20))
            await queue.buried("poison")
            assert await queue.dead() == {"poison"}
            assert rows(url, "attempts")["poison"] == queue.payments.calls.count("poison") == 3
            assert rows(url, "leased")["poison"] >= arrived + 100 + 200 + 300
            assert await queue.outcome("poison") is None  # it may have been paid

            await queue.enqueue("poison")
            assert "poison" not in rows(url, "open")
            queue.payments.failing.clear()
            await queue.front.call(job_queue.Retry("poison"), job_queue.Retried)
            await queue.finished("poison")
            assert await queue.dead() == set()

    asyncio.run(main())


@pytest.mark.slow
def test_a_job_that_outlasts_all_its_leases_ends(url, tmp_path):
    async def main():
        async with opened(url, tmp_path) as queue:
            queue.payments.held["slow"] = asyncio.Event()
            for name in ("w1", "w2", "w3"):  # one for each attempt, and one that gives up
                await queue.node("Worker", name, lease=100, max_attempts=2)
            await queue.enqueue("slow")
            await queue.buried("slow")
            queue.payments.held["slow"].set()
            await queue.finished("slow")
            assert rows(url, "dead") == {}

    asyncio.run(main())


@pytest.mark.slow
def test_a_worker_runs_as_many_jobs_at_once_as_it_is_set_to(url, tmp_path):
    async def main():
        async with opened(url, tmp_path) as queue:
            queue.payments.held = {job: asyncio.Event() for job in range(6)}
            await queue.node("Worker", "w", concurrency=4, lease=600_000)
            for job in range(4):  # each arrives when the other slots have found nothing
                await queue.enqueue(job)
                await queue.charged(job + 1)
            await queue.enqueue(4, 5)
            await asyncio.sleep(0.2)
            assert len(queue.payments.calls) == 4
            for event in queue.payments.held.values():
                event.set()
            await queue.finished(*range(6))

    asyncio.run(main())


def test_a_finished_job_is_deleted_only_after_its_retention(url, tmp_path):
    async def main():
        async with opened(url, tmp_path) as queue:
            hasty = await queue.node("Front", "hasty", retention=1000)
            queue.payments.failing.add("poison")
            await queue.node("Worker", "w", lease=100, max_attempts=1)
            await queue.enqueue("poison", "a", "b")
            await queue.finished("a", "b")
            await queue.buried("poison")
            await queue.front.call(job_queue.Purge(), job_queue.Purged)
            await queue.enqueue("a")
            assert rows(url, "open") == {}
            assert await queue.outcome("a") is PAID

            while rows(url, "result"):
                await hasty.call(job_queue.Purge(), job_queue.Purged)
                await asyncio.sleep(0.05)
            for variable in ("dead", "attempts", "failures", "leased"):
                assert list(rows(url, variable)) == ["poison"]
            await queue.enqueue("a")
            await queue.finished("a")
            assert Counter(queue.payments.calls) == {"poison": 1, "a": 2, "b": 1}

    asyncio.run(main())


@pytest.mark.regression(only=["sqlite"])
def test_the_suspects_of_a_crash_run_alone_and_get_another_attempt(url, tmp_path):
    async def main():
        async with opened(url, tmp_path) as queue:
            payments = queue.payments
            payments.held = {job: asyncio.Event() for job in range(3)}
            await queue.enqueue(0, 1, 2)
            crashing = await queue.node("Worker", "w1", lease=600_000)
            await queue.charged(3)
            await crashing.stop()  # it does not wait for its tasks
            sql(url, "UPDATE job_queue__database__leased SET value = '1'")
            await queue.node("Worker", "w2", lease=600_000, max_attempts=1)
            await queue.enqueue("new")
            for count in (4, 5, 6):
                await queue.charged(count)
                await asyncio.sleep(0.15)
                assert len(payments.calls) == count
                payments.held[payments.calls[-1]].set()
            await queue.finished(0, 1, 2, "new")

    asyncio.run(main())


def test_a_worker_that_stops_finishes_its_jobs_and_takes_no_more(url, tmp_path):
    async def main():
        async with opened(url, tmp_path) as queue:
            queue.payments.held = {job: asyncio.Event() for job in range(5)}
            await queue.enqueue(*range(5))
            worker = await queue.node("Worker", "w", PATIENCE, concurrency=2, lease=600_000)
            await queue.charged(2)
            stopping = asyncio.ensure_future(worker.stop())
            await asyncio.sleep(0.01)
            for event in queue.payments.held.values():
                event.set()
            await stopping
            assert set(rows(url, "result")) == set(rows(url, "attempts")) == {0, 1}

    asyncio.run(main())


@pytest.mark.slow
def test_pages_have_each_dead_letter_once_also_those_of_the_released_version(url, tmp_path):
    numbers = "WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 130)"
    letters = "SELECT n || ' ', '' || n, 'true' FROM s"

    async def main():
        async with opened(url, tmp_path, load(second_queue())):
            sql(url, f"{numbers} INSERT INTO job_queue__database__dead {letters}")
        async with opened(url, tmp_path) as queue:
            queue.payments.failing.add(0)
            await queue.node("Worker", "w", lease=100, max_attempts=1)
            await queue.enqueue(0)
            await queue.buried(0)
            pages = []
            after = 0
            while after is not None:
                request = job_queue.ListDeadPage(after)
                page = await queue.front.call(request, job_queue.DeadPage, timeout=PATIENCE)
                pages.append(page.jobs)
                after = page.next
            assert [*map(len, pages)] == [100, 31, 0]
            assert pages[0] | pages[1] == set(range(131))
            await queue.front.call(job_queue.Retry(7), job_queue.Retried)
            assert 7 not in rows(url, "page_of")

    asyncio.run(main())


@pytest.mark.slow
@pytest.mark.parametrize("released", [first_queue, second_queue], ids=["first", "second"])
def test_the_data_of_a_released_version_goes_on(url, tmp_path, released):
    earlier = load(released())

    async def main():
        async with opened(url, tmp_path, earlier) as old:
            old.payments.failing.add("stuck")
            await old.enqueue("done")
            await old.node("Worker", "w", **({} if released is first_queue else {"lease": 100}))
            await old.finished("done")
            await old.enqueue("stuck")
            await old.charged(2)
        async with opened(url, tmp_path, earlier, "f") as old:
            await old.enqueue("waiting")
            async with opened(url, tmp_path, name="f2") as new:
                await new.node("Worker", "w")
                beside = new if released is first_queue else old  # that one needs a full stop
                await beside.enqueue("later")
                await beside.finished("stuck", "waiting", "later")
                assert "done" not in new.payments.calls
        async with opened(url, tmp_path) as new:
            assert await new.outcome("done") is PAID

    asyncio.run(main())


@pytest.mark.slow
def test_the_manuals_program(tmp_path):
    command = [sys.executable, "-c", block("docs/products/job-queue.md", "python", "ListDead")]
    printed = subprocess.check_output(command, cwd=tmp_path, text=True, timeout=PATIENCE)
    assert "jobs=frozenset({'order-2'})" in printed
    assert "Outcome.PAID" in printed


@pytest.mark.slow
def test_a_backlog_of_the_released_version_drains_in_order_while_jobs_arrive(url, tmp_path):
    numbers = "WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 20000)"

    async def main():
        async with opened(url, tmp_path, load(first_queue())):
            pass
        for table, value in (("open", "'true'"), ("leased", "'' || n")):
            rows = f"""SELECT '"j' || n || '" ', '"j' || n || '"', {value} FROM s"""
            sql(url, f"{numbers} INSERT INTO job_queue__database__{table} {rows}")
        async with opened(url, tmp_path) as queue:
            for number in range(4):
                await queue.node("Worker", f"w{number}", lease=600_000)
            while len(queue.payments.calls) < 1000:
                await queue.enqueue(f"new {len(queue.payments.calls)}")
            await queue.finished("j1", "j500")
            calls = [*queue.payments.calls]
            assert len(set(calls)) == len(calls)
            assert max(int(job[1:]) for job in calls) <= len(calls) + 4 * 10

    asyncio.run(main())


@pytest.mark.regression
def test_a_worker_without_payments_records_no_job_as_paid(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    services = {"Database": "sqlite:///jobs.db"}
    with start(job_queue, role="Front", services=services) as front:

        def outcome():
            return front.call(job_queue.Query("order"), job_queue.Status).outcome

        front.call(job_queue.Enqueue("order"), job_queue.Queued)
        with (
            pytest.raises(ConfigError, match="`--service Payments=URL`"),
            start(job_queue, "w1", role="Worker", data="w1", services=services),
        ):
            pass
        assert (outcome(), [file.name for file in tmp_path.glob("*.db")]) == (None, ["jobs.db"])
        services["Payments"] = payments = Payments()
        with start(job_queue, "w1", role="Worker", data="w1", services=services):
            wait_until(outcome)
        assert (outcome(), payments.calls) == (PAID, ["order"])
