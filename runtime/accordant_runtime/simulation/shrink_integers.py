"""Shrinking the integers of a failing schedule: `Deposit(1)` in place of `Deposit(2**64 + 1)`.

An input is replaced wherever it occurs, so values that must be equal stay equal. Messages that
carry values computed from it are left to the attempt, which delivers the latest message of the same
kind in place of one that was never sent.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import Any

from accordant_runtime.schedule import Schedule
from accordant_runtime.simulation.shrink import Attempt, Shrunk, shrink
from accordant_runtime.step import Deliver, Entry, Forge, Request, Timeout
from accordant_runtime.types import (
    ClassShape,
    IntegerShape,
    ListShape,
    MapShape,
    OptionShape,
    SetShape,
    Shape,
    TupleShape,
    Types,
    UnionShape,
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
        if name is not None and (not inputs_only or isinstance(step, Request | Forge)):
            content = getattr(step, name)
            changes[name] = _mapped(self._types.of_class(type(content)), content, rule)
        if answers := getattr(step, "answers", ()):
            changes["answers"] = tuple((q, _mapped(self._answers[q], a, rule)) for q, a in answers)
        rewritten: Entry = replace(step, **changes)
        return rewritten


_CONTENT: dict[type, str] = {
    Deliver: "message",
    Forge: "message",
    Request: "request",
    Timeout: "timer",
}


def _rank(number: int) -> tuple[int, bool]:
    return abs(number), number < 0


def _mapped(shape: Shape, value: Any, rule: Callable[[int], int]) -> Any:
    match shape:
        case IntegerShape():
            return rule(value)
        case TupleShape(parts=parts):
            return tuple(_mapped(p, v, rule) for p, v in zip(parts, value, strict=True))
        case ClassShape(make=make, ordered=False, names=names, parts=parts):
            fields = zip(names, parts, strict=True)
            return make(*(_mapped(part, getattr(value, name), rule) for name, part in fields))
        case OptionShape(content=content) if value is not None:
            return _mapped(content, value, rule)
        case SetShape(element=element):
            return frozenset(_mapped(element, one, rule) for one in value)
        case ListShape(element=element):
            return tuple(_mapped(element, one, rule) for one in value)
        case MapShape(key=key, value=entry):
            pair = TupleShape((key, entry))
            return frozen_map(shape, (_mapped(pair, one, rule) for one in value.items()))
        case UnionShape(cases=cases):
            return _mapped(cases[shape.index(value)], value, rule)
        case _:
            return value
