"""Sets with more or fewer elements: `s + e`, `s - e`, and what `s += e` and `s -= e` do.

Behind the operator stands an element or another set, whose type tells them apart.
"""

from accordant.diagnostics import Code, Span
from accordant.syntax import tree
from accordant.typecheck.context import Context, all_of
from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.error_type import ERROR, agree, broken, failure
from accordant.typecheck.tree.types import INT, ListType, MapType, OrderedType, SetType, Type
from accordant.typecheck.values import integers, lists, numerals


def changed(place: Context, node: tree.BinaryExpression, hint: Type | None) -> checked.Expression:
    """Return `a + b` or `a - b`, of sets, lists, integers or a counter."""
    if isinstance(node.left, tree.SetExpression) and not isinstance(hint, SetType):
        hint = place.glance(node.right).type if place.needs_context(node.left) else None
    if isinstance(node.left, tree.ListExpression) and not isinstance(hint, ListType):
        hint = place.glance(node.right).type if place.needs_context(node.left) else None
    passed = isinstance(hint, SetType | ListType) or (
        isinstance(hint, OrderedType) and not place.is_number(node.left)
    )
    left = place.content(place.infer(node.left, hint if passed else None))
    if isinstance(left.type, ListType):
        return lists.joined(place, node, left)
    if node.regrouped and isinstance(left.type, SetType | OrderedType):  # `+` is not associative
        message = f"too many values are added to or taken from this {left.type} at once"
        return place.error(Code.TOO_LARGE, message, node.span, "name partial results with `let`")
    if not isinstance(left.type, SetType):
        return _of_numbers(place, node, left)
    change = change_of(place, node.operator, node.right, left.type)
    if change is None:
        return failure(node.span)
    return checked.Changed(left.type, left, *change, node.span)


def _of_numbers(
    place: Context, node: tree.BinaryExpression, left: checked.Expression
) -> checked.Expression:
    """Return a sum or difference whose left operand is not a set."""
    right = place.content(place.infer(node.right, ERROR if broken(left.type) else INT))
    if isinstance(right.type, SetType):
        return _no_set(place, node, left.type, right.type)
    if isinstance(right.type, ListType) and node.operator == "+":
        if not broken(left.type):
            place.mismatch(node.left, left, right.type)
        return failure(node.span)
    if left.type == right.type == INT:
        return integers.added(left, node.operator, right, node.span)
    adds = node.operator == "+"
    counter, other = (right, left) if adds and left.type == INT else (left, right)
    distance = integers.constant(other)
    if isinstance(counter.type, OrderedType) and counter.type.counts and distance is not None:
        return numerals.moved(place, counter, distance if adds else -distance, node.span)
    return numerals.no_sum(place, node, left.type, right.type)


def change_of(
    place: Context, operator: str, node: tree.Expression, type_: SetType
) -> tuple[checked.Change, checked.Expression] | None:
    """Return what `+` or `-` does to a set of this type with `node`; None after an error."""
    of_element: checked.Change = "add" if operator.startswith("+") else "remove"
    of_set: checked.Change = "union" if operator.startswith("+") else "difference"
    first = node
    while isinstance(first, tree.BinaryExpression) and first.operator in ("+", "-"):
        first = first.left
    if isinstance(first, tree.SetExpression | tree.Comprehension | tree.SetBuilder):
        nested = isinstance(type_.element, SetType | MapType)
        if nested and not place.fits(node, type_) and place.fits(node, type_.element):
            return of_element, place.check(node, type_.element)
        return of_set, place.check(node, type_)
    whole = isinstance(node, tree.NameExpression) and node.name.text == str(type_.element)
    value = place.infer(node, type_ if whole else type_.element)
    if value.type != type_.element:
        value = place.content(value)
    if value.type == type_:
        return of_set, value
    if not agree(value.type, type_.element):
        place.mismatch(
            node, value, type_ if value.type == ListType(type_.element) else type_.element
        )
        return None
    return of_element, value


def included(
    place: Context,
    operator: str,
    left: checked.Expression,
    right: checked.Expression,
    span: Span,
) -> checked.Expression:
    """Return `a <= b`, `a < b`, `a >= b` or `a > b` of sets, as quantifiers."""
    small, large = (left, right) if operator.startswith("<") else (right, left)
    for part in (*walk.everything(small), *walk.everything(large)):
        if isinstance(part, checked.AskValue):
            help_ = f"first write `let answer = {part.span.text}`"
            return place.error(Code.NOT_EXECUTABLE, "a question can't be asked here", span, help_)

    def subset(a: checked.Expression, b: checked.Expression) -> checked.Expression:
        assert isinstance(a.type, SetType)
        each = place.scope.anonymous("element", a.type.element, span)
        member = checked.Member(checked.Local(each, span), b, span)
        return checked.QuantifiedIn("forall", each, None, a, member, span)

    tests = [subset(small, large)]
    if undefined.is_possible(large):
        # Its indexes must be in range even if `small` is empty.
        tests.insert(0, subset(large, large))
    if not operator.endswith("="):
        tests.append(checked.Not(subset(large, small), span))
    return all_of(tests)


def _no_set(
    place: Context, node: tree.BinaryExpression, left: Type, right: SetType
) -> checked.Expression:
    """Report `e + s`."""
    if broken(left):
        return failure(node.span)
    turned = f"write `{node.right.span.text} + {node.left.span.text}`"
    return place.error(
        Code.NOT_A_SET,
        f"`{node.operator}` needs a set on its left, and this is of type {left}",
        node.left.span,
        turned if node.operator == "+" and agree(left, right.element) else None,
    )
