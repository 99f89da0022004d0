"""Refuting `eventually` with concrete times: what is found, and what must not be confirmed."""

import re
from dataclasses import replace
from pathlib import Path

import accordant
import pytest
from accordant.conformance import Monitor
from accordant.deadline import allowance
from accordant.errors import UsageError
from accordant.finite.steps.successors import machine
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.instances.initial_states import starts
from accordant.modelcheck.liveness.concrete.events import Events
from accordant.modelcheck.liveness.concrete.recurrence import avoids_for_ever
from accordant.modelcheck.liveness.concrete.runs import Environment, Happen, Run
from accordant.modelcheck.liveness.survey import with_sets
from accordant.modelcheck.sizes.scope import Scope, Sizes
from accordant.pipeline.files.modules import module_of
from accordant.pipeline.proof.liveness import stuck_runs
from accordant.pipeline.proof.liveness.stuck_runs import StuckRuns
from accordant.testing.liveness.hasty import HastyRun
from accordant_runtime.membership import make_cluster
from accordant_runtime.schedule import Stabilization
from accordant_runtime.simulation.simulator import simulate
from accordant_runtime.step import Timeout

from tests.compiling import compile_text, model_of

SPECS = Path(__file__).with_name("stuck")


def text_of(name, *edits):
    text = (SPECS / f"{name}.accord").read_text("utf-8")
    for old, new in edits:
        assert text.count(old) == 1
        text = text.replace(old, new)
    return text


def searched(text, work, seed=0):
    spec = compile_text(text)
    model = spec.model
    search = StuckRuns(spec.protocol, model, model.eventualities[0], seed)
    return confirmed(model, search.refutation(work))


def case(name, seed):
    is_quick = seed == 0 and name in (
        "last_attempt_setting",
        "endless_retry",
        "lost_result",
        "counted_twice",
    )
    return pytest.param(name, seed, marks=pytest.mark.ci if is_quick else pytest.mark.slow)


@pytest.mark.slow(but=["lost_result-0"])
@pytest.mark.parametrize(
    ("name", "seed"),
    [case(path.stem, seed) for path in sorted(SPECS.glob("*.accord")) for seed in range(3)],
)
def test_a_stuck_job_is_found(name, seed):
    found = searched(text_of(name), 8, seed)
    assert found is not None
    assert found.endless.again < len(found.trace.steps)


ANSWERED_DELETE = ("await Db.delete(job)", "await Db.delete(job) until answered")
FIXES = {
    "last_attempt": [(" and jobs[job].attempts < MAX_ATTEMPTS by", " by")],
    "stalled_child": [
        (
            "MAX_STALLS:\n                jobs[job].status := Failed\n",
            "MAX_STALLS:\n                jobs[job].status := Failed\n"
            "                move_parent(job, Failed)\n",
        )
    ],
    "endless_retry": [("if ok:", "if ok or jobs[job].failures >= 100:")],
    "forgotten_renewal": [
        ANSWERED_DELETE,
        ("role Worker:\n", "role Worker:\n    held: option Job\n"),
        (
            "answered\n        arm renew(job)",
            "answered\n        if held = some job: arm renew(job)",
        ),
        (
            "if next is some job:\n            arm",
            "held := next\n        if next is some job:\n            arm",
        ),
        ("disarm renew(job)", "disarm renew(job)\n            held := none"),
    ],
    "pruned_heartbeat": [
        (
            "row.worker is some run and heartbeats[run] is some beat and beat + STALLED <= now",
            "not (row.worker is some run and heartbeats[run] is some beat "
            "and now < beat + STALLED)",
        )
    ],
}


@pytest.mark.slow
@pytest.mark.parametrize("name", FIXES)
def test_a_repaired_queue_is_not_refuted(name):
    assert searched(text_of(name, *FIXES[name]), 5) is None


@pytest.mark.slow
def test_a_renewal_that_outlasts_its_job_is_found():
    """It is under way while the job ends, and then arms its timer again."""
    assert searched(text_of("forgotten_renewal", ANSWERED_DELETE), 8) is not None


@pytest.mark.ci
def test_a_violation_of_safety_does_not_hide_a_stuck_job():
    text = text_of("lost_result") + "safety never: false\n"
    assert searched(text, 8) is not None


@pytest.mark.ci
@pytest.mark.parametrize(
    ("constant", "condition"),
    [("flag: bool", "flag"), ("flag: bool", "not flag"), ("active: set Node", "self in active")],
)
def test_a_wait_is_found_whichever_value_of_a_shared_constant_it_needs(constant, condition):
    code = f"    every 100:\n        if {condition}: done := true"
    text = WAITS.format(code, "", "n.done").replace("role Node", f"const {constant}\nrole Node")
    assert searched(text, 1) is not None


def test_a_spec_whose_code_cannot_be_made_is_left_to_the_model_checker(monkeypatch):
    def refuse(protocol):
        raise UsageError("too large")

    monkeypatch.setattr(stuck_runs, "module_of", refuse)
    assert searched(text_of("lost_result"), 8) is None


def test_each_phase_times_the_running_timers_anew():
    spec = compile_text(WAITS.format("    every 100: count += 1", "", "n.done"))
    module = module_of(spec.protocol)
    begun = simulate(module, make_cluster(module), 0, steps=0, record=True).schedule
    schedule = replace(begun, stable=Stabilization("ends", 0, 1, 0))
    run = HastyRun(module, Monitor(spec.model), schedule)

    def prefix():
        first = run.interlude()
        while first.now < 1000:
            yield first.next()
        second = run.interlude()
        while not isinstance(step := second.next(), Timeout):
            yield step
        yield step

    run.play(prefix())
    assert 1000 <= run.steps[-1].time <= 1100


@pytest.mark.ci
def test_the_report_shows_the_row_of_the_stuck_job():
    result = accordant.verify(SPECS / "last_attempt.accord", jobs=1)
    (claim,) = result.data["eventualities"]
    assert claim["status"] == "refuted"
    job = claim["lasso"]["values"]["j"]
    row = claim["lasso"]["rows"][f"Db.jobs[{job}]"]
    assert row.startswith("some Row(Open, 3, ")
    assert f"{job} is stuck with Db.jobs[{job}] = {row}" in result.text
    assert f"{job} is stuck with Db.jobs[{job}]" in result.html()
    assert f"{job} is stuck with Db.jobs[{job}]" in result.junit()
    assert f"{job} is stuck with Db.jobs" in result.sarif()  # which escapes brackets
    assert claim["lasso"]["excerpt"]
    assert f"chooses {job}" in result.text
    assert "→ none, chooses" not in result.text
    assert not re.search(r"\d\.\d{3}", result.text)


@pytest.mark.ci
def test_nested_writes_to_a_record_do_not_try_all_integers():
    model = model_of(text_of("stalled_child", *FIXES["stalled_child"]))
    finish = next(a for a in model.actions if a.name == "Redis.finish_of_worker_runs")
    assert " in sorted(" not in machine(model).updates(finish).source


# --- the confirmation alone, from the state in which all nodes have just started ------------------

WAITS = """protocol Waits
clocks drift 1 percent
opaque Token
counter Turn
request Begin
request Nudge
ask ready(): bool
role Node single never crashes:
    begun: bool
    done: bool
    since: int
    count: int
    turn: Turn
    token: option Token
    on request Begin when not begun: begun := true
{}
eventually ends when stable{}: forall n: Node: n.begun leads to {}
"""


def is_confirmed(code, provisos="", goal="n.done", literals=(10, 100)):
    lines = "\n".join(f"    {line}" for line in code.splitlines())
    model = model_of(WAITS.format(lines, provisos, goal))
    (claim,) = model.eventualities
    events = Events(model, claim)
    scope = Scope(tuple(Sizes(1, 1, 2).by_name(model).items()))
    run = Run(events, next(starts(model, with_sets(model, scope), {}, offsets=False)), {})
    environment = Environment(claim.without, {}, min)
    run.settle(environment, ())
    (node,) = run.state.carriers[claim.variables[0].sort]
    assert run.play(Happen(events.requests[0], (node,)))
    return avoids_for_ever(run, (node,), environment, literals, allowance(20))


HEARTBEAT = "every {}: since := now\ntimer check after 7001 to 7001\non start: arm check\n"
CHECK = "on timeout check:\n    if since + 5000 < now: done := true\n    arm check"
RACE = """timer slow after {}
timer fast after 20 to 20
timer lure after 190 to 190
on start:
    arm slow
    arm lure
on timeout lure: arm fast
on timeout fast: done := true
on timeout slow:
    disarm fast
    arm slow
    arm lure"""

ENDLESS = {
    "idle": ("every 100:\n    if count > 0: done := true",),
    "no_timer": ("on request Nudge: since := now",),
    "growing_count": ("every 100:\n    count += 2\n    if count < 0: done := true",),
    "growing_counter": ("every 100:\n    turn += 1\n    if turn = zero: done := true",),
    "backoff": ("every 100:\n    if since <= now:\n        count += 1\n"
                "        since := now + 10 * count\n    if count < 0: done := true",),
    "fresh_values": ("every 100:\n    let new = fresh Token\n"
                     "    if token = some new: done := true\n    token := some new",),
    "punctual_heartbeat": (HEARTBEAT.format(5000) + CHECK,),
    "unfair_question": ("every 100:\n    if ask ready(): done := true",),
    "unfair_request": ("on request Nudge when now > 1000000: done := true",),
    "excused_timer": ("timer t\non start: arm t\non timeout t: done := true", " without t"),
    "race_of_fixed_delays": (RACE.format("200 to 200"),),
}  # fmt: skip

ENDING = {
    "far_deadline": ("every 100:\n    if now > 1000000000000: done := true",),
    "far_timer": ("timer t after 86400000 to 86400000\non start: arm t\n"
                  "on timeout t: done := true\nevery 100: count += 1",),
    "late_limit": ("every 100:\n    count += 1\n    if count = 1000000: done := true",),
    "late_counter": ("every 100:\n    turn += 1\n    if turn = 16: done := true",),
    "rare_reading": ("every 100:\n    if now % 77700 = 0: done := true",),
    "timer_armed_later": ("timer t\non timeout t: done := true\n"
                          "every 100:\n    if now > 500000: arm t if idle",),
    "slow_heartbeat": (HEARTBEAT.format(5002) + CHECK,),
    "goal_of_time": ("", "", "n.now > 1000000000"),
    "goal_between_rounds": ("every 100: since := now", "", "n.now = n.since + 50"),
    "fair_question": ("every 100:\n    if ask ready(): done := true", " with fair ready"),
    "fair_request_later": ("on request Nudge when now > 1000000: done := true", " with fair Nudge"),
    "race_of_random_delays": (RACE.format("200 to 300"),),
    "time_stands_still": ("timer t after 0 to 0\non timeout t: arm t\n"
                          "every 100:\n    arm t\n    if now > 100: done := true",),
}  # fmt: skip


@pytest.mark.parametrize("name", ENDLESS)
def test_an_endless_wait_is_confirmed(name):
    assert is_confirmed(*ENDLESS[name])


@pytest.mark.parametrize("name", ENDING)
def test_a_wait_that_ends_is_not_confirmed(name):
    assert not is_confirmed(*ENDING[name])


def test_the_bound_of_a_counter_is_not_widened_to_a_duration():
    assert is_confirmed(*ENDLESS["growing_counter"], literals=[1000])


@pytest.mark.ci
def test_a_state_with_very_many_numbers_is_not_given_to_the_solver():
    def code(count):
        names = [f"number{n}" for n in range(count)]
        tests = "".join(f"\n    if {name} > 0: done := true" for name in names)
        return "".join(f"{name}: int\n" for name in names) + f"every 100:{tests}"

    assert is_confirmed(code(3))
    assert not is_confirmed(code(50))
