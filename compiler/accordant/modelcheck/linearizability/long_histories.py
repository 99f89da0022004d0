"""The search for long histories that are not linearizable.

The invariant of `slots` grows with the factorial of the number of operations, so it cannot see a
counter that wraps after ten. Here random walks run the model as it is, and the history of each is
decided by the checker of the simulator.

It can only refute. A history counts after its steps have been replayed and confirmed in the model,
and the checker has rejected the history of that execution. One that the checker cannot decide
within its bounds is dropped, and is not among those that the report counts.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import islice
from random import Random
from typing import Final

from accordant_runtime.history.check import Bounds, Illegal, Unknown, check
from accordant_runtime.history.operation import Operation
from msgspec.structs import replace

from accordant.deadline import Deadline, allowance, spend
from accordant.finite.domains import Structure, counter_literals
from accordant.finite.runs import History, SequentialObject
from accordant.finite.steps import machine
from accordant.heuristics import heuristic
from accordant.model.system import Linearizability, Model
from accordant.modelcheck.bugs import (
    FAULTS,
    Point,
    Stepper,
    initial_states,
    replayed,
    step_to,
    walk,
    with_drawn_constants,
)
from accordant.modelcheck.executions import ReplayError, shrunk, with_fewer_values
from accordant.modelcheck.instances import Draws, identifier_sorts
from accordant.modelcheck.sizes import Scope, beyond_thresholds, drawn_sorts
from accordant.verdict import DeepBound, Reachable, Step, Trace

LONGEST: Final = 24
"""The most operations of a history."""

_WORK, _WALKS = 3.0, 200
"""The search ends after so much work, or so many walks."""

_STEPS: Final = 600
"""The most steps of a walk."""

_STRETCHES: Final = (8, 30, 100)
"""After one of these numbers of steps, a walk draws new rates. So it has runs of one operation."""

_BOUNDS: Final = Bounds(steps=5_000, stored=5_000)

_SHORTENING: Final = "the shortening of a counterexample"

_RECORD, _ORDER = 2e-5, 1e-5
"""The work of recording a step, and that of a step of the checker."""


class LongHistories:
    """The search for one claim. `sizes`: those that the user has fixed."""

    def __init__(
        self, model: Model, claim: Linearizability, seed: int, sizes: Mapping[str, int]
    ) -> None:
        self._model, self._claim, self._sizes, self._rng = model, claim, sizes, Random(seed)
        self._stepper = Stepper(model, self._rng, observed=claim.outputs)
        self._operations: dict[Scope, int] = {}  # of the longest history that was decided
        self._steps = self._depth = 0

    @property
    def bound(self) -> DeepBound | None:
        """How far it has looked, if it has decided a history with an answer."""
        longest = sorted(self._operations.items(), key=lambda pair: (-pair[1], -pair[0].total))
        sizes = (f"{scope.describe(self._model)}, up to {n} operations" for scope, n in longest)
        return DeepBound(tuple(sizes), self._steps, self._depth) if longest else None

    def violation(self) -> Reachable | None:
        """Return an execution whose history is not linearizable. Raises `OutOfTime`."""
        instances = [*self._instances(allowance(_WORK))]
        deadline = allowance(_WORK)
        for number in range(_WALKS if instances else 0):
            if deadline.remaining <= 0:
                break
            scope, starts = instances[number % len(instances)]
            start = self._start(scope, starts)
            path, history = self._walk(start)
            is_illegal = self._is_illegal(history, start)
            if is_illegal:
                return self._counterexample(scope, start, path)
            if is_illegal is not None and any(call.answer for call in history.calls):
                self._operations[scope] = max(self._operations.get(scope, 0), len(history.calls))
                self._steps, self._depth = self._steps + len(path), max(self._depth, len(path))
        return None

    def _instances(self, deadline: Deadline) -> Iterable[tuple[Scope, list[Structure]]]:
        """Yield instances in which each operation can use up a value of each type."""
        model = self._model
        used = {*identifier_sorts(model, self._claim), *model.orders, *drawn_sorts(model)}
        needs = {sort.name: LONGEST + 1 for sort in used - {model.positions}}
        counted = {name: number + 2 for name, number in counter_literals(model).items()}
        for scope in Draws(model, [needs, counted, beyond_thresholds(model)], self._sizes).small():
            if starts := initial_states(model, scope, deadline):
                yield scope, starts

    def _start(self, scope: Scope, starts: Sequence[Structure]) -> Structure:
        stepper, rng = self._stepper, self._rng
        stepper.inputs.renew(scope.parameters)
        start = with_drawn_constants(self._model, rng.choice(starts), stepper.inputs, rng)
        if stepper.clocks is not None:
            stepper.clocks.renew(start)
        return start

    def _walk(self, start: Structure) -> tuple[list[Point], History]:
        """Return the points of a random execution, and its history."""
        stepper, rng = self._stepper, self._rng
        path, history = [stepper.first(start)], History(machine(self._model), self._claim)
        length, faults = 0, rng.choice(FAULTS)
        while length < len(path) <= _STEPS and len(history.calls) < LONGEST:
            length = len(path)
            for last in islice(walk(stepper, path[-1], rng, faults), rng.choice(_STRETCHES)):
                for point in _since(path[-1], last):
                    _record(history, path[-1].state, step_to(point), len(path))
                    path.append(point)
                if len(history.calls) >= LONGEST:
                    break
        stepper.spend()
        return path[1:], history

    def _is_illegal(self, history: History, start: Structure) -> bool | None:
        """Whether a history is not linearizable; None if the checker has reached its bounds."""
        if history.strays:
            return True
        operations = [
            Operation(str(number), *call.request, *call.interval, call.answer)
            for number, call in enumerate(history.calls)
        ]
        object_ = SequentialObject(self._model, self._claim, start, len(operations))
        verdict = check(object_, operations, _BOUNDS)
        spend(_ORDER * verdict.steps)
        return None if isinstance(verdict, Unknown) else isinstance(verdict, Illegal)

    def _violates(self, states: Sequence[Structure], steps: Iterable[Step]) -> bool:
        history = History(machine(self._model), self._claim)
        for number, (state, step) in enumerate(zip(states, steps, strict=False), 1):
            _record(history, state, step, number)
        return bool(self._is_illegal(history, states[0]))

    def _counterexample(self, scope: Scope, start: Structure, path: Sequence[Point]) -> Reachable:
        """Return an execution with as few of the steps as possible. Raises `ReplayError`."""
        stepper, first = self._stepper, path[0].before
        assert first is not None

        def attempt(steps: Sequence[Point]) -> list[Point] | None:
            point = first
            for like in steps:
                point = stepper.again(point, like) or point
            stepper.spend()
            fewer = point.path()
            states = [start, *(one.state for one in fewer)]
            return fewer if self._violates(states, map(step_to, fewer)) else None

        def violates(trace: Trace) -> bool:
            return self._violates(trace.states, trace.steps)

        shortest = ""
        with heuristic(_SHORTENING):  # if that is stopped, the claim must not pass
            path, shortest = shrunk(path, attempt), ", no single step can be removed"
        trace = replayed(self._model, start, path[-1])
        if trace is None or not violates(trace):
            raise ReplayError("a history that is not linearizable does not replay")
        with heuristic(_SHORTENING):
            scope, trace = with_fewer_values(self._model, scope, trace, violates)
        bound = f"with {scope.describe(self._model)}{shortest}"
        return Reachable(self._claim.name, replace(trace, parameters=scope.parameters), bound)


def _since(earlier: Point, point: Point) -> list[Point]:
    """Return the points after an earlier one. A walk yields a timeout without the tick before."""
    assert point.before is not None
    return [point] if point.before is earlier else [*_since(earlier, point.before), point]


def _record(history: History, before: Structure, step: Step, number: int) -> None:
    spend(_RECORD)
    history.record(step.action, step.arguments, before, number)
