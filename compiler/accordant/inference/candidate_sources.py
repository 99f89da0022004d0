"""The sources that select among candidates which hold in samples. They suit any model."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import replace

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime, time_left
from accordant.inference.clauses.refinement import refinement_of
from accordant.inference.counterexample_sources import General
from accordant.inference.declaration import Declaration
from accordant.inference.lemma import Lemma
from accordant.inference.numeric.houdini import Houdini
from accordant.inference.numeric.search import NumericSearch
from accordant.inference.numeric.templates import Templates
from accordant.inference.replication.search import Proof, prove_log
from accordant.inference.sampling import sizes
from accordant.inference.search.cti import Claim
from accordant.inference.search.loop import MINIMIZING
from accordant.inference.source import LAST_SECONDS, SCHEMA_CREDIT, Found, Problem, Source, last
from accordant.model.system import Assertion, Model, Property
from accordant.prove.counterexample import Context, CounterexampleFinder
from accordant.verdict import Counterexample, Obligation

_ABSTRACT = 60.0
"""The most work for one search on an abstraction without arithmetic."""


class _Selecting(Source):
    credit = 30.0  # these mostly succeed or end by then
    houdini: Houdini | None = None

    def _ending(self, houdini: Houdini) -> str:
        """Return why the selection that has just ended is no proof."""
        if houdini.false.issuperset(houdini.open) or (houdini.false and self.problem.simple):
            self.problem.settled_by = self if houdini.false else None
        names = [claim.name for claim in houdini.open if not isinstance(claim, Lemma)]
        false = [c.name for c in houdini.open if c in houdini.false and not isinstance(c, Lemma)]
        if false:
            return f"a random execution violates {', '.join(false)}"
        return f"no candidate invariants make {', '.join(names)} inductive" if names else ""

    def inductive(self) -> Collection[Claim] | None:
        """See `Source`."""
        return None if self.houdini is None else self.houdini.proved()

    def proof(self) -> tuple[Declaration, ...]:
        """See `Source`."""
        houdini = self._minimized(last(time_left()))
        return self._said(houdini, houdini.proved())

    def failure(self) -> Found:
        """See `Source`."""
        assert self.houdini is not None
        nearly = self.houdini.nearly()
        houdini = self._minimized(last())
        proved = houdini.proved()
        said = self._said(houdini, proved)
        safety = tuple(p.name for p in self.model.properties if p.kind == "safety" and p in proved)
        found = Found(said, False, self.reason, proved=safety, nearly=self._nearly(nearly, said))
        obligation = houdini.failure() if time_left() > LAST_SECONDS else None
        step = obligation and self._breaking(obligation, proved, houdini)
        return replace(found, broken=obligation.name, open=step) if obligation and step else found

    def _minimized(self, deadline: Deadline) -> Houdini:
        """Return the selection with a small set of claims that are proved from each other."""
        assert self.houdini is not None
        houdini = first = self.houdini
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

    def _breaking(
        self, obligation: Obligation, proved: Iterable[Claim], houdini: Houdini
    ) -> Counterexample | None:
        """Return a step that breaks an obligation, from a state in which all claims hold."""
        lemmas = (
            Property("invariant", f"lemma {i}", c.formula)
            for i, c in enumerate(proved)
            if isinstance(c, Lemma)
        )
        own = (
            p for p in self.model.properties if p.name == obligation.name or p not in houdini.false
        )
        context = Context(self.model, (*own, *lemmas))
        with suppress(OutOfTime):
            return CounterexampleFinder(context).find(obligation, last(LAST_SECONDS / 2).remaining)
        return None


class Mined(_Selecting):
    """Instances of templates, and lemmas of an abstraction without arithmetic."""

    def _search(self) -> str:
        problem, seed = self.problem, self.options.seed
        search = NumericSearch(
            self.model,
            problem.scope,
            seed,
            self.deadline,
            problem.progress,
            self._argument,
            problem.mined,
        )
        self.houdini = search.houdini
        self.houdini.hints += self._known()
        search.run(whole=problem.simple is not None)
        return self._ending(self.houdini)

    def _argument(self, model: Model) -> dict[Claim, tuple[Claim, ...]]:
        """Return an argument for the properties of a model without integers."""
        scope = sizes.first(model)
        if scope is None:
            return {}
        options, deadline = replace(self.options, name=""), self.deadline.after_work(_ABSTRACT)
        return General(Problem(model, scope, options, deadline, self.problem.progress)).argument()


class Clauses(_Selecting):
    """Clauses that exclude counterexamples to induction, or mined lemmas that are simpler."""

    explains = False

    def _search(self) -> str:
        problem, templates = self.problem, Templates(self.model)
        self.houdini = clauses = refinement_of(
            templates, problem.scope, self.options.seed, self.deadline, problem.progress
        )
        clauses.mined = problem.mined
        clauses.hints += self._known()
        clauses.run((), problem.progress)
        return self._ending(clauses)


class ListLog(Source):
    """The schema for a replicated log that is a list."""

    explains, credit = False, SCHEMA_CREDIT
    _proof: Proof | None = None

    def _search(self) -> str:
        problem, seed = self.problem, self.options.seed
        self._proof = prove_log(self.model, problem.scope, seed, self.deadline, problem.progress)
        if self._proof is not None and not self._proof.open:
            return ""
        self.deadline.check()
        names = "the claims" if self._proof is None else ", ".join(self._proof.open)
        return f"no candidate invariants make {names} inductive"

    def inductive(self) -> Collection[Claim] | None:
        """See `Source`."""
        if (proof := self._proof) is None:
            return None
        return [p for p in self.model.properties if p.name in proof.proved]

    def proof(self) -> tuple[Declaration, ...]:
        """See `Source`."""
        assert self._proof is not None
        facts = (one for one in self.problem.facts if one.fact.name in self._proof.axioms)
        return (*(fact.declaration for fact in facts), *self._proof.declarations)

    def failure(self) -> Found:
        """See `Source`."""
        proved = (c for c in self.inductive() or () if isinstance(c, Property))
        safety = tuple(p.name for p in proved if p.kind == "safety")
        return Found(self.proof(), False, self.reason, proved=safety)
