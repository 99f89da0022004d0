"""Formulas as Z3 has them."""

import z3
from accordant.model.term import (
    BOOL,
    Apply,
    Not,
    Sort,
    Symbol,
    Var,
)
from accordant.prove.encoding.translate import Translator, assume

NODE = Sort("Node")
KNOWS = Symbol("knows", (NODE, NODE), BOOL, True)
N, M = Var("n", NODE), Var("m", NODE)


def test_a_core_names_what_a_contradiction_needs() -> None:
    translator, known = Translator({}), Apply(KNOWS, (N, M))
    solver = z3.SimpleSolver(ctx=z3.Context())
    assume(solver, translator.term(known))
    assume(solver, translator.term(Apply(KNOWS, (M, N))), "not needed")
    assume(solver, translator.term(Not(known)), "needed")
    assert solver.check() == z3.unsat
    assert [str(label) for label in solver.unsat_core()] == ["needed"]
