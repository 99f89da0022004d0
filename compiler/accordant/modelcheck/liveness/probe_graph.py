"""Looks for a fair cycle at the end of an execution, in an instance too large for its whole graph.

The instance's own steps imitate the execution. Their states are put into an empty state graph,
which grows by fair steps from the last of them. The survey's own search for a fair cycle decides.
For a `possible`, the steps that may lead to its formula take the place of the fair ones.

That is sound for the same reason as the search of an incomplete instance: the graph has only real
edges, and each state has all its labels. A poor imitation costs only time.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace as changed
from functools import cache
from random import Random
from time import thread_time
from typing import Final, NamedTuple

from msgspec.structs import replace

from accordant.deadline import OutOfTime, allowance, spend
from accordant.finite.domains import Row, Structure
from accordant.model.system import Action, Eventuality, Recovered, Started
from accordant.model.term import BOOL, Symbol
from accordant.modelcheck.bugs import TAIL, Candidate, Point
from accordant.modelcheck.executions import shrunk
from accordant.modelcheck.liveness.fairness import Labelled
from accordant.modelcheck.liveness.stable import SUFFIX
from accordant.modelcheck.liveness.survey import Survey
from accordant.modelcheck.sizes import Scope
from accordant.verdict import Reachable

_FURTHER: Final = 300
"""The states that a graph gets besides those of an execution."""

_TIES: Final = 12
"""So many imitations are continued while they are equally close."""

_ALL_BITS: Final = -1

_SHORTENING: Final = 3.0
"""The work of removing steps from a counterexample."""

_GRAPH, _STEP = 0.005, 1e-4
"""The work of beginning a graph, and that of finding successors or of packing a variable."""

_SLOW: Final = 0.1
"""Seconds for the successors of one state, a thousand times the usual. Comparisons of many times
can take that long in compiled code, where they do not count as work."""


class _Change(NamedTuple):
    """The numbers of some `actions`, of which one should flip these `bits` among those `seen`."""

    actions: tuple[int, ...]
    bits: int
    seen: int
    is_in_stem: bool


_Path = tuple[tuple[_Change, int], ...]
"""Changes that were made, each with the state after it."""


class ProbeGraph:
    """The graphs of one instance, from one initial state."""

    def __init__(self, survey: Survey, scope: Scope, start: Structure, rng: Random) -> None:
        """Raise `TooLarge`."""
        self._survey, self.scope, self.start, self._rng = survey, scope, start, rng
        self._instance = instance = survey.instance(scope, start)
        self._first = instance.layout.pack(instance.layout.start)
        self._actions = instance.asked.model.actions[: instance.asked.actions]
        self._fair = _fair_actions(instance.asked, survey.claim)
        self._successors = cache(self._successors_of)

    def compile(self, work: float) -> None:
        """Do that unless it is done. Raises `NoCompiler`, or `OutOfTime` above so much work."""
        self._instance.compile_for_paths(work)

    def counterexample(self, candidate: Candidate) -> Reachable | None:
        """Return one that is like a candidate. Raises `TooLarge` and `OutOfTime`."""
        instance, claim = self._instance, self._survey.claim
        is_stable = claim is not None and claim.stable
        path = self._followed([*self._changes(candidate, with_tail=not is_stable)])
        path = self._continued(path) if is_stable else path
        rows = [*instance.layout.rows(instance.asked.before)]
        if (row := self._stalling(path, rows)) is None:
            return None
        self._stalling(self._shortened(path, row), [row])
        instance.only_rows = [row]
        found = self._survey.check(instance, self.scope, claim is not None)
        if not isinstance(found, Reachable):
            return None
        sizes = self.scope.describe(self._survey.model)
        return replace(found, bound=f"from a deep state with {sizes}")

    # --- imitation ----------------------------------------------------------------------------

    def _changes(self, candidate: Candidate, with_tail: bool) -> Iterator[_Change]:
        """Yield what the steps do to the variables that this instance stores in the same way."""
        layout = self._instance.layout
        points = (*candidate.stem, *(candidate.tail if with_tail else ()))
        positions = layout.model.positions
        shared = {s for p in points for s in p.changes if positions not in s.arguments}
        shared.intersection_update(layout.cells)
        for number, point in enumerate(points):
            assert point.move is not None
            assert point.before is not None
            bits, seen = 0, layout.mask(shared)
            for symbol in shared.intersection(point.changes):
                try:
                    bits |= self._packed(symbol, point) ^ self._packed(symbol, point.before)
                except KeyError:  # a value is outside the instance
                    seen &= ~layout.mask([symbol])
            name = point.move.origin.name
            actions = tuple(n for n, action in enumerate(self._actions) if action.name == name)
            yield _Change(actions, bits & seen, seen, number < len(candidate.stem))

    def _packed(self, symbol: Symbol, point: Point) -> int:
        spend(_STEP)
        layout, state = self._instance.layout, point.state
        start = layout.start
        if symbol.result == BOOL:
            start = changed(start, relations={**start.relations, symbol: state.relations[symbol]})
        else:
            start = changed(start, functions={**start.functions, symbol: state.functions[symbol]})
        return layout.pack(start)

    def _successors_of(self, state: int, actions: tuple[int, ...]) -> list[int]:
        self._survey.deadline.check(_STEP)
        started = thread_time()
        found = self._instance.successors(state, actions)
        if thread_time() - started > _SLOW:
            raise OutOfTime
        return found

    def _followed(self, changes: Sequence[_Change]) -> _Path:
        """Return the execution that is closest to some changes. It leaves out impossible ones."""
        paths: dict[int, _Path] = {self._first: ()}
        for change in changes:
            steps = [
                (((state ^ after ^ change.bits) & change.seen).bit_count(), state, after)
                for state in paths
                for after in self._successors(state, change.actions)
                if not change.bits or (state ^ after) & change.bits
            ]
            least = min((distance for distance, _, _ in steps), default=0)
            closest = [step[1:] for step in steps if step[0] == least][:_TIES]
            longer = {after: (*paths[state], (change, after)) for state, after in closest}
            paths = longer | dict([*paths.items()][:_TIES] if not longer else ())
        return next(iter(paths.values()))

    def _continued(self, path: _Path) -> _Path:
        """Add random fair steps. The second phase of a stable network has its own actions."""
        state = path[-1][1] if path else self._first
        end = len(path) + TAIL
        while len(path) < end and (steps := self._successors(state, self._fair)):
            state = self._rng.choice(steps)
            path += ((_Change(self._fair, 0, 0, is_in_stem=False), state),)
        return path

    # --- graphs -------------------------------------------------------------------------------

    def _stalling(self, path: _Path, rows: Sequence[Row]) -> Row | None:
        """Build the graph of an execution; return a row that has a fair cycle in it, if any."""
        deadline, instance = self._survey.deadline, self._instance
        deadline.check(_GRAPH)
        states = [self._first, *(state for _, state in path)]
        stem = sum(change.is_in_stem for change, _ in path)
        unfair = (number for number in range(len(self._actions)) if number not in self._fair)
        if not instance.follow(states, stem, unfair, _FURTHER, deadline):
            return None
        return next((row for row in rows if self._survey.is_stuck(instance, row)), None)

    def _shortened(self, path: _Path, row: Row) -> _Path:
        """Return an execution without the steps that the row does not need."""
        budget, best = allowance(_SHORTENING), path
        states = (self._first, *(state for _, state in path))
        exact = [
            change._replace(bits=before ^ after, seen=_ALL_BITS)
            for (change, after), before in zip(path, states, strict=False)
        ]

        def attempt(changes: list[_Change]) -> list[_Change] | None:
            nonlocal best
            if budget.work_left <= 0:
                return None
            if self._stalling(shorter := self._followed(changes), [row]) is None:
                return None
            best = shorter
            return [change for change, _ in shorter]

        shrunk(exact, attempt)
        return best


def _fair_actions(asked: Labelled, claim: Eventuality | None) -> tuple[int, ...]:
    """Return the numbers of the actions by which a graph grows."""
    if claim is None:
        return tuple(number for number, lasts in enumerate(asked.lasts) if lasts)
    took = {event.symbol("took") for event in asked.events if event.awaited or event.finite}

    def is_fair(action: Action) -> bool:
        if claim.stable and not action.name.endswith(SUFFIX):  # what makes the network stable
            return not action.role or isinstance(action.trigger, Started | Recovered)
        return action.role not in claim.without and not took.isdisjoint(action.changed)

    steps = asked.model.actions[: asked.actions]
    return tuple(number for number, action in enumerate(steps) if is_fair(action))
