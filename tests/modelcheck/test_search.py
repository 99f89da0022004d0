"""The bounded search finds the executions of the wrong twins, and none of the right ones."""

import pytest
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.successors import initial_structure, machine
from accordant.model.system import Model
from accordant.modelcheck.bugs.bug_search import SearchOptions, ViolationSearch
from accordant.modelcheck.executions.replaying import is_initial, violations
from accordant.modelcheck.instances.enumeration import search_scopes
from accordant.modelcheck.sizes.scope import Scope
from accordant.verdict import NotReached, Reachable

from tests.compiling import model_of
from tests.finite.exploring import explore
from tests.prove.specimens import (
    ASSERTING,
    SHARED_GHOST,
    model_of_file,
    shortest_execution,
    text_of,
)

PATIENT = SearchOptions(seconds=60)


def check(model: Model, found: Reachable | NotReached) -> Reachable:
    """Check an execution by the definition of one, without the search's own replay."""
    assert isinstance(found, Reachable), found
    trace = found.trace
    assert is_initial(model, trace.states[0])
    for before, step, after in zip(trace.states, trace.steps, trace.states[1:], strict=False):
        assert evaluate(step.action.guard, before, step.arguments)
        applied = machine(model).apply(step.action, before, step.arguments)
        assert applied.fingerprint() == after.fingerprint()
    assert found.name in violations(model, trace)
    return found


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "violated", "steps"),
    [
        ("paxos_half_quorum", "agreement", 10),
        ("paxos_volatile_promise", "agreement", 11),
        ("paxos_deaf_proposer", "agreement", 10),
        ("two_phase_commit_majority", "agreement", 7),
    ],
)
def test_wrong_twins_are_caught(name: str, violated: str, steps: int) -> None:
    model, result = shortest_execution(name)
    found = check(model, result)
    assert found.name == violated
    assert steps <= len(found.trace.steps) <= 2 * steps
    assert found.bound.endswith("no single step can be removed")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["paxos", "two_phase_commit"])
def test_proved_specs_have_no_violation(name: str) -> None:
    found = ViolationSearch(model_of_file(f"{name}.accord"), SearchOptions(2)).find_violation(None)
    assert isinstance(found, NotReached)
    assert found.deep.steps > 100_000


@pytest.mark.slow
def test_the_shortest_execution_is_as_short_as_an_exhaustive_search_finds() -> None:
    text = text_of("two_phase_commit.accord")
    text = text.replace(
        "quorum Everyone of Participant: size >= total", "quorum Everyone of Participant: size > 0"
    )
    text = text.replace("fact everyone_is_all: forall q: Everyone, p: Participant: p in q", "")
    model = model_of(text)
    found = check(model, ViolationSearch(model, PATIENT).find_violation("agreement"))
    start = initial_structure(model, found.trace.states[0])
    broken = next(p for p in model.properties if p.name == "agreement")
    compiled = machine(model).compile(broken.formula)
    everything = explore(model, start, limit=50_000, until=lambda state: not compiled(state))
    assert len(everything.path(len(everything.states) - 1)) == len(found.trace.steps)


def test_steps_that_share_a_ghost_are_ordered() -> None:
    model = model_of(SHARED_GHOST)
    check(model, ViolationSearch(model, PATIENT).find_violation("quiet"))


@pytest.mark.slow
def test_a_failed_assertion_is_the_last_step() -> None:
    model = model_of(ASSERTING)
    (assertion,) = (a for action in model.actions for a in action.assertions)
    found = check(model, ViolationSearch(model, PATIENT).find_violation(assertion.name))
    names = [step.action.name for step in found.trace.steps]
    assert sorted(names) == ["Clock.on_timeout_beat"] * 2 + ["Watch.on_next"] * 2
    assert names[-1] == "Watch.on_next"
    assert check(model, ViolationSearch(model, PATIENT).find_violation(None)).name == assertion.name


@pytest.mark.ci
def test_an_initial_violation_is_an_execution_without_steps() -> None:
    text = text_of("two_phase_commit.accord") + (
        "\n\nsafety begun: exists t: Transaction: requested Begin(t)\n"
    )
    model = model_of(text)
    found = check(model, ViolationSearch(model, PATIENT).find_violation("begun"))
    assert found.trace.steps == ()


@pytest.mark.slow
def test_questions_share_one_unrolling() -> None:
    search = ViolationSearch(model_of_file("flawed/two_phase_commit_majority.accord"), PATIENT)
    first = check(search.model, search.find_violation("agreement"))
    second = check(search.model, search.find_violation("unanimity"))
    again = check(search.model, search.find_violation("agreement"))
    assert len(first.trace.steps) == len(again.trace.steps)
    assert second.name == "unanimity"


@pytest.mark.slow
def test_no_time_is_no_answer() -> None:
    found = ViolationSearch(
        model_of_file("paxos.accord"), SearchOptions(seconds=0.0)
    ).find_violation(None)
    assert isinstance(found, NotReached)
    assert found.bound == "nothing was searched within the time limit"


@pytest.mark.ci
def test_every_action_of_the_specs_can_happen() -> None:
    for name in ("paxos.accord", "two_phase_commit.accord"):
        model = model_of_file(name)
        seen, bound = ViolationSearch(model, PATIENT).find_enabled()
        assert seen == {action.name for action in model.actions}
        assert "random executions" in bound


@pytest.mark.slow
def test_scopes_cover_even_numbers_of_voters_and_respect_assumptions() -> None:
    sizes = {scope.size("Acceptor") for _, scope in search_scopes(model_of_file("paxos.accord"))}
    assert sizes >= {1, 2, 3, 4}
    text = text_of("paxos.accord").replace(
        "quorum Majority of Acceptor: 2 * size > total",
        "parameter f: 3 * f < total Acceptor and f >= 1\n"
        "quorum Majority of Acceptor: size >= total - f",
    )
    text = text.replace("l: Learner\n", "l: Learner, f = 1\n")  # in the scenarios
    scopes = [scope for _, scope in search_scopes(model_of(text))]
    assert {scope.size("Acceptor") for scope in scopes} == {4}
    assert all(isinstance(scope, Scope) and scope.parameters == (("f", 1),) for scope in scopes)
