"""Visiting the states of instances level by level, for the question whether something can happen.

All claims are looked at together, so the second question about a model costs little. An instance
whose levels grow too wide is not seen whole: of a wide level only some states go on, those that
differ most. Most of what goes wrong is found among them, deep down where a whole visit never comes.
So all instances are looked at narrowly first, then again with ever wider levels; one that was never
too wide is done (Weixiong Zhang, Complete Anytime Beam Search, 1998).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime
from accordant.finite.structure import Structure
from accordant.model.system import Model
from accordant.modelcheck.explicit.breadth_first import EvaluatedVisit, NativeVisit, Visit
from accordant.modelcheck.explicit.exhaustive import begin, shortest_bound
from accordant.modelcheck.scope import Scope, with_range
from accordant.native.build import NoCompiler, TooLarge
from accordant.native.engine import Limits, Stop
from accordant.verdict import Explored, Reachable

_TURNS = ((1 << 15, 2.0), (1 << 17, 8.0), (1 << 19, 32.0), (1 << 21, 128.0), (0, float("inf")))
"""How many states of a level go on in each turn, 0 for all, and for how many seconds."""

_LIMITS = Limits(memory=2 << 30)

_FEW = 30
"""States that are not worth compiling an instance for."""


@dataclass(slots=True)
class _Instance:
    """An instance that was not seen whole.

    `begun`: its initial states. `visits`: of the first of them, one after the other.
    """

    scope: Scope
    turn: int = 0
    seconds: float = 0.0
    begun: Sequence[Structure] = ()
    visits: list[Visit] = field(default_factory=list)
    missing: str | None = None

    def close(self) -> None:
        """Give back what the visits use."""
        for visit in self.visits:
            visit.close()
        self.visits, self.seconds = [], 0.0


class Sweep:
    """The visits of the instances of one model, which all questions share.

    `whole`: those that were seen whole, and lack nothing.
    """

    def __init__(self, model: Model, scopes: Sequence[Scope]) -> None:
        self.model = model
        self.whole: list[Explored] = []
        self._known_scopes = set(scopes)
        self._open = deque(_Instance(scope) for scope in scopes)
        self._broken: dict[str, Reachable] = {}
        self._scopes: dict[str, tuple[Scope, Sequence[Structure]]] = {}

    def begin_with(self, scopes: Iterable[Scope]) -> None:
        """Visit some instances before the others, unless they were visited already."""
        waiting = {instance.scope: instance for instance in self._open}
        first = []
        for scope in dict.fromkeys(scopes):
            if scope in waiting:
                first.append(waiting.pop(scope))
            elif scope not in self._known_scopes:
                self._known_scopes.add(scope)
                first.append(_Instance(scope))
        self._open = deque((*first, *waiting.values()))

    def violation(self, name: str | None, seconds: float) -> Reachable | None:
        """Return an execution of an instance that breaks a claim, any if None.

        It has as few steps as any of the instance, but for one without a bound: levels before it
        were too wide to be seen whole.
        """
        deadline = Deadline(seconds)
        while (known := self._known(name)) is None and self._open and deadline.remaining > 0:
            instance = self._open.popleft()
            try:
                ended = self._visit(instance, name, deadline)
            except TooLarge:
                continue
            except OutOfTime:  # in the search for its constants: the others come first from now on
                ended = True
            except NoCompiler:
                self._open.clear()
                break
            if not ended:  # the next question goes on here
                self._open.appendleft(instance)
            elif instance.turn < len(_TURNS):
                self._open.append(instance)
        return known or self._known(name)

    def shortest(self, found: Reachable, seconds: float) -> tuple[Scope, Reachable]:
        """Return the instance of an execution found here, and a shortest one if possible."""
        (scope, begun), start = self._scopes[found.name], found.trace.states[0]
        if found.bound or seconds <= 0:
            return scope, found
        deadline = Deadline(seconds)
        visit = NativeVisit(self.model, start, limits=_LIMITS)
        visit.deadline = deadline
        visit.pass_by(())
        while deadline.remaining > 0:
            stop, broken = visit.run(deadline.remaining)
            trace = dict(broken).get(found.name)
            if trace is not None:
                bound = shortest_bound(self.model, scope, begun)
                found = Reachable(
                    found.name, structs.replace(trace, parameters=scope.parameters), bound
                )
            if trace is not None or stop is not Stop.BROKEN:
                break
            visit.pass_by([claim for claim, _ in broken])
        visit.close()
        return scope, found

    def _known(self, name: str | None) -> Reachable | None:
        if name is None:
            return next(iter(self._broken.values()), None)
        return self._broken.get(name)

    def _visit(self, instance: _Instance, name: str | None, deadline: Deadline) -> bool:
        """Let an instance have its turn; return whether that has come to its end.

        Once `name` is broken it pauses: nobody may ask for another claim.
        """
        width, most = _TURNS[instance.turn]
        if not instance.begun:
            instance.begun, instance.missing = begin(self.model, instance.scope, deadline=deadline)
        share = min(most - instance.seconds, deadline.remaining)
        before, ends = deadline.remaining, []
        for number, start in enumerate(instance.begun):
            if number == len(instance.visits):
                instance.visits.append(self._ready(EvaluatedVisit(self.model, start, most=_FEW)))
            seconds = share / len(instance.begun)
            instance.visits[number].deadline = deadline
            end = self._go_on(instance, number, name, seconds)
            if end is Stop.LIMIT and isinstance(instance.visits[number], EvaluatedVisit):
                limits = replace(_LIMITS, width=width)
                instance.visits[number] = self._ready(NativeVisit(self.model, start, limits=limits))
                instance.visits[number].deadline = deadline
                end = self._go_on(instance, number, name, seconds)
            ends.append(end)
            if self._known(name) is not None:
                instance.seconds += before - deadline.remaining
                return False
        visits = instance.visits
        instance.seconds += share
        if Stop.TIME in ends and instance.seconds < most:
            return False
        whole = set(ends) == {Stop.DONE} and not any(v.progress.dropped for v in visits)
        if whole and instance.missing is None and not any(v.progress.limited for v in visits):
            states = sum(visit.progress.all_states for visit in visits)
            sizes = with_range(self.model, instance.scope).describe(self.model)
            self.whole.append(Explored(sizes, states))
        wider = Stop.TIME in ends or any(visit.progress.narrowed for visit in visits)
        full = not {Stop.MEMORY, Stop.DISK, Stop.LIMIT}.isdisjoint(ends)
        instance.turn = instance.turn + 1 if wider and not full else len(_TURNS)
        instance.close()
        return True

    def _ready(self, visit: Visit) -> Visit:
        """Return a visit that passes by what is known to be broken."""
        visit.pass_by(tuple(self._broken))
        return visit

    def _go_on(self, instance: _Instance, number: int, name: str | None, seconds: float) -> Stop:
        """Go on with one visit, past what is broken but not asked for; return why it ended."""
        deadline, visit, scope = Deadline(seconds), instance.visits[number], instance.scope
        while True:
            stop, broken = visit.run(deadline.remaining)
            for claim, trace in broken:
                narrowed = visit.progress.narrowed
                bound = "" if narrowed else shortest_bound(self.model, scope, instance.begun)
                found = Reachable(claim, structs.replace(trace, parameters=scope.parameters), bound)
                if claim not in self._broken:
                    self._broken[claim], self._scopes[claim] = found, (scope, instance.begun)
            if stop is not Stop.BROKEN:
                return stop
            visit.pass_by([claim for claim, _ in broken])
            if deadline.remaining <= 0 or self._known(name) is not None:
                return Stop.TIME


def sweep_scopes(model: Model, scopes: Sequence[Scope]) -> Iterator[Scope]:
    """Yield the instances of a search, and some whose counters end soon.

    What goes wrong with many ballots or terms mostly does so in a short log.
    """
    found = dict.fromkeys(scopes)
    counters = [sort.name for sort in model.counters]
    ordered = [sort.name for sort in model.orders if sort not in model.counters]
    for scope in scopes if counters and ordered else ():
        resized = scope
        for name in (*counters, *ordered):
            resized = resized.resized(name, 2 if name in counters else 4)
        found.setdefault(resized)
    yield from found
