"""The verdict on each obligation of one model: a proof, a counterexample to induction, or neither.

The work goes breadth first. `solve` gives every obligation its first attempts. What they leave open
is mostly false, and a small state shows that sooner than the solver gives up. So each open claim
then gets a short search for a failing step. Only obligations without one get more of the solver.

Facts about quorums that are not proved are not used. An unsat core need not be minimal, so a proof
that depends on an unproved claim is tried again without it.

A spec with payloads is first proved with opaque ones; see `lower.payloads`. If that fails, the
obligations that it leaves open are decided on the spec's own model.
"""

import time
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import replace
from functools import cached_property, partial
from typing import Final, NamedTuple

from msgspec import structs

from accordant.deadline import Deadline, meter
from accordant.finite.domains.integers import has_integers
from accordant.model.claims import selects_all
from accordant.model.system import Model, Property
from accordant.model.term import size_of
from accordant.prove.effort.policy import FULL, Until
from accordant.prove.findings import DerivedLemmas, Findings
from accordant.prove.goals import Goal
from accordant.prove.hypotheses.advice import advised, lacks_hints
from accordant.prove.hypotheses.corollaries import Corollaries
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.obligations import Obligations, uses_sums
from accordant.prove.observer import NOBODY, Observer, StillOpen
from accordant.prove.options import VerifyOptions
from accordant.prove.quorums.facts import prove_facts, usable
from accordant.prove.request import Stopping, Strategy
from accordant.prove.solve import (
    NOT_ASKED,
    POSTPONED,
    SUSPECTED,
    Answer,
    Failed,
    closure,
    dependencies,
    solve,
)
from accordant.prove.splitting import Splitter, is_given_up
from accordant.prove.theory import Effort
from accordant.stopwatch import timed
from accordant.verdict import (
    Cause,
    Counterexample,
    Key,
    Obligation,
    ObligationResult,
    OpenPart,
    Proved,
    Refuted,
    Unknown,
    Verdict,
    has_cause,
)
lazy from accordant.modelcheck.bug_search import Search, SearchOptions
lazy from accordant.prove.counterexample import Context, CounterexampleFinder

_Found = dict[int, Verdict]

_PROVING: Final = "proving the obligations"

UNSETTLED: Final = Unknown(
    "a derived lemma may prove it, but their selection did not end", cause=Cause.STOPPED_EARLY
)

_POSTPONED_LEMMA: Final = Unknown(
    "it was not tried, since all claims that need it are blocked", cause=Cause.NOT_TRIED
)

FIRST_LOOK: Final = 2.0
"""The work for a counterexample to what the first attempts leave open, before the solver gets more.
Where one is not found the others wait until after that, since there may be proofs."""

_LONGER: Final = 6
"""The smallest of many hard obligations gets so many times the work for a counterexample."""

_AFTER_FAILURE: Final = 30.0
"""Once an obligation has a counterexample, the proof has failed. The others share so much work."""


_FEW_CLAIMS: Final = 3
"""Up to so many open claims are tried as corollaries even if the patience is used up."""

_MISSES: Final = 4.0
"""The work for first looks that find no failing step."""

_ABSTRACT_SHARE: Final = 0.5
"""Of the time that is left, so much may go into the proof with opaque payloads."""

_REPROOF_SHARE: Final = 0.2
"""Of the time that is left, so much may go into proofs that do without what is not proved: where
nearly all depends on it there is little to win, and the search for executions needs time."""


class Decided(NamedTuple):
    """The `answers` and `results` for the selected obligations, and what each claim `depends` on.

    `covered` has the names of what was selected and of all that it depends on; None: everything.
    """

    answers: list[Answer]
    results: list[ObligationResult]
    depends: dict[str, set[str]]
    covered: set[str] | None


class Obstacle(NamedTuple):
    """What has ended an attempt at a whole proof. It may have a counterexample to induction."""

    step: ObligationResult | None = None


class Induction:
    """The obligations of one `model`. `abstraction` is set if opaque payloads prove them all.

    With `until`, the work ends at the first `obstacle` of that kind, and decides nothing.
    """

    after_failure = _AFTER_FAILURE

    def __init__(
        self,
        model: Model,
        options: VerifyOptions,
        observer: Observer = NOBODY,
        findings: Findings | None = None,
        *,
        lemmas: DerivedLemmas | None = None,
        until: Until | None = None,
        answered: dict[Key, ObligationResult] | None = None,
    ) -> None:
        """`answered` follows the verdicts on obligations, in case a phase overruns the limit."""
        self.model = model
        self.options = options
        self.policy = options.policy
        self.observer = observer
        self.progress = progress = observer.progress
        self.findings = findings or Findings()
        self.lemmas = lemmas or DerivedLemmas()
        self.answered = {} if answered is None else answered
        self.obstacle: Obstacle | None = None
        self._until = until
        self._ends_if_hard = until in (Until.HARD, Until.OPEN)
        self.start = time.monotonic()
        progress(0, 1, "proving facts about quorums")
        self.facts = prove_facts(model, options.cache)
        self.axioms = usable(model, self.facts)
        progress(0, 1, "generating proof obligations")
        self.work = work_of(model, self.axioms, counted=True)
        self.policy.share_failures(self.work.light)
        self.abstraction: Induction | None = None
        self._corollaries = Corollaries(self.work, self.solve)
        self._limit = Deadline(options.timeout)
        """The limit for obligations that the first attempts leave open."""
        self._patience = self.policy.patience
        self._first_look = min(FIRST_LOOK, options.counterexample_seconds)
        self._looked_at: set[Key] = set()  # for which a first look has found no counterexample
        self._searched: set[Key] = set()
        self._open_parts: dict[Key, OpenPart] = {}
        self._proofs: dict[Key, Answer] = {}  # of an abstraction that does not prove everything
        self._finders: dict[tuple[Property, ...], CounterexampleFinder] = {}

    @property
    def left(self) -> float:
        """The seconds that are left."""
        return max(0.0, self.options.timeout - (time.monotonic() - self.start))

    @property
    def helpers(self) -> set[str]:
        """The names of the invariants that the encoding adds."""
        return {*self.work.names} - {p.name for p in self.model.properties}

    @property
    def finder(self) -> CounterexampleFinder:
        """What looks for small counterexamples to obligations."""
        return self._finder_with(())

    @cached_property
    def search(self) -> Search:
        """What looks for executions."""
        return Search(self.model, SearchOptions(seed=self.options.seed), begun=self.findings.search)

    def decided(self, abstract: Model | None = None) -> Decided:
        """Decide the selected obligations, first in the `abstract` model if there is one."""
        if abstract is None:
            answers, results = self._answers()
        else:
            answers, results = self._answers_with(abstract)
        if self._until is not None and unproved_in(results):
            self.obstacle = self.obstacle or Obstacle()
        depends = dependencies(answers)
        covered = self._covered(depends)
        decided = Decided([], [], depends, covered)
        if self.obstacle is not None:
            return decided
        self.answered.clear()
        for answer, plain in zip(answers, results, strict=True):
            if covered is None or self._is_selected(answer.obligation, covered):
                result = structs.replace(plain, uses=answer.depends_on, corollary=answer.corollary)
                decided.answers.append(answer)
                decided.results.append(result)
                self.answered[answer.obligation.key] = result
        return decided

    def solve(
        self,
        work: Obligations,
        effort: Effort = "normal",
        *,
        noted: bool = False,
        suspects: bool = False,
        seconds: float = float("inf"),
        parts: bool = False,
    ) -> list[Answer]:
        """Prove some goals. Those that are `noted` are obligations of the model's own claims.

        With `suspects`, the answers must go through `_results`; see `solve.SUSPECTED`.
        Goals that are `parts` of one obligation are tried until one fails.
        """
        done = 0
        is_whole = effort == "normal" and not parts
        limit = (Deadline(self.left) if is_whole else self._limit).within(seconds)

        def count(answer: Answer) -> None:
            nonlocal done
            done += 1
            if noted:
                self._note(answer.goal, self._verdict(answer), answer.seconds)
                self._look_early(answer)
            self.progress(done, len(work.goals), _PROVING)

        self.progress(0, len(work.goals), _PROVING)
        with timed("obligations"):
            answers = solve(
                work,
                resources=self.options.resources,
                strategy=Strategy(
                    effort=effort,
                    first=self.findings.suspects,
                    suspects=suspects,
                    policy=self.policy if noted else FULL,
                ),
                stopping=Stopping(
                    timeout=max(0.1, limit.seconds_left),
                    most=max(0.1, limit.work_left),
                    patience=self._patience,
                    first_failure=parts,
                    is_ended=lambda: self.obstacle is not None,
                    may_hold=self._may_hold,
                ),
                on_result=count,
            )
        self._patience -= sum(one.work for one in answers if not isinstance(one.outcome, Proved))
        if noted and any(one.outcome is POSTPONED for one in answers):
            self._patience = 0.0
        return answers

    def _limited(self, outer: Deadline, work: float, share: float) -> Deadline:
        """Return a limit for the prover. The work of other processes can only be timed."""
        alone = self.options.jobs == 1 and self.options.pool is None
        return outer.after_work(work).within(min(share * self.left, self.left if alone else work))

    def _note(self, goal: Goal, verdict: Verdict, seconds: float) -> None:
        self.answered[goal.obligation.key] = ObligationResult(goal.obligation, verdict, seconds)

    # --- what is selected ---------------------------------------------------------------------

    def _answers_with(self, abstract: Model) -> tuple[list[Answer], list[ObligationResult]]:
        """Return the answers for the abstraction if they are all proofs, and else the model's."""
        other = _Abstraction(abstract, self)
        answers, results = other._answers()
        self.obstacle = self.obstacle or other.obstacle
        if self.obstacle is not None:
            return [], []
        if unproved_in(results):
            self._proofs = other.reusable(answers)
            return self._answers()
        self.abstraction = other
        return answers, results

    def _answers(self) -> tuple[list[Answer], list[ObligationResult]]:
        """Prove what is selected, and all that the proofs of selected properties depend on."""
        answers: list[Answer] = []
        results: list[ObligationResult] = []
        while True:
            known = {answer.obligation.key for answer in answers}
            names = self._covered(dependencies(answers))
            goals = tuple(
                goal
                for goal in self.work.goals
                if goal.obligation.key not in known
                and (names is None or self._is_selected(goal.obligation, names))
            )
            if not goals:
                return answers, results
            for goal in goals:
                self._note(goal, Unknown("out of time", cause=Cause.TIME), 0.0)
            postponed = self.lemmas.postponed
            found = self._first_attempts([g for g in goals if g.obligation.name not in postponed])
            results += self._results(found)
            if self.obstacle is not None:
                return [], []
            answers += found
            if self._until is not None and unproved_in(results):
                return answers, results
            self._show_without_lemmas(answers, results)
            self._without_unproved(answers, results)
            for goal in (goal for goal in goals if goal.obligation.name in postponed):
                answers.append(Answer(goal, _POSTPONED_LEMMA, (), 0.0))
                results.append(ObligationResult(goal.obligation, _POSTPONED_LEMMA, 0.0))

    def _first_attempts(self, goals: Sequence[Goal]) -> list[Answer]:
        """Return the first answers. Histories call for corollaries, and for hints."""
        advise = None
        if (advisor := self.options.advisor) and lacks_hints(self.model):
            model = structs.replace(self.model, axioms=(*self.model.axioms, *self.axioms))
            advise = partial(advised, model=model, advisor=advisor, seconds=self.left / 2)
        solved = {
            goal: replace(proof, goal=goal)
            for goal in goals
            if (proof := self._proofs.get(goal.obligation.key)) is not None
        }
        solved |= self._corollaries.beforehand([g for g in goals if g not in solved], advise)
        work = replace(self.work, goals=tuple(goal for goal in goals if goal not in solved))
        if advise is not None:
            solved |= {one.goal: one for one in self.solve(work, "minimal", noted=True)}
            if self.obstacle is not None:
                return []
            hard = tuple(g for g in work.goals if not isinstance(solved[g].outcome, Proved))
            work = advise(replace(work, goals=hard))
            self.work = replace(self.work, model=work.model)  # greater efforts follow them too
        solved |= {one.goal: one for one in self.solve(work, noted=True, suspects=True)}
        if self.obstacle is not None:
            return []
        open_ = {g.obligation.key: g for g in goals if not isinstance(solved[g].outcome, Proved)}
        if open_ and uses_sums(self.model) and not uses_sums(self.work.model):
            # Sizes were read as quorums, which loses their arithmetic.
            work = work_of(self.model, self.axioms)
            work = replace(work, goals=tuple(g for g in work.goals if g.obligation.key in open_))
            for one in self.solve(work, "high"):
                if isinstance(one.outcome, Proved):
                    solved[open_[one.obligation.key]] = one
        return [solved[goal] for goal in goals]

    def _is_selected(self, obligation: Obligation, names: Set[str]) -> bool:
        action = obligation.action
        return obligation.name in names or (action is not None and action.name in self.options.only)

    def _covered(self, depends: Mapping[str, Set[str]]) -> set[str] | None:
        if selects_all(self.model, self.options.only):
            return None
        actions = {action.name for action in self.model.actions}
        return closure(set(self.options.only) - actions, depends)

    # --- what the first attempts leave open ---------------------------------------------------

    def _results(self, answers: list[Answer]) -> list[ObligationResult]:
        """Return the verdict on each obligation; `answers` is brought up to date in place.

        There is a look for a counterexample before each greater effort. In a large spec the first
        look is too short; the smallest goal then goes through both before the others do.
        """
        found: dict[int, Verdict] = {}
        work = self.options.counterexample_seconds
        self._derive(answers, found, "normal")
        self._first_steps(answers, found)
        if self.obstacle is not None:
            return []
        self._limit = self._limit.after_work(self.policy.after_first_steps)
        if not self.policy.is_hurried:
            self._refute(answers, found, self._first_look, None)
        else:
            self._refute(answers, found, 0.0, None)
            work = 0.0
        suspected = [i for i, answer in enumerate(answers) if answer.outcome is SUSPECTED]
        self._try(answers, found, "normal", suspected)
        self._derive(answers, found, "high")
        if self.obstacle is not None:
            return []
        hard = sorted({*range(len(answers))} - {*found}, key=lambda i: (_size(answers[i]), i))
        for group, longer in [(hard[:1], _LONGER), (hard[1:], 1)] if hard[3:] else [(hard, 1)]:
            self._try(answers, found, "high only", group)
            self._derive(answers, found, "high")
            self._split(answers, found, group)
            is_hard = any(not isinstance(answers[i].outcome, Proved) for i in group)
            if is_hard and self._ends_if_hard:
                self.obstacle = self.obstacle or Obstacle()
            self._refute(answers, found, work * longer, group)
            if self.obstacle is not None:
                return []
        self._try(answers, found, "highest only", hard)
        for i, answer in enumerate(answers):
            if i not in found:
                found[i] = self._larger_counterexample(answer, work) or self._verdict(answer)
        return [self._result(answer, found[i]) for i, answer in enumerate(answers)]

    def _result(self, answer: Answer, verdict: Verdict) -> ObligationResult:
        part = self._open_parts.get(answer.obligation.key) if isinstance(verdict, Unknown) else None
        return ObligationResult(answer.obligation, verdict, answer.seconds, part=part)

    def _split(self, answers: list[Answer], found: _Found, among: list[int]) -> None:
        """Prove in parts what the solver has given up on; update `answers` in place."""
        split = Splitter(self.model, self.axioms, self.work, partial(self.solve, parts=True))
        for i in (i for i in among if i not in found and is_given_up(answers[i])):
            is_spent = self._limit.remaining <= 0 or self._patience <= 0
            is_over = self.obstacle is not None or (self._open_parts and self._ends_if_hard)
            if is_spent or is_over:
                return
            match split(answers[i]):
                case Answer() as proof:
                    answers[i] = proof
                    self._note(proof.goal, self._verdict(proof), proof.seconds)
                case OpenPart() as part:
                    self._note_part(answers[i].obligation, part)

    def _note_part(self, obligation: Obligation, part: OpenPart) -> None:
        """Say at once what would help, since the attempts that follow can take minutes."""
        is_stated = obligation.name not in self.lemmas.names
        if self._until is None and is_stated and not self._open_parts:
            self.observer.announce(StillOpen(self.model, obligation, part))
        self._open_parts[obligation.key] = part

    def _derive(self, answers: list[Answer], found: Mapping[int, Verdict], effort: Effort) -> None:
        """Prove corollaries in one state. Only with integers is that likely to be easier."""
        # Without patience the attempts are short, and only the first ones are made.
        open_ = {one.obligation.name for one in answers if not isinstance(one.outcome, Proved)}
        is_cheap = (
            effort == "normal" and len(open_) <= _FEW_CLAIMS and self._until is not Until.OPEN
        )
        is_wanted = (self._patience > 0 or is_cheap) and self.obstacle is None
        if len(open_) > 1 and self.policy.is_stuck:
            effort = "low"
        if has_integers(self.model) and is_wanted:
            refuted = {answers[i].obligation.name for i in found if isinstance(found[i], Refuted)}
            refuted.update(one.obligation.name for one in answers if one.outcome is SUSPECTED)
            self._corollaries.derive(answers, refuted, effort)

    def _try(self, answers: list[Answer], found: _Found, effort: Effort, among: list[int]) -> None:
        """Have the solver continue with what is not settled; update `answers` in place."""
        hard = sorted(
            i for i in among if not (i in found or isinstance(answers[i].outcome, Proved))
        )
        if self.obstacle is not None or not self.policy.allows(effort):
            return
        if self.policy.is_hurried:  # a claim with a failing step cannot be proved
            refuted = {answers[i].obligation.name for i in found if isinstance(found[i], Refuted)}
            hard = [i for i in hard if answers[i].obligation.name not in refuted]
        if hard and self._limit.remaining > 0 and self._patience > 0:
            goals = tuple(answers[i].goal for i in hard)
            again = self.solve(replace(self.work, goals=goals), effort, noted=True)
            for i, answer in zip(hard, again, strict=True):
                is_cut = has_cause(answer.outcome, Cause.TIME) and self._limit.seconds_left > 0
                if not is_cut:  # it was the work that ran out
                    answers[i] = answer

    def _verdict(self, answer: Answer) -> Verdict:
        """Return the verdict on an obligation that no small counterexample refutes."""
        if not isinstance(answer.outcome, Failed):
            return answer.outcome
        if self._pending(answer.obligation):
            return UNSETTLED
        if answer.obligation.key not in self._searched:
            return Unknown(
                f"{answer.outcome.reason}; no counterexample was looked for", cause=Cause.MAY_FAIL
            )
        return Unknown(
            f"{answer.outcome.reason}, but no counterexample small enough to show",
            cause=Cause.MAY_FAIL,
        )

    # --- counterexamples to induction ---------------------------------------------------------

    def _look_early(self, answer: Answer) -> None:
        """Take the first look for a counterexample at once, if the caller waits for a failure."""
        is_open = not isinstance(answer.outcome, Proved) and self._of_the_spec(answer.obligation)
        is_due = self._until is not None and is_open and not self._looked_at
        is_worthwhile = isinstance(answer.outcome, Failed) or self._until is not Until.OPEN
        work = self._first_look if is_worthwhile else 0.0
        if is_due and self._counterexample(answer, work) is None:
            self._looked_at.add(answer.obligation.key)
            if self._until is Until.OPEN:  # no greater effort will follow that could prove it
                self.obstacle = self.obstacle or Obstacle()

    def _may_hold(self, key: Key) -> bool:
        """Whether the caller waits for a failure, and a glance finds none at an obligation."""
        goal = next((one for one in self.work.goals if one.obligation.key == key), None)
        if self._until is None or goal is None or not self._of_the_spec(goal.obligation):
            return False
        return self._counterexample(Answer(goal, POSTPONED, (), 0.0), self.policy.glance) is None

    def _first_steps(self, answers: list[Answer], found: _Found) -> None:
        """Give each open claim one failing step, as long as these are easy to find."""
        open_ = [
            i
            for i, answer in enumerate(answers)
            if not isinstance(answer.outcome, Proved) and self._of_the_spec(answer.obligation)
        ]
        shown: set[str] = set()
        missed = 0.0
        glanced = 0.0
        for i in _claim_by_claim(answers, open_, self.findings.suspects):
            answer = answers[i]
            if answer.obligation.name in shown:
                continue
            is_failed = isinstance(answer.outcome, Failed)
            work = self._first_look if is_failed else min(self._first_look, self.policy.glance)
            if answer.obligation.key not in self._looked_at:
                begun = meter().done
                if self._settle(answer, found, i, work):
                    shown.add(answer.obligation.name)
                    continue
                self._looked_at.add(answer.obligation.key)
                if is_failed:
                    missed += work
                else:
                    glanced += meter().done - begun
            if missed >= _MISSES or (not is_failed and glanced >= self.policy.glances):
                return

    def _settle(self, answer: Answer, found: _Found, position: int, work: float) -> bool:
        """Look for a counterexample to an obligation, note it, and return whether there is one."""
        if (refuted := self._counterexample(answer, work)) is None:
            return False
        self._show_step(ObligationResult(answer.obligation, refuted, answer.seconds))
        found[position] = refuted
        self._limit = self._limited(self._limit, self.after_failure, 0.5)
        self._note(answer.goal, refuted, answer.seconds)
        return True

    def _refute(
        self, answers: list[Answer], found: _Found, work: float, among: list[int] | None
    ) -> None:
        """Settle what is proved, and what has a small counterexample.

        `work`: for each `among` them; else for all, up to the first that has none by then.
        """
        for i, answer in enumerate(answers):
            if isinstance(answer.outcome, Proved):
                found[i] = answer.outcome
        wanted = range(len(answers)) if among is None else sorted(among)
        open_ = [i for i in wanted if i not in found and self._of_the_spec(answers[i].obligation)]
        for i in _claim_by_claim(answers, open_, self.findings.suspects):
            is_new = among is not None or answers[i].obligation.key not in self._looked_at
            if not (is_new and self._settle(answers[i], found, i, work)) and among is None:
                return

    def _show_step(self, result: ObligationResult) -> None:
        """Report a counterexample to induction, ahead of the searches for executions."""
        if self._until is None:  # otherwise the caller gets it, and knows whether to show it
            self.observer.step(self.model, result)

    def _counterexample(self, answer: Answer, work: float) -> Refuted | None:
        obligation = answer.obligation
        known = self.lemmas.steps.get(obligation.key)
        if known is not None and self.finder.confirms(obligation, known):
            return Refuted(known)
        if work <= 0 or self._limit.remaining <= 0 or self.obstacle is not None:
            return None
        self._searched.add(obligation.key)
        self.progress(0, 1, f"looking for a step that breaks {obligation.name}")
        choices = [pending] if (pending := self._pending(obligation)) else [self.lemmas.likely, ()]
        found: Counterexample | None = None
        is_likely = isinstance(answer.outcome, Failed)
        begun = meter().done
        with timed("failing steps"):
            for lemmas in dict.fromkeys(choices):
                finder = self._finder_with(lemmas)
                most = min(work, self._limit.work_left)
                found = self.policy.step(finder, obligation, most, is_likely=is_likely)
                is_spent = meter().done - begun >= work and not self.policy.repeats_looks
                if found is not None or is_spent:
                    break
        if found is None:
            return None
        if self._until is not None:
            self.obstacle = Obstacle(ObligationResult(obligation, Refuted(found), 0.0))
        return Refuted(found)

    def _larger_counterexample(self, answer: Answer, most: float) -> Refuted | None:
        """Try further sizes for an obligation that no small structure refutes."""
        work = min(most, self._limit.work_left)
        obligation = answer.obligation
        if isinstance(answer.outcome, Proved) or work <= 0 or not self._of_the_spec(obligation):
            return None
        self.progress(0, 1, f"looking for a step that breaks {obligation.name}")
        with timed("failing steps"):
            found = self._finder_with(self._pending(obligation)).find_uneven(obligation, work)
        return None if found is None else Refuted(found)

    def _pending(self, obligation: Obligation) -> tuple[Property, ...]:
        """Return the unsettled lemmas that the state before a failing step has to satisfy."""
        unsettled = self.lemmas.unsettled
        if unsettled is None or obligation.action is None or obligation.key in unsettled.failed:
            return ()
        return unsettled.lemmas

    def _finder_with(self, lemmas: tuple[Property, ...]) -> CounterexampleFinder:
        """Return what looks for counterexamples that satisfy some more invariants."""
        if lemmas not in self._finders:
            given = (*self.model.properties, *lemmas)
            model = structs.replace(self.model, properties=given) if lemmas else self.model
            context = Context(model, given, self.axioms)
            self._finders[lemmas] = CounterexampleFinder(context, is_hurried=self.policy.is_hurried)
        return self._finders[lemmas]

    def _of_the_spec(self, obligation: Obligation) -> bool:
        """Whether the obligation is about something in the spec.

        What the encoding adds, that options and functions have one value at most, is true of
        every state of the model, so there is no counterexample to look for.
        """
        known = {p.name for p in self.model.properties}
        return obligation.kind == "assertion" or obligation.name in known

    # --- proofs that do without what has failed -----------------------------------------------

    @cached_property
    def _plain_goals(self) -> dict[Key, Goal]:
        """The goals in which no assertion is given."""
        plain = work_of(self.model, self.axioms, lemmas=False, counted=True)
        return {goal.obligation.key: goal for goal in plain.goals}

    def _show_without_lemmas(self, answers: list[Answer], results: list[ObligationResult]) -> None:
        """Prove again what depends on an unproved assertion; update both lists."""
        failed = unproved_in(r for r in results if r.obligation.kind == "assertion")
        again = [i for i, answer in enumerate(answers) if failed.intersection(answer.goal.given)]
        if not again or self._limit.remaining <= 0:  # they stay unproved
            return
        goals = tuple(self._plain_goals[answers[i].obligation.key] for i in again)
        found = self.solve(replace(self.work, goals=goals), suspects=True)
        for i, answer, result in zip(again, found, self._results(found), strict=True):
            answers[i] = answer
            results[i] = result

    def _without_unproved(self, answers: list[Answer], results: Sequence[ObligationResult]) -> None:
        """Prove the dependents of unproved claims again without these; update `answers`.

        What can't be proved so is itself left out from then on, until all that is left depends on
        nothing else: the largest set that is inductive by itself, as far as the solver can tell
        (Cormac Flanagan and K. Rustan M. Leino, Houdini, an Annotation Assistant for ESC/Java,
        2001). An answer that is not replaced still says what it depends on.
        """
        out = unproved_in(results)
        effort, most = self.policy.reproofs()
        until = self._limited(Deadline(None), most, _REPROOF_SHARE)
        while until.remaining > 0:
            again = [
                i
                for i, answer in enumerate(answers)
                if answer.obligation.name not in out and not out.isdisjoint(answer.depends_on)
            ]
            if not again:
                return
            name = answers[again[0]].obligation.name
            self.progress(0, 1, f"checking whether {name} depends on a failed claim")
            work = replace(
                self.work.assuming(self.work.names - out),
                goals=tuple(
                    goal if out.isdisjoint(goal.given) else self._plain_goals[goal.obligation.key]
                    for goal in (answers[i].goal for i in again)
                ),
            )
            with timed("obligations"):
                found = solve(
                    work,
                    resources=self.options.resources,
                    strategy=Strategy(effort=effort),
                    stopping=Stopping(
                        timeout=until.seconds_left, most=until.work_left, fails_once=True
                    ),
                )
            for i, answer in zip(again, found, strict=True):
                if isinstance(answer.outcome, Proved):
                    answers[i] = answer
                elif answer.outcome is not NOT_ASKED:
                    out.add(answer.obligation.name)


class _Abstraction(Induction):
    """The obligations with opaque payloads. A counterexample to one only ends the attempt."""

    after_failure = 0.0

    def __init__(self, abstract: Model, concrete: Induction) -> None:
        options = replace(concrete.options, timeout=_ABSTRACT_SHARE * concrete.left)
        lemmas = DerivedLemmas(concrete.lemmas.names, concrete.lemmas.postponed)
        # Its steps are not the spec's, so only a hard obligation can end an attempt here.
        super().__init__(
            abstract, options, Observer(concrete.progress), concrete.findings, lemmas=lemmas
        )
        self._ends_if_hard = concrete._ends_if_hard
        self.concrete = concrete

    def _look_early(self, answer: Answer) -> None:
        """Look in the spec's own model, so that a caller who waits for a failure gets it now."""
        if not isinstance(answer.outcome, Proved):
            for goal in self.concrete.work.goals:
                if goal.obligation.key == answer.obligation.key:
                    self.concrete._look_early(replace(answer, goal=goal))
                    self.obstacle = self.concrete.obstacle

    def _may_hold(self, key: Key) -> bool:
        return self.concrete._may_hold(key)

    def reusable(self, answers: Sequence[Answer]) -> dict[Key, Answer]:
        """Return the proofs that can stand beside those of the spec's own model.

        Both models have the same reachable states, so one induction can take each step from either.
        The encoding's invariants differ, so a proof also depends on what theirs depend on here. A
        corollary could be circular together with one of the other model.
        """
        helpers = self.helpers
        depends = dependencies([one for one in answers if one.obligation.name in helpers])
        failed = helpers & {a.obligation.name for a in answers if not isinstance(a.outcome, Proved)}
        return {
            one.obligation.key: replace(one, core=tuple(sorted(core)))
            for one in answers
            if isinstance(one.outcome, Proved) and not one.corollary
            if one.obligation.name not in helpers
            and failed.isdisjoint(core := closure(one.depends_on, depends))
        }


def unproved_in(results: Iterable[ObligationResult]) -> set[str]:
    """Return the names of what has an obligation that is not proved."""
    return {r.obligation.name for r in results if not isinstance(r.verdict, Proved)}


def _claim_by_claim(answers: Sequence[Answer], open_: Sequence[int], first: Set[Key]) -> list[int]:
    """Return the positions of open answers, so that each claim gets a failing step before any two.

    Those for which the solver has found a state come first, since they most likely have one.
    """
    turns = Counter[tuple[bool, str]]()
    rank: dict[int, tuple[bool, int]] = {}
    for i in sorted(open_, key=lambda i: answers[i].obligation.key not in first):
        is_undecided = not isinstance(answers[i].outcome, Failed)
        kind = is_undecided, answers[i].obligation.name
        rank[i] = is_undecided, turns[kind]
        turns[kind] += 1
    return sorted(rank, key=rank.__getitem__)


def _size(answer: Answer) -> tuple[bool, int]:
    size = sum(map(size_of, answer.goal.task.formulas))
    return answer.obligation.kind == "assertion", size
