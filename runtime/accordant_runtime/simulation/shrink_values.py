"""Shrinks the values in a failing schedule: its integers, and its requests' lists and maps.

`Deposit(2**64 + 1)` becomes `Deposit(1)`. An integer is replaced wherever it occurs, so values that
must be equal stay equal. Messages that carry values computed from it are left to the attempt, which
delivers the latest message of the same kind in place of one that was never sent.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from typing import Any

from accordant_runtime.contract import question_of
from accordant_runtime.frozen import FrozenMap
from accordant_runtime.schedule import Schedule
from accordant_runtime.simulation.shrink import Attempt, Shrunk, shrink
from accordant_runtime.step import Deliver, Entry, Forge, Request, Timeout
from accordant_runtime.types import (
    IntegerShape,
    ListShape,
    MapShape,
    SetShape,
    Shape,
    Types,
    assembled,
    components,
    frozen_map,
)

_BISECTIONS = 32
"""Enough to find a threshold of nine digits exactly."""


def shrink_integers(types: Types, shrunk: Shrunk, attempt: Attempt, max_replays: int) -> Shrunk:
    """Return `shrunk` with inputs closer to zero, within `max_replays` in total."""
    work = _Lowering(types, shrunk.schedule, attempt, max_replays - shrunk.replays)
    while any(work.lower(number) for number in reversed(work.inputs())):
        pass
    if work.schedule is shrunk.schedule or not work.left:
        minimal = shrunk.minimal and work.schedule is shrunk.schedule
        return Shrunk(work.schedule, max_replays - work.left, minimal)
    again = shrink(work.schedule, attempt, max_replays=work.left)
    return replace(again, replays=max_replays - work.left + again.replays)


class _Lowering:
    """The simplest schedule so far that still fails; `left` is the number of replays allowed."""

    def __init__(self, types: Types, schedule: Schedule, attempt: Attempt, left: int) -> None:
        self._types = types
        self._answers = types.answers()
        self._attempt = attempt
        self.schedule = schedule
        self.left = left

    def inputs(self) -> list[int]:
        """Return the integers in requests, forged messages and answers, nearest to zero first."""
        found: set[int] = set()

        def note(number: int) -> int:
            found.add(number)
            return number

        for step in self.schedule.steps:
            self._rewritten(step, note, inputs_only=True)
        return sorted(found, key=_rank)

    def lower(self, number: int) -> bool:
        """Replace an input by one closer to zero; return whether the schedule still failed."""
        if self._any(number, (0, 1, -1, 2, -2, 3, -3, *self.inputs())):
            return True
        sign, low, high = -1 if number < 0 else 1, 3, abs(number)
        if self._any(number, (sign * 10**digits for digits in range(1, 10))):
            return True
        if high.bit_length() > _BISECTIONS:
            return False
        while high - low > 1:
            middle = (low + high) // 2
            if self._any(sign * high, (sign * middle,)):
                high = middle
            else:
                low = middle
        return high < abs(number)

    def _any(self, old: int, candidates: Iterable[int]) -> bool:
        return any(_rank(new) < _rank(old) and self._fails(old, new) for new in candidates)

    def _fails(self, old: int, new: int) -> bool:
        if self.left <= 0:
            return False
        self.left -= 1
        steps = [self._rewritten(s, lambda n: new if n == old else n) for s in self.schedule.steps]
        failed = self._attempt(self.schedule.with_steps(tuple(steps)))
        if failed is not None:
            self.schedule = self.schedule.with_steps(failed)
        return failed is not None

    def _rewritten(self, step: Any, rule: Callable[[int], int], inputs_only: bool = False) -> Entry:
        """Return a step with `rule` applied to its integers."""
        changes: dict[str, Any] = {}
        name = _CONTENT.get(type(step))
        if name is not None and (not inputs_only or _is_input(self._types, step)):
            content = getattr(step, name)
            changes[name] = _mapped(self._types.of_class(type(content)), content, rule)
        if answers := getattr(step, "answers", ()):
            changes["answers"] = tuple(
                (q, _mapped(self._answers[question_of(q)], a, rule)) for q, a in answers
            )
        rewritten: Entry = replace(step, **changes)
        return rewritten


_CONTENT: dict[type, str] = {
    Deliver: "message",
    Forge: "message",
    Request: "request",
    Timeout: "timer",
}


def _is_input(types: Types, step: Entry) -> bool:
    """Whether the values in a step come from outside; those in the steps of calls do not."""
    if isinstance(step, Request):
        return not types.calls.hides(type(step.request))
    return isinstance(step, Forge)


def _rank(number: int) -> tuple[int, bool]:
    return abs(number), number < 0


def _mapped(shape: Shape, value: Any, rule: Callable[[int], int]) -> Any:
    if isinstance(shape, IntegerShape):
        return rule(value)
    parts = [_mapped(part, inner, rule) for part, inner in components(shape, value)]
    return assembled(shape, parts) if parts else value


def shrink_collections(types: Types, shrunk: Shrunk, attempt: Attempt, max_replays: int) -> Shrunk:
    """Return `shrunk` with shorter lists and smaller maps, within `max_replays` in total."""
    schedule, replays = shrunk.schedule, shrunk.replays
    candidates = _candidates(types, schedule)
    while replays < max_replays and (steps := next(candidates, None)) is not None:
        replays += 1
        failed = attempt(schedule.with_steps(steps))
        if failed is not None:
            schedule = schedule.with_steps(failed)
            candidates = _candidates(types, schedule)
    if schedule is shrunk.schedule or replays == max_replays:
        return Shrunk(schedule, replays, shrunk.minimal and schedule is shrunk.schedule)
    again = shrink(schedule, attempt, max_replays=max_replays - replays)
    return replace(again, replays=replays + again.replays)


def _candidates(types: Types, schedule: Schedule) -> Iterator[tuple[Entry, ...]]:
    steps = schedule.steps
    for index, step in enumerate(steps):
        if isinstance(step, Request) and _is_input(types, step):
            for request in _smaller(types.of_class(type(step.request)), step.request):
                yield _with(steps, index, replace(step, request=request))


def _smaller(shape: Shape, value: Any) -> Iterator[Any]:
    """Yield the value without one element of a list or one entry of a map, at any depth."""
    if isinstance(shape, ListShape):
        yield from (value[:index] + value[index + 1 :] for index in range(len(value)))
    if isinstance(shape, MapShape):
        for key in value:
            yield FrozenMap({at: part for at, part in value.items() if at != key})
            for part in _smaller(shape.value, value[key]):
                yield frozen_map(shape, (*value.items(), (key, part)))
    elif not isinstance(shape, SetShape):
        parts = components(shape, value)
        for index, part in enumerate(parts):
            for one in _smaller(*part):
                yield assembled(shape, _with(tuple(inner for _, inner in parts), index, one))


def _with(parts: tuple[Any, ...], index: int, part: object) -> tuple[Any, ...]:
    return (*parts[:index], part, *parts[index + 1 :])
