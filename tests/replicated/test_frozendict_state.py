"""A `frozendict` in the arguments, results and state of a replicated class."""

import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime import replicated
from accordant_runtime.payloads import PayloadError
from accordant_runtime.replicated.classes import versions
from accordant_runtime.replicated.user_objects.bytecode import called
from accordant_runtime.replicated.user_objects.encoding import dumps, loads, restore, save

from tests.replicated.clusters import Replicas, run, until


@dataclass(frozen=True)
class Key:
    name: str


class Catalog:
    def __init__(self) -> None:
        self.prices: Any = frozendict()
        self.seen: set[Any] = set()

    def add(self, prices: Any) -> Any:
        self.prices |= prices
        self.seen.add(prices)
        return self.prices


@pytest.mark.parametrize(
    "value",
    [
        frozendict(),
        frozendict(b=2**70, a=[1]),
        frozendict({Key("b"): 1, Key("a"): 2}),
        frozenset({frozendict(a=Key("a"))}),
        {frozendict({Key("a"): Key("b")}): 1},
    ],
)
def test_types_and_order_are_kept(value: object) -> None:
    for copy in (loads(dumps(value)), restore(save({"x": value}))["x"]):
        assert (copy, repr(copy)) == (value, repr(value))


def test_shared_values_and_cycles_are_kept() -> None:
    items: list[object] = []
    items.append(frozendict(items=items))
    state = restore(save({"a": items[0], "b": items}))
    assert state["a"]["items"] is state["b"] is state["b"][0]["items"]


def test_replicas_with_another_order_differ_since_a_method_can_see_it() -> None:
    one, other = ({"x": frozendict.fromkeys(keys)} for keys in ("ab", "ba"))
    assert save(one, comparing=True) != save(other, comparing=True)


def test_a_subclass_is_refused() -> None:
    with pytest.raises(PayloadError, match="cannot be a payload or state"):
        dumps(type("Sub", (frozendict,), {})(a=1))


def test_an_upgrade_that_loses_an_entry_is_refused() -> None:
    class Old:
        def __init__(self) -> None:
            self.data = frozendict(orders=[], users=[])

    class Forgets(Old):
        def upgrade(self, old: Old) -> None:
            self.data["orders"].extend(old.data["orders"])

    class Replaces(Old):
        def upgrade(self, old: Old) -> None:
            self.data = frozendict(orders=old.data["orders"], users=[])

    def upgrade(class_: type) -> None:
        new, previous = versions(replicated.version(2, previous=Old)(class_), ()).values()
        old = Old()
        for entries in old.data.values():
            entries.append(1)
        new.try_upgrade(old, previous, 0)

    with pytest.raises(PayloadError, match=r"would lose data: for `data\['users'\]`"):
        upgrade(Forgets)
    upgrade(Replaces)


def stamp() -> float:
    return time.time()


class Dispatching:
    STEPS = frozendict(stamp=stamp)

    def run(self, name: str) -> float:
        return self.STEPS[name]()


@pytest.mark.ci
def test_the_check_of_determinism() -> None:
    replicated.check(Catalog, [("add", frozendict(b=1, a=2)), ("add", frozendict(a=2, b=1))])
    assert stamp in called(Dispatching, "run")
    with pytest.raises(replicated.CheckFailed, match="the original gives"):
        replicated.check(Dispatching, [("run", "stamp")])


@pytest.mark.ci
def test_through_snapshots_and_a_restart(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        small = replicated.Tuning(log_bytes=2000, part_bytes=1000)
        await nodes.start(Catalog, "s1", "s2", tuning=small)
        for number in range(40, 0, -1):
            prices = await nodes["s1"].add(frozendict({Key(f"{number:100}"): number}))
        await until(lambda: nodes.code("s1").base and nodes.code("s2").base)
        await nodes.stop()
        await nodes.start(Catalog, tuning=small)
        assert (type(prices), [*prices.values()]) == (frozendict, [*range(40, 0, -1)])
        for catalog in nodes.values():
            assert repr(await catalog.prices) == repr(prices)
            assert await catalog.seen == {frozendict([entry]) for entry in prices.items()}

    run(body, tmp_path)


@pytest.mark.ci
def test_a_call_is_refused_while_a_member_cannot_decode_it(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Catalog, "s2", "s3")
        nodes.runners["s3"].service._report.frozendicts = False  # as a report of 0.10.0 is read
        await nodes.start(Catalog, "s1")
        await until(nodes.runners["s1"].service._reports.without_frozendicts)
        with pytest.raises(PayloadError, match="upgrade Accordant on s3"):
            await nodes["s1"].add(prices=frozendict(a=1))
        assert await nodes["s1"].seen == set()
        with pytest.raises(TypeError):  # other arguments reach the method
            await nodes["s1"].add("frozendict")
        await nodes.stop("s3")
        await nodes.start(Catalog, "s3")
        await until(lambda: not nodes.runners["s1"].service._reports.without_frozendicts())
        assert await nodes["s1"].add(frozendict(a=1)) == {"a": 1}

    run(body, tmp_path)
