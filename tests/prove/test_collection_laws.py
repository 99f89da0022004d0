"""The laws and rewriting rules for lists and maps hold on random values, and carry proofs."""

from collections.abc import Iterator
from random import Random

import pytest
from accordant.deadline import Deadline
from accordant.finite.domains.collections import with_ranges
from accordant.finite.domains.structure import Structure, Value
from accordant.finite.reference.evaluator import evaluate
from accordant.model.formulas.forms import instantiate, replace
from accordant.model.formulas.operations import (
    at,
    contains,
    empty,
    entry,
    get,
    length,
    plus,
    prefix,
    sliced,
    unit,
)
from accordant.model.layout import Leaf, Product, leaves
from accordant.model.sorts import IntegerSort, ListSort, MapSort, OpaqueSort
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    ZERO,
    Apply,
    Join,
    Number,
    Sort,
    Sum,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    equal,
    forall,
    free_variables,
    implication,
    ite,
    subterms,
)
from accordant.prove.encoding.collection_laws import Law, join_laws, laws_of, result
from accordant.prove.encoding.collection_rewriting import Rewriter, less
from accordant.prove.obligations.generation import Transition
from accordant.prove.solvers.prover import Prover, Theory
from accordant.verdict import Obligation
from msgspec import structs

from tests.prove import graphs

KEY = Sort("Key")
INTS = ListSort(Sort("list int"), Leaf(INT))
PAIRS = ListSort(Sort("list (Key, bool)"), Product((Leaf(KEY), Leaf(BOOL))))
NESTED = ListSort(Sort("list list int"), Leaf(INTS.sort))
CLOCK = MapSort(Sort("map Key to int"), Leaf(KEY), Leaf(INT), (ZERO,))
SET = MapSort(Sort("set int"), Leaf(INT))
COLLECTIONS = {of.sort: of for of in (INTS, PAIRS, NESTED, CLOCK, SET)}
SORTS = (OpaqueSort(KEY), IntegerSort(), *COLLECTIONS.values())
CARRIERS = {KEY: ("k0", "k1"), INT: (0, 1)}
STATE = Structure(with_ranges(structs.replace(graphs.MODEL, sorts=SORTS), CARRIERS), {}, {})

A, B, C = (Var(name, INTS.sort) for name in "ABC")
M, N = (Var(name, CLOCK.sort) for name in "MN")
X, Y, P = (Var(name, INT) for name in "XYP")
Q, R = (Var(name, KEY) for name in "QR")


def _draw(sort: Sort, rng: Random) -> Value:
    of = COLLECTIONS.get(sort)
    if of is None:
        return rng.choice({BOOL: (False, True), KEY: CARRIERS[KEY], INT: (-1, 0, 1, 1, 2, 3)}[sort])

    def row(sorts: tuple[Sort, ...]) -> tuple[Value, ...]:
        return tuple(rng.randint(0, 1) if s == INT else _draw(s, rng) for s in sorts)

    if isinstance(of, ListSort):
        return tuple(row(leaves(of.element)) for _ in range(rng.randint(0, 3)))
    entries = {row(leaves(of.key)): row(of.value_sorts) for _ in range(rng.randint(0, 2))}
    return frozenset(entries.items())


def _values(term: Term, count: int = 150) -> Iterator[dict[Var, Value]]:
    rng, variables = Random(0), sorted(free_variables(term), key=str)
    return ({v: _draw(v.sort, rng) for v in variables} for _ in range(count))


def _at(whole: Term, index: Term) -> Term:
    return at(whole, index, 0, INT)


def _one(element: Term) -> Term:
    return unit(INTS.sort, [element])


def _inside(whole: Term) -> Term:
    return conjunction((at_most(ZERO, P), less(P, length(whole))))


def _total(whole: Term) -> Term:
    return Sum((P,), ite(_inside(whole), _at(whole, P), ZERO))


def _positive(whole: Term) -> Join:
    kept = conjunction((_inside(whole), less(ZERO, _at(whole, P))))
    return Join((P,), ite(kept, _one(_at(whole, P)), empty(INTS.sort)))


def _shifted(whole: Term) -> Join:
    element = arithmetic("+", _at(whole, P), P)
    return Join((P,), ite(_inside(whole), _one(element), empty(INTS.sort)))


def _merged(one: Term, other: Term) -> Join:
    mine, theirs = get(one, [R], 0, ZERO), get(other, [R], 0, ZERO)
    greater = ite(at_most(mine, theirs), theirs, mine)
    return Join((R,), ite(equal(greater, ZERO), empty(M.sort), entry(M.sort, [R], [greater])))


JOINS = (
    _positive(A),
    _shifted(A),
    _merged(M, N),
    Join((P,), ite(conjunction((less(X, P), at_most(P, Y))), _one(P), empty(INTS.sort))),
    Join((P,), ite(_inside(A), sliced(B, ZERO, P), empty(INTS.sort))),
    Join((P,), ite(_inside(A), entry(SET.sort, [_at(A, P)]), empty(SET.sort))),
    Join((R,), ite(equal(R, Q), A, empty(INTS.sort))),
)


def _check(law: Law) -> None:
    formula = law.formula
    if law.about is not None:
        formula = instantiate(formula, {result(law.about.sort): law.about})
    formula = replace(formula, {t: TRUE for t in subterms(formula) if isinstance(t, Apply)})
    for values in _values(formula):
        assert evaluate(formula, STATE, values), (law, values)


@pytest.mark.ci
@pytest.mark.slow(but=["map Key to int", "set int"])
@pytest.mark.parametrize("sort", COLLECTIONS, ids=str)
def test_the_laws_of_a_sort_hold(sort: Sort) -> None:
    for law in laws_of(COLLECTIONS[sort]):
        _check(law)


@pytest.mark.ci
@pytest.mark.slow(but=["join3", "join4"])
@pytest.mark.parametrize("join", JOINS)
def test_the_laws_of_a_comprehension_hold(join: Join) -> None:
    for law in join_laws(COLLECTIONS[join.sort], join):
        _check(law)


CHOSEN = ite(at_most(X, Y), plus(A, _one(X)), B)
WRITTEN = plus(_merged(M, N), entry(M.sort, [Q], [X]))


@pytest.mark.ci(only=["term2"])
@pytest.mark.parametrize(
    "term",
    [
        _total(plus(CHOSEN, C)),
        _positive(plus(_one(Y), CHOSEN)),
        _shifted(plus(A, plus(CHOSEN, C))),
        get(WRITTEN, [Var("other", KEY)], 0, Y),
        get(plus(M, N), [Q], 0, ZERO),
        contains(WRITTEN, [Var("other", KEY)]),
        contains(JOINS[5], [X]),
        length(WRITTEN),
    ],
)
def test_rewriting_keeps_the_value(term: Term) -> None:
    rewritten = Rewriter(COLLECTIONS)(term)
    assert rewritten != term
    for values in _values(term):
        assert evaluate(rewritten, STATE, values) == evaluate(term, STATE, values)


def _proved(claim: Term) -> bool:
    closed, step = forall(sorted(free_variables(claim), key=str), claim), Transition(None, (), {})
    task = step.task(Obligation("initial", "claim", None), step.after(closed))
    prover = Prover(Theory((), (), (), (), {}, SORTS), 0)
    return prover.prove(task, "normal", (), Deadline(60)).status == "unsat"


def _if(*parts: Term) -> Term:
    return implication(conjunction(parts[:-1]), parts[-1])


BATCH = sliced(B, length(A), arithmetic("+", length(A), Number(100)))
TRUE_CLAIMS = {
    "a batch continues a prefix": _if(prefix(A, B), prefix(plus(A, BATCH), B)),
    "split": _if(at_most(ZERO, X), equal(plus(sliced(A, ZERO, X), sliced(A, X, length(A))), A)),
    "associative": equal(plus(plus(A, B), C), plus(A, plus(B, C))),
    "cancel": _if(equal(plus(A, B), plus(A, C)), equal(B, C)),
    "last": equal(_at(plus(A, _one(X)), length(A)), X),
    "member of a prefix": _if(prefix(A, B), contains(A, [X]), contains(plus(C, B), [X])),
    "sum": equal(_total(plus(A, _one(X))), arithmetic("+", _total(A), X)),
    "filter": _if(contains(_positive(A), [X]), conjunction((less(ZERO, X), contains(A, [X])))),
    "filter and append": prefix(_positive(A), _positive(plus(A, B))),
    "map keeps the length": equal(length(_shifted(A)), length(A)),
    "merge": _if(equal(N, _merged(M, N)), at_most(get(M, [Q], 0, ZERO), get(N, [Q], 0, ZERO))),
    "merge commutes": equal(_merged(M, N), _merged(N, M)),
    "size": _if(contains(M, [Q]), less(ZERO, length(M))),
    "nested": equal(unit(NESTED.sort, [sliced(A, ZERO, length(A))]), unit(NESTED.sort, [A])),
}
FALSE_CLAIMS = {
    "any batch": _if(prefix(A, B), prefix(plus(A, sliced(B, X, length(B))), B)),
    "commutative": equal(plus(A, B), plus(B, A)),
    "out of range": equal(_at(_one(X), Y), X),
    "filter keeps the length": equal(length(_positive(A)), length(A)),
    "an entry with the default": equal(plus(M, entry(M.sort, [Q], [get(M, [Q], 0, ZERO)])), M),
}


@pytest.mark.parametrize("name", TRUE_CLAIMS)
def test_a_true_claim_is_proved(name: str) -> None:
    assert _proved(TRUE_CLAIMS[name])


@pytest.mark.ci
@pytest.mark.slow(but=["out of range"])
@pytest.mark.parametrize("name", FALSE_CLAIMS)
def test_a_false_claim_is_not_proved(name: str) -> None:
    claim = FALSE_CLAIMS[name]
    assert not all(evaluate(claim, STATE, values) for values in _values(claim))
    assert not _proved(claim)
