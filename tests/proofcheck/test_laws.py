"""Every axiom schema of the proof checker holds in the reference evaluator."""

from itertools import product
from random import Random

import pytest
from accordant.finite.domains.quorums import evaluate_condition
from accordant.finite.domains.structure import Structure
from accordant.finite.reference.evaluator import evaluate
from accordant.model import term as t
from accordant.model.formulas.operations import (
    at,
    contains,
    empty,
    entry,
    get,
    length,
    plus,
    sliced,
    unit,
)
from accordant.model.term import BOOL, INT, ONE, ZERO, Var
from accordant.proofcheck import laws
from accordant.proofcheck.terms import closed, free_in_order, numbered, substitute

from tests.compiling import model_of
from tests.fuzz.walks import walks
from tests.prove.test_collection_laws import (
    CLOCK,
    COLLECTIONS,
    INTS,
    KEY,
    NESTED,
    PAIRS,
    SET,
    STATE,
    _draw,
)

A, M, N = Var("A", INTS.sort), Var("M", CLOCK.sort), Var("N", CLOCK.sort)
P, Q, F, X = Var("p", KEY), Var("q", KEY), Var("f", BOOL), Var("i_", INT)
Y, ROWS, ROWS_OF_PAIRS = Var("y", INT), Var("R", NESTED.sort), Var("S", PAIRS.sort)
INSIDE = t.And((t.at_most(ZERO, X), t.negation(t.at_most(length(A), X))))
ITEM = at(A, X, 0, INT)


def assert_valid(law, count=150):
    rng, variables = Random(0), sorted(t.free_variables(law), key=str)
    for _ in range(count):
        values = {variable: _draw(variable.sort, rng) for variable in variables}
        assert evaluate(law, STATE, values), (law, values)


@pytest.mark.slow
@pytest.mark.parametrize("of", [INTS, PAIRS, NESTED], ids=lambda of: of.sort.name)
def test_lists(of):
    for law in laws.of_lists(of):
        assert_valid(law)


@pytest.mark.parametrize("of", [CLOCK, SET], ids=lambda of: of.sort.name)
def test_maps(of):
    for law in laws.of_maps(of):
        assert_valid(law)


@pytest.mark.slow
@pytest.mark.parametrize(
    "body",
    [
        unit(INTS.sort, [t.arithmetic("+", ITEM, X)]),
        t.ite(t.at_most(ONE, ITEM), unit(INTS.sort, [X]), empty(INTS.sort)),
        plus(unit(INTS.sort, [ITEM]), unit(INTS.sort, [X])),
    ],
    ids=["each", "some", "two"],
)
def test_list_comprehensions(body):
    join = t.Join((X,), t.ite(INSIDE, body, empty(INTS.sort)))
    for law in laws.of_list_comprehension(INTS, join):
        assert_valid(law, 400)


def over(whole, item, index=X):
    """The sum or comprehension of an item over the positions of a list."""
    inside = t.And((t.at_most(ZERO, index), t.negation(t.at_most(length(whole), index))))
    kind, nothing = (t.Sum, ZERO) if item.sort == INT else (t.Join, empty(item.sort))
    return kind((index,), t.ite(inside, item, nothing))


def fold_laws(binder):
    return [*laws.of_fold(substitute(binder, numbered(free_in_order(binder))), COLLECTIONS)]


TAIL, ROW = sliced(A, Y, length(A)), at(ROWS, X, 0, INTS.sort)
FOLDS = {
    "sum": over(A, ITEM),
    "positions": over(A, t.arithmetic("-", t.arithmetic("*", ITEM, t.Number(2)), X)),
    "neighbors": over(A, t.ite(t.at_most(ITEM, at(A, t.arithmetic("+", X, ONE), 0, INT)), Y, X)),
    "slice": over(TAIL, t.ite(F, at(TAIL, X, 0, INT), ITEM)),
    "columns": over(ROWS_OF_PAIRS, t.ite(at(ROWS_OF_PAIRS, X, 1, BOOL), X, Y)),
    "nested": over(ROWS, over(ROW, t.ite(F, at(ROW, Y, 0, INT), X), Y)),
    "filter": over(A, t.ite(t.at_most(Y, ITEM), unit(INTS.sort, [ITEM]), empty(INTS.sort))),
    "two each": over(A, plus(unit(INTS.sort, [ITEM]), unit(INTS.sort, [X]))),
}


@pytest.mark.ci
@pytest.mark.slow(but=["sum"])
@pytest.mark.parametrize("name", FOLDS)
def test_folds(name):
    found, rng = fold_laws(FOLDS[name]), Random(0)
    assert len(found) >= 4
    for law in found:
        variables, applied = sorted(t.free_variables(law), key=str), 0
        for _ in range(40):
            values = {variable: _draw(variable.sort, rng) for variable in variables}
            for part in t.conjuncts(law.left):  # random values seldom satisfy an equation
                if isinstance(part, t.Equal | t.Iff) and isinstance(part.left, Var):
                    values[part.left] = evaluate(part.right, STATE, values)
            applied += evaluate(law.left, STATE, values)
            assert evaluate(law, STATE, values), (law, values)
        assert applied


def test_only_a_binder_over_all_positions_of_a_list_is_a_fold():
    later = t.And((t.at_most(ONE, X), INSIDE.operands[1]))
    assert not fold_laws(t.Sum((X,), t.ite(later, ITEM, ZERO)))
    assert not fold_laws(t.Sum((X,), t.ite(INSIDE, ITEM, Y)))
    assert not fold_laws(t.Sum((X, F), t.ite(INSIDE, ITEM, ZERO)))
    assert not fold_laws(over(sliced(A, X, Y), ONE))
    assert not fold_laws(over(M, X))
    assert not fold_laws(over(A, entry(SET.sort, [ITEM])))


def test_a_fold_keeps_what_makes_an_inner_sum_finite():
    default = t.Operation("length", (empty(INTS.sort),), INT)
    inner = t.Sum((P,), t.ite(contains(M, [P]), ITEM, default))
    sums = [part for law in fold_laws(over(A, inner)) for part in t.subterms(law)]
    found = [one for one in sums if isinstance(one, t.Sum) and one.variables[0].sort == KEY]
    assert {one.body.otherwise for one in found} == {default}


def test_map_comprehensions():
    body = t.ite(contains(M, [P]), entry(CLOCK.sort, [P], [get(N, [P], 0, ONE)]), empty(CLOCK.sort))
    for law in laws.of_map_comprehension(CLOCK, t.Join((P,), body)):
        assert_valid(law)


@pytest.mark.parametrize("keys", [0, 1, 3])
@pytest.mark.parametrize("factors", [(1,), (-1,), (1, -1), (2, -1, -3)])
def test_comparisons_of_sums(factors, keys):
    sums = [
        t.Sum((P,), get(M, [P], 0, ZERO)),
        t.Sum((Q,), t.ite(t.equal(P, Q), t.Number(-2), get(M, [Q], 0, ONE))),
        t.Sum((P,), ONE),
    ]
    assert_valid(laws.comparison(list(zip(factors, sums, strict=False)), keys))


@pytest.mark.parametrize("outer", [(), (0,), (1,), (1, 0), (1, 1)])
def test_regrouping(outer):
    assert_valid(laws.regrouping(t.Sum((P, F), t.ite(F, get(M, [P], 0, ZERO), ONE)), outer))


@pytest.mark.slow
def test_sums_over_integers():
    one = t.Sum((X,), t.ite(INSIDE, ITEM, ZERO))
    assert_valid(laws.shift(one))
    assert_valid(laws.comparison([(1, one)], 2))
    assert_valid(laws.of_ranges())


def test_the_evaluator_would_notice_a_wrong_law():
    with pytest.raises(AssertionError):
        assert_valid(t.at_most(ONE, length(A)))


@pytest.mark.parametrize("operator", ["=", "!=", "<", "<=", ">", ">="])
def test_assumptions_about_parameters(operator):
    model = model_of(
        f"""
        protocol P
        parameter f: 2 * f + 1 {operator} total N or not (f // 2 <= 1)
        role N:
            durable x: int = f
        """
    )
    (assumption,), role = model.assumptions, model.sort("N").sort
    (formula,) = (law for _, law in laws.of_model(model) if "Sum" in repr(law))
    for nodes, f in product(range(1, 6), range(6)):
        state = Structure({role: tuple(range(nodes))}, {}, {laws.parameter("f").symbol: {(): f}})
        expected = evaluate_condition(assumption.condition, 0, {"N": nodes}, {"f": f})
        assert evaluate(formula, state, {}) == expected


def test_substitution_captures_nothing():
    x0, x1 = Var("x0", KEY), Var("x1", KEY)
    other = t.Quantified("exists", (x0,), t.Not(t.Equal(x0, x1)))
    assert evaluate(substitute(other, {x1: x0}), STATE, {x0: "k0"})
    assert evaluate(closed(other), STATE, {})


def test_sorts():
    model = model_of(
        """
        protocol P
        counter Term
        const voters: set N
        message Members(all: set N)
        role N:
            durable term: Term
            on start: send Members(voters) to self
            on Members(all) when self in all: term := term.next
        """
    )
    found = {name.partition(": ")[2]: law for name, law in laws.of_model(model)}
    successor = found["each has a next"]
    states = [trace.states[0] for seed in range(10) for trace in walks(model, seed, 2, 0)]
    assert states
    for state in states:
        assert evaluate(found["is a set"], state, {})
        # A finite instance has a prefix of the counter, so only its last value has no successor.
        (value,) = successor.variables
        held = [evaluate(successor.body, state, {value: x}) for x in state.carriers[value.sort]]
        assert held == [True] * (len(held) - 1) + [False]


@pytest.mark.ci
@pytest.mark.parametrize("threshold", ["2 * size > total", "size >= total", "3 * size > total"])
def test_counted_sets_and_quorums(threshold):
    model = model_of(
        f"""
        protocol P
        quorum Q of N: {threshold}
        request Add(n: N)
        role N:
            votes: set N
            on request Add(n): votes += n
        safety s: forall n: N: size(n.votes) >= 0 or n.votes includes Q
        """
    )
    (count,) = {part for part in t.subterms(model.properties[0].formula) if type(part) is t.Sum}
    found = [closed(law) for law in laws.of_quorum(model.quorums[0], count)]
    states = [state for seed in range(5) for one in walks(model, seed, 2) for state in one.states]
    assert len(found) == 2
    assert states
    for law, state in product(found, states):
        assert evaluate(law, state, {})
