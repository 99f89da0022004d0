"""A formula by columns has the value that it had, in every state in which rows are unique."""

from itertools import product
from random import Random

import pytest
from accordant.model import term as t
from accordant.proofcheck.columns import by_columns
from accordant.proofcheck.terms import substitute

SORT = t.Sort("Thing")
VALUES = range(2)
RELATIONS = [t.Symbol(name, (SORT,) * 3, t.BOOL, True, unique=2) for name in "RS"]
CONSTANT = t.Apply(t.Symbol("zero", (), SORT, False), ())


def formula(random, scope, depth):
    """Return a formula whose keys and columns are any variables, also repeated ones."""
    if depth == 0:
        terms = tuple(random.choices([CONSTANT, *scope], k=3))
        if random.random() < 0.2:
            return t.equal(*terms[:2])
        return t.Apply(random.choice(RELATIONS), terms)
    if not scope or random.random() < 0.4:
        new = [t.Var(f"v{len(scope) + n}", SORT) for n in range(random.randint(1, 2))]
        return random.choice([t.forall, t.exists])(new, formula(random, scope + new, depth - 1))
    parts = [formula(random, scope, random.randrange(depth)) for _ in range(2)]
    return random.choice(
        [t.conjunction(parts), t.disjunction(parts), t.implication(*parts), t.equal(*parts)]
    )


def value(term, state, scope):
    if isinstance(term, t.Var):
        return scope[term]
    if isinstance(term, t.Quantified):
        rows = product(VALUES, repeat=len(term.variables))
        scopes = (scope | dict(zip(term.variables, row, strict=True)) for row in rows)
        combine = all if term.kind == "forall" else any
        return combine(value(term.body, state, inner) for inner in scopes)
    if isinstance(term, t.Sum):
        rows = product(VALUES, repeat=len(term.variables))
        scopes = (scope | dict(zip(term.variables, row, strict=True)) for row in rows)
        return sum(value(term.body, state, inner) for inner in scopes)
    parts = [value(part, state, scope) for part in t.children(term)]
    match term:
        case t.Apply(symbol=symbol) if symbol in RELATIONS:
            key, *columns = parts
            stored = [state[f"column {n} of {symbol.name}"][key] for n in (1, 2)]
            return bool(state[f"presence of {symbol.name}"][key]) and columns == stored
        case t.Apply():
            return state[term.symbol.name][parts[0]] if parts else 0
        case t.Truth() | t.Number():
            return term.value
        case t.Ite():
            return parts[1] if parts[0] else parts[2]
        case t.Not():
            return not parts[0]
        case t.And():
            return all(parts)
        case t.Or():
            return any(parts)
        case t.Implies():
            return parts[0] <= parts[1]
        case t.Equal() | t.Iff():
            return parts[0] == parts[1]
    raise AssertionError(term)


def count(random):
    """Return a count of rows, which a step may have updated in several cases."""
    own = [t.Var(f"v{n}", SORT) for n in range(3)]
    first, second = (formula(random, own, random.randrange(3)) for _ in range(2))
    guard = formula(random, own[: random.randint(1, 3)], 1)
    cases = [t.conjunction((guard, first)), t.conjunction((t.negation(guard), second))]
    condition = random.choice([t.ite(guard, first, second), t.disjunction(cases), first])
    return t.Sum(tuple(own), t.ite(condition, t.ONE, t.ZERO))


@pytest.mark.ci
@pytest.mark.slow(but=["sum"])
@pytest.mark.parametrize("made", [lambda random: formula(random, [], 5), count], ids=["any", "sum"])
def test_random_formulas_keep_their_values(made):
    random = Random(1)
    names = [f"{part} of {name}" for part in ("presence", "column 1", "column 2") for name in "RS"]
    for _ in range(300):
        written = substitute(made(random), {})
        rewritten = by_columns(written, {*RELATIONS})
        assert t.symbols_of(rewritten).isdisjoint(RELATIONS)
        for _ in range(6):
            state = {name: random.choices(VALUES, k=len(VALUES)) for name in names}
            assert value(rewritten, state, {}) == value(written, state, {}), written


def test_a_count_of_rows_becomes_a_sum_over_their_keys():
    own = tuple(t.Var(f"x{n}", SORT) for n in range(3))
    written = t.Sum(own, t.ite(t.Apply(RELATIONS[0], own), t.ONE, t.ZERO))
    assert by_columns(written, {*RELATIONS}).variables == own[:1]
