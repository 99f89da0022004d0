"""Turns the path to a point into an execution of the model, without the steps it does not need."""

from collections.abc import Callable, Iterator, Sequence
from copy import copy
from dataclasses import dataclass
from typing import NamedTuple, cast

from accordant.finite import with_further_value
from accordant.finite.domains import Structure
from accordant.model.clocks import NANOSECONDS
from accordant.model.system import Model
from accordant.model.term import INT
from accordant.modelcheck.bugs.instances import Instance
from accordant.modelcheck.bugs.moves import Move
from accordant.modelcheck.bugs.stepper import Point, Stepper
from accordant.modelcheck.executions import ReplayError, is_broken, replay, shrunk, violations
from accordant.verdict import Step, Trace


@dataclass(slots=True)
class CompiledStep:
    """A step whose `values` and `message` are as C has them."""

    move: Move
    values: tuple[int, ...]
    message: int


class Found(NamedTuple):
    """A `point` of a search, whose path begins with the initial state `start` of an `instance`."""

    instance: Instance
    start: Structure
    point: Point


def is_certain(stepper: Stepper, point: Point) -> bool:
    """Whether the violation at a point does not depend on where the instance's values end."""
    assert point.broken is not None
    points = [point] if point.before is None else [point.before, point]
    trace = Trace(tuple(one.state for one in points), tuple(map(step_to, points[1:])))
    return is_broken(stepper.model, point.broken, trace)


def shortest[S: Point | CompiledStep](
    path: Sequence[S],
    attempt: Callable[[Sequence[S]], list[S] | None],
    tick: Move | None,
) -> list[S]:
    """Return a path with fewer steps to the same violation, and rounder ticks.

    `attempt` takes steps that are most like some others, and returns those up to the violation.
    """
    best = shrunk(path, attempt)
    for number in reversed(range(len(best))):
        for ticks in _rounder(tick, best, number):
            other = attempt([*best[:number], *ticks])
            if other is not None and len(other) <= number + len(ticks):
                best = other
                break
    return best


def with_fewer_steps(stepper: Stepper, last: Point) -> Point:
    """Return the end of the `shortest` path to a violation that a walk in Python has found."""
    if last.broken is None or not (path := last.path()):
        return last
    first = path[0].before
    stepper.watch((last.broken,))

    def taken(steps: Sequence[Point], newest: bool) -> list[Point] | None:
        point = first
        assert point is not None
        for like in steps:
            point = stepper.again(point, like, newest) or point
            if point.broken:
                break
        stepper.spend()
        return point.path() if point.broken else None

    def attempt(steps: Sequence[Point]) -> list[Point] | None:
        return taken(steps, False) or (taken(steps, True) if stepper.channels else None)

    return shortest(path, attempt, stepper.tick)[-1]


def _rounder[S: Point | CompiledStep](
    tick: Move | None, path: Sequence[S], number: int
) -> Iterator[list[S]]:
    """Yield the rest of a path with a rounder amount for its first step, if that is a tick.

    It then also takes the place of a tick that follows at once.
    """
    if tick is None or number >= len(path) or path[number].move is not tick:
        return
    first, *rest = path[number:]
    place = next(place for variable, place in tick.places.items() if variable.sort == INT)
    amount = cast(int, first.values[place])
    cases = [(amount, rest)]
    if rest and rest[0].move is tick:
        cases.insert(0, (amount + cast(int, rest[0].values[place]), rest[1:]))
    for whole, later in cases:
        for grain in (*(milliseconds * NANOSECONDS for milliseconds in (1000, 100, 10, 1)), 1):
            if (rounded := -(-whole // grain) * grain) <= max(2 * whole, NANOSECONDS):
                values = (*first.values[:place], rounded, *first.values[place + 1 :])
                rounder = copy(first)
                rounder.values = values
                yield [rounder, *later]


def execution(stepper: Stepper, start: Structure, last: Point) -> Trace:
    """Return the model's execution from `start` to a violation. Raises `ReplayError`."""
    trace = replayed(stepper.model, start, last)
    if trace is None or last.broken not in violations(stepper.model, trace):
        raise ReplayError("an execution to a violating state does not replay")
    return trace


def replayed(model: Model, start: Structure, last: Point) -> Trace | None:
    """Return the model's execution to a point, with as much capacity on links as it needs."""
    steps = [step_to(point) for point in last.path()]
    while (trace := replay(model, start, steps)) is None and model.positions is not None:
        if (size := len(start.carriers[model.positions])) > last.position:
            break
        for _ in range(size):
            start = with_further_value(model, start, model.positions)
    return trace


def step_to(point: Point) -> Step:
    """Return the step of the model that has led to a point."""
    assert point.move is not None
    action = point.move.origin
    return Step(action, dict(zip(action.parameters, point.values, strict=True)))
