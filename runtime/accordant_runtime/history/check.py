"""Deciding a history: linearizable, illegal, or unknown when the bounds were too small.

A history is linearizable if each of its parts is (Herlihy and Wing, Linearizability: a
correctness condition for concurrent objects, 1990), so parts are searched apart from each
other. They are worked on in turns: a hard one does not keep an easy one, which may be the
illegal one, waiting.

That theorem needs precedence to follow from times alone, and a client's order at equal times does
not. So the parts' orders are checked to fit together, and parts that do not are searched as one.
"""

from collections import deque
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, replace
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise
from typing import Literal, cast

from accordant_runtime.history.model import SequentialModel
from accordant_runtime.history.operation import Operation
from accordant_runtime.history.ordering import Search, ties
from accordant_runtime.history.window import Window, smallest


@dataclass(frozen=True, slots=True)
class Bounds:
    """The limits of a search for a linearization.

    After a violation, finding the smallest part of the history that shows it may cost as much
    again.
    """

    steps: int = 10_000_000
    """The most steps of the model, for all parts of the history together."""
    stored: int = 2_000_000
    """The most states of the search that are kept in memory. Each takes 100 to 200 bytes."""


@dataclass(frozen=True, slots=True)
class Linearizable:
    """The history is linearizable.

    `orders` has a valid order for each part, as indexes into the history. It leaves out the pending
    operations that need not have happened.
    """

    orders: Mapping[Hashable, tuple[int, ...]]
    steps: int


@dataclass(frozen=True, slots=True)
class Illegal:
    """The history is not linearizable: no order explains its `part`, such as one key.

    `window` shows where. Other parts may be wrong too.
    """

    part: Hashable
    window: Window
    steps: int


@dataclass(frozen=True, slots=True)
class Unknown:
    """The bounds were reached: nothing is known of `parts`; the others are linearizable."""

    parts: tuple[Hashable, ...]
    reached: Literal["steps", "stored"]
    steps: int


type Verdict = Linearizable | Illegal | Unknown

FIRST_QUOTA = 1_000
"""Steps in a part's first turn; each round doubles it, so that turning costs nothing."""


def parts(
    model: SequentialModel, operations: Sequence[Operation]
) -> dict[Hashable, tuple[int, ...]]:
    """Return the indices of the operations of each part, in the order of first mention."""
    found: dict[Hashable, list[int]] = {}
    for index, operation in enumerate(operations):
        found.setdefault(model.part(operation.name, operation.arguments), []).append(index)
    return {part: tuple(indices) for part, indices in found.items()}


def check(
    model: SequentialModel, operations: Sequence[Operation], bounds: Bounds | None = None
) -> Verdict:
    """Decide whether a history is linearizable.

    It is if `model` can give the same results by running the operations one at a time, each at some
    moment between its start and its end.

    You can pass the operations in any order. Raises `ModelError` if one does not fit the model.
    """
    bounds, joint = bounds or Bounds(), _Joint(model)
    verdict = _check_parts(model, operations, bounds)
    while isinstance(verdict, Linearizable) and (cycle := _cycle(operations, verdict)):
        joint.merge([operations[index] for index in cycle])
        rest = _check_parts(joint, operations, replace(bounds, steps=bounds.steps - verdict.steps))
        verdict = replace(rest, steps=verdict.steps + rest.steps)
    return verdict


def _cycle(operations: Sequence[Operation], verdict: Linearizable) -> list[int]:
    """Return operations that the parts' orders and the clients' own put in a cycle, if any.

    Give each operation the latest invocation up to it in its part's order. That time never falls
    along these orders, and rises from a response to a later invocation, so no cycle has that step.
    """
    if not (earlier := ties(operations)):
        return []
    graph = TopologicalSorter(earlier)
    for order in verdict.orders.values():
        for before, after in pairwise(order):
            graph.add(after, before)
    try:
        graph.prepare()
    except CycleError as error:
        return list(error.args[1])
    return []


class _States(frozenset[tuple[Hashable, Hashable]]):
    """The states of those parts that are not in the initial one."""

    def __repr__(self) -> str:
        return f"{{{', '.join(sorted(f'{part!r}: {state!r}' for part, state in self))}}}"


class _Joint:
    """A model with some parts merged. A merged part is the tuple of its parts."""

    def __init__(self, model: SequentialModel) -> None:
        self.initial, self.reads = _States(), model.reads
        self._model = model
        self._merged: dict[Hashable, tuple[Hashable, ...]] = {}

    def merge(self, operations: Sequence[Operation]) -> None:
        own = (self._model.part(one.name, one.arguments) for one in operations)
        merged = dict.fromkeys(other for part in own for other in self._merged.get(part, (part,)))
        self._merged |= dict.fromkeys(merged, tuple(merged))

    def part(self, name: str, arguments: tuple[object, ...]) -> Hashable:
        part = self._model.part(name, arguments)
        return self._merged.get(part, part)

    def step(
        self, state: Hashable, name: str, arguments: tuple[object, ...]
    ) -> tuple[Hashable, object]:
        states, part = dict(cast(_States, state)), self._model.part(name, arguments)
        after, result = self._model.step(states.pop(part, self._model.initial), name, arguments)
        if after != self._model.initial:
            states[part] = after
        return _States(states.items()), result


def _check_parts(
    model: SequentialModel, operations: Sequence[Operation], bounds: Bounds
) -> Verdict:
    indices = parts(model, operations)
    turns = deque(
        (part, Search(model, [operations[i] for i in own])) for part, own in indices.items()
    )
    orders: dict[Hashable, tuple[int, ...]] = {}
    steps = stored = 0
    quota, round_ends = FIRST_QUOTA, len(turns)
    while turns:
        part, search = turns.popleft()
        steps, stored = steps - search.steps, stored - search.stored
        decided = search.run(min(quota, bounds.steps - steps - search.steps))
        steps += search.steps
        if decided is None:
            stored += search.stored
            turns.append((part, search))
            reached = _reached(steps, stored, bounds)
            if reached is not None:
                return Unknown(tuple(part for part, _ in turns), reached, steps)
        elif decided:
            own = indices[part]
            orders[part] = tuple(own[i] for i in search.order)
        else:
            turns.clear()
            window = smallest(model, [operations[i] for i in indices[part]], bounds.steps)
            return Illegal(part, window, steps)
        round_ends -= 1
        if not round_ends:
            quota, round_ends = 2 * quota, len(turns)
    return Linearizable(orders, steps)


def _reached(steps: int, stored: int, bounds: Bounds) -> Literal["steps", "stored"] | None:
    if steps >= bounds.steps:
        return "steps"
    return "stored" if stored >= bounds.stored else None
