"""Substitution and the one-point rule on terms."""

from collections.abc import Mapping, Sequence

from accordant.model.formulas.forms import instantiate
from accordant.model.term import (
    And,
    Equal,
    Join,
    Quantified,
    Sum,
    Term,
    Var,
    conjunction,
    exists,
    free_variables,
    subterms,
)


def substitute(term: Term, mapping: Mapping[Var, Term]) -> Term:
    """Replace free variables of `term`, without capture."""
    return instantiate(term, mapping) if mapping else term


def bound_variables(term: Term) -> frozenset[Var]:
    """Return the variables that some quantifier or sum in `term` binds."""
    return frozenset(
        v for t in subterms(term) if isinstance(t, Quantified | Sum | Join) for v in t.variables
    )


def exists_conjunction(variables: Sequence[Var], conjuncts: Sequence[Term]) -> Term:
    """Return `exists variables. conjuncts`, with variables that an equation gives put in.

    The one-point rule: `exists x. x = t & f(x)` is `f(t)` if `x` is not in `t`.
    """
    pending = list(variables)
    flat: list[Term] = []
    for conjunct in conjuncts:
        flat.extend(conjunct.operands if isinstance(conjunct, And) else (conjunct,))
    progress = True
    while progress:
        progress = False
        for conjunct in flat:
            solved = _solve(conjunct, pending)
            if solved is None:
                continue
            variable, value = solved
            pending.remove(variable)
            flat.remove(conjunct)
            flat = [substitute(other, {variable: value}) for other in flat]
            progress = True
            break
    return exists(pending, conjunction(flat))


def _solve(conjunct: Term, variables: Sequence[Var]) -> tuple[Var, Term] | None:
    if not isinstance(conjunct, Equal):
        return None
    for side, other in ((conjunct.left, conjunct.right), (conjunct.right, conjunct.left)):
        if isinstance(side, Var) and side in variables and side not in free_variables(other):
            return side, other
    return None
