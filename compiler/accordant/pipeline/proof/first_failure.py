"""The first obligation that fails, among some of which one is expected to.

`induction` is built to prove everything. For an edited spec one failure is enough, and the prover
takes far longer to give up than a search takes to find a failing step. So the search comes first.
"""

from __future__ import annotations

from collections.abc import Container, Sequence
from dataclasses import replace
from enum import IntEnum, auto
from functools import cached_property
from math import inf
from typing import Final

from accordant.cache import Cache
from accordant.deadline import allowance
from accordant.finite.domains.integers import has_computed_values
from accordant.model.claims import assertions_of
from accordant.model.system import Axiom, Model
from accordant.prove.counterexample import Context, CounterexampleFinder
from accordant.prove.goals import Goal
from accordant.prove.obligations import Obligations
from accordant.prove.solve import NOT_ASKED, Failed, solve
from accordant.verdict import EditResult, Proved

_GLANCE: Final = 0.1
_LOOK: Final = 1.0
"""The work of looking for a failing step, before and after the prover's first attempts."""

_LONG_ATTEMPTS: Final = 2.0
"""The work of the prover's further attempts at one obligation."""


class Attempts(IntEnum):
    """How much is tried: no prover, its first attempts, or also further ones."""

    BRIEF = auto()
    SHORT = auto()
    ALL = auto()


class Goals:
    """Some obligations of a `model`, whose proved `facts` may be used."""

    def __init__(
        self, model: Model, facts: Sequence[Axiom], work: Obligations, cache: Cache
    ) -> None:
        self._model = model
        self._facts = tuple(facts)
        self._work = work
        self._cache = cache
        self._hard: dict[bool, list[Goal]] = {}
        """What the brief attempts have left open, of the first goals and of the others."""

    def first_failure(self, first: Container[str], attempts: Attempts) -> EditResult | None:
        """Return what is not proved, if anything. The claims of `first` are decided first."""
        for is_first in (True, False):
            if is_first not in self._hard:
                goals = [g for g in self._work.goals if (g.obligation.name in first) == is_first]
                failed, self._hard[is_first] = self._briefly(goals)
                if failed is not None:
                    return EditResult("caught", failed.obligation.name)
            hard = self._hard[is_first]
            if hard and attempts is Attempts.BRIEF:
                return EditResult("undecided", hard[0].obligation.name)
            if (failure := self._by_prover(hard, attempts)) is not None:
                return failure
        return None

    def _briefly(self, goals: Sequence[Goal]) -> tuple[Goal | None, list[Goal]]:
        """Return a goal that fails, if one is seen to, and the goals that are still open."""
        light = self._work.light
        every = self._work.names
        hard = []
        for goal in (goal for goal in goals if light.cached(goal, every, self._cache) is None):
            if light.was_hard(goal, self._cache):  # the cache has the prover's proof
                hard.append(goal)
                continue
            status = light.prove(goal, every, allowance(inf)).status
            if status == "unsat":
                continue
            if status == "sat" or self._has_failing_step(goal, _GLANCE):
                return goal, []
            if status == "unknown":
                hard.append(goal)
            elif not self._is_proved_after_all(goal):
                return goal, []
        return None, hard

    def _is_proved_after_all(self, goal: Goal) -> bool:
        """Whether the prover's first attempts prove a goal that is `probably sat`.

        A proof may need a law of sets, lists or counters that the light encoding lacks. Every edit
        of its handler would then seem to be caught.
        """
        alone = replace(self._work, goals=(goal,))
        (answer,) = solve(alone, timeout=inf, cache=self._cache, effort="low", light=False)
        return isinstance(answer.outcome, Proved)

    def _by_prover(self, goals: Sequence[Goal], attempts: Attempts) -> EditResult | None:
        while goals:
            some = replace(self._work, goals=tuple(goals))
            answers = solve(
                some,
                timeout=inf,
                cache=self._cache,
                effort="low",
                first_failure=True,
                light=False,
            )
            goals = [answer.goal for answer in answers if answer.outcome is NOT_ASKED]
            for answer in answers:
                if isinstance(answer.outcome, Proved) or answer.outcome is NOT_ASKED:
                    continue
                name = answer.obligation.name
                if isinstance(answer.outcome, Failed) or self._has_failing_step(answer.goal, _LOOK):
                    return EditResult("caught", name)
                if attempts is Attempts.ALL:
                    alone = replace(self._work, goals=(answer.goal,))
                    (answer,) = solve(alone, timeout=inf, most=_LONG_ATTEMPTS, light=False)
                if not isinstance(answer.outcome, Proved):
                    is_false = isinstance(answer.outcome, Failed)
                    return EditResult("caught" if is_false else "undecided", name)
        return None

    def _has_failing_step(self, goal: Goal, work: float) -> bool:
        obligation = goal.obligation
        return obligation.name in self._searched and self._finder.has_counterexample(
            obligation, work
        )

    @cached_property
    def _searched(self) -> frozenset[str]:
        """The claims for which a failing step can be looked for: not those of the encoding."""
        model = self._model
        # The evaluator needs guards on integers, which a step of a liveness proof may lack.
        if any(action.is_probe for action in model.actions) and has_computed_values(model):
            return frozenset()
        return frozenset(one.name for one in (*model.properties, *assertions_of(model)))

    @cached_property
    def _finder(self) -> CounterexampleFinder:
        return CounterexampleFinder(
            Context(self._model, self._model.properties, self._facts)
        ).shallow()
