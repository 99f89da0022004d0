"""The direct encoding of lists and orders, against the reference evaluator."""

import random

import pytest
from accordant.finite.domains.structure import Structure
from accordant.finite.reference.evaluator import evaluate
from accordant.model.formulas import operations as ops
from accordant.model.formulas.tags import in_range
from accordant.model.layout import Leaf
from accordant.model.sorts import IntegerSort, ListSort, OrderedSort
from accordant.model.term import (
    BOOL,
    INT,
    Apply,
    Number,
    Sort,
    Symbol,
    Var,
    arithmetic,
    at_most,
    conjunction,
    disjunction,
    equal,
    equivalence,
    exists,
    forall,
    implication,
    ite,
    negation,
)
from accordant.prove.goals.goal import Question
from accordant.prove.solvers.direct import Direct, Reach, Tactic

LIST, EPOCH = Sort("list int"), Sort("Epoch")
LESS = Symbol("less", (EPOCH, EPOCH), BOOL, False, kind="less")
NEXT = Symbol("next", (EPOCH, EPOCH), BOOL, False, 1)
ZERO = Symbol("zero", (), EPOCH, False, kind="zero")
SORTS = (IntegerSort(), ListSort(LIST, Leaf(INT)), OrderedSort(EPOCH, LESS, ZERO, next=NEXT))
LISTS, NUMBERS = (Var("xs", LIST), Var("ys", LIST)), (Var("i", INT), Var("j", INT))


class Formulas:
    """Random formulas over `LISTS` and `NUMBERS`."""

    def __init__(self, rng):
        self.chance, self.made = rng, 0

    def number(self, depth, bound):
        kind = self.chance.randrange(6 if depth else 2)
        if kind < 2:
            return self.chance.choice(
                (*NUMBERS, *bound, *bound, Number(self.chance.randint(-1, 2)))
            )
        if kind == 2:
            return ops.length(self.list(depth - 1, bound))
        if kind == 3:
            return ops.at(self.list(depth - 1, bound), self.number(depth - 1, bound), 0, INT)
        sides = self.number(depth - 1, bound), self.number(depth - 1, bound)
        if kind == 4:
            return arithmetic(self.chance.choice("+-"), *sides)
        return ite(self.formula(depth - 1, bound), *sides)

    def list(self, depth, bound):
        kind = self.chance.randrange(6 if depth else 1)
        if kind < 2:
            return self.chance.choice((*LISTS, *LISTS, ops.empty(LIST)))
        inner = self.list(depth - 1, bound)
        if kind == 2:
            return ops.sliced(inner, self.number(depth - 1, bound), self.number(depth - 1, bound))
        if kind == 3:
            return ops.plus(inner, ops.unit(LIST, (self.number(depth - 1, bound),)))
        if kind == 4:
            return ops.plus(inner, self.list(depth - 1, bound))
        return ite(self.formula(depth - 1, bound), inner, self.list(depth - 1, bound))

    def formula(self, depth, bound=()):
        kind = self.chance.randrange(8 if depth else 4)
        if kind == 0:
            return self.chance.choice((at_most, equal))(*(self.number(depth, bound) for _ in "ab"))
        if kind < 3:
            return (equal, ops.prefix)[kind - 1](self.list(depth, bound), self.list(depth, bound))
        if kind == 3:
            return ops.contains(self.list(depth, bound), (self.number(depth, bound),))
        if kind < 6:
            sides = self.formula(depth - 1, bound), negation(self.formula(depth - 1, bound))
            join = self.chance.choice((conjunction, disjunction, lambda both: equivalence(*both)))
            return join(sides)
        self.made += 1
        index = Var(f"k{self.made}", INT)
        inside = in_range(self.chance.choice(LISTS), index)
        body = self.formula(depth - 1, (*bound, index))
        if kind == 6:
            return forall((index,), implication(inside, body))
        return exists((index,), conjunction((inside, body)))


def literal(values):
    found = ops.empty(LIST)
    for (value,) in values:
        found = ops.plus(found, ops.unit(LIST, (Number(value),)))
    return found


def proves(prover, goal, reach=Reach.WIDE, split=False):
    tactic = Tactic(300_000, reach, split=split)
    return prover.prove(Question(None, (), goal), {}, tactic, 60.0) is not None


@pytest.mark.slow
@pytest.mark.parametrize("count", [60, 600])
def test_no_false_formula_is_proved_and_most_true_ones_are(count):
    rng, proved = random.Random(count), 0
    state, formulas = Structure({INT: (0,), LIST: ((),)}, {}, {}), Formulas(rng)
    prover = Direct(SORTS, {})  # one for all, since it shares names between formulas
    for _ in range(count):
        values = {v: tuple((rng.randrange(2),) for _ in range(rng.randrange(4))) for v in LISTS}
        given = [equal(variable, literal(value)) for variable, value in values.items()]
        values |= {variable: rng.randint(-1, 3) for variable in NUMBERS}
        given += (equal(variable, Number(values[variable])) for variable in NUMBERS)
        formula = formulas.formula(2)
        true = formula if evaluate(formula, state, values) else negation(formula)
        false = implication(conjunction(given), negation(true))
        assert not proves(prover, false, rng.choice([*Reach]), rng.random() < 0.5), formula
        proved += proves(prover, implication(conjunction(given), true))
    assert proved > 0.7 * count  # the others read out of range, or need other instances


def test_orders_have_no_more_laws_than_they_should():
    prover, (a, b, c) = Direct(SORTS, {}), (Var(name, EPOCH) for name in "abc")

    def less(low, high):
        return Apply(LESS, (low, high))

    assert proves(prover, disjunction((less(a, b), equal(a, b), less(b, a))))
    assert proves(prover, negation(less(a, Apply(ZERO, ()))))
    assert proves(prover, negation(conjunction((Apply(NEXT, (a, c)), less(a, b), less(b, c)))))
    assert not proves(prover, implication(less(a, b), Apply(NEXT, (a, b))))
    assert not proves(prover, implication(less(a, b), equal(a, Apply(ZERO, ()))))
