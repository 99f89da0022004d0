"""Lowering of `//` and `%`, which round down as in Python.

SMT-LIB, TLA+ and C agree with that only for a positive divisor, or are made to. So a negative one
is reduced to that case: `a // b` is `-a // -b`, and `a % b` is `-(-a % -b)`. Each division in the
model thus stands under the condition that its divisor is positive, and no verdict depends on what
an engine makes of another.
"""

from accordant.lower.terms.context import DIVISOR, Context
from accordant.model.term import ONE, ZERO, Number, Term, arithmetic, at_most, equal, ite, negation
from accordant.typecheck.tree import checked


def lower_division(scope: Context, node: checked.Arithmetic) -> Term:
    """Return a quotient or remainder. It is 0 where the divisor is, and needs that it is not."""
    dividend, divisor = scope.term(node.left), scope.term(node.right)
    if not isinstance(divisor, Number) or divisor == ZERO:
        scope.need(DIVISOR, scope.unknown(negation(equal(divisor, ZERO))), node.span)
    by_positive = arithmetic(node.operator, dividend, divisor)
    scope.compared.setdefault(by_positive, node.span)
    by_negative = arithmetic(node.operator, _negated(dividend), _negated(divisor))
    if node.operator == "%":
        by_negative = _negated(by_negative)
    otherwise = ite(at_most(divisor, Number(-1)), by_negative, ZERO)
    return ite(at_most(ONE, divisor), by_positive, otherwise)


def _negated(number: Term) -> Term:
    return arithmetic("-", ZERO, number)
