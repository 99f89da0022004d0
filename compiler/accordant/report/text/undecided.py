"""The obligations that are neither proved nor known to fail, in groups."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from accordant.document.proofs import Undecided
from accordant.report.text.layout import wrapped
from accordant.report.text.plurals import plural

_ALL: Final = 60
"""Up to so many obligations are all named. Of more, each group names its first few steps."""

_FEW: Final = 3


def undecided_lines(obligations: Sequence[Undecided], width: int) -> Iterator[str]:
    """Yield the obligations by reason. Claims that are undecided for the same steps share lines."""
    if not obligations:
        return
    count = plural(len(obligations), "obligation")
    yield from wrapped(f"Neither proved nor shown to fail ({count}):", width)
    steps: dict[str, dict[str, list[str]]] = {}
    for one in obligations:
        steps.setdefault(one.reason, {}).setdefault(one.claim, []).append(one.step)
    for reason, by_claim in steps.items():
        yield from wrapped(f"{reason}:", width, "  ", "  ")
        claims: dict[tuple[str, ...], list[str]] = {}
        for claim, own in by_claim.items():
            claims.setdefault(tuple(dict.fromkeys(own)), []).append(claim)
        for shared, names in claims.items():
            named = [*shared]
            if len(obligations) > _ALL and len(shared) > _FEW + 1:
                named[_FEW:] = [f"and {len(shared) - _FEW} more"]
            yield from wrapped(f"{', '.join(names)}: {'; '.join(named)}", width, " " * 4, " " * 8)
