"""A total order as an implicit relation.

A counter with thousands of values has too many pairs to store. An `Order` computes them on demand,
and can be used wherever a structure has the rows of a relation.
"""

from collections.abc import Iterable, Iterator, Set
from itertools import repeat
from typing import Any

type Element = Any
type Pair = tuple[Element, ...]

_KEPT = 5000
"""The index of an order with at most this many pairs caches its lookups."""


class Order(Set[Pair]):
    """All pairs (low, high) of distinct elements that are given in ascending order.

    An order that is extended at its end shares its list with the longer one, and uses the first
    `_size` elements. Set operations with other sets return explicit sets.
    """

    __slots__ = ("_places", "_shared", "_size")

    def __init__(self, elements: Iterable[Element]) -> None:
        self._shared = list(elements)
        self._places = {element: n for n, element in enumerate(self._shared)}
        self._size = len(self._shared)

    @classmethod
    def _from_iterable(cls, rows: Iterable[Any]) -> frozenset[Any]:
        return frozenset(rows)  # any pairs, which need not be those of an order

    @property
    def _elements(self) -> list[Element]:
        return self._shared if len(self._shared) == self._size else self._shared[: self._size]

    def extended(self, element: Element, place: int) -> Order:
        """Return the order with one more element, which is to be at `place`."""
        if place == self._size == len(self._shared):
            self._shared.append(element)
            self._places[element] = place
            longer = Order(())
            longer._shared, longer._places, longer._size = self._shared, self._places, place + 1
            return longer
        elements = self._elements
        return Order([*elements[:place], element, *elements[place:]])

    def place(self, element: Element) -> int | None:
        """Return the place of an element, None if it is not in the order."""
        found = self._places.get(element)
        return found if found is not None and found < self._size else None

    def above(self, element: Element) -> list[Pair]:
        """Return the pairs whose low part is `element`."""
        place = self.place(element)
        if place is None:
            return []
        return list(zip(repeat(element), self._shared[place + 1 : self._size]))

    def below(self, element: Element) -> list[Pair]:
        """Return the pairs whose high part is `element`."""
        place = self.place(element)
        return [] if place is None else list(zip(self._shared[:place], repeat(element)))

    # --- as a set ---------------------------------------------------------------------------

    def __contains__(self, pair: Any) -> bool:
        places = self._places
        try:
            low, high = pair
            return places[low] < places[high] < self._size
        except KeyError, TypeError, ValueError:
            return False

    def __iter__(self) -> Iterator[Pair]:
        elements = self._shared
        return ((low, elements[n]) for n in range(self._size) for low in elements[:n])

    def __len__(self) -> int:
        return self._size * (self._size - 1) // 2

    def __eq__(self, other: object) -> bool:
        if isinstance(other, Order) and self._elements == other._elements:
            return True
        return Set.__eq__(self, other)

    def __hash__(self) -> int:
        return hash(frozenset(self))


class OrderTable(dict[Any, list[Pair]]):
    """The pairs of an order by their low part, their high part, or both, as an index has them."""

    def __init__(self, order: Order, columns: tuple[int, ...]) -> None:
        super().__init__()
        self._order = order
        self._columns = columns
        self._keeps = len(order) <= _KEPT

    def __missing__(self, key: Any) -> list[Pair]:
        if len(self._columns) > 1:
            return [key] if key in self._order else []
        pairs = self._order.below(key) if self._columns[0] else self._order.above(key)
        if self._keeps and pairs:
            self[key] = pairs
        return pairs

    def get(self, key: Any, default: Any = None) -> Any:
        """Return the pairs, `default` if there are none."""
        return self[key] or default

    def __contains__(self, key: object) -> bool:
        return bool(self[key])
