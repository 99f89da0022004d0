"""When a turn of a cycle with times can be taken again and again, each time later.

In each turn a value *gains* an amount that depends only on the *band* in which it lies. *Fixed*
values, up to a threshold, gain nothing. Those of slow clocks gain what these clocks do. With drift
there is a third band, further up, for fast clocks. The bands are further apart than any comparison
of two values reaches, and higher ones gain more. So such a comparison has the same result in every
turn, and a value plus an offset stays in its band.

Other terms, such as `now + duration` or `now >= 2 * until`, are linear in the number of turns. They
get conditions of their own: a stored one gains what its band does, and a comparison moves away from
the point at which its result would change.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import product

from accordant.finite.domains.clock_taint import (
    arbitrary_inputs,
)
from accordant.finite.domains.integer_classes import IntegerClasses
from accordant.model.clocks import ClockLayout, Ticked
from accordant.model.system import (
    Action,
)
from accordant.model.term import (
    INT,
    ZERO,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Ite,
    Number,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    disjunction,
    equal,
    forall,
    free_variables,
    ite,
    negation,
    subterms,
    symbols_of,
)
from accordant.native.zone_values import LONG, clock_read

_LOW, _MIDDLE, _GAIN, _MORE, KEPT, REAL_LOW, REAL_GAIN = UNKNOWNS = tuple(
    Apply(Symbol(f"lasso's {name}", (), INT, mutable=False), ())
    for name in ("low", "middle", "gain", "more", "first message", "real low", "real gain")
)
"""Unknowns of the solver.

Values up to `_LOW` are fixed. Those up to `_MIDDLE` gain `_GAIN` in one period, and greater ones
`_MORE` than that. `REAL_LOW` and `REAL_GAIN` are the same for stamps of real time. Messages with
readings below `KEPT` are dropped before the last turn.
"""


class Irregular(Exception):
    """A term is not known to change by the same amount in each turn."""


@dataclass(frozen=True, slots=True)
class Bands:
    """The bands of values, more than `reach` apart. With `drift`, fast clocks have their own."""

    reach: int
    drift: bool

    def ordered(self, least: int) -> Term:
        """Return what the unknowns must satisfy if clocks gain at `least` so much."""
        gains = at_most(Number(least), _GAIN), at_most(ZERO, _MORE)
        return conjunction((at_most(ZERO, _LOW), at_most(self._above(_LOW), _MIDDLE), *gains))

    def gain(self, value: Term) -> Term:
        """Return what a value gains in one period."""
        moving: Term = _GAIN
        if self.drift:
            moving = ite(at_most(value, _MIDDLE), _GAIN, arithmetic("+", _GAIN, _MORE))
        return ite(at_most(value, _LOW), ZERO, moving)

    def moves(self, value: Term) -> Term:
        """Return that a value is well inside the band of a clock, for a whole period."""
        is_recent = negation(at_most(value, self._above(_LOW)))
        if not self.drift:
            return is_recent
        is_slow = at_most(self._above(arithmetic("+", value, _GAIN)), _MIDDLE)
        is_fast = negation(at_most(value, self._above(_MIDDLE)))
        return conjunction((is_recent, disjunction((is_slow, is_fast))))

    def is_banded(self, value: Term) -> Term:
        """Return that a value is fixed or `moves`."""
        return disjunction((at_most(value, _LOW), self.moves(value)))

    def _above(self, value: Term) -> Term:
        return arithmetic("+", value, Number(self.reach))


class Repetition:
    """The conditions under which the steps of one action repeat. `classes` has that action."""

    def __init__(
        self, clocks: ClockLayout, classes: IntegerClasses, bands: Bands, action: Action
    ) -> None:
        self._clocks = clocks
        self._classes = classes
        self._bands = bands
        self._action = action
        self._amount = action.trigger.amount if isinstance(action.trigger, Ticked) else None

    def conditions(self) -> Iterator[Term]:
        """Yield formulas over the action's parameters. Raises `Irregular`."""
        bands = self._bands
        place = self._action.name
        for variable in self._action.parameters:
            if variable in arbitrary_inputs(self._action):
                yield bands.is_banded(variable)
        stored = (t for slot, at, t in self._classes.sources if at == place and self._is_timed(t))
        for term in dict.fromkeys(stored):
            if not self._shapes(term) <= {(), (1,)} or _has_long_number(term):
                gains = equal(bands.gain(term), self._gain(term))
                yield self._everywhere(conjunction((bands.is_banded(term), gains)))
        for test in dict.fromkeys(test for at, test in self._classes.tests if at == place):
            difference = Arithmetic("-", test.left, test.right)
            if self._is_timed(difference) and not all(map(_is_even, self._shapes(difference))):
                gain = self._gain(difference)
                yield self._everywhere(_keeps(AtMost(test.left, test.right), gain))
                if isinstance(test, Equal):
                    back = arithmetic("-", ZERO, gain)
                    yield self._everywhere(_keeps(AtMost(test.right, test.left), back))
        for at, term in self._classes.operands:
            if at == place and self._is_timed(term):
                raise Irregular

    def _is_timed(self, term: Term) -> bool:
        if self._clocks.real in symbols_of(term):
            return False  # stamps are only ever compared with real time, plus an offset
        return self._classes.is_timed(self._action.name, term)

    def _is_value(self, term: Term) -> bool:
        is_copy = isinstance(term, Var | Apply)
        return is_copy or clock_read(self._clocks, term, self._amount) is not None

    def _shapes(self, term: Term) -> set[tuple[int, ...]]:
        """Return the factors of the timed values in each branch; a zero if it is not linear."""
        if not self._is_timed(term):
            return {()}
        if self._is_value(term):
            return {(1,)}
        match term:
            case Ite(then=then, otherwise=otherwise):
                return self._shapes(then) | self._shapes(otherwise)
            case Arithmetic(operator="+" | "-", left=left, right=right):
                sign = 1 if term.operator == "+" else -1
                pairs = product(self._shapes(left), self._shapes(right))
                return {(*first, *(sign * factor for factor in second)) for first, second in pairs}
            case _:
                return {(0,)}

    def _gain(self, term: Term) -> Term:
        """Return what a term gains in one period, given what its values do."""
        if not self._is_timed(term):
            return ZERO
        if self._is_value(term):
            return self._bands.gain(term)
        match term:
            case Ite(condition=condition, then=then, otherwise=otherwise):
                return ite(condition, self._gain(then), self._gain(otherwise))
            case Arithmetic(operator="+" | "-", left=left, right=right):
                return arithmetic(term.operator, self._gain(left), self._gain(right))
            case Arithmetic(operator="*", left=left, right=Number() as factor):
                return arithmetic("*", self._gain(left), factor)
            case _:
                raise Irregular

    def _everywhere(self, formula: Term) -> Term:
        """Return that a formula holds for all values of the variables that are no parameters."""
        others = sorted(free_variables(formula) - set(self._action.parameters), key=str)
        if any(variable.sort == INT for variable in others):
            raise Irregular
        return forall(others, formula)


def _is_even(factors: tuple[int, ...]) -> bool:
    """Whether a sum with these factors is one value, or the difference of two."""
    return sorted(factors) in ([], [1], [-1], [-1, 1])


def _has_long_number(term: Term) -> bool:
    return any(isinstance(part, Number) and abs(part.value) >= LONG for part in subterms(term))


def _keeps(test: Term, gain: Term) -> Term:
    """Return that `left <= right` keeps its result if `left` gains so much more than `right`."""
    return ite(test, at_most(gain, ZERO), at_most(ZERO, gain))
