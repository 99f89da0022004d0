"""`min` and `max`: of several values, or of the elements of a set.

The model has no term for the greatest element of a set. It becomes a parameter of the action, so it
can stand only where a handler computes it once: not under a binder or in a loop. Formulas can only
compare it: see `extreme_comparisons`.
"""

from collections.abc import Iterator
from functools import reduce
from typing import Literal

from accordant.diagnostics import Code, Diagnostics, Span
from accordant.syntax import tree
from accordant.typecheck.claims import extreme_comparisons
from accordant.typecheck.context import Context
from accordant.typecheck.mode import Mode
from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.error_type import ERROR, agree, broken, failure
from accordant.typecheck.tree.types import ListType, SetType, Type, has_order
from accordant.typecheck.values import generators
from accordant.typecheck.values.operators import ORDERS

_Kind = Literal["min", "max"]


def call(place: Context, node: tree.CallExpression, hint: Type | None) -> checked.Expression:
    """Return `max(a, b, …)` or `max(s, key=…, default=…)`, and the same for `min`."""
    kind: _Kind = "min" if node.function.text == "min" else "max"
    first, *rest = node.arguments
    named = dict(filter(None, map(_keyword, rest)))
    if len(named) == len(rest):
        return _of_set(place, kind, first, named, node.span, hint)
    values = [place.content(one) for one in place.alike(node.arguments, hint)]
    type_ = values[0].type
    for written, value in zip(node.arguments, values, strict=True):
        if not agree(value.type, type_):
            return place.mismatch(written, value, type_)
    if not _is_ordered(place, kind, values[0]):
        return failure(node.span)
    return reduce(lambda a, b: checked.Extremum(type_, kind, a, b, node.span), values)


def _keyword(node: tree.Expression) -> tuple[str, tree.Expression] | None:
    """Return the name and value of a keyword argument, which parses as an equation."""
    match node:
        case tree.BinaryExpression(
            operator="=", left=tree.NameExpression(name=tree.Name(text="key" | "default" as name))
        ):
            return name, node.right
        case _:
            return None


def _is_ordered(
    place: Context, kind: _Kind, value: checked.Expression, help_: str = ORDERS
) -> bool:
    if not has_order(value.type) and not broken(value.type):
        message = f"`{kind}` needs values of an ordered type, and these are of type {value.type}"
        place.error(Code.NOT_ORDERED, message, value.span, help_)
    return has_order(value.type)


def _of_set(
    place: Context,
    kind: _Kind,
    written: tree.Expression,
    named: dict[str, tree.Expression],
    span: Span,
    hint: Type | None,
) -> checked.Expression:
    compared = place.mode is Mode.FORMULA and span in place.sides and "key" not in named
    if place.mode is not Mode.CODE and not compared:
        return not_in_code(place, span)
    place, wanted = place.asking(False), None if hint is None else SetType(hint)
    if isinstance(written, tree.Generator):
        set_ = generators.set_of(place, written, written.span, wanted)
    else:
        is_list = hint is not None and isinstance(written, tree.ListExpression | tree.ListBuilder)
        set_ = place.infer(written, ListType(hint) if hint is not None and is_list else wanted)
        set_ = terms.keys_if_map(place.content(set_))
    if not isinstance(set_.type, SetType | ListType):
        if broken(set_.type):
            return failure(span)
        message = f"`{kind}` of one argument needs a set or list, and this is of type {set_.type}"
        return place.error(Code.NOT_A_SET, message, written.span, f"write `{kind}(a, b)`")
    type_, function, key = set_.type.element, named.get("key"), None
    each = checked.Range(place.scope.anonymous("element", type_, span), None, None)
    if isinstance(function, tree.Lambda):
        with place.scope.nested():
            each = checked.Range(*place.element(function.pattern, type_), None)
            names = each.parts or checked.BindPattern(each.binding)
            place.scope.known = place.scope.known.taking(names, set_)
            key = place.content(place.infer(function.body))
        ordered = _is_ordered(place, kind, key)
    elif function is None:
        help_ = f"say what to compare: `{kind}(s, key=lambda x: …)`"
        ordered = _is_ordered(place, kind, checked.Local(each.binding, written.span), help_)
    else:
        help_ = "write `key=lambda x: …`"
        return place.error(Code.TYPE_MISMATCH, "a key is a `lambda`", function.span, help_)
    default = place.check(named["default"], type_) if "default" in named else None
    if compared and default is None and not has_elements(set_):
        message = "this set may be empty, and a formula has no proof obligations"
        return place.error(Code.CODE_IN_FORMULA, message, span, "add `default=…`")
    return checked.Best(type_ if ordered else ERROR, kind, set_, each, key, default, span)


def not_in_code(place: Context, span: Span) -> checked.Expression:
    """Report the greatest or least element of a set outside code."""
    return place.error(
        Code.CODE_IN_FORMULA,
        "a formula can use `min` or `max` of a set only as one side of a comparison",
        span,
        "compare it directly, with a `default` and without a `key`; in a handler, `let` it first",
    )


def in_formula(place: Context, value: checked.Expression, span: Span) -> checked.Expression:
    """Return the expansion of a call outside code, with `min` and `max` of sets as quantifiers."""

    def rule(node: object) -> object:
        if isinstance(node, checked.Compare):
            return extreme_comparisons.compared(
                place.scope, node.operator, node.left, node.right, node.span
            )
        if isinstance(node, checked.Call):
            return undefined.strict(extreme_comparisons.operands(*node.arguments), node.value)
        return node

    found = walk.rewritten(value, rule)
    rest = extreme_comparisons.operands(found) if span in place.sides else (found,)
    left = [best for part in rest for best in within(part)]
    if place.mode is not Mode.FORMULA or left or commits(value) is not None:
        return not_in_code(place, span)
    return found


def within(node: checked.Expression) -> Iterator[checked.Best]:
    """Yield each `min` and `max` of a set in an expression."""
    return (part for part in walk.everything(node) if isinstance(part, checked.Best))


def commits(node: checked.Expression) -> Span | None:
    """Return a `min` or `max` that has a proof obligation, or chooses among equal keys."""
    for best in within(node):
        if best.key is not None or (best.default is None and not has_elements(best.set)):
            return best.span
    return None


def chooses(node: checked.Expression) -> Span | None:
    """Return a `min` or `max` with a `key`: keys may tie, and code does not backtrack."""
    return next((best.span for best in within(node) if best.key is not None), None)


def is_first(span: Span) -> bool:
    """Whether the `min` at a place was written as `first x in s by k`; only for messages."""
    return span.text.startswith("first")


def has_elements(set_: checked.Expression) -> bool:
    """Whether the form of a set or list shows that it is never empty."""
    match set_:
        case checked.SetValue(elements=elements) | checked.ListValue(elements=elements):
            return bool(elements)
        case checked.Changed(operator="union"):
            return has_elements(set_.set) or has_elements(set_.value)
        case checked.Concat():
            return has_elements(set_.left) or has_elements(set_.right)
        case checked.SetOf(ranges=ranges, condition=None):
            return all(one.domain is None or has_elements(one.domain) for one in ranges)
        case checked.Changed(operator="add") | checked.Every():
            return True
        case _:
            return False


def check_extremes(
    guard: checked.Expression | None, body: tuple[checked.Statement, ...], diagnostics: Diagnostics
) -> None:
    """Report each `min` and `max` of a set that is computed many times, or too early."""
    if guard is not None and (early := chooses(guard)) is not None:
        message = "a guard can't take `min` or `max` with a `key`"
        help_ = "compare the keys themselves, `max(x.f for x in s)`, or move it into the body"
        if is_first(early):
            message = "a guard can't use `first`"
            help_ = "test for a candidate with `any`, and move `first` into the body"
        diagnostics.error(Code.CHOICE_AFTER_EFFECT, message, early, help_)
    once = [] if guard is None else [guard]
    repeated: list[checked.Expression] = []
    for statement in walk.all_statements(body):
        once += walk.own_expressions(statement)
        if isinstance(statement, checked.For):
            inner = walk.all_statements(statement.body)
            repeated += (part for each in inner for part in walk.own_expressions(each))
        elif isinstance(statement, checked.Clear | checked.PickFrom) and statement.condition:
            repeated.append(statement.condition)
    for node in (part for expression in once for part in walk.everything(expression)):
        match node:
            case (
                checked.QuantifiedIn()
                | checked.Sum()
                | checked.SetOf()
                | checked.ListOf()
                | checked.MapOf()
            ):
                repeated += walk.parts(node)
            case checked.Best(key=key) if key is not None:
                repeated.append(key)
            case checked.Call(function=checked.Function()):
                repeated += filter(commits, node.arguments)  # evaluated where they are used
            case _:
                pass
    for best in (found for expression in repeated for found in within(expression)):
        what = f"`{best.kind}` of a set"
        help_ = "compute it first, with `let`; to find the element with the greatest key, write "
        help_ += "`let best = max(s, key=lambda x: …)`"
        if is_first(best.span):
            what = "`first`"
            help_ = "compute it before, with `let`"
        message = f"{what} can't be computed in a loop, a generator, a `where` or the argument of "
        diagnostics.error(Code.NOT_EXECUTABLE, f"{message}a function", best.span, help_)
