"""`first x in s where c by k`, as a choice among the least candidates if there are any.

It becomes `some min({x in s where c}, key=lambda x: k) if any(c for x in s) else none`. The model
has a `pick` for a `min` with a key, so a proof covers each element that ties.
"""

from accordant.diagnostics import Code
from accordant.syntax import tree
from accordant.typecheck.claims import formulas
from accordant.typecheck.context import Context
from accordant.typecheck.mode import Mode
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.error_type import broken, failure
from accordant.typecheck.tree.types import OptionType, SetType, has_order
from accordant.typecheck.values.operators import ORDERS


def first(place: Context, node: tree.FirstExpression) -> checked.Expression:
    """Return an option with an element whose key is least among those that meet the condition."""
    span = node.span
    if place.mode is not Mode.CODE:
        help_ = "in a handler, `let` it first; in a formula, compare keys with `forall`"
        return place.error(Code.CODE_IN_FORMULA, "`first` is allowed only in code", span, help_)
    place = place.asking(False)
    with place.scope.nested():
        binder = tree.SetBinder(node.pattern, node.domain, span)
        each = formulas.bind_each(place, binder, "`first` takes an element of")
        condition = None if node.condition is None else place.matching(node.condition)
        key = place.content(place.infer(node.key))
    type_ = each.binding.type
    if broken(type_) or broken(key.type):
        return failure(span)
    if not has_order(key.type):
        message = f"`first` needs a key of an ordered type, and this is of type {key.type}"
        return place.error(Code.NOT_ORDERED, message, node.key.span, ORDERS)
    assert each.domain is not None
    candidates = each.domain
    if condition is not None:
        element = checked.Local(each.binding, span)
        candidates = checked.SetOf(SetType(type_), (each,), condition, element, span)
    candidate = checked.Local(place.scope.anonymous("candidate", type_, span), span)
    names: dict[int, checked.Expression] = {each.binding.number: candidate}
    if each.parts is not None:
        names |= terms.bound(each.parts, candidate)
    ranked = checked.Range(candidate.binding, None, None)
    least = checked.Best(type_, "min", candidates, ranked, walk.substituted(key, names), None, span)
    fits = condition or checked.BoolValue(True, span)
    exists = checked.QuantifiedIn("exists", each.binding, each.parts, each.domain, fits, span)
    option = OptionType(type_)
    found = checked.SomeValue(option, least, span)
    return checked.Conditional(option, exists, found, checked.NoneValue(option, span), span)
