"""The bit-vector encoding of the states of a finite instance.

The mutable symbols are packed one after another. A relation has one bit per row. A function has one
field per row, which holds the *place* of its value: the index in its carrier. Carriers and rigid
symbols are the same in all states, and are not stored. A state with an integer, list or map outside
the instance's range has no encoding. A keyed function has one more place, for `OTHER`.

The rows of a relation are ordered so that those of the acting node are adjacent. A handler then
finds its messages and variables in a few words.
"""

from collections import Counter
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import accumulate
from math import prod

from accordant.finite.domains import (
    OTHER,
    Range,
    Row,
    Structure,
    Value,
    canonical,
    computed_sorts,
    inputs,
    is_keyed,
    lookup,
    size_of,
    sorts_inside,
    stored_integers,
    timed_symbols,
    with_own_integers,
)
from accordant.finite.reference import carrier, table_rows
from accordant.model.system import Model
from accordant.model.term import BOOL, INT, Apply, Sort, Symbol, Term, Var, children
from accordant.native.zones import Zones

WORD = 64
"""The bits in a machine word."""

SPREAD = 1 << 16
"""The most values of a range that is encoded one-hot."""

_TYPICAL = 4
"""The size that loops are planned for where one template serves all sizes of a sort."""


class _Places(Mapping[Value, int]):
    """The indices of the values of a range, computed on demand."""

    def __init__(self, values: Range) -> None:
        self._values = values

    def __getitem__(self, value: Value) -> int:
        try:
            return self._values.index(value)
        except ValueError:
            raise KeyError(value) from None

    def __iter__(self) -> Iterator[Value]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)


@dataclass(frozen=True, slots=True)
class Cells:
    """The position of one symbol in a state.

    A row's value begins at bit `start` + `width` * (sum of places * `strides`). `sizes` are those
    of the arguments' carriers, and `count` is the number of rows. `spread`: whether values are
    encoded one-hot, not in binary.
    """

    symbol: Symbol
    start: int
    width: int
    sizes: tuple[int, ...]
    strides: tuple[int, ...]
    count: int
    spread: bool = False

    def bit(self, places: Iterable[int]) -> int:
        """Return the first bit of the value at a row, given by the places of its elements."""
        steps = zip(places, self.strides, strict=True)
        return self.start + self.width * sum(place * stride for place, stride in steps)


class Layout:
    """The encoding of an instance's states.

    `start` gives the carriers and the rigid symbols. `kept`: the symbols to store; None for all
    that can change. `symmetric`: the sorts whose values are one-hot, so that each set bit is a fact
    about some elements. `any_size`: whether loops are planned alike in all instances of the model;
    see `planned`. `zones`: the translation that gave the model and `start`, if time passes. A state
    then has a zone, from word `zone` on, which comes last.
    """

    def __init__(
        self,
        model: Model,
        start: Structure,
        kept: Collection[Symbol] | None = None,
        symmetric: Collection[Sort] = (),
        any_size: bool = False,
        zones: Zones | None = None,
    ) -> None:
        self.model, self.any_size, self.zones = model, any_size, zones
        self.start = start = with_own_integers(start)
        self.symmetric = tuple(symmetric)
        self.computed = computed_sorts(model)
        self.places: dict[Sort, Mapping[Value, int]] = {
            sort: _Places(elements)
            if isinstance(elements, Range)
            else {element: place for place, element in enumerate(elements)}
            for sort, elements in start.carriers.items()
        }
        self.places[BOOL] = {False: 0, True: 1}
        changed = {update.symbol for action in model.actions for update in action.updates}
        first = self._first = _first_columns(model)
        cells: dict[Symbol, Cells] = {}
        bit = 0
        symbols = [s for s in model.symbols if s in changed and (kept is None or s in kept)]
        # Wide fields first, so that none lies across two words.
        for symbol in sorted(symbols, key=lambda s: -self._width(s)):
            sizes = self.sizes(symbol)
            width = self._width(symbol)
            strides = _strides(sizes, first.get(symbol, 0))
            count = prod(sizes)
            spread = self._is_spread(symbol.result)
            cells[symbol] = Cells(symbol, bit, width, sizes, strides, count, spread)
            bit += width * count
        self.cells: Mapping[Symbol, Cells] = {s: cells[s] for s in model.symbols if s in cells}
        self.bits = bit
        end = max(1, -(-bit // WORD))
        self.zone, self.words = end, end + (zones.words if zones else 0)

    def _width(self, symbol: Symbol) -> int:
        """Return how many bits a value has: a power of two, or whole words."""
        if symbol.result == BOOL:
            return 1
        size = self.size(symbol.result)
        needed = size if self._is_spread(symbol.result) else max(1, (size - 1).bit_length())
        return 1 << (needed - 1).bit_length() if needed <= WORD else -(-needed // WORD) * WORD

    def _is_spread(self, sort: Sort) -> bool:
        return sort in self.symmetric or (self.is_renamed(sort) and self.size(sort) <= SPREAD)

    def is_renamed(self, sort: Sort) -> bool:
        """Whether the values of a sort are, or hold, elements of `symmetric` sorts."""
        return not sorts_inside(self.model, sort).isdisjoint(self.symmetric)

    @cached_property
    def first_elements(self) -> dict[Sort, int]:
        """The number of the first element of each `symmetric` sort; all are numbered from 1."""
        numbers = accumulate(map(self.size, self.symmetric), initial=1)
        return dict(zip(self.symmetric, numbers, strict=False))

    @cached_property
    def ranged(self) -> frozenset[Sort]:
        """The list and map sorts whose range matters: their values are stored, or are inputs."""
        model, sorts = self.model, self.computed - {INT}
        stored = {sort for s in model.symbols for sort in (*s.arguments, s.result)}
        chosen = {v.sort for action in model.actions for v in inputs(action, sorts)}
        return sorts_inside(model, *stored, *chosen) & sorts

    def size(self, sort: Sort) -> int:
        """Return how many elements a sort has."""
        return size_of(carrier(self.start, sort))

    def planned(self, sort: Sort) -> int:
        """Return the size of a sort for which loops are arranged."""
        if not self.any_size or sort == BOOL or sort in self.model.enums:
            return self.size(sort)
        return 1 if sort in self.model.singles else _TYPICAL

    def planned_cells(self, symbol: Symbol) -> Cells:
        """Return the rows of a symbol as they would lie with the `planned` sizes."""
        if not self.any_size:
            return self.cells[symbol]
        sizes = tuple(map(self.planned, symbol.arguments))
        strides = _strides(sizes, self._first.get(symbol, 0))
        return replace(self.cells[symbol], sizes=sizes, strides=strides, count=prod(sizes))

    def sizes(self, symbol: Symbol) -> tuple[int, ...]:
        """Return how many places each argument of a symbol has."""
        keyed = is_keyed(symbol)
        return tuple(self.size(s) + (keyed and symbol.is_sparse_in(s)) for s in symbol.arguments)

    def rows(self, symbol: Symbol) -> list[Row]:
        """Return all rows that a symbol has, the last argument changing fastest."""
        return list(table_rows(self.start, symbol))

    def row_places(self, symbol: Symbol, row: Row) -> tuple[int, ...]:
        """Return the places of the elements of a row."""
        pairs = zip(symbol.arguments, row, strict=True)
        return tuple(self.size(s) if e == OTHER else self.places[s][e] for s, e in pairs)

    def fits(self, state: Structure) -> bool:
        """Whether all integers, lists and maps that a state keeps are in the instance's ranges."""
        for symbol in self._with_integers:
            if symbol.result == BOOL:
                stored = stored_integers(symbol, state.relations[symbol])
            else:
                table = state.functions[symbol]
                stored = stored_integers(symbol, table, table.values())
            if any(value not in self.places[INT] for value in stored):
                return False
        for symbol, column in self._with_collections:
            if column < len(symbol.arguments):
                places = self.places[symbol.arguments[column]]
                rows = state.relations[symbol] if symbol.result == BOOL else state.functions[symbol]
                values: Iterable[Value] = (row[column] for row in rows if row[column] != OTHER)
            else:
                places, values = self.places[symbol.result], state.functions[symbol].values()
            if any(value not in places for value in values):
                return False
        return True

    def key(self, state: Structure) -> Hashable:
        """Return a hashable key of a state, even of one that is too large to `pack`."""
        return tuple(
            frozenset(state.relations[s] if s.result == BOOL else state.functions[s].items())
            for s in self.cells
        )

    @cached_property
    def _with_collections(self) -> list[tuple[Symbol, int]]:
        columns = ((s, enumerate((*s.arguments, s.result))) for s in self._limited)
        return [(s, i) for s, sorts in columns for i, sort in sorts if sort in self.ranged]

    @cached_property
    def _with_integers(self) -> list[Symbol]:
        return [symbol for symbol in self._limited if INT in (*symbol.arguments, symbol.result)]

    @cached_property
    def _limited(self) -> list[Symbol]:
        timed = timed_symbols(self.model)
        return [symbol for symbol in self.cells if symbol not in timed]

    def pack(self, state: Structure) -> int:
        """Return the bits of a state that `fits`, as one number."""
        bits = 0
        for symbol, cells in self.cells.items():
            if symbol.result == BOOL:
                for row in state.relations[symbol]:
                    bits |= 1 << cells.bit(self.row_places(symbol, row))
                continue
            places, table = self.places[symbol.result], state.functions[symbol]
            if is_keyed(symbol):
                table = {row: lookup(symbol, table, row) for row in self.rows(symbol)}
            for row, value in table.items():
                place = 1 << places[value] if cells.spread else places[value]
                bits |= place << cells.bit(self.row_places(symbol, row))
        return bits

    @cached_property
    def _by_bit(self) -> list[tuple[Symbol, list[tuple[int, Row]]]]:
        return [
            (symbol, [(cells.bit(self.row_places(symbol, row)), row) for row in self.rows(symbol)])
            for symbol, cells in self.cells.items()
            if symbol.result != BOOL
        ]

    def _held(self, cells: Cells, bits: int) -> Iterator[Row]:
        """Yield the rows of a relation, by scanning only its set bits."""
        own = bits >> cells.start & (1 << cells.count) - 1
        carriers = [carrier(self.start, sort) for sort in cells.symbol.arguments]
        columns = list(zip(carriers, cells.strides, strict=True))
        while own:
            number = own.bit_length() - 1
            own ^= 1 << number
            yield tuple([values[number // stride % len(values)] for values, stride in columns])

    def mask(self, symbols: Iterable[Symbol]) -> int:
        """Return the bits of some symbols, as far as they are stored."""
        stored = (self.cells[symbol] for symbol in {*symbols} if symbol in self.cells)
        return sum((1 << cells.width * cells.count) - 1 << cells.start for cells in stored)

    def unpack(self, bits: int) -> Structure:
        """Return the state that has these bits; what is not kept is as it was at the start."""
        relations, functions = dict(self.start.relations), dict(self.start.functions)
        for symbol, cells in self.cells.items():
            if symbol.result == BOOL:
                relations[symbol] = frozenset(self._held(cells, bits))
        for symbol, rows in self._by_bit:
            cells, elements = self.cells[symbol], carrier(self.start, symbol.result)
            mask = (1 << cells.width) - 1
            places = {row: bits >> bit & mask for bit, row in rows}
            if cells.spread:
                places = {row: place.bit_length() - 1 for row, place in places.items()}
            functions[symbol] = canonical(symbol, {row: elements[at] for row, at in places.items()})
        return Structure(self.start.carriers, relations, functions)


def _strides(sizes: Sequence[int], first: int) -> tuple[int, ...]:
    """Return the stride of each argument, in rows; `first` varies slowest."""
    order = [first, *(i for i in range(len(sizes)) if i != first)] if sizes else []
    strides = [1] * len(sizes)
    step = 1
    for column in reversed(order):
        strides[column] = step
        step *= sizes[column]
    return tuple(strides)


def _first_columns(model: Model) -> dict[Symbol, int]:
    """Return, for each relation, the column in which guards most often have the acting node."""
    counts: dict[Symbol, Counter[int]] = {}

    def count(term: Term, node: Var) -> None:
        if isinstance(term, Apply):
            for column, argument in enumerate(term.arguments):
                if argument == node:
                    counts.setdefault(term.symbol, Counter())[column] += 1
        for child in children(term):
            count(child, node)

    for action in model.actions:
        count(action.guard, action.node)
    return {symbol: max(found, key=lambda c: (found[c], -c)) for symbol, found in counts.items()}
