"""Proving some claims with the largest inductive subset of candidate lemmas.

All open obligations go to `solve` together, so that workers can share them. See `fixpoint` for the
loop. At its end every remaining obligation has a proof from remaining properties alone.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence, Set
from dataclasses import dataclass, replace

from msgspec import structs

from accordant.cache import key_of
from accordant.deadline import OutOfTime, time_left
from accordant.model.system import Assertion, Model
from accordant.model.term import FALSE
from accordant.prove import VerifyOptions
from accordant.prove.goals import Goal
from accordant.prove.hypotheses import work_of
from accordant.prove.lemmas.fixpoint import Fixpoint
from accordant.prove.obligations import (
    Context,
    CounterexampleFinder,
    Effort,
    Failing,
    Obligations,
    Progress,
    Stopping,
    Strategy,
    exclusion,
)
from accordant.prove.quorums import prove_facts, usable
from accordant.prove.solving import NOT_ASKED, Answer, Failed, solve
from accordant.verdict import Obligation, ObligationResult, Proved

_LOOK = 2.0
"""The work for a small counterexample to an obligation, before the solver gets more time."""


@dataclass(frozen=True, slots=True)
class Filtered:
    """The candidates that were `kept`. They prove the other claims, unless some have `failed`.

    `obligations` counts those that needed a solver, now or in an earlier run. `proofs` are their
    results, and `phases` has for each the number of its model.
    """

    kept: frozenset[str]
    failed: tuple[Obligation, ...]
    obligations: int
    proofs: tuple[ObligationResult, ...] = ()
    phases: tuple[int, ...] = ()


class Houdini(Fixpoint[str, Goal]):
    """One model. All of its assertions and properties are required, except the `candidates`."""

    def __init__(
        self,
        model: Model,
        candidates: Set[str],
        options: VerifyOptions,
        progress: Progress,
        is_refuted: Callable[[], bool] = lambda: False,
    ) -> None:
        """`is_refuted` is asked before the solver's slower attempts. If it is true, they all fail.

        For a required claim, these include the look for a counterexample to induction.
        """
        self._is_refuted = is_refuted
        self._has_given_up = False
        self._model, self._candidates = model, frozenset(candidates)
        self._options, self._progress = options, progress
        progress(0, 1, "generating proof obligations")
        self._axioms = usable(model, prove_facts(model, options.cache))
        self._work = work_of(model, self._axioms)
        self._finder = CounterexampleFinder(Context(model, model.properties, self._axioms))
        self._dropped: set[str] = set()
        self._failed: dict[str, Obligation] = {}
        self._answers = {goal: Answer(goal, NOT_ASKED, (), 0.0) for goal in self._work.goals}

    def run(
        self, others: Sequence[tuple[Model, Callable[[str], bool]]] = (), *, finish: bool = False
    ) -> Filtered:
        """Filter the candidates.

        The `others` have further actions of the same system, and no initial states of their own.
        They have its properties by name, simplified for the states in which those actions apply.
        Each says which of them are its goals; every action needs every goal in one of them.

        It ends at the first failure of a required claim. With `finish` it continues as if that
        claim held, so that the candidates are of use to a search for further lemmas.
        """
        failed = self._failed = {}
        parts, before = [self], -1
        while before != len(self._dropped) and (finish or not failed):
            before = len(self._dropped)
            for index in range(1 + len(others)):
                if failed and not finish:
                    break
                if index == len(parts):
                    parts.append(self._part(index, *others[index - 1]))
                parts[index]._filter(finish)
                if parts[index]._has_given_up:
                    return Filtered(frozenset(), tuple(failed.values()), 0)
        count = sum(len(part._answers) for part in parts)
        proved = [
            (number, ObligationResult(a.obligation, a.outcome, a.seconds, a.depends_on))
            for number, part in enumerate(parts)
            for a in part._answers.values()
            if isinstance(a.outcome, Proved)
        ]
        proofs, phases = tuple(one for _, one in proved), tuple(number for number, _ in proved)
        kept = self._candidates - self._dropped
        return Filtered(kept, tuple(failed.values()), count, proofs, phases)

    def _part(self, number: int, model: Model, is_goal: Callable[[str], bool]) -> Houdini:
        options = replace(self._options, hints=self._options.hints.in_phase(number))
        part = Houdini(model, self._candidates, options, self._progress, self._is_refuted)
        part._dropped = self._dropped
        part._failed = self._failed
        part._answers = {
            goal: answer
            for goal, answer in part._answers.items()
            if goal.obligation.kind == "assertion"
            or (goal.obligation.kind == "preserved" and is_goal(goal.obligation.name))
        }
        return part

    def _filter(self, finish: bool) -> None:
        """Solve until each obligation is dropped, has failed, or follows from what is left."""

        def is_stopped() -> bool:
            return self._has_given_up or (bool(self._failed) and not finish)

        self._settle(self._remaining, self._attempt, is_stopped)

    def _remaining(self) -> list[str]:
        """Forget the answers about dropped claims, and return the claims that have not failed."""
        answers = self._answers.items()
        self._answers = {g: a for g, a in answers if g.obligation.name not in self._dropped}
        names = dict.fromkeys(goal.obligation.name for goal in self._answers)
        return [name for name in names if name not in self._failed]

    def _attempt(self, claims: Sequence[str]) -> list[tuple[str, Goal]]:
        due = {goal for _, goal in self._open_goals(claims)}
        answers = self._solve(
            [a for goal, a in self._answers.items() if goal in due],
            "normal",
            self._remaining_finder().failing,
        )
        self._answers.update((answer.goal, answer) for answer in answers)
        open_ = [one.goal for one in answers if not _holds(one) and one.outcome != NOT_ASKED]
        return [(goal.obligation.name, goal) for goal in self._failures(open_)]

    def _goals_of(self, claim: str) -> list[Goal]:
        return [goal for goal in self._answers if goal.obligation.name == claim]

    def _core_of(self, goal: Goal) -> frozenset[str] | None:
        answer = self._answers[goal]
        return answer.depends_on if _holds(answer) else None

    def _is_dropped(self, claim: str) -> bool:
        return claim in self._dropped

    def _give_up(self, claim: str, goal: Goal) -> None:
        if claim in self._candidates and not self._has_given_up:
            self._dropped.add(claim)
        else:
            self._failed[claim] = goal.obligation

    def excludes(self, names: Set[str]) -> bool:
        """Whether the properties show that one of these actions is never enabled."""
        work = self._current()
        goals = (exclusion(work, a) for a in work.model.actions if a.name in names)
        open_ = [Answer(goal, NOT_ASKED, (), 0.0) for goal in goals]
        cache = self._options.cache
        dropped = [one.name in self._dropped for one in self._model.properties]
        key = key_of("not excluded", self._model.without_instances, dropped, {*names})
        if not open_ or (cache is not None and cache.find(key, frozenset()) is not None):
            return False
        is_excluded = any(map(_holds, self._solve(open_, "normal", self._enabled)))
        if cache is not None and not is_excluded and time_left() > 0:
            cache.store(key, ())
        return is_excluded

    def _enabled(self, exclusions: Iterable[Obligation]) -> Iterator[Obligation]:
        """Yield those whose action is enabled in some state that has all remaining properties."""
        context = self._remaining_finder().context
        actions = {action.name: action for action in self._model.actions}
        for one in exclusions:
            assert one.action is not None
            never = (Assertion(one.name, FALSE),)
            action = structs.replace(actions[one.action.name], assertions=never)
            model = structs.replace(context.model, actions=(action,))
            finder = CounterexampleFinder(Context(model, context.hypotheses, self._axioms))
            if any(finder.failing([Obligation("assertion", one.name, action)])):
                yield one

    def _failures(self, open_: Sequence[Goal]) -> list[Goal]:
        """Return obligations to give up on; those that more effort proves get their new answers.

        The cheapest reasons come first, since one dropped lemma changes all later questions.
        """
        answers = self._answers
        false = [
            goal
            for goal in open_
            if isinstance(answers[goal].outcome, Failed)
            and goal.obligation.name in self._candidates
        ]
        if false or not open_:
            return false
        is_required = any(goal.obligation.name not in self._candidates for goal in open_)
        if is_required and self._is_refuted():
            self._has_given_up = True
            return [*open_]
        finder = self._remaining_finder()
        declared = {p.name for p in finder.context.hypotheses}
        for goal in open_:
            obligation = goal.obligation
            if obligation.kind == "assertion" or obligation.name in declared:
                if finder.find(obligation, _LOOK) is None:
                    break
                false.append(goal)
        efforts: tuple[Effort, ...] = () if false else ("high only", "highest only")
        for effort in efforts:
            if open_ and self._is_refuted():
                self._has_given_up = True
                return [*open_]
            found = self._solve([answers[goal] for goal in open_], effort)
            for goal, answer in zip(open_, found, strict=True):
                answers[goal] = answer
            open_ = [goal for goal in open_ if not _holds(answers[goal])]
            if false := [
                goal
                for goal in open_
                if effort == efforts[-1] or goal.obligation.name in self._candidates
            ]:
                break
        return false

    def _remaining_finder(self) -> CounterexampleFinder:
        properties = tuple(p for p in self._model.properties if p.name not in self._dropped)
        return self._finder.with_hypotheses(properties)

    def _current(self) -> Obligations:
        return self._work.assuming(self._work.names - self._dropped)

    def _solve(
        self, earlier: Sequence[Answer], effort: Effort, failing: Failing = lambda some: ()
    ) -> list[Answer]:
        done, options = 0, self._options

        def count(answer: Answer) -> None:
            nonlocal done
            done += 1
            self._progress(done, len(earlier), "proving the obligations")

        if time_left() <= 0:
            raise OutOfTime
        return solve(
            replace(self._current(), goals=tuple(answer.goal for answer in earlier)),
            resources=options.resources,
            strategy=Strategy(effort=effort, failing=failing),
            stopping=Stopping(
                timeout=min(options.timeout, time_left()), fails_once=effort == "normal"
            ),
            on_result=count,
        )


def _holds(answer: Answer) -> bool:
    return isinstance(answer.outcome, Proved)
