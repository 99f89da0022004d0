"""The limit on nesting through declarations that use each other.

The parser limits the nesting of one declaration. But functions, procedures, definitions, constants
and types are expanded where they are used, and every later stage walks the result recursively. If
Python's stack runs out, this finds the place, and uses no recursion itself. It goes by names alone,
whatever they mean in their place, so it can only overestimate.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import Final, get_args

from msgspec import Struct
from msgspec.structs import astuple

from accordant.diagnostics import Code, Diagnostics, Span
from accordant.syntax import tree
from accordant.typecheck.names.mentions import nodes

DEEPEST: Final = 200
"""So many levels of a syntax tree fit, with all uses expanded. A call takes two to four."""

HOPELESS: Final = 1500
"""So many never fit, and are refused at once."""

_Expanded = (
    tree.FunctionDeclaration
    | tree.ProcedureDeclaration
    | tree.DefinitionDeclaration
    | tree.RecordDeclaration
    | tree.UnionDeclaration
)
_EXPANDED: Final = frozenset(get_args(_Expanded))


def check_nesting(protocol: tree.Protocol, diagnostics: Diagnostics, most: int) -> None:
    """Report the first use of a name that leads more than `most` levels down."""
    uses = defaultdict[str, list[tuple[tree.Name, int]]](list)
    for node in nodes(protocol):
        if type(node) in _EXPANDED:
            assert isinstance(node, _Expanded)
            uses[node.name.text] += _names_with_levels(node)
    depths = _depths(dict(uses))
    for name, level in _names_with_levels(protocol):
        if level + depths.get(name.text, 0) > most:
            diagnostics.error(
                Code.TOO_LARGE,
                f"nesting is more than {DEEPEST} levels deep once `{name.text}` is expanded",
                name.span,
                "functions, procedures, definitions, constants and types are expanded where they "
                "are used: shorten the chain in which each uses the next",
            )
            return


def _depths(uses: dict[str, list[tuple[tree.Name, int]]]) -> dict[str, int]:
    """Return the depth of each declaration. A use that closes a cycle is not expanded."""
    depths: dict[str, int] = {}
    entered: set[str] = set()
    waiting = [(name, False) for name in reversed(uses)]
    while waiting:
        name, uses_are_done = waiting.pop()
        if uses_are_done:
            below = (level + depths.get(used.text, 0) for used, level in uses[name])
            depths[name] = max(below, default=0)
        elif name not in entered:
            entered.add(name)
            waiting.append((name, True))
            waiting += ((used.text, False) for used, _ in uses[name] if used.text in uses)
    return depths


def _names_with_levels(root: Struct) -> Iterator[tuple[tree.Name, int]]:
    """Yield the names in a part of the syntax tree, each with the number of nodes above it."""
    waiting: list[tuple[object, int]] = [(root, 0)]
    while waiting:
        part, level = waiting.pop()
        if type(part) is tree.Name:
            yield part, level
        elif isinstance(part, tuple):
            waiting += [(element, level) for element in reversed(part)]
        elif type(part) is not Span and isinstance(part, Struct):
            waiting += [(field, level + 1) for field in reversed(astuple(part))]
