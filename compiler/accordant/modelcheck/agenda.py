"""Which instance a search takes next.

A search has *planned* instances, in which the sorts of one kind grow together. Each gets a first
turn in order, and then the unfinished ones take further turns. That is enough while they finish.
But a bug mostly needs many values of only one or two sorts, and the others multiply the states.

So while a planned instance is unfinished, half of the work goes to *lean* ones. These start at
the sizes that the claims need, and grow in one sort at a time whenever they are finished. A
lean instance waits while a smaller one is unfinished, so the work goes to the smallest instances
that may still hold a bug. All of this is only an order: no report relies on it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass

from accordant.model.system import Model
from accordant.modelcheck.enumeration import GREATEST, LEAST
from accordant.modelcheck.needs import Needs
from accordant.modelcheck.scope import Scope, voters_of, with_parameters, with_range

_LEAN_SHARE = 0.5

_FIRST_COST = 0.5
"""The work that a first turn is expected to take, mostly for compiling."""

_MORE = ((1, 2.0),)
_LONGER = ((1, 1.5), (2, 1.4))
"""How a lean instance grows in a sort: by so many elements, for so many times less of the work.

Ordered values are used up as an execution goes on, so they are what is lacking most often. If two
more of them can be finished, the instance between is passed over.
"""

_CHECKS = 2
"""After so many checks for induction that gave no answer, there are no more."""

_Point = tuple[int, ...]


@dataclass(slots=True)
class _Entry:
    """An instance. `open`: it may hold a bug that was not found. `possible`: it can have turns.

    `cost`: of a lean one, how many times less work it gets than a root.
    """

    point: _Point
    lean: bool
    cost: float = 1.0
    spent: float = 0.0
    turns: int = 0
    open: bool = True
    possible: bool = True
    running: bool = False


class Agenda:
    """The instances of one search, and the work that each has had.

    `roots`: the sizes from which lean instances grow; there are none without. `given`: sizes and
    parameters that must not change. Set `endless` to go on with lean instances when the planned
    ones are all finished.
    """

    def __init__(
        self,
        model: Model,
        planned: Iterable[Scope],
        roots: Iterable[Needs] = (),
        given: Mapping[str, int] = {},
    ) -> None:
        self.endless = False
        self._model, self._planned, self._given = model, iter(planned), given
        least = LEAST.by_name(model, given)
        self._names = tuple(least)
        self._greatest = tuple(GREATEST.by_name(model, given).values())
        voters = voters_of(model)
        self._voting = tuple(name in voters for name in least)
        ordered = {sort.name for sort in model.orders}
        self._steps = tuple(_LONGER if name in ordered else _MORE for name in least)
        self._entries: dict[Scope, _Entry] = {}
        self._spent = {False: 0.0, True: 0.0}
        self._reached: dict[_Point, float] = {}
        self._with_counterexample: list[_Point] = []
        self._checks = _CHECKS
        # The planned instances cover a single voter, with which little can go wrong.
        starts = [
            tuple(
                n if name in given else max(n, root.get(name, 1), min(most, 1 + (name in voters)))
                for (name, n), most in zip(least.items(), self._greatest, strict=True)
            )
            for root in roots
        ]
        self._waiting = [(1.0, point) for point in starts]

    def put_first(self, scopes: Iterable[Scope]) -> None:
        """Plan some instances before the others, unless they have had a turn."""
        first = {s: self._entries.get(s) or _Entry(self._point(s), False) for s in scopes}
        self._entries = first | self._entries

    def take(self, useful: Callable[[Scope], bool] = lambda scope: True) -> Scope | None:
        """Return the instance whose turn it is; None if there is none for now.

        One that is not `useful` gets only the first turn of a planned instance.
        """
        planned, lean = self._next_planned(useful), None
        unfinished = any(e.open and e.turns for e in self._entries.values() if not e.lean)
        if not unfinished:
            self._spent = {False: 0.0, True: 0.0}
        behind = unfinished and self._spent[True] < _LEAN_SHARE * sum(self._spent.values())
        if behind or (planned is None and (unfinished or self.endless)):
            lean = self._next_lean(useful)
        scope = lean or planned
        if scope is not None:
            self._entries[scope].running = True
        return scope

    def record(
        self, scope: Scope, work: float, finished: bool = False, possible: bool = True
    ) -> None:
        """End a turn. `finished`: no bug is left there. `possible`: another turn could find one."""
        entry = self._entries[scope]
        entry.running, entry.open, entry.possible = False, not finished, possible
        entry.turns += 1
        entry.spent += work
        self._spent[entry.lean] += work
        if finished and entry.point in self._reached:
            self._waiting += self._larger(entry.point)

    def postpone(self, scope: Scope, work: float) -> None:
        """Interrupt a turn; the instance is taken again when it is due."""
        entry = self._entries[scope]
        entry.running = False
        entry.spent += work
        self._spent[entry.lean] += work

    def turns(self, scope: Scope) -> int:
        """Return how many turns an instance has had."""
        return self._entries[scope].turns

    def may_be_inductive(self, scope: Scope) -> bool:
        """Whether it is worth asking if an instance has no counterexample to induction."""
        entry = self._entries[scope]
        known = any(_within(point, entry.point) for point in self._with_counterexample)
        return self._checks > 0 and not entry.turns and not known

    def record_induction(self, scope: Scope, inductive: bool | None) -> None:
        """Note the answer to that question."""
        self._checks -= inductive is None
        if inductive is False:
            self._with_counterexample.append(self._entries[scope].point)

    def _next_planned(self, useful: Callable[[Scope], bool]) -> Scope | None:
        for scope, entry in self._entries.items():
            if not (entry.lean or entry.turns or entry.running):
                return scope
        for scope in self._planned:
            entry = self._entries.setdefault(scope, _Entry(self._point(scope), False))
            entry.lean = False
            if not (entry.turns or entry.running):
                return scope
        ready = self._ready(False, useful)

        def cost(scope: Scope) -> float:
            own = ready[scope]
            return own.spent * sum(_within(other.point, own.point) for other in ready.values())

        return min(ready, key=cost, default=None)

    def _next_lean(self, useful: Callable[[Scope], bool]) -> Scope | None:
        self._grow()
        unfinished = [e.point for s, e in self._entries.items() if e.open and e.turns and useful(s)]
        costs = {
            scope: (entry.spent + _FIRST_COST) * entry.cost
            for scope, entry in self._ready(True, useful).items()
            if not any(point != entry.point and _within(point, entry.point) for point in unfinished)
        }
        return min(costs, key=costs.__getitem__, default=None)

    def _ready(self, lean: bool, useful: Callable[[Scope], bool]) -> dict[Scope, _Entry]:
        return {
            scope: e
            for scope, e in self._entries.items()
            if e.lean == lean and e.open and e.possible and not e.running and useful(scope)
        }

    def _grow(self) -> None:
        """Enter the lean instances that are due, and pass those inside a finished instance."""
        finished = [(s.parameters, e.point) for s, e in self._entries.items() if not e.open]

        def is_covered(scope: Scope, point: _Point) -> bool:
            return any(
                parameters == scope.parameters
                and _within(point, other)
                and all(a == b for a, b, v in zip(point, other, self._voting, strict=True) if v)
                for parameters, other in finished
            )

        for scope, entry in self._entries.items():
            if entry.lean and entry.open and not entry.running and is_covered(scope, entry.point):
                entry.open = False
                self._waiting += self._larger(entry.point)
        planned = {(s.parameters, e.point) for s, e in self._entries.items()}
        while self._waiting:
            self._waiting.sort(reverse=True)
            cost, point = self._waiting.pop()
            if point in self._reached:
                continue
            self._reached[point] = cost
            scopes = [scope for scope in self._scopes(point) if not is_covered(scope, point)]
            for scope in scopes:
                if (scope.parameters, point) not in planned:
                    self._entries[scope] = _Entry(point, True, cost)
            if not scopes:
                self._waiting += self._larger(point)

    def _scopes(self, point: _Point) -> Iterator[Scope]:
        sizes = tuple(zip(self._names, point, strict=True))
        return with_parameters(self._model, sizes, given=self._given)

    def _larger(self, point: _Point) -> Iterator[tuple[float, _Point]]:
        for i, (size, most) in enumerate(zip(point, self._greatest, strict=True)):
            for more, factor in self._steps[i]:
                if size + more <= most:
                    yield self._reached[point] * factor, (*point[:i], size + more, *point[i + 1 :])

    def _point(self, scope: Scope) -> _Point:
        sizes = dict(with_range(self._model, scope).sizes)
        return tuple(
            sizes.get(n, most) for n, most in zip(self._names, self._greatest, strict=True)
        )


def _within(small: _Point, large: _Point) -> bool:
    return all(a <= b for a, b in zip(small, large, strict=True))
