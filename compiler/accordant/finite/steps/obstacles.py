"""Why an action is disabled: the conjuncts of its guard that are false in a state.

Conjuncts are tried in the spec's order. One is false if no choice of the unknown parameters
satisfies it together with the earlier true ones. The action's `conditions` have their locations.
"""

from collections.abc import Mapping, Sequence

from accordant.finite.domains import Structure, Value
from accordant.finite.steps.successors import Machine
from accordant.model.system import Action
from accordant.model.term import And, Term, Var, conjunction, exists, free_variables


def false_conjuncts(
    machine: Machine, action: Action, known: Mapping[Var, Value], state: Structure
) -> tuple[Term, ...]:
    """Return the false conjuncts of the action's guard, `known` being some of its parameters."""

    def possible(parts: Sequence[Term]) -> bool:
        formula = conjunction(parts)
        free = free_variables(formula)
        unknown = [v for v in action.parameters if v in free and v not in known]
        holds = machine.compile(exists(unknown, formula), tuple(known))
        return bool(holds(state, *known.values()))

    hold: list[Term] = []
    for content in action.contents:
        if possible([*hold, content.formula]):
            hold.append(content.formula)
    false = []
    for part in action.guard.operands if isinstance(action.guard, And) else (action.guard,):
        if possible([*hold, part]):
            hold.append(part)
        else:
            false.append(part)
    return tuple(false)
