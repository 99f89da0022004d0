"""Simulations and replays keep the bounds, conformance checks them, and nodes monitor them."""

import asyncio
from functools import cache
from random import Random

import accordant
import pytest
from accordant.conformance.monitor import Monitor
from accordant.emit import emit
from accordant.testing.state_machine import protocol_machine
from accordant_runtime.cluster.plan import cluster_with
from accordant_runtime.host.timing import drift
from accordant_runtime.host.timing.drift import Comparison
from accordant_runtime.schedule import dumps, loads
from accordant_runtime.simulation.replay import ReplayError, replay
from accordant_runtime.simulation.simulator import simulate
from hypothesis import HealthCheck, settings
from hypothesis.stateful import run_state_machine_as_test

from tests.compiling import compile_text, model_of
from tests.emit.building import loaded_text
from tests.features.time_bounds.variants import text_of
from tests.host.applications import eventually
from tests.host.linked import Nodes
from tests.host.test_node_clock import MS, SECOND, Manual

SIZES = {
    "heartbeat": {"Peer": 1, "Monitor": 1},
    "links": {"Source": 1, "Sink": 2},
    "receipt_lease": {"Server": 1, "Client": 2},
    "watchdog": {"Server": 1, "Client": 2},
}

BELL = """protocol Bell
clocks drift 1 percent, timers late 100, messages within 200
request Wait
request Cancel
output Rang
role Node never crashes:
    timer bell after 20 to 30
    on request Wait: arm bell
    on request Cancel: disarm bell
    on timeout bell: output Rang
"""


@cache
def module_of(text):
    source = emit(compile_text(text).protocol, spec_path="test.accord", proved=False)
    return loaded_text(source, f"bounded_{abs(hash(text))}")


def runs(name, module, seeds, model=None):
    for seed in range(seeds):
        monitor = model and Monitor(model)
        cluster = cluster_with(module, SIZES[name], {})
        yield simulate(module, cluster, seed, steps=100, observer=monitor, record=True), monitor


@pytest.mark.ci
@pytest.mark.slow(but=["links"])
@pytest.mark.parametrize("name", SIZES)
def test_simulations_conform_and_replay(name):
    module, model = module_of(text_of(name)), model_of(text_of(name))
    for run, monitor in runs(name, module, 6, model):
        assert monitor.violations == []
        assert not replay(module, loads(module, dumps(module, run.schedule))).skipped


@pytest.mark.ci
@pytest.mark.parametrize(
    ("name", "old", "new", "violation", "obstacle"),
    [
        ("watchdog", "late 100", "late 900", "timers are on time", "more than 100 ms late"),
        ("receipt_lease", "within 50", "within 900", "sent within 50 ms", "more than 50 ms ago"),
        ("heartbeat", "within 50", "within 60", "messages are on time", "has to be delivered"),
    ],
    ids=["watchdog", "receipt_lease", "heartbeat"],
)
def test_a_run_under_a_looser_bound_does_not_conform_or_replay(name, old, new, violation, obstacle):
    loose, strict = module_of(text_of(name, old, new)), module_of(text_of(name))
    model = model_of(text_of(name, invariants=False))
    run, monitor = next(one for one in runs(name, loose, 30, model) if one[1].violations)
    assert violation in str(monitor.violations[0])
    text = dumps(loose, run.schedule).replace(loose.SPEC_SHA256, strict.SPEC_SHA256)
    with pytest.raises(ReplayError, match=obstacle):
        replay(strict, loads(strict, text))


@pytest.mark.slow
def test_the_state_machine_keeps_the_bounds():
    text = text_of("heartbeat")
    module = module_of(text)
    machine = protocol_machine(
        module, cluster_with(module, SIZES["heartbeat"], {}), model=model_of(text)
    )
    quick = settings(
        max_examples=20, deadline=None, database=None, suppress_health_check=list(HealthCheck)
    )
    run_state_machine_as_test(machine, settings=quick)


@pytest.mark.ci
def test_a_node_reports_overdue_timers(tmp_path):
    module, clock = module_of(BELL), Manual()
    nodes = Nodes(module, {"Node": 1}, tmp_path)

    async def late_by(milliseconds, cancel=False):
        rung = len(nodes.apps["n1"].outputs)
        await nodes["n1"].request(module.Wait())
        if cancel:
            await asyncio.sleep(0.05)  # it wakes too early by the node's clock, and runs on
        clock.up += (30 + milliseconds) * MS
        if cancel:
            await nodes["n1"].request(module.Cancel())
        else:
            await eventually(lambda: len(nodes.apps["n1"].outputs) > rung)
        return nodes.metric("n1", "timer_violations_total", timer="bell")

    async def body():
        await nodes.start("n1", clock=clock)
        assert [await late_by(100), await late_by(101), await late_by(101, True)] == [0, 1, 2]
        (line,) = nodes.logged("timer lateness bound broken")
        assert (line["timer"], line["reason"]) == ("bell", "it is 101 ms late; the bound is 100 ms")
        await nodes["n1"].request(module.Wait())
        await nodes["n1"].stop()
        await nodes.start("n1", clock=clock)
        assert nodes.metric("n1", "timer_violations_total", timer="bell") == 1

    nodes.run(body)


@pytest.mark.ci
def test_a_trace_is_checked_without_the_bounds_and_says_so(tmp_path):
    (spec := tmp_path / "heartbeat.accord").write_text(text_of("heartbeat"))
    text, traces = spec.read_text(), tmp_path / "traces"
    nodes = Nodes(module_of(text), SIZES["heartbeat"], tmp_path)
    traces.mkdir()

    async def body():
        for id in ("m1", "p1"):
            nodes.options = {"trace": traces / f"{id}.trace"}
            await nodes.start(id)
        await eventually(lambda: "deliver" in (traces / "m1.trace").read_text())

    nodes.run(body)
    result = accordant.check_trace(traces, spec=spec)
    assert result.status == "conforms"
    assert "not checked: the bounds on timers and messages" in result.text


@pytest.mark.ci
def test_nodes_report_a_slow_frame(tmp_path, monkeypatch):
    monkeypatch.setattr(drift, "SECONDS", 0.02)
    nodes, clock = Nodes(module_of(BELL), {"Node": 2}, tmp_path), Manual()
    taken, frames = drift.DriftMonitor.frame, []

    def frame(monitor, peer, kind, body):
        frames.append(kind)
        clock.up += 300 * MS * (len(frames) > 8 and kind == drift.PING)
        taken(monitor, peer, kind, body)

    def alarms():
        pairs = ("n1", "n2"), ("n2", "n1")
        return sum(nodes.metric(id, "delay_violations_total", peer=peer) for id, peer in pairs)

    monkeypatch.setattr(drift.DriftMonitor, "frame", frame)

    async def body():
        await nodes.start("n1", "n2", clock=clock)
        assert alarms() == 0
        await eventually(alarms)
        assert len(frames) > 8
        assert "the bound is 200 ms" in nodes.logged("message delay bound broken")[0]["reason"]

    nodes.run(body)


@pytest.mark.parametrize(("own", "other"), [(99, 101), (101, 99), (100, 100)])
def test_the_proved_delay_is_never_above_the_real_one(own, other):
    comparison, random, real = Comparison(1, 100), Random(own), 0
    for _ in range(300):
        asked = real = real + random.randrange(SECOND)
        there, back = random.randrange(50 * MS), random.randrange(50 * MS)
        reading, real = (asked + there) * other // 100, asked + there + back
        arrived, asked = real * own // 100, asked * own // 100
        assert comparison.delay(reading, arrived) <= back + 5
        assert comparison.delay(reading, arrived, asked) <= max(there, back) + 5
        comparison.add(asked, reading, arrived)
    assert comparison.delay(reading, arrived + 100 * MS) >= 99 * MS
