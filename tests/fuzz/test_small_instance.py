"""Every solution of the small instance is a step that the reference evaluator agrees with."""

from collections import Counter
from random import Random

import pytest
from accordant.deadline import Deadline
from accordant.finite.reference.evaluator import evaluate
from accordant.modelcheck.executions.confirming import confirm_step
from accordant.modelcheck.executions.replaying import take
from accordant.modelcheck.instances.enumeration import small_instance
from accordant.modelcheck.small_instance.instance import Instance
from accordant.modelcheck.small_instance.states import Updated
from accordant.modelcheck.small_instance.unrolling import Move

from tests.fuzz import cases, services
from tests.thorough import examples

pytestmark = pytest.mark.ci


def compared_steps(model, random):
    """Compare a random step of each action, and the claims before and after it. Count the steps."""
    never = Deadline(None)
    scope, rows = small_instance(model)
    instance = Instance(model, scope, rows + random.randrange(2), never)
    state, circuit, count = instance.any_state, instance.circuit, 0
    for action in model.actions:
        move = Move(state, action, {})
        after = Updated(state, move.changes())
        claims = [(one.formula, where) for one in model.properties for where in (state, after)]
        kept = [move.enabled]
        kept += (circuit.disjunction((at.holds(f), at.fails(f))) for f, at in claims)
        if not circuit.solve(kept, never):
            continue
        drawn = (state.drawn, move.drawn, instance.constants.drawn)
        wishes = [random.choice((flag, flag, -flag)) for one in drawn for flag in one.flags]
        for unknown in (node for one in drawn for node in one.unknowns):
            wishes.append(circuit.equal(unknown, circuit.number(random.randint(-1, 4))))
        circuit.prefer(kept, random.sample(wishes, min(60, len(wishes))), never)
        before = instance.solution(state)
        step, reached = take(model, before, move.step())
        confirm_step(model, before, step, reached)
        for formula, where in claims:
            expected = evaluate(formula, before if where is state else reached, {})
            assert circuit.is_true(where.holds(formula)) is expected, (action.name, formula)
        for assertion in action.assertions:
            expected = evaluate(assertion.formula, before, step.arguments)
            assert circuit.is_true(state.holds(assertion.formula, move.arguments)) is expected
        count += 1
    return count


@pytest.mark.regression
@pytest.mark.parametrize("seed", range(examples(12)))
def test_the_steps_of_random_protocols(seed):
    model = cases.case(seed * cases.FAMILY).specs[-1].model
    assert compared_steps(model, Random(seed)) > 0


@pytest.mark.regression
@pytest.mark.parametrize("seed", range(examples(6)))
def test_the_steps_of_random_services(seed):
    model = services.spec_of_seed(seed, Counter()).model
    assert compared_steps(model, Random(seed)) > 0
