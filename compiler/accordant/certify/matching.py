"""The instances that refute a query, read from a proof that Z3 finds by E-matching."""

import time
from collections.abc import Iterable, Iterator
from itertools import islice, product
from typing import Any, Final

import z3

from accordant.certify.clauses import Clauses, Instance
from accordant.certify.triggers import Triggers
from accordant.proofcheck import smtlib
from accordant.proofcheck.smtlib import Expr, Signature

_CASES: Final = 64
"""The most instances that one with conditional terms becomes."""


def matched(triggers: Triggers, seed: int, until: float) -> list[Instance] | None:
    """Return instances that refute the clauses; None if Z3 finds no proof."""
    signature, clauses, tactic = triggers.signature, triggers.clauses, triggers.tactic
    formulas = [*triggers.formulas()]
    solver = z3.SimpleSolver(ctx=z3.Context(proof=True))
    solver.set(timeout=int(min(max(1.0, 1000 * (until - time.monotonic())), 2**31)))
    solver.set(rlimit=tactic.budget, random_seed=seed, auto_config=False, mbqi=False)
    solver.set("qi.lazy_threshold", float(tactic.depth), "arith.solver", 2)
    solver.set("relevancy", 0 if tactic.backward else 2)
    solver.from_string(signature.script(formulas, ground=True))
    if solver.check() != z3.unsat:
        return None
    used = _Reader(signature).instances(solver.proof())
    return [(clauses.all[int(name[1:])], values) for name, values in used]


def as_hints(clauses: Clauses, used: Iterable[Instance]) -> tuple[list[Any], ...]:
    """Return instances of clauses as those of the checker's rules."""
    closed: list[Instance] = [(c, {}) for c in clauses.all if not clauses.variables(c.literals)]
    found: dict[Expr, None] = {}
    for clause, values in (*closed, *used):
        for origin in clause.origins:
            rest = {v: _some(clauses.sorts[v]) for v in clauses.variables(origin)}
            found[smtlib.replaced(origin, {**rest, **values})] = None
    return tuple(map(_data, found))


def _some(sort: str) -> Expr:
    """Return any term of a sort."""
    return {"Int": "0", "Bool": "true"}.get(sort) or ("any", sort, "0")


def _data(expr: Expr) -> Any:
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
        self._terms: dict[int, list[Expr]] = {}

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
            kind = z3.Z3_get_decl_kind(context, z3.Z3_get_app_decl(context, step))
            if kind == z3.Z3_OP_PR_QUANT_INST:
                one = z3.ExprRef(step, proof.ctx)
                quantifier = one.arg(0).arg(0).arg(0)
                names = [*map(quantifier.var_name, range(quantifier.num_vars()))]
                choices = product(*map(self._cases, one.decl().params()))
                for terms in islice(choices, _CASES) if quantifier.qid().startswith("q") else ():
                    yield quantifier.qid(), dict(zip(names, terms, strict=True))

    def _cases(self, term: Any) -> list[Expr]:
        """Return terms of which one equals `term`, without the conditions that Z3 rewrites."""
        if (key := term.get_id()) not in self._terms:
            self._terms[key] = [*dict.fromkeys(islice(self._converted(term), _CASES))]
        return self._terms[key]

    def _converted(self, term: Any) -> Iterator[Expr]:
        name, parts = term.decl().name(), term.children()
        if name == "Int":
            yield smtlib.number(int(z3.Z3_get_numeral_string(term.ctx.ref(), term.ast)))
        elif term.sort().name() == "Bool":
            yield from (name,) if name in ("true", "false") else ("true", "false")
        elif term.decl().kind() == z3.Z3_OP_ITE:
            yield from (*self._cases(parts[1]), *self._cases(parts[2]))
        else:
            known = (
                f"|{name}|" in self._signature.functions or f"|{name}|" in self._signature.elements
            )
            for arguments in product(*map(self._cases, parts)):
                yield smtlib.call(f"|{name}|" if known else name, arguments)
