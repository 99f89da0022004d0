"""Lists and maps as Python values, and the meaning of `term.Operation` on them.

A list is a tuple of rows. A map is a frozenset of pairs of rows, a key and its value; the value of
a set's element is the empty row. These values need not be in the carrier of their sort, which is
only the range of an instance (see `domains.collections`).
"""

from collections.abc import Iterable, Mapping
from functools import lru_cache
from itertools import chain
from typing import Any

from accordant.finite.domains.structure import Row, Value

type ListValue = tuple[Row, ...]
type MapValue = frozenset[tuple[Row, Row]]


@lru_cache(maxsize=256)
def entries(value: MapValue) -> Mapping[Row, Row]:
    """Return a map as a dict."""
    return dict(value)


def plus(left: Any, right: Any) -> Value:
    """Return two lists concatenated, or the map `left` with the entries of `right` put in."""
    if isinstance(left, frozenset):
        return frozenset({**entries(left), **entries(right)}.items())
    return (*left, *right)


def sliced(whole: ListValue, start: int, stop: int) -> ListValue:
    """Return a slice of a list; a negative bound counts as 0.

    In an update of a map's default, a bound can be computed from `OTHER`, which is no `int`.
    """
    size = len(whole)
    return whole[max(start, 0) if start < size else size : max(stop, 0) if stop < size else size]


def at(whole: ListValue, index: int, position: int, otherwise: Value) -> Value:
    """Return one column of an element, or `otherwise` if the index is out of range."""
    return whole[index][position] if 0 <= index < len(whole) else otherwise


def get(whole: MapValue, key: Row, position: int, default: Value) -> Value:
    """Return one column of a key's value."""
    row = entries(whole).get(key)
    return default if row is None else row[position]


def members(collection: Any) -> Iterable[Row]:
    """Return the elements of a list, or the keys of a map."""
    return entries(collection) if isinstance(collection, frozenset) else collection


def is_prefix(left: ListValue, right: ListValue) -> bool:
    """Whether `right` starts with `left`."""
    return right[: len(left)] == left


def prefixes(whole: ListValue) -> list[ListValue]:
    """Return all prefixes of a list, the shortest first."""
    return [whole[:end] for end in range(len(whole) + 1)]


def join(empty: Value, bodies: Mapping[Any, Any]) -> Value:
    """Return the value of a `Join`, given its bodies by the values of its variables."""
    if isinstance(empty, frozenset):
        return empty.union(*bodies.values())
    return tuple(chain.from_iterable(bodies[index] for index in sorted(bodies)))


def rank(value: Value) -> tuple[Any, ...]:
    """Return a key that orders values of any sort, in the same way in every process."""
    if isinstance(value, int | float):
        return (0, value)
    if isinstance(value, tuple):
        return (1, len(value), [rank(part) for part in value])
    if isinstance(value, frozenset):
        return (2, len(value), sorted(map(rank, value)))
    return (3, repr(value))
