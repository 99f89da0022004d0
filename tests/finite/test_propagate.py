"""Unit propagation keeps the value of a formula."""

from random import Random

import pytest
from accordant.finite.domains.normal_form import Normalizer
from accordant.finite.fast.propagate import alike, propagated
from accordant.finite.reference.evaluator import assignments, evaluate
from accordant.model.term import (
    TRUE,
    And,
    Apply,
    Equal,
    Not,
    Or,
    Quantified,
    Var,
    conjunction,
    disjunction,
    negation,
)
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.finite.vocabulary import (
    LINK,
    NODE,
    UP,
    RandomTerms,
    parameters,
    random_structure,
)
from tests.thorough import examples

A, B, C = (Var(name, NODE) for name in "abc")


@pytest.mark.slow
@settings(derandomize=True, deadline=None, max_examples=examples(100))
@given(st.randoms(use_true_random=False))
def test_it_holds_where_the_formula_holds(rng: Random) -> None:
    scope = parameters(rng)
    terms = RandomTerms(rng)
    # Few pieces, so that many of them come more than once.
    pieces = [terms.formula(rng.randint(0, 1), scope) for _ in range(3)]

    def formula(depth: int) -> object:
        if depth == 0:
            piece = rng.choice(pieces)
            return piece if rng.random() < 0.5 else negation(piece)
        parts = [formula(depth - 1) for _ in range(rng.randint(1, 3))]
        return rng.choice([conjunction, disjunction])(parts)  # type: ignore[arg-type]

    normal = Normalizer().formula(formula(3))  # type: ignore[arg-type]
    simpler = propagated(normal)
    structure = random_structure(rng)
    for values in assignments(structure, scope):
        assert evaluate(simpler, structure, values) == evaluate(normal, structure, values)


def test_a_fact_settles_what_stands_beside_it() -> None:
    up, link = Apply(UP, (A,)), Apply(LINK, (A, B))
    assert propagated(And((up, Or((Not(up), link))))) == And((up, link))
    assert propagated(Or((Not(up), And((up, link))))) == Or((Not(up), link))
    assert propagated(And((up, Or((up, link))))) == up
    assert propagated(And((Equal(A, B), Or((Not(Equal(B, A)), And((up, link))))))) == And(
        (Equal(A, B), up, link)
    )
    assert propagated(And((Or((Not(up), link)), up, Or((Not(link), TRUE))))) == And((up, link))


def test_bound_names_do_not_matter_and_free_ones_do() -> None:
    some_b = Quantified("exists", (B,), Apply(LINK, (A, B)))
    some_c = Quantified("exists", (C,), Apply(LINK, (A, C)))
    assert alike(some_b, some_c)
    assert not alike(some_b, Quantified("exists", (C,), Apply(LINK, (C, A))))
    assert not alike(some_b, Quantified("exists", (C,), Apply(LINK, (B, C))))
    assert not alike(some_b, Quantified("forall", (C,), Apply(LINK, (A, C))))
