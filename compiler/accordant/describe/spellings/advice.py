"""The advice about spellings in a spec. For each piece, a test follows it to a proof."""

from collections.abc import Callable, Collection, Iterable, Sequence

from accordant.describe.spellings import blind_spots, coefficients, numbers, offsets, pairs
from accordant.describe.spellings.spelling import Spelling
from accordant.diagnostics import Span
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.checked import Protocol

type _Finder = Callable[[Protocol], Iterable[Spelling]]

_OBSTACLES: tuple[_Finder, ...] = (
    pairs.paired_ballots,
    numbers.counted_nodes,
    numbers.compared_sizes,
    numbers.packed_pairs,
    offsets.batched_lists,
)
"""Spellings of a protocol's central idea, for which there is a better one."""

_SUSPECTS: tuple[_Finder, ...] = (coefficients.unequal_rates, blind_spots.missing_ghosts)
"""These often do not matter, so they are named only if no obstacle is found."""

_MOST = 2
"""The most pieces of advice in one report."""


def spelling_advice(
    protocol: Protocol,
    open_claims: Collection[str] | None = None,
    open_steps: Iterable[Span | None] = (),
) -> tuple[str, ...]:
    """Return sentences that name lines of the spec's own file, and the spelling that would help.

    If the `open_claims` are given, a spelling is named only if it occurs in one of them, or in a
    handler at one of the `open_steps`.
    """
    places = None if open_claims is None else _places(protocol, open_claims, open_steps)
    found = _found(protocol, _OBSTACLES, places) or _found(protocol, _SUSPECTS, places)
    lines: dict[str, set[int]] = {}
    for spelling in found:
        lines.setdefault(spelling.advice, set()).add(spelling.span.line)
    return tuple(f"In {_named(sorted(own))}, {advice}" for advice, own in lines.items())[:_MOST]


def obstacles(protocol: Protocol) -> list[Spelling]:
    """Return what to say before any proof is tried, each advice once.

    It is for a spec that leaves its proof to inference: it has claims, and no invariant.
    """
    kinds = {claim.kind for claim in protocol.properties}
    if "safety" not in kinds or "invariant" in kinds or protocol.outlines:
        return []
    first: dict[str, Spelling] = {}
    for spelling in _found(protocol, _OBSTACLES):
        first.setdefault(spelling.advice, spelling)
    return list(first.values())


def spelling_notes(protocol: Protocol) -> str:
    """Return a line for each of the `obstacles`."""
    path = protocol.source.path
    return "".join(f"{path}:{one.span.line}: note: {one.message}\n" for one in obstacles(protocol))


def _places(protocol: Protocol, claims: Collection[str], steps: Iterable[Span | None]) -> set[Span]:
    """Return the places in some claims and handlers, and in the definitions that they use."""
    lines = {span.line for span in steps if span is not None}
    handlers = (one for role in protocol.roles for one in role.handlers if one.span.line in lines)
    bodies = (claim.body for claim in protocol.properties if claim.name in claims)
    code = (node for handler in handlers for node in checked.walk(handler))
    nodes = (*code, *(node for body in bodies for node in walk.everything(body)))
    return {span for node in nodes if isinstance(span := getattr(node, "span", None), Span)}


def _found(
    protocol: Protocol, finders: Sequence[_Finder], places: Collection[Span] | None = None
) -> list[Spelling]:
    found = (one for finder in finders for one in finder(protocol))
    own = (one for one in found if one.span.source.path == protocol.source.path)
    return [one for one in own if places is None or one.span in places]


def _named(lines: list[int]) -> str:
    *others, last = map(str, lines)
    return f"lines {', '.join(others)} and {last}" if others else f"line {last}"
