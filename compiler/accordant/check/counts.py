"""`size(s)`: the number of elements of a set or list."""

from __future__ import annotations

from typing import Final

from accordant.check import checked
from accordant.check.failure import broken, failure
from accordant.check.surroundings import Surroundings
from accordant.check.types import ListType, MapType, QuorumType, SetType
from accordant.diagnostics import Code
from accordant.syntax import tree

SIZE_WORDS: Final = frozenset(["size", "len", "length", "count", "cardinality", "card"])
"""What the number of elements is called in other languages."""


def size(
    place: Surroundings, argument: tree.Expression, node: tree.Expression
) -> checked.Expression:
    """Return the size of `argument`; `node` is the call."""
    set_ = place.as_set(argument)
    if isinstance(set_.type, SetType | QuorumType):
        return checked.Size(set_, node.span)
    if isinstance(set_.type, ListType):
        return checked.Length(set_, node.span)
    if broken(set_.type):
        return failure(node.span)
    return place.error(
        Code.NOT_A_SET,
        f"only a set or list has a size, and this is of type {set_.type}",
        argument.span,
        "a map has an entry for every key: keep the keys that are in use in a set"
        if isinstance(set_.type, MapType)
        else "a history has no multiplicity: write `size(pending M(…))` for the copies in flight, "
        "or `size({x: T where sent M(x)})` for distinct values"
        if isinstance(set_, checked.Sent)
        else None,
    )
