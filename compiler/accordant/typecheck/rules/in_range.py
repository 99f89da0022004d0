"""The condition under which code can evaluate an expression: indexes in range, divisors not 0.

For `ready and xs[i] = 0` it is `ready implies 0 <= i and i < len(xs)`. The condition itself can
always be evaluated, since it tests each index before it uses the element. It is false exactly where
lowering makes the obligation "index in range" or "non-zero divisor" fail.
"""

from collections.abc import Iterator, Sequence

from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.checked import Expression
from accordant.typecheck.tree.types import ListType, SetType


def indexes_in_range(node: Expression) -> Expression:
    """Return the condition for an expression of code; the literal `true` if it cannot raise."""
    return terms.all_of(_conditions(node), node.span)


def _conditions(node: Expression) -> Iterator[Expression]:
    match node:
        case checked.Logical(operator="and" | "implies"):
            yield indexes_in_range(node.left)
            yield terms.implies(node.left, indexes_in_range(node.right))
        case checked.Logical(operator="or"):
            yield indexes_in_range(node.left)
            yield terms.implies(terms.negated(node.left), indexes_in_range(node.right))
        case checked.Conditional():
            yield indexes_in_range(node.condition)
            yield terms.implies(node.condition, indexes_in_range(node.then))
            yield terms.implies(terms.negated(node.condition), indexes_in_range(node.otherwise))
        case checked.QuantifiedIn():
            each = checked.Range(node.binding, node.parts, node.domain)
            yield _of_generator((each,), None, node.body)
        case checked.Sum() | checked.SetOf():
            yield _of_generator(node.ranges, node.condition, node.element)
        case checked.ListOf() | checked.MapOf():
            yield _of_generator((node.each,), node.condition, node.element)
        case checked.Element():
            yield from map(indexes_in_range, walk.parts(node))
            yield _is_index(node.index, node.list)
        case checked.Updated(type=ListType()):
            yield from map(indexes_in_range, (node.subject, node.key))
            yield _is_index(node.key, node.subject)
            yield indexes_in_range(node.value)
        case checked.Arithmetic() if undefined.divides_by_variable(node):
            yield from map(indexes_in_range, walk.parts(node))
            yield checked.Compare("!=", node.right, checked.IntValue(0, node.span), node.span)
        case checked.Best():  # its key is no part of the code around it
            yield indexes_in_range(node.set)
        case _:
            yield from map(indexes_in_range, walk.parts(node))


def _of_generator(
    ranges: Sequence[checked.Range], condition: Expression | None, element: Expression
) -> Expression:
    span = element.span
    found = indexes_in_range(element)
    if condition is not None:
        found = terms.all_of((indexes_in_range(condition), terms.implies(condition, found)), span)
    for each in reversed(ranges):
        domain = each.domain or checked.Every(SetType(each.binding.type), span)
        if not terms.is_true(found):
            found = checked.QuantifiedIn("forall", each.binding, each.parts, domain, found, span)
        found = terms.all_of((indexes_in_range(domain), found), span)
    return found


def _is_index(index: Expression, items: Expression) -> Expression:
    span = index.span
    lower = checked.Compare("<=", checked.IntValue(0, span), index, span)
    upper = checked.Compare("<", index, checked.Length(items, span), span)
    return checked.Logical("and", lower, upper, span)
