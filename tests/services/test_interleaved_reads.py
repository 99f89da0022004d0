"""In the format 3, PostgreSQL shows a transaction the commits that fall between its statements."""

import asyncio
import time

import pytest

from tests.servers.postgresql import shared
from tests.services.test_databases import of_text, opened

pytestmark = pytest.mark.ci

UNTIMED = """protocol Work
request Go(n: int)
service Store:
    open: set int
    due: map int to int
    operation add(job: int, time: int):
        open += job
        due[job] := time
    operation finish(job: int): open -= job
    operation reopen(job: int): bool:
        let was_closed = job not in open
        open += job
        return was_closed
    operation above(high: int, low: int): (int, int):
        return (size({k in open where due[k] > high}), size({k in open where due[k] > low}))
    operation least(): int:
        let count = size(open)
        let next = first k in open by k
        assert count = 0 or next is some
        return count
    operation total(job: int): int:
        if job = 0: return sum(due[k] for k in open)
        return due[job + 100]
role Client:
    async on request Go(n):
        await Store.add(n, n)
        await Store.finish(n)
        await Store.reopen(n)
        await Store.above(n, n)
        await Store.least()
        await Store.total(n)
"""

TIMED = """protocol Work
clocks drift 1 percent
request Go(n: int)
service Store:
    open: set int
    due: map int to int
    operation add(job: int, time: int):
        open += job
        due[job] := time
    operation finish(job: int): open -= job
    operation claim():
        if (first k in open where due[k] <= now by due[k]) is some job: due[job] := 2 * now
    operation is_idle(): (bool, int) = (all(due[k] > now for k in open), now)
role Client:
    async on request Go(n):
        await Store.add(n, n)
        await Store.finish(n)
        await Store.claim()
        await Store.is_idle()
"""


async def interrupted(connection, call, other, *, before, skipped=0):
    """Return the result of a call, before one of whose statements the coroutine `other` runs.

    That statement is the first for which `before` holds, after `skipped` such ones.
    """
    loop = asyncio.get_running_loop()
    run = connection._database.run
    matches = []

    def interrupting(statements):
        results = []
        for one in statements:
            if before(*one):
                matches.append(one)
                if len(matches) == skipped + 1:
                    asyncio.run_coroutine_threadsafe(other, loop).result(60)
            results += run([one])
        return results

    connection._database.run = interrupting
    try:
        return await connection.call(*call)
    finally:
        connection._database.run = run
        assert len(matches) > skipped


def with_two(text, test, **options):
    async def main():
        url = shared().database() + "?options=-c%20idle_in_transaction_session_timeout%3D0"
        async with (
            opened(of_text(text), url, **options) as one,
            opened(of_text(text), url, **options) as other,
        ):
            await test(one, other)

    asyncio.run(main())


def reads_entries(text, _):
    return "ORDER BY key" in text


@pytest.mark.regression
@pytest.mark.parametrize(
    "change", [("finish", (1,)), ("add", (1, 2**60)), ("claim", ())], ids=lambda call: call[0]
)
def test_a_search_does_not_miss_an_entry_that_left_after_its_time(change):
    async def test(one, other):
        began = []

        async def later():
            await asyncio.sleep(0.005)
            began.append(int(time.time() * 1000))
            await other.call(*change)

        await one.call("add", (1, 5))
        is_idle, now = await interrupted(one, ("is_idle", ()), later(), before=reads_entries)
        assert is_idle
        assert now >= began[0]

    with_two(TIMED, test)


@pytest.mark.regression
def test_a_count_is_not_changed_by_a_write_outside_its_range():
    def reads_counters(text, values):
        return text.startswith("SELECT id, key") and "#" in values[0][0]

    async def test(one, other):
        await one.call("add", (1, 7))
        below = other.call("add", (2, 1))
        call = "above", (1000, 5)
        assert await interrupted(one, call, below, before=reads_counters, skipped=1) == (0, 1)

    with_two(UNTIMED, test)


@pytest.mark.regression
def test_a_call_that_raises_in_a_state_that_never_existed_is_repeated():
    async def test(one, other):
        await one.call("add", (1, 7))
        finish = other.call("finish", (1,))
        assert await interrupted(one, ("least", ()), finish, before=reads_entries) == 0

    with_two(UNTIMED, test)


@pytest.mark.regression
def test_a_row_is_not_taken_for_absent_because_a_guess_has_missed_it():
    def guesses(text, _):
        return "ANY (ARRAY" in text or ('__open"' in text and "ORDER BY id" in text)

    async def test(one, other):
        await one.call("add", (101, 7))
        for is_scan_first, change in ((True, "finish"), (False, "reopen")):
            await one.call("add", (1, 0))
            await one.call("total", (0,))
            habits = one._habits["total"]
            assert any(read.along for read in habits)
            order = sorted(habits, key=lambda read: (read.along is None) != is_scan_first)
            one._habits["total"] = order
            meanwhile = other.call(change, (101,))
            assert (
                await interrupted(one, ("total", (1,)), meanwhile, before=guesses, skipped=1) == 7
            )

    with_two(UNTIMED, test)


@pytest.mark.regression
def test_a_record_without_writes_precedes_the_commit_that_it_has_not_seen():
    async def test(one, other):
        def commits(text, _):
            return text == one._database.sql["unlock"]

        await one.call("add", (1, 7))
        await interrupted(one, ("finish", (1,)), other.call("reopen", (1,)), before=commits)
        await other.call("finish", (1,))
        names = [record[0] for record in (await one.state()).records]
        assert names == ["add", "reopen", "finish", "finish"]

    with_two(UNTIMED, test, keep_outputs=True)
