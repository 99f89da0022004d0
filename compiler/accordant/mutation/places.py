"""Places in the text of a spec, and the text and the types that are there."""

import re
from collections.abc import Iterable
from typing import Final, get_args

from accordant.diagnostics import Span
from accordant.diagnostics.placed import distinct
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import Type

type Place = tuple[int, ...]
type Types = dict[Place, list[Type]]

_EXPRESSIONS: Final = get_args(checked.Expression)


def types_of(protocol: checked.Protocol) -> Types:
    """Return the types of the expressions at each place. A rewrite may put several in one."""
    found: Types = {}
    for node in distinct(protocol.roles):
        if isinstance(node, _EXPRESSIONS) and node.span.source.path == protocol.source.path:
            known = found.setdefault(place_of(node.span), [])
            if node.type not in known:
                known.append(node.type)
    return found


def place_of(span: Span) -> Place:
    """Return the lines and columns of a span."""
    return span.line, span.column, span.end_line, span.end_column


def offsets(span: Span) -> tuple[int, int]:
    """Return where a span begins and ends in the text of its file."""

    def offset(line: int, column: int) -> int:
        return sum(len(text) + 1 for text in span.source.lines[: line - 1]) + column - 1

    return offset(span.line, span.column), offset(span.end_line, span.end_column)


def is_within(inner: Span, outer: Span) -> bool:
    """Whether one span of a file is a part of another, or all of it."""
    begins_later = (inner.line, inner.column) >= (outer.line, outer.column)
    return begins_later and (inner.end_line, inner.end_column) <= (outer.end_line, outer.end_column)


def written(span: Span, changes: Iterable[tuple[Span, str]] = ()) -> str:
    """Return the text at a place with those `changes` that are in it. Of nested ones, the outer."""
    text = span.source.text
    position, end = offsets(span)
    inside = [(offsets(part), new) for part, new in changes if is_within(part, span)]
    pieces: list[str] = []
    for (start, stop), new in sorted(inside, key=lambda change: (change[0][0], -change[0][1])):
        if start >= position:
            pieces += (text[position:start], new)
            position = stop
    return "".join((*pieces, text[position:end]))


def on_one_line(code: str) -> str:
    """Return some code without line breaks and comments."""
    return " ".join(re.sub("#.*", "", code).split())


def words(span: Span) -> str:
    """Return the code at a place as a report quotes it."""
    return on_one_line(written(span))
