"""One search: short random walks from an archive of novel states (Ecoffet and others, 2021).

The archive has one point for each value of each view: the one that was reached with the fewest
events and ordered values. The first variables of a view are those of its *partition*. Their values
divide the archive into *groups*. A walk begins in the group that walks have seen least, however
many points it has. So a rare combination of logs gets more than a common one, and the view's other
variables supply the states on the way from one group to the next.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Container, Iterable, Sequence
from dataclasses import dataclass, field
from heapq import heappush, heapreplace
from itertools import count
from random import Random
from typing import Final

from accordant.deadline import spend
from accordant.model.term import Symbol
from accordant.modelcheck.novelty.moves import Kind
from accordant.modelcheck.novelty.sparse import delayed_calls
from accordant.modelcheck.novelty.stepper import Point, Stepper
from accordant.modelcheck.novelty.views import STEP, Abstraction, Column, partitions
from accordant.modelcheck.novelty.walks import Walker

MAX_DEPTH: Final = 250
"""The most steps of an execution."""

_LENGTHS, _LONGER = (2, 4, 8), 4
"""The steps without novelty that end a walk, and how many times as many it has at most. Those of a
call count a quarter."""

_FREE_LENGTH: Final = 30
"""The same in a search without limits. Many shallow bugs need no return to the archive."""

_OF_CALLS: Final = Kind.CALL, Kind.DELAY, Kind.UNKNOWN, Kind.START

_BASES: Final = (1.0, 1.0, 1.15)
"""The factors by which a further event makes a point less likely to be chosen."""

_VISIT: Final = 0.3
"""How much it counts that a walk enters a group, in relation to beginning there."""

_TOURNAMENT: Final = 4
"""The candidates for a point in a group."""

_DELAYING: Final = 0.2
"""The share of the searches that delay calls. Their partitions show the delayed calls, since the
shortest way to a state has none, and such a call often does harm only much later."""

_VIEW: Final = 2.5e-6
"""The work of looking up the value of a view."""


@dataclass(slots=True)
class _Entry:
    """A point with its columns. `starts`: how many walks have begun there."""

    point: Point
    columns: list[Column]
    cost: int
    starts: int = 0


@dataclass(slots=True)
class _Group:
    best: _Entry
    visits: float = 1.0
    keys: list[int] = field(default_factory=list)


@dataclass(slots=True)
class _Partition:
    """The numbers of its `columns` and of those of its `views`. `queue`: a heap of the groups."""

    columns: list[int]
    views: list[list[int]]
    entries: dict[int, _Entry] = field(default_factory=dict)
    groups: dict[int, _Group] = field(default_factory=dict)
    queue: list[tuple[float, int, _Group]] = field(default_factory=list)


class Archive:
    """A search with random views. `steps`: so far. `depth`: of the deepest novel point.

    `stale`: the walks, and the steps other than those of calls, since the last novel point.
    """

    def __init__(
        self,
        stepper: Stepper,
        points: Sequence[Point],
        claims: Collection[str],
        rng: Random,
        is_free: bool,
        line: Symbol | None = None,
        given: Container[Point] = (),
    ) -> None:
        """`points`: to begin with; limits count from the first. `line`: that of a scenario.

        `is_free`: whether walks are long, and leave out no kind of step. `given`: the points that
        are kept even beyond the limits, such as the late ones of a scenario with a crash.
        """
        self._stepper, self._rng, start = stepper, rng, points[0].state
        self.steps = self.depth = self.stale = 0
        late = delayed_calls(stepper.model) if rng.random() < _DELAYING else []
        late = rng.sample(late, min(len(late), 2))
        self._walker = Walker(stepper, points[0], rng, late, is_free)
        self._abstraction = Abstraction(stepper, start, rng)
        self._length, self._base = (
            _FREE_LENGTH if is_free else rng.choice(_LENGTHS),
            rng.choice(_BASES),
        )
        # With one task at a time, a whole request counts like one step.
        self._is_serial = self._walker.limits.tasks == 1
        awaits = [*stepper.awaits] if not self._is_serial and rng.random() < 0.8 else []
        self._symbols: dict[Symbol, int] = {}
        self._partitions = [
            _Partition(self._numbers(coarse), [self._numbers((*view, *awaits)) for view in views])
            for coarse, views in partitions(stepper, claims, rng, [*filter(None, [line]), *late])
        ]
        self._clocked = [symbol for symbol in self._symbols if symbol in self._abstraction.clocked]
        self._order = count()
        for point in (one for one in points if one in given or self._walker.limits.allow(one)):
            self._offer(point, [self._abstraction.column(s, point) for s in self._symbols], None)

    def sample(self, number: int) -> list[Point]:
        """Return up to so many points for the next search, first the best one of each group."""
        groups = [group for partition in self._partitions for group in partition.groups.values()]
        best = [group.best for group in self._rng.sample(groups, min(len(groups), number))]
        others = [entry for partition in self._partitions for entry in partition.entries.values()]
        best += self._rng.sample(others, min(len(others), number - len(best)))
        return [*dict.fromkeys(entry.point for entry in best)]

    def walk(self, note: Callable[[Point], None]) -> Point | None:
        """Take one walk, and `note` its points. Return the one that violates a claim, if any."""
        entry, stepper, found = self._chosen(), self._stepper, None
        columns, last, changed = entry.columns, entry.point, set[int]()
        left, total = float(self._length), float(_LONGER * self._length)
        for point in self._walker.walk(entry.point):
            self.steps += 1
            if point.broken is not None:
                found = point
                break
            note(point)
            is_later = point.move is stepper.tick or point.before is not last
            columns, last = self._columns(point, columns, changed, is_later), point
            is_call = point.move is not None and point.move.kind in _OF_CALLS
            self.stale += not is_call
            weight = (0 if self._is_serial else 0.25) if is_call else 1
            left, total = left - weight, total - weight
            if self._is_serial and point.tasks and left > -3 and point.depth < MAX_DEPTH:
                continue
            if changed and self._offer(point, columns, changed):
                left, self.stale = self._length, 0
                self.depth = max(self.depth, point.depth)
            changed.clear()
            if left <= 0 or total <= 0 or point.depth >= MAX_DEPTH:
                break
        self.stale += 1
        spend(stepper.work + 10 * _VIEW)
        stepper.work = 0.0
        return found

    def _columns(
        self, point: Point, before: list[Column], changed: set[int], is_later: bool
    ) -> list[Column]:
        """Return the columns after a step, and add the numbers of those that have changed."""
        columns = before
        for symbol in (STEP, *point.changes, *(self._clocked if is_later else ())):
            number = self._symbols.get(symbol)
            if (
                number is not None
                and (new := self._abstraction.column(symbol, point)) != before[number]
            ):
                columns = [*columns] if columns is before else columns
                columns[number] = new
                changed.add(number)
        return columns

    def _numbers(self, symbols: Iterable[Symbol]) -> list[int]:
        return [self._symbols.setdefault(symbol, len(self._symbols)) for symbol in symbols]

    def _offer(self, point: Point, columns: list[Column], changed: set[int] | None) -> bool:
        """Keep a point for the views in which it is new or better; return whether it is new."""
        is_novel, entry = False, None
        cost = point.events + (sum(point.used.values()) if point.used else 0)
        for partition in self._partitions:
            name = None
            if changed and not changed.isdisjoint(partition.columns):
                name = self._key(partition.columns, columns)
                if (group := partition.groups.get(name)) is not None:
                    group.visits += _VISIT
            for view in partition.views:
                if changed is not None and changed.isdisjoint(view):
                    continue
                old = partition.entries.get(key := self._key(view, columns))
                if old is not None and (old.cost, old.point.depth) <= (cost, point.depth):
                    continue
                partition.entries[key] = entry = entry or _Entry(point, columns, cost)
                name = self._key(partition.columns, columns) if name is None else name
                if (group := partition.groups.get(name)) is None:
                    group = partition.groups[name] = _Group(entry)
                    heappush(partition.queue, (self._score(group), next(self._order), group))
                elif cost < group.best.cost:
                    group.best = entry
                if old is None or not group.keys:
                    is_novel = True
                    group.keys.append(key)
        return is_novel

    def _key(self, view: Sequence[int], columns: Sequence[Column]) -> int:
        """Return the value of some columns, whatever the names of nodes and keys are."""
        self._stepper.work += _VIEW
        rows = zip(self._abstraction.sorts, *[columns[n] for n in view], strict=True)
        return hash((*view, *sorted(rows)))

    def _score(self, group: _Group) -> float:
        return group.visits * self._base**group.best.cost

    def _chosen(self) -> _Entry:
        """Return where a walk begins: in a group that few have seen, and that few events reach."""
        partition = self._rng.choice(self._partitions)
        queue = partition.queue
        while (score := self._score(group := queue[0][2])) > queue[0][0]:
            heapreplace(queue, (score, next(self._order), group))
        entries = [partition.entries[key] for key in self._rng.choices(group.keys, k=_TOURNAMENT)]
        entry = min(entries, key=lambda one: (one.starts + 1) * self._base**one.cost)
        group.visits += 1
        entry.starts += 1
        return entry
