"""A list value that is appended to without being copied, and may read its elements on demand.

Generated code takes every list for a `tuple`, and appends to one in a map with `+`. So a place puts
a `ListValue` there instead. It is immutable, and equals, hashes and prints like the tuple of its
elements, so the code may keep it in other values. Records, results and outputs copy their lists
when they are made, so none leaves an operation through them.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Any

from accordant_runtime.contract import Role, Write


class ListValue(Sequence[Any]):
    """The elements of `first`, whose slices are tuples, and then those that are `added` now.

    Lists that extend one another share `added`. It only grows, so none sees the others' elements.
    """

    __slots__ = ("_added", "_count", "_first")

    def __init__(self, first: Sequence[Any], added: list[Any]) -> None:
        self._first = first
        self._added = added
        self._count = len(added)

    @property  # type: ignore[misc]  # read-only, unlike that of `object`
    def __class__(self) -> type:
        """Pass `isinstance`. A real subclass would look empty to C code, which refuses this."""
        return tuple

    def __len__(self) -> int:
        return len(self._first) + self._count

    def __getitem__(self, index: Any) -> Any:
        at = range(len(self))[index]
        border = len(self._first)
        if isinstance(at, int):
            return self._first[at] if at < border else self._added[at - border]
        assert at.step == 1, "the language has no other slices"
        added = self._added[max(at.start - border, 0) : max(at.stop - border, 0)]
        return (*self._first[at.start : at.stop], *added)

    def __iter__(self) -> Iterator[Any]:
        return chain(self._first, self._added[: self._count])

    def __add__(self, more: Iterable[Any]) -> ListValue:
        elements = tuple(more)  # which may raise, or be this list
        is_longest = self._count == len(self._added)
        added = self._added if is_longest else self._added[: self._count]
        added += elements
        return ListValue(self._first, added)

    def __radd__(self, before: object) -> tuple[Any, ...]:
        # A `list` that is extended with `+=` asks this first, and must stay one.
        return (*before, *self) if isinstance(before, tuple) else NotImplemented

    def __eq__(self, other: object) -> bool:
        return isinstance(other, tuple) and len(self) == len(other) and self[:] == other[:]

    def __hash__(self) -> int:
        return hash(tuple(self))

    def __repr__(self) -> str:
        return repr(tuple(self))

    def __reduce_ex__(self, protocol: object) -> tuple[Any, ...]:
        return tuple, (tuple(self),)

    def index(self, value: Any, *bounds: int) -> int:
        """Return the first position of a value. The inherited method reads elements one by one."""
        return tuple(self).index(value, *bounds)


def share_appends(code: Role, writes: Iterable[Write]) -> None:
    """Make `ListValue`s of the lists in maps that some code in memory has just written.

    A list that is a whole variable needs none, since the code appends to it in place.
    """
    lists: Mapping[str, object] = getattr(getattr(code, "_lists", None), "initial", {})
    for write in writes:
        if write.variable not in lists or len(write.keys) == 1:
            continue
        *outer, last, _ = write.keys
        entries = getattr(code, code.VARIABLES[write.variable])
        for key in outer:
            entries = entries.get(key, {})
        if type(entries.get(last)) is tuple:
            entries[last] = ListValue(entries[last], [])
