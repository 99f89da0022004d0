"""The lemma sources that run Houdini on candidates that hold in samples. They suit any model."""

import random
from abc import abstractmethod
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime, time_left
from accordant.finite.steps import machine
from accordant.inference.backward import (
    BackwardSearch,
    CompiledSamples,
    DeepWalks,
    FewSamples,
    Policy,
    has_universal_premise,
)
from accordant.inference.houdini import Claimed, Selection, Stated, lemmas_of
from accordant.inference.language import Lemma
from accordant.inference.logs import Executions, ListLog, appended_lists, recognise
from accordant.inference.numeric import GUARDED, PLAIN, Houdini, Miner, Samples, Templates
from accordant.inference.replication import Candidate, LogSelection, Records, candidates, situation
from accordant.inference.sampling import Evidence, Walks, is_finite, sizes
from accordant.inference.search import MINIMIZING, Claim
from accordant.inference.source import LAST_SECONDS, SCHEMA_CREDIT, Found, Source, last
from accordant.model.system import Assertion, Property
from accordant.model.term import symbols_of
from accordant.prove.lemmas import Declaration
from accordant.prove.obligations import Context, CounterexampleFinder
from accordant.verdict import Counterexample, Obligation

_WALKS = 200
"""The random executions that supply the samples."""

_KEPT, _MINED = 3000, 800
"""The most samples of a replicated log, and those of them on which every candidate is tested."""

_ATTEMPTS = 3
"""The seeds for a replicated log. A candidate needs a sample to which it applies, and the other
candidates decide whether the solver finds its proof within the budget."""

_DEEP, _COMPILED = 1.0, 40_000
"""The work for the first samples of the backward search, and the most of a compiled instance."""


class _Selecting[L: Stated](Source):
    """A source whose candidates go through a `Selection`."""

    credit = 30.0  # these mostly succeed or end by then
    selection: Selection[L] | None = None

    def _adopt(self, selection: Selection[L], *, tested: bool = False) -> bool:
        """Connect a selection with the other sources; return whether it is worth running.

        `tested`: its candidates hold in its own samples. In a simplified model, only a proof of all
        claims is of use.
        """
        samples, self.selection = self.problem.samples, selection
        selection.known = self._known
        selection.is_plausible = lambda lemma: samples.allows(
            lemma.formula, self if tested else None
        )
        own = (claim for claim in selection.wanted if isinstance(claim, Property | Assertion))
        false = selection.false = {claim for claim in own if claim.name in samples.broken}
        selection.dropped = dict.fromkeys(false)
        return not (false and (self.problem.simple or false.issuperset(selection.wanted)))

    def _ending(self, selection: Selection[L]) -> str:
        """Return why the selection that has just ended is no proof."""
        false = selection.false
        if false.issuperset(selection.open) or (false and self.problem.simple):
            self.problem.settled_by = self if false else None
        open_ = [claim for claim in selection.open if isinstance(claim, Property | Assertion)]
        if names := ", ".join(claim.name for claim in open_ if claim in false):
            return f"a random execution violates {names}"
        names = ", ".join(claim.name for claim in open_)
        return f"no candidate invariants make {names} inductive" if names else ""

    def inductive(self) -> Collection[object] | None:
        """See `Source`."""
        return None if self.selection is None else self.selection.proved()

    def proof(self) -> tuple[Declaration, ...]:
        """See `Source`."""
        selection = self._minimized(last(time_left()))
        return self._printed(selection, selection.proved())

    def failure(self) -> Found:
        """See `Source`."""
        assert self.selection is not None
        nearly = self.selection.nearly()
        selection = self._minimized(last())
        proved = selection.proved()
        printed = self._printed(selection, proved)
        safety = tuple(p.name for p in self.model.properties if p.kind == "safety" and p in proved)
        found = Found(
            printed, False, self.reason, proved=safety, nearly=self._nearly(nearly, printed)
        )
        obligation = selection.failure() if time_left() > LAST_SECONDS else None
        step = obligation and self._breaking(obligation, proved, selection.false)
        return replace(found, broken=obligation.name, open=step) if obligation and step else found

    @abstractmethod
    def _minimized(self, deadline: Deadline) -> Selection[L]:
        """Return the selection with a small set of claims that are proved from each other."""

    @abstractmethod
    def _printed(
        self, selection: Selection[L], proved: Mapping[Claimed[L], Collection[Claimed[L]]]
    ) -> tuple[Declaration, ...]:
        """Return the declarations that some proved claims need."""

    def _breaking(
        self, obligation: Obligation, proved: Iterable[Claimed[L]], false: Collection[object]
    ) -> Counterexample | None:
        """Return a step that breaks an obligation, from a state in which all claims hold."""
        known = {*self.model.symbols}
        formulas = (c.formula for c in lemmas_of(proved) if symbols_of(c.formula) <= known)
        lemmas = (Property("invariant", f"lemma {i}", one) for i, one in enumerate(formulas))
        own = (p for p in self.model.properties if p.name == obligation.name or p not in false)
        context = Context(self.model, (*own, *lemmas))
        with suppress(OutOfTime):
            return CounterexampleFinder(context).find(obligation, last(LAST_SECONDS / 2).remaining)
        return None


class _OfLemmas(_Selecting[Lemma]):
    def likely(self) -> Iterable[Lemma]:
        """See `Source`."""
        return self.selection.offered() if isinstance(self.selection, Houdini) else ()

    def _printed(
        self, selection: Selection[Lemma], proved: Mapping[Claim, Collection[Claim]]
    ) -> tuple[Declaration, ...]:
        return self._declarations(selection, proved)

    def _minimized(self, deadline: Deadline) -> Houdini:
        assert isinstance(self.selection, Houdini)
        houdini = first = self.selection
        first.deadline, proved = deadline, first.proved()
        with suppress(OutOfTime):
            if any(isinstance(c, Assertion) and c not in proved for c in first.wanted):
                # The proofs have assumed the assertions.
                actions = tuple(structs.replace(a, assertions=()) for a in self.model.actions)
                houdini = Houdini(structs.replace(self.model, actions=actions), deadline)
                houdini.false = first.false
                houdini.hints = [claim for claim in proved if isinstance(claim, Lemma)]
                houdini.supports = {c: proved[c] for c in first.supports if c in proved}
                houdini.run((), self.problem.progress)
            houdini.deadline = deadline.after_work(MINIMIZING)
            houdini.minimize()
        return houdini


class Mined(_OfLemmas):
    """The instances of templates that hold in samples, from cheap ones to costly ones.

    Needed by tests/inference/integers/receipts.accord.
    """

    def _search(self) -> str:
        problem, seed, templates = self.problem, self.options.seed, Templates(self.model)
        self.selection = houdini = Houdini(self.model, self.deadline)
        problem.progress(f"looking at states with {problem.scope.describe(self.model)}, and more")
        walks = Walks(self.model, problem.scope, templates.literals, seed)
        states = walks.states(_WALKS, self.deadline)
        problem.samples.add(self, walks, states)
        if self._adopt(houdini, tested=True):
            miner = Miner(Samples(templates, states, seed), self.deadline)
            for level in (PLAIN, GUARDED):
                miner.mine(level)
                houdini.run([c for c in miner.candidates if c.level <= level], problem.progress)
                if houdini.false.issuperset(houdini.open):
                    break
        return self._ending(houdini)


class Backward(_OfLemmas):
    """Approximations of the pre-images of violations, which the prover then confirms.

    Needed by tests/inference/backward/shard_lease.accord.
    """

    explains, credit = False, 8.0

    def _search(self) -> str:
        problem, model = self.problem, self.model
        self.selection = houdini = Houdini(model, self.deadline)
        problem.progress(f"working backwards, with states of {problem.scope.describe(model)}")
        templates = Templates(model)
        walks = DeepWalks(model, problem.scope, templates.literals, self.options.seed, varied=True)
        states = walks.batch(_DEEP)
        problem.samples.add(self, walks, states[::10])  # they are large, and neighbours are alike
        if self._adopt(houdini, tested=True):
            policy: Policy
            if self.options.native and is_finite(model):
                evidence = Evidence(model, (), self.options.seed, states=_COMPILED)
                evidence.gather(sizes.many_values(model, problem.scope))
                evidence.walk_on()
                policy = CompiledSamples(templates, walks, states, self.deadline, evidence)
            else:
                policy = FewSamples(templates, walks, states, self.deadline)
            search = BackwardSearch(policy)
            search.start_from(problem.derived)
            own = (claim for claim in houdini.wanted if isinstance(claim, Property | Assertion))
            search.run((claim for claim in own if claim not in houdini.false), problem.progress)
            houdini.supports = search.argument()
            houdini.corollaries = [p for p in model.properties if has_universal_premise(p.formula)]
            houdini.hints = lemmas_of(houdini.supports)
            houdini.run((), problem.progress)
        return self._ending(houdini)


class Replicated(_Selecting[Candidate]):
    """The schema for a replicated log, where that is a list.

    Needed by benchmarks/papers/raft_figure_2.accord.
    """

    explains, credit = False, SCHEMA_CREDIT

    def _search(self) -> str:
        seed = self.options.seed
        if (log := recognise(self.model, appended_lists, seed)) is None:
            return "no candidate invariants make the claims inductive"
        best: tuple[int, Selection[Candidate] | None, str] = -1, None, ""
        try:
            for attempt in range(_ATTEMPTS):
                reason = self._attempt(log, seed + attempt)
                if not reason or self.problem.samples.broken:
                    return reason
                if (proved := len(self.inductive() or ())) > best[0]:
                    best = proved, self.selection, reason
        except OutOfTime:
            self.selection = best[1] or self.selection
            raise
        _, self.selection, reason = best
        return reason

    def _attempt(self, log: ListLog, seed: int) -> str:
        problem, model, f = self.problem, self.model, Records(self.model, log)
        walks = Executions(f.model, problem.scope, (log.epoch,), seed)
        states = walks.explore(situation(model, log), self.deadline)
        random.Random(seed).shuffle(states)
        del states[_KEPT:]
        properties = machine(model).properties.items()
        walks.broken.update(name for name, holds in properties if not all(map(holds, states)))
        problem.samples.add(self, walks, states)
        if walks.broken:
            return f"a random execution violates {', '.join(sorted(walks.broken))}"
        problem.progress("testing lemmas about the log on samples")
        selection = LogSelection(
            f, candidates(f, states[:_MINED], seed, self.deadline), self.deadline
        )
        if self._adopt(selection):
            holds = selection.is_plausible
            selection.is_plausible = lambda lemma: selection.is_expressible(lemma) and holds(lemma)
            selection.select(problem.progress)
        return self._ending(selection)

    def _minimized(self, deadline: Deadline) -> Selection[Candidate]:
        assert self.selection is not None
        self.selection.deadline = deadline
        with suppress(OutOfTime):
            self.selection.minimize()
        return self.selection

    def _printed(
        self,
        selection: Selection[Candidate],
        proved: Mapping[Claimed[Candidate], Collection[Claimed[Candidate]]],
    ) -> tuple[Declaration, ...]:
        assert isinstance(selection, LogSelection)
        return (*self._facts(selection.axioms(proved)), *selection.declarations(proved))
