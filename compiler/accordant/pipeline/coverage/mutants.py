"""What becomes of a spec's claims after one edit. Such an edited spec is a *mutant*.

A mutant is compiled from its text, with the lemmas of the finished proof. If nothing in its model
differs but some actions, only the obligations of these are proved: any other obligation is the
same formula, with the same hypotheses, as in the finished proof.

If one of them fails, a search looks for a violated claim. If that finds none, the claims are proved
again with other lemmas; see `other_lemmas`. An edit that only breaks lemmas is never `caught`.

`unclaimed` is certain, since it needs a proof of all obligations. An edit is also `caught` if a
step breaks a claim although all lemmas hold before it, and no derived lemma excludes that step. The
claim might still follow from an invariant that nobody has written, so this can hide a finding.

All limits count work, and each mutant has solvers of its own. So an outcome depends neither on the
machine's load, nor on the process that gets the mutant.
"""

import dataclasses
from collections.abc import Callable, Iterable, Iterator, Sequence, Set
from functools import cached_property, partial
from itertools import chain
from math import inf
from typing import Final

from msgspec.structs import replace

from accordant.cache import Cache, RunCache, Seal, key_of
from accordant.deadline import allowance
from accordant.diagnostics import SpecError
from accordant.finite.steps import SharedPrograms
from accordant.frontend import compile_source
from accordant.inference.derived import timer_facts
from accordant.model.claims import assertions_of
from accordant.model.system import Axiom, Model
from accordant.modelcheck import LIVENESS_STATES
from accordant.modelcheck.bugs import NoveltySearch, ViolationSearch, violation_near
from accordant.modelcheck.executions import is_same_in
from accordant.modelcheck.linearizability import check as linearizability
from accordant.modelcheck.scenarios import decide
from accordant.mutation.edits import Edit
from accordant.pipeline.coverage.first_failure import Attempts, Goals
from accordant.pipeline.coverage.mutant_versions import Proof, Version
from accordant.pipeline.coverage.other_lemmas import proved_again
from accordant.pipeline.proof.lemmas import claim_names, findings_of
from accordant.pipeline.proof.liveness import Liveness, is_ever_due
from accordant.pipeline.proof.obligations import Induction, name_of
from accordant.pipeline.proof.stages import prove_without_inference
from accordant.prove import VerifyOptions
from accordant.prove.hypotheses import work_of
from accordant.prove.lemmas import Declaration
from accordant.prove.obligations import Obligations
from accordant.prove.quorums import prove_facts, usable
from accordant.verdict import (
    Cause,
    EditResult,
    EventualityResult,
    LinearizabilityResult,
    PossibilityResult,
    PropertyResult,
    Reachable,
    Trace,
    Unknown,
    has_cause,
)

_DUE: Final = 2.0
"""The work of the search for an execution in which a liveness claim's goal is due."""

_SCENARIO: Final = 0.3
_SLOWER: Final = 4
"""A mutant breaks a scenario that does not happen with this work and so many times the spec's."""

_AT_FIRST: Final = 0.25
_NEAR: Final = 0.75
_AT_LAST: Final = 5.0
"""The work of the searches for a violated claim, as multiples of `Proof.search`: from the initial
states, from those of the scenarios, and with all engines if nothing else has decided the edit."""


_INSTANCES: Final = 20.0
"""The work for each search in the model check of a claim that has no proof."""


def begin(proof: Proof) -> Callable[[Edit], EditResult]:
    """Return what judges the mutants of one spec."""
    original = Version(proof, compile_source(proof.source, proof.imports), None)
    programs = SharedPrograms()

    def judge(edit: Edit) -> EditResult:
        try:
            plain = compile_source(edit.in_same_lines().applied(), proof.imports)
            edited = Version(proof, plain, original)
        except SpecError:
            return EditResult("void")
        is_in_claims = edit.may_be_in_claims and edited.code == original.code
        if is_in_claims or edited.steps == original.steps:
            return EditResult("void")
        with programs.in_use():
            return _Mutant(proof, original, edited).result()

    return judge


def _frame(model: Model) -> str:
    """Return a digest of all that obligations depend on, other than their actions."""
    plain = model.without_instances
    return key_of(replace(plain, actions=(), roles=(), tasks=(), linearizabilities=()))


def _changed_part(model: Model, original: Model) -> Model | None:
    """Return a model with only the actions that the original lacks, if nothing else differs."""
    if _frame(model) != _frame(original):
        return None
    known = set(original.actions)
    return replace(model, actions=tuple(one for one in model.actions if one not in known))


def _of_steps(work: Obligations, corollaries: Set[str] = frozenset()) -> Obligations:
    """Return the obligations that depend on an action."""
    steps = (goal for goal in work.goals if goal.obligation.action is not None)
    goals = (goal for goal in steps if goal.obligation.name not in corollaries)
    return dataclasses.replace(work, goals=tuple(goals))


class _Mutant:
    """The checks of one mutant, the cheapest first. Each yields what does not pass."""

    def __init__(self, proof: Proof, original: Version, edited: Version) -> None:
        self._proof = proof
        self._original = original
        self._edited = edited
        self._model = edited.model
        self._cache: Cache = _ReadOnly(proof.cache)
        self._claims = _claims(edited.model, proof.lemmas)
        self._executions: list[Trace] = []
        """Those of its scenarios."""
        self._open: EditResult | None = None
        """The first failure that has not caught the edit. No finding is certain after it."""
        self._broken: str | None = None
        """A lemma that the edit breaks, and without which the claims are proved."""

    def result(self) -> EditResult:
        """Return the outcome."""
        for result in self._checks():
            if result.outcome == "caught":
                return result
            self._open = self._open or result
        return self._open or EditResult("unclaimed", self._broken)

    def _checks(self) -> Iterator[EditResult]:
        """Run the checks. Those of liveness first assume all lemmas, even one that fails."""
        yield from self._scenarios()
        proved: Version | None = self._edited
        if (failure := self._safety(self._edited)) is not None:
            yield from self._violations()
            proved = self._proved_again(failure)
            if proved is None:
                yield failure
            elif failure.outcome == "lemma only":
                self._broken = failure.by
        yield from self._liveness(self._edited)
        yield from self._still_due()
        yield from self._instances(proved)
        if proved is None:
            yield from self._deep_violations()
            return
        if proved is not self._edited:
            yield from (EditResult("undecided", one.by) for one in self._liveness(proved))
        yield from self._vacuity(proved)

    def _facts(self, model: Model) -> tuple[Axiom, ...]:
        return tuple(usable(model, prove_facts(model, self._cache)))

    def _safety(self, version: Version) -> EditResult | None:
        """Decide the obligations of the claims, and then those of the lemmas.

        Opaque payloads cost another compilation, and help only the prover.
        """
        attempts = Attempts.BRIEF if self._proof.is_abstracted else Attempts.ALL
        goals = self._changed(version.model, self._original.model)
        failure = goals.first_failure(self._claims, attempts)
        if self._proof.is_abstracted and failure is not None and failure.outcome == "undecided":
            goals = self._changed(version.abstract, self._original.abstract)
            failure = goals.first_failure(self._claims, Attempts.ALL)
        if failure is not None and failure.outcome == "caught" and failure.by not in self._claims:
            return EditResult("lemma only", failure.by)
        return failure

    def _proved_again(self, failure: EditResult) -> Version | None:
        """Return the mutant with lemmas that prove its claims, if some are found."""
        self._cache = RunCache(self._cache)  # the attempts share their proofs
        return proved_again(self._edited, failure, self._claims, self._safety, self._cache)

    def _changed(self, model: Model, original: Model) -> Goals:
        """Return the obligations of a model that the original lacks."""
        facts = self._facts(model)
        part = _changed_part(model, original)
        work = work_of(part or model, facts, counted=True)
        if part is not None:
            work = _of_steps(work, self._proof.corollaries)
        return Goals(part or model, facts, work, self._cache, self._proof.uses)

    @cached_property
    def _search(self) -> NoveltySearch:
        claims = tuple(claim for claim in self._model.properties if claim.name in self._claims)
        return NoveltySearch(replace(self._model.without_instances, properties=claims))

    def _violations(self) -> Iterator[EditResult]:
        """Search for an execution that violates a claim, which is cheaper than another proof."""
        search = self._search
        work = self._proof.search
        for found in search.violations(self._claims, _AT_FIRST * work):
            yield EditResult("caught", found.name)
        if near := violation_near(search.model, self._executions, self._claims, _NEAR * work):
            yield EditResult("caught", near.name)

    def _deep_violations(self) -> Iterator[EditResult]:
        """Continue that search with all the engines of `verify`."""
        search = ViolationSearch(self._search.model, begun=self._search)
        if found := search.violation(self._claims, _AT_LAST * self._proof.search):
            yield EditResult("caught", found.name)

    def _scenarios(self) -> Iterator[EditResult]:
        """Showing that a scenario is impossible takes far longer than finding it ever did."""
        original = self._original.model
        for scenario in self._model.scenarios:
            trace, work = self._original.scenarios[scenario.name]
            is_comparable = scenario in original.scenarios and self._has_same_frame
            if trace is None or not (is_comparable and is_same_in(self._model, original, trace)):
                search = partial(decide, self._model, scenario, _SCENARIO + _SLOWER * work)
                verdict = search(like=trace).verdict
                if isinstance(verdict, Unknown) and self._is_easily_proved():
                    verdict = search().verdict  # a finding is at stake, so try larger instances
                if not isinstance(verdict, Reachable):
                    yield EditResult("caught", scenario.name)
                    continue
                trace = verdict.trace
            self._executions.append(trace)

    def _is_easily_proved(self) -> bool:
        return self._changed(self._model, self._original.model).are_easy()

    @cached_property
    def _has_same_frame(self) -> bool:
        return _frame(self._model) == _frame(self._original.model)

    def _liveness(self, version: Version) -> Iterator[EditResult]:
        """Check the written proofs."""
        for claim in (claim for claim in version.model.eventualities if claim.proof):
            model = version.model_for(claim)
            added = self._proof.additions[claim.name]
            if version.model.symbols != self._original.model.symbols:
                # The lemmas are terms over the original's symbols.
                timers = {*timer_facts(model)}
                added = replace(added, lemmas=tuple(one for one in added.lemmas if one in timers))
            try:
                problem = version.liveness_problem(claim, added)
            except LookupError, SpecError:  # an added step speaks of an answer that is gone
                yield EditResult("undecided", claim.name)
                continue
            steps = {one.name for one in problem.properties[len(model.properties) :]}
            facts = self._facts(model)
            before = self._original.liveness_problem(claim, self._proof.additions[claim.name])
            part = _changed_part(problem, before)
            work = work_of(part or problem, facts, only=steps)
            if part is not None:
                work = _of_steps(work)
            goals = Goals(part or problem, facts, work, self._cache, self._proof.uses)
            attempts = Attempts.ALL if self._open is None else Attempts.SHORT
            if (failure := goals.first_failure(steps, attempts)) is not None:
                yield EditResult(failure.outcome, claim.name)

    def _still_due(self) -> Iterator[EditResult]:
        """Check that the claims with written proofs have not become vacuous."""
        for claim in (claim for claim in self._model.eventualities if claim.proof):
            if not is_ever_due(self._model, claim, allowance(_DUE)):
                is_fair_limit = is_ever_due(self._original.model, claim, allowance(_DUE))
                yield EditResult("caught" if is_fair_limit else "undecided", claim.name)

    def _vacuity(self, proved: Version) -> Iterator[EditResult]:
        """Ask `verify` itself if a handler may have become unreachable, or a claim is another."""
        taken = {step.action.name for trace in self._executions for step in trace.steps}
        has_same_claims = self._edited.stated == self._original.stated
        if has_same_claims and not self._edited.unseen_besides(taken | self._original.unseen):
            return
        options = VerifyOptions(
            timeout=inf, search=False, instances=False, cache=self._cache, is_quick=True
        )
        edited = proved.written
        report = prove_without_inference(edited, options)
        if report.status in ("unreachable handler", "vacuous"):
            yield EditResult("caught", "the vacuity checks")

    def _instances(self, proved: Version | None) -> Iterator[EditResult]:
        """Model check the claims that have no proof, as `verify` does.

        If the mutant is `proved`, its properties may show that a handler is unreachable.
        """
        model = self._model if proved is None else proved.model
        claims = tuple(claim for claim in model.eventualities if not claim.proof)
        results: Iterable[PossibilityResult | EventualityResult] = ()
        if claims or model.possibilities:
            options = VerifyOptions(timeout=inf, search_seconds=_INSTANCES)
            unproved = replace(model, eventualities=claims)
            induction = Induction(unproved, options, findings=findings_of(self._edited.plain))
            known = () if proved is None else (*model.properties, *assertions_of(model))
            liveness = Liveness(induction, [PropertyResult(one, "proved", None) for one in known])
            results = chain(liveness.possibilities(), liveness.eventualities((), is_whole=True))
        objects = (
            LinearizabilityResult(
                one, linearizability.decide(model, one, _INSTANCES, LIVENESS_STATES)
            )
            for one in model.linearizabilities
            if one.name not in self._proof.proved
        )
        for result in chain(results, objects):
            is_at_limit = isinstance(result.verdict, Unknown) and result.verdict.is_at_limit
            if is_at_limit or has_cause(result.verdict, Cause.HANDLER_NOT_RUN, Cause.TOO_LARGE):
                yield EditResult("undecided", name_of(result))
            elif result.status != "holds":  # also if it could no longer have failed
                yield EditResult("caught", name_of(result))


def _claims(model: Model, lemmas: Sequence[Declaration]) -> list[str]:
    """Return the names of the properties and assertions that are not lemmas.

    If a spec has no `safety` property, its written invariants are what it claims.
    """
    outlines = {outline.span for outline in model.outlines}
    stated = [one for one in (*model.properties, *assertions_of(model)) if one.span not in outlines]
    stated = [one for one in stated if one.name not in claim_names(lemmas)]
    if any(one.kind == "safety" for one in stated):
        stated = [one for one in stated if one.kind != "invariant"]
    return [*dict.fromkeys(one.name for one in stated)]


class _ReadOnly(Cache):
    """A cache to which mutants add nothing, so that none depends on those before it."""

    def store(self, digest: str, core: Iterable[str], seal: Seal | None = None) -> None:
        """Do nothing."""

    def put(self, key: str, result: object) -> None:
        """Do nothing."""
