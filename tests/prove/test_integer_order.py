"""Model-based instantiation on questions with integers, weakened to an order."""

import math
from collections.abc import Sequence
from random import Random

import pytest
from accordant.finite.reference.evaluator import carrier, evaluate
from accordant.model.formulas.forms import members
from accordant.model.term import (
    INT,
    ONE,
    Apply,
    Arithmetic,
    AtMost,
    Implies,
    Not,
    Number,
    Term,
    Var,
    forall,
    negation,
)
from accordant.prove.encoding.integer_order import IntegerOrder
from accordant.prove.obligations.generation import hypothesis, normal_form
from accordant.prove.solvers.instantiation import WORK, Instantiation

from tests.finite import integer_vocabulary
from tests.finite.integer_vocabulary import AMOUNT, COUNT, MODEL, IntegerTerms
from tests.finite.vocabulary import NODE
from tests.thorough import examples

ENUMS = members(MODEL)


def is_refuted(formulas: Sequence[Term], given: Sequence[Term] = ()) -> bool:
    signature, own, hypotheses = IntegerOrder(MODEL.symbols, (), ENUMS).question(
        [normal_form(formula, ENUMS) for formula in formulas],
        [hypothesis(f"given {i}", formula, ENUMS) for i, formula in enumerate(given)],
    )
    search = Instantiation(signature, own, [(h, 1) for h in hypotheses])
    return search.run(math.inf, work=WORK // 20).status == "unsat"


def test_it_knows_the_order_and_the_successor() -> None:
    node, amount, n, i = Var("c1", NODE), Var("c2", INT), Var("n", NODE), Var("i", INT)
    count = Apply(COUNT, (node,))
    below = AtMost(Arithmetic("+", i, ONE), Apply(COUNT, (n,)))
    invariant = forall((n, i), Implies(Apply(AMOUNT, (n, i)), below))
    following = Arithmetic("+", amount, ONE)
    assert is_refuted([Apply(AMOUNT, (node, amount)), Not(AtMost(following, count))], [invariant])
    assert is_refuted([Not(AtMost(count, amount)), Not(AtMost(following, count))])
    assert is_refuted([AtMost(count, Number(3)), AtMost(Number(50), count)])
    assert not is_refuted([Not(AtMost(count, Number(3))), Not(AtMost(Number(5), count))])


@pytest.mark.parametrize("seed", range(examples(20)))
def test_formulas_that_hold_in_a_structure_are_not_refuted(seed: int) -> None:
    rng = Random(seed)
    state, variables = integer_vocabulary.random_structure(rng), integer_vocabulary.parameters(rng)
    values = {v: rng.choice(carrier(state, v.sort)) for v in variables}
    drawn = [IntegerTerms(rng).formula(rng.randrange(3), variables) for _ in range(12)]
    assert not is_refuted([f if evaluate(f, state, values) else negation(f) for f in drawn])
