"""Finding the nodes of one class in a checked protocol, or in large parts of it.

Many passes begin with a question such as "which roles read `now`?". A walk for each of them would
cost more than the passes themselves, since the tree repeats an operation's body at every call. So
the distinct nodes of each role, and of each other field of the protocol, are listed once. Nodes are
immutable, and the lists are kept by identity, so they also serve a copy with other properties.
"""

from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import Any

from msgspec.structs import astuple

from accordant.diagnostics.placed import Same, distinct
from accordant.typecheck.tree import checked


def find[Node](kind: type[Node], *roots: object) -> Iterator[Node]:
    """Yield the instances of a class among the `nodes` of some roots."""
    for section in _sections(roots):
        found, classes = _listed(Same(section))
        if wanted := {one for one in classes if issubclass(one, kind)}:
            yield from (node for node in found if type(node) in wanted)


def nodes(*roots: object) -> Iterator[object]:
    """Yield the nodes below protocols, or in their fields or roles, in the order of `checked.walk`.

    Later occurrences of a node may be left out, so this is not for counting.
    """
    for section in _sections(roots):
        yield from _listed(Same(section))[0]


def _sections(roots: Sequence[object]) -> Iterator[object]:
    for root in filter(None, roots):
        if isinstance(root, checked.Protocol):
            yield from _sections(astuple(root))
        elif isinstance(root, tuple) and isinstance(root[0], checked.Role):
            yield from root
        else:
            yield root


@lru_cache(maxsize=128)
def _listed(section: Same) -> tuple[list[Any], set[type]]:
    found = distinct(section.node)
    return found, set(map(type, found))
