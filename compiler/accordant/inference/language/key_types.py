"""Keys: opaque types with an independent protocol per value, such as a commit's transactions.

A type is a key if no step or property mentions two of its values, none is stored as content, and a
step that mentions one changes only that value's rows. The values then do not interact, so instances
and lemmas need only one. That leaves fewer states and fewer coincidences.
"""

from functools import lru_cache

from accordant.model.formulas.substitute import bound_variables
from accordant.model.layout import leaves
from accordant.model.sorts import ListSort, MapSort, OpaqueSort, SetSort
from accordant.model.system import Action, Model
from accordant.model.term import Sort, Var


@lru_cache(maxsize=8)
def keys(model: Model) -> frozenset[Sort]:
    """Return the opaque types whose values are keys."""
    contents = set[Sort]()
    for symbol in model.symbols:
        contents |= {symbol.result, *symbol.arguments[len(symbol.arguments) - symbol.unique :]}
    for declaration in model.sorts:
        if isinstance(declaration, SetSort | ListSort):
            contents.update(leaves(declaration.element))
        elif isinstance(declaration, MapSort):
            contents.update((*leaves(declaration.key), *declaration.value_sorts))
    contents.update(quorum.of for quorum in model.quorums)
    mentioned = [*map(_of_action, model.actions)]
    mentioned += [bound_variables(property_.formula) for property_ in model.properties]
    return frozenset(
        d.sort
        for d in model.sorts_of(OpaqueSort)
        if d.sort not in contents
        and all(sum(variable.sort == d.sort for variable in row) < 2 for row in mentioned)
        and not any(_shares(action, d.sort) for action in model.actions)
    )


def _shares(action: Action, sort: Sort) -> bool:
    """Whether a step mentions a value of a sort and changes a symbol without such a column."""
    return any(variable.sort == sort for variable in _of_action(action)) and any(
        sort not in update.symbol.arguments for update in action.updates
    )


def _of_action(action: Action) -> frozenset[Var]:
    """Return the parameters and bound variables of a step, without the formals of its updates."""
    terms = [action.guard, *action.definitions.values(), *(u.value for u in action.updates)]
    terms += (assertion.formula for assertion in action.assertions)
    return frozenset(action.parameters).union(*map(bound_variables, terms))
