"""Hypotheses are left out only where that changes no answer, and queries share no formula."""

import pytest
from accordant.model.term import symbols_of
from accordant.prove.light.light_solver import LightSolver
from accordant.prove.light.relevance import Relevance

from tests.compiling import model_of

SETS = """protocol Sets
opaque K
enum Mode: Idle, Busy
request Go(k: K)
role N single never crashes:
    a: set K
    b: set K
    c: set K
    mode: Mode = Idle
    on request Go(k):
        a += k
        b += k
        c += k
        mode := Busy
safety claim: forall j, k in N.a: j = k
"""


@pytest.mark.parametrize(
    ("first", "second", "relevant"),
    [
        ("k in N.b implies k in N.a", "k in N.c implies k in N.b", set()),
        ("k in N.a implies k in N.b", "k in N.c implies k in N.b", {"first"}),
        ("k in N.b implies k in N.c", "k in N.a implies k in N.b", {"first", "second"}),
        ("k in N.b iff k in N.c", "N.mode = Busy implies k in N.a", set()),
        ("k in N.b iff k in N.a", "N.mode = Idle implies k not in N.a", {"first", "second"}),
        ("k in N.b iff k not in N.c", "k in N.a implies N.mode != Busy", {"first"}),
        ("k in N.a implies (exists j: K: j in N.b)", "k not in N.b", {"first", "second"}),
    ],
)
def test_a_hypothesis_is_relevant_unless_initial_values_satisfy_it(first, second, relevant):
    text = f"{SETS}invariant first: forall k: K: {first}\ninvariant second: forall k: K: {second}\n"
    model = model_of(text)
    formulas = {one.name: one.formula for one in model.properties}
    read = symbols_of(formulas.pop("claim"))
    found = Relevance(model, formulas, ()).among(formulas, read)
    assert found.names == relevant
    assert found.unused.isdisjoint(read.union(*(symbols_of(formulas[n]) for n in relevant)))


def test_no_formula_outlasts_its_query(monkeypatch):
    solver = LightSolver(["(declare-fun p () Bool)", "(declare-fun q () Bool)"])

    def status(facts, hypotheses=(), steps=10_000):
        return solver.check(facts, hypotheses, steps, 60, model_based=False).status

    assert status(["p"], ["(not p)"]) == "unsat"
    assert status(["p"]) == "sat"
    assert status(["(not p)"]) == "sat"
    assert status(["p", "(or q (not p))"], steps=1) == "unknown"
    assert status(["(not p)"]) == "sat"
    with monkeypatch.context() as patch:
        patch.setattr("accordant.prove.light.light_solver.spend", lambda work: 1 / 0)
        with pytest.raises(ZeroDivisionError):
            status(["p"])
    assert status(["(not p)"]) == "sat"
