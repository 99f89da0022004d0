"""The search for counterexamples to liveness from deep states.

Novelty search proposes executions whose fair steps miss the goal (see `novelty/stalls.py`). One
counts if it leads to a lasso with concrete times (see `concrete`), or to one in a part of an
instance's graph (see `probe_graph`). That nothing is found says nothing, so no verdict of "holds"
rests on this, although none is given without it.

Needed by benchmarks/broken/snapshot_installed_for_ever.accord.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from random import Random
from typing import Final, cast

from msgspec.structs import replace

from accordant.deadline import OutOfTime, allowance, uncounted, working_on
from accordant.finite.domains import Structure
from accordant.heuristics import heuristic
from accordant.model.sorts import ListSort
from accordant.model.system import (
    Action,
    Crashed,
    Eventuality,
    Forged,
    Model,
    Possibility,
    Recovered,
    Requested,
    TimedOut,
)
from accordant.model.term import INT, TRUE
from accordant.modelcheck.bugs import Candidate, Goal, Instance, Point, Stalls, initial_states
from accordant.modelcheck.instances import paired_scopes, probe_scopes, starts
from accordant.modelcheck.liveness.concrete import Lassos, SimulatedStep
from accordant.modelcheck.liveness.possible import counts
from accordant.modelcheck.liveness.probe_graph import ProbeGraph
from accordant.modelcheck.liveness.survey import Survey, with_sets
from accordant.modelcheck.sizes import BUDGETS, Scope, with_parameters
from accordant.native import NoCompiler, TooLarge
from accordant.verdict import DeepBound, Reachable, Unknown, joined

_WORK: Final = 2.0
"""The work of the search and of its false candidates, without compiling."""

_ROUNDS: Final = 2
"""A search that has candidates gets that work so many times."""

_COMPILING: Final = 20.0
"""The most work for compiling all graphs."""

_RANKS: Final = (4, 7)
_STABLE_RANKS: Final = (3,)
"""The values of each ordered type in the first instances, and in the second ones."""

_WHEN_STABLE: Final = 3
"""The search has so many more for a stable network, whose graph gets further ones by itself."""

_FAILED: Final = "that search has failed"
_NO_INSTANCE: Final = "the states of a useful instance are too large"


class Probe:
    """The one search for a claim of a model, which its surveys share.

    Once it has ended, either `bound` says how far it has looked, or `obstacle` why it could not.
    `needs`: the sizes beyond the spec's thresholds, if the usual instance may be too small.
    `was_due`: whether it has seen a state in which the claim could fail. `doubt`: see `Survey`.
    """

    def __init__(
        self,
        model: Model,
        claim: Eventuality | Possibility,
        seed: int = 0,
        needs: Mapping[str, int] = {},
    ) -> None:
        self._model, self._claim = model, claim
        self.seed = seed
        self.needs = needs
        self.has_ended = self.was_due = False
        self.bound: DeepBound | None = None
        self.doubt: Unknown | None = None
        self.obstacle = ""

    def run(self, survey: Survey) -> Reachable | None:
        """Return a counterexample, if it has not ended before. Raises `OutOfTime`."""
        if self.has_ended:
            return None
        found, self.obstacle = None, _FAILED
        with heuristic("the search from deep states"):
            own = survey.forked()
            search = _DeepStateSearch(self._model, self._claim, own, self.seed)
            found = search.counterexample(self.needs)
            self.doubt = own.doubt
            self.bound, self.was_due = joined(search.bounds[::-1]), search.was_due
            self.obstacle = search.obstacle or ("" if self.bound else _NO_INSTANCE)
        self.has_ended = found is None  # another graph may have to find it again
        return found


class _DeepStateSearch:
    """One run of a probe."""

    def __init__(
        self, model: Model, claim: Eventuality | Possibility, survey: Survey, seed: int
    ) -> None:
        self._model, self._claim, self._survey, self._rng = model, claim, survey, Random(seed)
        self._graphs: dict[Instance, ProbeGraph] = {}
        self._known = set[Scope]()
        self._compiling = _COMPILING
        self._lassos: Lassos | None = None
        if isinstance(claim, Eventuality) and BUDGETS.keys().isdisjoint(survey.sizes):
            self._lassos = Lassos(model, claim, self._rng, survey.sizes)
        self.bounds: list[DeepBound] = []
        self.was_due = False
        self.obstacle = ""

    def counterexample(self, needs: Mapping[str, int]) -> Reachable | None:
        """Search some instances, and again with more ordered values if they have few states."""
        model, claim, survey = self._model, self._claim, self._survey
        if isinstance(claim, Eventuality):
            goal, is_fair = claim, partial(_is_fair, model, claim)
        else:
            goal = Eventuality(name=claim.name, variables=(), before=TRUE, after=claim.formula)
            is_fair = partial(counts, possibility=claim)
        for ranks in _STABLE_RANKS if goal.stable else _RANKS:
            if not (shown := self._plan(needs, ranks)):
                break
            working_on(f"deep states with {shown[-1].describe(survey.model)}")
            seed = self._rng.getrandbits(32)
            stalls = Stalls(model, Goal(goal, is_fair, goal is not claim), [*self._graphs], seed)
            for candidate in self._candidates(stalls, _WORK * len(shown)):
                if found := self._with_times(candidate) or self._in_graph(candidate):
                    return found
                if survey.doubt is not None:  # the claim cannot pass any more
                    return None
            survey.deadline.check()  # a limit may have cut the search short
            self.was_due |= stalls.was_due
            self.obstacle = (
                self.obstacle if stalls.obstacle is None else stalls.obstacle.explanation
            )
            if (bound := stalls.bound) is not None:
                sizes = tuple(scope.describe(survey.model) for scope in shown)
                self.bounds.append(DeepBound(sizes, bound.steps, bound.depth))
            if not stalls.is_exhausted:
                break
        return None

    def _candidates(self, stalls: Stalls, work: float) -> Iterator[Candidate]:
        """Search for some work, and as much again if the goal has been missed for long."""
        for _ in range(_ROUNDS):
            is_suspect = False
            for candidate in stalls.candidates(self._survey.deadline.after_work(work)):
                is_suspect = True
                yield candidate
            if not is_suspect or stalls.is_exhausted:
                return

    def _plan(self, needs: Mapping[str, int], ranks: int) -> list[Scope]:
        """Choose the instances. Return that beyond the thresholds and the usual one, if new.

        A third has two of what loops and quorums range over, since steps interact more often there.
        """
        survey, self._graphs = self._survey, {}
        if (usual := self._add(_scopes(survey, {}, ranks))) is None:
            return []
        sizes = dict(usual.sizes)
        free = {name: size for name, size in needs.items() if name not in survey.sizes}
        more = {name: size for name, size in free.items() if size > sizes.get(name, 0)}
        beyond = self._add(_scopes(survey, more, ranks)) if more else None
        self._add(map(survey.adjusted, paired_scopes(survey.model, survey.sizes, ranks)))
        return [*filter(None, [beyond]), usual]

    def _add(self, scopes: Iterable[Scope]) -> Scope | None:
        """Add the first of some instances whose states a graph can store, unless it is known."""
        survey, deadline = self._survey, self._survey.deadline
        for scope in scopes:
            if scope in self._known:
                return None
            if (graph := self._graph(scope)) is None:
                continue
            valued = with_parameters(self._model, scope.sizes, given=dict(scope.parameters))
            if (own := next(valued, None)) is None:
                continue
            for sort in self._model.orders if survey.claim and survey.claim.stable else ():
                own = own.resized(sort.name, scope.size(sort.name) + _WHEN_STABLE)
            if initial := initial_states(self._model, own, deadline):
                self._graphs[Instance(own, starts=[_most_like(graph.start, initial)])] = graph
                self._known.add(scope)
                return scope
        return None

    def _graph(self, scope: Scope) -> ProbeGraph | None:
        model, deadline, parameters = self._survey.model, self._survey.deadline, scope.parameters
        if (known := with_sets(model, scope)) is None:
            return None
        if initial := [*starts(model, known, dict(parameters), deadline=deadline, offsets=False)]:
            with suppress(TooLarge):
                return ProbeGraph(self._survey, scope, self._rng.choice(initial), self._rng)
        return None

    def _with_times(self, candidate: Candidate) -> Reachable | None:
        lassos, scope = self._lassos, candidate.instance.scope
        if lassos is None or (own := lassos.like(scope, self._survey.deadline)) is None:
            return None
        steps = [_timed(self._model, point) for point in candidate.stem]
        found = lassos.after(own, steps, self._claim.without, is_exact=True)
        return found and replace(found, bound=f"from a deep state {found.bound}")

    def _in_graph(self, candidate: Candidate) -> Reachable | None:
        if (graph := self._graphs.get(candidate.instance)) is None:
            return None
        try:
            with uncounted():
                budget = allowance(self._compiling)
                graph.compile(self._compiling)
                self._compiling = budget.work_left
            return graph.counterexample(candidate)
        except TooLarge:
            self.obstacle = _NO_INSTANCE
        except NoCompiler as error:
            self.obstacle = error.explanation
        except OutOfTime:
            self._survey.deadline.check()
            self.obstacle = _NO_INSTANCE
        del self._graphs[candidate.instance]
        return None


def _scopes(survey: Survey, least: Mapping[str, int], ranks: int) -> Iterator[Scope]:
    """Yield instances with some sizes, the largest first."""
    model = survey.model
    ranged = {INT.name, *(declaration.sort.name for declaration in model.sorts_of(ListSort))}
    # The small instances have shown how wide the ranges must be.
    widths = sorted(pair for scope in survey.deciding for pair in scope.sizes if pair[0] in ranged)
    planned = (
        scope
        for given in (dict(widths), {})
        for scope in probe_scopes(model, {**given, **least, **survey.sizes}, ranks)
    )
    return map(survey.adjusted, dict.fromkeys(planned))


def _most_like(state: Structure, others: Sequence[Structure]) -> Structure:
    """Return the initial state that has most constants in common with that of another instance."""

    def shared(other: Structure) -> int:
        rows = sum(other.relations.get(s) == own for s, own in state.relations.items())
        return rows + sum(other.functions.get(s) == own for s, own in state.functions.items())

    return max(others, key=shared)


def _is_fair(model: Model, claim: Eventuality, action: Action) -> bool:
    """Whether a fair execution may have to take an action."""
    match action.trigger:
        case Crashed() | Forged():
            return False
        case TimedOut(timer=name) if name in claim.without:
            return False
        case Recovered() if model.lacks_recovery(claim):
            return False
        case Requested(request=name) if name not in claim.fair:
            steps = ((one.runs, one.answered, one.unknown) for one in model.calls)
            return action.role not in claim.without and any(name in own for own in steps)
    return action.role not in claim.without


def _timed(model: Model, point: Point) -> SimulatedStep:
    """Return the step to a point, with the least reading of a clock."""
    assert point.move is not None
    action, clocks, tables = point.move.origin, model.clocks, point.state.functions
    own = (one for one in (clocks.clocks if clocks else ()) if one in tables)
    reading = min((cast(int, now) for one in own for now in tables[one].values()), default=0)
    arguments = dict(zip(action.parameters, point.values, strict=True))
    return action, arguments, reading // clocks.units if clocks else 0
