"""Growing counters in finitely many states: a wide gap between the values in use is narrowed.

A sort is `shiftable` (see `livelock`) if steps see only the order, the owners and the neighbours of
the values in use. A step that needs k further values finds them within k periods of one in use,
where a period is a value for each owner. So take a *window* of k periods of unused values. As long
as no step puts a value into the window, no step can tell how many more periods lie beside it. A
state is therefore replaced by the one whose gap is a period narrower, together with a window in
what remains. The two have the same executions, up to renumbering, until one enters the window. Such
a step is treated like one that the instance lacks a value for.
"""

import re
from collections.abc import Mapping
from functools import cache
from itertools import product
from typing import NamedTuple

from accordant.finite.domains import constants
from accordant.model.system import Eventuality, Model
from accordant.model.term import Sort, Term, symbols_of
from accordant.modelcheck.liveness.graphs import Instance, Shift, lowering, neighbour_count, period
from accordant.modelcheck.liveness.stable.phases import early


class Narrowing(NamedTuple):
    """The unused values of a sort from `low` to before `high` become a `period` fewer."""

    sort: Sort
    low: int
    high: int
    period: int

    @property
    def shift(self) -> Shift:
        """The shift that this undoes."""
        return Shift({self.sort: ((self.low, self.period),)}, frozenset())


def reach(model: Model, claim: Eventuality, sort: Sort) -> int:
    """Return how many further values of a sort a step or the claim can look at."""
    formulas: list[tuple[Term, ...]] = [(claim.before,), (claim.after,)]
    formulas += (a.unfolded(a.guard, *(u.value for u in a.updates)) for a in model.actions)
    neighbours = (neighbour_count(model, some, sort) for some in formulas)
    fresh = (sum(v.sort == sort for v in action.fresh) for action in model.actions)
    return max(1, *fresh, *neighbours)


def _is_named(instance: Instance, sort: Sort) -> bool:
    """Whether constants, the claim's variables or inputs can name early values of a sort."""
    asked = instance.asked
    later = (
        action for action, lasts in zip(asked.model.actions, asked.lasts, strict=False) if lasts
    )
    return (
        sort in asked.before.arguments
        or any(symbol.result == sort for symbol in constants(asked.model))
        or any(early(sort) in symbols_of(action.guard) for action in later)
    )


class Gaps:
    """Narrows the states of an instance. Sets of values are bits, with a range for each sort."""

    def __init__(self, instance: Instance, reaches: Mapping[Sort, int]) -> None:
        layout, self._space = instance.layout, instance.space
        self._initial, self._always = layout.pack(instance.start), 0
        self._sorts: dict[Sort, tuple[int, int, int, int]] = {}  # offset, size, period, window
        offset = 0
        for sort, count in reaches.items():
            size, turn = layout.size(sort), period(layout.model, sort, layout.size)
            self._sorts[sort] = offset, size, turn, count * turn
            fixed = len(instance.start.relations[early(sort)]) if _is_named(instance, sort) else 1
            self._always |= (1 << fixed) - 1 << offset
            offset += size
        self._rows = [0] * offset  # by value, the bits of the rows that have it
        self._fields: list[tuple[int, int, int]] = []
        for symbol, cells in layout.cells.items():
            if cells.start >= instance.labels.first:
                continue
            ones = (1 << cells.width) - 1
            for row in product(*map(range, cells.sizes)):
                for sort, index in zip(symbol.arguments, row, strict=True):
                    if sort in self._sorts:
                        self._rows[self._sorts[sort][0] + index] |= ones << cells.bit(row)
                if symbol.result in self._sorts:
                    self._fields.append((cells.bit(row), ones, self._sorts[symbol.result][0]))
        self._lowering = cache(lambda narrowing: lowering(instance, narrowing.shift))
        self._wide = cache(self._wide_gaps)

    def narrowed(self, state: int, windows: int) -> tuple[int, int, tuple[Narrowing, ...]] | None:
        """Return the state and windows that stand for these, and how; None if a window is used."""
        if not self._sorts:
            return state, windows, ()
        bits, space = self._space.states[state], self._space
        used, changed = self._always, bits ^ self._initial
        for value, rows in enumerate(self._rows):
            if changed & rows:
                used |= 1 << value
        for bit, ones, offset in self._fields:
            used |= 1 << offset + (bits >> bit & ones)
        if used & windows:
            return None
        for gap in self._wide(used):
            lower = space.number(self._lowering(gap)(bits))
            if lower is not None and lower < len(space.marks):
                offset, size, turn, width = self._sorts[gap.sort]
                above = windows & (1 << offset + size) - (1 << offset + gap.high)
                windows &= ~((1 << offset + size) - (1 << offset + gap.low))
                windows |= (above | (1 << width) - 1 << offset + gap.high - width) >> turn
                found = self.narrowed(lower, windows)
                assert found is not None
                return found[0], found[1], (gap, *found[2])
        return state, windows, ()

    def _wide_gaps(self, used: int) -> list[Narrowing]:
        found = list[Narrowing]()
        for sort, (offset, size, turn, width) in self._sorts.items():
            marks = f"{used >> offset & (1 << size) - 1:b}"[::-1]
            found += (
                Narrowing(sort, *m.span(), turn)
                for m in re.finditer("0" * (width + turn) + "0*", marks)
            )
        return found
