"""The walks of novelty search break what is wrong, and are cut to what breaks it."""

import time
from contextvars import Context
from itertools import count

import pytest
from accordant.deadline import meter
from accordant.model.system import Model
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.executions.replaying import broken_properties, is_initial, replay
from accordant.verdict import Reachable

from tests.compiling import model_of
from tests.prove.specimens import ASSERTING, model_of_file


def violation(model: Model, name: str) -> Reachable:
    found = NoveltySearch(model).violation(name, work=60)
    assert isinstance(found, Reachable)
    return found


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "property_"),
    [
        ("paxos_volatile_promise", "agreement"),
        ("multi_paxos_fresh_commands", "agreement"),  # its messages carry sets
        ("raft_install_cuts", "state_machine_safety"),
        ("raft_truncates_always", "state_machine_safety"),
    ],
)
def test_no_step_of_a_violation_can_be_left_out(name: str, property_: str) -> None:
    model = model_of_file(f"flawed/{name}.accord")
    trace = violation(model, property_).trace
    assert is_initial(model, trace.states[0])
    assert property_ in broken_properties(model, trace.states[-1])
    for index in range(len(trace.steps)):
        fewer = replay(model, trace.states[0], trace.steps[:index] + trace.steps[index + 1 :])
        assert fewer is None or property_ not in broken_properties(model, fewer.states[-1])


@pytest.mark.ci
def test_the_seed_and_the_work_determine_them(monkeypatch: pytest.MonkeyPatch) -> None:
    def searched(seed: int) -> tuple[int, float]:
        some = NoveltySearch(model_of_file("paxos.accord"), seed=seed)
        assert some.violation(None, work=0.05) is None
        return some.steps, meter().done

    first, other = Context().run(searched, 0), Context().run(searched, 1)
    monkeypatch.setattr(time, "monotonic", count(step=1000).__next__)  # a very slow machine
    assert Context().run(searched, 0) == first != other


def test_an_assertion_fails_in_the_last_step() -> None:
    model = model_of(ASSERTING)
    (assertion,) = (a for action in model.actions for a in action.assertions)
    found = violation(model, assertion.name)
    assert assertion in found.trace.steps[-1].action.assertions


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", ["previous/raft_1", "multi_paxos", "primary_backup", "shard_transfer"]
)
def test_everything_that_can_happen_happens_to_them(name: str) -> None:
    model = model_of_file(f"{name}.accord")
    wanted = frozenset(action.name for action in model.actions if not action.skips)
    assert NoveltySearch(model).actions(wanted, work=60) == wanted


@pytest.mark.slow
def test_nothing_breaks_what_is_proved() -> None:
    model = model_of_file("paxos.accord")
    some = NoveltySearch(model)
    assert some.violation(None, work=0.2) is None
    assert some.bound.steps > 1000
    assert some.bound.unreached == some.bound.outputs == ()
