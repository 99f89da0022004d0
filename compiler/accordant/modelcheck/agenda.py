"""The scheduling policy for a search of many instances: which ones exist, and which is next.

The search of each instance is a share of `turns.interleave`. In the *planned* instances the sorts
of one kind grow together. Each gets a first attempt in order, and then the unfinished ones get
further attempts. That is enough while they finish. But a bug mostly needs many values of only one
or two sorts, and the others multiply the states.

So while a planned instance is unfinished, half of the work goes to *extra* ones. These start at the
sizes that the claims and the failing steps need, and grow in one sort at a time. The next one is
that with the best chance of a bug for its cost, as `prospects` estimates them from the attempts so
far. All of this is only an order: no report relies on it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import chain
from typing import Generic, TypeVar

from accordant.finite.links import burst
from accordant.model.system import Model
from accordant.modelcheck.enumeration import GREATEST, LEAST
from accordant.modelcheck.needs import Needs
from accordant.modelcheck.prospects import LEAST_COST, Point, Prospects, within
from accordant.modelcheck.scope import Scope, voters_of, with_parameters, with_range
from accordant.turns import Share, Turns

_AGAIN = 3.0
"""A further attempt is expected to cost so many times the work that an instance has had."""

_CHECKS = 2
"""After so many checks for induction that gave no answer, there are no more."""

_Result = TypeVar("_Result")


@dataclass(eq=False, slots=True, kw_only=True)
class Entry(Share[_Result]):
    """The search of an instance, whose sizes are `point`.

    `attempts`: how many have ended. `finished`: no bug is left to find there. `busy`: an attempt
    waits for its result from another process.
    """

    scope: Scope
    point: Point
    extra: bool
    attempts: int = 0
    finished: bool = False
    busy: bool = False


class Agenda(Generic[_Result]):
    """The `entries` of one search. `search` makes the turns of an instance.

    `roots`: the sizes from which extra instances grow; there are none without. `given`: sizes and
    parameters that must not change. Set `endless` to continue with extra instances when the planned
    ones are all finished.
    """

    def __init__(
        self,
        model: Model,
        search: Callable[[Scope], Turns[_Result]],
        planned: Iterable[Scope],
        roots: Iterable[Needs] = (),
        given: Mapping[str, int] = {},
    ) -> None:
        self.entries: dict[Scope, Entry[_Result]] = {}
        self.endless = False
        self._model, self._search, self._given = model, search, given
        self._planned: Iterator[Scope] = iter(planned)
        least = LEAST.by_name(model, given)
        if model.positions is not None and model.positions.name not in given:
            least[model.positions.name] = max(1, burst(model))  # else some step never happens
        self._names = tuple(least)
        self._greatest = tuple(GREATEST.by_name(model, given).values())
        self._prospects = Prospects(model, least)
        self._even = 0.0  # the `_lead` at which both kinds of instances have had their half
        self._reached: set[Point] = set()
        self._learned: set[Scope] = set()
        self._with_counterexample: list[Point] = []
        self._checks = _CHECKS
        self._least = least
        self._roots: list[Point] = []
        self._waiting: list[Point] = []
        self.extend((), roots)

    def extend(self, planned: Iterable[Scope], roots: Iterable[Needs]) -> None:
        """Add planned instances after the others, and further roots."""
        self._planned = chain(self._planned, planned)
        voters = voters_of(self._model)
        for root in roots:
            # The planned instances cover a single voter, with which little can go wrong.
            point = tuple(
                n
                if name in self._given
                else max(n, root.get(name, 1), min(most, 2 if name in voters else 1))
                for (name, n), most in zip(self._least.items(), self._greatest, strict=True)
            )
            if point not in self._roots:
                self._roots.append(point)
                self._waiting.append(point)

    def put_first(self, scopes: Iterable[Scope]) -> list[Entry[_Result]]:
        """Plan and return some instances. They come first, unless they have had an attempt."""
        first = {scope: self._entry(scope) for scope in scopes}
        self.entries = first | self.entries
        return [*first.values()]

    def choose(self, useful: Callable[[Scope], bool] = lambda scope: True) -> Entry[_Result] | None:
        """Return the instance of the next attempt; None if there is none for now.

        One that is not `useful` gets only the first attempt of a planned instance.
        """
        self._learn()
        planned = self._next_planned(useful)
        unfinished = any(e.attempts and not (e.finished or e.extra) for e in self.entries.values())
        if not unfinished:
            self._even = self._lead
        if self._lead > self._even or (planned is None and (unfinished or self.endless)):
            return self._next_extra(useful) or planned
        return planned

    def end_attempt(self, entry: Entry[_Result], finished: bool) -> None:
        """Note the result of an attempt."""
        entry.attempts, entry.finished, entry.busy = entry.attempts + 1, finished, False
        if entry.point in self._reached:
            self._waiting += self._larger(entry.point)

    def may_be_inductive(self, entry: Entry[_Result]) -> bool:
        """Whether it is worth asking if an instance has no counterexample to induction."""
        known = any(within(point, entry.point) for point in self._with_counterexample)
        return self._checks > 0 and not entry.attempts and not known

    def record_induction(self, entry: Entry[_Result], inductive: bool | None) -> None:
        """Note the answer to that question."""
        self._checks -= inductive is None
        if inductive is False:
            self._with_counterexample.append(entry.point)

    @property
    def _lead(self) -> float:
        """How much more work the planned instances have had than the extra ones."""
        return sum(-e.work if e.extra else e.work for e in self.entries.values())

    def _entry(self, scope: Scope, point: Point | None = None) -> Entry[_Result]:
        """Return the entry of an instance. A new one is planned, unless it has a `point`."""
        if scope not in self.entries:
            self.entries[scope] = Entry(
                self._search(scope),
                scope=scope,
                point=self._point(scope) if point is None else point,
                extra=point is not None,
            )
        return self.entries[scope]

    def _next_planned(self, useful: Callable[[Scope], bool]) -> Entry[_Result] | None:
        for entry in self.entries.values():
            if not (entry.extra or entry.attempts or entry.busy):
                return entry
        for entry in map(self._entry, self._planned):
            self._even += 2 * entry.work * entry.extra  # its work so far counts as before
            entry.extra = False
            if not (entry.attempts or entry.busy):
                return entry
        ready = [entry for entry in self._ready(useful) if not entry.extra]

        def cost(entry: Entry[_Result]) -> float:
            return entry.work * sum(within(other.point, entry.point) for other in ready)

        return min(ready, key=cost, default=None)

    def _next_extra(self, useful: Callable[[Scope], bool]) -> Entry[_Result] | None:
        self._grow()
        tried = [e for e in self.entries.values() if e.attempts and (e.finished or useful(e.scope))]

        def promise(entry: Entry[_Result]) -> float:
            alike = (other for other in tried if other.scope.parameters == entry.scope.parameters)
            rivals = (other.point for other in alike if _shows_sooner(other, entry))
            chance = self._prospects.chance(entry.point, rivals)
            # Each root stands for claims or failing steps, which a smaller instance cannot show.
            chance *= sum(within(root, entry.point) for root in self._roots)
            if entry.attempts:
                return chance / (_AGAIN * max(LEAST_COST, entry.work))
            return chance / self._prospects.cost(entry.point)

        return max((e for e in self._ready(useful) if e.extra), key=promise, default=None)

    def _ready(self, useful: Callable[[Scope], bool]) -> Iterator[Entry[_Result]]:
        entries = self.entries.values()
        return (e for e in entries if not (e.finished or e.ended or e.busy) and useful(e.scope))

    def _grow(self) -> None:
        """Enter the extra instances that are due, and skip those inside a finished instance."""
        finished = [(s.parameters, e.point) for s, e in self.entries.items() if e.finished]

        def is_covered(scope: Scope, point: Point) -> bool:
            return any(
                parameters == scope.parameters and self._prospects.covers(other, point)
                for parameters, other in finished
            )

        for scope, e in self.entries.items():
            if e.extra and not (e.finished or e.busy) and is_covered(scope, e.point):
                e.finished = True
                self._waiting += self._larger(e.point)
        known = {(s.parameters, e.point) for s, e in self.entries.items()}
        tried = {entry.point for entry in self.entries.values() if entry.attempts}
        while self._waiting:
            point = self._waiting.pop(0)
            if point in self._reached:
                continue
            self._reached.add(point)
            scopes = [scope for scope in self._scopes(point) if not is_covered(scope, point)]
            for scope in scopes:
                if (scope.parameters, point) not in known:
                    self._entry(scope, point)
            if not scopes or point in tried:
                self._waiting += self._larger(point)

    def _learn(self) -> None:
        """Note the cost of the first attempts that have ended. It is known only after the turn."""
        for scope, entry in self.entries.items():
            if entry.attempts and scope not in self._learned:
                self._learned.add(scope)
                self._prospects.learn(entry.point, entry.work)

    def _scopes(self, point: Point) -> Iterator[Scope]:
        sizes = tuple(zip(self._names, point, strict=True))
        return with_parameters(self._model, sizes, given=self._given)

    def _larger(self, point: Point) -> Iterator[Point]:
        for i, (size, most) in enumerate(zip(point, self._greatest, strict=True)):
            for more in self._prospects.steps(i):
                if size + more <= most:
                    yield (*point[:i], size + more, *point[i + 1 :])

    def _point(self, scope: Scope) -> Point:
        sizes = dict(with_range(self._model, scope).sizes)
        return tuple(
            sizes.get(n, most) for n, most in zip(self._names, self._greatest, strict=True)
        )


def _shows_sooner(tried: Entry[_Result], entry: Entry[_Result]) -> bool:
    """Whether the bugs that two instances share are no reason for an attempt at the second.

    Such a bug is found sooner in a smaller instance, and has escaped the first attempt at another.
    """
    if tried.finished:
        return True
    if within(entry.point, tried.point):
        return False
    return not entry.attempts or within(tried.point, entry.point)
