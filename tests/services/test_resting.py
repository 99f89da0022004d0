"""Tasks that poll rest while nothing happens, and tasks that loop end when their node stops."""

import asyncio
import math
from contextlib import asynccontextmanager
from functools import cache

import pytest
from accordant_runtime import start
from accordant_runtime.host.calls.loop_shutdown import Passes
from accordant_runtime.services import watching
from accordant_runtime.services.connection import LastAnswer

from tests.services.test_databases import (
    compile_text,
    declared,
    module_of,
    opened,
    sql,
    url,  # noqa: F401
)

SPEC = """protocol Alarm
clocks drift 1 percent
request Set(delay: int)
output Rang
output Bored
service Store:
    at: option int
    operation put(delay: int): at := some (now + delay)
    operation is_due(): bool = at is some time and time <= now
role Poller:
    every 5 to 10:
        if await Store.is_due() until answered: output Rang
role Counting:
    passes: int
    every 5 to 10:
        await Store.is_due()
        passes += 1
        if passes = 10: output Bored
role Impatient:
    since: int
    on start: since := now
    every 5 to 10:
        await Store.is_due()
        if now > since + 300: output Bored
role Setter:
    async on request Set(delay): await Store.put(delay)
"""
PATIENCE = 60


@cache
def alarm():
    return module_of(compile_text(SPEC).protocol)


@asynccontextmanager
async def running(role, place):
    async with (
        asyncio.timeout(PATIENCE),
        start(alarm(), role=role, services={"Store": place}, log_level="error") as node,
    ):
        yield node


async def until(condition):
    while not condition():
        await asyncio.sleep(0.01)


@pytest.fixture
def hints(monkeypatch):
    """The hints that nodes have got."""
    given = []
    may_differ = watching.Watcher.may_differ

    def noting(self, answer):
        given.append(may_differ(self, answer))
        return given[-1]

    monkeypatch.setattr(watching.Watcher, "may_differ", noting)
    return given


@pytest.mark.slow
@pytest.mark.parametrize("delay", [0, 300], ids=["a write", "the time"])
def test_an_idle_node_writes_nothing_until_its_answer_changes(url, hints, delay):  # noqa: F811
    async def main():
        async with running("Poller", url) as node, opened(declared(alarm()), url) as other:
            await until(lambda: False in hints)
            before = sql(url, "SELECT * FROM alarm__store ORDER BY id")
            hints.clear()
            await until(lambda: len(hints) >= 10)
            assert True not in hints
            assert sql(url, "SELECT * FROM alarm__store ORDER BY id") == before
            await other.call("put", (delay,))
            assert isinstance(await anext(node.outputs()), alarm().Rang)

    asyncio.run(main())


@pytest.mark.slow
@pytest.mark.parametrize("role", ["Counting", "Impatient"])
def test_a_pass_that_counts_or_reads_the_clock_is_not_skipped(role, tmp_path):
    async def main():
        async with running(role, f"sqlite:///{tmp_path}/s.db") as node:
            assert isinstance(await anext(node.outputs()), alarm().Bored)

    asyncio.run(main())


@pytest.mark.ci
@pytest.mark.parametrize("url", ["postgresql"], indirect=True)
def test_a_quiet_service_is_not_asked_until_a_write_notifies(url, monkeypatch):  # noqa: F811
    monkeypatch.setattr(watching, "QUIET", 0)
    monkeypatch.setattr(watching, "RECHECK", math.inf)
    monkeypatch.setattr(watching, "unchanged_for", lambda *_: math.inf)
    answer = LastAnswer("timer", "is_due", (), result=False)

    async def main():
        service = declared(alarm())
        async with opened(service, url) as idle, opened(service, url) as other:
            while await idle.may_differ(answer):
                pass
            run = idle._database.run
            sent = []
            idle._database.run = lambda statements: sent.append(statements) or run(statements)
            assert [await idle.may_differ(answer) for _ in range(3)] == [False, False, False]
            assert sent == []
            await other.call("put", (0,))
            async with asyncio.timeout(PATIENCE):
                while not await idle.may_differ(answer):
                    await asyncio.sleep(0.01)

    asyncio.run(main())


def test_the_time_at_which_an_answer_changes_is_foreseen_even_if_it_changes_back(monkeypatch):
    monkeypatch.setattr(watching, "_MOST_SECONDS", math.inf)
    assert watching.unchanged_for(lambda now: not 2000 <= now < 2100, 1000) == 1
    assert watching.unchanged_for(lambda _: False, 1000) == 0


@pytest.mark.parametrize(
    ("awaits", "at_once", "when_hurried"),
    [
        ("claim charge record claim", True, True),
        ("claim claim", True, True),
        ("claim charge ? claim", True, True),
        ("claim ? claim", False, False),
        ("claim charge record claim charge record", False, False),
        ("claim charge record ? record", False, False),
        ("claim charge charge", False, True),
    ],
)
def test_where_a_loop_may_end(awaits, at_once, when_hurried):
    """A question mark is an unknown outcome."""
    passes = Passes()
    words = awaits.split()
    for before, word in zip(["", *words], words, strict=False):
        if word != "?":
            passes.reached(word, after_unknown=before == "?")
    assert passes.may_end(hurried=False) == at_once
    assert passes.may_end(hurried=True) == when_hurried
