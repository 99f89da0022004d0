"""What a verdict assumes, as text."""

import re
from collections.abc import Iterable, Iterator, Sequence
from textwrap import wrap
from typing import Final

from accordant.document.proofs import ModelChecked, Verification
from accordant.report.text.instances import listed

_TOPIC: Final = re.compile(r"assumes ([^:]+): ")
_WIDTH: Final = 120


def section(lines: Sequence[str]) -> Iterator[str]:
    """Yield a list of assumptions under its heading; nothing if it is empty."""
    if lines:
        yield "  assumed, not proved"
    for line in lines:
        yield from wrap(
            line,
            _WIDTH,
            initial_indent=" " * 4,
            subsequent_indent=" " * 6,
            break_long_words=False,
            break_on_hyphens=False,
        )


def topics(assumes: Iterable[str]) -> list[str]:
    """Return the short names of what a liveness claim assumes, such as `fairness`."""
    return [found[1] for found in map(_TOPIC.match, assumes) if found]


def claim_lines(document: Verification, claim: ModelChecked, details: bool) -> Iterator[str]:
    """Yield what a claim assumes. Without `details`, what an earlier one assumes is only named."""
    earlier: set[str] = set()
    if not details and claim in document.liveness:
        for one in document.liveness[: document.liveness.index(claim)]:
            earlier.update(filter(_TOPIC.match, one.assumes))
    if repeated := topics(line for line in claim.assumes if line in earlier):
        yield f"assumes {listed(repeated)}, as above"
    yield from (line for line in claim.assumes if line not in earlier)


def covered_sizes(document: Verification) -> str:
    """Return the numbers of nodes that a proof covers; nothing if each role has one node."""
    restricted = document.restricted_roles
    parts = []
    if free := [role for role in document.roles if role not in restricted]:
        parts.append(f"for any number of {listed(free)} nodes")
    if bound := [role for role in document.roles if role in restricted]:
        lines = [str(line) for line in sorted({n for role in bound for n in restricted[role]})]
        hold = f"lines {listed(lines)} hold" if len(lines) > 1 else f"line {lines[0]} holds"
        parts.append(f"for any number of {listed(bound)} nodes for which {hold}")
    return ", and ".join(parts)
