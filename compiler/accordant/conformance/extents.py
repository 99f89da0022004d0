"""The extent that a run's carriers need. It is cached: computing it walks the whole model."""

from collections.abc import Mapping
from functools import lru_cache

from accordant.finite.domains import has_integers, integer_range, listed
from accordant.finite.steps import Machine
from accordant.model.system import Model, QuorumLayout
from accordant.model.term import INT, Apply, Sort, Symbol, Term, children


@lru_cache(maxsize=4)
def spare_values(machine: Machine) -> Mapping[Sort, int]:
    """Return the `headroom` of each counter."""
    model = machine.model
    return {sort: headroom(model, successor) for sort, successor in model.counters.items()}


@lru_cache(maxsize=4)
def listed_quorums(machine: Machine) -> tuple[QuorumLayout, ...]:
    """Return the quorums of things for which some formula needs the sets themselves."""
    return listed(machine.model)


@lru_cache(maxsize=4)
def integer_carrier(
    machine: Machine, parameters: tuple[tuple[str, int], ...]
) -> Mapping[Sort, tuple[int, ...]]:
    """Return the carrier of the integers, if the model has any."""
    model = machine.model
    return {INT: integer_range(model, dict(parameters))} if has_integers(model) else {}


def headroom(model: Model, following: Symbol) -> int:
    """Return how many values of a counter one step may count on to, 1 at least.

    Each is a parameter of its action, or a variable of a loop, to which the guard or an update
    leads by the symbol `following`; or it is picked above a bound.
    """

    def steps(term: Term) -> set[Term]:
        found = {last for child in children(term) for last in steps(child)}
        if isinstance(term, Apply) and term.symbol == following:
            found.add(term.arguments[1])
        return found

    found = [1]
    for action in model.actions:
        terms = (action.guard, *(c.formula for c in action.contents))
        picks = {variable for variable in action.fresh if variable.sort == following.arguments[0]}
        found.append(len(picks.union(*map(steps, terms))))
    return max(found)
