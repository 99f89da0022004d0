"""The search for counterexamples to liveness in an instance that is too large for its graph.

Novelty search goes to deep states, and takes only fair steps from each (see `native/stalls.h`). If
the goal stays owed, the states of that execution are put into an empty state graph. The graph grows
by fair steps from the last of them, and the survey's own search for a fair cycle decides. For a
`possible`, the steps that may lead to its formula take the place of the fair ones.

That is sound for the same reason as the search of an incomplete instance: the graph has only real
edges, and each state has all its labels. A false candidate costs only time. That nothing is found
says nothing, so no verdict of "holds" rests on this, although none is given without it.

Needed by benchmarks/broken/snapshot_installed_for_ever.accord.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import replace as changed
from random import Random
from typing import Final

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime, allowance, spend, uncounted, working_on
from accordant.finite.steps.priority import HandlerPriority
from accordant.finite.structure import Row, Structure
from accordant.heuristics import heuristic
from accordant.model.sorts import ListSort
from accordant.model.system import Action, Eventuality, Model, Recovered, Started, Update
from accordant.model.term import (
    BOOL,
    INT,
    Apply,
    Symbol,
    conjunction,
    disjunction,
    negation,
    symbols_of,
)
from accordant.modelcheck.explicit.breadth_first import step_to
from accordant.modelcheck.explicit.deep import joined
from accordant.modelcheck.instances.enumeration import probe_scopes
from accordant.modelcheck.instances.initial_states import starts
from accordant.modelcheck.instances.scope import Scope
from accordant.modelcheck.liveness.fairness import COPY, Labelled
from accordant.modelcheck.liveness.instances import Survey, with_sets
from accordant.modelcheck.liveness.reductions import leaves_out_executions
from accordant.modelcheck.liveness.stable.phases import SUFFIX
from accordant.modelcheck.replay import take
from accordant.modelcheck.shrinking import shrunk
from accordant.native.build import NoCompiler, TooLarge
from accordant.native.recoding import Recoding
from accordant.native.stalls import Candidate, Goal, Stalls
from accordant.verdict import DeepBound, Reachable

_WORK: Final = 3.0
"""The work of the searches and of their false candidates, without compiling."""

_OWN_WORK: Final = 10.0
"""The most work for a `possible`, or for the instance beyond the thresholds, with compiling."""

_RANKS: Final = (4, 7)
_STABLE_RANKS: Final = (3,)
"""The values of each ordered type in the first instance, and in the second."""

_SEARCHES: Final = 12
_STEPS: Final = 100_000
"""The most searches, each with its own views, and the most steps of one."""

_FURTHER: Final = 300
"""The states that a graph gets besides those of an execution."""

_SHORTENING: Final = 3.0
"""The work of removing steps from a counterexample."""

_GRAPH: Final = 0.005
_STEP: Final = 1e-4
"""The work of beginning a graph, and of taking a step in the evaluator."""

_FAILED: Final = "that search has failed"
_NO_INSTANCE: Final = "the states of a useful instance are too large"


class Probe:
    """The one search for a claim, which its surveys share.

    Once it has ended, either `bound` says how far it has looked, or `obstacle` why it could not.
    `needs`: the sizes beyond the spec's thresholds, if the usual instance may be too small.
    """

    def __init__(self, seed: int = 0, needs: Mapping[str, int] = {}) -> None:
        self.seed = seed
        self.needs = needs
        self.has_ended = False
        self.bound: DeepBound | None = None
        self.obstacle = ""

    def run(self, survey: Survey) -> Reachable | None:
        """Return a counterexample, if it has not ended before. Raises `OutOfTime`."""
        if self.has_ended:
            return None
        searched: dict[Scope, DeepBound] = {}
        found = None
        obstacle = _FAILED
        with heuristic("the search from deep states"):
            try:
                found = self._found(survey, searched)
                obstacle = ""
            except NoCompiler as error:
                obstacle = f"{error}; `pip install ziglang` provides one"
        self.obstacle = obstacle
        self.bound = joined([bound for bound in searched.values() if bound.steps])
        if self.bound is None:
            self.obstacle = self.obstacle or _NO_INSTANCE
        self.has_ended = found is None  # another graph may have to find it again
        return found

    def _found(self, survey: Survey, searched: dict[Scope, DeepBound]) -> Reachable | None:
        rng = Random(self.seed)
        if survey.claim is None:
            found = _with_own_work(survey, {}, rng, searched)
        else:
            found = _counterexample(survey.forked(), {}, rng, searched)
        usual = dict(next(iter(searched), Scope(())).sizes)
        free = ((name, size) for name, size in self.needs.items() if name not in survey.sizes)
        more = {name: size for name, size in free if size > usual.get(name, 0)}
        return found or (_with_own_work(survey, more, rng, searched) if more else None)


def _with_own_work(
    survey: Survey, least: Mapping[str, int], rng: Random, searched: dict[Scope, DeepBound]
) -> Reachable | None:
    """Do `_counterexample` with work that the instances do not lack afterwards."""
    own = survey.forked()
    with uncounted():
        own.deadline = allowance(_OWN_WORK)
        try:
            return _counterexample(own, least, rng, searched)
        except OutOfTime:
            if own.deadline.seconds_left <= 0:
                raise
    return None


def _counterexample(
    survey: Survey, least: Mapping[str, int], rng: Random, searched: dict[Scope, DeepBound]
) -> Reachable | None:
    """Search one instance, and one with more ordered values if that has few states."""
    # A stable network gets further ordered values anyway.
    for ranks in _STABLE_RANKS if survey.claim and survey.claim.stable else _RANKS:
        search = next(_searches(survey, least, ranks, rng, searched), None)
        if search is None:
            break
        try:
            found = search.counterexample()
        finally:
            searched[search.scope] = search.bound
        if found is not None or not search.is_exhausted:
            return found
    return None


def _searches(
    survey: Survey, least: Mapping[str, int], ranks: int, rng: Random, searched: Collection[Scope]
) -> Iterator[_Search]:
    """Yield a search for each new instance that can be compiled, the largest first."""
    model = survey.model
    ranged = {INT.name, *(declaration.sort.name for declaration in model.sorts_of(ListSort))}
    # The small instances have shown how wide the ranges must be.
    widths = sorted(pair for scope in survey.deciding for pair in scope.sizes if pair[0] in ranged)
    planned = (
        scope
        for given in (dict(widths), {})
        for scope in probe_scopes(model, {**given, **least, **survey.sizes}, ranks)
    )
    for scope in map(survey.adjusted, dict.fromkeys(planned)):
        if scope in searched:
            return
        working_on(f"deep states with {scope.describe(model)}")
        if (known := with_sets(model, scope)) is None:
            continue
        parameters = dict(scope.parameters)
        initial = [*starts(model, known, parameters, deadline=survey.deadline, offsets=False)]
        if initial:
            with suppress(TooLarge):
                yield _Search(survey, scope, rng.choice(initial), rng)


class _Search:
    """The search of one instance."""

    def __init__(self, survey: Survey, scope: Scope, start: Structure, rng: Random) -> None:
        """Raise `NoCompiler`."""
        self._survey = survey
        self.scope = scope
        self._rng = rng
        self._instance = instance = survey.instance(scope, start)
        asked = instance.asked
        claim = survey.claim
        self._goal = goal = _reachable(asked) if claim is None else _goal(asked, claim)
        self._model = _with_note(asked, goal, has_premise=claim is not None)
        noted = dict.fromkeys((goal.due, goal.owed), frozenset[Row]())
        self._start = changed(instance.start, relations={**instance.start.relations, **noted})
        kept = asked.kept.difference(asked.labels).union(noted)
        self._engine = Stalls(self._model, self._start, kept, goal, instance.layout.zones)
        self._recoding = Recoding(self._engine.layout, instance.layout)
        self._first = self._engine.layout.pack(self._engine.layout.start)
        self._unfair = [number for number in range(asked.actions) if number not in goal.fair]

    @property
    def bound(self) -> DeepBound:
        """How far it has looked."""
        sizes = self.scope.describe(self._survey.model)
        return DeepBound((sizes,), self._engine.steps, self._engine.depth)

    @property
    def is_exhausted(self) -> bool:
        """Whether the last searches have run out of novel states."""
        return self._engine.exhausted >= _SEARCHES // 2

    def counterexample(self) -> Reachable | None:
        """Return a lasso that the survey has confirmed. Raises `OutOfTime`."""
        budget = allowance(_WORK)
        for _ in range(_SEARCHES):
            self._survey.deadline.check()
            if budget.work_left <= 0 or self.is_exhausted:
                break
            work = min(budget.work_left, _WORK / 4)
            with closing(self._engine.candidates(self._rng, _STEPS, work)) as candidates:
                for candidate in candidates:
                    if (found := self._confirmed(candidate)) is not None:
                        return found
                    if budget.work_left <= 0:
                        break
        self._survey.deadline.check()  # the time limit may have cut the last search short
        return None

    def _confirmed(self, candidate: Candidate) -> Reachable | None:
        states = [bits for _, bits in candidate.steps]
        rows = sorted(self._engine.layout.unpack(candidate.end).relations[self._goal.due], key=repr)
        row = self._stalling(states, candidate.stem, rows)
        if row is None:
            return None
        if self._instance.layout.zones is None:  # the evaluator has no zones
            self._stalling(*self._shortened(candidate, row), [row])
        self._instance.only_rows = [row]
        found = self._survey.check(self._instance, self.scope, self._survey.claim is not None)
        if not isinstance(found, Reachable):
            return None
        sizes = self.scope.describe(self._survey.model)
        return replace(found, bound=f"from a deep state with {sizes}")

    def _stalling(self, states: Sequence[int], stem: int, rows: Sequence[Row]) -> Row | None:
        """Build the graph of an execution; return a row that has a fair cycle in it, if any."""
        deadline = self._survey.deadline
        deadline.check(_GRAPH)
        path = [*self._recoding.path([self._first, *states])]
        if not self._instance.follow(path, stem, self._unfair, _FURTHER, deadline):
            return None
        with suppress(TooLarge):
            return next((row for row in rows if self._survey.is_stuck(self._instance, row)), None)
        return None

    def _shortened(self, candidate: Candidate, row: Row) -> tuple[list[int], int]:
        """Return the states after the steps that are needed, and how many precede the probe."""
        layout = self._engine.layout
        priority = HandlerPriority(self._model)
        steps = []
        state = self._start
        for number, bits in candidate.steps:
            step, state = step_to(layout, priority, self._model.actions[number], state, bits)
            steps.append(step)
        known: dict[tuple[int, int], tuple[Structure, int] | None] = {}

        def taken(indexes: Sequence[int]) -> dict[int, int]:
            """Return the state after each of some steps that is enabled and changes something."""
            present = self._start, self._first
            states = {}
            for index in indexes:
                if (key := (present[1], index)) not in known:
                    spend(_STEP)
                    result = take(self._model, present[0], steps[index])
                    fits = result is not None and layout.fits(result[1])
                    known[key] = (result[1], layout.pack(result[1])) if result and fits else None
                if (after := known[key]) is not None and after[1] != present[1]:
                    present = after
                    states[index] = after[1]
            return states

        def execution(indexes: Sequence[int]) -> tuple[list[int], int]:
            states = taken(indexes)
            return [*states.values()], sum(index < candidate.stem for index in states)

        budget: Deadline = allowance(_SHORTENING)

        def attempt(indexes: list[int]) -> list[int] | None:
            if budget.work_left <= 0 or self._stalling(*execution(indexes), [row]) is None:
                return None
            return [*taken(indexes)]

        return execution(shrunk(range(len(steps)), attempt))


def _goal(asked: Labelled, claim: Eventuality) -> Goal:
    """Return what the search looks for in a labelled model."""
    due = Symbol("goal is due", asked.before.arguments, BOOL, mutable=True)
    owed = Symbol("goal is owed", due.arguments, BOOL, mutable=True) if asked.always else due
    took = {event.symbol("took") for event in asked.events if event.awaited or event.finite}
    steps = asked.model.actions[: asked.actions]

    def is_late(action: Action) -> bool:
        return claim.stable and (action.name.endswith(SUFFIX) or not action.role)

    def is_fair(action: Action) -> bool:
        if claim.stable and not action.name.endswith(SUFFIX):  # what makes the network stable
            return not action.role or isinstance(action.trigger, Started | Recovered)
        return action.role not in claim.without and not took.isdisjoint(action.changed)

    lossy = (event for event in asked.events if event.finite and not event.name.startswith(COPY))
    read = symbols_of(claim.before) | symbols_of(claim.after)
    return Goal(
        due,
        owed,
        fair={number for number, action in enumerate(steps) if is_fair(action)},
        late={number for number, action in enumerate(steps) if is_late(action)},
        losable={event.history for event in lossy if event.history is not None} - read,
    )


def _reachable(asked: Labelled) -> Goal:
    """Return what the search looks for in the labelled model of a `possible`."""
    owed = Symbol("goal is owed", (), BOOL, mutable=True)
    return Goal(owed, owed, {n for n, lasts in enumerate(asked.lasts) if lasts}, (), ())


@leaves_out_executions("it only proposes candidates")
def _with_note(asked: Labelled, goal: Goal, has_premise: bool) -> Model:
    """Return the steps of a model without their labels, and an action that notes what is owed."""
    labels = {*asked.labels}
    steps = (
        replace(action, updates=tuple(u for u in action.updates if u.symbol not in labels))
        for action in asked.model.actions[: asked.actions]
    )
    look = asked.model.actions[-1]
    before, after = (next(u for u in look.updates if u.symbol == s) for s in asked.labels[-2:])
    is_due = disjunction((Apply(goal.due, before.formals), before.value))
    values = {goal.due: is_due, goal.owed: conjunction((is_due, negation(after.value)))}
    if not has_premise:  # the formula of a `possible` is the label `before`
        values = {goal.owed: negation(before.value)}
    note = replace(look, updates=tuple(Update(s, before.formals, v) for s, v in values.items()))
    symbols = (*(symbol for symbol in asked.model.symbols if symbol not in labels), *values)
    return replace(asked.model, symbols=symbols, actions=(*steps, note))
