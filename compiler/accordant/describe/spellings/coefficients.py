"""Integers that change at different rates, so that an inequality between them needs coefficients.

If one handler does `a += 2` and `b += 3`, then it keeps `3 * a - 2 * b` constant. Inference finds
equations with any coefficients. But if other code changes that difference, the invariant is at
best a bound on it, and inference tries only the bounds whose form it has seen in the spec.
"""

from collections.abc import Iterator
from fractions import Fraction
from itertools import combinations
from typing import NamedTuple

from accordant.describe.spellings.spelling import Spelling
from accordant.diagnostics import Span
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.checked import Expression, Protocol, Variable


class _Change(NamedTuple):
    """A statement adds `factor` times the `unit` to a variable. Without a unit it adds `factor`."""

    factor: int
    unit: Expression | None
    span: Span


def unequal_rates(protocol: Protocol) -> Iterator[Spelling]:
    """Yield where two variables change in a ratio that another handler does not keep."""
    steps = [_changes(handler) for role in protocol.roles for handler in role.handlers]
    for step in steps:
        for one, other in combinations(step, 2):
            ratio = _ratio(step, one, other)
            if ratio is None or abs(ratio) == 1 or _are_weighed(protocol, one, other):
                continue
            if all(_ratio(s, one, other) == ratio for s in steps if one in s or other in s):
                continue
            left = _multiple(abs(ratio.numerator), one)
            right = _multiple(ratio.denominator, other)
            advice = (
                f"`{one.name}` and `{other.name}` change at different rates, and inference guesses "
                "no coefficients for an inequality. If the proof needs a bound on "
                f"`{left} {'-' if ratio > 0 else '+'} {right}`, write it as an invariant."
            )
            yield Spelling(step[other].span, advice)


def _changes(handler: checked.Handler) -> dict[Variable, _Change]:
    found = {}
    for statement in walk.all_statements(handler.body):
        match statement:
            case checked.Assign(value=checked.Arithmetic(operator="+" | "-") as value):
                old, _ = walk.lookups(value.left)
                factor, unit = _factored(value.right)
                if factor and isinstance(old, checked.Read) and old.variable == statement.variable:
                    signed = factor if value.operator == "+" else -factor
                    found[old.variable] = _Change(signed, unit, statement.span)
    return found


def _factored(amount: Expression) -> tuple[int, Expression | None]:
    match amount:
        case checked.IntValue(value=factor):
            return factor, None
        case checked.Arithmetic(operator="*", left=checked.IntValue(value=factor), right=unit):
            return factor, unit
        case checked.Arithmetic(operator="*", left=unit, right=checked.IntValue(value=factor)):
            return factor, unit
        case _:
            return 1, amount


def _ratio(step: dict[Variable, _Change], one: Variable, other: Variable) -> Fraction | None:
    if one in step and other in step and step[one].unit == step[other].unit:
        return Fraction(step[other].factor, step[one].factor)
    return None


def _are_weighed(protocol: Protocol, one: Variable, other: Variable) -> bool:
    """Whether some comparison has both variables and a product."""
    for node in checked.walk(protocol):
        parts = [*walk.everything(node)] if isinstance(node, checked.Compare) else []
        read = {part.variable for part in parts if isinstance(part, checked.Read)}
        operators = {part.operator for part in parts if isinstance(part, checked.Arithmetic)}
        if {one, other} <= read and "*" in operators:
            return True
    return False


def _multiple(factor: int, variable: Variable) -> str:
    return variable.name if factor == 1 else f"{factor} * {variable.name}"
