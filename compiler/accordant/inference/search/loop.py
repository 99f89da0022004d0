"""The IC3-style loop, without frames: add lemmas until the claims are inductive for all sizes.

Each counterexample to induction is generalized to the cheapest lemma that excludes it and holds in
the samples, preferably one that is already inductive. Counterexamples come from a small instance.
When there are none, the prover checks each claim; if it fails, the search continues in a larger
instance or with the prover's own counterexample.

Some lemmas are false or useless, so the search is best-first: it works on the needed claim that has
been cheapest so far.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, field

from accordant.finite.steps import machine
from accordant.inference.language import Lemma
from accordant.inference.sampling import Evidence, sizes
from accordant.inference.search.argument import Argument, price, weight
from accordant.inference.search.attempts import Attempts
from accordant.inference.search.candidates import Explainer, Generalizer
from accordant.inference.search.cti import CTI, Claim
from accordant.inference.search.cti_solver import StepSolver
from accordant.inference.search.induction import Proofs
from accordant.inference.search.instances import Instances
from accordant.inference.search.provenance import origins
from accordant.modelcheck.sizes import Scope

MINIMIZING = 8.0
"""The work budget for removing redundant lemmas."""

_RESAMPLE = 40
"""The excluded counterexamples between two tests of all lemmas on new samples."""

_LARGE = 100
"""The excluded counterexamples after which instances with long counters are sampled."""

_RESTART = 270
"""The excluded counterexamples before the first restart: early lemmas are special cases."""

_PER_CALL = 30
"""The further ones allowed per call in a task, since each call site needs its own lemmas."""

_RETEST, _EFFORT = 3, 8
"""After how many further supporting lemmas a lemma is retested, and the most effort for that."""

_SHORT, _MAX_PENALTY = 40, 70
"""A lemma is abandoned when its supporting lemmas' costs above `_SHORT` sum to more than
`_MAX_PENALTY`. One that is already inductive counts half."""

_UNPROVED = 2
"""Minimization stops after the prover has needed this many lemmas that the instance does not."""

_ORIGIN = 24
"""The greatest removal priority of a provenance lemma, which saves many others."""


@dataclass(frozen=True, slots=True)
class Stuck:
    """A failed search. `found`: a counterexample to the claim `name` that no lemma excludes."""

    name: str
    found: CTI | None


@dataclass(slots=True)
class _Support:
    """The lemmas `asked` for to support a claim; `replaced`: how often it was redundant."""

    asked: list[Lemma] = field(default_factory=list)
    penalty: int = 0
    replaced: int = 0


class LemmaSearch:
    """Builds the `argument` for a model; `steps` is the solver for the current instance."""

    def __init__(
        self,
        steps: StepSolver,
        proofs: Proofs,
        evidence: Evidence,
        seed: int,
        log: Callable[[str], None] = lambda text: None,
    ) -> None:
        self.steps, self.proofs, self.argument = steps, proofs, Argument(steps.model)
        self._evidence, self._log = evidence, log
        self.is_plausible: Callable[[Lemma], bool] = evidence.others_allow
        self._explainer: Explainer = Generalizer(evidence, seed, steps.deadline)
        self._instances, self._attempts = Instances(steps), Attempts(self.argument, proofs)
        self._supports: defaultdict[Claim, _Support] = defaultdict(_Support)
        self._stale: set[Claim] = set()  # inductive in a smaller instance
        self._origins: dict[Lemma, None] = {}
        self._necessary: dict[Lemma, tuple[Claim, frozenset[Claim]]] = {}
        self._sampled: set[Scope] = set()
        self._restart_at, self._unproved = _RESTART + _PER_CALL * len(steps.model.calls), 0
        self._slow = False  # whether the prover is faster than the instance
        self._max_penalty, self._excluded, self._prepared = _MAX_PENALTY, 0, False

    def run(self) -> Stuck | None:
        """Find lemmas until all that is wanted is proved; None if it is. Raises `OutOfTime`."""
        self._add_origins()
        while (broken := self._next_open()) is not None:
            claim, found = broken
            if self._excluded >= self._restart_at:
                return Stuck("", None)
            if isinstance(claim, Lemma):
                self._block_or_drop(claim, found)
            elif found is None or not self._block(claim, found):
                return Stuck(claim.name, None if self._explainer.gave_up else found)
        return None

    def _add_origins(self) -> None:
        self._origins = dict.fromkeys(origins(self._evidence))
        self.argument.lemmas |= self._origins

    def restart(self, seed: int) -> None:
        """Keep only the universal lemmas that are inductive by themselves, and change the seed."""
        self._evidence.forget_supposed()
        kept = {lemma for lemma in self.argument.closed() if not lemma.existential}
        self._drop([lemma for lemma in self.argument.lemmas if lemma not in kept])
        self._drop(self._evidence.sample_more([*self.argument.lemmas]))
        self._explainer = Generalizer(self._evidence, seed, self.steps.deadline)
        self._supports.clear()
        self._attempts = Attempts(self.argument, self.proofs)
        self._restart_at = self._excluded + max(_RESTART, self._excluded) * 2 // 3
        self._max_penalty, self._prepared = self._max_penalty + _MAX_PENALTY // 2, False

    # --- what is open -------------------------------------------------------------------------

    def _next_open(self) -> tuple[Claim, CTI | None] | None:
        """Return the next claim that is not inductive, and a counterexample if one is known."""
        argument = self.argument
        while waiting := [claim for claim in argument.needed() if claim not in argument.proved]:
            stale = () if self._slow else self._stale
            if unsettled := [c for c in waiting if c not in argument.needs or c in stale]:
                claim = min(unsettled, key=self._priority)
                if not self._check_induction(claim):
                    return claim, self._instance_cti(claim)
            elif not (self._prepared or self._slow):
                self._prepare_proofs()
            elif not self._try_proof(
                claim := min(waiting, key=self._attempts.undecided.__getitem__)
            ):
                return claim, self._prover_cti(claim)
        return None

    def _prepare_proofs(self) -> None:
        """Prepare for the prover, now that no step of the instance breaks a claim."""
        self._prepared = True
        self.minimize()

    def _instance_cti(self, claim: Claim) -> CTI:
        return self.steps.breaking(claim)

    def _prover_cti(self, claim: Claim) -> CTI | None:
        return self._attempts.breaking(claim)

    def _try_proof(self, claim: Claim) -> bool:
        """Prove a claim, or part of it, or find an instance in which it fails; else return False.

        A claim that is undecided for the first time is postponed: others' lemmas may help it too.
        """
        argument, attempts = self.argument, self._attempts
        self._log(f"{len(argument.lemmas)} invariants found, {len(argument.proved)} proved")
        if attempts.prove(claim) or self._reopen(claim) or attempts.insist(claim, self.steps):
            return True
        waits = attempts.undecided[claim] == 1 and self.proofs.undecided is not None
        if waits and isinstance(claim, Lemma):
            self._replace(claim)
        return waits

    def _priority(self, claim: Claim) -> int:
        return max(map(price, (claim, *self._supports[claim].asked)))

    def _check_induction(self, claim: Claim) -> bool:
        """Find a claim's hypotheses in the instance; False if a step breaks it."""
        self._stale.discard(claim)
        before = self.argument.needs.pop(claim, None)
        needed = None if before is None else self.proofs.at_once(claim, before)
        if needed is not None:  # this is faster than asking the larger instance
            self.argument.proved.add(claim)
        elif before is not None:
            needed = self.steps.needed(claim, before)
        if needed is None:
            needed = self.steps.needed(claim, self.argument.claims)
        if needed is not None:
            self.argument.needs[claim] = tuple(needed)
        return needed is not None

    def _reopen(self, claim: Claim) -> bool:
        """Move to an instance in which a step breaks a claim; return whether there is one."""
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
            self._stale, self._prepared = argument.needs.keys() - argument.proved, False
            self._log(f"continuing with {scope.describe(model)}")
            around = sizes.around(model, scope)
            self._sample([] if around is None or self._evidence.covers(around) else [around])
        return True

    def _sample(self, scopes: Iterable[Scope]) -> None:
        """Sample further instances, and drop the lemmas that they refute."""
        if new := [scope for scope in scopes if scope not in self._sampled]:
            self._sampled.update(new)
            self._evidence.gather(new)
            self._drop([one for one in self.argument.lemmas if not self._evidence.allows(one)])

    # --- finding lemmas -----------------------------------------------------------------------

    def _block_or_drop(self, lemma: Lemma, found: CTI | None) -> None:
        """Exclude a counterexample to induction of a lemma, or drop a false or useless lemma."""
        support = self._supports[lemma]
        retests, since = divmod(len(support.asked), _RETEST)
        if not since and (self._replace(lemma) or self._falsify(lemma, min(1 + retests, _EFFORT))):
            return
        if support.penalty > self._max_penalty:
            found = None
        if (found is not None and self._block(lemma, found)) or self._falsify(lemma, _EFFORT):
            return
        if found is not None and found.whole and not self._explainer.gave_up:
            # The state looks reachable, so its successor is assumed reachable too.
            step, steps = found.step, machine(self.steps.model)
            self._evidence.suppose(steps.apply(step.action, found.state, step.arguments))
        else:
            self._explainer.avoid(lemma)
        self._drop([lemma, *self._evidence.refuted([*self.argument.lemmas])])

    def _falsify(self, lemma: Lemma, effort: int) -> bool:
        """Drop a lemma if a state is found that violates it; return whether one is."""
        refuted = self._evidence.falsify(lemma, effort)
        if refuted:
            self._drop(self._evidence.refuted([*self.argument.lemmas]))
        elif refuted := not self.is_plausible(lemma):
            self._explainer.avoid(lemma)
            self._drop([lemma])
        return refuted

    def _block(self, claim: Claim, found: CTI) -> bool:
        """Add a lemma that excludes the state before a step; return whether there is one."""
        argument, support, hints = self.argument, self._supports[claim], self._attempts.hints[claim]
        known = argument.lemmas.keys() & {claim, *argument.needs.get(claim, ()), *hints}
        candidates = []
        for candidate in self._explainer.against(found, known):
            candidates.append(candidate)
            if candidate in argument.needs or self._check_induction(candidate):
                break
        if not candidates:
            return False
        chosen = candidates.pop(-1 if candidates[-1] in argument.needs else 0)
        for other in candidates:
            self.steps.forget(other)
        argument.lemmas[chosen] = None
        support.asked.append(chosen)
        support.penalty += max(0, chosen.price - _SHORT) // (1 + (chosen in argument.needs))
        hints += [chosen] * (not found.whole)
        self._excluded += 1
        self._log(
            f"{len(argument.lemmas)} invariants found, {self._excluded} counterexamples to "
            "induction excluded"
        )
        self._resample()
        return True

    def _resample(self) -> None:
        """Take more samples periodically, and drop the lemmas that they refute."""
        if self._excluded == _LARGE:
            self._sample(sizes.long_runs(self.steps.model, self.steps.transition.scope))
        if self._excluded % _RESAMPLE == 0:
            lemmas = [*self.argument.lemmas]
            early = self._excluded == _RESAMPLE
            self._drop(
                self._evidence.deepen(lemmas) if early else self._evidence.sample_more(lemmas)
            )

    # --- minimization -------------------------------------------------------------------------

    def minimize(self, work: float = MINIMIZING) -> None:
        """Remove redundant lemmas from the argument, existential and costly ones first."""
        deadline, half = (self.steps.deadline.after_work(some) for some in (work, work / 2))
        argument, self._unproved = self.argument, 0
        done = argument.proved.issuperset(argument.needed())
        for claim in sorted(argument.needed(), key=self._weight, reverse=True):
            if isinstance(claim, Lemma) and deadline.remaining > 0 and self._unproved < _UNPROVED:
                cheap = done or argument.proved.isdisjoint(argument.dependents(claim))
                if cheap:
                    self._eliminate(claim, argument.needed())
        self._slow = half.remaining <= 0

    def _weight(self, claim: Claim) -> int:
        return min(_ORIGIN, weight(claim)) if claim in self._origins else weight(claim)

    def _replace(self, lemma: Lemma) -> bool:
        """Replace an open lemma by others that are no harder; return whether that is possible."""
        argument, support, priority = self.argument, self._supports[lemma], self._priority(lemma)
        needed = argument.needed()
        open_ = [c for c in argument.lemmas if c not in argument.needs and c != lemma]
        sure = [
            *argument.wanted,
            *(c for c in open_ if c in needed or self._priority(c) < priority),
        ]
        others = [*needed, *sure, *argument.closed(sure)]
        replaced = support.replaced < _RETEST and self._eliminate(lemma, others)
        support.replaced += replaced
        return replaced

    def _eliminate(self, lemma: Lemma, among: Iterable[Claim]) -> bool:
        """Reprove the dependents of a lemma from other claims; return whether that is possible."""
        others = [claim for claim in among if claim != lemma]
        first, steps = self._instances.first, self.steps
        found: dict[Claim, list[Claim]] = {}
        dependents = self.argument.dependents(lemma)
        dependents.sort(key=lambda claim: lemma not in self._supports[claim].asked)
        if self._is_necessary(lemma, dependents, others):
            return False
        for claim in dependents:
            hint = claim in self.argument.proved  # the prover decides below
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

    def _is_necessary(self, lemma: Lemma, dependents: list[Claim], others: list[Claim]) -> bool:
        """Whether a step is known, or soon found, that breaks a claim if a lemma is left out.

        That is much quicker than to prove again the claims that could do without the lemma.
        """
        claim, given = self._necessary.get(lemma, (None, frozenset[Claim]()))
        if claim in dependents and given.issuperset(others):
            return True
        for steps in dict.fromkeys((self._instances.first, self.steps)):
            if steps is self._instances.first or not self._slow:
                claim = steps.broken_among(dependents, others)
                if claim is not None:
                    self._necessary[lemma] = claim, frozenset(others)
                    return True
        return False

    def _drop(self, gone: Collection[Lemma]) -> None:
        self.argument.drop(gone)
        for lemma in gone:
            self._instances.forget(lemma)
