"""The hypotheses that the prover gets for a claim, and the fallbacks when it finds no proof.

Existential lemmas slow the prover down. So it gets only those that the claim needs in an instance,
and *hints*: those that were added to exclude the prover's own counterexamples.
"""

from collections import Counter, defaultdict
from dataclasses import replace

from accordant.inference.language import Lemma
from accordant.inference.search.argument import Argument, is_existential, weight
from accordant.inference.search.cti import CTI, Claim
from accordant.inference.search.cti_solver import StepSolver
from accordant.inference.search.induction import Proofs
from accordant.model.system import Action

_UNDECIDED = 5
"""How often the prover may leave a claim undecided before another way is looked for."""


class Attempts:
    """Proves claims. `undecided` counts the tries with neither a proof nor a complete model."""

    def __init__(self, argument: Argument, proofs: Proofs) -> None:
        self._argument, self._proofs = argument, proofs
        self.hints: defaultdict[Claim, list[Lemma]] = defaultdict(list)
        self.undecided: Counter[Claim] = Counter()
        self._earlier: defaultdict[Claim, list[Claim]] = defaultdict(list)
        self._plain = False  # whether the prover was last given no existential lemmas

    def given(self, claim: Claim) -> list[Claim]:
        """Return the likely hypotheses of a claim."""
        argument, more = self._argument, (*self._earlier[claim], *self.hints[claim])
        return [*argument.needs[claim], *(other for other in more if other in argument.lemmas)]

    def keep(self, claim: Claim) -> None:
        """Keep a claim's existential hypotheses, even if another instance does not need them."""
        self._earlier[claim] += filter(is_existential, self._argument.needs[claim])

    def prove(self, claim: Claim) -> bool:
        """Prove a claim for all sizes and record its hypotheses; False if that fails."""
        argument = self._argument
        needed = self._proofs.needed(claim, self.given(claim), argument.plain)
        if needed is not None:
            argument.needs[claim] = tuple(needed)
            argument.proved.add(claim)
        return needed is not None

    def insist(self, claim: Claim, steps: StepSolver) -> bool:
        """Retry the obligation that has just failed in other ways; return whether one succeeds.

        The last try omits existential lemmas: "each node has a next one" reaches the end of a chain
        in a small instance, but never in a proof.
        """
        argument, proofs, self._plain = self._argument, self._proofs, False
        if proofs.undecided is None:
            return False
        if self.undecided[claim]:  # add the hints that other claims have needed since
            others = (lemma for some in self.hints.values() for lemma in some if lemma.existential)
            self.hints[claim] += [lemma for lemma in others if lemma in argument.proved]
        if proofs.again(claim, self._minimal_core(claim, proofs.undecided, steps), argument.plain):
            return True
        if proofs.insist(long=claim in argument.wanted):
            return True
        self._plain = proofs.undecided is not None and not steps.model.quorums
        plain = [other for other in self.given(claim) if not is_existential(other)]
        if self._plain and proofs.again(claim, plain, argument.plain):
            return True
        self.undecided[claim] += proofs.undecided is not None
        return False

    def breaking(self, claim: Claim) -> CTI | None:
        """Return the step for which the last attempt has failed, if it is worth explaining."""
        if self.undecided[claim] > _UNDECIDED:
            return None
        found = self._proofs.breaking(nearer=self._plain or claim in self._argument.wanted)
        return found and replace(found, plain=self._plain)

    def _minimal_core(self, claim: Claim, action: Action, steps: StepSolver) -> list[Claim]:
        """Return a minimal core for an action and a claim in an instance, and the hints."""
        plain, given = self._argument.plain, self.given(claim)
        needs = steps.needed(claim, [*given, *plain], by=action) or []
        for other in sorted(needs, key=weight, reverse=True):
            if other in needs:
                rest = [c for c in needs + plain * is_existential(other) if c != other]
                fewer = steps.needed(claim, rest, soon=True, by=action)
                needs = needs if fewer is None else fewer
        return needs + [other for other in given if other in self.hints[claim]]
