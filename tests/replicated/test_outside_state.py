"""State that no snapshot holds: a running node stops at it, and `check` shows what it does."""

import enum
import itertools
import logging
import os
import re
import subprocess
import sys
import time
from contextlib import suppress
from datetime import UTC, datetime
from functools import cache, cached_property, partial
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from accordant_runtime import replicated
from accordant_runtime.replicated.classes import versions
from accordant_runtime.replicated.user_objects.objects import ObjectMachine
from hypothesis import strategies as st

from tests.replicated.clusters import Replicas, run
from tests.replicated.test_mistakes import call

SHOP_TEST = """\
from accordant_runtime import replicated

class Order:
    last = 0

class Shop:
    def __init__(self): self.orders = {}
    def place(self, item: str):
        Order.last += 1
        self.orders[Order.last] = item
        return Order.last

def test_shop():
    replicated.check(Shop, [("place", "tea"), ("place", "milk")])
"""

IDS, NUMBERS, SEEN, LOG = (
    itertools.count(),
    (n for n in range(9)),
    {"all": [0]},
    logging.getLogger(),
)
Right = enum.Flag("Right", "READ WRITE")
total = 0


class Order:
    last = 0

    def __init__(self) -> None:
        assert Order.last >= 0
        Order.last += 1  # changes
        self.id = Order.last


def _counter() -> Any:
    count = 0

    def following() -> None:
        nonlocal count
        count += 1  # changes

    return following


following = _counter()


class Shop:
    def __init__(self) -> None:
        self.orders: dict[int, str] = {}

    def place(self, item: str) -> None:
        self.orders[Order().id] = item


class Leaky(Shop):
    def count(self) -> None:
        next(IDS)  # changes

    def generate(self) -> None:
        next(NUMBERS)  # changes

    def nested(self) -> None:
        assert SEEN
        SEEN["all"][0] += 1  # changes

    def assign(self) -> None:
        global total
        total += 1  # changes

    def default(self, memo: list[int] = []) -> None:  # noqa: B006
        memo.append(1)  # changes

    def closure(self) -> None:
        following()

    @cache  # noqa: B019
    def _size(self) -> int:
        return len(self.orders)

    def cached(self) -> int:
        return self._size()  # changes

    def harmless(self) -> object:
        LOG.debug("called")
        self.orders[len(SEEN)] = str(~Right.READ | Right.WRITE)
        return Order.last


@pytest.mark.parametrize(
    ("method", "name"),
    [
        ("place", "Order.last"),
        ("count", ".IDS"),
        ("generate", ".NUMBERS"),
        ("nested", ".SEEN"),
        ("assign", ".total"),
        ("default", "Leaky.default.memo"),
        ("closure", "following.count"),
        ("cached", "Leaky._size"),
    ],
)
def test_a_changed_variable_is_found_with_its_line(method: str, name: str) -> None:
    machine = ObjectMachine(versions(Leaky))
    call(machine, "harmless")
    assert not machine.class_.outside.found
    call(machine, method, *["tea"] * (method == "place"))
    [(found, place)] = machine.class_.outside.found.items()
    file, line = place.split(":")
    assert found.endswith(name)
    assert Path(file).read_text().splitlines()[int(line) - 1].endswith("# changes")


class Counting:
    def __init__(self) -> None:
        self.count = 0

    def add(self) -> int:
        Order.last += 1
        self.count += 1
        return self.count


@pytest.mark.regression
@pytest.mark.ci
def test_a_node_stops_unless_the_change_is_called_harmless(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Counting)
        with suppress(replicated.Uncertain):
            await nodes["s1"].add()
        failure = await nodes.failure("s1")
        assert __file__ in failure
        assert "pass `harmless=['Order.last']`" in failure
        await nodes.start(Counting, harmless=["Order.last"])
        assert await nodes["s1"].add() == 2

    run(body, tmp_path, 1)


class Stamps:
    def __init__(self) -> None:
        self.count = 0

    def add(self) -> int:
        LOG.debug("added at %s", time.time())
        self.count += 1
        return self.count


@pytest.mark.regression
@pytest.mark.ci
def test_a_class_that_reads_the_clock_starts_only_if_that_is_called_harmless(
    tmp_path: Path,
) -> None:
    async def body(nodes: Replicas) -> None:
        with pytest.raises(replicated.ClassError, match=r"pass `harmless=\['time.time'\]`"):
            await nodes.start(Stamps)
        await nodes.start(Stamps, harmless=["time.time"])
        assert await nodes["s1"].add() == 1

    run(body, tmp_path, 1)


class Tags:
    def __init__(self, limit: int = 9) -> None:
        self.tags: set[str] = set()
        self.limit = limit

    def add(self, tag: str, *, times: int = 1) -> set[str]:
        global total
        total += times  # which nothing depends on
        self.tags.add(f"{tag}{replicated.now()}{replicated.uuid4()}")
        return self.tags

    def refuse(self, reason) -> None:  # type: ignore[no-untyped-def]
        raise ValueError(reason)


class Faulty(Tags):
    def listed(self) -> list[str]:
        return list(self.tags)

    def stamp(self) -> None:
        self.limit = time.time_ns()

    def keep(self) -> None:
        self.limit = lambda: 0  # type: ignore[assignment]

    def end(self) -> None:
        os._exit(0 if self.tags else 3)

    @replicated.read
    def peek(self) -> None:
        self.limit += 1


class Cart:
    size = 0

    @cached_property
    def price(self) -> int:
        return 5 * self.size


class Till:
    def __init__(self) -> None:
        self.cart, self.noted = Cart(), 0

    def add(self) -> None:
        self.cart.size += 1

    def pay(self) -> None:
        self.noted = self.cart.price

    def note_day(self) -> None:
        self.noted = int(time.time()) // 86400

    def note_year(self) -> None:
        self.noted = datetime.now(UTC).year

    @replicated.read
    def price(self) -> int:
        return self.cart.price


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("calls", [[("note_day",)], [("add",), ("price",), ("add",), ("pay",)]])
def test_copies_run_at_another_time_and_without_reads(calls: Any) -> None:
    with pytest.raises(replicated.CheckFailed, match="differ in `noted`"):
        replicated.check(Till, calls)


@pytest.mark.slow
def test_a_class_that_passes_is_refused_for_its_clocks() -> None:
    with pytest.raises(replicated.ClassError, match=r"time\.time at .*state.py:\d+"):
        replicated.check(Till, [("add",), ("price",), ("pay",)])


@pytest.mark.regression
@pytest.mark.ci
def test_drawn_calls_show_a_counter_on_a_class() -> None:
    with pytest.raises(replicated.CheckFailed) as failed:
        replicated.check(Shop)
    assert re.fullmatch(
        r"the original and the copy differ in `orders`, after:\n    place\('a'\)\n"
        r"    # the copy starts here, from a snapshot, in another process\n    place\('a'\)\n"
        r"`Order.last` is in no snapshot, and is changed at .*test_outside_state.py:\d+",
        str(failed.value),
    )


@pytest.mark.slow
def test_a_correct_class_passes() -> None:
    with pytest.warns(UserWarning, match="every call of refuse raised"):
        replicated.check(partial(Tags, 3), examples=6)


@pytest.mark.ci
@pytest.mark.slow(but=["calls3-reading `peek` changes the state"])
@pytest.mark.parametrize(
    ("calls", "problem"),
    [
        ([*[mock.call.add("a", times=2)] * 5, ("listed",)], "the original gives"),
        (st.just(("stamp",)), "differ in `limit`"),
        ([("keep",)], "`limit` cannot be saved"),
        ([("peek",)], "reading `peek` changes the state"),
    ],
)
def test_other_faults_are_found(calls: Any, problem: str) -> None:
    with pytest.raises(replicated.CheckFailed, match=problem):
        replicated.check(Faulty, calls)


@pytest.mark.slow
@pytest.mark.parametrize("calls", [[("end",)], [("add", "a"), ("end",)]])
def test_a_call_that_ends_the_process_is_reported(calls: Any) -> None:
    with pytest.raises(replicated.ClassError, match="ended the process"):
        replicated.check(Faulty, calls)


def test_bad_input_is_explained() -> None:
    with pytest.raises(replicated.ClassError, match="at the top level of a module"):
        replicated.check(lambda: Shop(), [])
    for calls, reason in (
        ([("plaec",)], "no public method"),
        ([("place",)], "missing"),
        ("a", "such"),
    ):
        with pytest.raises(TypeError, match=reason):
            replicated.check(Shop, calls)


@pytest.mark.slow
def test_the_example_of_the_manual_also_runs_as_a_script(tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text(f"{SHOP_TEST}\ntest_shop()\n")
    done = subprocess.run([sys.executable, "shop.py"], cwd=tmp_path, capture_output=True, text=True)
    assert "CheckFailed: the original gives 2, and the copy 1" in done.stderr
    assert "`Order.last` is in no snapshot" in done.stderr
