"""The small instance gives formulas the values that the reference evaluator does."""

from random import Random

import pytest
from accordant.deadline import Deadline
from accordant.finite.reference.evaluator import evaluate
from accordant.model.formulas.forms import numbered, rename
from accordant.model.system import Update
from accordant.model.term import FALSE, INT, ZERO, Number, Var, forall
from accordant.modelcheck.sizes.scope import uniform_scopes
from accordant.modelcheck.small_instance.instance import Instance
from msgspec.structs import replace

from tests.finite import integer_vocabulary
from tests.finite.integer_vocabulary import AMOUNT, COUNT, PAIR, STOCK, IntegerTerms
from tests.prove import graphs
from tests.thorough import examples


def _initial() -> tuple[Update, ...]:
    return tuple(
        Update(
            symbol,
            tuple(Var(f"x{i}", sort) for i, sort in enumerate(symbol.arguments)),
            ZERO if symbol.result == INT else FALSE,
        )
        for symbol in (COUNT, AMOUNT, PAIR, STOCK)
    )


MODEL = replace(integer_vocabulary.MODEL, initial=(*graphs.MODEL.initial, *_initial()))


@pytest.mark.ci
@pytest.mark.parametrize("seed", range(examples(10)))
def test_a_solution_of_a_formula_or_its_negation_is_one_for_the_evaluator(seed: int) -> None:
    rng, deadline = Random(seed), Deadline(120)
    instance = Instance(MODEL, next(uniform_scopes(MODEL, 2)), 2 + seed % 2, deadline)
    state = instance.any_state
    *finite, amount = integer_vocabulary.parameters(rng)
    outcomes = set()
    for _ in range(8):
        drawn = IntegerTerms(rng).formula(2, (*finite, amount))
        formula = rename(forall(finite, drawn), numbered("v"), {amount: Number(rng.randint(-2, 8))})
        for wanted, literal in ((True, state.holds(formula)), (False, state.fails(formula))):
            if instance.circuit.solve([literal], deadline):
                assert evaluate(formula, instance.solution(state), {}) is wanted, formula
                outcomes.add(wanted)
    assert outcomes == {False, True}
