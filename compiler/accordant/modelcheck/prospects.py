"""What the search of an instance is likely to show, and what it is likely to cost.

A bug needs a least size of each sort, and shows in every instance that has these sizes. They are
taken to be independent, with a geometric distribution for each kind of sort. So the chance of an
instance is the measure of a box, less the boxes of the instances that were searched. Voters are an
exception: another number of them has other quorums, so each number has bugs of its own.

The numbers only order a search. No report relies on them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import permutations
from math import prod
from operator import le
from statistics import geometric_mean
from typing import Final, NamedTuple, TypeAlias

from accordant.model.sorts import ListSort, OpaqueSort, RoleSort
from accordant.model.system import Model
from accordant.modelcheck.scope import drawn_sorts, voters_of

Point: TypeAlias = tuple[int, ...]
"""The sizes of an instance, in the order of the sorts of its `Prospects`."""

LEAST_COST: Final = 0.5
"""The work that an attempt is expected to take at least, mostly for compiling."""


class _Kind(NamedTuple):
    """What is expected of a kind of sort before any search.

    `beyond`: the share of bugs that need more than its least size. `tail`: the share of those that
    each further element leaves. `growth`: the factor by which an element raises the cost. `steps`:
    by how many elements an instance grows at a time.
    """

    beyond: float
    tail: float
    growth: float
    steps: tuple[int, ...] = (1,)


_NODES: Final = _Kind(0.8, 0.4, 2.0)
"""Most bugs need two nodes of some role, so the roles share this `beyond`."""
_OPAQUE: Final = _Kind(0.45, 0.1, 1.5)
_ORDERED: Final = _Kind(0.8, 0.45, 1.25, (1, 2))
"""An execution uses up ordered values, so these are lacking most often."""
_LENGTH: Final = _Kind(0.6, 0.35, 1.5)
_CAPACITY: Final = _Kind(0.2, 0.3, 1.5)
"""A full link only delays a sender, so few bugs need more room."""
_DELAYED_CALLS: Final = _Kind(0.03, 0.1, 1.5)
_OTHER: Final = _Kind(0.4, 0.5, 1.5)

_VOTERS: Final = (0.05, 0.45, 0.38, 0.09, 0.02, 0.01)
"""The shares of bugs for one voter, two, and so on. The last is also that of greater numbers."""


def within(small: Point, large: Point) -> bool:
    """Whether no size of an instance is greater than that of another."""
    return all(map(le, small, large))


class Prospects:
    """The estimates for the instances of a model, whose sorts have at least the sizes `least`."""

    def __init__(self, model: Model, least: Mapping[str, int]) -> None:
        self._least = tuple(least.values())
        self._kinds = tuple(_kind(model, name) for name in least)
        voters = voters_of(model)
        self._voters = [i for i, name in enumerate(least) if name in voters]
        self._growth = [kind.growth for kind in self._kinds]
        self._costs: dict[Point, float] = {}
        self._known: dict[tuple[Point, tuple[Point, ...]], float] = {}

    def steps(self, sort: int) -> Sequence[int]:
        """Return by how many elements an instance may grow in the sort of a number."""
        return self._kinds[sort].steps

    def covers(self, large: Point, small: Point) -> bool:
        """Whether an instance has all bugs of another."""
        return self._has_same_voters(large, small) and within(small, large)

    def chance(self, point: Point, others: Iterable[Point] = ()) -> float:
        """Return the share of bugs that an instance has, and none of some others."""
        alike = (other for other in others if self._has_same_voters(point, other))
        common = {tuple(map(min, point, other)) for other in alike}
        if point in common:
            return 0.0
        largest: list[Point] = []
        for one in sorted(common, reverse=True):  # a box comes after those that contain it
            if not any(within(one, other) for other in largest):
                largest.append(one)
        key = (point, tuple(largest))
        if key not in self._known:
            shared = sum(self.chance(one, largest[:n]) for n, one in enumerate(largest))
            self._known[key] = self._share(point) - shared
        return self._known[key]

    def cost(self, point: Point) -> float:
        """Return the work of a first attempt, as the nearest smaller instance suggests it."""
        smaller = [other for other in self._costs if within(other, point)]
        if not smaller:
            return LEAST_COST
        nearest = max(smaller, key=lambda other: (sum(other), self._costs[other]))
        factors = zip(self._growth, point, nearest, strict=True)
        return self._costs[nearest] * prod(growth ** (a - b) for growth, a, b in factors)

    def learn(self, point: Point, work: float) -> None:
        """Note the work of a first attempt. Instances that differ in one sort show its growth."""
        self._costs[point] = max(LEAST_COST, work)
        factors = [[kind.growth] for kind in self._kinds]
        for small, large in permutations(self._costs, 2):
            differing = [i for i, size in enumerate(small) if size != large[i]]
            if len(differing) == 1 and within(small, large):
                (i,) = differing
                ratio = max(1.0, self._costs[large] / self._costs[small])
                factors[i].append(ratio ** (1 / (large[i] - small[i])))
        self._growth = [geometric_mean(own) for own in factors]

    def _has_same_voters(self, one: Point, other: Point) -> bool:
        return all(one[i] == other[i] for i in self._voters)

    def _share(self, point: Point) -> float:
        """Return the share of bugs that an instance has."""
        share = 1.0
        for i, (size, least, kind) in enumerate(zip(point, self._least, self._kinds, strict=True)):
            if i in self._voters:
                share *= _VOTERS[min(size, len(_VOTERS)) - 1]
            else:
                share *= 1 - kind.beyond * kind.tail ** max(0, size - least)
        return share


def _kind(model: Model, name: str) -> _Kind:
    """Return the kind of a size in a scope. Some of these, such as ticks, are no sorts."""
    declaration = next((one for one in model.sorts if one.sort.name == name), None)
    if declaration is None:
        return _OTHER
    if declaration.sort == model.positions:
        return _CAPACITY
    if declaration.sort == model.call_sort:
        return _DELAYED_CALLS
    if declaration.sort in model.orders or declaration.sort in drawn_sorts(model):
        return _ORDERED
    if isinstance(declaration, RoleSort):
        roles = sum(one.sort not in model.singles for one in model.sorts_of(RoleSort))
        return _NODES._replace(beyond=_NODES.beyond / max(1, roles))
    if isinstance(declaration, OpaqueSort):
        return _OPAQUE
    return _LENGTH if isinstance(declaration, ListSort) else _OTHER
