"""An outline makes a claim at its line, and one about its waiting task. Summaries join the two."""

import re
from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from accordant.document.proofs import Property

WAITING_NOTE: Final = (
    "an `invariant` must stay true while its task waits later in the block, whatever others do "
    "meanwhile; an implication can say until when it holds"
)

_CLAIM: Final = re.compile(r"(invariant at line \d+)(?: while waiting|(?:, called at line \d+)*)")


def outline_of(name: str) -> str | None:
    """Return the name of the outline that makes a claim, if one does."""
    found = _CLAIM.fullmatch(name)
    return found[1] if found else None


def is_waiting(name: str) -> bool:
    """Whether a claim is that of an outline about its waiting task."""
    return outline_of(name) is not None and name.endswith(" while waiting")


def joined(claims: Iterable[Property]) -> list[Property]:
    """Return one invariant for each outline among some claims, with the worst of its verdicts."""
    outlines: dict[str, list[Property]] = {}
    for claim in claims:
        if name := outline_of(claim.name):
            outlines.setdefault(name, []).append(claim)
    return [_worst(name, outlines[name]) for name in sorted(outlines, key=_line)]


def _worst(name: str, claims: list[Property]) -> Property:
    worst = max(claims, key=lambda c: (c.status == "refuted", c.status == "unknown", c.fails))
    assumed = [*dict.fromkeys(one for claim in claims for one in claim.depends_on_assumptions)]
    lemmas = max(claim.lemmas for claim in claims)
    if all(is_waiting(claim.name) for claim in claims):  # nothing is known of its line
        name = worst.name
    return replace(
        worst, kind="invariant", name=name, depends_on_assumptions=assumed, lemmas=lemmas
    )


def _line(name: str) -> int:
    return int(name.rpartition(" ")[2])


def is_of_late_call(name: str) -> bool:
    """Whether a derived lemma of this name restates a claim for a call that is delayed."""
    return name.startswith("derived_late_")
