"""Shrinking the lists and maps in the requests of a failing schedule, one element at a time.

Messages that carry such a value are left to the attempt, which delivers the latest message of the
same kind in place of one that was never sent.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from accordant_runtime.frozen import FrozenMap
from accordant_runtime.schedule import Schedule
from accordant_runtime.simulation.shrink import Attempt, Shrunk, shrink
from accordant_runtime.step import Entry, Request
from accordant_runtime.types import (
    ClassShape,
    ListShape,
    MapShape,
    OptionShape,
    Shape,
    TupleShape,
    Types,
    UnionShape,
    frozen_map,
)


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
        if isinstance(step, Request):
            for request in _smaller(types.of_class(type(step.request)), step.request):
                yield _with(steps, index, replace(step, request=request))


def _smaller(shape: Shape, value: Any) -> Iterator[Any]:
    """Yield the value without one element of a list or one entry of a map, at any depth."""
    match shape:
        case ListShape(element=element):
            yield from (value[:index] + value[index + 1 :] for index in range(len(value)))
            yield from _smaller(TupleShape((element,) * len(value)), value)
        case MapShape(value=entry):
            for key in value:
                yield FrozenMap({at: part for at, part in value.items() if at != key})
                for part in _smaller(entry, value[key]):
                    yield frozen_map(shape, (*value.items(), (key, part)))
        case TupleShape(parts=parts):
            for index, inner in enumerate(parts):
                yield from (_with(value, index, part) for part in _smaller(inner, value[index]))
        case ClassShape(make=make, names=names, parts=parts):
            fields = tuple(getattr(value, name) for name in names)
            yield from (make(*smaller) for smaller in _smaller(TupleShape(parts), fields))
        case UnionShape(cases=cases):
            yield from _smaller(cases[shape.index(value)], value)
        case OptionShape(content=content) if value is not None:
            yield from _smaller(content, value)
        case _:
            pass


def _with(parts: tuple[Any, ...], index: int, part: object) -> tuple[Any, ...]:
    return (*parts[:index], part, *parts[index + 1 :])
