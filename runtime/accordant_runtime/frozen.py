"""Maps as values: in messages, and inside other values."""

from typing import Any, Never


class FrozenMap[K, V](dict[K, V]):
    """An immutable, hashable `dict`. It holds no entry that has the default value.

    A generated module defines a class of its own, since it imports nothing from the runtime. Maps
    of either class are equal, and hash alike, if their entries are.
    """

    __slots__ = ()

    def __hash__(self) -> int:  # type: ignore[override]  # `dict` declares none
        return hash(frozenset(self.items()))

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (dict(self),)

    def _refuse(self, *arguments: object, **keywords: object) -> Never:
        raise TypeError("a FrozenMap cannot be changed")

    __setitem__ = __delitem__ = __ior__ = clear = pop = popitem = setdefault = update = _refuse


def is_frozen_map(value: object) -> bool:
    """Whether a value is a `FrozenMap`, of the runtime or of a module."""
    return isinstance(value, dict) and type(value).__hash__ is not None
