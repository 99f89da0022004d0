"""Notices whether a stable phase still does anything new.

A step is *new* if it gives some variable, message or output a value that it has not had in this
phase. Numbers that grow without end must not count, or no livelock with rising terms would be
found. But a number that is on its way to a threshold or to another node's value must. So each kind
of number has a ceiling above all that it could be compared with, and those beyond it are alike.
So are the values that `fresh` makes in the phase.
"""

from collections.abc import Container, Hashable, Iterator, Mapping
from functools import lru_cache
from itertools import repeat
from typing import Any, Final

from accordant_runtime.contract import Module, shared_fields
from accordant_runtime.membership import parameters
from accordant_runtime.schedule import Schedule
from accordant_runtime.simulation.clocks import integers_in
from accordant_runtime.step import Request
from accordant_runtime.types import Types

from accordant.finite.domains import Structure, thresholds
from accordant.finite.steps import Change, Machine
from accordant.model.term import INT, Symbol

_MARGIN: Final = 16
"""The greatest literal of a counter."""


@lru_cache(maxsize=4)
def _largest_threshold(machine: Machine) -> int:
    """Return 0 with clocks, whose units are among the model's numbers."""
    return 0 if machine.model.clocks else max(map(abs, thresholds(machine.model)), default=0)


def magnitudes(machine: Machine, module: Module, schedule: Schedule) -> tuple[int, int]:
    """Return the largest integer among a run's literals and constants, and also its inputs."""
    cluster = schedule.cluster
    shared = [getattr(cluster, field) for field in shared_fields(module).values()]
    given = [parameters(module, cluster), shared, [dict(c) for c in schedule.constants.values()]]
    literals = Types(module).table.get("int", ())
    inputs = [
        (step.request if isinstance(step, Request) else None, getattr(step, "answers", ()))
        for step in schedule.steps
    ]
    fixed = max([_largest_threshold(machine), *map(abs, integers_in((given, literals)))])
    return fixed, max([fixed, *map(abs, integers_in(inputs))])


class Progress:
    """The values that a phase has written since it began in `state`.

    `largest` bounds the integers that the run was given. With clocks the stored ones are left out,
    since readings are among them. `fresh` has the values that the phase has made.
    """

    def __init__(
        self, machine: Machine, state: Structure, largest: int, fresh: Container[str] = ()
    ) -> None:
        model, self._fresh = machine.model, fresh
        if model.clocks is None:
            largest = max([largest, *map(abs, _stored_integers(model.symbols, state))])
        self._ceilings = {
            sort: max(_number(value) for value in state.carriers[sort]) + _MARGIN
            for sort in model.orders
        }
        self._ceilings[INT] = 2 * largest + _MARGIN
        self._highest = max(self._ceilings.values())
        self._written: set[Hashable] = set()

    def is_new(self, changes: Mapping[Symbol, Change]) -> bool:
        """Record the changes of a step; return whether one of them is new."""
        written, count = self._written, len(self._written)
        for symbol, change in changes.items():
            ceilings = [self._ceilings.get(s, self._highest) for s in symbol.arguments]
            top = self._ceilings.get(symbol.result, self._highest)
            values = ((row, _clipped(value, top, self._fresh)) for row, value in change.put.items())
            facts = (*((r, True) for r in change.gained), *((r, False) for r in change.lost))
            for row, value in (*values, *facts):
                written.add((symbol, value, *map(_clipped, row, ceilings, repeat(self._fresh))))
        return len(written) > count


def _number(value: Any) -> int:
    return int(getattr(value, "number", value))


def _stored_integers(symbols: tuple[Symbol, ...], state: Structure) -> Iterator[int]:
    for symbol in symbols:
        if symbol.mutable:
            table = state.functions.get(symbol)
            rows = state.relations[symbol] if table is None else table.items()
            yield from integers_in(list(rows))


def _clipped(value: Any, ceiling: int, fresh: Container[str]) -> Hashable:
    """Return a value in which all numbers and lengths beyond the ceiling are alike."""
    if isinstance(value, str):
        return "" if value in fresh else value
    if isinstance(value, int):
        return max(-ceiling, min(value, ceiling))
    if isinstance(value, tuple):
        return tuple(_clipped(part, ceiling, fresh) for part in value[:ceiling])
    if isinstance(value, frozenset):
        return frozenset(_clipped(part, ceiling, fresh) for part in value)
    if hasattr(value, "number"):  # of an ordered type
        return min(value.number, ceiling), getattr(value, "owner", None)
    other: Hashable = value
    return other
