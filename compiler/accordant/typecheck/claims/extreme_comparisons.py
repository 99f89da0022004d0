"""Comparisons with `min` or `max` of a set in formulas, which become quantifiers.

A handler can name the maximum of a set by a parameter of its step. A formula cannot, since the set
may depend on a quantified variable. But a comparison does not need the value:

    b <= max(n.seen)    becomes    exists y in n.seen: b <= y
    b > max(n.seen)     becomes    the negation of that
    b = max(n.seen)     becomes    both `<=` and `>=`

`min` is the mirror image. A default adds a case for the empty set.
"""

from collections.abc import Iterator
from typing import Final, Literal

from accordant.diagnostics import Span
from accordant.typecheck.names.bindings import Scope
from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked

type Comparison = Literal["=", "!=", "<", "<=", ">", ">="]

_MIRRORED: Final[dict[Comparison, Comparison]] = {"<": ">", "<=": ">=", ">": "<", ">=": "<="}
_OPPOSITE: Final[dict[Comparison, Comparison]] = {
    "!=": "=", "<": ">=", "<=": ">", ">": "<=", ">=": "<",
}  # fmt: skip


def best_of(node: checked.Expression) -> checked.Best | None:
    """Return the `min` or `max` of a set that an expression is, or that it calls a function for."""
    if isinstance(node, checked.Call):
        return best_of(node.value)
    return node if isinstance(node, checked.Best) else None


def operands(*nodes: checked.Expression | None) -> Iterator[checked.Expression]:
    """Yield expressions that are all defined exactly if `nodes` are, without `min` and `max`."""
    for node in filter(None, nodes):
        if isinstance(node, checked.Best):
            yield from operands(node.set, node.default)
        elif isinstance(node, checked.Call) and best_of(node):
            yield from operands(*node.arguments, node.value)
        else:
            yield node


def compared(
    scope: Scope,
    operator: Comparison,
    left: checked.Expression,
    right: checked.Expression,
    span: Span,
) -> checked.Expression:
    """Return a comparison: `x <= max(s)` is `exists y in s: x <= y`, unless a default decides."""

    def expanded(
        operator: Comparison, left: checked.Expression, right: checked.Expression
    ) -> checked.Expression:
        best = best_of(right)
        if best is None:
            if best_of(left):
                return expanded(_MIRRORED.get(operator, operator), right, left)
            return checked.Compare(operator, left, right, span)
        if operator == "=":
            below, above = expanded("<=", left, best), expanded(">=", left, best)
            return checked.Logical("and", below, above, span)
        if operator not in (("<", "<=") if best.kind == "max" else (">", ">=")):
            return checked.Not(expanded(_OPPOSITE[operator], left, best), span)
        each = scope.anonymous("element", best.type, span)  # `left` may be a copy of `best`
        witness = expanded(operator, left, checked.Local(each, span))
        found = checked.QuantifiedIn("exists", each, None, best.set, witness, span)
        if best.default is None:
            return found
        empty = checked.QuantifiedIn(
            "forall", each, None, best.set, checked.BoolValue(False, span), span
        )
        default = checked.Logical("and", empty, expanded(operator, left, best.default), span)
        return checked.Logical("or", found, default, span)

    found = expanded(operator, left, right)
    if isinstance(found, checked.Compare):
        return found
    return undefined.strict(operands(left, right), found)
