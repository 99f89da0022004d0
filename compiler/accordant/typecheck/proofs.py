"""The steps of a liveness proof. `model/liveness_rule.py` says what they mean."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from accordant.syntax import tree
from accordant.typecheck import checked
from accordant.typecheck.context import Context
from accordant.typecheck.neighbours import check_formula_counting
from accordant.typecheck.types import BOOL


def steps(
    place: Context, claim: checked.Expression, proof: tuple[tree.ProofStep, ...]
) -> Iterator[checked.ProofStep]:
    """Yield the checked steps. They see the variables of the claim, and those chosen before."""
    place, scope = replace(place, proof=True), place.scope
    while isinstance(claim, checked.Quantified):
        for binding in claim.bindings:
            scope.reopen(binding)
        claim = claim.body
    for step in proof:
        with scope.nested():
            bindings = tuple(
                scope.bind(name, type_, place.diagnostics)
                for binder in step.binders
                for type_ in [place.symbols.types.value(binder.type, "a variable", quorum=True)]
                for name in binder.names
            )
            body = place.check(step.body, BOOL)
        check_formula_counting(body, place.diagnostics)
        for binding in bindings if step.kind == "choose" else ():
            scope.reopen(binding)
        yield checked.ProofStep(step.kind, bindings, body, step.span)
