"""The prover's opinion: the product's own pipelines, without searches and with little patience."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from accordant.api.upgrade_proof import Attempt, _Proof
from accordant.cache import Cache
from accordant.deadline import OutOfTime, budget
from accordant.model.system import Model
from accordant.prove.obligations import Obligations, Task
from accordant.prove.prover import Effort
from accordant.prove.solve import NOT_ASKED, Answer, solve
from accordant.prove.verify import VerifyOptions, _settled, _Verification
from accordant.upgrade import Composed
from accordant.verdict import Obligation, ObligationResult, Proved

from tests.fuzz.walks import Key


def key_of(obligation: Obligation) -> Key:
    return obligation.name, obligation.action and obligation.action.name


class Quick(_Verification):
    """A verification with about so many `seconds` for each obligation, and no second turn.

    Of a claim that is `refuted`, only an obligation with a counterexample is tried. All its attempts
    should fail, so time runs out among the first; with `later` it begins at the next greater effort.
    """

    def __init__(
        self,
        model: Model,
        cache: Cache | None,
        seconds: float,
        refuted: Collection[Key] = (),
        later: bool = False,
    ) -> None:
        options = VerifyOptions(
            timeout=20 * seconds, cache=cache, search=False, instances=False, vacuity=False
        )
        super().__init__(model, options, lambda *_: None, lambda _: None, {})
        self.seconds, self.refuted, self.later = seconds, refuted, later
        self.answers: list[Answer] = []

    def _solve(
        self, work: Obligations, effort: Effort = "glance", *, noted: bool = False
    ) -> list[Answer]:
        found = {task: Answer(task, NOT_ASKED, (), 0.0) for task in work.tasks}

        def ask(tasks: list[Task], effort: Effort) -> set[str]:
            answers = solve(
                replace(work, tasks=tuple(tasks)),
                timeout=self.seconds * (1 + len(tasks)) / 2,
                cache=self.options.cache,
                effort=effort,
                fails_once=True,
            )
            found.update(zip(tasks, answers, strict=True))
            return {a.obligation.name for a in answers if not isinstance(a.outcome, Proved)}

        failed = set[str]()
        for task in work.tasks:
            if key_of(task.obligation) in self.refuted and task.obligation.name not in failed:
                failed |= ask([task], "on to short" if self.later else effort)
        rest = [t for t, answer in found.items() if answer.outcome is NOT_ASKED]
        ask([task for task in reversed(rest) if task.obligation.name not in failed], effort)
        return list(found.values())

    def _results(self, answers: list[Answer]) -> list[ObligationResult]:
        return [ObligationResult(a.obligation, _settled(a), a.seconds) for a in answers]

    def _answers(self) -> tuple[list[Answer], list[ObligationResult]]:
        self.answers, results = super()._answers()
        return self.answers, results


class QuickUpgrade(_Proof):
    """The proof of an upgrade from the versions' own invariants."""

    def _glance(self, model: Model) -> None:
        return None

    def _inferred(self, *_: object) -> Attempt:
        return self.unknown("nothing is inferred")


def upgrade_is_proved(composed: Composed, seconds: float) -> bool:
    options = VerifyOptions(search=False, instances=False, vacuity=False)
    try:
        with budget(seconds):
            return QuickUpgrade(composed, options, lambda *_: None).decide(0).proved
    except OutOfTime:
        return False
