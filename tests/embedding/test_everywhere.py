"""Payloads and the ways to name a module, on hosts, drivers and the simulator."""

import asyncio
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from accordant_runtime import (
    NO_FAULTS,
    LoadError,
    NodeOutput,
    dump_schedule,
    load_module,
    load_schedule,
    make_cluster,
    read_config,
    simulate,
    start,
)
from accordant_runtime.codec import Codec
from accordant_runtime.payloads import PREFIX, Hashable, pack
from accordant_runtime.simulation.workload import Arrival

from tests.embedding.shops import BASKET, Line, cluster_file
from tests.emit.building import emitted, loaded

SPEC = "tests/embedding/shelf.accord"
M = loaded(SPEC)
ITEMS = [BASKET, [1, [2]], {1: {"a"}}, ("a", None), 2**70, pack([1]), PREFIX, ("t", b"x")]
ALL = frozenset({Hashable(BASKET), "tea"}), ([1], BASKET.id), M.Box(Line("tea"), {"a": 1})
FETCHED = M.Fetched([0], BASKET, Line("own"), {"all": [1]})


@pytest.fixture
def imported(tmp_path, monkeypatch):
    (tmp_path / "built").mkdir()
    (tmp_path / "built" / "shelf.py").write_text(
        emitted(SPEC).replace(f"../{SPEC}", "shelf.accord")
    )
    (tmp_path / "built" / "shelf.accord").write_text(Path(SPEC).read_text())
    monkeypatch.syspath_prepend(tmp_path)
    import built.shelf

    yield built.shelf
    del sys.modules["built"], sys.modules["built.shelf"]


@pytest.mark.ci
@pytest.mark.slow(only=["cluster"])
def test_drivers_with_an_imported_module(accordant, imported):
    async def body(cluster):
        m = imported
        assert cluster.module is m
        for count, item in enumerate(ITEMS, 1):
            await cluster.request("f1", m.Put(item))
            await cluster.until(lambda count=count: len(cluster.outputs) == count)
        await cluster.restart("b1")
        await cluster.until(lambda: len(cluster.outputs) > len(ITEMS))
        expected = [NodeOutput("b1", m.Got(item)) for item in (*ITEMS, ITEMS[-1])]
        assert cluster.outputs[: len(expected)] == expected  # a redelivery may add one more
        await cluster.request("f1", m.PutAll(*ALL[:2], m.Box(BASKET, None)))
        await cluster.request("f1", M.Fetch([0]))
        assert [told.output for told in cluster.outputs if told.node == "f1"] == [
            m.GotAll(*ALL[:2], m.Box(BASKET, None)),
            m.Fetched([0], BASKET, Line("own"), {"all": [1]}),
        ]

    accordant(
        imported,
        body,
        answers={"fetch": BASKET},
        constants={"f1": {"own": Line("own")}},
        shared={"common": {"all": [1]}},
    )


def test_a_host_with_constants_from_the_file_and_from_python(tmp_path):
    file = cluster_file(tmp_path, M, {})
    file.write_text(file.read_text().replace("common = ", "common = { all = [1] } # "))
    config = read_config(file)
    front = replace(config.nodes["f1"], constants={"own": Line("own")})
    config = replace(config, nodes={**config.nodes, "f1": front})
    answers = {M.QUESTIONS["fetch"]: lambda question: BASKET if question.key == [0] else None}

    async def main():
        async with start(M, "f1", config, tmp_path / "f1", answers=answers) as node:
            assert await node.call(M.Fetch([0]), M.Fetched) == FETCHED
            assert await node.call(M.PutAll(*ALL), M.GotAll) == M.GotAll(*ALL)

    asyncio.run(main())


def test_the_simulator_and_its_schedules():
    requests = iter([*map(M.Put, ITEMS), M.PutAll(*ALL), M.Fetch([0])])

    class Outside:
        def next(self, random):
            request = next(requests, None)
            return request and Arrival(1_000_000, "f1", request)

        def answer(self, node, name, question, random):
            return BASKET if question.key == [0] else None

    run = simulate(
        M,
        make_cluster(M, shared={"common": {"all": [1]}}),
        seed=1,
        faults=NO_FAULTS,
        workload=Outside(),
        application=Outside(),
        constants={"f1": {"own": Line("own")}},
        record=True,
    )
    assert [told.output for told in run.outputs] == [*map(M.Got, ITEMS), M.GotAll(*ALL), FETCHED]
    text = dump_schedule(M, run.schedule)
    assert dump_schedule(M, load_schedule(M, text)) == text


def test_json_objects_are_dicts_and_lists_stay_tuples():
    def put(data):
        return Codec(M).decode_message(M.REQUESTS, {"Put": [data]}).item

    assert put([{"a": [1]}]) == pack([{"a": [1]}])
    assert put([1, {"bytes": "eA=="}]) == (1, b"x")


def test_the_names_of_a_module(imported, tmp_path, monkeypatch):
    assert load_module(imported) is load_module("built.shelf") is imported
    assert load_module("raft").PROTOCOL == "Raft"
    monkeypatch.chdir(tmp_path)
    (tmp_path / "generated").mkdir()
    (tmp_path / "generated" / "shelf.py").write_text(Path(imported.__file__).read_text())
    assert load_module("shelf").SPEC_SHA256 == imported.SPEC_SHA256
    for wrong in (sys, "this", "no.such", "", None, "a\0"):
        with pytest.raises(LoadError):
            load_module(wrong)
    assert "this" not in sys.modules
