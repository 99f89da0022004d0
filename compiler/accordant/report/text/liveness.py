"""An undecided liveness claim as text: where progress is not shown, and what to try."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from accordant.document.proofs import UnshownProgress
from accordant.report.text.layout import WIDTH, wrapped

_WIDTH: Final = WIDTH - 6
"""What the margin of a claim's remarks leaves."""


def unshown_lines(name: str, unshown: UnshownProgress) -> Iterator[str]:
    """Yield the remarks on a claim for which no proof was found."""
    if unshown.state:
        yield "Progress is not shown in this state, which may be unreachable:"
        yield from (f"    {formula}" for formula in unshown.state)
    yield from wrapped(unshown.reason, _WIDTH)
    yield from wrapped(unshown.step or "", _WIDTH, " " * 4, " " * 8)
    for suggestion in unshown.advice:
        yield from wrapped(suggestion.text, _WIDTH, "- ", "  ")
        yield from (f"      {line}" for line in suggestion.lines)
    yield f"- To build without a proof, give `accordant build` the option `--leave-open {name}`."
