"""Traced calls and `check-adapter` lock as production does, and their records keep their order."""

import asyncio
from collections import Counter
from contextlib import AsyncExitStack
from functools import cache, partial
from random import Random

import accordant
import pytest
from accordant.conformance.services import Unexplained, _Recorded
from accordant.pipeline.files.modules import module_of
from accordant_runtime.frozen import FrozenMap
from accordant_runtime.node import keep
from accordant_runtime.random_values import drawer
from accordant_runtime.services.connection import Unknown
from accordant_runtime.services.engines import postgresql
from accordant_runtime.services.final_state import FinalState, _variables, entries_of

from tests.compiling import compile_text
from tests.servers.postgresql import shared
from tests.services.test_databases import (
    Gate,
    Keys,
    created,
    declared,
    opened,
    released,
    sql,
    variables,
)

pytestmark = pytest.mark.ci

SKEW = """\
protocol Skew
opaque Key
request Take(mine: Key, other: Key)
service Store:
    held: set Key
    operation take(mine: Key, other: Key): bool:
        if other in held: return false
        held += mine
        return true
role Client:
    async on request Take(mine, other):
        await Store.take(mine, other)
"""


@cache
def skew():
    return module_of(compile_text(SKEW).protocol)


@pytest.mark.regression(only=["0-False"])
@pytest.mark.slow(only=["1-True"])
@pytest.mark.parametrize(("seed", "earlier"), [(0, False), (1, True)])
def test_check_adapter_finds_isolation_that_is_too_weak(seed, earlier, monkeypatch):
    def check():
        with released(earlier=earlier):
            options = {"seed": seed, "processes": 1, "rounds": 6, "stall": 0.01}  # for the patches
            return accordant.check_adapter(skew(), "Store", shared().database(), **options).status

    assert check() == "no violation"
    monkeypatch.setitem(
        postgresql._SQL, "compare", postgresql._SQL["compare"].replace("> 0", "< 0")
    )
    monkeypatch.setitem(postgresql._SQL, "begin", "BEGIN ISOLATION LEVEL READ COMMITTED")
    assert check() == "violation"


@pytest.mark.parametrize(
    ("paused", "overtaking", "order"),
    [(("a", "b"), ("b", "c"), "ab"), (("a", "c"), ("b", "a"), "ba")],
    ids=["against the commits", "against the starts"],
)
def test_a_call_that_has_missed_a_write_is_recorded_before_it(paused, overtaking, order):
    service = declared(skew())
    url = created(service, earlier=True)

    async def main():
        async with (
            opened(service, url, keep_outputs=True) as one,
            opened(service, url, keep_outputs=True) as other,
        ):
            # With rows that exist and lie on different pages, PostgreSQL sees no false conflict.
            await asyncio.gather(*(one.call("take", (key, "none")) for key in fillers))
            await other.call("take", ("first", "none"))
            gate = Gate(one)
            waiting = asyncio.ensure_future(one.call("take", paused))
            await gate.wait()
            assert await other.call("take", overtaking)
            gate.open.set()
            assert await waiting
            return (await one.state()).records

    fillers = [f"{letter}{n:060}" for letter in "abc" for n in range(200)]
    with released(earlier=True):
        records = asyncio.run(main())
    assert "".join(arguments[0] for _, arguments, *_ in records[-2:]) == order


@pytest.mark.slow
def test_numbered_records_of_an_earlier_release_keep_their_places():
    service = declared(skew())
    url = created(service, earlier=True)

    def add_numbered(number, key):
        record = f'["take",["{key}","x"],0,[],[]]'
        sql(url, f"INSERT INTO skew__store___outputs VALUES ('~{number:019}', 'null', '{record}')")
        sql(url, "DELETE FROM skew__store WHERE id = 'records'")
        sql(url, f"INSERT INTO skew__store VALUES ('records', 'null', '{number}')")

    async def main():
        async with opened(service, url, keep_outputs=True) as connection:
            add_numbered(1, "a")
            await connection.call("take", ("b", "x"))
            add_numbered(2, "c")
            await connection.call("take", ("d", "x"))
            return (await connection.state()).records

    with released(earlier=True):
        assert [arguments[0] for _, arguments, *_ in asyncio.run(main())] == list("abcd")


@pytest.mark.slow
@pytest.mark.parametrize(("keys", "calls"), [(8, 60), (3, 1000)])
def test_the_records_of_concurrent_calls_repeat_their_results(keys, calls):
    service, url, random = variables(), shared().database(), Random(0)
    operations = list(service.operations.values())
    pool, results = Keys("abcdefgh"[:keys]), Counter()

    async def caller(connection):
        for one in random.choices(operations, k=calls):
            arguments = tuple(drawer(s, {}, pool)(random) for s in one.parameters.values())
            try:
                result = await connection.call(one.name, arguments)
            except Unknown as error:
                if "has raised" not in str(error):
                    raise
            else:
                results[one.name, arguments, result] += one.recorded

    async def main():
        async with AsyncExitStack() as stack:
            connections = [
                await stack.enter_async_context(opened(service, url, keep_outputs=True))
                for _ in range(4)
            ]
            await asyncio.gather(*map(caller, connections))
            return await connections[0].state()

    state, repeated = asyncio.run(main()), Counter()
    rows = {}  # unlike the code's own maps, these keep an entry that has its initial value

    def pick_as_recorded(picked, choices):
        return choices[[*map(service.brief.encode, choices)].index(next(picked))]

    for name, encoded, now, picked, fresh in state.records:
        shapes = service.operations[name].parameters.values()
        arguments = tuple(map(service.codec.decode, shapes, encoded))
        code = service.code(rows.values())
        pick = partial(pick_as_recorded, iter(picked))
        ran = service.run(code, name, arguments, now=now, pick=pick, fresh=iter(fresh).__next__)
        repeated[name, arguments, ran.result] += 1
        keep(rows, ran.writes)
    assert repeated == +results
    assert entries_of(service, service.code(rows.values())) == entries_of(service, state.code)


@pytest.mark.regression
@pytest.mark.parametrize("amount", [0, 1])
def test_a_final_state_may_lack_an_entry_only_if_that_has_its_initial_value(amount):
    service = variables()
    calls = [("bump", ("d", 0)), ("replace", (FrozenMap(),)), ("prune", (1,))]
    calls += [("bump", ("e", amount))] if amount else []

    async def main():
        async with opened(service, shared().database(), keep_outputs=True) as connection:
            for call in calls:
                await connection.call(*call)
            return await connection.state()

    state = asyncio.run(main())
    assert "d" not in state.code.totals
    state.code.totals.pop("e", None)
    recorded = _Recorded(service, FinalState(_variables(service, state.code), None, state.records))
    if amount:
        with pytest.raises(Unexplained, match=r"totals.*e.* is unset in the final state"):
            recorded.compare([])
    else:
        recorded.compare([])
