"""Lists: literals, elements, slices, concatenation, prefixes, and `range`."""

from accordant.diagnostics import Code, Span
from accordant.syntax import tree
from accordant.typecheck.context import Context
from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import ERROR, agree, broken, failure
from accordant.typecheck.tree.types import INT, ListType, OrderedType, SetType, Type
from accordant.typecheck.values import integers


def elements(
    place: Context, nodes: tuple[tree.Expression, ...], hint: Type | None
) -> tuple[Type, tuple[checked.Expression, ...]]:
    """Return the common type and the values of the elements of a literal that has some."""
    values = place.alike(nodes, hint)
    known = [value.type for value in values if not broken(value.type)]
    type_ = hint if hint is not None and hint in known else next(iter(known), ERROR)
    return type_, tuple(
        value if agree(value.type, type_) else place.mismatch(node, value, type_)
        for node, value in zip(nodes, values, strict=True)
    )


def as_list(
    place: Context, node: tree.Expression, what: str, hint: Type | None = None
) -> checked.Expression:
    """Return an expression that must be a list for the operation `what`."""
    value = place.content(place.infer(node, hint))
    if isinstance(value.type, ListType):
        return value
    if broken(value.type):
        return failure(node.span)
    return place.error(
        Code.TYPE_MISMATCH,
        f"{what} needs a list, and this is of type {value.type}",
        node.span,
        "a set has no order" if isinstance(value.type, SetType) else None,
    )


def _index(place: Context, node: tree.Expression) -> checked.Expression:
    value = place.infer(node, INT)
    if not isinstance(value.type, OrderedType):
        return value if agree(value.type, INT) else place.mismatch(node, value, INT)
    return place.error(
        Code.TYPE_MISMATCH,
        f"the index of a list is an `int`, and this is of type {value.type}",
        node.span,
        f"use `int` instead of {value.type}; indexes start at 0",
    )


def element(
    place: Context, node: tree.IndexExpression, list_: checked.Expression
) -> checked.Expression:
    """Return `xs[i]`."""
    assert isinstance(list_.type, ListType)
    if len(node.indices) > 1:
        message, help_ = "a list has one index", "for a list of lists, write `xs[i][j]`"
        return place.error(Code.WRONG_ARGUMENT_COUNT, message, node.span, help_)
    index, from_end = _index(place, node.indices[0]), 0
    if isinstance(index, checked.IntValue) and index.value < 0:
        from_end, span = -index.value, index.span
        length = checked.Length(list_, span)
        index = integers.added(length, "-", checked.IntValue(from_end, span), span)
    return checked.Element(list_.type.element, list_, index, node.span, from_end)


def sliced(place: Context, node: tree.SliceExpression, hint: Type | None) -> checked.Expression:
    """Return `xs[i:j]`."""
    list_ = as_list(place, node.subject, "a slice", hint if isinstance(hint, ListType) else None)
    start = None if node.start is None else _index(place, node.start)
    stop = None if node.stop is None else _index(place, node.stop)
    if not isinstance(list_.type, ListType):
        return failure(node.span)
    return checked.Slice(list_.type, list_, start, stop, node.span)


def joined(
    place: Context, node: tree.BinaryExpression, left: checked.Expression
) -> checked.Expression:
    """Return `xs + ys`; report `xs - y`."""
    assert isinstance(left.type, ListType)
    if node.operator == "+":
        return checked.Concat(left.type, left, place.check(node.right, left.type), node.span)
    place.infer(node.right, ERROR)
    return place.error(
        Code.TYPE_MISMATCH,
        "there is no `-` for lists",
        node.operator_span,
        f"filter it: `[e for e in {node.left.span.text} where e != {node.right.span.text}]`",
    )


def appended(
    place: Context, list_: checked.Expression, node: tree.Expression, span: Span
) -> checked.Expression:
    """Return the value after `xs += e`, where `e` is a list of the same type or one element."""
    type_ = list_.type
    assert isinstance(type_, ListType)
    written = isinstance(node, tree.ListExpression | tree.ListBuilder | tree.SliceExpression)
    if place.fits(node, type_) or (written and not place.fits(node, type_.element)):
        return checked.Concat(type_, list_, place.check(node, type_), span)
    one = checked.ListValue(type_, (place.check(node, type_.element),), node.span)
    return checked.Concat(type_, list_, one, span)


def is_prefix(place: Context, node: tree.CallExpression) -> checked.Expression:
    """Return `is_prefix(xs, ys)`."""
    first, second = node.arguments
    if place.needs_context(first):
        right = as_list(place, second, "`is_prefix`")
        return checked.IsPrefix(place.check(first, right.type), right, node.span)
    left = as_list(place, first, "`is_prefix`")
    return checked.IsPrefix(left, place.check(second, left.type), node.span)


def as_prefix(comparison: checked.Compare) -> checked.Expression:
    """Return `xs = ys[:len(xs)]` and its negation as tests for a prefix, and others unchanged."""
    span = comparison.span
    for short, other in ((comparison.left, comparison.right), (comparison.right, comparison.left)):
        if (
            isinstance(other, checked.Slice)
            and other.start in (None, checked.IntValue(0, span))
            and other.stop == checked.Length(short, span)
        ):
            found = checked.IsPrefix(short, other.list, span)
            if comparison.operator == "=":
                return found
            if not undefined.is_possible(found):
                return checked.Not(found, span)
    return comparison


def interval(place: Context, node: tree.CallExpression) -> checked.Expression:
    """Return `range(b)` or `range(a, b)`, of integers or of the values of a counter."""
    for argument in node.arguments:
        type_ = place.content(place.glance(argument)).type
        if isinstance(type_, OrderedType) and type_.counts:
            *start, stop = (place.check(bound, type_) for bound in node.arguments)
            first = start[0] if start else checked.Zero(type_, node.span)
            return checked.Interval(first, stop, node.span, SetType(type_))
    *start, stop = (place.check(argument, INT) for argument in node.arguments)
    return checked.Interval(start[0] if start else checked.IntValue(0, node.span), stop, node.span)


def positions(list_: checked.Expression, span: Span) -> checked.Expression:
    """Return `range(len(list_))`."""
    return checked.Interval(checked.IntValue(0, span), checked.Length(list_, span), span)
