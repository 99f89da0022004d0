"""Proofs rely on the bound on skew and on no more, and every engine keeps it."""

import re
from fractions import Fraction
from pathlib import Path

import accordant
import pytest
from accordant.conformance.monitor import Monitor
from accordant.diagnostics import Source, SpecError
from accordant.interpreter import Machine, Spec, search
from accordant.testing.state_machine import protocol_machine
from accordant.upgrade.composition import compose
from accordant.upgrade.result import Incompatible
from accordant_runtime.cluster.plan import cluster_with
from accordant_runtime.schedule import ScheduleError, dumps, loads
from accordant_runtime.simulation.replay import replay
from accordant_runtime.simulation.simulator import simulate
from hypothesis import HealthCheck, settings
from hypothesis.stateful import run_state_machine_as_test

from tests import manual
from tests.compiling import compile_text, model_of
from tests.features.time_bounds.test_running import module_of

LEASE = manual.block("docs/protocols/proof-recipes.md", "accord", "protocol SharedLease")

STAMPS = """protocol Stamps
clocks drift 10 percent, skew 500
request Stamp
output Stamped(time: int)
role Node:
    timer idle after 3000
    on request Stamp:
        output Stamped(now)
        arm idle
    on timeout idle: pass
role Silent:
    on request Stamp: pass
safety near: forall a, b: Node, t: int: output Stamped(t) at a implies t <= b.now + 500
"""


def verified(tmp_path, text, **options):
    (path := tmp_path / "spec.accord").write_text(text)
    return accordant.verify(path, jobs=1, **options)


@pytest.mark.ci
@pytest.mark.parametrize("text", [STAMPS, LEASE], ids=["stamps", "lease"])
def test_a_proof_with_a_skew_is_confirmed_and_lists_it(tmp_path, text):
    result = verified(tmp_path, text, check=True)
    assert result.status == "proved"
    assert "confirmed" in str(result)
    assert "any two clocks differ by at most 500 ms" in str(result)


@pytest.mark.ci
@pytest.mark.parametrize(
    "text",
    [STAMPS.replace("skew 500", "skew 501"), LEASE.replace("MARGIN = 500", "MARGIN = 499")],
    ids=["stamps", "lease"],
)
def test_a_margin_below_the_skew_is_refuted(tmp_path, text):
    result = verified(tmp_path, text, check=True)
    assert result.status == "refuted"
    assert "1 execution of the report replayed" in str(result)
    assert "declare their `skew`" not in str(result)


@pytest.mark.ci
def test_the_skew_does_not_hide_drift(tmp_path):
    text = manual.block("docs/protocols/proof-recipes.md", "accord", "protocol Lease")
    text = text.replace("1 percent", "1 percent, skew 500").replace("14000", "14900")
    assert verified(tmp_path, text, only=["one_leader"]).status == "refuted"


@pytest.mark.slow
def test_a_real_bug_is_shown_with_clocks_within_the_bound():
    result = accordant.verify(Path(__file__).with_name("range_lease.accord"), jobs=1, check=True)
    assert result.status == "refuted"
    ticks = re.findall(r"ms pass\n((?: {8}.*\n)+)", result.text)
    readings = [[*map(Fraction, re.findall(r"\.now = ([\d.]+)", tick))] for tick in ticks]
    assert readings
    assert all(max(one) - min(one) <= 500 for one in readings)


@pytest.mark.ci
def test_a_counterexample_that_compares_clocks_names_skew(tmp_path):
    shared = verified(tmp_path, LEASE.replace(", skew 500", ""), only=["one_leader"])
    assert (shared.status, "declare their `skew`" in str(shared)) == ("refuted", True)
    text = manual.block("docs/protocols/proof-recipes.md", "accord", "protocol Lease")
    durations = verified(tmp_path, text.replace("14000", "15000"), only=["one_leader"])
    assert (durations.status, "skew" in durations.text) == ("refuted", False)


@pytest.mark.ci
def test_explore_says_that_it_selects_the_ticks(tmp_path):
    (path := tmp_path / "spec.accord").write_text(STAMPS)
    result = accordant.explore(path, time=3, jobs=1)
    assert result.status != "refuted"
    assert "other amounts of time" in str(result) or "skew" in str(result)


@pytest.mark.parametrize(("skew", "violated"), [(500, False), (502, True)])
def test_the_interpreter_keeps_the_bound(skew, violated):
    text = STAMPS.replace("skew 500", f"skew {skew}")
    found = search(Machine(Spec(Source("stamps.accord", text))))
    assert (found.violation is not None, found.undecided) == (violated, {})


def runs(module, model, seeds):
    for seed in range(seeds):
        monitor, cluster = Monitor(model), cluster_with(module, {"Node": 3, "Silent": 1}, {})
        yield simulate(module, cluster, seed, steps=60, observer=monitor, record=True), monitor


def test_simulations_reach_the_bound_conform_and_replay():
    module, widest = module_of(STAMPS), 0
    for run, monitor in runs(module, model_of(STAMPS), 5):
        assert monitor.violations == []
        assert not replay(module, loads(module, dumps(module, run.schedule))).skipped
        widest = max(widest, max(run.schedule.clocks.values()) - min(run.schedule.clocks.values()))
    assert widest == 500 * 10**6


def test_a_run_with_a_larger_skew_does_not_conform_or_load():
    claimless = STAMPS.partition("safety")[0]
    loose, strict = module_of(claimless.replace("500", "900")), module_of(claimless)
    run, monitor = next(one for one in runs(loose, model_of(claimless), 10) if one[1].violations)
    assert "more than the skew of 500 ms" in str(monitor.violations[0])
    text = dumps(loose, run.schedule).replace(loose.SPEC_SHA256, strict.SPEC_SHA256)
    with pytest.raises(ScheduleError, match="more than the skew of 500 ms"):
        loads(strict, text)


@pytest.mark.slow
def test_the_state_machine_keeps_the_bound():
    module = module_of(STAMPS)
    cluster = cluster_with(module, {"Node": 2, "Silent": 1}, {})
    quick = settings(
        max_examples=20, deadline=None, database=None, suppress_health_check=list(HealthCheck)
    )
    machine = protocol_machine(module, cluster, model=model_of(STAMPS))
    run_state_machine_as_test(machine, settings=quick)


def test_only_a_module_with_a_skew_has_the_newer_format():
    formats = [module_of(text)._FORMAT for text in (STAMPS, STAMPS.replace(", skew 500", ""))]
    assert formats == [2, 1]


def test_a_spec_with_clocks_cannot_gain_or_lose_a_skew():
    plain, bounded = compile_text(STAMPS.replace(", skew 500", "")), compile_text(STAMPS)
    for old, new in ((plain, bounded), (bounded, plain)):
        with pytest.raises(Incompatible) as error:
            compose([old], new, "rolling")
        assert "can't add or remove `skew`" in error.value.diagnostics[0].message


@pytest.mark.parametrize(
    ("clause", "message"),
    [("skew 0", "agree exactly"), ("skew 5, skew 6", "twice"), ("offset 5", "is no bound")],
)
def test_a_wrong_clause_is_refused(clause, message):
    with pytest.raises(SpecError) as error:
        compile_text(STAMPS.replace("skew 500", clause))
    assert message in error.value.diagnostics[0].message
