"""The dependency graph of a proof: the claims, and the hypotheses that each one needs."""

from collections.abc import Collection, Iterable

from accordant.inference.language import Lemma
from accordant.inference.search.cti import Claim
from accordant.model.system import Model
from accordant.prove.lemmas import reached, self_supporting


class Argument:
    """The spec's claims are `wanted`; the `lemmas` are in the order of their discovery.

    `needs`: the claims relative to which a claim is inductive in some instance, or for all sizes if
    it is `proved`.
    """

    def __init__(self, model: Model) -> None:
        assertions = {a.name: a for action in model.actions for a in action.assertions}
        self.wanted: list[Claim] = [*model.properties, *assertions.values()]
        self.lemmas: dict[Lemma, None] = {}
        self.needs: dict[Claim, tuple[Claim, ...]] = {}
        self.proved: set[Claim] = set()

    @property
    def claims(self) -> list[Claim]:
        """The wanted claims and the lemmas."""
        return [*self.wanted, *self.lemmas]

    @property
    def plain(self) -> list[Claim]:
        """All claims except the existential lemmas."""
        return [claim for claim in self.claims if not is_existential(claim)]

    def needed(self) -> list[Claim]:
        """Return the wanted claims, then what these depend on, and so on."""
        return reached(self.wanted, lambda claim: self.needs.get(claim, ()))

    def dependents(self, lemma: Lemma) -> list[Claim]:
        """Return the needed claims that depend on a lemma."""
        return [claim for claim in self.needed() if lemma in self.needs.get(claim, ())]

    def closed(self, given: Collection[Claim] = ()) -> list[Lemma]:
        """Return the greatest set of lemmas that need only each other and the `given` claims."""
        uses: dict[Claim, tuple[Claim, ...]] = {
            lemma: self.needs[lemma] for lemma in self.lemmas if lemma in self.needs
        }
        return [claim for claim in self_supporting(uses, given) if isinstance(claim, Lemma)]

    def drop(self, gone: Iterable[Lemma]) -> None:
        """Remove some lemmas, and reopen the claims that depend on them."""
        lost = {*gone}
        self.lemmas = {lemma: None for lemma in self.lemmas if lemma not in lost}
        self.needs = {c: needs for c, needs in self.needs.items() if lost.isdisjoint((c, *needs))}
        self.proved &= self.needs.keys()


def price(claim: Claim) -> int:
    """Return the cost of a lemma; 0 for a claim of the spec."""
    return claim.price if isinstance(claim, Lemma) else 0


def is_existential(claim: Claim) -> bool:
    """Whether a claim is an existential lemma, which is hard for the prover."""
    return isinstance(claim, Lemma) and claim.existential


def weight(claim: Claim) -> int:
    """Return a claim's priority for removal."""
    return price(claim) + 30 * is_existential(claim)
