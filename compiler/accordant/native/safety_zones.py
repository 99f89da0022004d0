"""Zones for safety, which leave out the executions that they cannot hold.

The search covers each execution, with any lengths of ticks and any first readings, in which:

- at each tick, stored readings refer to no more instants than the instance has ticks;
- each clock keeps one rate, the least or the greatest;
- no comparison depends on the rounding of clocks to milliseconds;
- no readings of two clocks are equal, nor two with different offsets where whole options or sets
  are compared, or a variable is looked up in one or in a message.

A step that needs a value which its class lacks is left out, and the instance reports a limit.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from math import lcm

from accordant.finite.domains.integer_classes import Place
from accordant.finite.domains.integers import inputs
from accordant.finite.structure import Structure
from accordant.model.system import (
    Model,
    TimedOut,
)
from accordant.model.term import (
    Arithmetic,
    Symbol,
    Term,
    Var,
)
from accordant.native.build import TooLarge
from accordant.native.zone_translation import FAR, Form, Translation
from accordant.native.zone_values import (
    Code,
    Held,
    HeldValues,
    Plain,
)
from accordant.native.zones import Unsupported, Zones


def safety_zones(
    model: Model, start: Structure, claims: Collection[str] | None, ticks: int
) -> Zones:
    """Return the instance of `start` with some claims, or all. Raises `TooLarge`."""
    return _Safety(model, start, claims, ticks).zones()


class _Safety(Translation):
    header = "safety_zones.h"
    leads = False

    def _refuse_other_uses(self) -> None:
        super()._refuse_other_uses()
        classes = self._classes
        for action in (a for a in self._model.actions if not isinstance(a.trigger, TimedOut)):
            if any(classes.find((action.name, v)) in classes.timed for v in inputs(action)):
                raise Unsupported(f"an input of {action.name} stands in for a reading")

    def _held_values(self) -> HeldValues:
        return HeldValues(self._model, self._start, self._classes)

    def _codes(self, held: Collection[Held]) -> list[Code]:
        return self._exact_codes(held)

    def _initial(self, symbol: Symbol, value: int) -> Code:
        return Plain(value)

    def _missing(self, codes: Sequence[Code]) -> str:
        return "note_limit(BY_RANGE);w->lost=1;return 0;"

    def _computed(self, place: Place, term: Term) -> Term:
        raise Unsupported("a stored value is computed from readings, and is not one plus an offset")

    def _comparison(self, place: Place, same: bool, form: Form) -> Term:
        computed = (t for _, t in form if isinstance(t, Arithmetic) and self._clock(t) is None)
        if any(self._classes.is_timed(place, term) for term in computed):
            raise Unsupported("a reading is divided, or multiplied by a variable")
        return super()._comparison(place, same, form)

    def _key(self, place: Place, same: bool, form: Form, first: int) -> tuple[str, list[Var]]:
        return "0", []

    def _own_sizes(self) -> dict[str, int]:
        slow, fast = self._layout.rates
        period = lcm(slow, fast, 1 if self._layout.real is None else (slow + fast) // 2)
        period *= -(-1000 * fast // period)  # a unit is at most a microsecond
        cap = self._cap * period // slow
        if cap >= FAR or period >= FAR:
            raise TooLarge("the drift has too many digits for zones with such durations")
        return {
            "MATRICES": 1,
            "ORIGINS": self._clocks,
            "PERIOD": period,
            "CAP": cap,
        }
