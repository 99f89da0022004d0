"""The greatest or least element of a set, as parameters of an action.

Sets of code are finite, so such an element exists unless the set is empty. The guard states that,
since no first-order axiom does; it disables no step.
"""

from dataclasses import dataclass

from msgspec.structs import replace

from accordant.lower.terms.context import may_raise
from accordant.lower.terms.expressions import Scope
from accordant.lower.terms.values import SymbolicValue, all_equal
from accordant.model.sorts import OrderedSort
from accordant.model.term import (
    INT,
    TRUE,
    ZERO,
    Apply,
    Term,
    Var,
    conjunction,
    disjunction,
    exists,
    forall,
    implication,
    negation,
)
from accordant.typecheck.tree import checked


@dataclass(frozen=True, slots=True)
class Extreme:
    """`formula` holds of `variables`, the columns of `value`; `defined` is to be proved.

    `inhabited`: that the set has an element. `among`: the list that it is an element of, if any.
    """

    variables: tuple[Var, ...]
    value: SymbolicValue
    formula: Term
    defined: Term
    inhabited: Term
    among: Term | None = None


def extreme(scope: Scope, node: checked.Best) -> Extreme:
    """Describe the result. It is unique unless it is chosen by a key."""
    set_ = scope.elements(node.set)
    default = None if node.default is None else scope.columns(node.default)
    best, other, any_ = (scope.names.for_shape(set_.shape, hint) for hint in (node.kind, "x", "x"))

    def key(row: tuple[Var, ...]) -> SymbolicValue:
        element = scope.unpack(set_.shape, row)
        with scope.binding():
            scope.bind_each(node.each, element)
            return element if node.key is None else scope.value(node.key)

    low, high = (best, other) if node.kind == "max" else (other, best)
    start = len(scope.needs)
    beaten = scope.precedes(key(low), key(high))
    del scope.needs[start:]  # code computes the key of each element, and of nothing else
    if node.key is not None and may_raise(node.key):
        scope.visit((replace(node.each, domain=node.set),), None, node.key)
    unbeaten = forall(other, implication(set_.contains(other), negation(beaten)))
    inhabited = exists(any_, set_.contains(any_))
    if default is None and node.key is None:  # any fixed value makes the result unique
        default = tuple(_zero(scope, variable) for variable in best)
    empty = (negation(inhabited), TRUE if default is None else all_equal(best, default))
    formula = disjunction((conjunction((set_.contains(best), unbeaten)), conjunction(empty)))
    defined = inhabited if node.default is None else TRUE
    return Extreme(best, scope.unpack(set_.shape, best), formula, defined, inhabited, set_.list)


def _zero(scope: Scope, variable: Var) -> Term:
    if variable.sort == INT:
        return ZERO
    return Apply(scope.storage.declared(OrderedSort, variable.sort.name).zero, ())
