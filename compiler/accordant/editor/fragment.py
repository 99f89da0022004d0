"""The part of a text that a line belongs to: what must be read again to know what can stand there.

That is a handler with the lines it stands under, another line of a role, or a declaration. The
other lines are left empty, so every place is where it was.
"""

import re
from collections.abc import Sequence

_HEADER = re.compile(r"(\s*role|\s*state|object|service)\b")


def fragment(lines: Sequence[str], number: int, column: int) -> list[str]:
    """Return as many lines, of which those stay that belong to line `number` (from 1).

    `column` (from 1) is where that line is looked at, and where it begins if it is empty.
    """
    at = number - 1
    indent = _indent(lines[at])
    indent = column - 1 if indent is None else min(indent, column - 1)
    above = _headers(lines, at, indent)
    kept = {index for index, line in enumerate(lines[:at]) if line.startswith("protocol")}
    kept = {min(kept)} if kept else set()
    path = [*above, at]
    while len(path) > 1 and _HEADER.match(lines[path[0]]):
        kept.add(path.pop(0))
    start = path[0]
    kept |= {at, start}
    if start != at or not _HEADER.match(lines[at]):
        outer = indent if start == at else _indent(lines[start]) or 0
        for index in range(start + 1, len(lines)):
            further = _indent(lines[index])
            if further is not None and further <= outer and index != at:
                break
            kept.add(index)
    return [line if index in kept else "" for index, line in enumerate(lines)]


def _headers(lines: Sequence[str], at: int, indent: int) -> list[int]:
    """Return the lines that a line stands under, the outermost first."""
    found: list[int] = []
    for index in range(at - 1, -1, -1):
        if indent == 0:
            break
        other = _indent(lines[index])
        if other is not None and other < indent:
            indent = other
            found.append(index)
    return found[::-1]


def _indent(line: str) -> int | None:
    """Return how far in a line begins; None if nothing but a comment is on it."""
    text = line.lstrip(" ")
    return None if not text or text.startswith("#") else len(line) - len(text)
