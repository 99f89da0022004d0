"""The advice about all spellings in a spec."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from accordant.describe.spellings import numbers, offsets
from accordant.describe.spellings.spelling import Spelling
from accordant.typecheck.checked import Protocol

_FINDERS: tuple[Callable[[Protocol], Iterable[Spelling]], ...] = (
    numbers.counted_nodes,
    numbers.compared_sizes,
    numbers.packed_pairs,
    offsets.batched_lists,
)

_MOST = 2
"""The most pieces of advice in one report."""


def spelling_advice(protocol: Protocol) -> tuple[str, ...]:
    """Return sentences that name lines of the spec's own file, and the spelling that would help."""
    lines: dict[str, set[int]] = {}
    for finder in _FINDERS:
        for spelling in finder(protocol):
            if spelling.span.source.path == protocol.source.path:
                lines.setdefault(spelling.advice, set()).add(spelling.span.line)
    return tuple(f"In {_named(sorted(own))}, {advice}" for advice, own in lines.items())[:_MOST]


def _named(lines: list[int]) -> str:
    *others, last = map(str, lines)
    return f"lines {', '.join(others)} and {last}" if others else f"line {last}"
