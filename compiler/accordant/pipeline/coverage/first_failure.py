"""The first obligation that fails, among some of which one is expected to.

`induction` is built to prove everything. For an edited spec one failure is enough. Most obligations
still follow from the few hypotheses that they needed before, so those are tried first. Any other is
likely to fail, and the small instance shows that far sooner than the prover gives up.
"""

from collections.abc import Container, Mapping, Sequence
from dataclasses import replace
from enum import IntEnum, auto
from functools import cached_property
from math import inf
from typing import Final

from accordant.cache import Cache
from accordant.deadline import allowance
from accordant.finite.domains import has_computed_values
from accordant.model.claims import assertions_of
from accordant.model.system import Axiom, Model
from accordant.prove.goals import Goal
from accordant.prove.obligations import (
    Context,
    CounterexampleFinder,
    Effort,
    Obligations,
    Resources,
    Stopping,
    Strategy,
    Theory,
)
from accordant.prove.solvers import Prover
from accordant.prove.solving import solve
from accordant.verdict import EditResult, Key, Proved

_LOOK: Final = 1.0
"""The work of looking for a failing step in the larger instances."""

_AS_BEFORE: Final = 0.3
"""The work of proving an obligation from the hypotheses that it needed before the edit."""

_LONG_ATTEMPTS: Final = 2.0
"""The work of the prover's further attempts at one obligation."""


class Attempts(IntEnum):
    """How much is tried: no prover, its first attempts, or also further ones."""

    BRIEF = auto()
    SHORT = auto()
    ALL = auto()


class Goals:
    """Some obligations of a `model`, whose proved `facts` may be used.

    `uses` has the hypotheses that each obligation needed before the edit. They are only hints.
    """

    def __init__(
        self,
        model: Model,
        facts: Sequence[Axiom],
        work: Obligations,
        cache: Cache,
        uses: Mapping[Key, frozenset[str]],
    ) -> None:
        self._model = model
        self._facts = tuple(facts)
        self._work = work
        self._cache = cache
        self._uses = uses

    def first_failure(self, first: Container[str], attempts: Attempts) -> EditResult | None:
        """Return what is not proved, if anything.

        All goals get the cheap attempts before any gets a long one, those of `first` leading.
        """
        doubtful: list[Goal] = []
        for is_first in (True, False):
            goals = [g for g in self._work.goals if (g.obligation.name in first) == is_first]
            hard = self._briefly(goals)
            searched = (goal.obligation for goal in hard if goal.obligation.name in self._searched)
            if (failed := next(self._finder.failing(searched), None)) is not None:
                return EditResult("caught", failed.name)
            doubtful += (goal for goal in hard if not self._is_proved_soon(goal, attempts))
        for goal in doubtful:
            status = "unknown" if attempts is Attempts.BRIEF else self._at_length(goal, attempts)
            if status != "unsat":
                name = goal.obligation.name
                return EditResult("caught" if status == "sat" else "undecided", name)
        return None

    def are_easy(self) -> bool:
        """Whether the briefest attempts prove all goals."""
        hard = self._briefly(self._work.goals)
        return all(self._is_proved_soon(goal, Attempts.BRIEF) for goal in hard)

    def _briefly(self, goals: Sequence[Goal]) -> list[Goal]:
        """Return the goals that have no stored proof, and none from the hypotheses of before."""
        light = self._work.light
        every = self._work.names
        hard = []
        stored = []
        for goal in (goal for goal in goals if light.cached(goal, every, self._cache) is None):
            if light.was_hard(goal, self._cache):  # the cache has the prover's proof
                stored.append(goal)
                continue
            if light.attempt(goal, self._used_before(goal), allowance(inf)) is None:
                hard.append(goal)
        if stored:
            some = replace(self._work, goals=tuple(stored))
            answers = solve(
                some,
                resources=Resources(cache=self._cache),
                strategy=Strategy(effort="minimal", light=False),
                stopping=Stopping(timeout=inf),
            )
            hard += (one.goal for one in answers if not isinstance(one.outcome, Proved))
        return hard

    def _used_before(self, goal: Goal) -> frozenset[str]:
        obligation = goal.obligation
        return self._work.names & {obligation.name, *self._uses.get(obligation.key, ())}

    def _is_proved_soon(self, goal: Goal, attempts: Attempts) -> bool:
        """Whether the light encoding proves a goal, or the prover with the hypotheses of before."""
        if self._work.light.prove(goal, self._work.names, allowance(inf)) is not None:
            return True
        unused = frozenset(one.name for one in self._model.properties) - self._used_before(goal)
        return (
            attempts is not Attempts.BRIEF
            and self._status(goal, "normal", _AS_BEFORE, unused) == "unsat"
        )

    def _at_length(self, goal: Goal, attempts: Attempts) -> str:
        """Look for a proof and for a failing step by turns."""
        status = self._status(goal, "low", _LOOK)
        if status in ("unsat", "sat"):
            return status
        if self._has_failing_step(goal, _LOOK):
            return "sat"
        return self._status(goal, "high", _LONG_ATTEMPTS) if attempts is Attempts.ALL else status

    def _status(
        self, goal: Goal, effort: Effort, work: float = inf, without: frozenset[str] = frozenset()
    ) -> str:
        """Return the prover's answer, `without` some hypotheses."""
        if goal.task.is_unchanged:
            return "unsat"
        return self._prover.prove(goal.task, effort, (), allowance(work), without).status

    @cached_property
    def _prover(self) -> Prover:
        return Prover(Theory.of(self._work), seed=0)

    def _has_failing_step(self, goal: Goal, work: float) -> bool:
        obligation = goal.obligation
        return obligation.name in self._searched and self._finder.find(obligation, work) is not None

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
        return CounterexampleFinder(Context(self._model, self._model.properties, self._facts))
