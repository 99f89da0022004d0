"""Random walks on the evaluator, and the search for violations that uses them.

A walk proves nothing, but it needs no compiler or solver and reaches most bugs within a second.
Walks vary as in swarm testing (Groce and others, 2012): each has its own instance, omits some
actions and prefers some of the others. An execution is shrunk by delta debugging.

A protocol may consume an ordered value with every step. So when a walk takes an instance's greatest
value, some later walks get a larger instance. These pick the least possible values, as generated
code does.

Limits count work (see `deadline`), so the result does not depend on the machine's speed.

Needed by specs/flawed/safra_without_colours.accord without its proof, in a quick round.
"""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from random import Random
from typing import TypeAlias

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime, meter, spend, time_left
from accordant.finite.domains.collections import size_of, values_inside
from accordant.finite.domains.rigid import constants
from accordant.finite.domains.substructures import without_elements
from accordant.finite.steps.successors import machine
from accordant.finite.structure import Structure, Value
from accordant.model.sorts import SetSort
from accordant.model.system import Action, Model, Received
from accordant.model.term import Sort, Var
from accordant.modelcheck.instances.initial_states import starts
from accordant.modelcheck.instances.scenario_carriers import small_sets
from accordant.modelcheck.instances.scope import Scope, carriers, voters_of
from accordant.modelcheck.replay import ReplayError, replay, take, violations
from accordant.modelcheck.shrinking import shrunk
from accordant.modelcheck.task_order import TaskOrder
from accordant.modelcheck.watch import Watch
from accordant.verdict import Reachable, Step, Trace

Solutions: TypeAlias = Sequence[Mapping[Var, Value]]

STEPS = 150
"""The most steps of a walk."""

_LONGEST = 0.1
"""The most work for one walk in a spec with services, where a guard may have many solutions."""

_OMITTED = (0.0, 0.2, 0.4)
"""The shares of the actions that a walk may omit."""

_NOISE = 0.3
"""The random part of an action's rank, which otherwise is how often it was taken, weighted."""

_REPEAT = 0.1
"""The probability of repeating a step if the action has no new one; mostly a duplicate message."""

_GROWN = 4
"""One walk in so many is in a grown instance, since most bugs need few values."""

_MOST_VALUES = 32
"""The size to which an ordered sort may grow; each value makes steps slower."""

_PATIENCE, _WALKS = 4, 500
"""If walk n was the last to take a new action, none is expected after `_PATIENCE * n + _WALKS`."""

_GUARD, _ROW, _STEP, _START = 1e-5, 4e-6, 2e-5, 2e-3
"""The work of evaluating a guard, of each of its solutions, a step, an initial state."""


class Walker:
    """Takes random walks in a model, one at a time. Inference's samplers are subclasses.

    A step is found by rejection sampling: draw the inputs of an action that are too many to
    enumerate, solve its guard for the other parameters, and choose among the solutions.
    """

    def __init__(self, model: Model, rng: Random, least: Collection[Sort] = ()) -> None:
        """`least`: the ordered sorts of which a `pick` takes the least possible value."""
        self.model, self._machine, self._rng, self._least = model, machine(model), rng, least
        self._taken: set[tuple[Value, ...]] = set()

    def swarm(self, start: Structure) -> Iterator[tuple[Structure, Step, Structure]]:
        """Take a walk that omits some actions, and tries the least used of the others first."""
        rng, omitted = self._rng, self._rng.choice(_OMITTED)
        actions = [action for action in self.model.actions if rng.random() >= omitted]
        fair = rng.random() < 0.5
        weights = {action.name: 1.0 if fair else rng.random() ** 2 for action in actions}
        times = dict.fromkeys(weights, 0)

        def rank(action: Action) -> float:
            return times[action.name] * weights[action.name] + _NOISE * rng.random()

        spend(_STEP)
        schedule = (sorted(actions, key=rank) for _ in range(STEPS))
        for before, step, after in self.walk(start, schedule):
            spend(_STEP)
            times[step.action.name] += 1
            yield before, step, after

    def walk(
        self, state: Structure, schedule: Iterable[Iterable[Action]]
    ) -> Iterator[tuple[Structure, Step, Structure]]:
        """Take the first possible action of each group, or stop; yield each step and its states."""
        self._taken = set()
        for actions in schedule:
            step = next(filter(None, (self._step(action, state) for action in actions)), None)
            if step is None:
                return
            before = self._before(step, state)
            state = self._machine.apply(step.action, before, step.arguments)
            yield before, step, state

    def _step(self, action: Action, state: Structure) -> Step | None:
        for known in self._inputs(action, state):
            for parameter, values in self._machine.choices(action, state, known).items():
                known[parameter] = values[self._rng.randrange(size_of(values))]
            rows = [*self._machine.enabled(action, state, known)]
            new = [row for row in rows if (action.name, *row.values()) not in self._taken]
            if candidates := self._candidates(rows, new):
                chosen = self._rng.choice(candidates)
                if self._least:
                    chosen = self._with_least(action, chosen, candidates, state)
                self._taken.add((action.name, *chosen.values()))
                return Step(action, chosen)
        return None

    def _inputs(self, action: Action, state: Structure) -> Iterator[dict[Var, Value]]:
        """Yield values of some parameters, once for each attempt at the guard."""
        known: dict[Var, Value] = {}
        for variables, rows in self._machine.large_inputs(action, state, ()):
            known.update(zip(variables, rows.row(self._rng.randrange(rows.size)), strict=True))
        yield known

    def _candidates(self, rows: Solutions, new: Solutions) -> Solutions:
        """Return the solutions to choose from; the `new` ones this walk has not taken yet."""
        spend(_GUARD + _ROW * len(rows))
        return new or (rows if self._rng.random() < _REPEAT else ())

    def _before(self, step: Step, state: Structure) -> Structure:
        """Return the state in which a step is taken; a subclass may extend its carriers."""
        return state

    def _with_least(
        self, action: Action, chosen: Mapping[Var, Value], rows: Solutions, state: Structure
    ) -> Mapping[Var, Value]:
        """Return the solution like the one `chosen` in which the node picks the least values."""
        picks = (choice.variables for choice in action.choices if choice.kind == "pick")
        if not (picked := [v for some in picks for v in some if v.sort in self._least]):
            return chosen
        # The contents of options may depend on the picked values, so they are free too.
        free = {v for content in action.contents for v in content.variables} | {*picked}
        alike = (row for row in rows if all(row[v] == chosen[v] for v in chosen if v not in free))
        return min(alike, key=lambda row: [state.carriers[v.sort].index(row[v]) for v in picked])


class _ServiceWalker(Walker):
    """Walks in a spec with services; see `task_order`.

    Needed by tests/services/certificate_revoked_in_use.accord, in a quick round.
    """

    def swarm(self, start: Structure) -> Iterator[tuple[Structure, Step, Structure]]:
        order = TaskOrder(self.model, self._rng)
        latest = start
        end = meter().done + _LONGEST
        spend(_STEP)
        for before, step, after in self.walk(start, (order.actions(latest) for _ in range(STEPS))):
            spend(_STEP)
            latest = after
            # A periodic task takes the same steps again and again, each time on other data.
            if not isinstance(step.action.trigger, Received):
                self._taken.discard((step.action.name, *step.arguments.values()))
            yield before, step, after
            if meter().done >= end:
                return


def walker_of(model: Model, rng: Random, least: Collection[Sort] = ()) -> Walker:
    """Return the kind of walker that suits a model."""
    kind = _ServiceWalker if model.calls else Walker
    return kind(model, rng, least)


class Walks:
    """The random walks of one model; the seed determines them and their order.

    `number`: how many have begun. `taken`: the names of the actions that they have taken.
    `instances`: for each violated claim, the instance of its execution.
    """

    def __init__(self, model: Model, scopes: Sequence[Scope], seed: int = 0) -> None:
        """`scopes`: the instances, small ones first."""
        self.model = model
        self.number = 0
        self.taken: set[str] = set()
        self.instances: dict[str, Scope] = {}
        # Grown instances have their own generator, so that they do not change the other walks.
        self._rng, self._grown_rng = Random(2 * seed), Random(2 * seed + 1)
        self._walker = walker_of(model, self._rng)
        self._grown_walker = walker_of(model, self._grown_rng, model.orders)
        self._scopes = list(scopes)
        self._starts: dict[Scope, list[Structure]] = {}
        self._known = set(scopes)
        self._grown: list[Scope] = []
        self._ordered = frozenset(model.orders)
        self._spare = self._ordered | _spare(model)

    @property
    def grown(self) -> bool:
        """Whether walks have used up the ordered values of an instance."""
        return bool(self._grown)

    @property
    def bound(self) -> str:
        """The bound of the search, in words."""
        return f"random executions of up to {STEPS} steps"

    def actions(self, wanted: frozenset[str], work: float) -> frozenset[str]:
        """Return which of the `wanted` actions are taken before new ones become unlikely."""
        deadline = Deadline(time_left()).after_work(work)
        missing = set(wanted - self.taken)
        last = 0
        for number in itertools.count(1):
            begin = self._begin(deadline) if missing else None
            if begin is None or number > _PATIENCE * last + _WALKS:
                break
            for _, step, _ in self._walker.swarm(begin[1]):
                self.taken.add(step.action.name)
                if step.action.name in missing:
                    missing.remove(step.action.name)
                    last = number
                if not missing:
                    break
            if deadline.remaining <= 0:
                break
        return wanted - missing

    def violation(self, name: str | None, work: float) -> Reachable | None:
        """Return an execution that breaks a property or assertion, any if None.

        None of its steps can be left out while the others stay as they are.
        """
        return next(self.violations(None if name is None else (name,), work), None)

    def violations(self, names: Collection[str] | None, work: float) -> Iterator[Reachable]:
        """Yield such an execution for each of the claims that is broken, or for one claim if None.

        An execution ends where it breaks the first of those that are still to be broken.
        """
        deadline = Deadline(time_left()).after_work(work)
        left = None if names is None else set(names)
        watch = Watch(self.model, left)
        while left != set() and deadline.remaining > 0 and (begin := self._begin(deadline)):
            scope, start = begin
            steps: list[Step] = []
            broken = watch.at(start)
            ends = {sort: start.carriers[sort][-1] for sort in self._ordered}
            walker = self._grown_walker if scope in self._grown else self._walker
            for before, step, after in () if broken else walker.swarm(start):
                self.taken.add(step.action.name)
                steps.append(step)
                self._grow(scope, ends, step)
                broken = watch.after(before, step, after)
                if broken:
                    break
            if broken:
                yield self.shortened(scope, start, steps, broken)
                if left is None:
                    return
                left.remove(broken)
                watch = Watch(self.model, left)

    def shortened(
        self, scope: Scope, start: Structure, steps: Sequence[Step], broken: str
    ) -> Reachable:
        """Return a violating execution without the steps and values that it does not need."""
        steps = shrunk(steps, partial(self._violating, start, watch=Watch(self.model, (broken,))))
        trace = replay(self.model, start, steps)
        if trace is None or broken not in violations(self.model, trace):
            raise ReplayError("an execution does not replay without some of its steps")
        scope, trace = self._with_fewer_values(scope, trace, broken)
        self.instances[broken] = scope
        trace = replace(trace, parameters=scope.parameters)
        bound = f"with {scope.describe(self.model)}, no single step can be removed"
        return Reachable(broken, trace, bound)

    def _begin(self, deadline: Deadline) -> tuple[Scope, Structure] | None:
        """Choose an instance and one of its initial states; None if the deadline passes."""
        try:
            return self._chosen(deadline)
        except OutOfTime:
            return None

    def _chosen(self, deadline: Deadline) -> tuple[Scope, Structure] | None:
        if self._grown and self.number % _GROWN == _GROWN - 1:
            scope = self._grown_rng.choice(self._grown)
            if scope not in self._starts:
                self._starts[scope] = self._initial_states(scope, deadline)
            if self._starts[scope]:
                self.number += 1
                return scope, self._grown_rng.choice(self._starts[scope])
        while self._scopes:
            # Large instances allow more, but in small ones steps interact more often.
            scope = self._rng.choice(self._rng.choice((self._scopes[-4:], self._scopes)))
            if scope not in self._starts:
                self._starts[scope] = self._initial_states(scope, deadline)
            if self._starts[scope]:
                self.number += 1
                return scope, self._rng.choice(self._starts[scope])
            self._scopes.remove(scope)
        return None

    def _grow(self, scope: Scope, ends: Mapping[Sort, Value], step: Step) -> None:
        """Add a larger instance if the step takes the greatest value of an ordered sort."""
        for variable, value in step.arguments.items():
            sort = variable.sort
            if sort in ends and ends[sort] == value:
                size = scope.size(sort.name)
                greater = scope.resized(sort.name, min(size + max(2, size // 2), _MOST_VALUES))
                if greater not in self._known:
                    self._known.add(greater)
                    self._grown.append(greater)

    def _with_fewer_values(self, scope: Scope, trace: Trace, broken: str) -> tuple[Scope, Trace]:
        """Remove the nodes and values that the execution does not use, if it still replays."""
        start = trace.states[0]
        given = [(v.sort, value) for step in trace.steps for v, value in step.arguments.items()]
        for symbol in constants(self.model):
            given += [(symbol.result, value) for value in start.functions.get(symbol, {}).values()]
        used = {inside for pair in given for inside in values_inside(start.carriers, *pair)}
        for declaration in self.model.sorts:
            sort, values = declaration.sort, start.carriers[declaration.sort]
            if sort not in self._spare:
                continue
            gone = [value for value in values if (sort, value) not in used]
            if sort in self._ordered or len(gone) == len(values):
                gone = [value for value in gone if value != values[0]]
            if sort in self.model.counters:  # a counter has no gaps
                gone = [
                    v for v in gone if all((sort, w) not in used for w in values[values.index(v) :])
                ]
            smaller = replay(self.model, without_elements(start, sort, gone), trace.steps)
            if gone and smaller is not None and broken in violations(self.model, smaller):
                start, trace = smaller.states[0], smaller
                scope = scope.resized(sort.name, len(values) - len(gone))
        return scope, trace

    def _initial_states(self, scope: Scope, deadline: Deadline) -> list[Structure]:
        """Return initial states of an instance. A type with many sets has only the small ones."""
        known = dict(carriers(self.model, scope))
        for declaration in self.model.sorts_of(SetSort):
            known[declaration.sort] = small_sets(declaration.element, known)
        found = list(starts(self.model, known, dict(scope.parameters), deadline=deadline))
        spend(_START * max(1, len(found)))
        return found

    def _violating(
        self, start: Structure, steps: Sequence[Step], watch: Watch
    ) -> list[Step] | None:
        """Take those of the steps that can be, up to the first violation; None if there is none."""
        state, taken = start, list[Step]()
        if watch.at(state):
            return taken
        for step in steps:
            spend(_GUARD + _STEP)
            result = take(self.model, state, step)
            if result is not None:
                before, (step, state) = state, result
                taken.append(step)
                if watch.after(before, step, state):
                    return taken
        return None


def _spare(model: Model) -> frozenset[Sort]:
    """Return the sorts of nodes and values on whose size no threshold or assumption depends."""
    if model.assumptions:
        return frozenset()
    voters = voters_of(model)
    plain = (d.sort for d in model.sorts if d.symmetric)
    return frozenset(sort for sort in plain if sort.name not in voters)
