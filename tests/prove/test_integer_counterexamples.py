"""Counterexamples to induction, executions, constants and vacuity with unbounded integers."""

from itertools import islice

import pytest
from accordant.deadline import Deadline
from accordant.finite.domains.rigid import constants, sized_carriers
from accordant.model.system import Model
from accordant.model.term import INT
from accordant.modelcheck.executions.replaying import is_initial, replay, violations
from accordant.modelcheck.instances.constant_values import assumed_constants
from accordant.modelcheck.instances.enumeration import search_scopes
from accordant.modelcheck.instances.random_constants import fitting
from accordant.modelcheck.small_instance.bounded_search import SymbolicSearch
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.prove.obligations.counterexample import Context, CounterexampleFinder, refutes
from accordant.verdict import Obligation, Reachable, Refuted, Report, Step

from tests.compiling import model_of
from tests.deciding import decide_claims
from tests.prove.integer_specs import LARGE_AMOUNT, PROVED, TWINS, Twin, text_of


def obligations(model: Model, name: str) -> list[Obligation]:
    return [Obligation("preserved", name, action) for action in model.actions]


def search(model: Model, steps: int) -> SymbolicSearch:
    return SymbolicSearch(
        model, {scope: 0 for rank, scope in search_scopes(model) if not rank}, steps
    )


def verified(text: str) -> Report:
    return decide_claims(model_of(text), VerifyOptions(timeout=120, search_seconds=20))


def integers(step: Step) -> list[object]:
    return [value for variable, value in step.arguments.items() if variable.sort == INT]


@pytest.mark.ci
@pytest.mark.slow(but=["crashes-each_row_is_bounded", "slots-counted"])
@pytest.mark.parametrize("twin", TWINS, ids=str)
def test_a_wrong_twin_has_a_counterexample_to_induction(twin: Twin) -> None:
    model = twin.model
    context = Context(model, model.properties)
    finder = CounterexampleFinder(context)
    tried = ((one, finder.find(one, 30)) for one in obligations(model, twin.broken))
    obligation, found = next(pair for pair in tried if pair[1] is not None)
    assert found is not None
    assert refutes(context, obligation, found)


@pytest.mark.ci
@pytest.mark.slow(but=["election"])
@pytest.mark.parametrize("name", PROVED)
def test_a_correct_spec_has_no_violating_execution(name: str) -> None:
    bounded = search(model_of(text_of(name)), 3)
    assert bounded.violation(None, Deadline(60)) is None
    assert "up to 3 steps" in bounded.describe(None)


@pytest.mark.slow
def test_a_bug_that_needs_a_large_amount_is_found_and_its_failing_step_has_the_least_one() -> None:
    model = LARGE_AMOUNT.model
    report = decide_claims(model, VerifyOptions(timeout=120, only=("conserved",)))
    (execution,) = [p.execution for p in report.properties if p.property.name == "conserved"]
    assert isinstance(execution, Reachable)
    trace = execution.trace
    assert integers(trace.steps[-1]) >= [50_777]
    again = replay(model, trace.states[0], trace.steps)
    assert again is not None
    assert is_initial(model, trace.states[0])
    assert "conserved" in violations(model, again)
    (refuted,) = [r.verdict for r in report.obligations if isinstance(r.verdict, Refuted)]
    assert refuted.counterexample.step is not None
    assert integers(refuted.counterexample.step) == [50_777]


@pytest.mark.slow
def test_the_limiter_loses_an_update() -> None:
    (result,) = verified(text_of("limiter")).properties
    assert result.status == "refuted"
    assert isinstance(result.execution, Reachable)
    assert len(result.execution.trace.steps) == 10
    assert result.execution.trace.parameters == (("limit", 1),)


def test_the_solver_chooses_parameters_and_constants() -> None:
    model = model_of("""
    protocol Chosen
    parameter limit: limit >= 1000
    request Go(amount: option int)
    role Node:
        const offset: int
        last: option int
        on request Go(amount):
            assert amount != some (limit + 7) or offset != 0 - limit
            last := amount
    """)
    found = search(model, 2).violation(None, Deadline(60))
    assert found is not None
    assert found.trace.parameters == (("limit", 1000),)
    assert [integers(step) for step in found.trace.steps] == [[1007]]


GATE = """
protocol Gate
request Add(amount: int)
request Open
role Node single:
    durable level: int = 0
    durable open: bool
    on request Add(amount) when amount > 0 and amount % 9973 = 5000: level += amount
    on request Open when GUARD: open := true
safety positive: forall n: Node: n.level >= 0
invariant above: forall n: Node: n.level > 0 - 5
"""


@pytest.mark.slow
def test_vacuity_checks_see_large_values_and_dead_handlers() -> None:
    def findings(guard: str) -> set[tuple[str, str]]:
        return {(f.kind, f.name) for f in verified(GATE.replace("GUARD", guard)).findings}

    assert findings("level > 1000000") == {("redundant", "above")}
    assert ("dead_action", "Node.on_request_open") in findings("level < 0")


CAPACITIES = """
protocol Capacities
request Go
role Node:
    const capacity: int
    busy: bool
    on request Go:
        assume CONDITION
        busy := true
assume different: forall a, b: Node: a.capacity = b.capacity implies a = b
"""


def test_constants_for_a_simulation_may_leave_the_range() -> None:
    model = model_of(CAPACITIES.replace("CONDITION", "capacity % 100 = 50"))
    (capacity,) = constants(model)
    states = list(islice(fitting(model, {"Node": 3}, {}, Deadline(60)), 4))
    assert len({state.fingerprint() for state in states}) == 4
    for state in states:
        values = set(state.functions[capacity].values())
        assert len(values) == 3
        assert all(isinstance(value, int) and value % 100 == 50 for value in values)


def test_constants_of_an_instance_are_all_those_in_its_range() -> None:
    model = model_of(CAPACITIES.replace("CONDITION", "true"))
    (capacity,) = constants(model)
    carriers = {**sized_carriers(model, {"Node": 2}), INT: (0, 1, 2)}
    found = [dict(meaning[capacity]) for meaning in assumed_constants(model, carriers, {})]
    pairs = sorted((one["Node0",], one["Node1",]) for one in found)
    assert pairs == [(a, b) for a in range(3) for b in range(3) if a != b]


@pytest.mark.slow
@pytest.mark.parametrize(
    "claim", ["size({a: A where true}) = size({b: B where true})", "size({a: A where true}) < 5"]
)
def test_a_claim_about_the_number_of_nodes_is_refuted(claim: str) -> None:
    roles = "role A:\n    x: bool\nrole B:\n    y: bool"
    model = model_of(f"protocol Counts\n{roles}\nsafety counted: {claim}\n")
    finder = CounterexampleFinder(Context(model, model.properties))
    assert finder.find(Obligation("initial", "counted", None), 30) is not None
