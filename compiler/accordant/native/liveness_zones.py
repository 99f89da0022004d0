"""Zones for liveness, in which what a zone cannot hold becomes vague (see zones.h).

They have each execution in which every clock keeps the least or the greatest rate, and no
comparison depends on rounding. Only options and messages may have readings as columns.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from itertools import product
from typing import Final, cast

from accordant.finite.integer_classes import Place
from accordant.finite.ranges import computed_sorts
from accordant.finite.structure import Structure
from accordant.model.clocks import (
    is_any_value,
)
from accordant.model.forms import rebuild
from accordant.model.system import (
    Model,
)
from accordant.model.term import (
    BOOL,
    INT,
    Apply,
    Arithmetic,
    Number,
    Term,
    Var,
    free_variables,
)
from accordant.native.zone_translation import FAR, Form, Translation, table_name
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
from accordant.native.zones import TIME, Zones

_AGES: Final = range(3)
"""The ages of a vague value."""


def liveness_zones(model: Model, start: Structure, instants: int) -> Zones:
    """Return the instance of `start`, whose zones keep so many `instants`. Raises `TooLarge`."""
    return _Liveness(model, start, instants).zones()


def _long(values: Iterable[Held]) -> set[Held]:
    """Return the values that are vague because of their magnitude."""
    return {value for value in values if abs(value.offset) >= LONG}


class _VagueValues(HeldValues):
    """The values of the classes, among which those that are too long are unknown."""

    has_long = False

    def is_offset(self, place: Place, term: Arithmetic, amount: Var | None) -> bool:
        """See `HeldValues`. Two values that are too long must not cancel."""
        sides = (self.of_term(place, side, amount) for side in (term.left, term.right))
        return super().is_offset(place, term, amount) and not any(map(_long, sides))

    def of_term(self, place: Place, term: Term, amount: Var | None = None) -> set[Held]:
        """See `HeldValues`."""
        return set(SEVERAL) if is_any_value(term) else super().of_term(place, term, amount)

    def _storable(self, values: set[Held]) -> set[Held]:
        if long := _long(values):
            self.has_long = True
            return values - long | SEVERAL
        return values


class _Liveness(Translation):
    leads = True

    def __init__(self, model: Model, start: Structure, instants: int) -> None:
        super().__init__(model, start, (), instants)
        self._keys: dict[tuple[Place, bool, Form], int] = {}
        if cast(_VagueValues, self._held).has_long:
            self._uneven.add("initial")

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

    def _initial(self, value: int) -> Code:
        return UNKNOWN if abs(value) >= LONG else Plain(value)

    def _missing(self, codes: Sequence[Code]) -> str:
        return f"return {codes.index(UNKNOWN)};"

    def _value(self, place: Place, term: Term, whole: bool = False) -> Term:
        if is_any_value(term) or _long(self._values(place, term)):
            return self._unknown(place)
        return super()._value(place, term, whole)

    def _computed(self, place: Place, term: Term) -> Term:
        match term:
            case Arithmetic(operator="//", left=left, right=Number(value=by)) if by > 0:
                self._uneven.add(place)
                return self._call(f"divided({{0}},{by}ll)", INT, self._value(place, left))
            case _:
                return self._unknown(place)

    def _unknown(self, place: Place) -> Term:
        self._uneven.add(place)
        return self._call(f"({UNKNOWN})", INT)

    def _found(self, place: Place, atom: Apply, sought: Term, value: Term) -> Iterable[Term]:
        """Return that a reading which was found in an option is the one that was looked for.

        Different readings can have one vague value, so that is a guess.
        """
        only_names = isinstance(sought, Var) and (place, sought) not in self._sought
        if only_names or atom.symbol.kind not in ("variable", "output", "requested"):
            return ()
        key, named = self._key(place, True, ((1, atom),), 2)
        text = f"(tag_of({table_name(value.sort)}[{{1}}])<VAGUE_TAGS||guessed(w->cases,{key}))"
        return (self._call(text, BOOL, Apply(TIME, ()), value, *named),)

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
        period = self._period()
        cap = self._cap * period // self._layout.rates[0]
        return {"LOOSE": 1, "PERIOD": period, "CAP": min(cap, FAR - 1)}  # any cap is sound
