"""The values that a search gives to inputs: fields of requests, answers, and settings.

An integer mostly comes from a small *palette*, which each search draws from the spec's constants.
With few values, two requests often meet on one key or add up to a limit. The others come from the
state: a stored value, its neighbour, or its sum with or difference from another one. Those are the
values at which a comparison such as `used + amount <= LIMIT` changes its result.
"""

from collections.abc import Iterable, Iterator, Sequence
from random import Random
from typing import cast

from accordant.deadline import spend
from accordant.finite.domains import (
    Row,
    Structure,
    Value,
    collection_sorts,
    first_value,
    integer_range,
    sorts_inside,
    values_inside,
)
from accordant.finite.reference import carrier, evaluate
from accordant.model.layout import Flat, Leaf, Product, leaves
from accordant.model.sorts import ListSort
from accordant.model.system import Model
from accordant.model.term import BOOL, INT, Sort, Symbol

_SMALL = (1, 1, 2, 2, 0, 3, -1)
"""The integers that any spec may need."""

_FROM_STATE = (0.0, 0.1, 0.3, 0.5)
"""The shares of the integers that a search may take from the state."""

_LENGTHS = (0, 1, 1, 2, 2, 3)
"""The sizes of lists and maps."""

_READING = 1e-6
"""The work of reading a stored value."""


def holding_integers(model: Model, symbols: Iterable[Symbol]) -> list[Symbol]:
    """Return those of some symbols that can store an integer."""
    return [s for s in symbols if INT in sorts_inside(model, *s.arguments, s.result)]


def stored_integers(state: Structure, symbols: Iterable[Symbol]) -> set[int]:
    """Return the integers that some symbols store, also inside lists and maps."""
    found: set[Value] = set()
    for symbol in symbols:
        sorts = (*symbol.arguments, symbol.result)
        rows: Iterable[Row] = (
            state.relations[symbol]
            if symbol.result == BOOL
            else ((*row, value) for row, value in state.functions[symbol].items())
        )
        for row in rows:
            spend(_READING * len(row))
            for sort, value in zip(sorts, row, strict=False):
                if isinstance(value, tuple | frozenset):
                    found.update(
                        v for s, v in values_inside(state.carriers, sort, value) if s == INT
                    )
                elif sort == INT:
                    found.add(value)
    return {value for value in found if isinstance(value, int)}


class Inputs:
    """Draws the inputs of one model. Call `renew` before each search."""

    def __init__(self, model: Model, rng: Random) -> None:
        self._model, self._rng = model, rng
        self._collections = collection_sorts(model)
        self.stored = holding_integers(model, (s for s in model.symbols if s.kind == "variable"))
        self._constants: dict[object, list[int]] = {}
        self.constants: Sequence[int] = ()
        self._palette: Sequence[int] = ()
        self._from_state = self._truth = 0.0
        self._settings: dict[str, list[int]] = {}

    def renew(self, parameters: tuple[tuple[str, int], ...]) -> None:
        """Choose the palette and the settings."""
        model, rng = self._model, self._rng
        if parameters not in self._constants:
            self._constants[parameters] = [*integer_range(model, dict(parameters), radius=0)]
        self.constants = self._constants[parameters]
        self._palette = [self.constant() for _ in range(rng.choice((1, 1, 2, 3, 5)))]
        self._palette += rng.choice(((), (1,), (1,), (2,)))
        self._truth = rng.choice((0.5, 0.5, 0.1, 0.9))
        self._from_state = rng.choice(_FROM_STATE)
        defaults = dict(model.setting_defaults)
        for name, (low, high) in model.settings:
            near = min(high, max(low, self.constant()))
            values = (defaults.get(name, low), low, high, near, rng.randint(low, high))
            self._settings[name] = rng.choices(values, (4, 2, 2, 2, 1), k=rng.choice((1, 1, 2)))

    def setting(self, name: str) -> int:
        """Return a value of a setting. Nodes may disagree on it."""
        return self._rng.choice(self._settings[name])

    def row(self, shape: Flat, state: Structure) -> Row:
        """Return the columns of a value of some shape."""
        if isinstance(shape, Leaf):
            return (self.value(shape.sort, state),)
        if isinstance(shape, Product):
            return tuple(value for part in shape.parts for value in self.row(part, state))
        columns = [tag := self.value(shape.tag, state)]
        for label, case in zip(shape.labels, shape.cases, strict=True):
            blanks = (first_value(state.carriers, sort) for sort in leaves(case))
            columns += self.row(case, state) if label == tag else blanks
        return tuple(columns)

    def value(self, sort: Sort, state: Structure) -> Value:
        """Return a value of any sort."""
        rng = self._rng
        if sort == INT:
            if rng.random() < self._from_state:
                return self._near_state(state)
            return rng.choice(self._palette)
        if sort == BOOL:
            return rng.random() < self._truth
        if (declared := self._collections.get(sort)) is None:
            return rng.choice(carrier(state, sort))
        size = rng.choice(_LENGTHS)
        if isinstance(declared, ListSort):
            return tuple(self.row(declared.element, state) for _ in range(size))
        keys = dict.fromkeys(self.row(declared.key, state) for _ in range(size))
        if declared.value is None:
            return frozenset((key, ()) for key in keys)
        default = tuple(evaluate(term, state, {}) for term in declared.default)
        entries = [(key, self.row(declared.value, state)) for key in keys]
        return frozenset(entry for entry in entries if entry[1] != default)

    def constant(self) -> int:
        """Return a small integer, or one near a constant of the spec."""
        rng = self._rng
        if len(self.constants) < 2 or rng.random() < 0.4:
            return rng.choice(_SMALL)
        value = rng.choice([constant for constant in self.constants if constant])
        return rng.choice((value, value, value + 1, value - 1, value // 2 + 1, 2 * value))

    def _near_state(self, state: Structure) -> int:
        rng = self._rng
        stored = sorted({*stored_integers(state, self.stored), *self._readings(state)}) or [0]
        value, other = rng.choice(stored), rng.choice(rng.choice((stored, self.constants)))
        near = rng.choice((value, value, value, other - value, value - other, value + other))
        return near + rng.choice((0, 0, 0, 1, 1, -1))

    def _readings(self, state: Structure) -> Iterator[int]:
        if (layout := self._model.clocks) is not None:
            for clock in layout.clocks:
                yield from (cast(int, n) // layout.units for n in state.functions[clock].values())
