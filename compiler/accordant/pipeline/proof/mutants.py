"""What becomes of a spec's claims after one edit. Such an edited spec is a *mutant*.

A mutant is compiled from its text, with the lemmas of the finished proof. If nothing in its model
differs but some actions, only the obligations of these are proved: any other obligation is the
same formula, with the same hypotheses, as in the finished proof.

Only `unclaimed` is certain, since it needs a proof of all obligations. A claim whose obligation
fails might still be proved with other lemmas, so `caught` is a guess that can hide a finding.

All limits count work, and each mutant has solvers of its own. So an outcome depends neither on the
machine's load, nor on the process that gets the mutant.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass
from functools import cached_property, partial
from itertools import chain
from math import inf
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from accordant.cache import Cache, Seal, key_of
from accordant.deadline import allowance, meter
from accordant.diagnostics import Source, SpecError
from accordant.emit.identity import spec_hash
from accordant.finite.steps.programs import SharedPrograms
from accordant.frontend import Compiled, abstracted, compile_source
from accordant.model.added_steps import Additions
from accordant.model.claims import assertions_of
from accordant.model.liveness.additions import extended
from accordant.model.liveness_rule import reduced
from accordant.model.system import Action, Axiom, Eventuality, Model, Requested
from accordant.model.term import symbols_of
from accordant.modelcheck import LIVENESS_STATES
from accordant.modelcheck.evaluated import EvaluatedSearch
from accordant.modelcheck.linearizability import check as linearizability
from accordant.modelcheck.replay import is_same_in
from accordant.modelcheck.scenarios.check import decide
from accordant.mutation.edits import Edit
from accordant.pipeline.proof.declarations import claim_names, with_those_that_compile
from accordant.pipeline.proof.first_failure import Attempts, Goals
from accordant.pipeline.proof.induction import Induction
from accordant.pipeline.proof.liveness_claims import Liveness
from accordant.pipeline.proof.liveness_proof import is_ever_due
from accordant.pipeline.proof.stages.last_run import continuing
from accordant.pipeline.proof.stages.of_spec import prove_without_inference
from accordant.pipeline.proof.time_limit import name_of
from accordant.prove.effort.policy import QUICK
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.lemmas.declaration import Declaration
from accordant.prove.obligations import Obligations
from accordant.prove.options import VerifyOptions
from accordant.prove.quorums.facts import prove_facts, usable
from accordant.verdict import (
    EditResult,
    EventualityResult,
    Key,
    LinearizabilityResult,
    PossibilityResult,
    Reachable,
    Trace,
    Unknown,
)

_DUE: Final = 2.0
"""The work of the search for an execution in which a liveness claim's goal is due."""

_WALKS: Final = 0.2
"""The work of the random executions that show most handlers to be reachable."""

_SCENARIO: Final = 0.3
_SLOWER: Final = 4
"""A mutant breaks a scenario that does not happen with this work and so many times the spec's."""

_INSTANCES: Final = 20.0
"""The work for each search in the model check of a claim that has no proof."""


@dataclass(frozen=True, slots=True)
class Proof:
    """A spec and what its proof consists of, as a worker process needs it.

    `proved` names its properties, with the `lemmas`. The `corollaries` among them follow from the
    others in one state, whatever the code does. `additions` are those of each proved `eventually`.
    `uses` has the hypotheses of each obligation's proof, and the directory `cache` the proofs.
    `abstracted_liveness` names each `eventually` that was proved with opaque payloads. `search` is
    the work of the search for a violated claim, if an edit breaks the proof of a lemma.
    """

    source: Source
    imports: tuple[Source, ...]
    lemmas: tuple[Declaration, ...]
    proved: frozenset[str]
    corollaries: frozenset[str]
    additions: Mapping[str, Additions]
    uses: Mapping[Key, frozenset[str]]
    is_abstracted: bool
    abstracted_liveness: frozenset[str]
    unclaimed_outputs: frozenset[str]
    cache: Path
    search: float


def begin(proof: Proof) -> Callable[[Edit], EditResult]:
    """Return what judges the mutants of one spec."""
    original = _Version(proof, proof.source, None)
    programs = SharedPrograms()

    def judge(edit: Edit) -> EditResult:
        try:
            edited = _Version(proof, edit.in_same_lines().applied(), original)
        except SpecError:
            return EditResult("void")
        is_in_claims = edit.may_be_in_claims and edited.code == original.code
        if is_in_claims or edited.steps == original.steps:
            return EditResult("void")
        with programs.in_use():
            return _Mutant(proof, original, edited).result()

    return judge


class _Version:
    """The `original` or an edited spec, whose `model` has the lemmas. Raises `SpecError`."""

    def __init__(self, proof: Proof, source: Source, original: _Version | None) -> None:
        self._proof = proof
        self._problems: dict[str, Model] = {}
        self.plain = compile_source(source, proof.imports)
        model = self.plain.model.with_marks
        if original is not None and _has_same_states(model, original.model):
            # Compiling the lemmas again would give the same terms.
            own = {claim.name for claim in model.properties}
            lemmas = (claim for claim in original.model.properties if claim.name not in own)
            properties = (*model.properties, *lemmas)
            model = replace(model, properties=properties, facts=original.model.facts)
        else:
            model = self._with_lemmas.model.with_marks
        self._unproved: set[str] = {one.name for one in model.properties} - proof.proved
        left_out = (original or self)._unproved
        kept = (claim for claim in model.properties if claim.name not in left_out)
        # The order is the original's, since lemmas stand elsewhere if they are compiled again.
        known = model if original is None else original.model
        order = {claim.name: position for position, claim in enumerate(known.properties)}
        ordered = sorted(kept, key=lambda claim: order.get(claim.name, len(order)))
        self.model: Model = replace(model, properties=tuple(ordered))

    @cached_property
    def _with_lemmas(self) -> Compiled:
        """The spec with the lemmas, except those about a variable that the edit has removed."""
        spec, _ = with_those_that_compile(self.plain, [*self._proof.lemmas])
        return spec

    @cached_property
    def abstract(self) -> Model:
        """The model with opaque payloads, if it has any."""
        return abstracted(self._with_lemmas.protocol, self.model) or self.model

    def model_for(self, claim: Eventuality) -> Model:
        """Return the model in which a liveness claim was proved."""
        return self.abstract if claim.name in self._proof.abstracted_liveness else self.model

    def liveness_problem(self, claim: Eventuality, added: Additions) -> Model:
        """Return the model whose further properties are the steps of a claim's proof."""
        if claim.name not in self._problems:
            model = self.model_for(claim)
            own = next(one for one in model.eventualities if one.name == claim.name)
            longer = extended(model, own, added.steps, added.lemmas)
            self._problems[claim.name] = reduced(model, longer.claim)
        return self._problems[claim.name]

    @cached_property
    def scenarios(self) -> dict[str, tuple[Trace | None, float]]:
        """The execution of each scenario, and the work that it takes to find that."""
        found = {}
        for scenario in self.model.scenarios:
            before = meter().done
            verdict = decide(self.model, scenario, inf).verdict
            trace = verdict.trace if isinstance(verdict, Reachable) else None
            found[scenario.name] = trace, meter().done - before
        return found

    @cached_property
    def unseen(self) -> frozenset[str]:
        """The handlers that wait for a message or a variable, and that short walks do not take."""
        return self.unseen_besides(frozenset())

    def unseen_besides(self, known: Set[str]) -> frozenset[str]:
        """Return those of them that are not `known`, without looking for the others."""
        model = self.plain.model
        waiting = frozenset(one.name for one in model.actions if _waits(model, one)) - known
        return waiting and waiting - EvaluatedSearch(model).walks.actions(waiting, _WALKS)

    @cached_property
    def stated(self) -> object:
        """What the properties say. The `formula` of one about steps is only a hidden variable."""
        return [(claim, claim.of_steps) for claim in self.plain.model.properties]

    @cached_property
    def code(self) -> str:
        """A digest of the code without its claims and ghosts."""
        return spec_hash(self.plain.protocol)

    @cached_property
    def steps(self) -> object:
        """All that the steps do, except for making outputs that no claim mentions."""
        ignored = {("output", name) for name in self._proof.unclaimed_outputs}
        return [
            (one, one.arming, [e for e in one.effects if (e.kind, e.name) not in ignored])
            for one in self.model.actions
        ]


def _waits(model: Model, action: Action) -> bool:
    """Whether an action is a handler of the spec whose guard reads more than its task's state."""
    events = {name for site in model.calls for name in site.requests}
    if not action.handler.startswith("on_") or model.resumes(action) or action.raises:
        return False
    if isinstance(action.trigger, Requested) and action.trigger.request in events:
        return False
    of_tasks = {name for task in model.tasks for name in task.variables}
    read = (symbol for term in action.unfolded(action.guard) for symbol in symbols_of(term))
    return any(symbol.mutable and symbol.declared not in {"", *of_tasks} for symbol in read)


def _has_same_states(one: Model, other: Model) -> bool:
    return one.symbols == other.symbols and one.sorts == other.sorts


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

    def __init__(self, proof: Proof, original: _Version, edited: _Version) -> None:
        self._proof = proof
        self._original = original
        self._edited = edited
        self._model = edited.model
        self._cache = _ReadOnly(proof.cache)
        self._claims = _claims(edited.model, proof.lemmas)
        self._taken: set[str] = set()
        """The actions that the executions of its scenarios take."""
        self._open: EditResult | None = None
        """The first failure that has not caught the edit. No finding is certain after it."""

    def result(self) -> EditResult:
        """Return the outcome. A lemma that fails is assumed in the checks that follow."""
        for result in self._scenarios():
            return result
        self._open = self._safety()
        if self._open is not None and self._open.outcome == "caught":
            return self._open
        checks = [self._liveness(), self._instances()]
        if self._open is None:
            checks.append(self._vacuity())
        else:
            checks.insert(1, self._violations())
        for result in chain(*checks):
            if result.outcome == "caught":
                return result
            self._open = self._open or result
        return self._open or EditResult("unclaimed")

    def _facts(self, model: Model) -> tuple[Axiom, ...]:
        return tuple(usable(model, prove_facts(model, self._cache)))

    def _safety(self) -> EditResult | None:
        """Decide the obligations of the claims, and then those of the lemmas.

        Opaque payloads cost another compilation, and help only the prover.
        """
        attempts = Attempts.BRIEF if self._proof.is_abstracted else Attempts.ALL
        goals = self._changed(self._model, self._original.model)
        failure = goals.first_failure(self._claims, attempts)
        if self._proof.is_abstracted and failure is not None and failure.outcome == "undecided":
            goals = self._changed(self._edited.abstract, self._original.abstract)
            failure = goals.first_failure(self._claims, Attempts.ALL)
        if failure is not None and failure.outcome == "caught" and failure.by not in self._claims:
            return EditResult("lemma only", failure.by)
        return failure

    def _changed(self, model: Model, original: Model) -> Goals:
        """Return the obligations of a model that the original lacks."""
        facts = self._facts(model)
        part = _changed_part(model, original)
        work = work_of(part or model, facts, counted=True)
        if part is not None:
            work = _of_steps(work, self._proof.corollaries)
        return Goals(part or model, facts, work, self._cache, self._proof.uses)

    def _violations(self) -> Iterator[EditResult]:
        """Search briefly for an execution that violates a claim."""
        claims = tuple(claim for claim in self._model.properties if claim.name in self._claims)
        search = EvaluatedSearch(replace(self._model.without_instances, properties=claims))
        for found in search.violations(self._claims, self._proof.search):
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
            self._taken.update(step.action.name for step in trace.steps)

    def _is_easily_proved(self) -> bool:
        return self._changed(self._model, self._original.model).are_easy()

    @cached_property
    def _has_same_frame(self) -> bool:
        return _frame(self._model) == _frame(self._original.model)

    def _liveness(self) -> Iterator[EditResult]:
        """Check the written proofs, and then that their claims have not become vacuous."""
        for claim in (claim for claim in self._model.eventualities if claim.proof):
            model = self._edited.model_for(claim)
            added = self._proof.additions[claim.name]
            if self._model.symbols != self._original.model.symbols:
                added = replace(added, lemmas=())  # they are terms over the original's symbols
            try:
                problem = self._edited.liveness_problem(claim, added)
            except (LookupError, SpecError):  # an added step speaks of an answer that is gone
                yield EditResult("undecided", claim.name)
                continue
            steps = {one.name for one in problem.properties[len(model.properties) :]}
            facts = self._facts(model)
            before = self._original.liveness_problem(claim, self._proof.additions[claim.name])
            part = _changed_part(problem, before)
            work = work_of(part or problem, facts, only=steps)
            if part is not None:
                work = _of_steps(work)
            if not model.calls:  # as in `liveness_proof`
                work.light.omit_models()
            goals = Goals(part or problem, facts, work, self._cache, self._proof.uses)
            attempts = Attempts.ALL if self._open is None else Attempts.SHORT
            if (failure := goals.first_failure(steps, attempts)) is not None:
                yield EditResult(failure.outcome, claim.name)
        for claim in (claim for claim in self._model.eventualities if claim.proof):
            if not is_ever_due(self._model, claim, allowance(_DUE)):
                is_fair_limit = is_ever_due(self._original.model, claim, allowance(_DUE))
                yield EditResult("caught" if is_fair_limit else "undecided", claim.name)

    def _vacuity(self) -> Iterator[EditResult]:
        """Ask `verify` itself if a handler may have become unreachable, or a claim is another."""
        has_same_claims = self._edited.stated == self._original.stated
        if has_same_claims and not self._edited.unseen_besides(self._taken | self._original.unseen):
            return
        options = VerifyOptions(
            timeout=inf, search=False, instances=False, cache=self._cache, policy=QUICK
        )
        edited = self._edited.plain
        report = prove_without_inference(edited, continuing(edited, options))
        if report.status in ("unreachable handler", "vacuous"):
            yield EditResult("caught", "the vacuity checks")

    def _instances(self) -> Iterator[EditResult]:
        """Model check the claims that have no proof, as `verify` does."""
        model = self._model
        claims = tuple(claim for claim in model.eventualities if not claim.proof)
        results: Iterable[PossibilityResult | EventualityResult] = ()
        if claims or model.possibilities:
            options = VerifyOptions(timeout=inf, search_seconds=_INSTANCES)
            unproved = replace(model, eventualities=claims)
            induction = Induction(unproved, options)
            liveness = Liveness(induction, ())
            results = chain(liveness.possibilities(), liveness.eventualities((), is_whole=True))
        objects = (
            LinearizabilityResult(
                one, linearizability.decide(model, one, _INSTANCES, LIVENESS_STATES)
            )
            for one in model.linearizabilities
            if one.name not in self._proof.proved
        )
        for result in chain(results, objects):
            if isinstance(result.verdict, Unknown) and result.verdict.is_at_limit:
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
