"""The verdicts on `possible` and `eventually`: by written or found proofs, or by model checking."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from functools import cached_property, partial

from msgspec import structs

from accordant.deadline import Deadline, allowance, budget, time_left
from accordant.errors import UsageError
from accordant.finite.domains import with_integers
from accordant.heuristics import heuristic
from accordant.model.claims import assertions_of
from accordant.model.system import Eventuality, Model, Possibility
from accordant.modelcheck.executions import ReplayError, confirmed
from accordant.modelcheck.exercise import HandlerSizes
from accordant.pipeline.proof.obligations import Induction, name_of, unproved_in
from accordant.prove import (
    AFTER_FIRST_LOOK,
    after_failed_step,
    cut_short,
    stopped,
    with_usual_limits,
)
from accordant.prove.obligations import Effort, Obligations
from accordant.prove.solving import Answer
from accordant.verdict import (
    Cause,
    EventualityResult,
    FactProved,
    LivenessProof,
    ObligationResult,
    PossibilityResult,
    Possible,
    PropertyResult,
    Reachable,
    Unknown,
    has_cause,
)
lazy from accordant.model.liveness.found_steps import without_outlines
lazy from accordant.modelcheck.exercise import testing
lazy from accordant.modelcheck.liveness import Probe
lazy from accordant.modelcheck.sizes import BUDGETS, beyond_thresholds
lazy from accordant.pipeline.context import instance_sizes
lazy from accordant.pipeline.proof.liveness.concrete_refutation import ConcreteRefutation
lazy from accordant.pipeline.proof.liveness.exercised import exercised, unexercised
lazy from accordant.pipeline.proof.liveness.found_proofs import checker_decides
lazy from accordant.pipeline.proof.liveness.liveness_proof import Tools, prove
lazy from accordant.pipeline.proof.liveness.raising_code import LeftOut
lazy from accordant.pipeline.proof.liveness.rising_values import refutation
lazy from accordant.pipeline.proof.liveness.unrun_code import UnrunCode
lazy from accordant.pipeline.proof.liveness.usual_proof import UsualProof

FIRST_CHECK = 10.0
"""The most work for a scenario or a liveness claim while the search or inference is to come."""

_FIRST_SHARE = 1 / 3
"""Of the time that is left, so much may go into all liveness checks until then."""


_POSSIBLE_SHARE = 2.0
"""Visiting all states takes more work than a search: so many times as much is allowed."""

_SHORT_LOOK = 6.0
"""The work for a claim whose written proof fails at a step. Its author waits to repair that."""

_SHORT_SECONDS = 15.0
"""The most time for that, since some searches count little of their work."""

_TRIAL = 10.0
"""The work of trying larger sizes before they are advised."""

_HURRIED = 60.0
"""If liveness runs out of less work or time than this, the default limits are advised first."""


def failures(model: Model, properties: Iterable[PropertyResult]) -> set[str]:
    """Return the statuses that keep a report from passing. Linearization points have none."""
    hidden = {claim.name for claim in model.linearizabilities}
    hidden |= {claim.lemma.name for claim in model.linearizabilities if claim.lemma is not None}
    counted = (one for one in properties if one.property.name not in hidden)
    return {one.status for one in counted if one.status != "proved"}


_GLANCE = 0.5
"""The work for a liveness claim in a quick run whose safety claims are not all proved."""


class Liveness:
    """The liveness claims of a model whose safety `properties` have their verdicts."""

    def __init__(
        self,
        induction: Induction,
        properties: Sequence[PropertyResult],
        raising: LeftOut | None = None,
    ) -> None:
        """`raising`: the assertions that a selection of claims leaves out."""
        self._raising = raising
        self._induction = induction
        self._model = induction.model
        self._options = induction.options
        self._progress = induction.progress
        self._properties = properties
        self._observer = induction.observer
        self._failures = failures(self._model, properties)
        self._most = self._limits()

    @cached_property
    def _is_brief(self) -> bool:
        """Whether the report fails whatever these claims do, and they get only a glance."""
        return self._options.is_quick and bool(self._failures)

    @cached_property
    def _handler_sizes(self) -> HandlerSizes:
        return HandlerSizes(self._model, self._options.seed)

    def _limits(self) -> tuple[float, float]:
        """Return the work and seconds for one liveness check: less if safety is not proved."""
        most = _POSSIBLE_SHARE * self._options.search_seconds
        count = len(self._model.possibilities) + len(self._model.eventualities)
        if self._is_brief:
            return min(most, _GLANCE), self._induction.left
        if self._failures and count and not self._options.resumes_liveness:
            return min(most, FIRST_CHECK), self._induction.left * _FIRST_SHARE / count
        return most, self._induction.left

    def _share(self, claim: Eventuality | Possibility) -> AbstractContextManager[Deadline]:
        """Return the budget of one attempt at a claim. One that may stay open leaves time over.

        Its proof and its search have a budget each, so a slow proof cannot displace the search.
        """
        named = set(self._options.left_open)
        return budget(time_left() / (len(named) + 1) if claim.name in named else None)

    def possibilities(self) -> Iterator[PossibilityResult]:
        """Yield the verdict on what is to stay possible."""
        if not self._model.possibilities:
            return
        from accordant.modelcheck.liveness import decide_possible as decide

        for possibility in self._model.possibilities:
            if self._options.only and possibility.name not in self._options.only:
                continue
            self._progress(0, 1, f"checking that {possibility.name} stays reachable")
            with self._share(possibility):
                result = self._checked(possibility, decide, self._most[0])
            confirmed(self._model, result.verdict)
            confirmed(self._model, result.with_loss)
            self._observer.verdict(result)
            yield result

    def eventualities(
        self, results: Sequence[ObligationResult], *, is_whole: bool
    ) -> Iterator[EventualityResult]:
        """Yield the verdicts on liveness. Its proofs may use the other claims if all are proved.

        A proved claim is model checked too only if the options name an instance. One with a proof
        is not while safety is open: that can take minutes, and safety has to be repaired first.
        """
        if not self._model.eventualities:
            return
        refuted = [one.property.name for one in self._properties if one.status == "refuted"]
        missing = refuted or sorted(unproved_in(results))
        safe = is_whole and not unproved_in(results)
        is_open = any(result.status != "proved" for result in self._properties)
        postponed = is_open and not (self._options.only or self._options.sizes)
        wanted, proved = {*self._options.only}, set[str]()
        for claim in reversed(self._model.eventualities):
            wanted.update(claim.uses if claim.name in wanted else ())
        for eventuality in self._model.eventualities:
            if wanted and eventuality.name not in wanted:
                continue
            findings = self._induction.findings
            concrete = ConcreteRefutation(
                findings, self._model, eventuality, self._options, self._most[0]
            )
            if (stuck := concrete.before_proofs()) is not None:
                self._observer.verdict(stuck)
                yield stuck
                continue
            usable = safe and proved.issuperset(eventuality.uses)
            blamed = missing or [name for name in eventuality.uses if name not in proved]
            proof = None
            if eventuality.proof:
                with self._share(eventuality):
                    proof = self._liveness_proof(eventuality, usable, blamed)
            usual = self._usual_proof(eventuality, safe)
            outlined = self._options.wants_outlines
            if usual is not None and (outlined or (usual.is_promising and not self._options.sizes)):
                proof = self._found_proof(usual, eventuality, safe)
            result = EventualityResult(eventuality, Possible(()), proof)
            if eventuality.proof and postponed:
                reason = "not model checked while safety is unproved, unless `--only` names it"
                waiting = Unknown(reason, ("--only", eventuality.name), cause=Cause.NOT_TRIED)
                result = structs.replace(result, verdict=waiting)
            elif outlined and proof is None and usual is not None and usual.outline:
                skipped = Unknown("not model checked with --save-outlines", cause=Cause.NOT_TRIED)
                result = structs.replace(result, verdict=skipped)
            elif result.status != "proved" or self._options.sizes:
                outline, gap = ((), None) if usual is None else (usual.outline, usual.gap)
                if outline or (proof is not None and proof.fails):
                    unfinished = Unknown("its model check has not ended", cause=Cause.TIME)
                    early = EventualityResult(eventuality, unfinished, proof, outline, gap)
                    self._observer.early(early)
                self._progress(0, 1, f"checking liveness of {eventuality.name}")
                if proof and proof.failed and self._options.hurries_after_proofs:
                    checked = self._short_look(eventuality)
                else:
                    with self._share(eventuality):
                        checked = self._look(eventuality, concrete, self._most[0])
                result = structs.replace(checked, proof=proof)
                confirmed(self._model, result.verdict)
                self._observer.early(result)  # in case the time limit ends a later stage
            if usual is not None and result.status == "unknown":
                if (proof := self._found_proof(usual, eventuality, safe)) is not None:
                    result = EventualityResult(eventuality, Possible(()), proof)
                else:
                    result = structs.replace(result, outline=usual.outline, gap=usual.gap)
            if result.status == "proved" and isinstance(result.verdict, Reachable):
                raise ReplayError(f"a fair execution violates {eventuality.name}, which is proved")
            proved.update([eventuality.name] * (result.status == "proved"))
            self._observer.verdict(result)
            yield result

    def _short_look(self, claim: Eventuality) -> EventualityResult:
        work, findings = min(self._most[0], _SHORT_LOOK), self._induction.findings
        concrete = ConcreteRefutation(findings, self._model, claim, self._options, work)
        with budget(_SHORT_SECONDS):
            checked = self._look(claim, concrete, work)
        return structs.replace(checked, verdict=after_failed_step(checked.verdict))

    def _look(
        self, claim: Eventuality, concrete: ConcreteRefutation, work: float
    ) -> EventualityResult:
        """Model check a claim with so much work, and look for other counterexamples."""
        from accordant.modelcheck.liveness import decide_eventually as decide

        check = partial(
            decide, paused=self._induction.findings.paused, chosen=dict(self._options.sizes)
        )
        checked = concrete.around(partial(self._checked, claim, check, work))
        if isinstance(checked.verdict, Unknown) and not (self._is_brief or self._options.sizes):
            return refutation(self._model, claim, work) or checked
        return checked

    def _checked[Checked: (PossibilityResult, EventualityResult)](
        self,
        claim: Eventuality | Possibility,
        decide: Callable[..., Checked],
        work: float,
    ) -> Checked:
        """Model check a claim, also with the sizes that its code needs.

        Larger sizes are not advised if a short trial leaves it open too.
        """
        seconds = self._most[1]
        end = Deadline(min(seconds, time_left())).after_work(work)
        proved = {one.property.name for one in self._properties if one.status == "proved"}
        code = UnrunCode(self._model, claim, proved, self._induction.axioms, self._options.cache)
        branches = {} if self._is_brief else code.branches

        def check(
            most: float,
            sizes: Mapping[str, int],
            integers: Sequence[int] = (),
            probe: Probe | None = None,
        ) -> Checked:
            model = with_integers(self._model, integers)
            limits = most, self._options.cache, self._options.liveness_states
            with budget(end.seconds_left):
                return decide(model, claim, *limits, sizes, branches=branches, probe=probe)

        def with_sizes(
            sizes: Mapping[str, int], integers: Sequence[int], most: float
        ) -> Possible | Reachable | Unknown:
            return check(min(most, end.work_left), sizes, integers).verdict

        given = dict(self._options.sizes)
        needs = beyond_thresholds(self._model, claim.compared)
        probe = Probe(self._model, claim, self._options.seed, needs)
        result = check(work, given, probe=None if self._is_brief else probe)
        if has_cause(result.verdict, Cause.UNTESTED) and not self._is_brief:
            for need in code.reached({"tested": testing(claim)}, self._options.seed).values():
                sizes = {n: size for n, size in need.scope.sizes if n not in BUDGETS}
                sizes |= dict(need.scope.parameters) | given
                result = check(end.work_left, sizes, need.integers, probe)
        if isinstance(verdict := result.verdict, Possible):
            if self._is_brief:
                return structs.replace(result, verdict=unexercised(verdict))
            counted = exercised(
                self._model,
                verdict,
                self._handler_sizes,
                with_sizes,
                given,
                code,
                needs_probe=isinstance(claim, Eventuality),
            )
            if isinstance(counted, Possible) and self._raising is not None:
                counted = self._raising.checked(claim, counted)
            result = structs.replace(result, verdict=counted)
            if not (isinstance(counted, Unknown) and counted.out_of_time):
                return result
        match result.verdict:
            case Unknown(out_of_time=True) as late:
                if self._options.is_quick:
                    late = stopped(late, name_of(result), self._options)
                elif work < _POSSIBLE_SHARE * self._options.search_seconds:
                    late = cut_short(late, name_of(result), AFTER_FIRST_LOOK)
                elif min(work, seconds) < _HURRIED:
                    late = with_usual_limits(late, name_of(result))
                return structs.replace(result, verdict=late)
            case Unknown(reason=reason, options=("--size", larger), out_of_time=False, cause=cause):
                with suppress(UsageError):  # they are beyond what the option allows
                    sizes = instance_sizes(larger, self._model, liveness=True)
                    trial = check(min(_TRIAL, end.work_left), sizes).verdict
                    if not isinstance(trial, Unknown) or trial.out_of_time:
                        return result
                futile = Unknown(
                    f"{reason}; `--size {larger}` does not decide it either", cause=cause
                )
                return structs.replace(result, verdict=futile)
        return result

    def _liveness_proof(
        self, claim: Eventuality, safe: bool, blamed: Sequence[str]
    ) -> LivenessProof:
        quorums = self._unproved_quorums()
        if quorums or not safe:
            first, *others = names = tuple(dict.fromkeys(quorums or blamed or ["safety"]))
            more = f" and {len(others)} more are" if others else " is"
            return LivenessProof(reason=f"`{first}`{more} not proved", waits_for=names)

        tools = self._tools(claim, f"checking the proof of {claim.name}")
        if (other := self._induction.abstraction) is None:
            return prove(self._model, claim, self._induction.axioms, tools)
        found = prove(self._model, claim, other.axioms, tools, other.model)
        if found.obligations:
            return found
        return prove(
            self._model, claim, self._induction.axioms, tools, unproved=self._induction.helpers
        )

    def _usual_proof(self, claim: Eventuality, safe: bool) -> UsualProof | None:
        """Return the attempt at a claim without a written proof, unless the report fails anyway.

        If only some claims are verified, it does without the others, and proves by itself that no
        step raises.
        """
        if claim.proof or not self._model.calls or self._failures or self._unproved_quorums():
            return None
        model = self._model
        if not safe:
            names = {assertion.name for assertion in assertions_of(model)}
            model = structs.replace(without_outlines(model, names), properties=())
        return UsualProof(model, claim, self._induction.axioms, self._options.search_seconds)

    def _found_proof(
        self, usual: UsualProof, claim: Eventuality, safe: bool
    ) -> LivenessProof | None:
        has_helpers = safe and self._induction.abstraction is None
        tools = self._tools(claim, f"looking for a proof of {claim.name}")
        proof = None
        with heuristic("the search for a proof of liveness"), self._share(claim):
            proof = usual.proof(tools, () if has_helpers else self._induction.helpers, is_safe=safe)
        if proof is None or not self._options.is_rechecked:
            return proof
        self._progress(0, 1, f"trying the proof checker on the proof of {claim.name}")
        if checker_decides(usual.model, claim.name, proof, self._options):
            return proof
        self._observer.announce(
            f"note: the proof checker has not confirmed the proof that was found for {claim.name}. "
            "Only model checking decides that claim."
        )
        return None

    def _unproved_quorums(self) -> list[str]:
        # The solver takes it that there is a quorum of each kind, and does not say where it did.
        facts = (f for f in self._induction.facts if f.kind != "fact")
        return [f.name for f in facts if not isinstance(f.verdict, FactProved)]

    def _tools(self, claim: Eventuality, phase: str) -> Tools:
        """Begin a phase, and return how its obligations are solved."""
        hints = self._options.hints.within(f"eventually {claim.name}")

        def solved(work: Obligations, effort: Effort) -> list[Answer]:
            answers = self._induction.solve(work, effort, seconds=time_left(), hints=hints)
            self._progress(0, 1, phase)
            return answers

        self._progress(0, 1, phase)
        limit = partial(allowance, self._options.search_seconds)
        return Tools(solved, limit, self._options.cache, self._options.seed, hints)
