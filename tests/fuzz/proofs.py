"""The prover's opinion: the product's own pipelines, without searches and with few attempts.

Effort is limited in attempts and solver steps, so a seed has the same outcome on a busy machine.
"""

import math
from collections import Counter
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from dataclasses import replace
from random import Random
from typing import Any
from unittest.mock import patch

from accordant.cache import Cache
from accordant.frontend import Compiled, abstracted
from accordant.lower.payloads import _PAYLOADS, _Inference
from accordant.model.system import Model
from accordant.options.stages import Stage
from accordant.pipeline.proof.lemmas.claims import VerifyOptions, _Verification
from accordant.pipeline.proof.obligations.induction import Induction
from accordant.pipeline.proof.stages.of_upgrade import Attempt, _Proof
from accordant.prove.goals.goal import Task
from accordant.prove.lemmas import houdini
from accordant.prove.lemmas.houdini import Houdini
from accordant.prove.obligations.generation import Obligations
from accordant.prove.solvers.engines import Engines, Outcome
from accordant.prove.solvers.prover import Effort, Finding, Prover
from accordant.prove.solving.scheduling import Answer
from accordant.upgrade import Composed
from accordant.verdict import Obligation, ObligationResult, Report

from tests.fuzz.walks import Key
from tests.prove.both import solve_apart, solve_both

OPTIONS = VerifyOptions(search=False, instances=False, vacuity=False)

_STEPS, _WORK = 60_000, 1_500
"""The budgets of an attempt by Z3, and of one by the prover's own instantiation."""


def key_of(obligation: Obligation) -> Key:
    return obligation.name, obligation.action and obligation.action.name


@contextmanager
def hasty(seed: int, refuted: Collection[Key] = ()) -> Iterator[None]:
    """Let the prover make only its first two attempts.

    Every attempt must fail on an obligation that is `refuted`. It gets two random ones instead.
    """
    random, prove, run = Random(seed), Prover.prove, Engines.run
    first, tried = 0, Counter[bool]()

    def briefly(prover: Prover, task: Task, effort: Effort, *rest: Any, **named: Any) -> Finding:
        nonlocal first
        first = 0
        if key_of(task.obligation) in refuted:
            first, effort = random.choice((0, random.randrange(12))), "high"
        tried.clear()
        try:
            return prove(prover, task, effort, *rest, **named)
        finally:
            tried.clear()

    def in_turn(engines: Engines, task: Task, hypotheses: Any, row: Any, seconds: float) -> Outcome:
        """With lists, one of the two is in the direct encoding."""
        direct = row.engine == "direct"
        turns = range(first, first + 2 - engines.collections.has_lists)
        tried[direct] += 1
        if tried[direct] - 1 not in turns:
            return Outcome("unknown", why="not tried")
        budget = min(row.budget, _WORK if row.is_model_based else _STEPS)
        return run(engines, task, hypotheses, row._replace(budget=budget), seconds)

    def failures(_: Houdini, open_):
        return list(open_)

    with (
        patch.object(Prover, "prove", briefly),
        patch.object(Engines, "run", in_turn),
        patch.object(Houdini, "_failures", failures),
        patch.object(houdini, "solve", solve_apart),
        patch("accordant.prove.solving.scheduling._BRIEF_WORK", math.inf),
    ):
        yield


def opaque_model(spec: Compiled) -> Model | None:
    """Return the abstraction, or else one that also hides what claims take apart.

    Random claims take nearly everything apart, and any choice of payloads has to be sound.
    """

    def most(inference: _Inference, protocol: Any) -> list[Any]:
        kept = {use.root for use in inference._concrete}
        kept |= {use.root for use in inference._opened} & {use.root for use in inference._computed}
        fields = (field for request in protocol.requests for field in request.fields)
        uses = dict.fromkeys(part.root for field in fields for part in field.type.components())
        return [use for use in uses if isinstance(use.type, _PAYLOADS) and use not in kept]

    if (found := abstracted(spec.protocol, spec.model)) is not None:
        return found
    with patch.object(_Inference, "payloads", most):
        return abstracted(spec.protocol, spec.model)


class Quick(Induction):
    """A verification that gives a claim up at its first open obligation, `refuted` ones first.

    Each obligation goes to both the prover and the light encoding.
    """

    def __init__(self, model: Model, cache: Cache | None, refuted: Collection[Key] = ()) -> None:
        super().__init__(model, replace(OPTIONS, cache=cache))
        self.refuted = refuted
        self.answers: list[Answer] = []

    def report(self) -> Report:
        return _Verification(self).report()

    def solve(self, work: Obligations, effort: Effort = "normal", **options: bool) -> list[Answer]:
        goals = sorted(work.goals, key=lambda g: key_of(g.obligation) in self.refuted)[::-1]
        ordered = replace(work, goals=tuple(goals))
        answers = solve_both(ordered, cache=self.options.cache, effort=effort, fails_once=True)
        found = {answer.goal: answer for answer in answers}
        return [found[goal] for goal in work.goals]

    def _results(self, answers: list[Answer]) -> list[ObligationResult]:
        return [ObligationResult(a.obligation, self._verdict(a), a.seconds) for a in answers]

    def _answers(self) -> tuple[list[Answer], list[ObligationResult]]:
        self.answers, results = super()._answers()
        return self.answers, results


class QuickUpgrade(_Proof):
    """The proof of an upgrade from the versions' own invariants."""

    def __init__(self, composed: Composed) -> None:
        skipped = frozenset({Stage.SEARCH, Stage.DERIVED})
        super().__init__(composed, replace(OPTIONS, skipped=skipped), lambda *_: None)

    def _safety(self, seconds: float) -> Attempt:
        try:
            return super()._safety(seconds)
        except _Enough:
            return self.unknown("the versions' invariants do not prove it")

    def _short_search(self, model: Model) -> None:
        raise _Enough


class _Enough(Exception):
    """Ends the proof of an upgrade before its slower ways."""
