"""A concrete variable as a store sees it: by place.

The format is that of accordant_runtime/contract.py.
"""

from collections.abc import Iterator, Sequence
from typing import Any

from accordant.validation.differences.concrete import shown
from accordant.validation.types import ListType, SetType, Type
from accordant.validation.world import depth_of, entry_type

type Places = dict[tuple[Any, ...], Any]
"""The entries of a variable by their keys; for a variable that is no map, its value under `()`."""


class Layout:
    """A variable, whose missing entries have the value `absent`."""

    def __init__(self, name: str, type_: Type, absent: Any) -> None:
        self._name, self._depth, self._absent = name, depth_of(type_), absent
        self._set = isinstance(entry_type(type_), SetType)
        self._list = isinstance(entry_type(type_), ListType)

    def places(self, value: Any, keys: tuple[Any, ...] = ()) -> Places:
        """Return the entries of a value. Raises `TypeError` if it has another representation."""
        wanted = dict if len(keys) < self._depth else set if self._set else None
        if wanted not in (None, type(value)):
            raise TypeError
        if len(keys) == self._depth:
            return {keys: frozenset(value) if self._set else value}
        inner = (self.places(entry, (*keys, key)) for key, entry in value.items())
        return {place: entry for own in inner for place, entry in own.items()}

    def keys(self, value: Any) -> Iterator[tuple[Any, ...]]:
        """Yield the keys of a value's entries, each followed by an element if it is a set."""
        for keys, entry in self.places(value).items():
            yield from ((*keys, element) for element in entry) if self._set else [keys]

    def text_of(self, value: Any) -> str:
        """Return a value as text, which is the same for values that mean the same."""
        try:
            return self.text(self.places(value))
        except TypeError:
            return f"{shown(value)}, which is not how such a variable is represented"

    def text(self, places: Places) -> str:
        """Return entries as that text."""
        whole: dict[Any, Any] = {}
        for keys, entry in places.items():
            value = set(entry) if self._set else entry
            if not keys:
                return shown(value)
            if shown(entry) != shown(self._absent):
                table = whole
                for key in keys[:-1]:
                    table = table.setdefault(key, {})
                table[keys[-1]] = value
        return shown(whole)

    def rows(self, value: Any) -> Iterator[tuple[tuple[Any, ...], Any]]:
        """Yield the keys and values of writes that store a value."""
        for keys, entry in self.places(value).items():
            if self._set:
                elements = sorted(entry | self._absent, key=shown)
                yield from [] if elements else [(keys, entry)]  # as older modules wrote it
                yield from (((*keys, element), element in entry) for element in elements)
            elif self._list:
                positions = range(max(len(entry), len(self._absent), 1))
                yield from (((*keys, i), entry[i : i + 1]) for i in positions)
            else:
                yield keys, entry

    def after(self, before: Places, writes: Sequence[Any], compacts: bool) -> str:
        """Return what a store holds after writes; one that `compacts` deletes the initial ones."""
        places, lists = dict(before), dict[tuple[Any, ...], dict[int, Any]]()
        for write in writes:
            deleted, parts = compacts and write.initial, self._set or self._list
            if type(write.keys) is not tuple or len(write.keys) != self._depth + parts:
                return f"nothing, since {shown(write)} has other keys than the variable"
            keys, last = write.keys[: self._depth], write.keys[-1] if parts else None
            old = places.get(keys, self._absent)
            if self._set:
                there = last in self._absent if deleted else write.value
                places[keys] = old | {last} if there else old - {last}
            elif self._list and isinstance(last, int) and isinstance(write.value, tuple):
                rows = lists.setdefault(keys, {i: (one,) for i, one in enumerate(old)})
                rows[last] = self._absent[last : last + 1] if deleted else write.value
                places[keys] = tuple(one for _, row in sorted(rows.items()) for one in row)
            else:
                places[keys] = self._absent if deleted else write.value
        return self.text(places)
