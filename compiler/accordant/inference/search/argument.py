"""An argument: what is claimed of a model, and what each claim leans on."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from accordant.inference.ledger import reached, self_supporting
from accordant.inference.lemma import Lemma
from accordant.inference.search.cti import Claim
from accordant.model.system import Model


class Argument:
    """What the spec claims is `wanted`; the `lemmas` were found, in this order.

    `needs`: of each claim that is inductive in some instance, relative to which others. Of those
    that are `proved` this is so for all sizes.
    """

    def __init__(self, model: Model) -> None:
        assertions = {a.name: a for action in model.actions for a in action.assertions}
        self.wanted: list[Claim] = [*model.properties, *assertions.values()]
        self.lemmas: dict[Lemma, None] = {}
        self.needs: dict[Claim, tuple[Claim, ...]] = {}
        self.proved: set[Claim] = set()

    @property
    def claims(self) -> list[Claim]:
        """All that is claimed."""
        return [*self.wanted, *self.lemmas]

    @property
    def plain(self) -> list[Claim]:
        """All but the lemmas which say that something exists."""
        return [claim for claim in self.claims if not is_existential(claim)]

    def needed(self) -> list[Claim]:
        """Return the wanted claims, then what these lean on, and so on."""
        return reached(self.wanted, lambda claim: self.needs.get(claim, ()))

    def leaning_on(self, lemma: Lemma) -> list[Claim]:
        """Return the needed claims that lean on a lemma."""
        return [claim for claim in self.needed() if lemma in self.needs.get(claim, ())]

    def closed(self, given: Collection[Claim] = ()) -> list[Lemma]:
        """Return the lemmas that are inductive with nothing but each other, and what is `given`."""
        uses: dict[Claim, tuple[Claim, ...]] = {
            lemma: self.needs[lemma] for lemma in self.lemmas if lemma in self.needs
        }
        return [claim for claim in self_supporting(uses, given) if isinstance(claim, Lemma)]

    def drop(self, gone: Iterable[Lemma]) -> None:
        """Go without some lemmas; what leans on them is open again."""
        lost = {*gone}
        self.lemmas = {lemma: None for lemma in self.lemmas if lemma not in lost}
        self.needs = {c: needs for c, needs in self.needs.items() if lost.isdisjoint((c, *needs))}
        self.proved &= self.needs.keys()


def price(claim: Claim) -> int:
    """Return what it costs to say a claim; nothing if the spec does."""
    return claim.price if isinstance(claim, Lemma) else 0


def is_existential(claim: Claim) -> bool:
    """Whether a claim is a lemma which says that something exists: that is hard for the prover."""
    return isinstance(claim, Lemma) and claim.existential


def weight(claim: Claim) -> int:
    """Return how gladly to do without a claim."""
    return price(claim) + 30 * is_existential(claim)
