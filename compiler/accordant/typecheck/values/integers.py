"""Integer expressions. They are linear, and so decidable, unless they say `nonlinear`."""

from typing import Literal, cast

from accordant.diagnostics import Code, Span
from accordant.syntax import tree
from accordant.typecheck.context import Context
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import broken, failure
from accordant.typecheck.tree.types import INT

_Operator = Literal["+", "-", "*", "//", "%"]


def constant(number: checked.Expression) -> int | None:
    """Return the value of an expression that is made of literals."""
    if isinstance(number, checked.IntValue):
        return number.value
    if not isinstance(number, checked.Arithmetic):
        return None
    left = constant(number.left)
    right = None if left is None else constant(number.right)
    if left is None or right is None:
        return None
    if number.operator in ("//", "%"):
        if right == 0:
            return None
        return left // right if number.operator == "//" else left % right
    return {"+": left + right, "-": left - right, "*": left * right}[number.operator]


def negated(number: checked.Expression, node: tree.Expression) -> checked.Expression:
    """Return `-number`, which is written as `node`."""
    if isinstance(number, checked.IntValue):
        return checked.IntValue(-number.value, node.span)
    return checked.Arithmetic("-", checked.IntValue(0, node.span), number, node.span)


def product(place: Context, node: tree.BinaryExpression) -> checked.Expression:
    """Return `a * b`, `a // b` or `a % b`."""
    if node.operator == "*" and isinstance(node.left, tree.ListExpression):
        help_ = f"write `[{node.left.span.text[1:-1]} for _ in range({node.right.span.text})]`"
        return place.error(Code.TYPE_MISMATCH, "there is no `*` for lists", node.span, help_)
    left, right = place.check(node.left, INT), place.check(node.right, INT)
    if broken(left.type) or broken(right.type):
        return failure(node.span)
    known = constant(right)
    if node.operator == "*" and known is None and constant(left) is None:
        return checked.Arithmetic("*", left, right, node.span, nonlinear=True)
    if node.operator != "*" and known == 0:
        help_ = "divide by a variable, or by a constant other than 0"
        return place.error(Code.NOT_LINEAR, "the divisor is 0", node.span, help_)
    nonlinear = known is None and node.operator != "*"
    operator = cast("_Operator", node.operator)
    return checked.Arithmetic(operator, left, right, node.span, nonlinear=nonlinear)


def added(
    left: checked.Expression, operator: str, right: checked.Expression, span: Span
) -> checked.Expression:
    """Return `left + right` or `left - right`; `operator` may be `+=` or `-=`."""
    return checked.Arithmetic("+" if operator.startswith("+") else "-", left, right, span)


def total(place: Context, name: tree.Name, node: tree.Expression) -> checked.Expression:
    """Return `total Role`."""
    role = place.symbols.types.role(name)
    return (
        failure(node.span) if role is None else checked.IntName("total", "total", role, node.span)
    )
