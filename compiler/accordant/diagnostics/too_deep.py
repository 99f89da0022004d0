"""The error for a spec that is nested more deeply than Python can follow."""

from msgspec import Struct
from msgspec.structs import astuple

from accordant.diagnostics.catalogue import Code
from accordant.diagnostics.diagnostic import Diagnostic, SpecError
from accordant.diagnostics.span import Span


def too_deep(tree: Struct, message: str) -> SpecError:
    """Return an error in the most deeply nested part of a syntax tree or a checked tree."""
    help_ = (
        "each `elif`, and what follows an `if` with `return` or `await`, is one more level: "
        "merge such conditions, split the handler, or use flatter types"
    )
    places = _places_on_longest_path(tree)
    middle = places[(len(places) - 1) // 2]  # the path often ends in the declaration of a type
    return SpecError((Diagnostic(Code.TOO_LARGE, message, middle, help_),))


def _places_on_longest_path(tree: Struct) -> tuple[Span, ...]:
    """Go down a tree level by level, without recursion; return the places on its longest path."""
    longest: tuple[Span, ...] = ()
    level: list[tuple[object, tuple[Span, ...]]] = [(tree, ())]
    while level:
        below = {}
        for part, places in level:
            if isinstance(part, Struct | tuple):
                children = part if isinstance(part, tuple) else astuple(part)
                own = tuple(child for child in children if isinstance(child, Span))
                longest = (*places, *own[:1])
                inner = (child for child in children if not isinstance(child, Span))
                below.update({id(child): (child, longest) for child in inner})
        level = list(below.values())
    return longest
