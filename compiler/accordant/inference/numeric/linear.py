"""Linear forms: integer terms as sums of multiples of terms that are not linear themselves."""

from collections import defaultdict
from collections.abc import Mapping

from accordant.model.term import (
    ONE,
    ZERO,
    Apply,
    Arithmetic,
    Number,
    Sum,
    Term,
    Var,
    arithmetic,
    at_most,
    equal,
    negation,
)


def coefficients(term: Term) -> dict[Term, int]:
    """Return the coefficients of an integer term, none of them zero. `ONE` has the constant."""
    match term:
        case Number(value=value):
            return {ONE: value} if value else {}
        case Arithmetic(operator="*", left=left, right=Number(value=factor)):
            return {part: c * factor for part, c in coefficients(left).items() if factor}
        case Arithmetic(operator="+" | "-", left=left, right=right):
            found, sign = coefficients(left), 1 if term.operator == "+" else -1
            for part, c in coefficients(right).items():
                found[part] = found.get(part, 0) + sign * c
            return {part: c for part, c in found.items() if c}
        case _:
            return {term: 1}


def difference(left: Term, right: Term) -> dict[Term, int]:
    """Return the coefficients of `left - right`."""
    return coefficients(Arithmetic("-", left, right))


def comparison(form: Mapping[Term, int], constant: int, *, exact: bool) -> Term:
    """Return `form <= constant` or `form = constant`, without negative coefficients."""
    left = written({term: c for term, c in form.items() if c > 0})
    right = written({term: -c for term, c in form.items() if c < 0})
    if left == ZERO:
        return equal(right, Number(-constant)) if exact else at_most(Number(-constant), right)
    if constant == -1 and not exact:
        return negation(at_most(right, left))
    if constant < 0 and right != ZERO:
        left = arithmetic("+", left, Number(-constant))
    else:
        right = arithmetic("+", right, Number(constant))
    return equal(left, right) if exact else at_most(left, right)


def written(form: Mapping[Term, int]) -> Term:
    """Return a linear form as a term, with the constant last."""
    found: Term = ZERO
    for term, factor in sorted(form.items(), key=lambda part: (part[0] == ONE, part[1] < 0)):
        multiple = arithmetic("*", term, Number(abs(factor)))
        found = arithmetic("-" if factor < 0 else "+", found, multiple)
    return found


def merged(form: Mapping[Term, int]) -> dict[Term, int]:
    """Return a form with one sum for all that add up a variable over the same keys.

    The prover relates sums in pairs, so it does better with few of them.
    """
    groups: defaultdict[tuple[Var, ...], dict[Term, int]] = defaultdict(dict)
    found: dict[Term, int] = {}
    for term, c in form.items():
        if isinstance(term, Sum) and isinstance(term.body, Apply) and _has_one_order(term):
            groups[term.variables][term.body] = c
        else:
            found[term] = c
    for variables, summands in groups.items():
        first, *others = summands.items()
        body, factor = first
        if others:
            factor = 1 if factor > 0 else -1
            body = written({term: c * factor for term, c in summands.items()})
        found[Sum(variables, body)] = found.get(Sum(variables, body), 0) + factor
    return {term: c for term, c in found.items() if c}


def _has_one_order(term: Sum) -> bool:
    """Whether its variables differ in sort. Otherwise the prover finds out which ones pair up."""
    return len({variable.sort for variable in term.variables}) == len(term.variables)
