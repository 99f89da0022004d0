"""The kinds of steps that all searches have taken, and points after them.

Most steps poll in vain or repeat common work. A bug often lies just behind a rare one, such as the
recovery of a stuck job, which a short search seldom reaches and then has little time to vary. So
some searches begin there, as a fuzzer prefers the inputs that take rare branches.

The *kind* of a step is its action, the data that it changes, and the members of enums that it
removes and stores. So retrying a completed job is another kind than retrying a running one.
"""

from __future__ import annotations

from collections.abc import Hashable, Set
from dataclasses import dataclass, field
from random import Random
from typing import Final

from accordant.finite.structure import Row, Structure
from accordant.model.term import BOOL, Symbol
from accordant.modelcheck.novelty.instances import Instance
from accordant.modelcheck.novelty.moves import Kind
from accordant.modelcheck.novelty.stepper import Point, Stepper

_FAULT, _IDLE = 0.25, 0.3
"""The factors on the weight of a kind for a fault that it needs, and if it changes no data. Such
steps are rare only because walks avoid them."""

_CHOICE: Final = 2
"""To begin a search after a step counts like taking it so many times."""

_NOTE: Final = 4e-6
"""The work of noting a step."""


@dataclass(slots=True)
class Example:
    """The cheapest `point` after so many alike steps. Its path begins at `start`."""

    instance: Instance
    start: Structure
    point: Point
    count: int = 0


@dataclass(slots=True)
class _Kind:
    """Its `examples` differ in their instance, or in the locals and messages that they change."""

    weight: float = 0.0
    count: int = 0
    examples: dict[Hashable, Example] = field(default_factory=dict)


class RareSteps:
    """The steps that a `stepper` has taken in walks."""

    def __init__(self, stepper: Stepper) -> None:
        self._stepper, enums = stepper, stepper.model.enums
        self._enums = {
            symbol: [
                n for n, sort in enumerate((*symbol.arguments, symbol.result)) if sort in enums
            ]
            for symbol in stepper.data
            if symbol not in stepper.awaits
        }
        self._kinds: dict[Hashable, _Kind] = {}

    def note(self, instance: Instance, start: Structure, point: Point) -> None:
        """Count the step that has led to a point."""
        assert point.move is not None
        self._stepper.work += _NOTE
        data = [symbol for symbol in point.changes if symbol in self._enums]
        key = (point.move, *data, *[self._members(s, point) for s in data if self._enums[s]])
        kind = self._kinds.get(key) or self._kinds.setdefault(key, _Kind())
        kind.count += 1
        best = kind.examples.get((instance, point.changes))
        if best is None:
            best = kind.examples[instance, point.changes] = Example(instance, start, point)
        best.count += 1
        if (point.faults, point.depth) <= (best.point.faults, best.point.depth):
            best.start, best.point = start, point
            faults = min(2, point.faults + (point.move.kind in (Kind.DELAY, Kind.LANDING)))
            kind.weight = max(kind.weight, _FAULT**faults * (1 if data else _IDLE))

    def chosen(self, rng: Random) -> Example | None:
        """Return where a search may begin: after a rare step, which few faults and steps reach."""
        if not (kinds := [*self._kinds.values()]):
            return None
        [kind] = rng.choices(kinds, [one.weight / (one.count + _CHOICE) for one in kinds])
        best = min(rng.choices([*kind.examples.values()], k=3), key=_cost)
        kind.count += _CHOICE
        best.count += _CHOICE
        return best

    def _members(self, symbol: Symbol, point: Point) -> tuple[frozenset[object], ...]:
        """Return the members of enums in the rows that a step has removed, and in its new ones."""
        assert point.before is not None
        old, new = _rows(point.before.state, symbol), _rows(point.state, symbol)
        columns = self._enums[symbol]
        return tuple(
            [
                frozenset([row[n] for row in rows for n in columns])
                for rows in (old - new, new - old)
            ]
        )


def _rows(state: Structure, symbol: Symbol) -> Set[Row]:
    if symbol.result == BOOL:
        return state.relations[symbol]
    return {(*row, value) for row, value in state.functions[symbol].items()}


def _cost(example: Example) -> int:
    return example.count * (1 + example.point.faults) * (10 + example.point.depth)
