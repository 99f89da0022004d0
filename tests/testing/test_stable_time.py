"""Slow calls and clock drift in the simulator's stable phase."""

import json
from dataclasses import replace
from random import Random

import accordant
import pytest
from accordant.conformance import Monitor
from accordant.errors import UsageError
from accordant.pipeline.simulation.call_times import call_times
from accordant.testing.liveness.runs import StableRun
from accordant_runtime.load import load
from accordant_runtime.schedule import ScheduleError, dumps, loads
from accordant_runtime.simulation.stable_time import StableTime

from tests.job_queue.versions import first_queue
from tests.testing.test_liveness import phases, plan_of, written

BEATS = """
protocol Beats
clocks drift 5 percent
message Beat
role Holder single never crashes:
    every 99: send Beat to Monitor
role Monitor single never crashes:
    until: int = 0
    on Beat: until := now + 100
eventually keeps when stable: true leads to always Monitor.now < Monitor.until
"""
LEASED = """
protocol Leased
clocks drift 0
service Db:
    until: int
    done: bool
    operation claim(): until := now + 500
    operation finish():
        if now < until: done := true
service Job:
    operation work(): bool = true
role Worker single:
    every 50:
        await Db.claim()
        let worked = await Job.work()
        if worked: await Db.finish()
eventually ends when stable: true leads to Db.done
"""


def first_stuck(text, seeds, steps=4, **options):
    runs = phases(plan_of(written(text), steps=steps, **options), seeds)
    return next((run for run in runs if run.stuck), None)


@pytest.mark.slow
def test_a_call_that_outlasts_a_lease_is_a_livelock():
    assert first_stuck(LEASED, 4, call_times={"Job.work": 499}) is None
    run = first_stuck(LEASED, 4, call_times={"Job.work": 500})
    schedule = loads(run.module, dumps(run.module, run.schedule))
    assert schedule.stable.call_times == {"Job.work": 500}
    assert StableRun(run.module, run.monitor, schedule).play(strict=True).records == run.records


@pytest.mark.slow
def test_a_declared_drift_lets_a_lease_lapse():
    assert first_stuck(BEATS.replace("every 99", "every 89"), 8, steps=40) is None
    run = first_stuck(BEATS, 8, steps=40)
    assert loads(run.module, dumps(run.module, run.schedule)).stable.drift


def test_a_schedule_without_the_new_fields_has_no_drift():
    plan = plan_of(written(BEATS), steps=4)
    run = next(phases(plan, 1))
    data = json.loads(dumps(run.module, run.prefix))
    del data["stable"]["drift"]
    schedule = loads(run.module, json.dumps(data))
    assert schedule.stable == replace(run.stable, drift=False)
    again = StableRun(run.module, Monitor(plan.model), schedule).play(strict=True)
    readings = [dict(r.step.clocks) for r in again.records if hasattr(r.step, "clocks")]
    assert len(readings) > 2
    assert len({clocks["h1"] - clocks["m1"] for clocks in readings}) == 1


@pytest.mark.parametrize(
    "wrong",
    [{"call_times": {"Job.rest": 1}}, {"call_times": {"Job.work": -1}}, {"drift": 1}, {"other": 1}],
)
def test_a_wrong_stable_phase_is_refused(wrong):
    run = next(phases(plan_of(written(LEASED), steps=4), 1))
    data = json.loads(dumps(run.module, run.prefix))
    data["stable"] |= wrong
    with pytest.raises(ScheduleError, match="call_times"):
        loads(run.module, json.dumps(data))


def test_a_drifting_clock_reaches_a_time_exactly_when_it_is_due():
    random = Random(0)
    time = StableTime("abcd", (7, 100), random)
    for _ in range(200):
        node = random.choice("abcd")
        target = time.local(node) + random.randrange(1, 10**9)
        time.advance(time.when(node, target) - time.real)
        assert target <= time.local(node) <= target + 1
    assert {round(time.local(node) / time.real, 2) for node in "abcd"} == {0.93, 1.07}


def test_the_most_specific_time_counts():
    module = load(first_queue())
    times = call_times(module, "Database.claim=0,5,Database=9")
    assert times == {
        "Database.enqueue": 9,
        "Database.lookup": 9,
        "Database.record": 9,
        "Payments.charge": 5,
    }
    assert call_times(module, {"Payments": 700}) == {"Payments.charge": 700}
    assert set(call_times(module, 3).values()) == {3}


@pytest.mark.ci
@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"call_time": 0.7}, "whole number of milliseconds"),
        ({"call_time": -1}, "whole number of milliseconds"),
        ({"call_time": "Payment=1"}, "`Payment` is not called; the operations are"),
        ({"call_time": "1,2"}, "two times are given for all calls"),
        ({"call_time": 1, "safety_only": True}, "no stable phase"),
        ({"call_time": 1, "replay": "run.json"}, "a schedule has its own"),
    ],
)
def test_a_wrong_call_time_is_refused(options, message):
    with pytest.raises(UsageError, match=message):
        accordant.simulate(first_queue(), **options)


@pytest.mark.ci
def test_a_call_time_that_could_have_no_effect_is_refused():
    with pytest.raises(UsageError, match="Beats calls no service"):
        accordant.simulate(written(BEATS), call_time=1)
    with pytest.raises(UsageError, match="needs an `eventually`"):
        accordant.simulate(written(LEASED.partition("eventually")[0]), call_time=1)


@pytest.mark.slow
def test_the_first_job_queue_never_ends_a_job_that_outlasts_its_lease(tmp_path):
    saved = tmp_path / "stuck.json"
    result = accordant.simulate(
        first_queue(), call_time="Payments.charge=700", seeds=8, save=saved, jobs=1
    )
    cause = "slow calls are the cause: `Payments.charge` takes 700 ms"
    assert cause in str(result)
    assert cause in str(accordant.simulate(first_queue(), replay=saved))
    assert accordant.simulate(first_queue(), call_time="Payments.charge=300", seeds=8, jobs=1).ok
