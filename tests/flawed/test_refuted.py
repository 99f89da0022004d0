"""Each wrong twin is refuted by an execution, and that execution runs on its own code."""

from pathlib import Path

import pytest
from accordant.cache import Cache
from accordant.conformance import Monitor
from accordant.model.sorts import SetSort
from accordant.model.system import Model
from accordant.modelcheck.bugs.bug_search import SearchOptions, ViolationSearch
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.simulation.schedules import schedule_of
from accordant.verdict import PropertyResult, Reachable
from accordant_runtime.schedule import dumps, loads
from accordant_runtime.simulation.replay import replay
from msgspec import structs

from tests.deciding import decide_claims
from tests.flawed.cases import CASES, SPECS, Case, compiled, module


def result_on(model: Model, name: str, proofs: Path) -> PropertyResult:
    """Verify the property of that name and all invariants; return the result on it.

    Without the other safety properties: where one of these holds all the same, the search for
    an execution that breaks it takes all the time that it is given.
    """
    others = {p.name for p in model.properties if p.kind == "safety"} - {name}
    only = tuple(p.name for p in model.properties if p.name not in others)
    for seconds in (20.0, 600.0):  # each search takes a share of the time, so a long limit is slow
        options = VerifyOptions(1200.0, only=only, cache=Cache(proofs), search_seconds=seconds)
        report = decide_claims(model, options)
        if any(r.property.name == name and r.status == "refuted" for r in report.properties):
            break
    assert report.status == "refuted"
    return next(result for result in report.properties if result.property.name == name)


def blocked(model: Model, case: Case) -> Reachable:
    """Verify a liveness or linearizability property; return the execution that refutes it."""
    report = decide_claims(model, VerifyOptions(only=(case.breaks,)))
    assert report.status == "refuted"
    (execution,) = report.executions
    return execution


def test_every_flawed_spec_is_a_case() -> None:
    assert {case.path for case in CASES} == set((SPECS / "flawed").glob("*.accord"))


def test_every_protocol_has_a_wrong_twin() -> None:
    assert {case.twin_path for case in CASES} == set(SPECS.glob("*.accord"))


@pytest.mark.slow
@pytest.mark.parametrize("case", [c for c in CASES if c.has_scenarios], ids=lambda case: case.name)
def test_it_is_refuted_without_its_scenario(case: Case, proofs: Path) -> None:
    """The scenario leads to the execution, and does not make it."""
    model = compiled(case.path).model
    assert model.scenarios
    execution = result_on(model.without_scenarios, case.breaks, proofs).execution
    assert isinstance(execution, Reachable)


@pytest.mark.slow
@pytest.mark.parametrize("case", [c for c in CASES if c.long], ids=lambda case: case.name)
def test_it_is_refuted_with_all_that_is_said_of_it(case: Case, proofs: Path) -> None:
    refuted_on_the_code(case, result_on(compiled(case.path).model, case.breaks, proofs).execution)


@pytest.mark.ci
@pytest.mark.slow(but=["one_phase_paxos", "paxos_volatile_promise"])
@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_it_is_refuted_by_an_execution_of_the_code(case: Case, proofs: Path) -> None:
    model = compiled(case.path).model
    if case.long:
        search = ViolationSearch(model, SearchOptions(seconds=600))
        refuted_on_the_code(case, search.find_violation(case.breaks))
    elif case.unsafe and not model.linearizabilities:
        refuted_on_the_code(case, result_on(model, case.breaks, proofs).execution)
    else:
        refuted_on_the_code(case, blocked(model, case))


def refuted_on_the_code(case: Case, execution: object) -> None:
    """Have the code take the steps of an execution, and the model say what is wrong at its end."""
    code, model = module(case.path), compiled(case.path).model
    assert isinstance(execution, Reachable)
    assert execution.name == case.breaks
    trace = execution.trace

    schedule = schedule_of(model, trace, code)
    assert schedule is not None
    # The replay ends at the first violation, and another property may fail on the way.
    watched = tuple(p for p in model.properties if p.name == case.breaks or not case.unsafe)
    monitor = Monitor(structs.replace(model, properties=watched), invariants=False)
    played = replay(code, loads(code, dumps(code, schedule)), monitor)

    # Every step was one of the code and of the model, and the last one breaks the property.
    assert played.ignored == ()
    assert played.skipped == ()
    assert len(played.taken) == len(schedule.steps) == monitor.step
    if not case.unsafe:
        assert monitor.violations == []
        return
    assert {violation.kind for violation in monitor.violations} == {"property"}
    assert {violation.step for violation in monitor.violations} == {len(schedule.steps)}
    assert case.breaks in [violation.name for violation in monitor.violations]

    # The solver's last state and the code's hold equally many facts of each kind; the names of
    # ordered values differ. In a model, several sets may have the same elements.
    sets = {declared.sort for declared in model.sorts_of(SetSort)}
    for symbol, rows in trace.states[-1].relations.items():
        if symbol.mutable and symbol in model.symbols and sets.isdisjoint(symbol.arguments):
            assert len(rows) == len(monitor.structure.relations[symbol]), symbol.name
