"""The instances that refute a query, read from a proof by Z3."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Any

import z3

from accordant.certify.clauses import Clauses
from accordant.certify.triggers import Tactic, Triggers
from accordant.proofcheck import smtlib
from accordant.proofcheck.smtlib import Expr, Signature

_OPERATORS = {"if": "ite"}


def instances(
    signature: Signature, clauses: Clauses, tactic: Tactic, until: float
) -> list[list[Any]] | None:
    """Return instances of the rules that refute the facts; None if Z3 finds no proof."""
    formulas = [*Triggers(signature, clauses, tactic).formulas()]
    solver = z3.SimpleSolver(ctx=z3.Context(proof=True))
    solver.set(timeout=int(min(max(1.0, 1000 * (until - time.monotonic())), 2**31)))
    solver.set(rlimit=tactic.budget, random_seed=tactic.seed, auto_config=False, mbqi=tactic.models)
    solver.set("qi.lazy_threshold", float(tactic.depth), "arith.solver", 2)
    solver.set("qi.eager_threshold", float(min(10, tactic.depth)))
    solver.from_string(signature.script(formulas, ground=not tactic.models))
    if solver.check() != z3.unsat:
        return None
    reader = _Reader(signature)
    used = [(int(name[1:]), values) for name, values in reader.instances(solver.proof())]
    used += ((i, {}) for i, c in enumerate(clauses.all) if not clauses.variables(c.literals))
    found: dict[Expr, None] = {}
    for number, values in used:
        for origin in clauses.all[number].origins:
            rest = {v: reader.some(clauses.sorts[v]) for v in clauses.variables(origin)}
            found[smtlib.replaced(origin, rest | values)] = None
    return [_data(one) for one in found]


def _data(expr: Any) -> Any:
    """Return a term as a certificate has it."""
    if isinstance(expr, str):
        return int(expr) if expr.isdecimal() else expr
    if expr[0] == "-" and len(expr) == 2:
        return ["-", 0, _data(expr[1])]
    if expr[0] in ("+", "*", "-", "and", "or") and len(expr) > 3:
        return _data((expr[0], expr[:-1], expr[-1]))
    return [_data(part) for part in expr]


class _Reader:
    def __init__(self, signature: Signature) -> None:
        self._signature = signature
        self._terms: dict[int, Expr] = {}

    def instances(self, proof: Any) -> Iterator[tuple[str, dict[str, Expr]]]:
        """Yield the name of each quantifier that a proof instantiates, and the terms."""
        context, stack, seen = proof.ctx.ref(), [proof.ast], set[int]()
        while stack:
            step = stack.pop()
            arguments = z3.Z3_get_app_num_args(context, step)
            for index in range(arguments - 1):  # the last is the conclusion
                premise = z3.Z3_get_app_arg(context, step, index)
                if premise.value not in seen and z3.Z3_is_app(context, premise):
                    seen.add(premise.value)
                    stack.append(premise)
            declaration = z3.Z3_get_app_decl(context, step)
            if (
                arguments == 1
                and z3.Z3_get_decl_kind(context, declaration) == z3.Z3_OP_PR_QUANT_INST
            ):
                one = z3.ExprRef(step, proof.ctx)
                quantifier = one.arg(0).arg(0).arg(0)
                names = map(quantifier.var_name, range(quantifier.num_vars()))
                terms = map(self._term, one.decl().params())
                yield quantifier.qid(), dict(zip(names, terms, strict=True))

    def some(self, sort: str, number: int = 0) -> Expr:
        """Return any term of a sort."""
        return {"Int": "0", "Bool": "true"}.get(sort) or ("any", sort, str(number))

    def _term(self, term: Any) -> Expr:
        if (key := term.get_id()) not in self._terms:
            self._terms[key] = self._converted(term)
        return self._terms[key]

    def _converted(self, term: Any) -> Expr:
        if z3.is_int_value(term):
            return smtlib.number(term.as_long())
        name, parts = term.decl().name(), [self._term(part) for part in term.children()]
        if (own := f"|{name}|") in self._signature.functions or own in self._signature.elements:
            return smtlib.call(own, parts)
        if name in (">=", "<", ">"):
            atom = ("<=", *(parts if name == ">" else parts[::-1]))
            return atom if name == ">=" else ("not", atom)
        if term.decl().kind() != z3.Z3_OP_UNINTERPRETED and (parts or z3.is_bool(term)):
            return smtlib.call(_OPERATORS.get(name, name), parts)
        sort = term.sort().name()
        return self.some(sort if sort in ("Int", "Bool") else f"|{sort}|", len(self._terms) + 1)
