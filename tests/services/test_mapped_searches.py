"""Indexed searches return what the language defines, in a database and in the simulator."""

import asyncio
from random import Random

import pytest
from accordant.conformance import Monitor
from accordant.emit.indexing import searches
from accordant.interpreter import Machine
from accordant.interpreter.state import Instance
from accordant.pipeline.checks.interpreted import spec_of
from accordant.pipeline.files.modules import module_of
from accordant.testing.campaign import Plan, simulate_seed
from accordant_runtime.services.indexing.indexes import Searcher

from tests.compiling import ROOT, compile_text
from tests.services.indexed import built
from tests.services.test_databases import opened
from tests.services.test_indexes import Observed

pytestmark = pytest.mark.ci

MAPPED = (ROOT / "tests/services/specs/mapped_searches.accord").read_text("utf-8")


@pytest.mark.regression
def test_sqlite_returns_what_the_interpreter_does(tmp_path, monkeypatch):
    service = built(MAPPED)
    machine = Machine(spec_of(compile_text(MAPPED)))
    observed = Observed(monkeypatch)
    random = Random(0)
    results = {name: set() for name, one in service.operations.items() if one.result is not None}

    async def compare(url):
        state = machine.initial(Instance({"Store": (0,), "Client": (1,)}, {}))
        async with opened(service, url) as connection:
            for _ in range(200):
                name = random.choice([*service.operations, *("add", "drop", "put") * 2])
                arguments = random.randrange(-2, 5), random.randrange(-2, 5)
                result = await connection.call(name, arguments)
                state = state.successor()
                expected = machine.tasks.operate(
                    state, "Store", name, arguments, lambda _word, _type, values: values[0]
                )
                if name in results:
                    assert result == expected, (name, arguments)
                    results[name].add(result)

    for number in range(4):  # some searches have another result only while there are few rows
        asyncio.run(compare(f"sqlite:///{tmp_path}/{number}.db"))
    assert not observed.scanning
    assert all(len(seen) > 1 for seen in results.values()), results


LOWEST = """protocol Lowest
request Go(id: int, price: int)
output Rival(price: int)
output Taken(id: int)
service Store:
    offers: set int
    price: map int to int
    operation offer(id: int, own: int): int:
        offers += id
        price[id] := own
        return min({price[k] for k in offers} - own, default=0)
    operation take(): int:
        pick id in offers
        return id
role Client:
    async on request Go(id, price):
        let rival = await Store.offer(id, price)
        output Rival(rival)
        output Taken(await Store.take())
"""


def simulated(seed=0):
    """Return where a run, with its crashes, leaves the model."""
    spec = compile_text(LOWEST)
    monitor = Monitor(spec.model, check="end")
    plan = Plan("", steps=200, model=spec.model)
    simulate_seed(plan, module_of(spec.protocol), seed, monitor, record=False)
    return [violation for violation in monitor.violations if violation.kind == "mismatch"]


@pytest.mark.slow
def test_the_simulator_searches_the_indexes_and_offers_a_pick_several_candidates(monkeypatch):
    find = Searcher.find
    found = []

    def finding(searcher, kind, queries):
        assert find(searcher, kind, queries)
        found.append((kind, len(searcher.found)))
        return True

    monkeypatch.setattr(Searcher, "find", finding)
    assert not simulated()
    assert ("first", 1) in found
    assert any(kind == "pick" and count > 1 for kind, count in found)


@pytest.mark.regression
def test_the_simulator_notices_a_search_that_is_wrong_only_with_its_index(monkeypatch):
    monkeypatch.setattr(searches, "_maps_elements", lambda _: False)
    assert simulated()
