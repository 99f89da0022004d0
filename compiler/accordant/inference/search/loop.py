"""The search for lemmas: until the properties are inductive for all sizes, with what they lean on.

A step that breaks a property, or a lemma found before, begins in a state that cannot be reached, if
all is well. The cheapest explanation of that becomes the next lemma. Of several explanations those
are preferred that are inductive at once, since these ask for no further ones. Steps are looked for
in a small instance. When there is none, the prover is asked about one claim after the other; where
it fails, the search goes on in a greater instance, or with the prover's own step.

Some lemmas are false, and some are true and lead nowhere. So no claim is followed to its end: the
next one is that which has cost least so far, and only if the others can't do without it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, field

from accordant.finite.successors import machine
from accordant.inference.lemma import Lemma
from accordant.inference.sampling import sizes
from accordant.inference.sampling.evidence import Evidence
from accordant.inference.search.argument import Argument, price, weight
from accordant.inference.search.attempts import Attempts
from accordant.inference.search.candidates import Explainer, Guesses
from accordant.inference.search.cti import Break, Claim
from accordant.inference.search.cti_solver import Steps
from accordant.inference.search.induction import Proofs
from accordant.inference.search.instances import Instances
from accordant.inference.search.provenance import origins
from accordant.modelcheck.scope import Scope

MINIMIZING = 8.0
"""The work for finding out which lemmas the others can do without."""

_TRIED = 40
"""Steps after whose exclusion all lemmas are held against other states."""

_LARGE = 100
"""Steps after whose exclusion a protocol is worth samples in which its counters come far."""

_FIRST = 270
"""Steps after whose exclusion it is better to begin again: early lemmas are special cases."""

_SITE = 30
"""Further such steps for each call in a task: what is true at one has to be found for the next."""

_DOUBT, _HUNT = 3, 8
"""A lemma is doubted anew each time that it has asked for so many others; with more effort each
time, up to so many times the first."""

_SHORT, _TROUBLE = 40, 70
"""A lemma is given up when those that it asks for cost so much more than short ones, together.
One that is inductive at once counts half."""

_UNPROVED = 2
"""How often the prover may need a lemma that the instance does not, before the rest is kept."""

_ORIGIN = 24
"""How gladly to do without a lemma that says where something comes from: it saves many others."""


@dataclass(frozen=True, slots=True)
class Stuck:
    """It does not go on. `found`: a step that breaks the claim with a `name`, and has no lemma."""

    name: str
    found: Break | None


@dataclass(slots=True)
class _Record:
    """What a claim has `asked` for; `spared`: how often the others have done without it."""

    asked: list[Lemma] = field(default_factory=list)
    trouble: int = 0
    spared: int = 0


class Search:
    """Makes the `argument` for a model; `steps` are those of the instance that it has come to."""

    def __init__(
        self,
        steps: Steps,
        proofs: Proofs,
        evidence: Evidence,
        seed: int,
        log: Callable[[str], None] = lambda text: None,
    ) -> None:
        self.steps, self.proofs, self.argument = steps, proofs, Argument(steps.model)
        self._evidence, self._log = evidence, log
        self.is_plausible: Callable[[Lemma], bool] = evidence.others_allow
        self._guesses: Explainer = Guesses(evidence, seed, steps.deadline)
        self._instances, self._attempts = Instances(steps), Attempts(self.argument, proofs)
        self._records: defaultdict[Claim, _Record] = defaultdict(_Record)
        self._stale: set[Claim] = set()  # inductive in a smaller instance
        self._origins: dict[Lemma, None] = {}
        self._necessary: dict[Lemma, tuple[Claim, frozenset[Claim]]] = {}
        self._sampled: set[Scope] = set()
        self._enough, self._unproved = _FIRST + _SITE * len(steps.model.calls), 0
        self._slow = False  # whether the prover is sooner done than the instance
        self._bearable, self._excluded, self._tidy = _TROUBLE, 0, False

    def run(self) -> Stuck | None:
        """Find lemmas until all that is wanted is proved; None if it is. Raises `OutOfTime`."""
        self._origins = dict.fromkeys(origins(self._evidence))
        self.argument.lemmas |= self._origins
        while (broken := self._broken()) is not None:
            claim, found = broken
            if self._excluded >= self._enough:
                return Stuck("", None)
            if isinstance(claim, Lemma):
                self._support(claim, found)
            elif found is None or not self._exclude(claim, found):
                return Stuck(claim.name, None if self._guesses.gave_up else found)
        return None

    def begin_again(self, seed: int) -> None:
        """Keep no more than what holds by itself, and go on by other chance."""
        self._evidence.forget_supposed()
        kept = {lemma for lemma in self.argument.closed() if not lemma.existential}
        self._drop([lemma for lemma in self.argument.lemmas if lemma not in kept])
        self._drop(self._evidence.look_further([*self.argument.lemmas]))
        self._guesses = Guesses(self._evidence, seed, self.steps.deadline)
        self._records.clear()
        self._attempts = Attempts(self.argument, self.proofs)
        self._enough = self._excluded + max(_FIRST, self._excluded) * 2 // 3
        self._bearable, self._tidy = self._bearable + _TROUBLE // 2, False

    # --- what is open -------------------------------------------------------------------------

    def _broken(self) -> tuple[Claim, Break | None] | None:
        """Return the next claim that lacks something, and a step that shows it if one is known."""
        argument = self.argument
        while waiting := [claim for claim in argument.needed() if claim not in argument.proved]:
            stale = () if self._slow else self._stale
            if unsettled := [c for c in waiting if c not in argument.needs or c in stale]:
                claim = min(unsettled, key=self._turn)
                if not self._settle(claim):
                    return claim, self._breaking(claim)
            elif not (self._tidy or self._slow):
                self._tidy_up()
            elif not self._gets_on(claim := min(waiting, key=self._attempts.undecided.__getitem__)):
                return claim, self._failure(claim)
        return None

    def _tidy_up(self) -> None:
        """Prepare for the prover, now that no step of the instance breaks a claim."""
        self._tidy = True
        self.fewer()

    def _breaking(self, claim: Claim) -> Break:
        return self.steps.breaking(claim)

    def _failure(self, claim: Claim) -> Break | None:
        return self._attempts.breaking(claim)

    def _gets_on(self, claim: Claim) -> bool:
        """Prove a claim, or some of it, or see in an instance that it fails; False if neither.

        One that is undecided for the first time waits: what the others need may help it too.
        """
        argument, attempts = self.argument, self._attempts
        self._log(f"{len(argument.lemmas)} invariants found, {len(argument.proved)} proved")
        if attempts.prove(claim) or self._reopen(claim) or attempts.insist(claim, self.steps):
            return True
        waits = attempts.undecided[claim] == 1 and self.proofs.undecided is not None
        if waits and isinstance(claim, Lemma):
            self._spare(claim)
        return waits

    def _turn(self, claim: Claim) -> int:
        return max(map(price, (claim, *self._records[claim].asked)))

    def _settle(self, claim: Claim) -> bool:
        """Find out what a claim leans on in the instance; False if a step breaks it."""
        self._stale.discard(claim)
        before = self.argument.needs.pop(claim, None)
        needed = None if before is None else self.proofs.at_once(claim, before)
        if needed is not None:  # which is sooner done than to ask the larger instance
            self.argument.proved.add(claim)
        elif before is not None:
            needed = self.steps.needed(claim, before)
        if needed is None:
            needed = self.steps.needed(claim, self.argument.claims)
        if needed is not None:
            self.argument.needs[claim] = tuple(needed)
        return needed is not None

    def _reopen(self, claim: Claim) -> bool:
        """Go on in an instance in which a step breaks a claim; return whether there is one."""
        argument, instances, before = self.argument, self._instances, self._instances.greatest
        given = [*self._attempts.given(claim), *argument.plain]
        steps = instances.showing(claim, given, self.proofs.action)
        if steps is None:
            return False
        if instances.lean:
            self._attempts.keep(claim)
        del argument.needs[claim]
        self.steps, self._stale = steps, set()
        model, scope = steps.model, steps.transition.scope
        self._sample(sizes.deep(model, instances.first.transition.scope))
        if instances.greatest is not before:
            self._stale, self._tidy = argument.needs.keys() - argument.proved, False
            self._log(f"continuing with {scope.describe(model)}")
            around = sizes.around(model, scope)
            self._sample([] if around is None or self._evidence.covers(around) else [around])
        return True

    def _sample(self, scopes: Iterable[Scope]) -> None:
        """Know states of some instances as well, and go without what they refute."""
        if new := [scope for scope in scopes if scope not in self._sampled]:
            self._sampled.update(new)
            self._evidence.gather(new)
            self._drop([one for one in self.argument.lemmas if not self._evidence.allows(one)])

    # --- finding lemmas -----------------------------------------------------------------------

    def _support(self, lemma: Lemma, found: Break | None) -> None:
        """Exclude a step that breaks a lemma, unless that is false or of no use."""
        record = self._records[lemma]
        doubts, since = divmod(len(record.asked), _DOUBT)
        if not since and (self._spare(lemma) or self._hunt(lemma, min(1 + doubts, _HUNT))):
            return
        if record.trouble > self._bearable:
            found = None
        if (found is not None and self._exclude(lemma, found)) or self._hunt(lemma, _HUNT):
            return
        if found is not None and found.whole and not self._guesses.gave_up:
            # The state looks like a reachable one, so the one after the step is taken for one too.
            step, steps = found.step, machine(self.steps.model)
            self._evidence.suppose(steps.apply(step.action, found.state, step.arguments))
        else:
            self._guesses.avoid(lemma)
        self._drop([lemma, *self._evidence.refuted([*self.argument.lemmas])])

    def _hunt(self, lemma: Lemma, effort: int) -> bool:
        """Go without a lemma if a state is found that it excludes; return whether one is."""
        refuted = self._evidence.hunt(lemma, effort)
        if refuted:
            self._drop(self._evidence.refuted([*self.argument.lemmas]))
        elif refuted := not self.is_plausible(lemma):
            self._guesses.avoid(lemma)
            self._drop([lemma])
        return refuted

    def _exclude(self, claim: Claim, found: Break) -> bool:
        """Add a lemma that excludes the state before a step; return whether there is one."""
        argument, record, hints = self.argument, self._records[claim], self._attempts.hints[claim]
        known = argument.lemmas.keys() & {claim, *argument.needs.get(claim, ()), *hints}
        guesses = []
        for guess in self._guesses.against(found, known):
            guesses.append(guess)
            if guess in argument.needs or self._settle(guess):
                break
        if not guesses:
            return False
        chosen = guesses.pop(-1 if guesses[-1] in argument.needs else 0)
        for other in guesses:
            self.steps.forget(other)
        argument.lemmas[chosen] = None
        record.asked.append(chosen)
        record.trouble += max(0, chosen.price - _SHORT) // (1 + (chosen in argument.needs))
        hints += [chosen] * (not found.whole)
        self._excluded += 1
        self._log(
            f"{len(argument.lemmas)} invariants found, {self._excluded} counterexamples to "
            "induction excluded"
        )
        self._look_further()
        return True

    def _look_further(self) -> None:
        """Take more samples now and then, and go without the lemmas that they refute."""
        if self._excluded == _LARGE:
            self._sample(sizes.long_runs(self.steps.model, self.steps.transition.scope))
        if self._excluded % _TRIED == 0:
            lemmas = [*self.argument.lemmas]
            early = self._excluded == _TRIED
            self._drop(
                self._evidence.deepen(lemmas) if early else self._evidence.look_further(lemmas)
            )

    # --- doing without ------------------------------------------------------------------------

    def fewer(self, work: float = MINIMIZING) -> None:
        """Lean on as few lemmas as will do; the hard and the long ones are the first to go."""
        deadline, half = (self.steps.deadline.after_work(some) for some in (work, work / 2))
        argument, self._unproved = self.argument, 0
        done = argument.proved.issuperset(argument.needed())
        for claim in sorted(argument.needed(), key=self._weight, reverse=True):
            if isinstance(claim, Lemma) and deadline.remaining > 0 and self._unproved < _UNPROVED:
                cheap = done or argument.proved.isdisjoint(argument.leaning_on(claim))
                if cheap:
                    self._do_without(claim, argument.needed())
        self._slow = half.remaining <= 0

    def _weight(self, claim: Claim) -> int:
        return min(_ORIGIN, weight(claim)) if claim in self._origins else weight(claim)

    def _spare(self, lemma: Lemma) -> bool:
        """Do without a lemma that is open, if that takes no harder one; return whether it does."""
        argument, record, turn = self.argument, self._records[lemma], self._turn(lemma)
        needed = argument.needed()
        open_ = [c for c in argument.lemmas if c not in argument.needs and c != lemma]
        sure = [*argument.wanted, *(c for c in open_ if c in needed or self._turn(c) < turn)]
        others = [*needed, *sure, *argument.closed(sure)]
        spared = record.spared < _DOUBT and self._do_without(lemma, others)
        record.spared += spared
        return spared

    def _do_without(self, lemma: Lemma, among: Iterable[Claim]) -> bool:
        """Have all that leans on a lemma lean on others, if that is possible."""
        others = [claim for claim in among if claim != lemma]
        first, steps = self._instances.first, self.steps
        found: dict[Claim, list[Claim]] = {}
        leaning = self.argument.leaning_on(lemma)
        leaning.sort(key=lambda claim: lemma not in self._records[claim].asked)
        if self._is_necessary(lemma, leaning, others):
            return False
        for claim in leaning:
            hint = claim in self.argument.proved  # the prover has the last word
            needed = (first if hint else steps).needed(claim, others, soon=True)
            if needed is None:
                return False
            found[claim] = needed
        for claim, needs in found.items():
            proved = claim in self.argument.proved
            needed = self.proofs.needed(claim, needs, others, soon=True) if proved else needs
            if needed is None:
                self._unproved += 1
                return False
            self.argument.needs[claim] = tuple(needed)
        return True

    def _is_necessary(self, lemma: Lemma, leaning: list[Claim], others: list[Claim]) -> bool:
        """Whether a step is known, or soon found, that breaks a claim if a lemma is left out.

        That is much quicker than to prove again the claims that could do without the lemma.
        """
        claim, given = self._necessary.get(lemma, (None, frozenset[Claim]()))
        if claim in leaning and given.issuperset(others):
            return True
        for steps in dict.fromkeys((self._instances.first, self.steps)):
            if steps is self._instances.first or not self._slow:
                claim = steps.broken_among(leaning, others)
                if claim is not None:
                    self._necessary[lemma] = claim, frozenset(others)
                    return True
        return False

    def _drop(self, gone: Collection[Lemma]) -> None:
        self.argument.drop(gone)
        for lemma in gone:
            self._instances.forget(lemma)
