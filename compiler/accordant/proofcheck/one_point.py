"""The one-point rule: a bound variable that can have only one value is replaced by that value.

If `p` implies `x = v`, and `x` is not free in `v`, then `exists x: p` is `p[v/x]`, and the sum of
`a if p else 0` over all `x` is its summand at `v`. So a count of rows, which has a variable for
each column, becomes a sum over their keys.
"""

from accordant.model import term as t
from accordant.model.term import Term, Var
from accordant.proofcheck.terms import rewritten, substitute


def eliminated(term: Term) -> Term:
    """Return an equal term without the bound variables that equations determine."""

    def rule(part: Term) -> Term | None:
        if not isinstance(part, t.Quantified | t.Sum):
            return None
        body, variables = rewritten(part.body, rule), [*part.variables]
        for variable in reversed(part.variables):
            if isinstance(part, t.Sum):
                value = _where_nonzero(variable, body)
            else:
                value = _value(variable, body, holds=part.kind == "exists")
            if value is not None:
                scope: dict[Var, Term] = {free: free for free in t.free_variables(body)}
                body = substitute(body, scope | {variable: value})
                variables.remove(variable)
        if isinstance(part, t.Sum):
            return t.summation(variables, body)
        return (t.exists if part.kind == "exists" else t.forall)(variables, body)

    return rewritten(term, rule)


def _where_nonzero(variable: Var, summand: Term) -> Term | None:
    if not isinstance(summand, t.Ite) or t.ZERO not in (summand.then, summand.otherwise):
        return None
    return _value(variable, summand.condition, holds=summand.otherwise == t.ZERO)


def _value(variable: Var, formula: Term, *, holds: bool) -> Term | None:
    """Return the value that a variable must have if a formula `holds`, or if it does not."""

    def by_cases(condition: Term, then: Term, otherwise: Term) -> Term | None:
        first, second = (_value(variable, case, holds=holds) for case in (then, otherwise))
        if first is None or second is None or variable in t.free_variables(condition):
            return None
        return t.ite(condition, first, second)

    match formula:
        case Var() if formula == variable:
            return t.TRUE if holds else t.FALSE
        case t.Not():
            return _value(variable, formula.operand, holds=not holds)
        case t.Equal() | t.Iff() if holds:
            sides = (formula.left, formula.right), (formula.right, formula.left)
            values = (other for own, other in sides if own == variable)
            return next((v for v in values if variable not in t.free_variables(v)), None)
        case t.Implies() if not holds:
            conjuncts = formula.left, t.Not(formula.right)
            return _value(variable, t.And(conjuncts), holds=True)
        case t.And() | t.Or() if holds == isinstance(formula, t.And):
            found = (_value(variable, operand, holds=holds) for operand in formula.operands)
            return next((value for value in found if value is not None), None)
        case t.Or(operands=(left, right)):  # it holds; each side may exclude the other
            guards = (g for g in t.conjuncts(left) if t.negation(g) in t.conjuncts(right))
            return next((by_cases(guard, left, right) for guard in guards), None)
        case t.Ite():
            return by_cases(formula.condition, formula.then, formula.otherwise)
        case _:
            return None
