"""Clocks, timers and pauses in the simulator, and ticks in schedules."""

import json
from collections import Counter
from dataclasses import replace
from itertools import pairwise
from random import Random

import pytest
from accordant.conformance import Monitor
from accordant.modelcheck.explore.exhaustive import ExploreOptions, explore
from accordant.pipeline.simulation.schedules import schedule_of
from accordant.testing.campaign import Plan, reproduce
from accordant.testing.state_machine import protocol_machine
from accordant_runtime.contract import NANOSECONDS
from accordant_runtime.membership import make_cluster
from accordant_runtime.schedule import ScheduleError, dumps, loads, schedule_for
from accordant_runtime.simulation.clocks import Clocks
from accordant_runtime.simulation.record import Taken
from accordant_runtime.simulation.replay import ReplayError, replay
from accordant_runtime.simulation.simulator import simulate
from accordant_runtime.step import Crash, Request, Restart, Tick, Timeout
from hypothesis import settings
from hypothesis.stateful import run_state_machine_as_test

from tests.compiling import ROOT
from tests.runtime.building import model_of, module_of, module_path, scratch

SPEC = ROOT / "tests/emit/specs/systems.accord"
LEASE = ROOT / "tests/features/clocks/specs/lease.accord"
M = module_of(SPEC)
CLUSTER = make_cluster(M, {"Node": 2})


def wrong_lease():
    path = scratch() / "wrong_lease.accord"
    path.write_text(LEASE.read_text().replace("asked + 9800", "asked + 9900"))
    return path


def test_clocks_keep_to_the_drift_and_often_reach_it():
    at_bound, starts, pauses = [], set(), 0
    for seed in range(12):
        run = simulate(M, CLUSTER, seed, steps=60, record=True)
        starts |= {*run.schedule.clocks.values()}
        pauses += run.faults.get("pauses", 0)
        ticks = [r for r in run.records if isinstance(r, Taken) and isinstance(r.step, Tick)]
        for before, after in pairwise(ticks):
            real = (after.time - before.time) * 1000
            for (_, old), (_, new) in zip(before.step.clocks, after.step.clocks, strict=True):
                assert abs(new - old - real) * 5000 <= real
                at_bound.append(abs(new - old - real) == real // 5000)
    assert 0.5 < sum(at_bound) / len(at_bound) < 1
    assert len(starts) > 20
    assert pauses > 10


def test_some_clocks_run_as_slow_as_the_drift_allows_and_some_as_fast():
    clocks = Clocks(module_of(LEASE), [f"n{number}" for number in range(20)], Random(0))
    before = {node: clocks.now(node) for node in clocks.readings}
    clocks.advance(1_000_000)
    gains = [clocks.now(node) - start for node, start in before.items()]
    assert (min(gains), max(gains)) == (990, 1010)


@pytest.mark.slow
def test_a_run_replays_from_its_text_and_some_timers_fire_as_early_as_allowed():
    slack = []
    for seed in range(8):
        run = simulate(M, CLUSTER, seed, steps=150, record=True)
        assert simulate(M, CLUSTER, seed, steps=150).outputs == run.outputs
        schedule = loads(M, dumps(M, run.schedule))
        assert schedule == run.schedule
        result, armed = replay(M, schedule), {}
        assert Counter(t.output for t in result.outputs) == Counter(t.output for t in run.outputs)
        for record in result.records:
            step, kinds = record.step, set(map(type, record.effects or ()))
            if isinstance(step, Timeout):
                slack.append(step.now - armed.pop(step.node) - 100)
            elif isinstance(step, Crash) or M.Disarm in kinds:
                armed.pop(step.node, None)
            elif M.Arm in kinds:
                armed.setdefault(step.node, step.now)
    assert min(slack) == 0 < max(slack)


@pytest.mark.ci
def test_long_timers_fire_although_requests_keep_restarting_them():
    module = module_of(ROOT / "tests/features/clocks/specs/timers.accord")
    runs = [simulate(module, make_cluster(module), s, steps=200, record=True) for s in range(10)]
    fired = Counter(type(s.timer) for r in runs for s in r.schedule.steps if isinstance(s, Timeout))
    assert all(fired[timer] >= 5 for timer in module.TIMERS.values()), fired


def tick(first, second=None):
    return Tick((("n1", first * NANOSECONDS), ("n2", (second or first) * NANOSECONDS)))


ARM, FIRE = Request("n1", M.Route("k")), Timeout("n1", M.RetryTimer())


@pytest.mark.parametrize(
    ("steps", "reason"),
    [
        ((FIRE,), "is not armed"),
        ((ARM, tick(99), FIRE), "cannot fire before 100"),
        ((ARM, tick(50), ARM, tick(100), FIRE, FIRE), "step 6: .* is not armed"),
        ((ARM, Crash("n1"), Restart("n1"), tick(100), FIRE), "is not armed"),
        ((tick(5), tick(4)), "runs backwards"),
        ((tick(4999, 5001), tick(9998, 10003)), "step 2: .* exceeds the declared drift of 1/5000"),
        ((tick(5), replace(ARM, now=6)), "`now` is 6, but the clock of n1 reads 5"),
    ],
)
def test_replay_refuses_what_the_clocks_exclude(steps, reason):
    with pytest.raises(ReplayError, match=reason):
        replay(M, schedule_for(M, CLUSTER, steps))


@pytest.mark.parametrize(
    "step",
    [
        {"step": "tick"},
        {"step": "tick", "clocks": {"n1": 1}},
        {"step": "tick", "clocks": {"n1": -1, "n2": 1}},
        {"step": "start", "node": "n1", "now": True},
    ],
)
def test_malformed_readings_are_refused(step):
    data = json.loads(dumps(M, schedule_for(M, CLUSTER, ())))
    with pytest.raises(ScheduleError, match="step 1"):
        loads(M, json.dumps(data | {"steps": [step]}))


def violations(spec, schedule):
    monitor = Monitor(model_of(spec))
    replay(module_of(spec), schedule, monitor)
    return [(v.name, v.step) for v in monitor.violations]


@pytest.mark.slow
def test_seeds_find_a_lease_that_ignores_the_drift():
    spec = wrong_lease()
    plan = Plan(str(module_path(spec)), model=model_of(spec), steps=200)
    found = next(found for seed in range(100) if (found := reproduce(plan, seed)))
    schedule = found.shrunk.schedule
    assert violations(spec, schedule) == [("one_holder", len(schedule.steps))]
    assert len(schedule.steps) <= 8
    assert max(schedule.clocks.values()) < NANOSECONDS


@pytest.mark.slow
def test_a_counterexample_with_ticks_replays_on_the_code():
    spec = wrong_lease()
    found = explore(model_of(spec), ExploreOptions(sizes={"Client": 2}, seconds=60)).found
    schedule = schedule_of(model_of(spec), found.trace, module_of(spec))
    assert violations(spec, schedule) == [("one_holder", len(schedule.steps))]


@pytest.mark.ci
def test_hypothesis_chooses_ticks_and_deliveries_that_the_model_has():
    machine = protocol_machine(M, CLUSTER, model_of(SPEC))
    chosen = settings(max_examples=15, stateful_step_count=30, deadline=None, derandomize=True)
    run_state_machine_as_test(machine, settings=chosen)
