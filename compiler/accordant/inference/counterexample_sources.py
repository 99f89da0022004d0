"""The lemma sources for models without integers, guided by counterexamples to induction."""

from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from functools import partial
from itertools import count

from msgspec import structs

from accordant.deadline import OutOfTime
from accordant.inference.atoms import vocabulary
from accordant.inference.denial_search import LEVELS, DenialSearch
from accordant.inference.language import Atom, Lemma
from accordant.inference.lemma_cache import recall, remember
from accordant.inference.logs import DefiningEvidence, Histories, Schema, find_log
from accordant.inference.sampling import Evidence, sizes
from accordant.inference.search import (
    MINIMIZING,
    Claim,
    LemmaSearch,
    Proofs,
    SparseTransition,
    StepSolver,
    Stuck,
    narrowed,
)
from accordant.inference.source import LAST_SECONDS, SCHEMA_CREDIT, Found, Source, last
from accordant.model.system import Model, Property
from accordant.modelcheck.circuits import Transition
from accordant.modelcheck.sizes import Scope
from accordant.prove.lemmas import Declaration
from accordant.verdict import Counterexample

_RESTARTS = 2
"""The number of tries for a search that meets a state which no lemma excludes."""

_NOT_FADING = 24
"""The extra cost of a `fading` atom that a step can make true again."""


class _Guided(Source):
    atoms: tuple[Atom, ...] = ()
    search: LemmaSearch | None = None
    stuck: Stuck | None = None

    def _evidence(self, scope: Scope, kind: Callable[..., Evidence] = Evidence) -> Evidence:
        options = self.options
        self.problem.progress(
            f"sampling states with {self.problem.scope.describe(self.model)} and larger instances"
        )
        evidence = kind(
            self.model,
            self.atoms,
            options.seed,
            states=options.states,
            jobs=options.jobs,
            native=options.native,
            store=self.problem.samples,
        )
        evidence.gather(sizes.samples(self.model, scope))
        self.deadline.check()
        return evidence

    def _is_safe(self, evidence: Evidence) -> bool:
        """Whether the samples satisfy safety; in a simplified model, the spec's invariants too."""
        is_simple = self.problem.simple is not None
        own = (p for p in self.model.properties if p.kind == "safety" or is_simple)
        return all(self._holds(evidence, p) for p in own)

    def _holds(self, evidence: Evidence, claim: Property) -> bool:
        return claim.name not in self.problem.samples.broken and evidence.holds(claim.formula)

    def _begin(
        self, scope: Scope, evidence: Evidence, kind: Callable[..., LemmaSearch] = LemmaSearch
    ) -> LemmaSearch:
        """Begin a search, without those of the spec's own invariants that a known state breaks."""
        kept = [p for p in self.model.properties if p.kind == "safety" or self._holds(evidence, p)]
        model, options = structs.replace(self.model, properties=tuple(kept)), self.options
        steps = StepSolver(
            model, scope, self.deadline, Transition if kind is LemmaSearch else SparseTransition
        )
        proofs = Proofs(model, self.deadline)
        self.search = kind(steps, proofs, evidence, options.seed, self.problem.progress)
        if not scope.free_quorums:  # the others' quorums are not as they are in executions
            self.search.is_plausible = lambda lemma: True
        known = self._known()
        if options.cache is not None and options.name:
            known += recall(options.cache, options.name, self.atoms)
        self.search.argument.lemmas |= dict.fromkeys(filter(evidence.allows, known))
        return self.search

    def inductive(self) -> Collection[Claim] | None:
        """See `Source`."""
        return None if self.search is None else self.search.argument.closed()

    def likely(self) -> Iterable[Lemma]:
        """See `Source`."""
        return () if self.search is None else self.search.argument.lemmas

    def _remember(self, search: LemmaSearch) -> None:
        cache, name = self.options.cache, self.options.name
        if cache is not None and name:
            remember(cache, name, (c for c in search.argument.needed() if isinstance(c, Lemma)))

    def proof(self) -> tuple[Declaration, ...]:
        """See `Source`."""
        search = self.search
        assert search is not None
        with suppress(OutOfTime):
            search.minimize(max(MINIMIZING, self.work / 3))
        self._remember(search)
        needs = search.argument.needs
        return self._declarations(search.proofs, {c: needs[c] for c in search.argument.needed()})

    def failure(self) -> Found:
        """Return the lemmas that can be proved, and a remaining counterexample to induction."""
        assert self.search is not None
        if not self.is_exhausted:
            self._remember(self.search)
        stuck = self.stuck
        model = self.search.steps.model
        actions = tuple(structs.replace(action, assertions=()) for action in model.actions)
        proofs = Proofs(structs.replace(model, actions=actions), last())
        argument = self.search.argument
        own = [p for p in model.properties if p.kind == "invariant"]
        sure: list[Claim] = [*own, *argument.closed(own)]
        hoped = [c for c in argument.closed(argument.wanted) if c not in sure]
        safety = [p for p in model.properties if p.kind == "safety" and p in argument.needs]
        self.problem.progress(f"proving {len(sure) + len(hoped)} invariants for all sizes")
        proved = proofs.among(sure, argument.needs)
        proved = max(proved, proofs.among([*proved, *safety, *hoped], argument.needs), key=len)
        if stuck is None or stuck.found is None or not stuck.found.whole:
            stuck = self._open(model, self.search.argument.wanted, [*proved])
        printed = self._declarations(proofs, proved)
        names = tuple(p.name for p in safety if p in proved)
        nearly = self._nearly((c for c in argument.needed() if c not in proved), printed)
        if stuck is None or stuck.found is None:
            return Found(printed, False, self.reason, proved=names, nearly=nearly)
        shown = Counterexample(stuck.found.state, stuck.found.step, None)
        return Found(printed, False, self.reason, stuck.name, shown, names, nearly)

    def _open(self, model: Model, wanted: list[Claim], proved: list[Claim]) -> Stuck | None:
        """Return a counterexample to induction of a wanted claim, given the `proved` ones too."""
        with suppress(OutOfTime):
            steps = StepSolver(model, self.problem.scope, last(LAST_SECONDS / 2))
            for claim in wanted:
                if not isinstance(claim, Lemma) and steps.needed(claim, wanted + proved) is None:
                    return Stuck(claim.name, steps.breaking(claim))
        return None


class General(_Guided):
    """Lemmas over the spec's own predicates, by the IC3-style loop of `search.loop`.

    Quorums and counters are abstract, as in a proof. At a state that it cannot exclude, the search
    restarts from the lemmas that are inductive by themselves. A last run uses concrete quorums and
    counters, so that the reported state is meaningful to a reader.

    Needed by specs/reliable_broadcast.accord without its proof.
    """

    def _search(self) -> str:
        problem = self.problem
        small, evidence = self._sampled()
        seems_safe = self._is_safe(evidence)
        if seems_safe:
            search, left = self._begin(small, evidence), _RESTARTS
            for seed in count(self.options.seed + 1):
                stuck = search.run()
                if stuck is None:
                    return ""
                left -= stuck.found is not None
                if not left:
                    break
                search.restart(seed)
            evidence.forget_supposed()
        else:
            problem.settled_by = self
        if problem.simple is not None and not (seems_safe and self.model.quorums):
            return "no proof"  # only a failure on the original is explained
        if self.model.quorums:
            evidence = self._evidence(problem.scope)
            if not seems_safe and self._is_safe(evidence):
                return "the quorum facts are too weak for any inductive invariant"
        self.stuck = self._begin(problem.scope, evidence).run()
        if self.stuck is None:
            return ""
        if self.stuck.found is None:
            return "the search made no progress"
        return "no formula over the spec's predicates excludes a counterexample to induction"

    def _sampled(self) -> tuple[Scope, Evidence]:
        """Return the instance in which to look for counterexamples, and samples."""
        free = sizes.with_free_quorums(self.model, self.problem.scope)
        small = sizes.affordable(self.model, free)
        self.atoms = self._penalized(vocabulary(self.model), small)
        return small, self._evidence(free)

    def _penalized(self, atoms: tuple[Atom, ...], scope: Scope) -> tuple[Atom, ...]:
        """Raise the cost of each `fading` atom that some step can make true."""
        if not any(atom.fading for atom in atoms):
            return atoms
        steps = StepSolver(self.model, scope, self.deadline)
        return tuple(
            structs.replace(a, cost=a.cost + _NOT_FADING) if a.fading and steps.arises(a) else a
            for a in atoms
        )


class Bounded(_Guided):
    """Lemmas of a finite language about quorums, and the schema for a log in maps.

    Needed by tests/inference/logs/terms.accord without its proof.
    """

    def _search(self) -> str:
        problem, log = self.problem, find_log(self.model)
        free = sizes.with_free_quorums(self.model, problem.scope)
        finite = problem.simple is not None and problem.simple.counters is not None
        histories = None if log is None else Histories(self.model, log, finite=finite)
        if log is None or histories is None or not histories.can_be_declared:
            evidence = self._evidence(free)
        else:
            self.model, self.credit = histories.model, SCHEMA_CREDIT
            evidence = self._evidence(free, partial(DefiningEvidence, histories.monotone))
            self.schema = Schema(evidence, log, histories, self.deadline)
        if self._is_safe(evidence):
            small = sizes.affordable(narrowed(self.model), free)
            search = self._begin(small, evidence, partial(DenialSearch, schema=self.schema))
            for level in range(LEVELS):
                if level:
                    search.restart(self.options.seed + level)
                if search.run() is None:
                    return ""
        self.explains = False
        return "no candidate invariants exclude a counterexample to induction"
