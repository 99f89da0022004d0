"""The values that each class of integers can hold in an instance with zones."""

from collections.abc import Iterable
from dataclasses import dataclass
from itertools import product
from typing import Final, NamedTuple, cast

from accordant.finite.domains import IntegerClasses, Place, Row, Slot, Structure, inputs
from accordant.model.clocks import ClockLayout, is_clock
from accordant.model.formulas.forms import instantiate
from accordant.model.system import (
    Action,
    Model,
    TimedOut,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    Apply,
    Arithmetic,
    Ite,
    Number,
    Operation,
    Symbol,
    Term,
    Var,
    calculate,
    conjunction,
    conjuncts,
    free_variables,
)

LONG: Final = 1 << 38
"""The limit on an offset's magnitude, which keeps it clear of the tag."""

_ROUNDS: Final = 8
"""The most iterations of the fixpoint in `HeldValues`."""

_MOST: Final = 64
"""The most values of one class that holds readings."""


class Held(NamedTuple):
    """Any reading of the `clock` of a role plus an `offset`; without a clock, just that number."""

    clock: Symbol | None
    offset: int


SEVERAL: Final = frozenset({Held(None, 0), Held(None, 1)})
"""What an unknown value counts as: several values, so that it is not compared by form."""


@dataclass(frozen=True, slots=True)
class Plain:
    """A number that is no reading."""

    value: int

    def __str__(self) -> str:
        return str(self.value)


@dataclass(frozen=True, slots=True)
class Reading:
    """What the clock with a number read at an instant, plus an offset."""

    clock: int
    instant: int
    offset: int

    def __str__(self) -> str:
        return f"READING({self.clock},{self.instant}){self.offset:+}"


type Code = Plain | Reading
"""A value as zones.h has it. Its text is a constant expression of C, and names it in its sort."""


class ClockRead(NamedTuple):
    """A term reads an exact `clock`, perhaps `later`, after the tick. It counts these `units`."""

    clock: Apply
    later: bool
    units: int


def clock_read(layout: ClockLayout, term: Term, amount: Var | None) -> ClockRead | None:
    """Return how a term reads a clock, if that is all it does. `amount`: the tick's, in a tick."""
    match term:
        case Arithmetic(operator="//", left=left, right=right) if right == Number(layout.units):
            found = clock_read(layout, left, amount)
            return None if found is None or found.units == 1 else found._replace(units=1)
        case Arithmetic(operator="+", left=Apply() as clock, right=gain) if is_clock(clock):
            return ClockRead(clock, True, layout.units) if amount in free_variables(gain) else None
        case Apply() if is_clock(term):
            return ClockRead(term, False, layout.units)
        case _:
            return None


class HeldValues:
    """The values of each class, as far as a few iterations find them. Others may be missing."""

    def __init__(self, model: Model, start: Structure, classes: IntegerClasses) -> None:
        assert model.clocks is not None
        self._layout = model.clocks
        self._classes = classes
        self._range = {Held(None, cast(int, value)) for value in start.carriers[INT]}
        self._held: dict[Slot, set[Held]] = {}
        self._add_initial(model, start)
        self._add_inputs(model)
        for _ in range(_ROUNDS):
            for slot, place, term in classes.sources:
                if slot in classes.timed:
                    found = self.of_class(slot) | self.of_term(place, term)
                    found = set(sorted(found, key=_nearest_first)[:_MOST])
                elif isinstance(term, Number):
                    found = self.of_class(slot) | {Held(None, term.value)}
                else:
                    found = self.of_class(slot) | self._range
                self._held[slot] = found

    def of_class(self, slot: Slot) -> set[Held]:
        """Return the values of the class of a slot."""
        return self._held.get(self._classes.find(slot), set())

    def of_term(self, place: Place, term: Term, amount: Var | None = None) -> set[Held]:
        """Return the values of an integer term. For `amount`, see `clock_read`."""
        if (read := clock_read(self._layout, term, amount)) is not None:
            return {Held(read.clock.symbol, 0)}
        match term:
            case Number(value=value):
                return {Held(None, value)}
            case Ite(then=then, otherwise=otherwise):
                return self.of_term(place, then, amount) | self.of_term(place, otherwise, amount)
            case Arithmetic(operator=operator, left=left, right=right):
                if self._classes.is_timed(place, term) and not self.is_offset(place, term, amount):
                    return set(SEVERAL)
                pairs = product(
                    self.of_term(place, left, amount), self.of_term(place, right, amount)
                )
                return {
                    Held(a.clock or b.clock, calculate(operator, a.offset, b.offset))
                    for a, b in pairs
                }
            case _:
                slot = self._classes.of(place, term)
                if slot is None or isinstance(term, Operation):
                    return self._range
                if slot in self._classes.timed:
                    return self.of_class(slot)
                return self.of_class(slot) or self._range

    def is_offset(self, place: Place, term: Arithmetic, amount: Var | None) -> bool:
        """Whether a term is a reading plus or minus a plain value."""
        left = self._classes.is_timed(place, term.left)
        right = self._classes.is_timed(place, term.right)
        return left != right and term.operator in (("+", "-") if left else ("+",))

    def _add(self, slot: Slot, values: Iterable[Held]) -> None:
        self._held.setdefault(self._classes.find(slot), set()).update(values)

    def _add_initial(self, model: Model, start: Structure) -> None:
        for symbol in model.symbols:
            if symbol.result == BOOL:
                rows: Iterable[Row] = start.relations[symbol] if INT in symbol.arguments else ()
            else:
                rows = [(*row, value) for row, value in start.functions[symbol].items()]
            for row, (column, sort) in product(rows, enumerate((*symbol.arguments, symbol.result))):
                if sort == INT and isinstance(value := row[column], int):
                    self._add((symbol, column), [Held(None, value)])

    def _add_inputs(self, model: Model) -> None:
        for action in (a for a in model.actions if not isinstance(a.trigger, TimedOut)):
            for variable in inputs(action):
                self._add((action.name, variable), self._allowed(action, variable))

    def _allowed(self, action: Action, variable: Var) -> set[Held]:
        """Return the values of an input, without those that a part of the guard rules out."""
        own = conjunction(p for p in conjuncts(action.guard) if free_variables(p) == {variable})
        return {v for v in self._range if instantiate(own, {variable: Number(v.offset)}) != FALSE}


def _nearest_first(value: Held) -> tuple[int, str]:
    return abs(value.offset), str(value)
