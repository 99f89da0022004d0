"""Solving the specs: proved, from the cache, in processes, out of time, and never wrongly."""

import dataclasses
import subprocess
import sys
from functools import cache as remembered
from functools import partial
from pathlib import Path

import pytest
from accordant.cache import Cache
from accordant.model.system import Model
from accordant.prove.encoding.relational import relationalise
from accordant.prove.obligations.generation import Obligations, obligations
from accordant.prove.obligations.request import Resources, Stopping, Strategy
from accordant.prove.solving.scheduling import NOT_ASKED, Answer, Failed
from accordant.prove.solving.scheduling import solve as solve_with_light
from accordant.verdict import Cause, Proved, Unknown

from tests.compiling import ROOT, model_of
from tests.processes import children
from tests.prove.specimens import facts_of, model_of_file, text_of

solve = partial(solve_with_light, strategy=Strategy(light=False))
"""These tests are about the prover. `test_light.py` has those of the passes before it."""

SPECS = ("paxos.accord", "two_phase_commit.accord")


def work_of(model: Model) -> Obligations:
    return obligations(model, relationalise(model), facts_of(model))


@remembered
def work_of_file(name: str) -> Obligations:
    return work_of(model_of_file(name))


def named(answer: Answer) -> tuple[str | None, str]:
    action = answer.obligation.action
    return (action.name if action is not None else None, answer.obligation.name)


def not_proved(answers: list[Answer]) -> set[tuple[str | None, str]]:
    return {named(answer) for answer in answers if not isinstance(answer.outcome, Proved)}


def without(work: Obligations, *names: str) -> Obligations:
    """Return the work with some properties no longer hypotheses, and none of their goals."""
    return dataclasses.replace(
        work.assuming(work.names.difference(names)),
        goals=tuple(goal for goal in work.goals if goal.obligation.name not in names),
    )


def only(work: Obligations, action: str, name: str) -> Obligations:
    """Return the work with one goal."""
    goals = [
        goal
        for goal in work.goals
        if goal.obligation.name == name
        and goal.obligation.action is not None
        and goal.obligation.action.name == action
    ]
    return dataclasses.replace(work, goals=tuple(goals))


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, 1])
@pytest.mark.parametrize("name", SPECS)
def test_specs_are_proved(name: str, seed: int) -> None:
    answers = solve(work_of_file(name), resources=Resources(seed=seed))
    assert not_proved(answers) == set()
    assert [answer.goal for answer in answers] == list(work_of_file(name).goals)
    assert {answer.outcome for answer in answers} == {Proved("solver")}


@pytest.mark.slow
def test_answers_are_the_same_in_processes() -> None:
    work = work_of_file("two_phase_commit.accord")
    alone, together = solve(work), solve(work, resources=Resources(jobs=2))
    assert [(a.goal, a.outcome) for a in alone] == [(a.goal, a.outcome) for a in together]


@pytest.mark.slow
def test_the_core_names_what_a_proof_depends_on() -> None:
    (answer,) = solve(only(work_of_file("paxos.accord"), "Learner.on_accepted", "agreement"))
    assert {"decisions_have_a_majority", "older_ballots_are_closed"} <= set(answer.core)


@pytest.mark.slow
def test_what_depends_on_a_missing_invariant_is_not_proved() -> None:
    work = without(work_of_file("paxos.accord"), "older_ballots_are_closed")
    failed = not_proved(solve(only(work, "Learner.on_accepted", "agreement")))
    assert failed == {("Learner.on_accepted", "agreement")}


@pytest.mark.slow
def test_without_the_fact_promises_of_a_majority_prove_nothing() -> None:
    model = model_of_file("paxos.accord")
    work = obligations(model, relationalise(model), ())
    step = ("Proposer.on_promise", "older_ballots_are_closed")
    assert not_proved(solve(only(work, *step))) == {step}


@pytest.mark.slow
def test_a_state_found_is_a_failure_not_a_proof() -> None:
    text = text_of("two_phase_commit.accord").replace(
        "when status[transaction] = Working:", "when true:"
    )
    assert text != text_of("two_phase_commit.accord")
    answers = solve(work_of(model_of(text)))
    failed = [answer for answer in answers if not isinstance(answer.outcome, Proved)]
    assert failed
    assert all(isinstance(answer.outcome, Failed) for answer in failed)
    assert all(answer.core == () for answer in failed)


def test_what_a_single_node_knows_of_others_helps_where_it_takes_no_part() -> None:
    """The proof needs the place of the node that greets, which only the master has."""
    text = """protocol Neighbours
ordered Place
request Meet(neighbour: Node)
message Greeting
role Master single never crashes:
    place: map Node to Place
role Node:
    durable neighbour: option Node
    on request Meet(other): neighbour := some other
    on timeout greet when neighbour is some other: send Greeting to other
    timer greet
invariant greeted_have_places:
    forall n: Node: sent Greeting to n implies Master.place[n] != zero
invariant neighbours_are_higher:
    forall m, n: Node: n.neighbour = some m implies Master.place[n] < Master.place[m]
"""
    work = work_of(model_of(text))
    (answer,) = solve(only(work, "Node.on_timeout_greet", "greeted_have_places"))
    assert answer.outcome == Proved("solver")


@pytest.mark.parametrize("jobs", [1, 2])
def test_out_of_time(jobs: int) -> None:
    answers = solve(
        work_of_file("two_phase_commit.accord"),
        resources=Resources(jobs=jobs),
        stopping=Stopping(timeout=0.0),
    )
    assert {answer.outcome for answer in answers} == {Unknown("out of time", cause=Cause.TIME)}


@pytest.mark.slow
def test_a_second_run_is_answered_from_the_cache(tmp_path: Path) -> None:
    work = work_of_file("two_phase_commit.accord")
    first = solve(work, resources=Resources(cache=Cache(tmp_path)))
    seen: list[Answer] = []
    second = solve(work, resources=Resources(cache=Cache(tmp_path)), on_result=seen.append)
    assert {answer.outcome for answer in second} == {Proved("cache")}
    assert [answer.core for answer in second] == [answer.core for answer in first]
    assert seen == second


@pytest.mark.slow
def test_a_changed_invariant_proves_only_what_it_touches(tmp_path: Path) -> None:
    text = text_of("paxos.accord")
    solve(work_of(model_of(text)), resources=Resources(cache=Cache(tmp_path)))
    # It says the same in other words, so everything still holds.
    old = "p.proposal = some v implies requested Propose(v)"
    assert text.count(old) == 1
    changed = text.replace(old, "not (p.proposal = some v and not requested Propose(v))")
    again = text.replace(old, "p.proposal = some v implies requested Propose(v) or v != v")
    for edited in (changed, again):
        answers = solve(work_of(model_of(edited)), resources=Resources(cache=Cache(tmp_path)))
        assert not_proved(answers) == set()
        solved = {named(a)[1] for a in answers if a.outcome == Proved("solver")}
        assert solved <= {"proposals_are_requested", "accepts_are_requested"}


@pytest.mark.slow
def test_a_removed_invariant_takes_its_proofs_with_it(tmp_path: Path) -> None:
    work = only(work_of_file("paxos.accord"), "Learner.on_accepted", "agreement")
    assert not_proved(solve(work, resources=Resources(cache=Cache(tmp_path)))) == set()
    fewer = without(work, "older_ballots_are_closed")
    assert not_proved(solve(fewer, resources=Resources(cache=Cache(tmp_path)))) == {
        ("Learner.on_accepted", "agreement")
    }


@pytest.mark.slow
def test_failures_are_not_stored(tmp_path: Path) -> None:
    work = without(work_of_file("paxos.accord"), "older_ballots_are_closed")
    solve(
        only(work, "Learner.on_accepted", "agreement"), resources=Resources(cache=Cache(tmp_path))
    )
    assert list(tmp_path.iterdir()) == []


@pytest.mark.slow
@pytest.mark.skipif(not Path("/proc/self/task").exists(), reason="needs /proc")
def test_an_interrupt_leaves_no_process() -> None:
    before = children()

    def interrupt(answer: Answer) -> None:
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        solve(work_of_file("paxos.accord"), resources=Resources(jobs=2), on_result=interrupt)
    assert children() == before


@pytest.mark.ci
def test_a_worker_that_dies_proves_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "executable", "/bin/false")
    answers = solve(work_of_file("two_phase_commit.accord"), resources=Resources(jobs=2))
    assert {answer.outcome for answer in answers} == {
        Unknown("the solver's process ended", cause=Cause.SOLVER_GAVE_UP)
    }


@pytest.mark.slow
def test_the_solver_is_not_loaded_for_a_cached_run(tmp_path: Path) -> None:
    script = (
        "import sys\n"
        "from pathlib import Path\n"
        "from accordant.cache import Cache\n"
        "from accordant.prove.quorums.facts import prove_facts\n"
        "from accordant.prove.obligations.request import Strategy, Resources\n"
        "from accordant.prove.solving.scheduling import solve\n"
        "from tests.prove.test_solve import work_of_file, model_of_file\n"
        "cache = Cache(Path(sys.argv[1]))\n"
        "prove_facts(model_of_file('two_phase_commit.accord'), cache)\n"
        "solve(work_of_file('two_phase_commit.accord'), resources=Resources(cache=cache))\n"
        "print('z3' in sys.modules)\n"
    )
    loaded = [
        subprocess.run(
            [sys.executable, "-c", script, str(tmp_path)],
            cwd=ROOT,
            capture_output=True,
            text=True,
            check=True,
        ).stdout.strip()
        for _ in range(2)
    ]
    assert loaded == ["True", "False"]


def test_of_what_fails_once_nothing_more_is_asked() -> None:
    work = work_of(
        model_of(
            """protocol Both
request A
request B
role Node:
    durable a: bool
    durable b: bool
    on request A: a := true
    on request B: b := true
invariant neither: forall n: Node: not n.a and not n.b
invariant same: forall n: Node: n.a implies n.a
"""
        )
    )
    outcomes = {
        named(answer): answer.outcome for answer in solve(work, stopping=Stopping(fails_once=True))
    }
    assert [o for o in outcomes.values() if isinstance(o, Failed)] != []
    assert outcomes["Node.on_request_b", "neither"] is NOT_ASKED
    assert isinstance(outcomes[None, "neither"], Proved)
