"""The verdict on each claim of one model.

`induction` decides the obligations. A property is proved if its obligations are, and those of every
property that they depend on, as the unsat cores say. The properties that remain when all others and
their dependents are removed are inductive by themselves. Another one is refuted if a scenario
leads to a violation of it; nothing else here searches for one. Then come the vacuity checks, and
`liveness_claims`.

The checks have limits on their work (see `deadline`), so their results do not depend on the
machine's load. Shares of the time limit only end a part that would leave none for the later ones.
"""

import time
from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import replace
from functools import cached_property

from msgspec import structs

from accordant.cache import key_of
from accordant.deadline import OutOfTime, budget, limited, time_left
from accordant.model.claims import assertions_of, has_claims, names_of, selects_all
from accordant.model.system import Model, Property
from accordant.modelcheck.executions import ReplayError, confirmed
from accordant.pipeline.proof.liveness import FIRST_CHECK as FIRST_CHECK
from accordant.pipeline.proof.liveness import LeftOut, Liveness, with_objects
from accordant.pipeline.proof.obligations import (
    Induction,
    Obstacle,
    TimeLimit,
    Until,
    undecided,
    unproved_in,
)
from accordant.prove import (
    ClaimChecks,
    remember,
    remembered,
    stopped,
    vacuity_of_part,
    vacuity_of_whole,
)
from accordant.prove import VerifyOptions as VerifyOptions
from accordant.prove.hypotheses import assumptions
from accordant.prove.obligations import NOBODY, DerivedLemmas, Findings, Observer
from accordant.prove.quorums import contradictory
from accordant.prove.solving import Answer, closure
from accordant.stopwatch import timed
from accordant.verdict import (
    NOT_CHECKED,
    Cause,
    EventualityResult,
    FactProved,
    FactResult,
    Finding,
    Key,
    NotReached,
    ObligationResult,
    PossibilityResult,
    Possible,
    PropertyResult,
    Proved,
    Reachable,
    Report,
    Result,
    ScenarioResult,
    report_so_far,
)
lazy from accordant.modelcheck.scenarios import decide, shown, steps_of

_VACUITY = "checking for vacuity"

_SCENARIO_SHARE = 1 / 3
"""Of the time that is left, so much may go into one scenario while a claim is not proved."""


def decide_claims(
    model: Model,
    options: VerifyOptions | None = None,
    observer: Observer = NOBODY,
    findings: Findings | None = None,
) -> Report:
    """Return the verdict on everything that `model` claims.

    Raises `ReplayError` if a solver's refutation does not hold in the evaluator, which is an
    error of this program.
    """

    def others(of: Model, chosen: VerifyOptions, observer: Observer) -> Report:
        report = try_claims(of, chosen, observer, findings, None)
        assert isinstance(report, Report)
        return report

    return with_objects(model, options or VerifyOptions(), observer, others)


def try_claims(
    model: Model,
    options: VerifyOptions,
    observer: Observer,
    findings: Findings | None,
    until: Until | None,
    *,
    lemmas: DerivedLemmas | None = None,
    abstract: Model | None = None,
) -> Report | Obstacle:
    """Decide all claims but those of `objects`, unless the obligations meet an obstacle first.

    `abstract` is what `frontend.abstracted` makes of the model.
    """
    options = replace(options, timeout=min(options.timeout, time_left()))
    limit = TimeLimit(observer)
    answered: dict[Key, ObligationResult] = {}

    def work() -> Report | Obstacle:
        induction = Induction(
            model, options, limit.observer, findings, lemmas=lemmas, until=until, answered=answered
        )
        return _Verification(induction).report(abstract)

    try:
        return limited(options.timeout, work)
    except OutOfTime:
        report = limit.interrupted(model, options.only)
        return structs.replace(report, obligations=tuple(answered.values()))


def reported_facts(facts: Sequence[FactResult], only: Sequence[str]) -> tuple[FactResult, ...]:
    """Return the facts for a report. All proofs depend on what is claimed of each quorum."""
    return tuple(
        fact
        for fact in facts
        if not only
        or (fact.name in only if fact.kind == "fact" else not isinstance(fact.verdict, FactProved))
    )


class _Verification:
    def __init__(self, induction: Induction) -> None:
        self.induction = induction
        self.model = induction.model
        self.options = induction.options
        self.known = induction.findings
        self.observer = induction.observer
        self.progress = induction.progress

    @property
    def left(self) -> float:
        """The seconds that are left."""
        return self.induction.left

    @cached_property
    def scenarios(self) -> tuple[ScenarioResult, ...]:
        """The verdicts on the scenarios, and on those that lead to what breaks a property."""
        if not self.model.scenarios:
            return ()
        found, only = [], self.options.only
        unproved = self.options.search and unproved_in(self.induction.answered.values())
        # Once all is proved, an undecided one gets more work than the first look had.
        known = {
            r.scenario.name: r for r in self.known.scenarios if unproved or r.status != "unknown"
        }
        for scenario in self.model.scenarios:
            if scenario.name in known:
                found.append(known[scenario.name])
            elif not only or scenario.name in only or scenario.expectation in only:
                self.progress(0, 1, f"checking scenario {scenario.name}")
                work, share = self.options.search_seconds, 1.0
                if unproved:  # searches and inference come later, and need time too
                    work, share = min(work, FIRST_CHECK), _SCENARIO_SHARE
                elif scenario is not self.model.scenarios[-1]:
                    share = 0.5
                with budget(self.left * share):
                    result = decide(self.model, scenario, work, hints=self.options.hints)
                self._confirm(result)
                is_shown = self.options.shows_scenarios or isinstance(scenario.expectation, str)
                found.append(structs.replace(result, is_shown=is_shown))
        return tuple(found)

    def _confirm(self, result: ScenarioResult) -> None:
        """Have the reference evaluator check an execution, unless it has checked this very one."""
        verdict, cache = result.verdict, self.options.cache
        is_violation = isinstance(result.scenario.expectation, str)
        if not isinstance(verdict, Reachable) or cache is None or is_violation:
            confirmed(self.model, verdict)
            return
        key = key_of(self._model_key, result.scenario, steps_of(verdict.trace))
        if cache.find(key, frozenset()) is None:
            confirmed(self.model, verdict)
            cache.store(key, ())

    @cached_property
    def _model_key(self) -> str:
        return key_of("confirmed execution", self.model.without_instances)

    def _shown(self) -> frozenset[str]:
        """Return the actions that scenarios have shown to be possible."""
        if not self.scenarios:
            return frozenset()
        return shown(self.model, self.scenarios)

    def report(self, abstract: Model | None = None) -> Report | Obstacle:
        """Decide everything."""
        induction = self.induction
        facts = reported_facts(induction.facts, self.options.only)
        for fact in facts:
            self.observer.verdict(fact)
        answers, results, depends, covered = induction.decided(abstract)
        if induction.obstacle is not None:
            return induction.obstacle
        if induction.has_ended:
            return self._ended_round(facts)
        properties = self._properties(depends, results, covered)
        with timed("vacuity"):
            findings = self._findings(results, covered)
        possibilities: tuple[PossibilityResult, ...] = ()
        eventualities: tuple[EventualityResult, ...] = ()
        scenarios: tuple[ScenarioResult, ...] = ()
        left_out = None
        has_liveness = bool(self.model.possibilities or self.model.eventualities)
        if covered is not None and not self.options.resumes_liveness and has_liveness:
            left_out = LeftOut(induction, covered, self._with_dependencies)
        if self.options.instances and (self.options.search or not unproved_in(results)):
            liveness = Liveness(induction, properties, left_out)
            with timed("liveness and scenarios"):
                possibilities = tuple(liveness.possibilities())
                eventualities = tuple(liveness.eventualities(results, is_whole=covered is None))
                scenarios = self.scenarios
        scenarios = tuple(
            structs.replace(one, verdict=stopped(one.verdict, one.scenario.name, self.options))
            for one in scenarios
        )
        findings = _without_seen(findings, (*possibilities, *eventualities))
        if left_out is not None and self._needs_assertions(
            left_out, (*possibilities, *eventualities)
        ):
            for refuted in left_out.refuted:
                self.observer.verdict(refuted)
            properties += left_out.refuted
            findings += left_out.notes
        for result in scenarios:
            self.observer.verdict(result)
        proved_ones = {result.property.name for result in properties if result.status == "proved"}
        for result in scenarios:
            expectation = result.scenario.expectation
            if isinstance(result.verdict, Reachable) and expectation in proved_ones:
                raise ReplayError(f"{result.scenario.name} violates {expectation}, which is proved")
        untouched = (
            ObligationResult(obligation, Proved("untouched"), 0.0)
            for obligation in (induction.abstraction or induction).work.untouched
            if covered is None or obligation.name in covered
        )
        return Report(
            model=self.model,
            axioms=(*self.model.axioms, *induction.axioms),
            facts=facts,
            obligations=(*results, *untouched),
            properties=properties,
            findings=findings,
            selected=self.options.only,
            seconds=time.monotonic() - induction.start,
            possibilities=possibilities,
            eventualities=eventualities,
            scenarios=scenarios,
            given=() if covered is None else self._given(answers, covered),
            abstracted=induction.abstraction is not None,
        )

    def _ended_round(self, facts: tuple[FactResult, ...]) -> Report:
        """Return the report of a quick run that a failing step has ended."""
        model, only, steps = self.model, self.options.only, self.induction.failing_steps
        failing = {result.obligation.name for result in steps}
        known: list[Result] = [*facts, *self.known.scenarios]
        blocked = {name: (cause,) for (_, name, _), cause in self.induction.lemmas.causes.items()}
        for claim in self._claims():
            if claim.name in failing or claim.name in blocked:
                execution = (
                    self.induction.search.not_reached(claim.name) if self.options.search else None
                )
                fails, causes = claim.name in failing, blocked.get(claim.name, ())
                known.append(
                    PropertyResult(claim, "unknown", execution, fails=fails, depends_on=causes)
                )
        rest = undecided(model, known, () if selects_all(model, only) else only, NOT_CHECKED)
        known += (
            PropertyResult(one.property, "unknown", None, cause=Cause.NOT_CHECKED)
            if isinstance(one, PropertyResult)
            else one
            for one in [*rest]
        )
        for result in known[len(facts) :]:
            self.observer.verdict(result)
        return structs.replace(
            report_so_far(model, known),
            axioms=(*model.axioms, *self.induction.axioms),
            obligations=steps,
            selected=only,
            seconds=time.monotonic() - self.induction.start,
        )

    def _with_dependencies(self, names: Set[str]) -> Report:
        """Return the report on some further claims, without any search."""
        options = replace(self.options, only=tuple(sorted(names)), search=False, vacuity=False)
        options = replace(options, searches_if_unproved=False, instances=False, objects=False)
        return decide_claims(self.model, options, self.observer.without_verdicts())

    def _needs_assertions(
        self, left_out: LeftOut, results: Sequence[PossibilityResult | EventualityResult]
    ) -> bool:
        """Whether to report on the assertions that a selection of liveness claims leaves out.

        A claim that holds relies on them. For an undecided one, a failing assertion saves the user
        from raising limits in vain.
        """
        is_open = any(result.status == "unknown" for result in results)
        return left_out.was_needed or (is_open and self.left > 0)

    def _findings(
        self, results: Sequence[ObligationResult], covered: Set[str] | None
    ) -> tuple[Finding, ...]:
        """Return the findings on vacuity."""
        proved = all(isinstance(result.verdict, Proved) for result in results)
        if contradictory(self.model):
            return (_no_numbers(self.model),)
        is_hurried = self.options.is_quick
        unwanted = not proved and (covered is not None or not self.options.search or is_hurried)
        if unwanted or not self.options.vacuity:
            return ()
        self.progress(1, 1, _VACUITY)
        findings = remembered(self.model, self.options.cache) if proved else None
        if covered is not None:  # only models without errors are remembered
            return self._vacuity(proved, covered) if findings is None else ()
        if findings is None:
            findings = self._vacuity(proved, None)
        if has_claims(self.model):
            return findings
        message = f"{self.model.name} has no claims to check"
        message += ", except on demand" * bool(self.model.on_demand)
        return (*findings, Finding("note", "nothing_claimed", self.model.name, message, None))

    def _vacuity(self, proved: bool, covered: Set[str] | None) -> tuple[Finding, ...]:
        """Return the findings on the whole model, or on the properties that are `covered`.

        What is dead or redundant in the abstraction is so here. The converse fails, so the model is
        checked too, for an initial state and dead actions. Only Z3 is asked: model-based
        instantiation tries all values of a payload's columns, and does not count that work. An
        action that only the abstraction is seen to take is a note.
        """
        real = self.induction
        of = real.abstraction or real
        cache = self.options.cache
        is_hurried = self.options.is_quick  # only errors are then looked for
        notes = self.options.search and not is_hurried
        shown = self._shown() if covered is None else frozenset[str]()
        self.progress(1, 1, _VACUITY)  # again, after the scenarios
        own: tuple[Finding, ...] = ()
        if of is not real:
            usable = {*names_of(self.model)} if covered is None else covered
            looked = "random executions with the real payloads"
            if covered is not None or is_hurried:
                looked = ""
            own = vacuity_of_part(
                real.work, real.search, usable, self.left, shown, "z3 only", looked
            )
            shown |= real.search.novelty.taken  # each execution here is one of the abstraction
        if covered is None:
            searched = of is not real
            found = vacuity_of_whole(
                of.work,
                of.search,
                of.finder,
                cache,
                proved,
                self.left,
                shown,
                notes,
                searched,
                is_hurried,
            )
        else:
            found = vacuity_of_part(of.work, of.search, covered, self.left, shown)
        if of is real:
            return found
        dead = {one.name for one in found if one.kind == "dead_action"}
        own = tuple(one for one in own if one.kind != "unseen_action" or one.name not in dead)
        names, kinds = {one.name for one in own}, ("dead_action", "unseen_action", "redundant")
        found = (*own, *(one for one in found if one.kind in kinds and one.name not in names))
        if covered is None and notes and self.left > 0:
            remember(self.model, cache, found)
        return found

    def _given(self, answers: Sequence[Answer], covered: Set[str]) -> tuple[str, ...]:
        """Return the properties that proofs depend on and that were not looked at."""
        used = frozenset[str]().union(*(answer.depends_on for answer in answers)) - covered
        return tuple(p.name for p in self._claims() if p.name in used)

    def _claims(self) -> Iterator[Property]:
        """Yield the properties and assertions of the model, in the order of the report."""
        yield from (p for p in self.model.properties if p.kind == "safety")
        yield from (p for p in self.model.properties if p.kind != "safety")
        yield from assertions_of(self.model)

    # --- properties --------------------------------------------------------------------------

    def _properties(
        self,
        depends: Mapping[str, Set[str]],
        results: Sequence[ObligationResult],
        covered: Set[str] | None,
    ) -> tuple[PropertyResult, ...]:
        failing = unproved_in(results)
        # The solver takes it that there is a quorum of each kind, and does not say where it did.
        met = all(
            isinstance(f.verdict, FactProved) for f in self.induction.facts if f.kind == "available"
        )
        order = [*(f.name for f in self.model.facts), *(claim.name for claim in self._claims())]
        found: list[PropertyResult] = []
        claims = [p for p in self._claims() if covered is None or p.name in covered]
        reached = {claim.name: closure({claim.name}, depends) for claim in claims}
        # A derived lemma that fails stands for the claims that need it.
        hopes = failing & self.induction.lemmas.names
        suspects = failing.union(name for name, used in depends.items() if hopes & used) - hopes
        asked = [
            claim.name
            for claim in claims
            if self.options.search
            and not failing.isdisjoint(reached[claim.name])
            and (claim.kind != "invariant" or claim.name in suspects)
        ]
        stated = (claim.name for claim in claims if claim.kind != "assertion")
        proved = frozenset(name for name in stated if failing.isdisjoint(reached[name]))
        checks = ClaimChecks(self.induction.work, proved, self.options.cache)
        for property_ in claims:
            name = property_.name
            used = reached[name]
            result = PropertyResult(property_, "unknown", None)
            if failing.isdisjoint(used):
                if met:
                    places = assumptions(self.model, used)
                    result = self._checked(
                        PropertyResult(property_, "proved", None, places), checks
                    )
            else:
                execution: Reachable | NotReached | None = None
                if name in asked:
                    execution = self._led_to.get(name) or self.induction.search.not_reached(name)
                    confirmed(self.model, execution)
                result = PropertyResult(
                    property_,
                    "refuted" if isinstance(execution, Reachable) else "unknown",
                    execution,
                    fails=name in failing,
                )
            used_first = depends.get(name, frozenset()) - {name}
            result = structs.replace(result, depends_on=tuple(n for n in order if n in used_first))
            found.append(result)
            self.observer.verdict(result)
        return tuple(found)

    def _checked(self, result: PropertyResult, checks: ClaimChecks) -> PropertyResult:
        """Return a proof with what makes its claim say nothing. A lemma is free to say nothing."""
        claim = result.property
        is_marks = any(claim.name == one.name for one in self.model.linearizabilities)
        if claim.kind != "safety" or is_marks or not self.options.vacuity:
            return result
        with timed("vacuity"):
            found = checks.of(claim)
        return structs.replace(result, is_vacuous=found.is_tautology, unmet=found.unmet)

    @cached_property
    def _led_to(self) -> dict[str, Reachable]:
        """The executions of scenarios, by the claim that they violate."""
        return {
            result.scenario.expectation: result.verdict
            for result in reversed(self.scenarios)
            if isinstance(result.scenario.expectation, str)
            and isinstance(result.verdict, Reachable)
        }


def _without_seen(
    findings: Sequence[Finding], results: Sequence[PossibilityResult | EventualityResult]
) -> tuple[Finding, ...]:
    """Return the findings without those on unseen actions that a model check has run after all."""
    verdicts = (result.verdict for result in results)
    ran = {name for verdict in verdicts if isinstance(verdict, Possible) for name in verdict.ran}
    return tuple(one for one in findings if one.kind != "unseen_action" or one.name not in ran)


def _no_numbers(model: Model) -> Finding:
    """Return the finding that nothing was proved, since there are no numbers to prove it for."""
    names = ", ".join(assumption.parameter for assumption in model.assumptions)
    message = f"the assumptions about {names} are unsatisfiable, so every claim holds vacuously"
    return Finding("error", "inconsistent", model.name, message, model.assumptions[0].span)
