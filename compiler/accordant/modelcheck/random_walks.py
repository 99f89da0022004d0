"""Random executions of small instances, taken by the evaluator.

A bounded search that a solver makes pays for every layer with the whole of the model, and a large
one does not get far. A random execution costs microseconds a step and is soon a hundred steps
long. It proves nothing. But most of what can happen, and most of what goes wrong, happens to it
within a second: so this is asked first, and the solver for what is left.

What makes such executions differ from each other is what each of them leaves out. Every walk has
its own instance, does without some of the actions, and prefers some of the others. (Alex Groce,
Chaoqiang Zhang, Eric Eide, Yang Chen, John Regehr, Swarm Testing, 2012.)

An instance has few ordered values, and a protocol may take a new one with every step. So where the
greatest value is taken there is a greater instance, for some of the walks after it. These are
thrifty too, and pick the least value that they can, as generated code does.
"""

from __future__ import annotations

import itertools
import random
from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime, spend, time_left
from accordant.finite.ranges import size_of, values_inside
from accordant.finite.rigid import constants
from accordant.finite.smaller import without_elements
from accordant.finite.structure import Structure, Value
from accordant.finite.successors import machine
from accordant.model.sorts import SetSort
from accordant.model.system import Action, Model
from accordant.model.term import Sort, Var, symbols_of
from accordant.modelcheck.initial_states import starts
from accordant.modelcheck.instance import small_sets
from accordant.modelcheck.replay import ReplayError, is_broken, replay, take, violations
from accordant.modelcheck.scope import Scope, carriers, voters_of
from accordant.verdict import Reachable, Step, Trace

STEPS = 150
"""Steps of a walk at most."""

_LEFT_OUT = (0.0, 0.2, 0.4)
"""Shares of the actions that a walk may do without."""

_WHIM = 0.3
"""How far chance may go against the preferences of a walk, in times that an action was taken."""

_AGAIN = 0.1
"""How often a step is taken once more that the walk has taken: a copy of a message, mostly."""

_LONG = 4
"""Every so many walks, one is in an instance that has grown: most mistakes need few values."""

_MOST_VALUES = 32
"""So many values of an ordered sort are enough for any walk; a step costs more with each."""

_PATIENCE, _WALKS = 4, 500
"""When no new action is expected: after so many times the walks up to the last one, and so many."""

_GUARD, _ROW, _STEP, _CLAIM, _START = 1e-5, 4e-6, 2e-5, 7e-6, 2e-3
"""The work of evaluating a guard, of each of its solutions, a step, a claim, an initial state."""


class Walks:
    """The random executions of one model; the seed determines them and their order.

    `taken`: the names of the actions that they have taken so far. `instances`: by claim, the one in
    which it was broken.
    """

    def __init__(self, model: Model, scopes: Sequence[Scope], seed: int = 0) -> None:
        """`scopes`: the instances, small ones first."""
        self.model = model
        self.number = 0
        self.taken: set[str] = set()
        self.instances: dict[str, Scope] = {}
        self._machine = machine(model)
        self._random = random.Random(2 * seed)
        self._scopes = list(scopes)
        self._starts: dict[Scope, list[Structure]] = {}
        self._known = set(scopes)
        self._grown: list[Scope] = []
        self._further = random.Random(
            2 * seed + 1
        )  # for grown instances, to leave the others alone
        self._ordered = frozenset(model.orders)
        self._spare = self._ordered | _spare(model)
        self._picked = {
            action.name: tuple(
                v
                for choice in action.choices
                if choice.kind == "pick"
                for v in choice.variables
                if v.sort in self._ordered
            )
            for action in model.actions
        }

    @property
    def grown(self) -> bool:
        """Whether walks have used up the ordered values of an instance."""
        return bool(self._grown)

    @property
    def bound(self) -> str:
        """The bound of the search, in words."""
        return f"random executions of up to {STEPS} steps"

    def actions(self, wanted: frozenset[str], work: float) -> frozenset[str]:
        """Return the names of those `wanted` that were taken, once others hardly come any more."""
        deadline = Deadline(time_left()).after_work(work)
        missing = set(wanted - self.taken)
        last = 0
        for number in itertools.count(1):
            begin = self._begin(deadline)
            if begin is None or not missing or number > _PATIENCE * last + _WALKS:
                break
            for _, step, _ in self._walk(begin[1]):
                if step.action.name in missing:
                    missing.remove(step.action.name)
                    last = number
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
        watch = _Watch(self.model, left)
        while left != set() and deadline.remaining > 0 and (begin := self._begin(deadline)):
            scope, start = begin
            steps: list[Step] = []
            broken = watch.at(start)
            ends = {sort: start.carriers[sort][-1] for sort in self._ordered}
            for before, step, after in () if broken else self._walk(start, scope in self._grown):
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
                watch = _Watch(self.model, left)

    def shortened(
        self, scope: Scope, start: Structure, steps: Sequence[Step], broken: str
    ) -> Reachable:
        """Return an execution that breaks a claim without what it can do without."""
        steps = self._shortened(start, list(steps), _Watch(self.model, (broken,)))
        trace = replay(self.model, start, steps)
        if trace is None or broken not in violations(self.model, trace):
            raise ReplayError("an execution does not replay without some of its steps")
        scope, trace = self._with_fewer_values(scope, trace, broken)
        self.instances[broken] = scope
        trace = replace(trace, parameters=scope.parameters)
        bound = f"with {scope.describe(self.model)}, no single step can be removed"
        return Reachable(broken, trace, bound)

    def _begin(self, deadline: Deadline) -> tuple[Scope, Structure] | None:
        """Choose an instance and one of its initial states; None if none is found in time."""
        try:
            return self._chosen(deadline)
        except OutOfTime:
            return None

    def _chosen(self, deadline: Deadline) -> tuple[Scope, Structure] | None:
        if self._grown and self.number % _LONG == _LONG - 1:
            scope = self._further.choice(self._grown)
            if scope not in self._starts:
                self._starts[scope] = self._initial_states(scope, deadline)
            if self._starts[scope]:
                self.number += 1
                return scope, self._further.choice(self._starts[scope])
        while self._scopes:
            # The greater ones can do more, but in a small one more comes together.
            scope = self._random.choice(self._random.choice((self._scopes[-4:], self._scopes)))
            if scope not in self._starts:
                self._starts[scope] = self._initial_states(scope, deadline)
            if self._starts[scope]:
                self.number += 1
                return scope, self._random.choice(self._starts[scope])
            self._scopes.remove(scope)
        return None

    def _grow(self, scope: Scope, ends: Mapping[Sort, Value], step: Step) -> None:
        """Have a greater instance if the step takes the greatest value of an ordered sort."""
        for variable, value in step.arguments.items():
            sort = variable.sort
            if sort in ends and ends[sort] == value:
                size = scope.size(sort.name)
                greater = scope.resized(sort.name, min(size + max(2, size // 2), _MOST_VALUES))
                if greater not in self._known:
                    self._known.add(greater)
                    self._grown.append(greater)

    def _with_fewer_values(self, scope: Scope, trace: Trace, broken: str) -> tuple[Scope, Trace]:
        """Leave out nodes and values that the execution does not use, if it is one without them."""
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
        """Return initial states of an instance. Of sets there are the small ones, if not all."""
        known = dict(carriers(self.model, scope))
        for declaration in self.model.sorts_of(SetSort):
            known[declaration.sort] = small_sets(declaration.element, known)
        found = list(starts(self.model, known, dict(scope.parameters), deadline=deadline))
        spend(_START * max(1, len(found)))
        return found

    def _walk(
        self, start: Structure, thrifty: bool = False
    ) -> Iterator[tuple[Structure, Step, Structure]]:
        """Take random steps from `start`; yield each between the states before and after it."""
        chance, state = self._further if thrifty else self._random, start
        left_out = chance.choice(_LEFT_OUT)
        actions = [action for action in self.model.actions if chance.random() >= left_out]
        fair = chance.random() < 0.5
        weights = {action.name: 1.0 if fair else chance.random() ** 2 for action in actions}
        times = dict.fromkeys(weights, 0)
        taken: set[tuple[Value, ...]] = set()

        def turn(action: Action) -> float:
            return times[action.name] * weights[action.name] + _WHIM * chance.random()

        def choose(action: Action) -> Step | None:
            known: dict[Var, Value] = {}
            for variables, rows in self._machine.large_inputs(action, state, ()):
                known.update(zip(variables, rows.row(chance.randrange(rows.size)), strict=True))
            choices = self._machine.choices(action, state, known.keys())
            known |= {p: values[chance.randrange(size_of(values))] for p, values in choices.items()}
            possible = list(self._machine.enabled(action, state, known))
            spend(_GUARD + _ROW * len(possible))
            new = [row for row in possible if (action.name, *row.values()) not in taken]
            if not new and chance.random() >= _AGAIN:
                return None
            if not possible:
                return None
            chosen = chance.choice(new or possible)
            if thrifty and self._picked[action.name]:
                chosen = self._least(action, chosen, new or possible, state)
            return Step(action, chosen)

        for _ in range(STEPS):
            spend(_STEP)
            step = next(filter(None, map(choose, sorted(actions, key=turn))), None)
            if step is None:
                return
            times[step.action.name] += 1
            self.taken.add(step.action.name)
            taken.add((step.action.name, *step.arguments.values()))
            after = self._machine.apply(step.action, state, step.arguments)
            yield state, step, after
            state = after

    def _least(
        self,
        action: Action,
        chosen: Mapping[Var, Value],
        possible: Sequence[Mapping[Var, Value]],
        state: Structure,
    ) -> Mapping[Var, Value]:
        """Return the step like the one `chosen` in which the node picks the least values."""
        picked = self._picked[action.name]
        # What is stored for a value that is picked may be another one with each.
        free = {v for content in action.contents for v in content.variables} | {*picked}
        alike = (
            row for row in possible if all(row[v] == chosen[v] for v in chosen if v not in free)
        )
        return min(alike, key=lambda row: [state.carriers[v.sort].index(row[v]) for v in picked])

    def _shortened(self, start: Structure, steps: list[Step], watch: _Watch) -> list[Step]:
        """Leave out what is not needed for the violation: first long stretches, then single steps.

        What can't be taken any more without what was left out goes with it.
        """
        size = len(steps)
        while size:
            size = min(size, len(steps))
            end, before = len(steps), len(steps)
            while end > 0:
                fewer = self._violating(start, steps[: max(0, end - size)] + steps[end:], watch)
                if fewer is not None and len(fewer) < len(steps):
                    steps = fewer
                end = min(end - size, len(steps))
            if size > 1 or len(steps) == before:
                size //= 2
        return steps

    def _violating(
        self, start: Structure, steps: Sequence[Step], watch: _Watch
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
    """Return the sorts of nodes and values whose number decides nothing, as it does of voters."""
    if model.assumptions:
        return frozenset()
    voters = voters_of(model)
    plain = (d.sort for d in model.sorts if d.symmetric)
    return frozenset(sort for sort in plain if sort.name not in voters)


class _Watch:
    """Looks for what is broken: of the properties and assertions `names`, or any if None.

    What is broken only since the instance ends is not.
    """

    def __init__(self, model: Model, names: Collection[str] | None) -> None:
        self._model = model
        self._names = names
        self._machine = machine(model)
        compiled = self._machine.properties
        self._properties = [
            (p.name, compiled[p.name], symbols_of(p.formula))
            for p in model.properties
            if names is None or p.name in names
        ]

    def at(self, state: Structure) -> str | None:
        """Return the name of a property that does not hold, if any."""
        spend(_CLAIM * len(self._properties))
        broken = (name for name, holds, _ in self._properties if not holds(state))
        trace = Trace((state,), ())
        return next((name for name in broken if is_broken(self._model, name, trace)), None)

    def after(self, before: Structure, step: Step, state: Structure) -> str | None:
        """Return the name of what the step has broken, if anything."""
        changed = step.action.changed
        affected = [one for one in self._properties if not changed.isdisjoint(one[2])]
        spend(_CLAIM * (len(affected) + len(step.action.assertions)))
        broken = [name for name, holds, _ in affected if not holds(state)]
        for name, holds in self._machine.assertions(step.action).items():
            if (self._names is None or name in self._names) and not holds(
                before, *step.arguments.values()
            ):
                broken.append(name)
        trace = Trace((before, state), (step,))
        return next((name for name in broken if is_broken(self._model, name, trace)), None)
