"""What variables hold before the first step, and what a crash or a `clear` gives back to them."""

from accordant.lower.state.storage import Storage
from accordant.lower.terms.collections import default_value
from accordant.lower.terms.expressions import Scope
from accordant.lower.terms.values import MapValue, Names, SymbolicValue
from accordant.model.term import Term
from accordant.typecheck.tree import checked, types


def initial_value(
    storage: Storage,
    variable: checked.Variable,
    names: Names | None = None,
    node: Term | None = None,
) -> SymbolicValue:
    """Return the value that a variable of `node` begins with, which depends on no state."""
    scope = Scope(storage, names or Names(), node)
    if variable.initial is None:
        return default_value(scope, variable.type)
    return _everywhere(scope, variable.type, variable.initial)


def _everywhere(scope: Scope, type_: types.Type, initial: checked.Expression) -> SymbolicValue:
    """Return `initial`, or the map, or map of maps, that has it at every key."""
    if not isinstance(type_, types.MapType) or type_ == initial.type:
        return scope.value(initial)
    inner = _everywhere(scope, type_.value, initial)
    return MapValue(scope.shapes.of(type_.key), lambda _: inner)
