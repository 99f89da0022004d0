"""The rule for undefined values, for operators that the checker expands into others.

A value is undefined if an index that it evaluates is out of range, or a divisor is 0. A condition
with an undefined operand is false in a formula, and a proof obligation in code. Lowering applies
that to each node of the checked tree. An expansion may drop an operand or put it under a negation,
so it goes through `strict`.
"""

from collections.abc import Iterable

from accordant.typecheck.tree import checked, walk


def divides_by_variable(node: object) -> bool:
    """Whether a node is a quotient or remainder whose divisor may be 0."""
    return isinstance(node, checked.Arithmetic) and node.nonlinear and node.operator != "*"


def is_partial(node: object) -> bool:
    """Whether a node may be undefined although its operands are defined."""
    return isinstance(node, checked.Element) or divides_by_variable(node)


def is_possible(node: checked.Expression) -> bool:
    """Whether an expression indexes a list or divides by a variable."""
    return any(map(is_partial, walk.everything(node)))


def strict(operands: Iterable[checked.Expression], value: checked.Expression) -> checked.Expression:
    """Return `value` as the meaning of an operator that evaluates all its operands first."""
    partial = tuple(dict.fromkeys(filter(is_possible, operands)))
    return checked.Call(value.type, None, partial, value, value.span) if partial else value
