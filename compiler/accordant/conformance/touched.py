"""Maps that note which of their entries may have changed.

A node's log has an entry for everything that ever happened, and a step changes one or two. To find
these by comparing the log with itself as it was takes longer with each step. So the code is given
maps that are dicts, behave as dicts do, and note every key that it writes at. Where the values can
change themselves, sets for example, a key that is read is noted as well: whoever has the value may
change it.

What is noted is all that can have changed, as long as a value that changes itself lies in one
place: in one map, at one key. The variables of the language are values, so generated code copies
where it assigns, and what a handler has in its hands is gone when its step is over. Should code
break that, a change could come in unnoted at the second place; `changes.Tracker` therefore compares
everything now and then, too.
"""

from collections.abc import Hashable
from typing import Any

Entries = dict[Any, Any]


class Touched(dict[Any, Any]):
    """A map whose values never change themselves.

    `touched` has the keys of all entries that may have changed since it was last `reset`, in the
    order in which they were touched; it is None if any entry may have.
    """

    __slots__ = ("touched",)

    def __init__(self, entries: Entries) -> None:
        super().__init__(entries)
        self.touched: dict[Hashable, None] | None = {}

    def reset(self) -> None:
        """Take all entries to be as they should."""
        self.touched = {}

    def _touch(self, key: Hashable) -> None:
        if self.touched is not None:
            self.touched[key] = None

    def __setitem__(self, key: Hashable, value: object) -> None:
        self._touch(key)
        super().__setitem__(key, value)

    def __delitem__(self, key: Hashable) -> None:
        self._touch(key)
        super().__delitem__(key)

    def setdefault(self, key: Hashable, default: object = None) -> Any:
        """Do as a dict does, and touch the key."""
        self._touch(key)
        return super().setdefault(key, default)

    def pop(self, key: Hashable, *default: object) -> Any:
        """Do as a dict does, and touch the key."""
        self._touch(key)
        return super().pop(key, *default)

    def popitem(self) -> tuple[Any, Any]:
        """Do as a dict does, and touch the key."""
        key, value = super().popitem()
        self._touch(key)
        return key, value

    def clear(self) -> None:
        """Do as a dict does, and touch everything."""
        self.touched = None
        super().clear()

    def update(self, *entries: Any, **named: Any) -> None:
        """Do as a dict does, and touch everything."""
        self.touched = None
        super().update(*entries, **named)

    # `dict` has one type of this for a mapping and one for pairs; here one does for both.
    def __ior__(self, entries: Any) -> Touched:  # type: ignore[misc]  # unlike inherited `|`
        self.touched = None
        return super().__ior__(entries)


class TouchedInside(Touched):
    """A map whose values may change themselves: to be given one is to touch it."""

    __slots__ = ()

    def __getitem__(self, key: Hashable) -> Any:
        self._touch(key)
        return super().__getitem__(key)

    def get(self, key: Hashable, default: Any = None) -> Any:
        """Do as a dict does, and touch the key."""
        self._touch(key)
        return super().get(key, default)

    def values(self) -> Any:
        """Do as a dict does, and touch everything."""
        self.touched = None
        return super().values()

    def items(self) -> Any:
        """Do as a dict does, and touch everything."""
        self.touched = None
        return super().items()

    def copy(self) -> Entries:
        """Do as a dict does, and touch everything."""
        self.touched = None
        return super().copy()

    def __or__(self, other: Any) -> Any:
        self.touched = None
        return super().__or__(other)

    def __ror__(self, other: Any) -> Any:
        self.touched = None
        return super().__ror__(other)
