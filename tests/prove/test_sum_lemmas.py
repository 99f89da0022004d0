"""The lemmas about sums, and their abstraction, hold in random finite structures."""

from collections.abc import Sequence
from itertools import product
from random import Random

import pytest
from accordant.finite.domains.structure import Row, Structure, Value
from accordant.finite.reference.evaluator import assignments, carrier, evaluate
from accordant.model.formulas.forms import members
from accordant.model.term import (
    INT,
    ONE,
    ZERO,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Ite,
    Quantified,
    Sum,
    Symbol,
    Term,
    Var,
    free_variables,
    subterms,
)
from accordant.prove.encoding.sum_laws import Depth, sum_lemmas
from accordant.prove.encoding.sums import abstracted, outermost_sums
from accordant.prove.obligations.generation import normal_form

from tests.finite import integer_vocabulary
from tests.finite.integer_vocabulary import AMOUNT, COUNT, MODEL, STOCK, IntegerTerms
from tests.finite.vocabulary import NODE, SORTS
from tests.thorough import examples

ENUMS = members(MODEL)
OTHERS = tuple(Var(f"c{i}", sort) for i, sort in enumerate((*SORTS, INT), 3) if sort != NODE)
CONSTANTS = (Var("c1", NODE), Var("c2", NODE), *OTHERS)


def random_sum(rng: Random, scope: tuple[Var, ...], nested: bool = True) -> Term:
    """Return a sum over one or two nodes, or over the integers in a node's rows."""
    terms, key = IntegerTerms(rng), Var(f"k{len(scope)}", INT)
    nodes = tuple(Var(f"m{len(scope) + i}", NODE) for i in range(rng.choice((1, 1, 2))))
    inner = scope + nodes
    node = rng.choice([variable for variable in inner if variable.sort == NODE])
    match rng.randrange(7):
        case 0:
            return Sum((key, *nodes[:1]), Apply(STOCK, (nodes[0], key)))
        case 1:
            return Sum((*nodes[:1], key), Ite(Apply(AMOUNT, (nodes[0], key)), key, ZERO))
        case 2:
            return Sum(nodes, Ite(terms.formula(0, inner), ONE, ZERO))
        case 3 if nested:
            return Sum(nodes[:1], random_sum(rng, (*scope, nodes[0]), nested=False))
        case 4:
            written = Equal(nodes[0], rng.choice(scope[:2]))
            return Sum(nodes, Ite(written, terms.term(INT, 0, inner), Apply(COUNT, (node,))))
        case _:
            stock = Apply(STOCK, (nodes[0], Apply(COUNT, (node,))))
            return Sum(nodes, Arithmetic(rng.choice("+-"), terms.term(INT, 0, inner), stock))


class Extension:
    """A structure, with values for the constants and functions that lemmas introduce."""

    def __init__(self, rng: Random) -> None:
        state = integer_vocabulary.random_structure(rng)
        self.tables: dict[Symbol, dict[Row, Value]] = {
            s: dict(t) for s, t in state.functions.items()
        }
        self.state = Structure(state.carriers, state.relations, self.tables)
        self.values = {v: rng.choice(carrier(state, v.sort)) for v in CONSTANTS}

    def define(self, cell: Apply, value: Term, values: dict[Var, Value]) -> bool:
        """Give a function a value unless it has one there; return whether it has that value."""
        row = tuple(evaluate(argument, self.state, values) for argument in cell.arguments)
        wanted = evaluate(value, self.state, values)
        return self.tables.setdefault(cell.symbol, {}).setdefault(row, wanted) == wanted

    def satisfy(self, lemmas: Sequence[Term]) -> None:
        """Choose each new constant so that the lemmas hold, up to the one with the next."""
        groups: list[list[Term]] = []
        seen: set[Term] = set(CONSTANTS)
        for lemma in lemmas:
            new = {*free_variables(lemma), *self._cells(lemma)} - seen
            groups += [[]] if new or not groups else []
            groups[-1].append(lemma)
            seen |= new
        for group in groups:
            assert self._choose(group), group

    def _cells(self, lemma: Term) -> list[Apply]:
        parts = subterms(lemma)
        return [t for t in parts if isinstance(t, Apply) and t.symbol not in MODEL.symbols]

    def _choose(self, group: Sequence[Term]) -> bool:
        keys = tuple(free_variables(group[0]).difference(self.values))
        cells = set(self._cells(group[0]))
        defining = [t for t in subterms(group[0]) if isinstance(t, Equal) and t.left in cells]
        for chosen, equation in product(assignments(self.state, keys), defining or [None]):
            values = self.values | chosen
            before = dict(self.tables)
            if equation is not None:
                assert isinstance(equation.left, Apply)
                self.tables[equation.left.symbol] = dict(before.get(equation.left.symbol, {}))
                self.define(equation.left, equation.right, values)
            if all(evaluate(lemma, self.state, values) for lemma in group):
                self.values = values
                return True
            self.tables.clear()
            self.tables.update(before)
        return False


@pytest.mark.ci
@pytest.mark.slow(but=["2", "4"])
@pytest.mark.parametrize("seed", range(examples(12)))
def test_the_lemmas_hold_for_some_values_of_their_constants(seed: int) -> None:
    rng, node = Random(seed), Var("n", NODE)
    one, two, three = (random_sum(rng, CONSTANTS) for _ in range(3))
    own = [normal_form(AtMost(Arithmetic("+", one, two), three), ENUMS)]
    scope = (node, node, *OTHERS)
    closed = Quantified("forall", scope[1:], Equal(random_sum(rng, scope), random_sum(rng, scope)))
    hypotheses = [normal_form(closed, ENUMS)]
    lemmas = sum_lemmas(own, hypotheses, ENUMS, Depth(1 + seed % len(Depth)))
    assert lemmas
    extension = Extension(rng)
    for sum_ in (s for formula in (*own, *hypotheses) for s in outermost_sums(formula)):
        cell = abstracted(sum_)
        assert isinstance(cell, Apply)
        for values in assignments(extension.state, tuple(free_variables(sum_))):
            assert extension.define(cell, sum_, values)
    extension.satisfy(lemmas)


def test_a_false_lemma_would_be_noticed() -> None:
    node = Var("m", NODE)
    with pytest.raises(AssertionError):
        Extension(Random(0)).satisfy([AtMost(Sum((node,), ONE), ZERO)])


@pytest.mark.slow
def test_sums_with_the_same_function_and_arguments_are_equal() -> None:
    rng = Random(0)
    extension = Extension(rng)
    sums = [random_sum(rng, CONSTANTS) for _ in range(examples(150))]
    cells = [abstracted(sum_) for sum_ in sums]
    for cell, sum_ in zip(cells, sums, strict=True):
        assert isinstance(cell, Apply)
        for values in assignments(extension.state, CONSTANTS[:2]):
            assert extension.define(cell, sum_, extension.values | values)
    assert len({cell.symbol for cell in cells if isinstance(cell, Apply)}) < len(set(sums))
