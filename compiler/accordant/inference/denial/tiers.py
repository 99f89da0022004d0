"""Several languages of lemmas, of which the smaller ones are asked first.

A counterexample to induction has much in it that is unreachable by accident, and a large language
always has a short lemma against that. So a lemma is preferred if it excludes all states from which
the same step fails in the same way, and otherwise one from the smallest language.
"""

from collections.abc import Collection, Iterator, Sequence
from itertools import islice
from typing import Protocol

from accordant.finite.domains import Structure
from accordant.inference.language import Lemma
from accordant.inference.search import CTI

_OFFERS = 4
"""The lemmas requested from a language at a time."""

_ROUNDS = 3
"""How often more are requested, while none blocks the step."""


class Tier(Protocol):
    """A finite language of lemmas."""

    def against(self, found: CTI, known: Collection[object]) -> Iterator[Lemma]:
        """Yield lemmas that exclude the state before a step, except `known` ones."""

    def avoid(self, lemma: Lemma) -> None:
        """Never offer a lemma again."""

    def suppose(self, states: Collection[Structure], lemmas: Collection[Lemma]) -> list[Lemma]:
        """Assume that some states are reachable; return the `lemmas` that they refute."""


class Tiers:
    """The union of some languages."""

    gave_up = False

    def __init__(self, tiers: Sequence[Tier]) -> None:
        self._tiers = tiers

    def against(self, found: CTI, known: Collection[object] = ()) -> Iterator[Lemma]:
        """See `Tier`. Raises `OutOfTime`."""
        first: list[Lemma] = []
        seen = {*known}
        for tier in self._tiers:
            for _ in range(_ROUNDS):
                offers = [*islice(tier.against(found, seen), _OFFERS)]
                if not offers:
                    break
                if blocking := [x for x in offers if found.blocks is None or found.blocks(x)]:
                    return iter(blocking)
                first = first or offers
                seen.update(offers)
        return iter(first)

    def avoid(self, lemma: Lemma) -> None:
        """See `Tier`."""
        for tier in self._tiers:
            tier.avoid(lemma)

    def suppose(self, states: Collection[Structure], lemmas: Collection[Lemma]) -> list[Lemma]:
        """See `Tier`."""
        return [*dict.fromkeys(x for tier in self._tiers for x in tier.suppose(states, lemmas))]
