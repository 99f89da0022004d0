"""Instances try every value of a setting that can make a difference, or say that they do not."""

from pathlib import Path

import accordant
import pytest
from accordant.finite.reference.settings import with_all_kinds
from accordant.model.system import Model
from accordant.modelcheck.liveness import eventually, possible
from accordant.modelcheck.liveness.graphs import all_kinds
from accordant.modelcheck.scenarios.check import decide
from accordant.modelcheck.sizes.scope import Scope
from accordant.verdict import Impossible, Possible, Reachable, Unknown

from tests.compiling import model_of

SPEC = """protocol Batches
setting batch: 1 to {high} default 50
setting width: 1 to 40 default 20
request Go
role Worker single never crashes:
    kept: int
    stuck: bool
    done: bool
    timer work
    on request Go when kept = 0:
        kept := {kept}
        arm work
    on timeout work when not stuck:
        if {test}: stuck := true
        else: done := true
{claim}
"""
DONE = "eventually finishes: Worker.kept != 0 leads to Worker.done"
POSSIBLE = "possible can_finish: Worker.done"
SAFE = "safety moves: not Worker.stuck"
SCENARIO = """scenario sticks:
    Worker: request Go
    Worker: timeout work
    expect Worker.stuck"""

TESTED = {"high": 99, "kept": 1, "test": "100 // batch = 3"}
CASES = {
    "tested": TESTED,
    "wide": TESTED | {"high": 1000},
    "stored": {"high": 99, "kept": "batch", "test": "kept * 7 = 210"},
    "two": TESTED | {"test": "batch * width = 29 * 31"},
}
LARGE = {"high": 100, "kept": "batch", "test": "kept * 7 = 210"}


def text(claim: str, case: dict[str, object]) -> str:
    return SPEC.format(claim=claim, **case)


def model(claim: str, case: dict[str, object]) -> Model:
    return model_of(text(claim, case))


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("case", CASES.values(), ids=CASES.keys())
def test_a_value_between_the_samples_refutes_liveness(case: dict[str, object]) -> None:
    one = model(DONE, case)
    assert isinstance(
        eventually.decide_eventually(one, one.eventualities[0], 60).verdict, Reachable
    )


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("name", ["tested", "stored"])
def test_it_leads_to_a_stuck_state_and_lets_a_scenario_happen(name: str) -> None:
    one = model(f"{POSSIBLE}\n{SCENARIO}", CASES[name])
    assert isinstance(possible.decide_possible(one, one.possibilities[0], 60).verdict, Reachable)
    assert isinstance(decide(one, one.scenarios[0], 60).verdict, Reachable)


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("name", ["tested", "stored"])
def test_it_is_explored(tmp_path: Path, name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    # The search for a bug would find it too.
    monkeypatch.setattr(
        "accordant.pipeline.proof.liveness.explored._searched", lambda _, found, __: found
    )
    (path := tmp_path / "spec.accord").write_text(text(SAFE, CASES[name]))
    assert accordant.explore(path, size="int=2").violated == "moves"


def test_a_pass_with_all_values_has_no_bound() -> None:
    one = model(f"{DONE}\n{SCENARIO}", TESTED | {"test": "100 // batch = 0"})
    found = eventually.decide_eventually(one, one.eventualities[0], 60).verdict
    assert isinstance(found, Possible)
    assert not found.budget
    assert isinstance(decide(one, one.scenarios[0], 60).verdict, Impossible)


@pytest.mark.regression
@pytest.mark.ci
def test_each_verdict_names_a_setting_with_too_many_values(tmp_path: Path) -> None:
    one = model(f"{DONE}\n{POSSIBLE}\n{SCENARIO}", LARGE)
    for found in (
        eventually.decide_eventually(one, one.eventualities[0], 60).verdict,
        possible.decide_possible(one, one.possibilities[0], 60).verdict,
    ):
        assert isinstance(found, Possible)
        assert found.budget.startswith("the setting batch within 2 of")
    assert isinstance(decide(one, one.scenarios[0], 60).verdict, Unknown)
    (path := tmp_path / "spec.accord").write_text(text(SAFE, LARGE))
    (instance,) = accordant.explore(path, size="int=2").data["instances"]
    assert "other values of the setting batch" in instance["missing"]


def test_values_that_no_step_tells_apart_are_tried_once() -> None:
    one = model(DONE, TESTED)
    wider = with_all_kinds(one, ["batch"])
    assert wider is not None
    assert set(wider.setting_defaults) - set(one.setting_defaults) == {("batch", 26)}


SHARED = """protocol Shared
setting limit: 1 to 90 default 10
request Put(x: int, y: int, z: int)
role Worker single never crashes:
    busy: bool
    timer work
    on request Put(x, y, z):
        busy := true
        if x + y + z <= limit: arm work
    on timeout work: busy := false
scenario twice:
    Worker: request Put
    Worker: request Put
    Worker: timeout work
    expect not Worker.busy
"""


@pytest.mark.slow
def test_other_inputs_do_not_take_the_values_of_a_setting_at_first() -> None:
    one = model_of(SHARED)
    assert 45 not in Scope(()).integers(one)
    assert with_all_kinds(one, ["limit"]) is None
    assert isinstance(decide(one, one.scenarios[0], 60).verdict, Reachable)


def test_a_pass_names_the_setting_if_the_second_search_does_not_finish(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(all_kinds, "KINDS_WORK", 0.0)
    one = model(f"{DONE}\n{POSSIBLE}", TESTED)
    for found in (
        eventually.decide_eventually(one, one.eventualities[0], 60).verdict,
        possible.decide_possible(one, one.possibilities[0], 60).verdict,
    ):
        assert isinstance(found, Possible)
        assert found.budget.startswith("the setting batch within 2 of")


def test_a_goal_that_needs_a_value_between_the_samples_is_possible() -> None:
    retrying = text("possible can_stick: Worker.stuck", TESTED)
    one = model_of(retrying.replace("else: done := true", "else: arm work"))
    assert isinstance(possible.decide_possible(one, one.possibilities[0], 60).verdict, Possible)


GAP = """protocol Gap
setting pace: 1 to 24 default 1
output Odd
role Worker single never crashes:
    count: int
    timer work
    on start: arm work
    on timeout work:
        if count < 24: count += 1
        if pace + pace = 24: output Odd
        arm work
eventually wraps: Worker.count = 24 leads to Worker.count = 0
"""


@pytest.mark.regression
@pytest.mark.ci
def test_the_values_of_a_setting_do_not_hide_a_gap_that_a_counter_crosses() -> None:
    one = model_of(GAP)
    assert isinstance(
        eventually.decide_eventually(one, one.eventualities[0], 60).verdict, Reachable
    )
