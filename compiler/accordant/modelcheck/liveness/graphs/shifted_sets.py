"""The sets that messages carry, when the ordered values in them are shifted (see `livelock`).

A set is shifted member by member, and its members count as values in use. So a set with a member in
a gap is a leftover, like a message with such a field. That keeps the argument of `livelock` if a
step only has sets that a message carries or that it computes from values in use. A set from outside
could have any number of members in a gap, and so measure its width.
"""

from collections.abc import Callable, Collection, Iterable
from typing import cast

from accordant.finite import ActiveDomain
from accordant.finite.domains import (
    Row,
    Structure,
    Value,
    collection_sorts,
    constants,
    sorts_inside,
)
from accordant.finite.steps import event_inputs, extend
from accordant.model.formulas.forms import numbered, rename
from accordant.model.layout import leaves
from accordant.model.sorts import SetSort
from accordant.model.system import Model, Received
from accordant.model.term import (
    Apply,
    Implies,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    conjuncts,
    free_variables,
    subterms,
)


def sets_of(model: Model, sorts: Collection[Sort]) -> dict[Sort, SetSort]:
    """Return the sorts of the sets whose members have values of some sorts."""
    declared = model.sorts_of(SetSort)
    return {one.sort: one for one in declared if any(s in sorts for s in leaves(one.element))}


def are_computed(model: Model, sets: Collection[Sort]) -> bool:
    """Whether no set of some sorts is given from outside, or lies inside another value."""
    given = {sort for symbol in constants(model) for sort in (*symbol.arguments, symbol.result)}
    for action in model.actions:
        given.update(v.sort for choice in action.choices for v in choice.variables)
        if not isinstance(action.trigger, Received):
            given.update(variable.sort for variable in event_inputs(action))
    inside = sorts_inside(model, *collection_sorts(model))
    return given.union(inside).isdisjoint(sets) and not sets_of(model, sets)


def sees_all_sets(term: Term, sets: Collection[Sort], empty: frozenset[Symbol]) -> bool:
    """Whether a quantifier ranges over sets that are neither stored nor given by their members.

    For `empty`, see `ActiveDomain`.
    """
    domain = ActiveDomain(frozenset(sets), empty)
    for part in subterms(term) if sets else ():
        if isinstance(part, Quantified) and (unstored := domain.open(part)):
            defined = _comprehended(part.body, unstored) if part.kind == "exists" else set()
            if not unstored <= defined:
                return True
    return False


def _comprehended(formula: Term, unknown: frozenset[Var]) -> set[Term]:
    """Return the sets whose members are exactly those of a condition without `unknown` sets."""
    parts = {rename(part, numbered("~"), {}) for part in conjuncts(formula)}
    found = set[Term]()
    for part in parts:
        match part:
            case Quantified(kind="forall", body=Implies(left=Apply() as member, right=condition)):
                converse = Quantified("forall", part.variables, Implies(condition, member))
                if (
                    member.symbol.kind == "member"
                    and member.arguments[:-1] == part.variables
                    and unknown.isdisjoint(free_variables(condition))
                    and converse in parts
                ):
                    found.add(member.arguments[-1])
            case _:
                pass
    return found


class ShiftedSets:
    """The sets of an instance that hold values of the `moved` sorts. All values go by indices."""

    def __init__(self, model: Model, start: Structure, moved: Collection[Sort]) -> None:
        self._model = model
        self._moved = moved
        self.start = start
        self.sorts = sets_of(model, moved)

    def image(self, sort: Sort, index: int, change: Callable[[Sort, int], int]) -> int:
        """Return the set with the changed members of another; -1 if the instance has none."""
        found = self._changed(sort, self.start.carriers[sort][index], change)
        sets = self.start.carriers[sort]
        return sets.index(found) if found in sets else -1

    def add(self, values: Iterable[tuple[Sort, Value]], change: Callable[[Sort, int], int]) -> None:
        """Add the images of the sets among some values to `start`. All sets would be too many."""
        for sort, value in values:
            found = self._changed(sort, value, change) if sort in self.sorts else None
            if found is not None and found not in self.start.carriers[sort]:
                self.start = extend(self._model, self.start, sort, found)

    def _changed(
        self, sort: Sort, members: Value, change: Callable[[Sort, int], int]
    ) -> frozenset[Row] | None:
        columns = leaves(self.sorts[sort].element)
        found = set[Row]()
        for member in cast(frozenset[Row], members):
            row = list(member)
            for number, column in enumerate(columns):
                if column in self._moved:
                    values = self.start.carriers[column]
                    index = change(column, values.index(row[number]))
                    if not 0 <= index < len(values):
                        return None
                    row[number] = values[index]
            found.add(tuple(row))
        return frozenset(found)
