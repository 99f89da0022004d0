"""Which names are written in a part of a spec, whatever they mean there."""

from collections.abc import Iterator
from functools import lru_cache

from msgspec import Struct

from accordant.diagnostics.placed import Same, preorder
from accordant.syntax import tree


def mentions(node: object) -> Iterator[str]:
    """Yield the text of every name in a part of the syntax tree."""
    return (name.text for name in names(node))


def names(node: object) -> Iterator[tree.Name]:
    """Yield every name in a part of the syntax tree."""
    return (part for part in nodes(node) if type(part) is tree.Name)


def nodes(node: object) -> Iterator[Struct]:
    """Yield every node in a part of the syntax tree, parents first."""
    if isinstance(node, tree.Protocol):
        return iter(_all_nodes(Same(node)))
    return preorder(node)


@lru_cache(maxsize=1)
def _all_nodes(protocol: Same) -> tuple[Struct, ...]:
    """Several rules look at the whole spec, in each pass of the checker."""
    return tuple(preorder(protocol.node))
