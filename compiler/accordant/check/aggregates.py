"""Built-in functions.

They are `size`, `min`, `max`, `abs`, `range`, `is_prefix`, `set`, `old`, `repeated`, and `sum`,
`any` and `all`. None of these names is reserved. A declaration of the same name takes precedence.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from accordant.check import (
    checked,
    clocks,
    counts,
    extremes,
    formulas,
    generators,
    integers,
    links,
    lists,
    temporal,
)
from accordant.check.mode import Mode
from accordant.check.suggestions import suggest
from accordant.check.surroundings import Surroundings
from accordant.check.types import INT, ListType, SetType, Type
from accordant.diagnostics import Code, Span
from accordant.syntax import tree

FUNCTIONS: Final = (
    "size",
    "len",
    "min",
    "max",
    "abs",
    "sum",
    "range",
    "is_prefix",
    "set",
    "old",
    "repeated",
)
AGGREGATES: Final = ("sum", "min", "max", "any", "all")
_USAGE: Final = {
    **dict.fromkeys(("min", "max", "range"), "a, b"),
    "abs": "a",
    "old": "e",
    "repeated": "output O(x)",
    "sum": "e for x in s",
    "is_prefix": "xs, ys",
}


def call(
    place: Surroundings, node: tree.CallExpression, hint: Type | None
) -> checked.Expression | None:
    """Return a call of a built-in function; None if there is none of that name."""
    match node.function.text, node.arguments:
        case "total", (tree.NameExpression(name=role),):
            return integers.total(place, role, node)
        case "size" | "len", (tree.SentExpression(kind="pending") as event,):
            return links.count(place, event, node.span)
        case "repeated", (tree.SentExpression(kind="pending") as event,):
            return links.repeated(place, event, node.span)
        case "deadline", _:
            return clocks.deadline(place, node)
        case "size" | "len", (argument,):
            return counts.size(place, argument, node)
        case "abs", (argument,):
            number = place.check(argument, INT)
            return checked.Extremum(INT, "max", number, integers.negated(number, node), node.span)
        case "range", (_,) | (_, _):
            return lists.interval(place, node)
        case "is_prefix", (_, _):
            return lists.is_prefix(place, node)
        case "old", (argument,):
            return temporal.old(place, argument, node.span)
        case "repeated", (_,):
            return temporal.recalled(place, node.arguments, node.span)
        case "set", ():
            return place.infer(tree.SetExpression((), node.span), hint)
        case "set", (argument,):
            return _as_set(place, argument, node.span)
        case "list", (argument,) if (
            isinstance(found := place.glance(argument), checked.Interval)
            and found.type.element == INT
        ):
            numbers = place.infer(argument)
            each = place.scope.anonymous("number", INT, node.span)
            source, number = checked.Range(each, None, numbers), checked.Local(each, node.span)
            return checked.ListOf(ListType(INT), source, None, number, node.span)
        case "min" | "max", (tree.ListBuilder(generator=generator), *rest) if len(rest) == sum(
            isinstance(part, tree.BinaryExpression) and part.operator == "=" for part in rest
        ):
            return extremes.call(place, replace(node, arguments=(generator, *rest)), hint)
        case "any" | "all" | "sum", (tree.ListBuilder(generator=generator),):
            return aggregate(
                place, tree.AggregateExpression(node.function, generator, node.span), hint
            )
        case "min" | "max", (_, *_):
            return extremes.call(place, node, hint)
        case "sum", (argument,):
            if place.mode is Mode.INITIAL:
                return generators.not_initial(place, node.span)
            is_list = isinstance(place.glance(argument).type, ListType)
            set_ = place.check(argument, ListType(INT) if is_list else SetType(INT))
            each = place.scope.anonymous("number", INT, node.span)
            ranges = (checked.Range(each, None, set_),)
            return checked.Sum(ranges, None, checked.Local(each, node.span), node.span)
        case name, arguments if name in FUNCTIONS:
            usage = _USAGE.get(name, "s")
            return place.error(
                Code.WRONG_ARGUMENT_COUNT,
                f"`{name}` can't be applied to {len(arguments)} "
                f"argument{'' if len(arguments) == 1 else 's'}",
                node.span,
                f"write `{name}({usage})`",
            )
        case _:
            return None


def _as_set(place: Surroundings, argument: tree.Expression, span: Span) -> checked.Expression:
    """Return `set(xs)`."""
    source = place.as_set(argument)
    if isinstance(source.type, SetType):
        return source
    if place.mode is Mode.INITIAL:
        return generators.not_initial(place, span)
    type_ = formulas.element_of(place, source, argument, "`set` takes")
    each = place.scope.anonymous("element", type_, span)
    ranges = (checked.Range(each, None, source),)
    return checked.SetOf(SetType(type_), ranges, None, checked.Local(each, span), span)


def aggregate(
    place: Surroundings, node: tree.AggregateExpression, hint: Type | None
) -> checked.Expression:
    """Return a function of a generator."""
    name, generator = node.function.text, node.generator
    if place.mode is Mode.INITIAL:
        return generators.not_initial(place, node.span)
    if name in ("any", "all"):
        body = generator.element
        if generator.condition is not None:
            operator = "and" if name == "any" else "implies"
            body = tree.BinaryExpression(operator, generator.condition, body, node.span, node.span)
        kind = "exists" if name == "any" else "forall"
        return formulas.quantifier(place, tree.Quantifier(kind, generator.binders, body, node.span))
    if name in ("min", "max"):
        return extremes.call(
            place, tree.CallExpression(node.function, (generator,), node.span), hint
        )
    if name == "set":
        return generators.set_of(place, generator, node.span, hint)
    if name == "list":
        return generators.list_of(place, generator, node.span, hint)
    if name != "sum":
        return place.error(
            Code.UNKNOWN_NAME,
            f"`{name}` does not take a generator",
            node.function.span,
            "to count, write `sum(1 for …)`"
            if name in counts.SIZE_WORDS
            else suggest(name, AGGREGATES) or "only `sum`, `min`, `max`, `any` and `all` do",
        )
    inner = place.asking(False)
    if any(isinstance(binder, tree.PendingBinder) for binder in generator.binders):
        return links.summed(inner, generator, node.span)
    with place.scope.nested():
        bound = generators.ranges(inner, generator.binders)
        where = None if generator.condition is None else inner.matching(generator.condition)
        return checked.Sum(bound, where, inner.check(generator.element, INT), node.span)
