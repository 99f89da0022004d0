"""Formulas for a solver that only matches: what it can prove, and that they say no more."""

import weakref

import pytest
import z3
from accordant.deadline import Deadline, OutOfTime
from accordant.model.term import (
    BOOL,
    TRUE,
    Apply,
    Not,
    Or,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    exists,
    forall,
)
from accordant.prove.encoding.translate import Translator
from accordant.prove.encoding.triggers import Form, Matching

NODE, QUORUM = Sort("Node"), Sort("Quorum")
MEMBER = Symbol("member", (NODE, QUORUM), BOOL, False)
BAD = Symbol("bad", (NODE,), BOOL, True)
N = Var("n", NODE)
P, Q, R = (Var(name, QUORUM) for name in "pqr")
FORMS: tuple[Form, ...] = ("forward", "both ways")


def member(node: Var, quorum: Var) -> Term:
    return Apply(MEMBER, (node, quorum))


MEET = forall((P, Q), exists((N,), conjunction((member(N, P), member(N, Q)))))
ALL_BAD = forall((N,), Or((Not(member(N, R)), Apply(BAD, (N,)))))
NONE_BAD = forall((N,), Not(Apply(BAD, (N,))))


def answer(form: Form, *formulas: Term) -> object:
    translator = Translator({})
    matching = Matching(translator, {}, frozenset())
    solver = z3.SimpleSolver(ctx=translator.context)
    solver.set("mbqi", False)
    solver.add(matching.constant(R))
    for number, formula in enumerate(formulas):
        solver.add(matching.formula(formula, form, str(number)))
    return solver.check()


def test_a_fact_without_an_atom_to_match_is_used() -> None:
    for form in FORMS:
        assert answer(form, MEET, ALL_BAD, NONE_BAD) == z3.unsat, form


def test_no_clause_is_encoded_after_the_deadline() -> None:
    matching = Matching(Translator({}), {}, frozenset())
    with pytest.raises(OutOfTime):
        matching.formula(MEET, "forward", "late", Deadline(0))


def test_what_is_consistent_is_not_contradicted() -> None:
    for form in FORMS:
        assert answer(form, MEET, ALL_BAD) != z3.unsat, form
        assert answer(form, ALL_BAD, NONE_BAD) != z3.unsat, form


def test_what_is_true_anyway_says_nothing() -> None:
    for form in FORMS:
        assert answer(form, TRUE, forall((P,), TRUE)) == z3.sat, form


def test_a_quantifier_inside_of_what_exists_is_used() -> None:
    # There is a quorum with nobody in it, and none is like that.
    empty = exists((P,), forall((N,), Not(member(N, P))))
    inhabited = forall((Q,), exists((N,), member(N, Q)))
    for form in FORMS:
        assert answer(form, empty, inhabited) == z3.unsat, form


def test_a_long_disjunction_is_taken_apart_without_saying_more() -> None:
    # Seven pairs, one of which holds, would make 128 clauses.
    nodes = [Var(f"n{i}", NODE) for i in range(7)]
    pairs = [conjunction((member(n, R), Apply(BAD, (n,)))) for n in nodes]
    one_of_them = Or(tuple(pairs))
    for form in FORMS:
        assert answer(form, one_of_them, NONE_BAD) == z3.unsat, form
        assert answer(form, one_of_them, ALL_BAD) != z3.unsat, form


def test_the_terms_of_a_pattern_are_alive_when_z3_reads_them(monkeypatch):
    """A caller does not hold the arguments of `f(*temporary)`."""
    made, alive = [], []
    translate, make_pattern = Translator.term, z3.z3.Z3_mk_pattern

    def recording(self, term):
        translated = translate(self, term)
        made.append(weakref.ref(translated))
        return translated

    def checking(context, count, terms):
        held = {term.as_ast().value for ref in made if (term := ref()) is not None}
        assert {term.value for term in terms} <= held
        alive.append(count)
        return make_pattern(context, count, terms)

    monkeypatch.setattr(Translator, "term", recording)
    monkeypatch.setattr(z3.z3, "Z3_mk_pattern", checking)
    assert answer("both ways", MEET, ALL_BAD, NONE_BAD) == z3.unsat
    assert alive
