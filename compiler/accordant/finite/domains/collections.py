"""The carriers of list and map sorts.

Like that of the integers, such a carrier is only the *range* of an instance: the values that are
tried for inputs, and that a model checker can store. It has the lists up to some length, or all
maps, whose elements are in their own carriers and are padded (see `model.formulas.tags`).

A range can have more values than memory holds, so it is a sequence that computes them from their
places. Its first value is the empty one. Do not copy it into a tuple or a set.
"""

import sys
from abc import abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import product
from math import prod
from typing import Any, Final, cast

from accordant.finite.domains.structure import OTHER, Row, Structure, Value
from accordant.model.layout import Flat, Leaf, Product, leaves
from accordant.model.sorts import ListSort, MapSort
from accordant.model.system import Model
from accordant.model.term import BOOL, INT, Element, Number, Sort, Term, Truth

LENGTH: Final = 2
"""The greatest length of lists in an instance that does not state one."""

Carriers = Mapping[Sort, Sequence[Value]]


def collection_sorts(model: Model) -> dict[Sort, ListSort | MapSort]:
    """Return the declarations of the list and map sorts."""
    return {d.sort: d for d in model.sorts if isinstance(d, ListSort | MapSort)}


def computed_sorts(model: Model) -> frozenset[Sort]:
    """Return the sorts whose carrier is only a range, and whose variables are guarded."""
    return frozenset((INT, *collection_sorts(model)))


def column_sorts(declaration: ListSort | MapSort) -> tuple[Sort, ...]:
    """Return the sorts of the columns of an element, or of a key and its value."""
    if isinstance(declaration, ListSort):
        return leaves(declaration.element)
    return (*leaves(declaration.key), *declaration.value_sorts)


def sorts_inside(model: Model, *sorts: Sort) -> frozenset[Sort]:
    """Return some sorts, and those that their lists and maps hold at any depth."""
    declared, found = collection_sorts(model), list(sorts)
    for sort in found:
        if sort in declared:
            found += column_sorts(declared[sort])
    return frozenset(found)


def first_value(carriers: Carriers, sort: Sort) -> Value:
    """Return the blank of a sort: false, 0, or the first element of its carrier."""
    return False if sort == BOOL else 0 if sort == INT else carriers[sort][0]


def shape_rows(shape: Flat, carriers: Carriers) -> list[Row]:
    """Return the values of a shape, correctly padded, in the order of their columns' carriers."""
    rows = ShapeRows(shape, carriers)
    return [rows.row(place) for place in range(rows.size)]


def shape_size(shape: Flat, carriers: Carriers) -> int:
    """Return how many `shape_rows` there are, without listing them."""
    if isinstance(shape, Leaf):
        return size_of(_elements(carriers, shape.sort))
    if isinstance(shape, Product):
        return prod(shape_size(part, carriers) for part in shape.parts)
    return (shape.name is None) + sum(shape_size(case, carriers) for case in shape.cases)


def size_of(elements: Sequence[Value]) -> int:
    """Return the size of any carrier; `len` can't report more than a machine word."""
    return elements.size if isinstance(elements, Range) else len(elements)


def each_row(*columns: Sequence[Value]) -> Iterator[Row]:
    """Return `itertools.product` of some carriers, without copying a range."""
    if not any(isinstance(column, Range) for column in columns):
        return product(*columns)
    return ((value, *rest) for value in columns[0] for rest in each_row(*columns[1:]))


def _elements(carriers: Carriers, sort: Sort) -> Sequence[Value]:
    return (False, True) if sort == BOOL else carriers[sort]


class ShapeRows:
    """The `shape_rows` of a shape by their places, without listing them."""

    def __init__(self, shape: Flat, carriers: Carriers) -> None:
        self._shape, self._carriers = shape, carriers
        self.size = shape_size(shape, carriers)
        self._width = len(leaves(shape))
        parts = () if isinstance(shape, Leaf) else _parts(shape)
        self._parts = [ShapeRows(part, carriers) for part in parts]

    def row(self, place: int) -> Row:
        """Return the row at a place."""
        shape = self._shape
        if isinstance(shape, Leaf):
            return (_elements(self._carriers, shape.sort)[place],)
        if isinstance(shape, Product):
            row: Row = ()
            for part in reversed(self._parts):
                place, own = divmod(place, part.size)
                row = part.row(own) + row
            return row
        for tag, before, case, after in self._cases:
            size = 1 if case is None else case.size
            if place < size:
                return (tag, *before, *(() if case is None else case.row(place)), *after)
            place -= size
        raise IndexError(place)

    def place(self, row: Row) -> int:
        """Return the place of a row. Raises `ValueError` if it is not among them."""
        shape, place = self._shape, 0
        if isinstance(shape, Leaf):
            return _elements(self._carriers, shape.sort).index(row[0])
        if isinstance(shape, Product):
            for part in self._parts:
                place, row = place * part.size + part.place(row[: part._width]), row[part._width :]
            return place
        for tag, before, case, after in self._cases:
            own = row[1 + len(before) : len(row) - len(after)]
            if row == (tag, *before, *own, *after):
                return place + (0 if case is None else case.place(own))
            place += 1 if case is None else case.size
        raise ValueError(f"{row} is not padded")

    @cached_property
    def _cases(self) -> list[tuple[Value, Row, ShapeRows | None, Row]]:
        """For each tag of a variant its case, between the blanks of the other cases."""
        shape = self._shape
        assert not isinstance(shape, Leaf | Product)
        blanks = tuple(first_value(self._carriers, sort) for sort in leaves(shape)[1:])
        cases: dict[Value, tuple[Row, ShapeRows | None, Row]] = {False: (blanks, None, ())}
        start = 0
        for label, case in zip(shape.labels, self._parts, strict=True):
            cases[label] = blanks[:start], case, blanks[start + case._width :]
            start += case._width
        return [(tag, *cases[tag]) for tag in _elements(self._carriers, shape.tag)]


def _parts(shape: Flat) -> tuple[Flat, ...]:
    assert not isinstance(shape, Leaf)
    return shape.parts if isinstance(shape, Product) else shape.cases


class Range(Sequence[Value]):
    """The carrier of a list or map sort."""

    @property
    @abstractmethod
    def size(self) -> int:
        """How many values it has; `_MAX_SIZE` if there are more."""

    @abstractmethod
    def parts(self, value: Any) -> Iterator[tuple[Sort, Value]]:
        """Yield each column of each element or entry of a value, with its sort."""

    @abstractmethod
    def mapped(self, value: Any, change: Callable[[Sort, Value], Value]) -> Value:
        """Return a value with each of its `parts` changed."""

    @abstractmethod
    def _value(self, place: int) -> Value: ...

    @abstractmethod
    def _place(self, value: Any) -> int: ...

    def __len__(self) -> int:
        return min(self.size, sys.maxsize)

    def __getitem__(self, place: Any) -> Any:
        chosen = range(self.size)[place]
        return tuple(map(self._value, chosen)) if isinstance(chosen, range) else self._value(chosen)

    def __iter__(self) -> Iterator[Value]:
        return map(self._value, range(self.size))

    def __contains__(self, value: object) -> bool:
        try:
            self._place(value)
        except ValueError:
            return False
        return True

    def index(self, value: Any, start: int = 0, stop: int | None = None) -> int:
        """Return the place of a value. Raises `ValueError` if it is outside the range."""
        return self._place(value)


_MAX_SIZE: Final = 1 << 4096
"""Sizes are exact up to this. Those of nested maps are towers of powers, too large to compute."""


def _power(base: int, exponent: int) -> int:
    if (base.bit_length() - 1) * exponent > _MAX_SIZE.bit_length():
        return _MAX_SIZE
    return min(int(base**exponent), _MAX_SIZE)


@dataclass(frozen=True)
class Lists(Range):
    """The lists of up to `longest` elements: shorter ones first, then in lexicographic order.

    `carriers`: those of the element's columns.
    """

    element: Flat
    carriers: tuple[tuple[Sort, Sequence[Value]], ...]
    longest: int

    @cached_property
    def _rows(self) -> ShapeRows:
        return ShapeRows(self.element, dict(self.carriers))

    @cached_property
    def size(self) -> int:
        """How many lists there are."""
        return min(sum(_power(self._rows.size, n) for n in range(self.longest + 1)), _MAX_SIZE)

    def parts(self, value: Any) -> Iterator[tuple[Sort, Value]]:
        """See `Range`."""
        sorts = leaves(self.element)
        return (pair for row in value for pair in zip(sorts, row, strict=True))

    def mapped(self, value: Any, change: Callable[[Sort, Value], Value]) -> Value:
        """See `Range`."""
        return tuple(tuple(map(change, leaves(self.element), row)) for row in value)

    def _value(self, place: int) -> Value:
        rows = []
        while place:  # the place is the list as a numeral whose digits start from 1
            place, digit = divmod(place - 1, self._rows.size)
            rows.append(self._rows.row(digit))
        return tuple(reversed(rows))

    def _place(self, value: Any) -> int:
        if len(value) > self.longest:
            raise ValueError(f"a list of {len(value)} elements is too long")
        place = 0
        for row in value:
            place = place * self._rows.size + self._rows.place(row) + 1
        return place


@dataclass(frozen=True)
class Maps(Range):
    """All maps without an entry for the `default`. A place is a numeral with a digit for each key.

    The first key has the last digit, which is 0 for no entry.
    """

    key: Flat
    value: Flat | None
    default: Row
    carriers: tuple[tuple[Sort, Sequence[Value]], ...]

    @cached_property
    def _keys(self) -> ShapeRows:
        return ShapeRows(self.key, dict(self.carriers))

    @cached_property
    def _values(self) -> ShapeRows:
        return ShapeRows(self.value or Product(()), dict(self.carriers))

    @cached_property
    def _default(self) -> int:
        """The place of the default among the values; after the last if it is none of them."""
        try:
            return 1 if self.value is None else self._values.place(self.default)
        except ValueError:
            return self._values.size

    @cached_property
    def base(self) -> int:
        """How many digits there are: one more than the values that an entry can have."""
        return self._values.size + (self._default == self._values.size)

    @property
    def keys(self) -> int:
        """How many keys there are."""
        return self._keys.size

    @cached_property
    def size(self) -> int:
        """How many maps there are."""
        return _power(self.base, self.keys)

    def entry(self, key: int, digit: int) -> tuple[Row, Row]:
        """Return the entry for the key at a place and a digit other than 0."""
        return self._keys.row(key), self._values.row(digit - (digit <= self._default))

    def parts(self, value: Any) -> Iterator[tuple[Sort, Value]]:
        """See `Range`."""
        sorts = (*leaves(self.key), *leaves(self.value or Product(())))
        return (pair for key, row in value for pair in zip(sorts, key + row, strict=True))

    def mapped(self, value: Any, change: Callable[[Sort, Value], Value]) -> Value:
        """See `Range`."""
        keys, values = leaves(self.key), leaves(self.value or Product(()))
        return frozenset(
            (tuple(map(change, keys, key)), tuple(map(change, values, row))) for key, row in value
        )

    def _value(self, place: int) -> Value:
        found, key = [], 0
        while place:
            place, digit = divmod(place, self.base)
            if digit:
                found.append(self.entry(key, digit))
            key += 1
        return frozenset(found)

    def _place(self, value: Any) -> int:
        place = 0
        for key, row in value:
            own = self._values.place(row)
            if own == self._default:
                raise ValueError("an entry repeats the default")
            place += (own + (own < self._default)) * self.base ** self._keys.place(key)
        return place


def with_ranges(
    model: Model, carriers: Carriers, lengths: Mapping[str, int] = {}
) -> dict[Sort, tuple[Value, ...]]:
    """Return `carriers` with the ranges of all list and map sorts over them.

    `lengths`: the greatest ones, by the names of list sorts. A sort that is left out keeps the
    length that it has in `carriers`, or gets `LENGTH`.
    """
    declared = collection_sorts(model)
    found: dict[Sort, Sequence[Value]] = {s: c for s, c in carriers.items() if s not in declared}

    def of(sort: Sort) -> Sequence[Value]:
        if sort in declared and sort not in found:
            declaration = declared[sort]
            inner = tuple({s: of(s) for s in column_sorts(declaration)}.items())
            if isinstance(declaration, ListSort):
                old = carriers.get(sort)
                longest = lengths.get(sort.name, old.longest if isinstance(old, Lists) else LENGTH)
                found[sort] = Lists(declaration.element, inner, longest)
            else:
                default = tuple(_closed(term, found) for term in declaration.default)
                found[sort] = Maps(declaration.key, declaration.value, default, inner)
        elements = _elements(found, sort)
        return elements if isinstance(elements, Range) else tuple(elements)

    for sort in declared:
        of(sort)
    # Structures are typed with tuples; a range does all that readers of a carrier ask of one.
    return cast(dict[Sort, tuple[Value, ...]], found)


def renewed(carriers: Carriers, lengths: Mapping[Sort, int] = {}) -> dict[Sort, tuple[Value, ...]]:
    """Return `carriers` whose ranges are over the others as they are now.

    `lengths`: of list sorts whose range is to have lists of at least that length.
    """

    def of(sort: Sort) -> Sequence[Value]:
        old = _elements(carriers, sort)
        if not isinstance(old, Lists | Maps):
            return old
        new = replace(old, carriers=tuple((s, of(s)) for s, _ in old.carriers))
        if isinstance(new, Lists):
            return replace(new, longest=max(new.longest, lengths.get(sort, 0)))
        return new

    return cast(dict[Sort, tuple[Value, ...]], {sort: of(sort) for sort in carriers})


def values_inside(carriers: Carriers, sort: Sort, value: Value) -> Iterator[tuple[Sort, Value]]:
    """Yield a value and, if it is a list or map, those that it holds at any depth."""
    yield sort, value
    if isinstance(elements := carriers.get(sort), Range) and value != OTHER:
        for part in elements.parts(value):
            yield from values_inside(carriers, *part)


def stored_collections(state: Structure) -> Iterator[tuple[Sort, Value]]:
    """Yield the lists and maps of a state, each with its sort; a key may be `OTHER`."""
    ranges = {sort for sort, elements in state.carriers.items() if isinstance(elements, Range)}
    for symbol, rows in (*state.relations.items(), *state.functions.items()) if ranges else ():
        for column, sort in enumerate(symbol.arguments):
            yield from ((sort, row[column]) for row in (rows if sort in ranges else ()))
    for symbol, table in state.functions.items():
        if symbol.result in ranges:
            yield from ((symbol.result, value) for value in table.values())


def _closed(term: Term, carriers: Carriers) -> Value:
    """Return the value of a column of a default: a literal, or else the blank of its sort."""
    if isinstance(term, Truth | Number):
        return term.value
    return term.name if isinstance(term, Element) else first_value(carriers, term.sort)
