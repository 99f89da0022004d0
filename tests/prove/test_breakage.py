"""A property's breakage says exactly that a step breaks it, and spares the solver its guesses."""

from collections import Counter
from itertools import product
from random import Random

import pytest
from accordant.deadline import Deadline
from accordant.finite.domains.structure import Structure
from accordant.finite.reference.evaluator import evaluate
from accordant.model import term as t
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.light.breakage import Breakage

from tests.compiling import model_of

SORT = t.Sort("Thing")
VALUES = ("a", "b")
RELATIONS = [t.Symbol(name, (SORT, SORT), t.BOOL, True) for name in "RST"]

ELECTION = """protocol Election
quorum Majority of Node: 2 * size > total
opaque Term
request Vote(term: Term, candidate: Node)
role Node never crashes:
    ballot: map Term to option Node
    won: set Term
    on request Vote(term, candidate) when ballot[term] = none:
        ballot[term] := some candidate
safety winners: forall n: Node, t: Term:
    t in n.won implies exists q: Majority: forall m in q: m.ballot[t] = some n
"""


def formula(random, scope, depth):
    """Return a formula in which a variable may hide an outer one."""
    if depth == 0:
        return t.Apply(random.choice(RELATIONS), tuple(random.choices(scope, k=2)))
    if not scope or random.random() < 0.45:
        new = t.Var(random.choice("xyz"), SORT)
        body = formula(random, [*scope, new], depth - 1)
        return t.Quantified(random.choice(["forall", "exists"]), (new,), body)
    parts = tuple(formula(random, scope, random.randrange(depth)) for _ in range(3))
    pair = parts[:2]
    return random.choice(
        [t.And(parts), t.Or(parts), t.Not(parts[0]), t.Implies(*pair), t.Iff(*pair), t.Ite(*parts)]
    )


def rows(random):
    return frozenset(row for row in product(VALUES, repeat=2) if random.random() < 0.5)


def holds(term, relations):
    return evaluate(term, Structure({SORT: VALUES}, relations, {}), {})


@pytest.mark.slow
def test_a_true_formula_has_a_breakage_exactly_if_it_is_false_afterwards():
    random = Random(0)
    outcomes = Counter()
    for _ in range(2000):
        claim = formula(random, [], 5)
        before = {symbol: rows(random) for symbol in RELATIONS}
        updated = {symbol: rows(random) for symbol in RELATIONS[: random.randint(1, 3)]}
        if not holds(claim, before):
            claim = t.Not(claim)
        breakage = Breakage(updated)
        both = before | {breakage.primed[symbol]: new for symbol, new in updated.items()}
        is_broken = not holds(claim, before | updated)
        assert holds(breakage.of(claim), both) == is_broken, claim
        outcomes[is_broken] += 1
    assert min(outcomes[True], outcomes[False]) > 200


def core(text, usable):
    work = work_of(model_of(text), ())
    (goal,) = (g for g in work.goals if g.obligation.name == "winners" and g.inductive)
    return work.light.attempt(goal, usable, Deadline(None))


def test_matching_keeps_the_witness_and_the_core_has_the_property():
    assert "winners" in core(ELECTION, {"winners"})


def test_nothing_is_proved_without_the_property_or_of_a_wrong_step():
    assert core(ELECTION, set()) is None
    assert core(ELECTION.replace(" when ballot[term] = none", ""), {"winners"}) is None
