"""`eventually` in the simulator: stable phases, stuck runs, their replay, and the reports."""

import json
from collections import Counter
from dataclasses import replace
from functools import partial
from pathlib import Path
from textwrap import dedent
from xml.etree import ElementTree

import accordant
import pytest
from accordant.conformance import Monitor
from accordant.errors import UsageError
from accordant.pipeline.simulation.play import ModelBasedTest
from accordant.report.html.recovery import recovery_plots
from accordant.testing.campaign import Plan, reproduce, simulate_seed, stable_runs
from accordant.testing.liveness.runs import StableRun
from accordant.testing.model_based import directed
from accordant_runtime.load import load
from accordant_runtime.schedule import ScheduleError, dumps, loads
from accordant_runtime.simulation.faults import PRESETS
from accordant_runtime.step import Crash, Deliver, Timeout

from tests.runtime.building import model_of, module_path, scratch

SPECS = Path(__file__).with_name("liveness")


def written(text):
    path = scratch() / f"live_{abs(hash(text)):x}.accord"
    path.write_text(dedent(text))
    return path


def plan_of(spec, **options):
    return Plan(str(module_path(spec)), model=model_of(spec), **{"steps": 40, **options})


def phases(plan, seeds):
    """Yield the run with a stable phase of each seed."""
    module, monitor = load(plan.module), Monitor(plan.model)
    for seed in range(seeds):
        faulty = simulate_seed(plan, module, seed, monitor, record=True).schedule
        yield from stable_runs(plan, module, seed, monitor, faulty, plan.liveness(module))


def endings(text, seeds=8, **options):
    runs = phases(plan_of(written(text), **options), seeds)
    return Counter("recovered" if r.ending == "met" and r.recovery else r.ending for r in runs)


def first_stuck(plan, seeds=100):
    seed = next(run.stable.seed for run in phases(plan, seeds) if run.stuck)
    return reproduce(plan, seed, max_replays=200)


def simulate(text, **options):
    spec = written(text)
    options = {"seeds": 8, "steps": 40, "jobs": 1, **options}
    return accordant.simulate(module_path(spec), spec=spec, **options)


# --- reported bugs and their fixes ---------------------------------------------------------------


@pytest.mark.slow
def test_a_node_that_is_behind_blocks_every_poll():
    plan = plan_of(SPECS / "prevote_broken.accord")
    found = first_stuck(plan)
    assert (found.violation.kind, found.violation.name) == ("liveness", "elects")
    assert "ignores every `PollYes`" in found.violation.detail
    assert "has stopped" in found.violation.detail
    assert len(found.shrunk.schedule.steps) <= 12
    module = load(plan.module)
    again = loads(module, dumps(module, found.shrunk.schedule))
    assert StableRun(module, Monitor(plan.model), again).play(strict=True).stuck


@pytest.mark.slow
def test_the_leaver_with_the_longest_log_does_not_campaign():
    found = first_stuck(plan_of(SPECS / "selfremove_broken.accord", sizes={"Node": 2}))
    assert f"{found.schedule.cluster.leaver} ignores every timeout `election`" in str(
        found.violation
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "nodes"), [("prevote", 3), ("prevote", 5), ("selfremove", 2), ("selfremove", 3)]
)
def test_the_fixes_recover(name, nodes):
    runs = list(phases(plan_of(SPECS / f"{name}_fixed.accord", sizes={"Node": nodes}), 24))
    assert {run.ending for run in runs} == {"met"}
    assert sum(run.recovery is not None for run in runs) >= 12


@pytest.mark.slow
def test_equal_delays_are_named_as_the_cause():
    text = (SPECS / "selfremove_fixed.accord").read_text().replace(" after 20 to 40", "")
    found = first_stuck(plan_of(written(text), sizes={"Node": 2}))
    assert found.violation.detail.endswith(
        "the delays may be the cause: it recovers if `replicate` (150 to 300 ms) is shorter than "
        "`election` (150 to 300 ms)"
    )


# --- the stable phase ----------------------------------------------------------------------------

PING = """
    protocol Ping
    message Go
    message Done
    role Sender single:
        durable done: bool
        timer retry after 100 to 200
        on start:
            send Go to Receiver
            arm retry
        on recover: arm retry
        on timeout retry when not done:
            send Go to Receiver
            arm retry
        on Done: done := true
    role Receiver single:
        on Go: reply Done
    eventually answered: true leads to Sender.done
"""
ONCE = PING.replace("not done:\n            send Go to Receiver", "not done:")


@pytest.mark.slow
def test_a_phase_has_no_faults_and_keeps_the_delays():
    waited = 0
    for run in phases(plan_of(SPECS / "prevote_fixed.accord"), 6):
        module, flight = run.module, Counter()
        for record in run.records:
            step = record.step
            assert not isinstance(step, Crash)
            if isinstance(step, Deliver):
                flight[step.node, step.sender, step.message] -= 1  # older ones go below zero
                flight += Counter()
            elif isinstance(step, Timeout):
                assert not flight
                waited += 1
            for effect in record.effects or ():
                if isinstance(effect, module.Send) and effect.receiver not in run.phase.stopped:
                    flight[effect.receiver, step.node, effect.message] += 1
    assert waited
    times = [
        run.recovery.milliseconds for run in phases(plan_of(written(PING)), 20) if run.recovery
    ]
    assert 0 < max(times) <= 200


@pytest.mark.slow
def test_a_message_that_nothing_resends_is_named():
    found = first_stuck(plan_of(written(ONCE)))
    assert "nothing resends `Go`" in found.violation.detail
    assert len(found.shrunk.schedule.steps) == 1


@pytest.mark.slow
def test_what_cannot_be_lost_arrives():
    safe = ONCE.replace("single:", "single never crashes:").replace("on recover: arm retry", "")
    assert set(endings(safe, faults=PRESETS["none"])) <= {"met", "recovered"}
    for links in ("reliable", "fifo", "at most once, reliable"):
        found = endings(safe.replace("message Go", f"network {links}\n    message Go"), steps=2)
        assert found["recovered"]
        assert set(found) <= {"met", "recovered"}


@pytest.mark.ci
@pytest.mark.parametrize("idle", ["Receiver", "retry"])
def test_nothing_is_owed_by_what_follows_without(idle):
    found = first_stuck(plan_of(written(PING.replace("answered:", f"answered without {idle}:"))))
    assert "need not" in found.violation.detail


TICKS = """
    protocol Ticks
    counter Round
    role Node single never crashes:
        round: Round
        ticks: int
        done: bool
        timer tick after 10 to 10
        on start: arm tick
        on timeout tick:
            round += 1
            ticks += 1
            if ticks >= 450: done := true
            arm tick
    eventually finishes: true leads to Node.done
"""


@pytest.mark.slow
def test_a_long_count_is_progress_and_an_endless_one_is_not():
    assert endings(TICKS, seeds=1) == {"recovered": 1}
    assert endings(TICKS.replace("ticks >= 450", "ticks < 0"), seeds=1) == {"cycling": 1}


@pytest.mark.slow
def test_running_out_of_steps_is_neither_a_violation_nor_a_pass():
    result = simulate(TICKS, seeds=2, steps=5)
    assert result.status == "unknown"
    assert result.violation is None
    assert "unchecked finishes: undecided in 2 of 2 runs, first in seed 0" in result.text


@pytest.mark.slow
def test_a_wait_for_the_clock_is_not_stuck():
    text = """
        protocol Wait
        clocks drift 1 percent
        role Node single never crashes:
            since: int
            done: bool
            timer tick after 10 to 10
            on start:
                since := now
                arm tick
            on timeout tick:
                if now >= since + 4000: done := true
                arm tick
        eventually finishes when stable: true leads to Node.done
    """
    options = {"seeds": 1, "steps": 100, "faults": replace(PRESETS["none"], jumps=False)}
    assert endings(text, **options) == {"recovered": 1}
    assert endings(text.replace("now >= since + 4000", "now < since"), **options) == {"cycling": 1}


@pytest.mark.slow
def test_an_always_goal_has_to_stay():
    text = """
        protocol Lamp
        role Node single never crashes:
            lit: bool
            timer tick
            on start: arm tick
            on timeout tick:
                lit := not lit
                arm tick
        eventually shines: true leads to always Node.lit
    """
    assert endings(text, seeds=2) == {"cycling": 2}
    assert set(endings(text.replace("always ", ""))) <= {"met", "recovered"}
    assert set(endings(text.replace("not lit", "true"), steps=2)) == {"met", "recovered"}


@pytest.mark.ci
def test_only_fair_requests_and_answers_are_owed():
    text = """
        protocol Door
        opaque Key
        request Lock(key: Key)
        request Unlock(key: Key)
        ask willing(): bool
        role Node single never crashes:
            locks: set Key
            on request Lock(key): locks += key
            on request Unlock(key) when key in locks:
                if ask willing(): locks -= key
        eventually opens PROVISO: forall k: Key: k in Node.locks leads to k not in Node.locks
    """
    assert endings(text.replace("PROVISO", ""))["halted"]
    assert endings(text.replace("PROVISO", "with fair Unlock"), seeds=12)["cycling"]
    both = endings(text.replace("PROVISO", "with fair Unlock, willing"))
    assert both["recovered"]
    assert set(both) <= {"met", "recovered"}


@pytest.mark.ci
def test_a_goal_that_is_always_one_step_ahead_is_met():
    claim = "forall r: Round: Node.round = r leads to Node.round > r"
    assert endings(TICKS.replace("true leads to Node.done", claim), seeds=1) == {"recovered": 1}


# --- campaigns and reports -----------------------------------------------------------------------


@pytest.mark.slow
def test_safety_is_checked_in_the_stable_phase_and_reported_first():
    late = simulate(TICKS + "    safety early: Node.ticks < 20\n", seeds=1, steps=10)
    assert (late.violation.kind, late.violation.name) == ("property", "early")
    assert late.schedule.stable is None
    assert len(late.schedule.steps) == 21
    never = ONCE.replace("leads to Sender.done", "leads to false")
    both = simulate(never + "    safety unanswered: not Sender.done\n", steps=4, seeds=24)
    assert both.violation.kind == "property"


@pytest.mark.slow
def test_the_report_has_percentiles_and_the_faulty_runs_are_unchanged():
    result, without = simulate(PING, seeds=24), simulate(PING, seeds=24, safety_only=True)
    assert result.status == without.status == "no violation"
    data, plain = result.data, without.data
    assert all(data[key] == plain[key] for key in ("steps", "faults", "timeouts", "handlers"))
    (claim,) = data["liveness"]
    assert "liveness" not in plain
    assert claim["runs"] == claim["premise_held"] == 24
    time = claim["milliseconds"]
    assert time["percentiles"] == sorted(time["percentiles"])
    assert time["max"] > 0
    assert f"recovery in simulated ms: p50 {time['p50']}, p90 {time['p90']}" in result.text
    _, plot = recovery_plots(result._document.liveness)
    assert "messages delivered" in "".join(ElementTree.fromstring(plot.svg).itertext())
    assert "runs recovered" in result.html()
    assert 'name="answered"' in result.junit()


@pytest.mark.slow
def test_a_premise_that_never_holds_does_not_pass():
    result = simulate(PING.replace("true leads", "Sender.done and not Sender.done leads"))
    assert result.status == "unknown"
    assert "unchecked answered: its premise never held" in result.text


@pytest.mark.ci
def test_a_stuck_run_is_saved_and_replays(tmp_path):
    file = tmp_path / "stuck.json"
    found = simulate(ONCE, seeds=24, save=file)
    assert found.status == "violation"
    assert "the network becomes stable" in found.text
    assert '[1,"the network is stable from here on"]' in found.html()
    assert simulate(ONCE, replay=file).violation == found.violation
    assert simulate(PING, replay=file).status == "no violation"
    data = json.loads(file.read_text())
    file.write_text(json.dumps(data | {"stable": data["stable"] | {"claim": "other"}}))
    with pytest.raises(UsageError, match="the spec has no `eventually other`"):
        simulate(ONCE, replay=file)


@pytest.mark.parametrize(
    "change", [{"loss": 2}, {"loss": "all"}, {"steps": 0}, {"seed": 1.5}, {"more": 1}]
)
def test_a_malformed_stable_phase_is_refused(change):
    module = load(module_path(written(PING)))
    stable = {"claim": "answered", "seed": 0, "steps": 10, "loss": 1}
    data = {"protocol": "Ping", "cluster": {"Sender": ["s"], "Receiver": ["r"]}}
    assert loads(module, json.dumps(data)).stable is None
    assert loads(module, json.dumps(data | {"stable": stable})).stable.steps == 10
    with pytest.raises(ScheduleError, match="`stable` needs"):
        loads(module, json.dumps(data | {"stable": stable | change}))


class Sender:
    """It has a timer of its own. Unless it `resumes`, it does not set that after a restart."""

    def __init__(self, node, resumes):
        self.node = node
        if not node.restarted:
            self.ask()
        elif resumes and not node.stored.get("done"):
            node.set_timer("mine", 100)

    def ask(self):
        self.node.send(self.node.roles["Receiver"][0], "Go")
        self.node.set_timer("mine", 100)

    def handle(self, src, body):
        if body["type"] == "Done":
            self.node.store("done", True)
            self.node.cancel_timer("mine")
        else:
            self.ask()


@pytest.mark.slow
def test_played_code_has_to_make_progress(monkeypatch):
    monkeypatch.setattr(ModelBasedTest, "_executions", lambda *_: iter(()))
    monkeypatch.setattr(directed, "_CANDIDATES", 0)
    play = partial(simulate, PING, seeds=40, steps=10, allow_omissions=True)
    good = play(play={"Sender": partial(Sender, resumes=True)})
    assert good.status == "no violation"
    assert good.data["liveness"][0]["recovered"]
    assert "runs recovered" in good.html()
    lazy = {"Sender": partial(Sender, resumes=False)}
    found = play(play=lazy)
    assert found.violation.kind == "liveness"
    assert len(found.schedule.steps) == 2
    assert play(play=lazy, replay=found.schedule).violation == found.violation


@pytest.mark.ci
def test_a_premise_can_name_a_set():
    text = """
        protocol Drain
        opaque Item
        request Add(item: Item)
        role Node:
            durable items: set Item
            timer drain
            on request Add(item):
                items += item
                arm drain
            on recover: arm drain
            on timeout drain: items := {}
        eventually changes:
            forall n: Node, s: set Item: s != {} and s = n.items leads to s != n.items
    """
    assert endings(text)["recovered"]
    assert endings(text.replace("on recover: arm drain", "on recover: pass"), 20)["halted"]
