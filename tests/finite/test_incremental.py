"""Incremental evaluation of random formulas agrees with their full evaluation."""

from random import Random

import pytest
from accordant.finite.domains.integers import OTHER, is_keyed, lookup
from accordant.finite.runs import incremental
from accordant.finite.runs.incremental import Properties
from accordant.finite.runs.mutable_state import LiveState
from accordant.finite.runs.unused_values import widened
from accordant.finite.steps.stepping import Change
from accordant.finite.steps.successors import Machine
from accordant.model.system import Property
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    Apply,
    Equal,
    Not,
    Var,
    conjunction,
    disjunction,
    exists,
    forall,
)
from msgspec.structs import replace

from tests.finite import collection_vocabulary, integer_vocabulary, vocabulary
from tests.finite.vocabulary import NODE, OWNER, STATUS, TIME, VALUE
from tests.prove import graphs

KINDS = {
    "plain": (graphs.MODEL, vocabulary, vocabulary.RandomTerms),
    "integers": (integer_vocabulary.MODEL, integer_vocabulary, integer_vocabulary.IntegerTerms),
    "collections": (
        collection_vocabulary.MODEL,
        collection_vocabulary,
        collection_vocabulary.CollectionTerms,
    ),
}
STORED = {INT: integer_vocabulary.COUNT, **collection_vocabulary.STORED}


def closed(rng, language, terms):
    """Return a formula without free variables; the computed ones are what some node stores."""
    scope, node = language.parameters(rng), Var("holder", NODE)
    body = terms.join(scope) if rng.random() < 0.4 else terms.formula(rng.randint(1, 3), scope)
    computed = [v for v in scope if v.sort in STORED]
    stored = [Equal(v, Apply(STORED[v.sort], (node,))) for v in computed]
    body = exists(computed, conjunction((*stored, body)))
    for variable in (node, *(v for v in scope if v not in computed)):
        body = rng.choice((forall, exists))((variable,), body)
    return body


def about_other_values(rng, language, terms):
    """Return that some other value has rows wherever a random condition fails."""
    node, other, one, value = Var("n", NODE), Var("m", NODE), Var("v", VALUE), Var("w", VALUE)
    row = Apply(vocabulary.NOTE, (other, value, FALSE))
    everywhere = forall((other,), disjunction((terms.formula(1, (node, other, one)), row)))
    noted = Apply(vocabulary.NOTE, (node, one, TRUE))
    return exists((node, one, value), conjunction((noted, Not(Equal(one, value)), everywhere)))


def step(rng, language, state):
    """Change a few rows, or add an element."""
    now = state.freeze()
    if rng.random() < 0.15 and len(now.carriers[TIME]) + len(now.carriers[VALUE]) < 7:
        nodes = now.carriers[NODE]
        if rng.random() < 0.5:
            new = len(now.carriers[TIME])
            state.grow(TIME, new, rng.randint(1, new))
            state.structure.functions[OWNER].change({(new,): rng.choice(nodes)})
        else:
            state.grow(VALUE, new := f"v{len(now.carriers[VALUE])}")
            state.structure.functions[STATUS].change({(n, new): "Idle" for n in nodes})
        return
    other = language.random_structure(rng, now)
    for symbol in rng.sample([s for s in (*now.relations, *now.functions) if s.mutable], 2):
        if symbol.result != BOOL:
            table = now.functions[symbol]
            row, value = rng.choice(list(other.functions[symbol].items()))
            if is_keyed(symbol) and rng.random() < 0.3:
                row, value = rng.choice([r for r in table if OTHER not in r] or [row]), 0
            if lookup(symbol, table, row) != value:
                state.move({symbol: Change(put={row: value})})
            continue
        rows, wanted = now.relations[symbol], other.relations[symbol]
        if different := sorted(rows ^ wanted, key=repr):
            row = rng.choice(different)
            width = len(row) - symbol.unique
            lost = {r for r in rows if r[:width] == row[:width]}
            state.move({symbol: Change({row} - rows, lost)})


def compare(kind, seeds, closed=closed):
    model, language, make = KINDS[kind]
    flips = 0
    for seed in seeds:
        rng = Random(seed)
        formula = closed(rng, language, make(rng))
        claims = (Property("safety", "yes", formula), Property("safety", "no", Not(formula)))
        machine = Machine(replace(model, properties=claims))
        full = Machine(machine.model).properties["yes"]
        properties = Properties(machine, ("yes", "no"), patience=0)
        for _ in range(3):
            state = LiveState(machine, language.random_structure(rng))
            properties.follow(state)
            last = properties.violated()
            for _ in range(15):
                for _ in range(rng.choice((1, 1, 3))):
                    step(rng, language, state)
                expected = ["no" if full(state.freeze()) else "yes"]
                if full.footprint:
                    assert properties.violated(set(model.symbols)) == expected, (seed, formula)
                flips += expected != last
                last = expected
    return flips


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_a_formula_that_becomes_false_is_found(kind):
    assert compare(kind, range(200 if kind == "plain" else 40)) > 5


@pytest.mark.ci
def test_one_case_stands_for_all_unused_values(monkeypatch):
    results = []

    def noting(negated, opaque):
        results.append((wide := widened(negated, opaque)) != negated)
        return wide

    monkeypatch.setattr(incremental, "widened", noting)
    assert compare("plain", range(40), about_other_values) > 5
    assert sum(results) > 10


@pytest.mark.soak("test_a_formula_that_becomes_false_is_found")
@pytest.mark.parametrize("kind", KINDS)
def test_many_formulas_that_become_false_are_found(kind):
    assert compare(kind, range(40, 3000)) > 1000
