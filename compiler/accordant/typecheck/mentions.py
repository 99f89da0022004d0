"""Which names are written in a part of a spec, whatever they mean there."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from accordant.diagnostics.placed import preorder
from accordant.syntax import tree


def mentions(node: object) -> Iterator[str]:
    """Yield the text of every name in a part of the syntax tree."""
    return (name.text for name in names(node))


def names(node: object) -> Iterator[tree.Name]:
    """Yield every name in a part of the syntax tree."""
    return (part for part in nodes(node) if isinstance(part, tree.Name))


def nodes(node: object) -> Iterator[Struct]:
    """Yield every node in a part of the syntax tree, parents first."""
    return preorder(node)
