"""Zones for liveness, which have all executions: what they cannot hold becomes vague.

See liveness_zones.h. A row is looked up by the form of its readings, so the model must compare
readings explicitly wherever two of them may be equal.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from itertools import product
from typing import Final

from accordant.finite.domains.clock_taint import arbitrary_symbols
from accordant.finite.domains.collections import computed_sorts
from accordant.finite.domains.integer_classes import Place
from accordant.finite.structure import Structure
from accordant.model.clocks import (
    is_any_value,
)
from accordant.model.formulas.forms import rebuild
from accordant.model.system import (
    Model,
)
from accordant.model.term import (
    INT,
    Apply,
    Arithmetic,
    Element,
    Number,
    Symbol,
    Term,
    Var,
    equal,
    free_variables,
    symbols_of,
)
from accordant.native.zone_translation import FAR, Form, Translation
from accordant.native.zone_values import (
    LONG,
    SEVERAL,
    UNKNOWN,
    Code,
    Held,
    HeldValues,
    Plain,
    Vague,
)
from accordant.native.zones import Zones

_AGES: Final = range(3)
"""The ages of a vague value."""


def liveness_zones(model: Model, start: Structure, instants: int, aligned: bool) -> Zones:
    """Return the instance of `start`, whose zones keep so many `instants`. Raises `TooLarge`.

    Clocks that are `aligned` have no drift and no rounding.
    """
    return _Liveness(model, start, instants, aligned).zones()


def _long(values: Iterable[Held]) -> set[Held]:
    """Return the values that are vague because of their magnitude."""
    return {value for value in values if abs(value.offset) >= LONG}


class _VagueValues(HeldValues):
    """The values of the classes, among which those that are too long are unknown."""

    def is_offset(self, place: Place, term: Arithmetic, amount: Var | None) -> bool:
        """See `HeldValues`. Two values that are too long must not cancel."""
        sides = (self.of_term(place, side, amount) for side in (term.left, term.right))
        return super().is_offset(place, term, amount) and not any(map(_long, sides))

    def of_term(self, place: Place, term: Term, amount: Var | None = None) -> set[Held]:
        """See `HeldValues`."""
        return set(SEVERAL) if is_any_value(term) else super().of_term(place, term, amount)

    def _add_inputs(self, model: Model) -> None:
        super()._add_inputs(model)
        for marker in (symbol for symbol in model.symbols if symbol.kind == "arbitrary"):
            self._add((marker, 0), SEVERAL)

    def _storable(self, values: set[Held]) -> set[Held]:
        if long := _long(values):
            return values - long | SEVERAL
        return values


class _Liveness(Translation):
    header = "liveness_zones.h"
    leads = True

    def __init__(self, model: Model, start: Structure, instants: int, aligned: bool) -> None:
        super().__init__(model, start, (), instants)
        self._keys: dict[tuple[Place, bool, Form], int] = {}
        self._aligned = aligned
        self._unknown_at_first = arbitrary_symbols(model)

    def _clock_symbols(self) -> list[Symbol]:
        """See `Translation`. Only those that some step reads matter, but one is needed."""
        read = set[Symbol]()
        for action in self._model.actions:
            values = (u.value for u in action.updates if u.symbol.kind != "clock")
            contents = (content.formula for content in action.contents)
            terms = (action.guard, action.assumption, action.sets, action.above, *values, *contents)
            read.update(*map(symbols_of, terms))
        every = super()._clock_symbols()
        return [
            c for c in every if c in read or (c == self._layout.real and self._layout.stamps)
        ] or every[:1]

    def _held_values(self) -> HeldValues:
        return _VagueValues(self._model, self._start, self._classes)

    def _codes(self, held: Collection[Held]) -> list[Code]:
        old = {
            (number, age, offset)
            for clock, offset in held
            if clock is not None
            for number, age in product(self._numbers[clock], _AGES)
        }
        unknown = (Vague(None, age) for age in _AGES)
        return [*self._exact_codes(held), *(Vague(*one) for one in sorted(old)), *unknown]

    def _initial(self, symbol: Symbol, value: int) -> Code:
        return UNKNOWN if abs(value) >= LONG or symbol in self._unknown_at_first else Plain(value)

    def _missing(self, codes: Sequence[Code]) -> str:
        return f"return {codes.index(UNKNOWN)};"

    def _value(self, place: Place, term: Term, whole: bool = False) -> Term:
        if is_any_value(term) or _long(self._values(place, term)):
            return self._unknown()
        return super()._value(place, term, whole)

    def _computed(self, place: Place, term: Term) -> Term:
        match term:
            case Arithmetic(operator="//", left=left, right=Number(value=by)) if by > 0:
                return self._call(f"divided({{0}},{by}ll)", INT, self._value(place, left))
            case _:
                return self._unknown()

    def _unknown(self) -> Term:
        return self._call(f"({UNKNOWN})", INT)

    def _applied(self, place: Place, term: Apply) -> Term:
        if term.symbol.kind != "arbitrary":
            return super()._applied(place, term)
        value = self._term(place, term.arguments[0])
        return equal(value, Element(str(UNKNOWN), value.sort))

    def _key(self, place: Place, same: bool, form: Form, first: int) -> tuple[str, list[Var]]:
        """See `Translation`. A bound variable may stand for readings that have one vague value."""

        def bare(term: Term) -> Term:  # without a tick's parameters, which its translation lacks
            read = self._clock(term)
            return read.clock if read else rebuild(term, bare)

        free = sorted({v for _, term in form for v in free_variables(bare(term))}, key=str)
        fixed = {v for a in self._model.actions if a.name == place for v in a.parameters}
        named = [v for v in free if v.sort not in computed_sorts(self._model)]
        if not fixed.issuperset(v for v in free if v not in named):
            return "0", []
        key = f"scrambled({self._keys.setdefault((place, same, form), len(self._keys) + 1)})"
        for number in range(len(named)):
            key = f"scrambled({key}+{{{first + number}}})"
        return key, named

    def _own_sizes(self) -> dict[str, int]:
        slow, fast = self._layout.rates
        cap = self._cap
        if self._clocks > 1 and not self._aligned:  # see `kept_instants`
            cap = (cap + 2) * fast // slow + 2
        cap = min(cap, FAR - 1)  # any cap keeps all executions
        return {
            "MATRICES": self._clocks,
            "ORIGINS": 1,
            "ALIGNED": int(self._aligned),
            "CAP": cap,
        }
