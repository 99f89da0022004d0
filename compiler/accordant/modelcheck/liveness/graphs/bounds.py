"""Whether the bounds of an instance keep it from deciding an `eventually`.

An instance without a fair cycle says nothing about executions that it cuts short. Some always are:
the premise can arise just as the ordered values run out. So the *early* pending states count, which
use no value above the first that a step can take, or else as few as any pending state does. The
instance is cut short if from one of them, before the goal,

- an event needs an ordered or fresh value that the instance lacks, or
- a link fills up, and the goal cannot be reached from there within the instance.

Clients can use up any number of values with steps that fairness does not require. An instance
bounds their number as it does that of the nodes, and the search for livelocks looks beyond that
bound. So such steps are left out here, unless that search does not apply.
"""

from collections.abc import Callable, Collection, Iterable, Iterator
from itertools import product

from accordant.deadline import Deadline
from accordant.model.term import Sort
from accordant.modelcheck.liveness.fairness import CHOICES, FULL, stalls
from accordant.modelcheck.liveness.graphs.labelled import Instance
from accordant.modelcheck.liveness.graphs.livelock import can_shift_all, raised_sorts
from accordant.modelcheck.liveness.graphs.state_graph import NODE


def is_cut_short(instance: Instance, deadline: Deadline) -> bool:
    """Whether the states expanded so far show that the instance cannot decide the property."""
    asked, layout, space = instance.asked, instance.layout, instance.space
    pending = {row: space.pending(instance.row_number(row)) for row in instance.rows()}
    for greatest in _levels(instance, 1):
        is_early, early = _at_most(instance, greatest), {}
        for row, states in pending.items():
            deadline.check()
            places = zip(asked.before.arguments, layout.row_places(asked.before, row), strict=True)
            if all(place <= greatest.get(sort, place) for sort, place in places):
                early[row] = [state for state in states if is_early(space.states[state])]
        if any(early.values()):
            return any(_meets_bound(instance, early[row], pending[row], deadline) for row in early)
    return False


def lacking_at_first(instance: Instance, events: int, deadline: Deadline) -> int:
    """Return the events that lack a value although they come as early as they can, or 0.

    Each of the `events` counts in the states with the fewest values in which it is enabled. Later
    ones show only the bound of the instance, which a node that keeps recovering always meets.
    """
    choices = (e for e in instance.asked.events if CHOICES in e.name)
    parts = sum(instance.rows_of(event.symbol("can")) for event in choices)
    full = instance.rows_of(FULL.symbol("can")) if FULL in instance.asked.events else 0
    space, earlier = instance.space, 0
    due = [
        (s, mark) for s, mark in zip(space.states, space.marks, strict=False) if mark.can & events
    ]
    for greatest in _levels(instance, 0):
        deadline.check()
        is_early, enabled = _at_most(instance, greatest), 0
        for mark in (mark for state, mark in due if is_early(state)):
            enabled |= mark.can & events
            missing = mark.can & ~mark.here & (events | parts)
            if missing and not mark.can & (earlier | full):
                return missing
        earlier = enabled
    return 0


def _levels(instance: Instance, first: int) -> Iterator[dict[Sort, int]]:
    """Yield the greatest value of each growing sort, with ever more values for each owner.

    Fresh values have no zero. They are all alike, so the first few stand for any few.
    """
    model, layout = instance.asked.model, instance.layout
    owners = {
        sort: layout.size(model.owners[sort].result) if sort in model.owners else 1
        for sort in raised_sorts(instance.asked)
    }
    for level in range(first, max(map(layout.size, owners), default=1) + 1):
        yield {sort: level * count - (sort not in model.orders) for sort, count in owners.items()}


def _at_most(instance: Instance, greatest: dict[Sort, int]) -> Callable[[int], bool]:
    """Return a test of whether a state uses no ordered value above the `greatest` of its sort."""
    layout, above, fields = instance.layout, 0, list[tuple[int, int, int]]()
    initial = layout.pack(instance.start)
    for symbol, cells in layout.cells.items():
        ones = (1 << cells.width) - 1
        for row in product(*map(range, cells.sizes)) if cells.start < instance.labels.first else ():
            bit = cells.bit(row)
            if any(
                i > greatest.get(sort, i) for sort, i in zip(symbol.arguments, row, strict=True)
            ):
                above |= ones << bit
            elif symbol.result in greatest:
                fields.append((bit, ones, max(greatest[symbol.result], initial >> bit & ones)))
    return lambda bits: (
        not (bits ^ initial) & above
        and all(bits >> bit & ones <= most for bit, ones, most in fields)
    )


def _meets_bound(
    instance: Instance, early: Iterable[int], pending: Collection[int], deadline: Deadline
) -> bool:
    asked, space, graph = instance.asked, instance.space, instance.space.graph
    every_step = not can_shift_all(asked)
    further = zip(asked.model.actions[asked.actions :], asked.lacks, strict=True)
    lacking = {update.symbol for action, sorts in further if sorts for update in action.updates}
    events = (
        e
        for e in asked.events
        if every_step or e.awaited or e.history is not None or e.name.startswith(CHOICES)
    )
    watched = sum(map(instance.rows_of, lacking.intersection(e.symbol("can") for e in events)))
    full = instance.rows_of(FULL.symbol("can")) if FULL in asked.events else 0
    names = {symbol.name for symbol in stalls(asked.model)}
    stalled = sum(instance.rows_of(e.symbol("can")) for e in asked.events if e.name in names)
    reached, blocked = list(early), set[int]()
    seen = set(reached)
    for state in reached:
        deadline.check(NODE)
        mark = space.marks[state]
        if mark.can & full:
            if not mark.can & stalled:  # a stalled link blocks the goal on purpose
                blocked.add(state)
        elif mark.can & ~mark.here & watched:
            return True
        for target, kind in graph.steps(state):
            if target in pending and target not in seen and (every_step or graph.kinds[kind].took):
                seen.add(target)
                reached.append(target)
    if not blocked or not space.complete:
        return False
    sources: dict[int, list[int]] = {}  # -1 stands for the goal
    for state in pending:
        deadline.check(NODE)
        for target, kind in graph.steps(state):
            if graph.kinds[kind].lasts:
                sources.setdefault(target if target in pending else -1, []).append(state)
    leading = [-1]
    for state in leading:
        leading += sources.pop(state, ())
    return not blocked.issubset(leading)
