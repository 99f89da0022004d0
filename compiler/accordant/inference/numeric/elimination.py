"""Lemmas without the variables that only stand between two ordered values.

`forall i: a <= i implies b < i` says `b < a`. Over an ordered type the prover copes with either
form. Over integers it finds no term at which to instantiate the first.
"""

from collections.abc import Sequence

from accordant.inference.language import Lemma
from accordant.model.formulas.forms import instantiate
from accordant.model.term import (
    Apply,
    Not,
    Term,
    Var,
    conjunction,
    forall,
    free_variables,
    negation,
)


def without_middles(lemma: Lemma) -> Lemma:
    """Return an equivalent lemma, in which such variables are replaced by one of their bounds."""
    literals = lemma.literals
    for variable in lemma.variables:
        if (bound := _best_value(variable, literals)) is not None:
            literals = tuple(instantiate(literal, {variable: bound}) for literal in literals)
            literals = tuple(literal for literal in literals if not _is_reflexive(literal))
    if literals == lemma.literals:
        return lemma
    return Lemma.saying(forall(lemma.variables, negation(conjunction(literals))))


def _best_value(variable: Var, literals: Sequence[Term]) -> Term | None:
    """Return a value of a variable that satisfies some literals if any value does."""
    lower: list[tuple[Term, bool]] = []
    upper: list[tuple[Term, bool]] = []
    for literal in (literal for literal in literals if variable in free_variables(literal)):
        if (comparison := _comparison(literal)) is None:
            return None
        low, high, is_strict = comparison
        if high == variable and variable not in free_variables(low):
            lower.append((low, is_strict))
        elif low == variable and variable not in free_variables(high):
            upper.append((high, is_strict))
        else:
            return None
    for bounds in (lower, upper):
        match bounds:
            case [(bound, False)]:
                return bound
            case _:
                pass
    return None


def _comparison(literal: Term) -> tuple[Term, Term, bool] | None:
    """Return the lower and the higher side of a comparison, and whether it is strict."""
    match literal:
        case Apply(symbol=symbol, arguments=(low, high)) if symbol.kind == "less":
            return low, high, True
        case Not(operand=Apply(symbol=symbol, arguments=(high, low))) if symbol.kind == "less":
            return low, high, False
        case _:
            return None


def _is_reflexive(literal: Term) -> bool:
    """Whether a literal says `a <= a`."""
    match _comparison(literal):
        case (low, high, False):
            return low == high
        case _:
            return False
