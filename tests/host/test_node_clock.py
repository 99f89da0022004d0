"""`now` continues across restarts and reboots, timers keep to it, and peers check its rate."""

import asyncio
import json
import time
from pathlib import Path
from random import Random
from types import SimpleNamespace
from typing import Any

import pytest
from accordant_runtime.host import node_clock
from accordant_runtime.host.node_clock import NodeClock, SystemClock
from accordant_runtime.host.timing import drift
from accordant_runtime.host.timing import suspension as clocks
from accordant_runtime.host.timing.drift import Comparison

from tests.emit.building import loaded
from tests.host.applications import eventually
from tests.host.linked import Nodes

M = loaded("tests/host/timed.accord")
MS, SECOND = 10**6, 10**9


class Manual(SystemClock):
    """Clocks that stand still until the test moves them; `rate` lets them run."""

    def __init__(self, rate: float = 0.0) -> None:
        self.up, self.day, self.name = 5 * SECOND, 1000 * SECOND, "first"
        self._rate, self._began = rate, time.monotonic_ns()

    def elapsed(self) -> int:
        return self.up + int(self._rate * (time.monotonic_ns() - self._began))

    def wall(self) -> int:
        return self.day

    def boot(self) -> str:
        return self.name


async def look(nodes: Nodes) -> int:
    await nodes["n1"].request(M.Look())
    now: int = nodes.apps["n1"].outputs[-1].time
    return now


def test_the_clock_continues_across_restarts_and_reboots(tmp_path: Path) -> None:
    nodes, clock = Nodes(M, {"Node": 1}, tmp_path, trace=tmp_path / "trace"), Manual()

    async def body() -> None:
        await nodes.start("n1", clock=clock)
        assert await look(nodes) == 1_000_000
        await nodes.kill("n1")
        clock.up, clock.day = clock.up + 7 * SECOND, 0  # within a boot, the wall clock is ignored
        await nodes.start("n1", clock=clock)
        assert await look(nodes) == 1_007_000
        await nodes.kill("n1")
        clock.up, clock.day, clock.name = 2 * SECOND, 60 * SECOND, "second"
        await nodes.start("n1", clock=clock)
        assert await look(nodes) == 1_067_000
        assert not nodes.logged("wall clock went back")

    nodes.run(body)
    lines = [json.loads(line) for line in (tmp_path / "trace").read_text().splitlines()]
    times = [1_000_000, 1_007_000, 1_067_000]
    assert [line["step"]["now"] for line in lines if "step" in line] == [times[0], *times]
    assert [line["begin"]["clock"] // MS for line in lines if "begin" in line] == times


def test_the_clock_does_not_go_back_with_the_wall_clock(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(node_clock, "RESERVED", 50 * MS)
    nodes, clock = Nodes(M, {"Node": 1}, tmp_path), Manual()

    async def body() -> None:
        await nodes.start("n1", clock=clock)
        clock.up += 49 * MS
        before = await look(nodes)
        await nodes.kill("n1")
        rebooted = Manual(rate=1.0)
        rebooted.day, rebooted.name = 400 * SECOND, "second"
        await nodes.start("n1", clock=rebooted)
        after = await look(nodes)
        assert before <= after <= 1_000_001 + (rebooted.elapsed() - rebooted.up) // MS
        assert nodes.logged("wall clock went back")[0]["seconds"] == 600
        assert nodes.metric("n1", "clock_violations_total", peer="n1") == 1

    nodes.run(body)


@pytest.mark.ci
@pytest.mark.parametrize("restart", [False, True])
def test_a_timer_waits_for_the_nodes_clock(tmp_path: Path, restart: bool) -> None:
    nodes, clock = Nodes(M, {"Node": 1}, tmp_path), Manual()

    async def body() -> None:
        await nodes.start("n1", clock=clock)
        await nodes["n1"].request(M.Wait())
        if restart:
            await nodes["n1"].stop()
            await nodes.start("n1", clock=clock)
        clock.up += 50 * MS - 1
        await asyncio.sleep(0.12)
        assert not nodes.apps["n1"].outputs
        clock.up += 1
        await eventually(lambda: nodes.apps["n1"].outputs)
        assert nodes.apps["n1"].outputs == [M.Rang(50)]

    nodes.run(body)


@pytest.mark.parametrize("seed", range(20))
def test_latency_raises_no_alarm(seed: int) -> None:
    random, comparison, real = Random(seed), Comparison(1, 100), 0
    own, other = random.choice([(99, 101), (101, 99)])
    for _ in range(300):
        asked = real = real + random.randrange(SECOND)
        read = asked + int(random.paretovariate(0.5) * 1000)
        real = read + int(random.paretovariate(0.5) * 1000)
        assert not comparison.add(asked * own // 100, 7 + read * other // 100, real * own // 100)


@pytest.mark.parametrize(("rate", "sign"), [(1.021, 1), (0.979, -1)])
def test_a_small_excess_adds_up_to_an_alarm(rate: float, sign: int) -> None:
    comparison = Comparison(1, 100)
    excesses = [
        comparison.add(second * SECOND, int(rate * second * SECOND), second * SECOND + 20 * MS)
        for second in range(60)
    ]
    assert not any(excesses[:10])
    assert sign * next(filter(None, excesses)) > 0


@pytest.mark.ci
def test_peers_report_a_clock_that_breaks_the_bound(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(drift, "SECONDS", 0.02)
    nodes = Nodes(M, {"Node": 3}, tmp_path)

    def alarms(id: str, peer: str) -> float:
        return nodes.metric(id, "clock_violations_total", peer=peer)

    async def body() -> None:
        for id, rate in (("n1", 0.99), ("n2", 1.01), ("n3", 1.5)):
            await nodes.start(id, clock=Manual(rate))
        await eventually(lambda: alarms("n1", "n3") > 1 and alarms("n3", "n2") > 1)
        assert alarms("n1", "n2") == alarms("n2", "n1") == 0
        lines = nodes.logged("clock drift bound broken")
        reasons = [line["reason"] for line in lines if (line["node"], line["peer"]) == ("n1", "n3")]
        assert len(reasons) == 1
        assert "has gained" in reasons[0]

    nodes.run(body)


def test_a_pausing_node_stores_that_a_timer_fired_before_its_message_leaves(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise the timer fires again after a kill."""
    module = loaded("tests/host/pausing.accord")
    nodes, commits = Nodes(module, {}, tmp_path), []

    async def body() -> None:
        await nodes.start("c1")
        host = nodes["c1"]
        await host.request(module.Wait())
        steps, before = host._steps, host._steps._store.commits
        monkeypatch.setattr(host._peers, "send", lambda *_: commits.append(steps._store.commits))
        steps._timers.skip(61)
        await host.request(module.Count())  # in one batch with the timeout
        assert commits == [before + 1]

    nodes.run(body)


class Linux:
    """Stands for the module `time` on a machine whose clocks NTP slews by a twelfth."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, boot: Path) -> None:
        self.raw, self.slewed, self.suspended, self.day = 900 * SECOND, 500 * SECOND, 0, 10**18
        boot.write_text("first\n")
        for module in clocks, node_clock:
            monkeypatch.setattr(module, "time", self)
            monkeypatch.setattr(module, "CLOCK", "boot")
        monkeypatch.setattr(clocks, "sys", SimpleNamespace(platform="linux"))
        monkeypatch.setattr(clocks, "_suspended", 0)
        monkeypatch.setattr(node_clock, "_BOOT_ID", boot)

    def run(self, seconds: int) -> None:
        self.raw += seconds * SECOND
        self.slewed += seconds * SECOND * 13 // 12
        self.day += seconds * SECOND * 13 // 12

    def clock_gettime_ns(self, clock: object) -> int:
        return self.slewed + self.suspended if clock == "boot" else self.raw

    def monotonic_ns(self) -> int:
        return self.slewed

    def time_ns(self) -> int:
        return self.day


def test_the_clock_counts_suspension_but_no_slewing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    machine = Linux(monkeypatch, tmp_path / "boot")
    clock = NodeClock(SystemClock(), {})
    start, sleep = clock.read(), clocks.Sleep(clock.asleep)
    machine.run(120)
    assert (clock.read() - start, sleep.since()) == (120 * SECOND, 0)
    machine.suspended += 7 * SECOND
    assert (clock.read() - start, sleep.since()) == (127 * SECOND, 7)


def test_a_note_from_the_slewed_clock_continues(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    machine = Linux(monkeypatch, tmp_path / "boot")
    older = {"clock": (600 * SECOND, machine.day, "first", 100 * SECOND)}
    machine.run(12)
    machine.day -= 50 * SECOND  # ignored within one boot
    notes: dict[Any, Any] = {}
    assert NodeClock(SystemClock(), older).reserve(notes.__setitem__) == 613 * SECOND
    assert notes["clock"][2] != "first"  # an older runtime must not add this offset to its clock
    machine.run(12)
    assert NodeClock(SystemClock(), notes).read() == 625 * SECOND
    (tmp_path / "boot").write_text("second\n")
    machine.raw = machine.slewed = SECOND
    machine.day += 100 * SECOND
    assert NodeClock(SystemClock(), notes).read() == 726 * SECOND
    assert NodeClock(SystemClock(), older).read() == 676 * SECOND
