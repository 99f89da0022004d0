"""The search for the invariants of a model with integers, from cheap candidates to costly ones.

It is guess and check: `mining` proposes the candidates that hold in samples, and Houdini keeps an
inductive subset. If that is too weak, a search on an abstraction without arithmetic adds lemmas.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from accordant.inference.lemma import Lemma
from accordant.inference.numeric.abstraction import Abstraction
from accordant.inference.numeric.candidate import GUARDED, PLAIN, Candidate
from accordant.inference.numeric.frames import Samples
from accordant.inference.numeric.houdini import Houdini
from accordant.inference.numeric.lengths import Lengths
from accordant.inference.numeric.mining import Miner
from accordant.inference.search.cti import Claim
from accordant.model.formulas.forms import rebuild
from accordant.model.system import Assertion, Model
from accordant.model.term import (
    TRUE,
    And,
    Apply,
    Implies,
    Not,
    Or,
    Quantified,
    Symbol,
    Term,
    implication,
    negation,
)


class NumericSearch:
    """Finds lemmas for a model with integers.

    `argument_of` searches a model without integers, and returns the claims that it needs, each with
    those that it depends on.
    """

    def __init__(
        self,
        houdini: Houdini,
        samples: Samples,
        log: Callable[[str], None],
        argument_of: Callable[[Model], Mapping[Claim, Sequence[Claim]]],
    ) -> None:
        self.houdini, self._samples, self._deadline = houdini, samples, houdini.deadline
        self._templates, self._model = samples.templates, samples.templates.model
        self._log, self._argument_of = log, argument_of
        self._candidates: list[Candidate] = []
        self._goals: set[Claim] = set()

    def run(self) -> None:
        """Prove as many claims as the candidates allow. Raises `OutOfTime`."""
        miner = Miner(self._samples, self._deadline)
        for level in (PLAIN, GUARDED):
            miner.mine(level)
            self._candidates = [c for c in miner.candidates if c.level <= level]
            # Without arithmetic, little can be said of lengths.
            wait = level == PLAIN and self._templates.collections
            if self._suffice() or (not wait and self._add_hints() and self._suffice()):
                return

    def _suffice(self) -> bool:
        """Run Houdini; return whether it proves all claims that are not known to be false."""
        self.houdini.run(self._candidates, self._log)
        return self.houdini.false.issuperset(self.houdini.open)

    def _add_hints(self) -> bool:
        """Search without arithmetic for lemmas that dropped claims need; True if any is new.

        Needed by tests/features/links/specs/numbered.accord.
        """
        houdini, lengths = self.houdini, Lengths(self._model)
        abstraction = Abstraction(lengths.model)
        dropped = [
            c for c in houdini.dropped if not (c in houdini.false or isinstance(c, Assertion))
        ]
        weaker = ((lengths.formula(_unordered(claim.formula)), claim) for claim in dropped)
        goals = {goal: c for f, c in weaker if f and (goal := abstraction.formula(f)) is not None}
        asserted = {c for c in houdini.dropped.keys() - houdini.false if isinstance(c, Assertion)}
        if not abstraction.on_links:  # only the order on a link has no numeric candidates
            asserted.clear()
        if self._goals.issuperset((*goals.values(), *asserted)):
            return False
        self._goals.update(goals.values(), asserted)
        abstract = abstraction.model([*goals], {claim.name for claim in asserted})
        argument = self._argument_of(abstract)
        claims: dict[Claim, Claim] = dict(zip(abstract.properties, goals.values(), strict=True))
        for kept in (claim for claim in argument if isinstance(claim, Assertion)):
            claims[kept] = next(claim for claim in asserted if claim.name == kept.name)
        before = len(houdini.hints)

        def hint(lemma: Lemma) -> Lemma | None:
            found = abstraction.concrete(lemma)
            if found is None or not self._templates.can_state(found := lengths.concrete(found)):
                return None
            houdini.hints += [found] * (found not in houdini.hints)
            return found

        bounds: list[Lemma] = []
        for claim in (claim for claim in argument if isinstance(claim, Lemma)):
            lemma = hint(claim)
            # Over the integers, `i < n implies sent M(i)` needs lower bounds for `i` and for `n`.
            if lemma is None and (lemma := hint(abstraction.bounded(claim))) is not None:
                bounds = [*filter(None, map(hint, abstraction.lower_bounds()))]
            if lemma is not None:
                claims[claim] = lemma
        for known in claims.keys() & argument.keys():
            used = (claims[other] for other in argument[known] if other in claims)
            houdini.supports[claims[known]] = [*used, *bounds]
        return len(houdini.hints) > before


def _unordered(formula: Term, positive: bool = True) -> Term:
    """Return a weaker formula, which concludes of two events only that both have happened."""
    match formula:
        case Apply(symbol=Symbol(kind="before")) if positive:
            return TRUE
        case Not(operand=operand):
            return negation(_unordered(operand, not positive))
        case Implies(left=left, right=right):
            return implication(_unordered(left, not positive), _unordered(right, positive))
        case And() | Or() | Quantified():
            return rebuild(formula, lambda part: _unordered(part, positive))
        case _:
            return formula
