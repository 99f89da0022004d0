"""What is said, apart from where it is said.

The classes that a spec and its model consist of are `Struct`s: so many dataclasses take a fifth of
a second to define, each time that a command starts.
"""

from collections.abc import Callable, Container, Iterator
from operator import attrgetter
from typing import Any, ClassVar, Final

from msgspec import Struct
from msgspec.structs import astuple

from accordant.diagnostics.span import Span


class Placed(Struct, frozen=True):
    """Something that is said at a place; equal to what says the same elsewhere."""

    beside: ClassVar[tuple[str, ...]] = "span", "end"
    """The fields that don't count when two are compared."""

    def __eq__(self, other: object) -> bool:
        if self is other:
            return True
        if type(self) is not type(other):
            return NotImplemented
        said = _saying(type(self))
        return bool(said(self) == said(other))

    def __hash__(self) -> int:
        return hash(_saying(type(self))(self))


def _saying(kind: type[Placed]) -> Callable[[object], Any]:
    """Return what gives the fields of a class that count."""
    if kind not in _known:
        names = [name for name in kind.__struct_fields__ if name not in kind.beside]
        _known[kind] = attrgetter(*names) if names else lambda thing: ()
    return _known[kind]


_known: Final[dict[type[Placed], Callable[[object], Any]]] = {}


def preorder(root: object, once: Container[type] = ()) -> Iterator[Struct]:
    """Yield every `Struct` in a tree of structs and tuples, parents first.

    An object of a class in `once` is visited only at its first occurrence.
    """
    waiting: list[Any] = [root]
    visited: set[int] = set()
    while waiting:
        part = waiting.pop()
        kind = type(part)
        if kind in _LEAVES:  # most are, and this test is the fastest
            continue
        if kind in once:
            if id(part) in visited:
                continue
            visited.add(id(part))
        if isinstance(part, tuple):
            waiting += part[::-1]
        elif isinstance(part, Struct):
            yield part
            waiting += astuple(part)[::-1]


def distinct(root: object) -> list[Struct]:
    """Return what `preorder` yields, but each object only at its first occurrence."""
    found: dict[int, Struct] = {}
    waiting: list[Any] = [root]
    while waiting:
        part = waiting.pop()
        if type(part) in _LEAVES or id(part) in found:
            continue
        if isinstance(part, tuple):
            waiting += part[::-1]
        elif isinstance(part, Struct):
            found[id(part)] = part
            waiting += astuple(part)[::-1]
    return list(found.values())


class Same:
    """A key that is equal only for the same object. Nodes are equal whatever their locations."""

    def __init__(self, node: object) -> None:
        self.node = node

    def __hash__(self) -> int:
        return id(self.node)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Same) and self.node is other.node


_LEAVES: Final = frozenset({str, bool, int, type(None), Span})
