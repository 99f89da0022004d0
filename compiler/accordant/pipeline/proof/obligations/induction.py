"""The verdict on each obligation of one model: a proof, a counterexample to induction, or neither.

The prover is slow to give up on a false obligation, so the small instance is asked first, about all
that have no stored proof. `solve` gives the others their first attempts. What these leave open is
asked in larger instances, and only then gets the long attempts.

Facts about quorums that are not proved are not used. An unsat core need not be minimal, so a proof
that depends on an unproved claim is tried again without it.

A spec with payloads is first proved with opaque ones; see `lower.payloads`. If that fails, the
obligations that it leaves open are decided on the spec's own model.
"""

import time
from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import replace
from enum import Enum, auto
from functools import cached_property, partial
from itertools import groupby
from typing import Final, NamedTuple

from msgspec import structs

from accordant.cache.hints import Hints
from accordant.deadline import Deadline, allowance
from accordant.finite.domains import has_integers
from accordant.model.claims import selects_all
from accordant.model.system import Model
from accordant.model.term import size_of
from accordant.prove import Splitter, VerifyOptions, is_given_up
from accordant.prove.goals import Goal
from accordant.prove.hypotheses import advised, lacks_hints, work_of
from accordant.prove.obligations import (
    NOBODY,
    DerivedLemmas,
    Effort,
    Failing,
    Findings,
    Obligations,
    Observer,
    StillOpen,
    Stopping,
    Strategy,
    uses_sums,
)
from accordant.prove.quorums import prove_facts, usable
from accordant.prove.solving import (
    IN_PARTS,
    NOT_ASKED,
    Answer,
    Corollaries,
    Failed,
    Hint,
    closure,
    dependencies,
    key_for,
    solve,
)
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
)
lazy from accordant.modelcheck.bugs import SearchOptions, ViolationSearch
lazy from accordant.prove.obligations import GLANCE, Context, CounterexampleFinder

_Found = dict[int, Verdict]

_PROVING: Final = "proving the obligations"

UNSETTLED: Final = Unknown(
    "a derived lemma may prove it, but their selection did not end", cause=Cause.STOPPED_EARLY
)

_BROKEN: Final = Failed("a step breaks it")

_BEFORE_PROVER: Final = 1.0
"""The work for the small instance before E-matching, which is quicker where obligations hold."""

_FIRST_LOOK: Final = 2.0
"""The work for a counterexample to what the first attempts leave open, before the solver gets more.
Where one is not found the others wait until after that, since there may be proofs."""

_REPROOFS: Final = 60.0
"""The work for proofs that do without what has failed."""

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


class Until(Enum):
    """The first sign at which an attempt at a whole proof ends, the latest first."""

    STEP = auto()
    """An obligation has a counterexample."""
    FAILURE = auto()
    """An obligation has a counterexample, or is undecided after all attempts."""
    HARD = auto()
    """One would need the solver's highest effort."""
    UNSAVED = auto()
    """One is proved neither by the cache, nor by its hint, nor in the light encoding."""


class Obstacle(NamedTuple):
    """What has ended an attempt at a whole proof. That may be a `failing` obligation."""

    failing: Key | None = None


class Induction:
    """The obligations of one `model`. `abstraction` is set if opaque payloads prove them all.

    With `until`, the work ends at the first `obstacle` of that kind, and decides nothing.
    """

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
        self.observer = observer
        self.progress = progress = observer.progress
        self.findings = findings or Findings()
        self.lemmas = lemmas or DerivedLemmas()
        self.answered = {} if answered is None else answered
        self.obstacle: Obstacle | None = None
        self._until = until
        self._ends_if_hard = until is Until.HARD
        self._only_replays = until is Until.UNSAVED
        self.start = time.monotonic()
        progress(0, 1, "proving facts about quorums")
        self.facts = prove_facts(model, options.cache)
        self.axioms = usable(model, self.facts)
        self.abstraction: Induction | None = None
        self._first_look = min(_FIRST_LOOK, options.counterexample_seconds)
        self._steps: dict[Key, ObligationResult] = {}
        self._unasked: set[Key] = set()  # in the small instance
        self._looked_at: set[Key] = set()  # for which no counterexample was found
        self._open_parts: dict[Key, OpenPart] = {}
        self._proofs: dict[Key, Answer] = {}  # of an abstraction that does not prove everything

    @cached_property
    def work(self) -> Obligations:
        """The obligations for the prover."""
        self.progress(0, 1, "generating proof obligations")
        return work_of(self.model, self.axioms, counted=True)

    @cached_property
    def _corollaries(self) -> Corollaries:
        return Corollaries(self.work, self.solve)

    @property
    def failing_steps(self) -> tuple[ObligationResult, ...]:
        """The counterexamples to induction so far."""
        return (*self._steps.values(),)

    @property
    def has_ended(self) -> bool:
        """Whether there is an `obstacle`, or a quick run has its failing step."""
        return self.obstacle is not None or (self.options.ends_at_step and bool(self._steps))

    @property
    def left(self) -> float:
        """The seconds that are left."""
        return max(0.0, self.options.timeout - (time.monotonic() - self.start))

    @property
    def helpers(self) -> set[str]:
        """The names of the invariants that the encoding adds."""
        return {*self.work.names} - {p.name for p in self.model.properties}

    @cached_property
    def finder(self) -> CounterexampleFinder:
        """What looks for small counterexamples to obligations."""
        return CounterexampleFinder(Context(self.model, self.model.properties, self.axioms))

    @cached_property
    def search(self) -> ViolationSearch:
        """What looks for executions."""
        return ViolationSearch(
            self.model, SearchOptions(seed=self.options.seed), begun=self.findings.search
        )

    def decided(self, abstract: Model | None = None) -> Decided:
        """Decide the selected obligations, first in the `abstract` model if there is one."""
        other = None if abstract is None else _Abstraction(abstract, self)
        if not self._only_replays:
            self._ask_instance(other or self)
        if self.has_ended:
            return Decided([], [], {}, None)
        answers, results = self._answers() if other is None else self._answers_with(other)
        if self._until in (Until.FAILURE, Until.HARD) and unproved_in(results):
            self.obstacle = self.obstacle or Obstacle()
        depends = dependencies(answers)
        covered = self._covered(depends)
        decided = Decided([], [], depends, covered)
        if self.has_ended:
            return decided
        given = {answer.obligation.key for answer in answers}
        for goal in (
            self.abstraction or self
        ).work.goals:  # a missing verdict would pass as a proof
            is_due = covered is None or self._is_selected(goal.obligation, covered)
            assert goal.obligation.key in given or not is_due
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
        seconds: float = float("inf"),
        parts: bool = False,
        failing: Failing = lambda obligations: (),
        hints: Hints | None = None,
    ) -> list[Answer]:
        """Prove some goals. Those that are `noted` are obligations of the model's own claims.

        Goals that are `parts` of one obligation are tried until one fails.
        """
        done = 0
        limit = Deadline(self.left).within(seconds)
        is_long = effort not in ("none", "minimal", "normal")
        ends_at_open = (
            self._ends_if_stuck if is_long else self.options.ends_at_step and effort == "normal"
        )

        def count(answer: Answer) -> None:
            nonlocal done
            done += 1
            if noted:
                self._note(answer.goal, self._verdict(answer), answer.seconds)
                if self._only_replays and not isinstance(answer.outcome, Proved):
                    self.obstacle = Obstacle()
                else:
                    self._look_early(answer)
            self.progress(done, len(work.goals), _PROVING)

        self.progress(0, len(work.goals), _PROVING)
        with timed("obligations"):
            return solve(
                work,
                resources=replace(self.options.resources, hints=hints or self.options.hints),
                strategy=Strategy(effort=effort, first=self.findings.suspects, failing=failing),
                stopping=Stopping(
                    timeout=max(0.1, limit.seconds_left),
                    first_failure=parts or (noted and ends_at_open),
                    is_ended=lambda: self.has_ended,
                ),
                on_result=count,
            )

    @property
    def _ends_if_stuck(self) -> bool:
        """Whether the long attempts end at the first obligation that they do not prove."""
        return self.options.ends_at_step or self._until is not None or bool(self._steps)

    def _limited(self, outer: Deadline, work: float, share: float) -> Deadline:
        """Return a limit for the prover. The work of other processes can only be timed."""
        alone = self.options.jobs == 1 and self.options.pool is None
        return outer.after_work(work).within(min(share * self.left, self.left if alone else work))

    def _note(self, goal: Goal, verdict: Verdict, seconds: float) -> None:
        self.answered[goal.obligation.key] = ObligationResult(goal.obligation, verdict, seconds)

    # --- what is selected ---------------------------------------------------------------------

    def _answers_with(self, other: _Abstraction) -> tuple[list[Answer], list[ObligationResult]]:
        """Return the answers for the abstraction if they are all proofs, and else the model's."""
        answers, results = other._answers()
        self.obstacle = self.obstacle or other.obstacle
        if self.has_ended:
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
            found = self._first_attempts(goals)
            decided = [*zip(self._results(found), found, strict=False)]
            if self.has_ended:
                return [], []
            # A quick run has stopped at a hard goal. If that is proved, the others get their turn.
            tried = [pair for pair in decided if pair[1].outcome is not NOT_ASKED]
            decided = decided if unproved_in(result for result, _ in tried) else tried
            results += (result for result, _ in decided)
            answers += (answer for _, answer in decided)
            if self._until in (Until.FAILURE, Until.HARD) and unproved_in(results):
                return answers, results
            self._show_without_lemmas(answers, results)
            self._without_unproved(answers, results)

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
        for goal in goals:
            if goal.obligation.key in self._steps:
                solved[goal] = Answer(goal, _BROKEN, (), 0.0)
        solved |= self._as_saved([goal for goal in goals if goal not in solved])
        if not self._only_replays:
            solved |= self._corollaries.beforehand([g for g in goals if g not in solved], advise)
        work = replace(self.work, goals=tuple(goal for goal in goals if goal not in solved))
        if self._only_replays:
            solved |= {one.goal: one for one in self.solve(work, "none", noted=True)}
            return [] if self.has_ended else [solved[goal] for goal in goals]
        if advise is not None:
            solved |= {one.goal: one for one in self.solve(work, "minimal", noted=True)}
            if self.has_ended:
                return []
            hard = tuple(g for g in work.goals if not isinstance(solved[g].outcome, Proved))
            work = advise(replace(work, goals=hard))
            self.work = replace(self.work, model=work.model)  # greater efforts follow them too
        solved |= {one.goal: one for one in self.solve(work, noted=True, failing=self._failing)}
        if self.has_ended:
            return []
        open_ = {
            g.obligation.key: g for g in work.goals if not isinstance(solved[g].outcome, Proved)
        }
        if open_ and uses_sums(self.model) and not uses_sums(self.work.model):
            # Sizes were read as quorums, which loses their arithmetic.
            work = work_of(self.model, self.axioms)
            work = replace(work, goals=tuple(g for g in work.goals if g.obligation.key in open_))
            for one in self.solve(work, "high"):
                if isinstance(one.outcome, Proved):
                    solved[open_[one.obligation.key]] = one
        return [solved[goal] for goal in goals]

    def _as_saved(self, goals: Sequence[Goal]) -> dict[Goal, Answer]:
        """Prove the corollaries of the proof file, and what it has in parts."""

        def attempt(obligation: Obligation) -> str | None:
            hint = self.options.hints.get(key_for(self.work, obligation), Hint)
            return None if hint is None else hint.by

        names = dict.fromkeys(goal.obligation.name for goal in goals)
        saved = {name for name in names if attempt(Obligation("assertion", name, None))}
        solved = self._corollaries.again(goals, saved)
        for goal in goals:
            if goal not in solved and attempt(goal.obligation) == IN_PARTS:
                proof = self._splitter("none")(Answer(goal, NOT_ASKED, (), 0.0))
                solved |= {goal: proof} if isinstance(proof, Answer) else {}
        return solved

    def _splitter(self, effort: Effort) -> Splitter:
        solved = partial(self.solve, effort=effort, parts=True)
        return Splitter(self.model, self.axioms, self.work, solved, self.options.hints)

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
        work = self.options.counterexample_seconds
        for i in self._open(answers):
            if answers[i].obligation.key in self._looked_at or not self._refutes(
                answers[i], self._first_look
            ):
                break
        self._derive(answers, "normal")
        self._derive(answers, "high")
        hard = sorted(self._open(answers), key=lambda i: (_size(answers[i]), i))
        for group in (hard[:1], hard[1:]) if hard[3:] else (hard,):
            self._try(answers, "high only", group)
            self._derive(answers, "high")
            self._split(answers, group)
            stuck = [i for i in self._open(answers) if i in group]
            if stuck and self._ends_if_hard:
                self.obstacle = self.obstacle or Obstacle()
            is_refuted = [
                self._refutes(answers[i], work)
                for i in (stuck[:1] if self._ends_if_stuck else stuck)
            ]
            if self._ends_if_stuck and not all(is_refuted):
                break
        if not self.options.is_quick:
            self._try(answers, "highest only", hard)
            for i in self._open(answers):
                self._refutes(answers[i], work, is_uneven=True)
        return [] if self.has_ended else [self._result(one, self._verdict(one)) for one in answers]

    def _open(self, answers: Sequence[Answer]) -> list[int]:
        """Return the positions of the answers that were tried, without a proof or a step."""
        unproved = (i for i, one in enumerate(answers) if not isinstance(one.outcome, Proved))
        tried = (i for i in unproved if answers[i].outcome is not NOT_ASKED)
        return [i for i in tried if answers[i].obligation.key not in self._steps]

    def _result(self, answer: Answer, verdict: Verdict) -> ObligationResult:
        part = self._open_parts.get(answer.obligation.key) if isinstance(verdict, Unknown) else None
        return ObligationResult(answer.obligation, verdict, answer.seconds, part=part)

    def _split(self, answers: list[Answer], among: list[int]) -> None:
        """Prove in parts what the solver has given up on; update `answers` in place."""
        split = self._splitter("normal")
        for i in (i for i in self._open(answers) if i in among and is_given_up(answers[i])):
            if self.has_ended or self.left <= 0 or (self._open_parts and self._ends_if_stuck):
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
        if self._until in (None, Until.STEP) and is_stated and not self._open_parts:
            self.observer.announce(StillOpen(self.model, obligation, part))
        self._open_parts[obligation.key] = part

    def _derive(self, answers: list[Answer], effort: Effort) -> None:
        """Prove corollaries in one state. Only with integers is that likely to be easier."""
        if has_integers(self.model) and not self.has_ended:
            tried = {answers[i].obligation.name for i in self._open(answers)}
            others = self.work.names - tried | {name for _, name, _ in self._steps}
            self._corollaries.derive(answers, others, effort)

    def _try(self, answers: list[Answer], effort: Effort, among: list[int]) -> None:
        """Have the solver continue with claims that have no failing step; update `answers`."""
        failing = {name for _, name, _ in self._steps}
        open_ = (i for i in self._open(answers) if i in among)
        hard = [i for i in open_ if answers[i].obligation.name not in failing]
        if hard and self.left > 0 and not self.has_ended:
            goals = tuple(answers[i].goal for i in hard)
            again = self.solve(replace(self.work, goals=goals), effort, noted=True)
            for i, answer in zip(hard, again, strict=True):
                if answer.outcome is not NOT_ASKED:
                    answers[i] = answer

    def _verdict(self, answer: Answer) -> Verdict:
        if (step := self._steps.get(answer.obligation.key)) is not None:
            return step.verdict
        if not isinstance(answer.outcome, Failed):
            return answer.outcome
        if not self.lemmas.is_settled:
            return UNSETTLED
        was_asked = answer.obligation.key in self._looked_at or self.lemmas.steps is not None
        end = (
            ", but no counterexample small enough to show"
            if was_asked
            else "; no counterexample was looked for"
        )
        return Unknown(answer.outcome.reason + end, cause=Cause.MAY_FAIL)

    # --- counterexamples to induction ---------------------------------------------------------

    def _ask_instance(self, prover: Induction) -> None:
        """Find the steps that fail in the small instance, for goals without a stored proof."""
        if self.lemmas.steps is not None:
            self._take_steps(self.lemmas.steps)
            return
        if self.options.counterexample_seconds <= 0:
            return
        work, cache, names = prover.work, self.options.cache, self._covered({})
        actions = {action.name: action for action in self.model.actions}
        first = {action for _, _, action in self.findings.suspects}
        open_ = [
            structs.replace(one, action=one.action and actions[one.action.name])
            for goal in work.goals
            if names is None or self._is_selected(goal.obligation, names)
            if not (cache and work.light.is_stored(goal, work.names, cache))
            for one in (goal.obligation,)
        ]
        open_.sort(key=lambda one: one.key[2] not in first)
        self.progress(0, 1, "looking for a step that breaks a claim")
        end = allowance(_BEFORE_PROVER)
        for _, group in groupby(open_, lambda one: one.key[2]):
            if end.remaining <= 0:
                self._unasked.update(one.key for one in group)
            for obligation in self.finder.failing(group, GLANCE):
                if self._until is not None:
                    self.obstacle = Obstacle(obligation.key)
                else:
                    self._look(obligation, self.options.counterexample_seconds)
                if self.has_ended:
                    return

    def _take_steps(self, steps: Mapping[Key, Counterexample]) -> None:
        """Take the steps that a selection has found, if they fail in this model too."""
        actions = {action.name: action for action in self.model.actions}
        for (kind, name, action), found in steps.items():
            obligation = Obligation(kind, name, None if action is None else actions[action])
            is_wanted = self._of_the_spec(obligation) and self._may_be_selected(obligation)
            if is_wanted and self.finder.confirms(obligation, found):
                self._add_step(obligation, found)

    def _may_be_selected(self, obligation: Obligation) -> bool:
        """Whether it is no other action's, where only some actions are to be checked."""
        actions = {action.name for action in self.model.actions}
        is_by_action = bool(self.options.only) and actions.issuperset(self.options.only)
        return not is_by_action or obligation.key[2] in self.options.only

    def _failing(self, obligations: Iterable[Obligation]) -> Iterable[Obligation]:
        """Ask the small instance about what the light encoding leaves open, if not done yet."""
        return self.finder.failing((one for one in obligations if one.key in self._unasked), GLANCE)

    def _look_early(self, answer: Answer) -> None:
        """Ask larger instances at once about the first open obligation, if a step ends the work."""
        is_due = (self._until is not None or self.options.ends_at_step) and not self._looked_at
        if is_due and not isinstance(answer.outcome, Proved):
            self._refutes(answer, self._first_look)

    def _refutes(self, answer: Answer, work: float, *, is_uneven: bool = False) -> bool:
        """Look for a counterexample to an obligation, and return whether there is one."""
        obligation = answer.obligation
        if self.has_ended or self.lemmas.steps is not None or not self._of_the_spec(obligation):
            return False
        return work > 0 and self.left > 0 and self._look(obligation, work, is_uneven=is_uneven)

    def _look(self, obligation: Obligation, work: float, *, is_uneven: bool = False) -> bool:
        self.progress(0, 1, f"looking for a step that breaks {obligation.name}")
        found = (self.finder.find_uneven if is_uneven else self.finder.find)(obligation, work)
        if found is None:
            self._looked_at.add(obligation.key)
        elif self._until is not None:
            self.obstacle = Obstacle(obligation.key)
        else:  # it is reported ahead of the searches for executions
            self.observer.step(self.model, self._add_step(obligation, found))
        return found is not None

    def _add_step(self, obligation: Obligation, found: Counterexample) -> ObligationResult:
        result = ObligationResult(obligation, Refuted(found), 0.0)
        self._steps[obligation.key] = self.answered[obligation.key] = result
        return result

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
        again = [i for i in again if isinstance(answers[i].outcome, Proved)]
        if not again or self.left <= 0:  # they stay blocked
            return
        goals = tuple(self._plain_goals[answers[i].obligation.key] for i in again)
        found = self.solve(replace(self.work, goals=goals), failing=self.finder.failing)
        for i, answer in zip(again, found, strict=True):
            if isinstance(answer.outcome, Proved):
                answers[i] = answer
                results[i] = self._result(answer, answer.outcome)

    def _without_unproved(self, answers: list[Answer], results: Sequence[ObligationResult]) -> None:
        """Prove the dependents of unproved claims again without these; update `answers`.

        What can't be proved so is itself left out from then on, until all that is left depends on
        nothing else: the largest set that is inductive by itself, as far as the solver can tell
        (Cormac Flanagan and K. Rustan M. Leino, Houdini, an Annotation Assistant for ESC/Java,
        2001). An answer that is not replaced still says what it depends on.
        """
        out = unproved_in(results)
        until = self._limited(Deadline(None), _REPROOFS, _REPROOF_SHARE)
        while until.remaining > 0 and not self.options.ends_at_step:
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
            kept = tuple(claim for claim in self.model.properties if claim.name not in out)
            finder = self.finder.with_hypotheses(kept)
            with timed("obligations"):
                found = solve(
                    work,
                    resources=self.options.resources,
                    strategy=Strategy(effort="normal", failing=finder.failing),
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

    def __init__(self, abstract: Model, concrete: Induction) -> None:
        options = replace(concrete.options, timeout=_ABSTRACT_SHARE * concrete.left)
        lemmas = DerivedLemmas(concrete.lemmas.names, steps={})
        # Its steps are not the spec's, so only a hard obligation can end an attempt here.
        super().__init__(
            abstract, options, Observer(concrete.progress), concrete.findings, lemmas=lemmas
        )
        self._ends_if_hard = concrete._ends_if_hard
        self._only_replays = concrete._only_replays
        self._steps = concrete._steps
        self.concrete = concrete

    def _look_early(self, answer: Answer) -> None:
        """Look in the spec's own model, so that a caller who waits for a failure gets it now."""
        if not isinstance(answer.outcome, Proved):
            for goal in self.concrete.work.goals:
                if goal.obligation.key == answer.obligation.key:
                    self.concrete._look_early(replace(answer, goal=goal))
                    self.obstacle = self.concrete.obstacle

    @property
    def has_ended(self) -> bool:
        return self.obstacle is not None or self.concrete.has_ended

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


def _size(answer: Answer) -> tuple[bool, int]:
    size = sum(map(size_of, answer.goal.task.formulas))
    return answer.obligation.kind == "assertion", size
