"""The advice about all spellings in a spec."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from typing import TypeAlias

from accordant.describe.spellings import blind_spots, coefficients, logs, numbers, offsets, pairs
from accordant.describe.spellings.spelling import Spelling
from accordant.diagnostics import Span
from accordant.typecheck.tree import walk
from accordant.typecheck.tree.checked import Property, Protocol

_Finder: TypeAlias = Callable[[Protocol], Iterable[Spelling]]

_OBSTACLES: tuple[_Finder, ...] = (
    pairs.paired_ballots,
    numbers.counted_nodes,
    numbers.compared_sizes,
    numbers.packed_pairs,
    offsets.batched_lists,
)
"""Spellings of a protocol's central idea, for which there is a better one."""

_SUSPECTS: tuple[_Finder, ...] = (
    blind_spots.redefined_functions,
    blind_spots.large_unions,
    blind_spots.nested_sets,
    coefficients.unequal_rates,
    blind_spots.idle_integers,
    blind_spots.unread_expressions,
    blind_spots.missing_ghosts,
)
"""These often do not matter, so they are named only if no obstacle is found."""

_MOST = 2
"""The most pieces of advice in one report."""


def spelling_advice(
    protocol: Protocol, open_claims: Collection[str] | None = None
) -> tuple[str, ...]:
    """Return sentences that name lines of the spec's own file, and the spelling that would help.

    If the `open_claims` are given, nothing is named that only other claims use.
    """
    ignored = set() if open_claims is None else _only_in_other_claims(protocol, open_claims)
    lines: dict[str, set[int]] = {}
    # A variable may only look like a log, so that is not among the notes before a proof.
    found = _found(protocol, (*_OBSTACLES, logs.unread_logs), ignored)
    for spelling in found or _found(protocol, _SUSPECTS, ignored):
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


def _only_in_other_claims(protocol: Protocol, names: Collection[str]) -> set[Span]:
    """Return the places in claims and their definitions that none of the named claims uses."""
    named = (claim for claim in protocol.properties if claim.name in names)
    return _places(protocol.properties) - _places(named)


def _places(claims: Iterable[Property]) -> set[Span]:
    return {node.span for claim in claims for node in walk.everything(claim.body)}


def _found(
    protocol: Protocol, finders: Sequence[_Finder], ignored: Collection[Span] = ()
) -> list[Spelling]:
    found = (one for finder in finders for one in finder(protocol) if one.span not in ignored)
    return [one for one in found if one.span.source.path == protocol.source.path]


def _named(lines: list[int]) -> str:
    *others, last = map(str, lines)
    return f"lines {', '.join(others)} and {last}" if others else f"line {last}"
