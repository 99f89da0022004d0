"""The initial states of an explicit-state search, and a description of what its instance lacks."""

from collections.abc import Collection

from accordant.deadline import Deadline
from accordant.finite.domains import Structure, Value, all_sets, has_ticks, renewed
from accordant.finite.reference import untried_settings
from accordant.model.layout import leaves
from accordant.model.sorts import SetSort
from accordant.model.system import Model
from accordant.model.term import INT, Sort
from accordant.modelcheck.instances.few_integers import FewValues
from accordant.modelcheck.instances.initial_states import are_all, starts
from accordant.modelcheck.sizes import Scope, carriers, owners, small_sets, with_range

SELECTED_TICKS, FAR_CLOCKS = "other amounts of time or clock offsets", "clocks that nearly agree"
"""What a search of a timed instance may lack: without zones, and with them."""

_SETS = 256
"""How many sets of one type there may be in an instance, for all of them to be there."""


def begin(
    model: Model,
    scope: Scope,
    *,
    in_turn: bool = False,
    deadline: Deadline | None = None,
    few: FewValues | None = None,
    zoned: bool = False,
) -> tuple[list[Structure], str | None]:
    """Return the initial states of an instance, and in words what it lacks, if anything.

    `in_turn`: ordered values are owned by one node after the other, as code makes them.
    `few`: the values of some integers. `zoned`: zones stand for all ticks and first readings.
    Raises `OutOfTime`.
    """
    known: dict[Sort, tuple[Value, ...]] = dict(carriers(model, scope))
    if few is not None and few.values:
        known = renewed({**known, INT: tuple(sorted(few.values.union(scope.integers(model))))}, {})
        model = few.impose(model)
    missing = None
    for declaration in model.sorts_of(SetSort):
        every = all_sets(declaration.element, known, _SETS)
        if every is None:
            missing = "messages with larger sets"
        elif INT in leaves(declaration.element):
            missing = missing or "messages with sets of other integers"
        known[declaration.sort] = every or small_sets(declaration.element, known)
    parameters = dict(scope.parameters)
    if not are_all(model, known, parameters, deadline=deadline):
        missing = "other constants"
    if untried := untried_settings(model, scope.integers(model)):
        missing = lacking(missing, *(f"other values of the setting {name}" for name in untried))
    if has_ticks(model) and not zoned:
        missing = lacking(missing, SELECTED_TICKS)
    owned = owners(model, known) if in_turn else None
    found = starts(model, known, parameters, owned, deadline=deadline, offsets=not zoned)
    return list(found), missing


def lacking(*things: str | None) -> str | None:
    """Return in words what an instance lacks, if anything."""
    return " or ".join(dict.fromkeys(filter(None, things))) or None


def shortest_bound(model: Model, scope: Scope, initial: Collection[Structure]) -> str:
    """Say among which executions one is a shortest that breadth-first search found."""
    others = "" if len(initial) == 1 else " from the same initial state"
    others += " with the selected ticks" * has_ticks(model)
    return f"with {with_range(model, scope).describe(model)}, no execution{others} has fewer steps"
