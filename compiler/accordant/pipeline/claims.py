"""The verdict on each claim of one model.

The order is: quorum facts; the obligations, from the cache or by the solver; for each open one a
small counterexample to induction, and only where there is none more effort by the solver; a search
from the initial state for a real violation; and last the vacuity checks.

Facts that are not proved are not used. A property is proved if its obligations are, and those of
every property that they depend on, as the unsat cores say. The properties that remain when all
others and their dependents are removed are inductive by themselves. A core need not be minimal, so
a proof that depends on an unproved claim is first tried again without it.

The searches have limits on their work (see `deadline`), so their results do not depend on the
machine's load. Shares of the time limit only end a stage that would leave none for the later ones.

A spec with payloads is first proved with opaque ones; see `lower.payloads`. If that fails, the
obligations that it leaves open are decided on the spec's own model.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import replace
from functools import cached_property, partial
from typing import TYPE_CHECKING, TypeVar

from msgspec import structs

from accordant.deadline import Deadline, allowance, budget, meter, time_left
from accordant.errors import UsageError
from accordant.finite.integers import has_integers
from accordant.model.claims import assertions_of, has_claims, selects_all
from accordant.model.claims import names_of as names_of
from accordant.model.system import Eventuality, Model, Property
from accordant.model.term import subterms
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.replay import ReplayError
from accordant.pipeline.linearizable import with_objects
from accordant.pipeline.stopped_checks import (
    AFTER_FIRST_LOOK,
    BY_QUICK,
    cut_short,
    with_usual_limits,
)
from accordant.pipeline.time_limit import name_of, report_in_time
from accordant.prove.advice import advised, lacks_hints
from accordant.prove.assumed import assumptions, work_of
from accordant.prove.corollaries import Corollaries
from accordant.prove.facts import contradictory, prove_facts, usable
from accordant.prove.obligations import Obligations, Goal, uses_sums
from accordant.prove.options import Progress as Progress
from accordant.prove.options import VerifyOptions as VerifyOptions
from accordant.prove.solve import NOT_ASKED, Answer, Failed, closure, dependencies, solve
from accordant.prove.vacuity import remember, remembered, vacuity_of_part, vacuity_of_whole
from accordant.verdict import (
    EventualityResult,
    FactProved,
    FactResult,
    Finding,
    LivenessProof,
    NotReached,
    Obligation,
    ObligationResult,
    PossibilityResult,
    Possible,
    PropertyResult,
    Proved,
    Reachable,
    Refuted,
    Report,
    Result,
    ScenarioResult,
    Unknown,
    Verdict,
)

if TYPE_CHECKING:
    from accordant.modelcheck.search import Search
    from accordant.prove.counterexample import CounterexampleFinder
    from accordant.prove.prover import Effort

_Found = dict[int, Verdict]
_Checked = TypeVar("_Checked", PossibilityResult, EventualityResult)

_PROVING = "proving the obligations"
_VACUITY = "checking for vacuity"

_TRIAL = 10.0
"""The work of trying larger sizes before they are advised."""

_HURRIED = 60.0
"""If liveness runs out of less work or time than this, the default limits are advised first."""

_POSSIBLE_SHARE = 2.0
"""Visiting all states takes more work than a search: so many times as much is allowed."""

_AFTER_REFUTATION = 1.5
"""Once one claim is refuted, the others that fail share so much work: there is
a bug to fix, after which they may be proved. Mere dependents of a failed claim get none."""

_AFTER_VIOLATION = 1.0
"""If a bug is known before the proof, so much work goes into each of these: the attempts that fail,
counterexamples to induction, and proofs that do without what has failed."""

_LIVENESS_IF_UNSAFE = 2.0
"""The work for all liveness claims once a property is refuted, unless the options ask for one."""

_SCENARIO_SHARE = 1 / 3
"""Of the time that is left, so much may go into one scenario while a claim is not proved, and
into all liveness checks before inference."""

FIRST_CHECK = 10.0
"""The most work for a scenario or a liveness claim before inference."""

_QUICK_CHECK = 0.5
"""The work for a liveness claim in a quick run that has a failing step to show."""

_FIRST_LOOK = 2.0
"""The work for a counterexample to what the first attempt leaves open, before the solver gets more.
Where one is not found the others wait until after that, since there may be proofs."""

_LONGER, _AFTER_FAILURE = 6, 30.0
"""The smallest of many hard obligations gets so many times the work for a counterexample. Once one
has any, the proof has failed, and the others share so much work."""

_ABSTRACT_SHARE = 0.5
"""Of the time that is left, so much may go into the proof with opaque payloads."""

_REPROOF_SHARE = 0.2
"""Of the time that is left, so much may go into proofs that do without what is not proved: where
nearly all depends on it there is little to win, and the search for executions needs time."""


def verify(
    model: Model,
    options: VerifyOptions | None = None,
    progress: Progress = lambda done, total, text: None,
    on_verdict: Callable[[Result], None] = lambda result: None,
    abstract: Model | None = None,
) -> Report:
    """Return the verdict on everything that `model` claims.

    `on_verdict` is called with each verdict as soon as it is known, in the order of the report.
    `abstract` is what `frontend.abstracted` makes of the model; it is not used for `objects`.
    Raises `ReplayError` if a solver's refutation does not hold in the evaluator, which is an
    error of this program.
    """
    chosen = options or VerifyOptions()
    if model.linearizabilities and chosen.objects:
        return with_objects(model, chosen, progress, on_verdict, verify)
    chosen = replace(chosen, timeout=min(chosen.timeout, time_left()))
    answered: dict[tuple[str, str, str | None], ObligationResult] = {}

    def work(progress: Progress, on_verdict: Callable[[Result], None]) -> Report:
        return _Verification(model, chosen, progress, on_verdict, answered).report(abstract)

    report = report_in_time(model, chosen.timeout, chosen.only, progress, on_verdict, work)
    return structs.replace(report, obligations=report.obligations or tuple(answered.values()))


class _Verification:
    after_failure = _AFTER_FAILURE

    def __init__(
        self,
        model: Model,
        options: VerifyOptions,
        progress: Progress,
        on_verdict: Callable[[Result], None],
        answered: dict[tuple[str, str, str | None], ObligationResult],
    ) -> None:
        """`answered` follows the verdicts on obligations, in case a phase overruns the limit."""
        self.model = model
        self.answered = answered
        self.options = options
        self.progress = progress
        self.on_verdict = on_verdict
        self.start = time.monotonic()
        progress(0, 1, "proving facts about quorums")
        self.facts = prove_facts(model, options.cache)
        self.axioms = usable(model, self.facts)
        progress(0, 1, "generating proof obligations")
        self.work = work_of(model, self.axioms, counted=True)
        self.corollaries = Corollaries(self.work, self._solve)
        # The search that has found the known executions has looked at the other claims too.
        self.after_refutation = 0.0 if options.executions else _AFTER_REFUTATION
        self.patience = Deadline(options.timeout)
        """The limit for obligations that the first attempt leaves open."""
        self.first_look = min(_FIRST_LOOK, options.counterexample_seconds)
        self.looked_at: Obligation | None = None  # if an early look has found no counterexample
        self.abstraction: _Abstraction | None = None  # if it proves everything
        self.proofs: dict[tuple[str, str, str | None], Answer] = {}  # or else, what it does prove

    # A proof that comes from the cache needs neither of these, and is spared loading them.

    @cached_property
    def finder(self) -> CounterexampleFinder:
        """What looks for small counterexamples to obligations."""
        from accordant.prove.counterexample import Context, CounterexampleFinder

        return CounterexampleFinder(Context(self.model, self.model.properties, self.axioms))

    @cached_property
    def likely_finder(self) -> CounterexampleFinder:
        """What looks for counterexamples that satisfy the `likely` invariants too."""
        from accordant.prove.counterexample import Context, CounterexampleFinder

        given = (*self.model.properties, *self.options.likely)
        model = structs.replace(self.model, properties=given)
        return CounterexampleFinder(Context(model, given, self.axioms))

    @cached_property
    def search(self) -> Search:
        """What looks for executions."""
        from accordant.modelcheck.needs import counterexample_sizes
        from accordant.modelcheck.search import Search, SearchOptions

        hints = counterexample_sizes(self.model, self.answered.values())
        return Search(self.model, SearchOptions(seed=self.options.seed), hints, self.options.begun)

    @cached_property
    def scenarios(self) -> tuple[ScenarioResult, ...]:
        """The verdicts on the scenarios, and on those that lead to what breaks a property."""
        from accordant.modelcheck.scenarios.search import decide

        found, only = [], self.options.only
        unproved = self.options.search and _unproved(self.answered.values())
        known = {result.scenario.name: result for result in self.options.scenarios}
        if not (self.options.has_violation or (unproved and self.options.before_inference)):
            known.clear()  # they get more work than the first look had
        for scenario in self.model.scenarios:
            if scenario.name in known:
                found.append(known[scenario.name])
            elif not only or scenario.name in only or scenario.expectation in only:
                self.progress(0, 1, f"checking scenario {scenario.name}")
                work, share = self.options.search_seconds, 1.0
                if unproved:  # searches and inference come later, and need time too
                    share = _SCENARIO_SHARE
                    work = min(work, FIRST_CHECK) if self.options.before_inference else work
                elif scenario is not self.model.scenarios[-1]:
                    share = 0.5
                with budget(self.left * share):
                    found.append(decide(self.model, scenario, work))
                confirmed(self.model, found[-1].verdict)
        return tuple(found)

    def _shown(self) -> frozenset[str]:
        """Return the actions that scenarios have shown to be possible."""
        from accordant.modelcheck.scenarios.search import shown

        return shown(self.model, self.scenarios)

    @property
    def left(self) -> float:
        """The seconds that are left."""
        return max(0.0, self.options.timeout - (time.monotonic() - self.start))

    def _limit(self, outer: Deadline, work: float, share: float) -> Deadline:
        """Return a limit for the prover. The work of other processes can only be timed."""
        alone = self.options.jobs == 1 and self.options.pool is None
        return outer.after_work(work).within(min(share * self.left, self.left if alone else work))

    def report(self, abstract: Model | None = None) -> Report:
        """Decide everything."""
        facts = tuple(fact for fact in self.facts if self._is_reported(fact))
        for fact in facts:
            self.on_verdict(fact)
        self._tell_violations()
        if abstract is None or self.options.has_violation:
            answers, results = self._answers()
        else:
            answers, results = self._answers_with(abstract)
        results = [
            structs.replace(result, uses=answer.depends_on, corollary=answer.corollary)
            for answer, result in zip(answers, results, strict=True)
        ]
        depends = dependencies(answers)
        covered = self._covered(depends)
        named = [covered is None or self._selected(r, covered) for r in results]
        answers = [answer for answer, kept in zip(answers, named, strict=True) if kept]
        results = [result for result, kept in zip(results, named, strict=True) if kept]
        self.answered.clear()
        self.answered.update(zip((_key(answer.goal) for answer in answers), results, strict=True))
        properties = self._properties(depends, results, covered)
        findings = self._findings(results, covered)
        proved = all(isinstance(result.verdict, Proved) for result in results)
        instances = self.options.instances and (self.options.search or proved)
        most = self._liveness_limits(properties)
        refuted = [result.property.name for result in properties if result.status == "refuted"]
        safe, missing = proved and covered is None, refuted or sorted(_unproved(results))
        possibilities = tuple(self._possibilities(most)) if instances else ()
        unproved = any(result.status != "proved" for result in properties)
        postponed = unproved and not (self.options.only or self.options.sizes)
        eventualities = tuple(
            self._eventualities(most, safe, missing, postponed) if instances else ()
        )
        scenarios = self.scenarios if instances else ()
        if self.options.quick:
            scenarios = tuple(
                structs.replace(one, verdict=cut_short(one.verdict, one.scenario.name, BY_QUICK))
                for one in scenarios
            )
        for result in scenarios:
            self.on_verdict(result)
        proved_ones = {result.property.name for result in properties if result.status == "proved"}
        for result in scenarios:
            expectation = result.scenario.expectation
            if isinstance(result.verdict, Reachable) and expectation in proved_ones:
                raise ReplayError(f"{result.scenario.name} violates {expectation}, which is proved")
        untouched = (
            ObligationResult(obligation, Proved("untouched"), 0.0)
            for obligation in (self.abstraction or self).work.untouched
            if covered is None or obligation.name in covered
        )
        return Report(
            model=self.model,
            axioms=(*self.model.axioms, *self.axioms),
            facts=facts,
            obligations=(*results, *untouched),
            properties=properties,
            findings=findings,
            selected=self.options.only,
            seconds=time.monotonic() - self.start,
            possibilities=possibilities,
            eventualities=eventualities,
            scenarios=scenarios,
            given=() if covered is None else self._given(answers, covered),
            abstracted=self.abstraction is not None,
        )

    def _tell_violations(self) -> None:
        """Report the known executions ahead of their turn."""
        claims = {claim.name: claim for claim in self._claims()}
        for execution in self.options.executions:
            self.options.on_early(PropertyResult(claims[execution.name], "refuted", execution))

    def _findings(
        self, results: Sequence[ObligationResult], covered: Set[str] | None
    ) -> tuple[Finding, ...]:
        """Return the findings on vacuity."""
        proved = all(isinstance(result.verdict, Proved) for result in results)
        if contradictory(self.model):
            return (_no_numbers(self.model),)
        unwanted = not proved and (covered is not None or not self.options.search)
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
        cache, notes, of = self.options.cache, self.options.search, self.abstraction or self
        shown = self._shown() if covered is None else frozenset[str]()
        self.progress(1, 1, _VACUITY)  # again, after the scenarios
        own: tuple[Finding, ...] = ()
        if of is not self:
            usable = {*names_of(self.model)} if covered is None else covered
            looked = "random executions with the real payloads" if covered is None else ""
            own = vacuity_of_part(
                self.work, self.search, usable, self.left, shown, "z3 only", looked
            )
            shown |= self.search.walks.taken  # each execution here is one of the abstraction
        if covered is None:
            searched = of is not self
            found = vacuity_of_whole(
                of.work, of.search, of.finder, cache, proved, self.left, shown, notes, searched
            )
        else:
            found = vacuity_of_part(of.work, of.search, covered, self.left, shown)
        if of is self:
            return found
        dead = {one.name for one in found if one.kind == "dead_action"}
        own = tuple(one for one in own if one.kind != "unseen_action" or one.name not in dead)
        names, kinds = {one.name for one in own}, ("dead_action", "unseen_action", "redundant")
        found = (*own, *(one for one in found if one.kind in kinds and one.name not in names))
        if covered is None and notes and self.left > 0:
            remember(self.model, cache, found)
        return found

    def _is_reported(self, fact: FactResult) -> bool:
        """Whether a fact is in the report. All proofs depend on what is claimed of each quorum."""
        if not self.options.only:
            return True
        if fact.kind == "fact":
            return fact.name in self.options.only
        return not isinstance(fact.verdict, FactProved)

    # --- what is selected ---------------------------------------------------------------------

    def _answers_with(self, abstract: Model) -> tuple[list[Answer], list[ObligationResult]]:
        """Return the answers for the abstraction if they are all proofs, and else the model's."""
        seconds = _ABSTRACT_SHARE * self.left
        options = replace(self.options, timeout=seconds, likely=(), on_failure=None, on_step=None)
        other = _Abstraction(abstract, options, self.progress, self.on_verdict, {})
        other.concrete = self
        answers, results = other._answers()
        if _unproved(results):
            self.proofs = other.reusable(answers)
            return self._answers()
        self.abstraction = other
        return answers, results

    def _answers(self) -> tuple[list[Answer], list[ObligationResult]]:
        """Prove what is selected, and all that the proofs of selected properties depend on."""
        answers: list[Answer] = []
        results: list[ObligationResult] = []
        while True:
            known = {_key(answer.goal) for answer in answers}
            names = self._covered(dependencies(answers))
            goals = tuple(
                goal
                for goal in self.work.goals
                if (names is None or self._selected(goal, names)) and _key(goal) not in known
            )
            if not goals:
                return answers, results
            for goal in goals:
                self._note(goal, Unknown("out of time"), 0.0)
            found = self._first_attempts(goals)
            results += self._results(found)
            answers += found
            self._show_without_lemmas(answers, results)
            self._without_unproved(answers, results)

    def _first_attempts(self, goals: Sequence[Goal]) -> list[Answer]:
        """Return the first answers. Histories call for corollaries, and for hints."""
        advise = None
        has_violation = self.options.has_violation
        if (advisor := self.options.advisor) and lacks_hints(self.model) and not has_violation:
            model = structs.replace(self.model, axioms=(*self.model.axioms, *self.axioms))
            advise = partial(advised, model=model, advisor=advisor, seconds=self.left / 2)
        solved = {t: replace(self.proofs[_key(t)], goal=t) for t in goals if _key(t) in self.proofs}
        solved |= self.corollaries.beforehand([t for t in goals if t not in solved], advise)
        work = replace(self.work, goals=tuple(goal for goal in goals if goal not in solved))
        if advise is not None:
            solved |= {one.goal: one for one in self._solve(work, "triage", noted=True)}
            hard = tuple(t for t in work.goals if not isinstance(solved[t].outcome, Proved))
            work = advise(replace(work, goals=hard))
            self.work = replace(self.work, model=work.model)  # greater efforts follow them too
        solved |= {one.goal: one for one in self._solve(work, noted=True)}
        if has_violation:
            self.patience = self._limit(self.patience, _AFTER_VIOLATION, 0.5)
        open_ = {_key(goal): goal for goal in goals if not isinstance(solved[goal].outcome, Proved)}
        if open_ and uses_sums(self.model) and not uses_sums(self.work.model):
            # Sizes were read as quorums, which loses their arithmetic.
            work = work_of(self.model, self.axioms)
            work = replace(work, goals=tuple(goal for goal in work.goals if _key(goal) in open_))
            for one in self._solve(work, "short"):
                if isinstance(one.outcome, Proved):
                    solved[open_[_key(one.goal)]] = one
        return [solved[goal] for goal in goals]

    def _selected(self, one: Goal | ObligationResult, names: Set[str]) -> bool:
        action = one.obligation.action
        return one.obligation.name in names or (
            action is not None and action.name in self.options.only
        )

    def _covered(self, depends: Mapping[str, Set[str]]) -> set[str] | None:
        """Return the names of what was selected and of all that it depends on; None: everything."""
        if selects_all(self.model, self.options.only):
            return None
        actions = {action.name for action in self.model.actions}
        return closure(set(self.options.only) - actions, depends)

    def _given(self, answers: Sequence[Answer], covered: Set[str]) -> tuple[str, ...]:
        """Return the properties that proofs depend on and that were not looked at."""
        used = frozenset[str]().union(*(answer.depends_on for answer in answers)) - covered
        return tuple(p.name for p in self._claims() if p.name in used)

    def _claims(self) -> Iterator[Property]:
        """Yield the properties and assertions of the model, in the order of the report."""
        yield from (p for p in self.model.properties if p.kind == "safety")
        yield from (p for p in self.model.properties if p.kind != "safety")
        yield from assertions_of(self.model)

    # --- obligations -------------------------------------------------------------------------

    @cached_property
    def without_lemmas(self) -> dict[tuple[str, str, str | None], Goal]:
        """The goals in which no assertion is given, by `_key`."""
        plain = work_of(self.model, self.axioms, lemmas=False, counted=True)
        return {_key(goal): goal for goal in plain.goals}

    def _note(self, goal: Goal, verdict: Verdict, seconds: float) -> None:
        self.answered[_key(goal)] = ObligationResult(goal.obligation, verdict, seconds)

    def _solve(
        self, work: Obligations, effort: Effort = "quick", *, noted: bool = False
    ) -> list[Answer]:
        done, limit = 0, Deadline(self.left) if effort == "quick" else self.patience

        def count(answer: Answer) -> None:
            nonlocal done
            done += 1
            if noted:
                self._note(answer.goal, _settled(answer), answer.seconds)
                self._look_early(answer)
            self.progress(done, len(work.goals), _PROVING)

        self.progress(0, len(work.goals), _PROVING)
        return solve(
            work,
            seed=self.options.seed,
            timeout=max(0.1, limit.seconds_left),
            jobs=self.options.jobs,
            pool=self.options.pool,
            cache=self.options.cache,
            on_result=count,
            effort=effort,
            most=max(0.1, limit.work_left),
            first_failure=self.options.has_violation,
            spare=_AFTER_VIOLATION,
        )

    def _look_early(self, answer: Answer) -> None:
        """Take the first look for a counterexample at once, if the caller waits for a failure."""
        is_open = not isinstance(answer.outcome, Proved) and self._of_the_spec(answer.obligation)
        is_due = self.options.on_failure is not None and is_open and self.looked_at is None
        if is_due and self._counterexample(answer, self.first_look) is None:
            self.looked_at = answer.obligation

    def _results(self, answers: list[Answer]) -> list[ObligationResult]:
        """Return the verdict on each obligation; `answers` is brought up to date in place.

        What the first attempt leaves open is mostly false. A small state shows that sooner than the
        solver gives up. So there is a look for one before each greater effort. In a large spec the
        first look is too short; the smallest goal then goes through both before the others do.
        """
        found: dict[int, Verdict] = {}
        self._derive(answers, found, "quick")
        work = self.options.counterexample_seconds
        self._refute(answers, found, self.first_look, None)
        self._derive(answers, found, "short")
        hard = sorted({*range(len(answers))} - {*found}, key=lambda i: (_size(answers[i]), i))
        for group, longer in [(hard[:1], _LONGER), (hard[1:], 1)] if hard[3:] else [(hard, 1)]:
            self._try(answers, found, "short only", group)
            self._derive(answers, found, "short")
            self._refute(answers, found, work * longer, group)
        self._try(answers, found, "long only", hard)
        for i, answer in enumerate(answers):
            if i not in found:
                found[i] = self._larger_counterexample(answer) or _settled(answer)
        return [ObligationResult(a.obligation, found[i], a.seconds) for i, a in enumerate(answers)]

    def _derive(self, answers: list[Answer], found: Mapping[int, Verdict], effort: Effort) -> None:
        """Prove corollaries in one state. Only with integers is that likely to be easier."""
        if has_integers(self.model) and not self.options.has_violation:
            refuted = {answers[i].obligation.name for i in found if isinstance(found[i], Refuted)}
            self.corollaries.derive(answers, refuted, effort)

    def _refute(
        self, answers: list[Answer], found: _Found, work: float, among: list[int] | None
    ) -> None:
        """Settle what is proved, and what has a small counterexample.

        `work`: for each `among` them; else for all, up to the first that has none by then.
        """
        for i, answer in enumerate(answers):
            if isinstance(answer.outcome, Proved):
                found[i] = answer.outcome
        for i, answer in enumerate(answers):
            if i in found or (among is not None and i not in among):
                continue
            if not self._of_the_spec(answer.obligation):
                continue
            if among is None and answer.obligation == self.looked_at:
                return
            refuted = self._counterexample(answer, work)
            if refuted is not None:
                self._show_step(found, ObligationResult(answer.obligation, refuted, answer.seconds))
                found[i] = refuted
                self.patience = self._limit(self.patience, self.after_failure, 0.5)
                self._note(answer.goal, refuted, answer.seconds)
            elif among is None:
                return

    def _show_step(self, found: _Found, result: ObligationResult) -> None:
        """Report the first counterexample to induction, ahead of the searches for executions."""
        is_first = not any(isinstance(verdict, Refuted) for verdict in found.values())
        if is_first and self.options.on_step is not None:
            self.options.on_step(self.model, result)

    def _try(self, answers: list[Answer], found: _Found, effort: Effort, among: list[int]) -> None:
        """Have the solver continue with what is not settled; update `answers` in place."""
        hard = sorted(
            i for i in among if not (i in found or isinstance(answers[i].outcome, Proved))
        )
        if hard and self.patience.remaining > 0:
            goals = tuple(answers[i].goal for i in hard)
            again = self._solve(replace(self.work, goals=goals), effort, noted=True)
            for i, answer in zip(hard, again, strict=True):
                answers[i] = answer

    def _show_without_lemmas(self, answers: list[Answer], results: list[ObligationResult]) -> None:
        """Prove again what depends on an unproved assertion; update both lists."""
        failed = {
            result.obligation.name
            for result in results
            if result.obligation.kind == "assertion" and not isinstance(result.verdict, Proved)
        }
        again = [i for i, answer in enumerate(answers) if failed.intersection(answer.goal.given)]
        if not again or self.patience.remaining <= 0:  # they stay unproved
            return
        goals = tuple(self.without_lemmas[_key(answers[i].goal)] for i in again)
        found = self._solve(replace(self.work, goals=goals))
        for i, answer, result in zip(again, found, self._results(found), strict=True):
            answers[i], results[i] = answer, result

    def _without_unproved(self, answers: list[Answer], results: Sequence[ObligationResult]) -> None:
        """Prove the dependents of unproved claims again without these; update `answers`.

        What can't be proved so is itself left out from then on, until all that is left depends on
        nothing else: the largest set that is inductive by itself, as far as the solver can tell
        (Cormac Flanagan and K. Rustan M. Leino, Houdini, an Annotation Assistant for ESC/Java,
        2001). An answer that is not replaced still says what it depends on.
        """
        out = _unproved(results)
        most = _AFTER_VIOLATION if self.options.has_violation else 2 * _AFTER_FAILURE
        until = self._limit(Deadline(None), most, _REPROOF_SHARE)
        while until.remaining > 0:
            again = [
                i
                for i, answer in enumerate(answers)
                if answer.obligation.name not in out and not out.isdisjoint(answer.depends_on)
            ]
            if not again:
                return
            self.progress(
                0,
                1,
                f"checking whether {answers[again[0]].obligation.name} depends on a failed claim",
            )
            goals = [answers[i].goal for i in again]
            work = replace(
                self.work,
                properties=tuple(p for p in self.work.properties if p.name not in out),
                goals=tuple(
                    goal if out.isdisjoint(goal.given) else self.without_lemmas[_key(goal)]
                    for goal in goals
                ),
            )
            found = solve(
                work,
                seed=self.options.seed,
                timeout=until.seconds_left,
                jobs=self.options.jobs,
                pool=self.options.pool,
                cache=self.options.cache,
                effort="quick",
                fails_once=True,
                most=until.work_left,
            )
            for i, answer in zip(again, found, strict=True):
                if isinstance(answer.outcome, Proved):
                    answers[i] = answer
                elif answer.outcome is not NOT_ASKED:
                    out.add(answer.obligation.name)

    def _counterexample(self, answer: Answer, work: float) -> Refuted | None:
        if work <= 0 or self.patience.remaining <= 0:
            return None
        self.progress(0, 1, f"looking for a step that breaks {answer.obligation.name}")
        work = min(work, self.patience.work_left)
        found = self.likely_finder.find(answer.obligation, work) if self.options.likely else None
        if (found := found or self.finder.find(answer.obligation, work)) is None:
            return None
        if self.options.on_failure is not None:
            self.options.on_failure(ObligationResult(answer.obligation, Refuted(found), 0.0))
        return Refuted(found)

    def _larger_counterexample(self, answer: Answer) -> Refuted | None:
        """Try further sizes for an obligation that no small structure refutes."""
        seconds = min(self.options.counterexample_seconds, self.patience.work_left)
        obligation = answer.obligation
        if isinstance(answer.outcome, Proved) or seconds <= 0 or not self._of_the_spec(obligation):
            return None
        self.progress(0, 1, f"looking for a step that breaks {obligation.name}")
        found = self.finder.find_uneven(obligation, seconds)
        return None if found is None else Refuted(found)

    def _of_the_spec(self, obligation: Obligation) -> bool:
        """Whether the obligation is about something in the spec.

        What the encoding adds, that options and functions have one value at most, is true of
        every state of the model, so there is no counterexample to look for.
        """
        known = {p.name for p in self.model.properties}
        return obligation.kind == "assertion" or obligation.name in known

    # --- properties --------------------------------------------------------------------------

    def _properties(
        self,
        depends: Mapping[str, Set[str]],
        results: Sequence[ObligationResult],
        covered: Set[str] | None,
    ) -> tuple[PropertyResult, ...]:
        failing = _unproved(results)
        # The solver takes it that there is a quorum of each kind, and does not say where it did.
        met = all(isinstance(f.verdict, FactProved) for f in self.facts if f.kind == "available")
        order = [*(f.name for f in self.model.facts), *(claim.name for claim in self._claims())]
        found: list[PropertyResult] = []
        claims = [p for p in self._claims() if covered is None or p.name in covered]
        reached = {claim.name: closure({claim.name}, depends) for claim in claims}
        # A derived lemma that fails stands for the claims that need it.
        hopes = failing & self.options.derived
        suspects = failing.union(name for name, used in depends.items() if hopes & used) - hopes
        asked = [
            claim.name
            for claim in claims
            if self.options.search
            and not failing.isdisjoint(reached[claim.name])
            and (claim.kind != "invariant" or claim.name in suspects)
        ]
        for claim in claims:
            if asked and met and failing.isdisjoint(reached[claim.name]):
                places = assumptions(self.model, reached[claim.name])
                self.options.on_early(PropertyResult(claim, "proved", None, places))
        if not self.options.executions:
            self._look(asked)
        violated = {execution.name for execution in self.options.executions}
        is_unsafe = any(claim.kind == "safety" and claim.name in violated for claim in claims)
        for property_ in claims:
            name = property_.name
            used = reached[name]
            result = PropertyResult(property_, "unknown", None)
            if failing.isdisjoint(used):
                if met and name in violated:
                    raise ReplayError(f"an execution violates {name}, which is proved")
                if met:
                    places = assumptions(self.model, used)
                    result = PropertyResult(property_, "proved", None, places)
            else:
                execution = None
                if name in asked or name in violated:
                    refuted = any(result.status == "refuted" for result in found)
                    refuted = refuted or is_unsafe
                    execution = self._execution(property_, name in suspects, refuted)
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
            self.on_verdict(result)
        return tuple(found)

    def _liveness_limits(self, properties: Sequence[PropertyResult]) -> tuple[float, float]:
        """Return the work and seconds for one liveness check: less if safety is not proved."""
        most = _POSSIBLE_SHARE * self.options.search_seconds
        statuses = {result.status for result in properties} - {"proved"}
        count = len(self.model.possibilities) + len(self.model.eventualities)
        if "refuted" in statuses and count and not (self.options.only or self.options.sizes):
            return min(most, _LIVENESS_IF_UNSAFE / count), self.left
        if self.options.quick and statuses == {"unknown"}:
            return min(most, _QUICK_CHECK), self.left
        if self.options.before_inference and statuses == {"unknown"} and count:
            return min(most, FIRST_CHECK), self.left * _SCENARIO_SHARE / count
        return most, self.left

    def _possibilities(self, most: tuple[float, float]) -> Iterator[PossibilityResult]:
        """Yield the verdict on what is to stay possible."""
        from accordant.modelcheck.liveness.possible import decide

        for possibility in self.model.possibilities:
            if self.options.only and possibility.name not in self.options.only:
                continue
            self.progress(0, 1, f"checking that {possibility.name} stays reachable")
            result = self._checked(partial(decide, self.model, possibility), *most)
            confirmed(self.model, result.verdict)
            confirmed(self.model, result.with_loss)
            self.on_verdict(result)
            yield result

    def _eventualities(
        self, most: tuple[float, float], safe: bool, missing: Sequence[str], postponed: bool
    ) -> Iterator[EventualityResult]:
        """Yield the verdicts on liveness. Its proofs may use the other claims if these are `safe`.

        Otherwise the report blames those that are `missing`. A proved claim is model checked too
        only if the options name an instance. One with a proof is not while it is `postponed`: that
        can take minutes, and safety has to be repaired first.
        """
        from accordant.modelcheck.liveness.eventually import decide

        wanted, proved = {*self.options.only}, set[str]()
        for claim in reversed(self.model.eventualities):
            wanted.update(claim.uses if claim.name in wanted else ())
        for eventuality in self.model.eventualities:
            if wanted and eventuality.name not in wanted:
                continue
            usable = safe and proved.issuperset(eventuality.uses)
            blamed = missing or [name for name in eventuality.uses if name not in proved]
            proof = self._liveness_proof(eventuality, usable, blamed) if eventuality.proof else None
            result = EventualityResult(eventuality, Possible(()), proof)
            if proof is not None and postponed:
                reason = "not model checked while safety is unproved, unless `--only` names it"
                waiting = Unknown(reason, ("--only", eventuality.name))
                result = structs.replace(result, verdict=waiting)
            elif result.status != "proved" or self.options.sizes:
                if proof is not None and proof.fails:
                    unfinished = Unknown("its model check has not ended")
                    self.options.on_early(EventualityResult(eventuality, unfinished, proof))
                self.progress(0, 1, f"checking liveness of {eventuality.name}")
                checked = self._checked(partial(decide, self.model, eventuality), *most)
                result = structs.replace(checked, proof=proof)
                confirmed(self.model, result.verdict)
            if result.status == "proved" and isinstance(result.verdict, Reachable):
                raise ReplayError(f"a fair execution violates {eventuality.name}, which is proved")
            proved.update([eventuality.name] * (result.status == "proved"))
            self.on_verdict(result)
            yield result

    def _checked(self, decide: Callable[..., _Checked], work: float, seconds: float) -> _Checked:
        """Model check a claim. Larger sizes are not advised if a short trial leaves it open too."""
        from accordant.pipeline.sizes import instance_sizes

        end = Deadline(seconds).after_work(work)

        def check(most: float, sizes: Mapping[str, int]) -> _Checked:
            with budget(end.seconds_left):
                return decide(most, self.options.cache, self.options.liveness_states, sizes)

        result = check(work, dict(self.options.sizes))
        match result.verdict:
            case Unknown(out_of_time=True) as late:
                if self.options.quick:
                    late = cut_short(late, name_of(result), BY_QUICK)
                elif work < _POSSIBLE_SHARE * self.options.search_seconds:
                    late = cut_short(late, name_of(result), AFTER_FIRST_LOOK)
                elif min(work, seconds) < _HURRIED:
                    late = with_usual_limits(late, name_of(result))
                return structs.replace(result, verdict=late)
            case Unknown(reason=reason, options=("--size", larger), out_of_time=False):
                with suppress(UsageError):  # they are beyond what the option allows
                    sizes = instance_sizes(larger, self.model, liveness=True)
                    again = check(min(_TRIAL, end.work_left), sizes).verdict
                    if not isinstance(again, Unknown) or again.out_of_time:
                        return result
                futile = Unknown(f"{reason}; `--size {larger}` does not decide it either")
                return structs.replace(result, verdict=futile)
        return result

    def _liveness_proof(
        self, claim: Eventuality, safe: bool, blamed: Sequence[str]
    ) -> LivenessProof:
        from accordant.pipeline.liveness_proof import Tools, prove

        # The solver takes it that there is a quorum of each kind, and does not say where it did.
        facts = (f for f in self.facts if f.kind != "fact")
        quorums = [f.name for f in facts if not isinstance(f.verdict, FactProved)]
        if quorums or not safe:
            first, *others = names = tuple(dict.fromkeys(quorums or blamed or ["safety"]))
            more = f" and {len(others)} more are" if others else " is"
            return LivenessProof(reason=f"`{first}`{more} not proved", waits_for=names)

        phase = f"checking the proof of {claim.name}"
        self.progress(0, 1, phase)

        def solved(work: Obligations, effort: Effort) -> list[Answer]:
            answers = self._solve(work, effort)
            self.progress(0, 1, phase)
            return answers

        limit = partial(allowance, self.options.search_seconds)
        tools = Tools(solved, limit, self.options.cache, self.options.seed)
        if (other := self.abstraction) is None:
            return prove(self.model, claim, self.axioms, tools)
        found = prove(self.model, claim, other.axioms, tools, other.model)
        if found.obligations:
            return found
        return prove(self.model, claim, self.axioms, tools, unproved=self._helpers)

    @property
    def _helpers(self) -> set[str]:
        """The names of the invariants that the encoding adds."""
        return {p.name for p in self.work.properties} - {p.name for p in self.model.properties}

    @cached_property
    def _led_to(self) -> dict[str, Reachable]:
        """The known executions, by the claim that they break. Those of scenarios come first."""
        return {execution.name: execution for execution in self.options.executions} | {
            result.scenario.expectation: result.verdict
            for result in reversed(self.scenarios)
            if isinstance(result.scenario.expectation, str)
            and isinstance(result.verdict, Reachable)
        }

    def _look(self, names: Sequence[str]) -> None:
        """Have a first look for executions that break several claims at once."""
        names = [name for name in names if name not in self._led_to] if len(names) > 1 else []
        if len(names) > 1:
            self.progress(0, 1, f"searching for counterexamples to {names[0]} and others")
            work = min(self.options.search_seconds, self.options.claim_search_seconds)
            self.search.look(names, work / 4 * len(names))

    def _execution(self, property_: Property, fails: bool, refuted: bool) -> Reachable | NotReached:
        if property_.name in self._led_to:
            return self._led_to[property_.name]
        self.progress(0, 1, f"searching for a counterexample to {property_.name}")
        # What the user wants and a step breaks is worth more work than what the induction
        # needs, and than what is only left unproved since it depends on something else.
        share = 1.0 if fails and property_.kind != "invariant" else 0.25
        work = min(self.options.search_seconds * share, self.options.claim_search_seconds)
        if not refuted:
            return self.search.find_violation(property_.name, work)
        begun, left = meter().done, max(0.0, self.after_refutation) if fails else 0.0
        found = self.search.find_violation(property_.name, min(work, left))
        self.after_refutation -= meter().done - begun
        return found


class _Abstraction(_Verification):
    """The obligations with opaque payloads. A counterexample to one only ends the attempt."""

    after_failure = 0.0
    concrete: _Verification

    def _look_early(self, answer: Answer) -> None:
        """Look in the spec's own model, so that a caller who waits for a failure gets it now."""
        if not isinstance(answer.outcome, Proved):
            for goal in self.concrete.work.goals:
                if _key(goal) == _key(answer.goal):
                    self.concrete._look_early(replace(answer, goal=goal))

    def reusable(self, answers: Sequence[Answer]) -> dict[tuple[str, str, str | None], Answer]:
        """Return the proofs that can stand beside those of the spec's own model.

        Both models have the same reachable states, so one induction can take each step from either.
        The encoding's invariants differ, so a proof also depends on what theirs depend on here. A
        corollary could be circular together with one of the other model.
        """
        helpers = self._helpers
        depends = dependencies([one for one in answers if one.obligation.name in helpers])
        failed = helpers & {a.obligation.name for a in answers if not isinstance(a.outcome, Proved)}
        return {
            _key(one.goal): replace(one, core=tuple(sorted(core)))
            for one in answers
            if isinstance(one.outcome, Proved) and not one.corollary
            if one.obligation.name not in helpers
            and failed.isdisjoint(core := closure(one.depends_on, depends))
        }


def _no_numbers(model: Model) -> Finding:
    """Return the finding that nothing was proved, since there are no numbers to prove it for."""
    names = ", ".join(assumption.parameter for assumption in model.assumptions)
    message = f"the assumptions about {names} are unsatisfiable, so every claim holds vacuously"
    return Finding("error", "inconsistent", model.name, message, model.assumptions[0].span)


def _key(goal: Goal) -> tuple[str, str, str | None]:
    """Return what an obligation is known by among those of one model."""
    obligation = goal.obligation
    action = obligation.action.name if obligation.action is not None else None
    return obligation.kind, obligation.name, action


def _size(answer: Answer) -> tuple[bool, int]:
    size = sum(1 for formula in answer.goal.task.formulas for _ in subterms(formula))
    return answer.obligation.kind == "assertion", size


def _settled(answer: Answer) -> Verdict:
    """Return the verdict on an obligation that no small counterexample refutes."""
    if isinstance(answer.outcome, Failed):
        return Unknown(f"{answer.outcome.reason}, but no counterexample small enough to show")
    return answer.outcome


def _unproved(results: Iterable[ObligationResult]) -> set[str]:
    """Return the names of what has an obligation that is not proved."""
    return {r.obligation.name for r in results if not isinstance(r.verdict, Proved)}
