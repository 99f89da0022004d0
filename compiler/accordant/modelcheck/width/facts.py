"""States as sets of facts, and the test of whether a state shows anything new.

A *fact* is a row of a relation, or the value of a function at one row. A set of facts is an integer
with one bit for each. There must be finitely many, so an integer counts only by its place among the
spec's constants, a long list by its ends, and a reading of a clock by its age.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Hashable, Iterable, Mapping, Sequence, Set
from enum import IntEnum
from typing import cast

from accordant.finite.domains.clock_taint import has_ticks, timed_symbols
from accordant.finite.domains.integer_classes import IntegerClasses
from accordant.finite.domains.integers import integer_range, is_keyed, lookup
from accordant.finite.domains.ticks import durations
from accordant.finite.steps.stepping import Change
from accordant.finite.structure import Row, Structure, Value
from accordant.model.system import Model
from accordant.model.term import BOOL, Symbol

_RADIUS = 3
"""Integers are told apart within this distance of the spec's constants."""

_ENDS = 2
"""A long list is known by so many elements at each end."""


class Facts:
    """Numbers the facts about some symbols, in the order in which they are met.

    `timed`: the symbols that may hold readings of clocks.
    """

    def __init__(self, model: Model, symbols: Set[Symbol], fine: bool) -> None:
        """`fine`: whether ages are told apart at each of the spec's durations."""
        self._bits: dict[Symbol, dict[Hashable, int]] = {
            symbol: {} for symbol in model.symbols if symbol in symbols and symbol.kind != "clock"
        }
        self._facts: dict[Hashable, int] = {}
        self._actions: dict[str, int] = {}
        self._count = 0
        self._marks = integer_range(model, {}, _RADIUS)
        self._layout = model.clocks if has_ticks(model) else None
        self._readings = _readings(model)
        self.timed = frozenset(self._readings)
        self._ages = _ages(durations(model) if self._layout else [], fine)

    def of(self, state: Structure) -> int:
        """Return the facts of a state."""
        return self._of_symbols(state, self._bits, self._now(state))

    def of_action(self, name: str) -> int:
        """Return the fact that the last step was one of an action."""
        if name not in self._actions:
            self._actions[name] = self._new_bit()
        return self._actions[name]

    def of_readings(self, state: Structure) -> int:
        """Return those facts of a state that a tick can change."""
        timed = [symbol for symbol in self._bits if symbol in self.timed]
        return self._of_symbols(state, timed, self._now(state))

    def changed(self, state: Structure, changes: Mapping[Symbol, Change]) -> tuple[int, int]:
        """Return the facts that a step removes from a state, and those that it adds."""
        now = self._now(state)
        lost = gained = 0
        for symbol, change in changes.items():
            if symbol not in self._bits:
                continue
            for row in change.lost:
                lost |= self._bit(symbol, row, now)
            for row in change.gained:
                gained |= self._bit(symbol, row, now)
            for row, value in change.put.items():
                table = state.functions[symbol]
                old = lookup(symbol, table, row) if is_keyed(symbol) else table[row]
                lost |= self._bit(symbol, (*row, old), now)
                gained |= self._bit(symbol, (*row, value), now)
        return lost, gained

    def _now(self, state: Structure) -> int:
        """Return the latest reading of any clock."""
        if self._layout is None:
            return 0
        exact = (
            value for clock in self._layout.clocks for value in state.functions[clock].values()
        )
        return max(cast(Iterable[int], exact)) // self._layout.units

    def _of_symbols(self, state: Structure, symbols: Iterable[Symbol], now: int) -> int:
        found = 0
        for symbol in symbols:
            if symbol.result == BOOL:
                rows: Iterable[Row] = state.relations[symbol]
            else:
                rows = ((*row, value) for row, value in state.functions[symbol].items())
            for row in rows:
                found |= self._bit(symbol, row, now)
        return found

    def _bit(self, symbol: Symbol, row: Row, now: int) -> int:
        is_timed = symbol in self.timed
        exact = (now, row) if is_timed else row
        known = self._bits[symbol]
        if (bit := known.get(exact)) is None:
            fact = symbol, self._timed_row(symbol, row, now) if is_timed else self._rounded(row)
            if fact not in self._facts:
                self._facts[fact] = self._new_bit()
            bit = known[exact] = self._facts[fact]
        return bit

    def _new_bit(self) -> int:
        self._count += 1
        return 1 << self._count

    def _rounded(self, values: tuple[Value, ...]) -> Hashable:
        rounded: list[Hashable] = []
        for value in values:
            if type(value) is int:
                rounded.append(bisect_left(self._marks, value))
            elif type(value) is tuple:
                ends = value if len(value) <= 2 * _ENDS else (*value[:_ENDS], *value[-_ENDS:])
                rounded.append(self._rounded(ends))
            elif type(value) is frozenset:
                rounded.append(frozenset(self._rounded((entry,)) for entry in value))
            else:
                rounded.append(value)
        return tuple(rounded)

    def _timed_row(self, symbol: Symbol, row: Row, now: int) -> Hashable:
        """Return a row with the age of each reading. A small one may be none, so it stays too."""
        assert self._layout is not None
        units = self._layout.units if symbol in self._layout.stamps else 1
        return tuple(
            (max(-_RADIUS, min(value, _RADIUS)), bisect_left(self._ages, now - value // units))
            if type(value) is int and column in self._readings[symbol]
            else self._rounded((value,))
            for column, value in enumerate(row)
        )


def _readings(model: Model) -> dict[Symbol, set[int]]:
    """Return the symbols with the columns that may hold readings of clocks; the result is the last.

    A row may have a deadline beside an amount, which has no age.
    """
    if model.clocks is None:
        return {}
    classes = IntegerClasses(model)
    found: dict[Symbol, set[int]] = {}
    for symbol in timed_symbols(model):
        columns = range(len(symbol.arguments) + 1)
        if timed := {n for n in columns if classes.find((symbol, n)) in classes.timed}:
            found[symbol] = timed
    return found


def _ages(spans: Sequence[int], fine: bool) -> list[int]:
    """Return the greatest age of each class but the last. A deadline's age is negative at first."""
    bounds = [0, *spans, *(-span for span in spans)] if fine else [0]
    return sorted({age for bound in bounds for age in (bound - 1, bound)})


class Novelty(IntEnum):
    """What a state is the first to have. Smaller ones are expanded first."""

    FACT = 1
    PAIR = 2
    NOTHING = 3


class Seen:
    """The facts that states have had, and the pairs of facts that they have had together."""

    def __init__(self) -> None:
        self._facts = 0
        self._partners: dict[int, int] = {}

    def add(self, facts: int, gained: int) -> Novelty:
        """Note a state, whose facts but for those `gained` were together in an earlier one."""
        partners = self._partners
        if gained & ~self._facts:
            novelty = Novelty.FACT
        elif any(facts & ~partners[bit] for bit in _bits(gained)):
            novelty = Novelty.PAIR
        else:
            return Novelty.NOTHING
        self._facts |= gained
        for bit in _bits(facts):
            partners[bit] = partners.get(bit, 0) | facts
        return novelty


def _bits(facts: int) -> Iterable[int]:
    while facts:
        lowest = facts & -facts
        yield lowest
        facts ^= lowest
