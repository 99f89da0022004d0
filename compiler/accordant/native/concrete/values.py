"""Translates the values and tables of a finite structure to those of `tables.h`, and back."""

import ctypes
from array import array
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from math import prod
from typing import Any, Final, cast

from accordant.finite.domains import OTHER, Row, Structure, Value, column_sorts, size_of, succeeds
from accordant.finite.reference import carrier
from accordant.model.term import BOOL, INT, Sort, Symbol
from accordant.native import TooLarge
from accordant.native.concrete.printer import LARGEST, Indexed, Outcomes, Rigid, Unit, columns_of

_OTHER: Final = 1 << 61
_NO_SORT: Final = -2
"""The tag of a table that is no list or map."""

_MOST_ELEMENTS, _MOST_BITS = 100_000, 12
"""The largest carrier that is listed, and the most bits of the sets in a table of `Outcomes`."""


class Table(ctypes.Structure):
    """The head of a table. Its rows follow."""

    _fields_ = (
        *((name, ctypes.c_int32) for name in ("hash", "count", "width", "tag")),
        ("unused", ctypes.c_int32 * 4),
    )

    def rows(self) -> Iterator[Sequence[int]]:
        """Yield its rows."""
        address, width = ctypes.addressof(self) + ctypes.sizeof(self), self.width
        cells = (ctypes.c_int64 * (self.count * width)).from_address(address)
        return (cells[row * width : (row + 1) * width] for row in range(self.count))


class Values:
    """The values of one instance in a loaded search. It lasts until that search restarts.

    What the search has no room for raises `TooLarge`.
    """

    def __init__(self, library: ctypes.CDLL, unit: Unit, instance: Structure) -> None:
        self._library, self._unit, self._instance = library, unit, instance
        self._places: dict[Sort, dict[Value, int]] = {}
        self._tables: dict[object, tuple[object, int]] = {}
        finite = (s for s in unit.sorts)
        self.sizes = self.cells(0 if self._is_computed(s) else self._size(s) for s in finite)

    def _is_computed(self, sort: Sort) -> bool:
        return sort == INT or sort in self._unit.collections

    def _size(self, sort: Sort) -> int:
        return len(self._carrier(sort))

    def _carrier(self, sort: Sort) -> Sequence[Value]:
        if size_of(elements := carrier(self._instance, sort)) > _MOST_ELEMENTS:
            raise TooLarge(f"the instance has too many values of {sort}")
        return elements

    def store(self, width: int, rows: Sequence[Sequence[int]], tag: int = _NO_SORT) -> int:
        """Return the id of a table with some rows, in that order."""
        cells = array("q", chain.from_iterable(rows))
        found: int = self._library.store(tag, width, len(rows), cells.tobytes())
        if found < 0:
            raise TooLarge("the instance has too many rows")
        return found

    def cells(self, values: Iterable[int]) -> int:
        """Return the id of a table with one column."""
        return self.store(1, [(value,) for value in values])

    def encode(self, sort: Sort, value: Any) -> int:
        """Return a value as C has it."""
        if (places := self._places.get(sort)) is not None:
            return places[value]
        if not self._is_computed(sort):
            self._places[sort] = {element: n for n, element in enumerate(self._carrier(sort))}
            return self._places[sort][value]
        if value == OTHER:
            return _OTHER
        if sort == INT:
            if abs(value) > LARGEST:
                raise TooLarge("an integer has more than 60 bits")
            return cast(int, value)
        sorts = column_sorts(self._unit.collections[sort])
        if isinstance(value, tuple):
            rows = self._encoded(sorts, value)
        else:
            rows = sorted(self._encoded(sorts, ((*key, *entry) for key, entry in value)))
        return self.store(len(sorts), rows, self._unit.sorts[sort])

    def _encoded(self, sorts: Sequence[Sort], rows: Iterable[Row]) -> list[tuple[int, ...]]:
        return [tuple(map(self.encode, sorts, row)) for row in rows]

    def decode(self, sort: Sort, cell: int) -> Value:
        """Return the value that C has as `cell`."""
        if not self._is_computed(sort):
            return carrier(self._instance, sort)[cell]
        if cell == _OTHER or sort == INT:
            return OTHER if cell == _OTHER else cell
        sorts, keys = column_sorts(self._unit.collections[sort]), self._unit.keys_of(sort)
        rows = self.rows(sorts, self._library.value_at(cell).contents)
        return tuple(rows) if keys < 0 else frozenset((row[:keys], row[keys:]) for row in rows)

    def rows(self, sorts: Sequence[Sort], table: Table) -> list[Row]:
        """Return the rows of a table in C."""
        return [tuple(map(self.decode, sorts, row)) for row in table.rows()]

    def table(self, state: Structure, wanted: Rigid | Symbol) -> int:
        """Return the id of a table of a state of this instance."""
        symbol = wanted.symbol if isinstance(wanted, Indexed) else wanted
        source = None
        if isinstance(symbol, Symbol) and symbol not in self._unit.members:
            source = state.relations[symbol] if symbol.result == BOOL else state.functions[symbol]
        if wanted not in self._tables or self._tables[wanted][0] is not source:
            self._tables[wanted] = source, self._new_table(state, wanted)
        return self._tables[wanted][1]

    def _new_table(self, state: Structure, wanted: Rigid | Symbol) -> int:
        if isinstance(wanted, Sort):
            return self.cells(self.encode(wanted, value) for value in self._carrier(wanted))
        if isinstance(wanted, Outcomes):
            return self.cells(self._outcomes(state, wanted))
        symbol = wanted.symbol if isinstance(wanted, Indexed) else wanted
        sorts = columns_of(symbol)
        member = self._unit.members.get(symbol)
        rows = self._encoded(sorts, _members(state, member) if member else rows_of(state, symbol))
        is_dense = symbol.result != BOOL and not any(map(self._is_computed, symbol.arguments))
        if is_dense and len(rows) != prod(map(self._size, symbol.arguments)):
            raise TooLarge(f"{symbol} has too many rows to list")  # the code would read beyond them
        if isinstance(wanted, Indexed):
            rows = [tuple(row[column] for column in wanted.order) for row in rows]
        return self.store(len(sorts), sorted(rows))

    def _outcomes(self, state: Structure, wanted: Outcomes) -> Iterator[int]:
        elements = self._carrier(wanted.member.arguments[0])
        if (bits := len(elements) * (1 + wanted.has_base)) > _MOST_BITS:
            raise TooLarge(f"there are too many quorums of {wanted.member.arguments[0]}")
        for sets in range(1 << bits):
            among, base = (
                [element for bit, element in enumerate(elements, first) if sets >> bit & 1]
                for first in (0, len(elements))
            )
            yield succeeds(
                state, wanted.met, wanted.member, among, base if wanted.has_base else None
            )


def rows_of(state: Structure, symbol: Symbol) -> Iterable[Row]:
    """Return the rows of a symbol's table."""
    if symbol.result == BOOL:
        return state.relations[symbol]
    return ((*row, value) for row, value in state.functions[symbol].items())


def _members(state: Structure, member: Symbol) -> Iterator[Row]:
    """Yield each set with its members, as a map without values."""
    found: dict[Value, list[tuple[Row, Row]]] = {
        s: [] for s in state.carriers[member.arguments[-1]]
    }
    for row in state.relations[member]:
        found[row[-1]].append((row[:-1], ()))
    return ((whole, frozenset(entries)) for whole, entries in found.items())
