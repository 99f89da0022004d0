"""The state of a backward search: its claims, their obligations, and what each proof uses."""

from collections.abc import Collection, Iterable
from enum import Enum, auto
from typing import NamedTuple

from accordant.inference.backward.cubes import Cube
from accordant.inference.backward.formulas import Preimages
from accordant.inference.backward.solver import Cti, Solver
from accordant.model.system import Action, Assertion, Model, Property
from accordant.model.term import Implies, Quantified, Symbol, Term, conjuncts, subterms, symbols_of
from accordant.prove.lemmas import reached

type Claim = Property | Assertion | Cube


class InOneState(Enum):
    """The obligations that involve no action."""

    INITIALLY = auto()
    COROLLARY = auto()
    """The claim follows from the cubes."""


class Obligation(NamedTuple):
    """That a `claim` holds after the action whose index is `step`, or in one state."""

    claim: Claim
    step: int | InOneState


class Argument:
    """A proof by induction that is under construction.

    The `roots` are the spec's claims. Each cube was added for one claim, its entry in `parents`. A
    claim in `dropped` is false or given up, and the proofs that used it are open again. One in
    `reserve` is not assumed until a proof has needed it.
    """

    def __init__(self, model: Model, preimages: Preimages, solver: Solver[Claim]) -> None:
        self.roots: list[Claim] = []
        self.parents: dict[Claim, Claim] = {}
        self.dropped: set[Claim] = set()
        self.reserve: set[Claim] = set()
        self._model = model
        self._preimages = preimages
        self._solver = solver
        self._violations: dict[Claim, dict[int | InOneState, Term | None]] = {}
        """For each obligation, the states in which it fails; None until that is needed."""
        self._cores: dict[Obligation, list[Claim]] = {}

    @property
    def proposed(self) -> Collection[Claim]:
        """The claims that may not be proposed again, including those that are dropped."""
        return self._violations

    def add(self, claim: Claim) -> None:
        """Add a claim with its obligations."""
        actions = [*enumerate(self._model.actions)]
        if isinstance(claim, Assertion):
            self._violations[claim] = {
                index: self._preimages.of(one.formula, action, asserted=True)
                for index, action in actions
                for one in action.assertions
                if one.name == claim.name
            }
            return
        if claim in self._violations:
            return
        self.dropped.discard(claim)
        self._solver.assume(claim, claim.formula)
        if isinstance(claim, Property) and has_universal_premise(claim.formula):
            violation = self._preimages.normal(claim.formula, False)
            self._violations[claim] = {InOneState.COROLLARY: violation}
            return
        symbols = symbols_of(claim.formula)
        writers = (index for index, action in actions if action.changed & symbols)
        self._violations[claim] = dict.fromkeys((InOneState.INITIALLY, *writers))

    def withdraw(self, cube: Claim) -> None:
        """Drop a cube in such a way that it may be proposed again."""
        self.dropped.add(cube)
        del self._violations[cube]

    def action(self, obligation: Obligation) -> Action | None:
        """Return the action of an obligation, if it has one."""
        step = obligation.step
        return None if isinstance(step, InOneState) else self._model.actions[step]

    def check(self, obligation: Obligation, given: Iterable[Claim]) -> list[Claim] | Cti | None:
        """Return those of some claims that prove an obligation, or a CTI, or None for unknown."""
        usable = [claim for claim in given if self._may_assume(claim, obligation)]
        found = self._solver.check(self._violation(obligation), usable)
        if isinstance(found, list):
            self._cores[obligation] = found
        return found

    def _may_assume(self, claim: Claim, obligation: Obligation) -> bool:
        if obligation.step is InOneState.INITIALLY or isinstance(claim, Assertion):
            return False
        if obligation.step is InOneState.COROLLARY:
            return isinstance(claim, Cube)
        return InOneState.COROLLARY not in self._violations[claim]

    def _violation(self, obligation: Obligation) -> Term:
        claim, step = obligation
        violation = self._violations[claim][step]
        if violation is None:
            if (action := self.action(obligation)) is None:
                violation = self._preimages.initially(claim.formula)
            else:
                violation = self._preimages.of(claim.formula, action)
            self._violations[claim][step] = violation
        return violation

    def live(self) -> list[Claim]:
        """Return the claims that are neither dropped nor in reserve."""
        return [claim for claim in self._left() if claim not in self.reserve]

    def _left(self) -> list[Claim]:
        return [claim for claim in self._violations if claim not in self.dropped]

    def prove_with_reserve(self, obligation: Obligation, found: Cti) -> bool:
        """Try an obligation with the claims in reserve that are about the variables of its CTI.

        Those that the proof uses become live.
        """
        read = frozenset[Symbol]().union(*map(symbols_of, found.literals))
        near = [
            claim
            for claim in self._left()
            if claim in self.reserve
            and all(symbol in read for symbol in symbols_of(claim.formula) if symbol.mutable)
        ]
        core = self.check(obligation, (*self.live(), *near)) if near else None
        if not isinstance(core, list):
            return False
        self.reserve.difference_update(core)
        return True

    def cubes(self) -> list[Cube]:
        """Return the cubes that are not dropped."""
        return [claim for claim in self._left() if isinstance(claim, Cube)]

    def open(self, claim: Claim) -> list[Obligation]:
        """Return the obligations of a claim that have no proof."""
        return [one for one in self._obligations(claim) if not self._is_proved(one)]

    def used(self, claim: Claim) -> list[Claim]:
        """Return the claims on which the proofs of a claim's obligations depend."""
        proved = filter(self._is_proved, self._obligations(claim))
        return [*dict.fromkeys(other for one in proved for other in self._cores[one])]

    def needed(self) -> list[Claim]:
        """Return the roots that are not dropped, then the claims that they use, and so on."""
        return reached((claim for claim in self.roots if claim not in self.dropped), self.used)

    def ancestry(self, cube: Claim) -> list[Claim]:
        """Return a cube, then its parent, and so on."""
        return reached([cube], lambda one: [self.parents[one]] if one in self.parents else [])

    def spare(self, cube: Claim, claims: Iterable[Claim]) -> bool:
        """Prove the obligations that use a cube from some other claims; return whether all are."""
        others = [claim for claim in claims if claim != cube]
        obligations = (one for claim in others for one in self._obligations(claim))
        users = [one for one in obligations if cube in self._cores.get(one, ())]
        return all(isinstance(self.check(one, others), list) for one in users)

    def _obligations(self, claim: Claim) -> list[Obligation]:
        return [Obligation(claim, step) for step in self._violations[claim]]

    def _is_proved(self, obligation: Obligation) -> bool:
        return obligation in self._cores and self.dropped.isdisjoint(self._cores[obligation])


def longest_first(claims: Iterable[Claim]) -> list[Claim]:
    """Sort claims by their number of literals. The spec's own claims count as having none."""
    return sorted(claims, key=lambda one: -len(one.literals) if isinstance(one, Cube) else 0)


def has_universal_premise(formula: Term) -> bool:
    """Whether a property speaks only of some states, such as those where two replicas agree.

    It says nothing of the state before the step that makes them agree, so the lemmas must imply it.
    """
    premises = (part.left for part in subterms(formula) if isinstance(part, Implies))
    parts = (part for premise in premises for part in conjuncts(premise))
    return any(isinstance(part, Quantified) and part.kind == "forall" for part in parts)
