"""Literals and arithmetic on types other than `int`.

A counter has literals, and moves by constants: both become chains of `.next` or `.previous`. Other
ordered types have only the literal 0.
"""

from typing import Final

from accordant.diagnostics import Code, Span
from accordant.syntax import tree
from accordant.typecheck.context import Context
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import broken, failure
from accordant.typecheck.tree.types import INT, OptionType, OrderedType, Type

LONGEST: Final = 16
"""Links of a chain. Each is a variable of the model, and needs a value in a finite instance."""


def literal(place: Context, number: int, type_: OrderedType, span: Span) -> checked.Expression:
    """Return a literal where a value of an ordered type is needed."""
    if number == 0 or (type_.counts and number > 0):
        return moved(place, checked.Zero(type_, span), number, span)
    help_ = (
        f"{type_} has the least value `zero` and no other literal; use `pick` to get a new value"
    )
    if type_.counts:
        help_ = "a counter is never negative; use `int`"
    return place.error(
        Code.ARITHMETIC_IN_CODE, f"`{number}` is not a value of {type_}", span, help_
    )


def moved(
    place: Context, value: checked.Expression, distance: int, span: Span
) -> checked.Expression:
    """Return a counter's value plus a constant. Subtraction stops at zero."""
    type_ = value.type
    assert isinstance(type_, OrderedType)
    if abs(distance) > LONGEST:
        return place.error(
            Code.ARITHMETIC_IN_CODE,
            f"literals and steps of a counter can be at most {LONGEST}",
            span,
            f"use `int` instead of {type_}",
        )
    for _ in range(abs(distance)):
        value = checked.Neighbour(type_, value, "next" if distance > 0 else "previous", span)
    return value


def no_sum(
    place: Context, node: tree.BinaryExpression, left: Type, right: Type
) -> checked.Expression:
    """Report a sum or difference that is not defined."""
    if broken(left) or broken(right):
        return failure(node.span)
    type_, side = (right, node.right) if left == INT else (left, node.left)
    help_ = "match it first: `if … is some x:`" if type_ == OptionType(INT) else None
    if isinstance(type_, OrderedType):
        if type_.counts:
            help_ = (
                f"only a constant can be added to or subtracted from {type_}; otherwise use `int`"
            )
        elif node.operator == "+" and INT in (left, right):
            help_ = f"{above(type_, 'fresh', side.span.text)}, and use `fresh`"
        else:
            help_ = f"values of {type_} are only ordered; for arithmetic, use `int`"
    return place.error(
        Code.ARITHMETIC_IN_CODE,
        f"there is no `{node.operator}` for values of {left} and {right}",
        node.operator_span,
        help_,
    )


def above(type_: OrderedType, name: str, bound: str = "…") -> str:
    """Say how to pick a value of an ordered type."""
    owner = "" if type_.owner is None else f" and {name}.owner = self"
    return f"write `pick {name} in {type_} where {name} > {bound}{owner}`"
