"""The first obligation that fails, among some of which one is expected to.

`induction` is built to prove everything. For an edited spec one failure is enough. Most obligations
still follow from the few hypotheses that they needed before, so those are tried first. Any other is
likely to fail, and a search finds a failing step far sooner than the prover gives up.
"""

from collections.abc import Container, Mapping, Sequence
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
from accordant.prove.request import Resources, Stopping, Strategy
from accordant.prove.solve import solve
from accordant.prove.solvers.prover import Prover
from accordant.prove.theory import Effort, Theory
from accordant.verdict import EditResult, Key, Proved

_GLANCE: Final = 0.1
_LOOK: Final = 1.0
"""The work of looking for a failing step, before and after the prover's first attempts."""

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
        doubtful = []
        for is_first in (True, False):
            goals = [g for g in self._work.goals if (g.obligation.name in first) == is_first]
            failed, hard = self._briefly(goals)
            if failed is not None:
                return EditResult("caught", failed.obligation.name)
            for goal in hard:
                if attempts is not Attempts.BRIEF and self._is_proved_as_before(goal):
                    continue
                status = self._at_a_glance(goal)
                if status == "sat":
                    return EditResult("caught", goal.obligation.name)
                if status != "unsat":
                    doubtful.append(goal)
        for goal in doubtful:
            status = "unknown" if attempts is Attempts.BRIEF else self._at_length(goal, attempts)
            if status != "unsat":
                name = goal.obligation.name
                return EditResult("caught" if status == "sat" else "undecided", name)
        return None

    def are_easy(self) -> bool:
        """Whether the briefest attempts prove all goals."""
        return all(self._briefly([goal]) == (None, []) for goal in self._work.goals)

    def _briefly(self, goals: Sequence[Goal]) -> tuple[Goal | None, list[Goal]]:
        """Return a goal that fails, if one is seen to, and the goals that are still open."""
        light = self._work.light
        every = self._work.names
        hard = []
        stored = []
        for goal in (goal for goal in goals if light.cached(goal, every, self._cache) is None):
            if light.was_hard(goal, self._cache):  # the cache has the prover's proof
                stored.append(goal)
                continue
            if light.attempt(goal, self._used_before(goal), allowance(inf)) is not None:
                continue
            status = light.prove(goal, every, allowance(inf)).status
            if status == "unknown":
                hard.append(goal)
            elif status == "sat" or (status == "probably sat" and self._fails_after_all(goal)):
                return goal, []
        if stored:
            some = replace(self._work, goals=tuple(stored))
            answers = solve(
                some,
                resources=Resources(cache=self._cache),
                strategy=Strategy(effort="minimal", light=False),
                stopping=Stopping(timeout=inf),
            )
            hard += (one.goal for one in answers if not isinstance(one.outcome, Proved))
        return None, hard

    def _used_before(self, goal: Goal) -> frozenset[str]:
        obligation = goal.obligation
        return self._work.names & {obligation.name, *self._uses.get(obligation.key, ())}

    def _fails_after_all(self, goal: Goal) -> bool:
        """Whether a goal that is `probably sat` has a failing step, or no short proof.

        A proof may need a law of sets, lists or counters that the light encoding lacks. Every edit
        of its handler would otherwise seem to be caught.
        """
        return self._has_failing_step(goal, _GLANCE) or self._status(goal, "low") != "unsat"

    def _is_proved_as_before(self, goal: Goal) -> bool:
        unused = frozenset(one.name for one in self._model.properties) - self._used_before(goal)
        return self._status(goal, "normal", _AS_BEFORE, unused) == "unsat"

    def _at_a_glance(self, goal: Goal) -> str:
        """Look briefly for a failing step; return "sat" if there is one."""
        status = self._work.light.decide_large(goal, self._work.names, allowance(inf))
        if status == "probably sat":
            return "sat" if self._fails_after_all(goal) else "unsat"
        return "sat" if status == "unknown" and self._has_failing_step(goal, _GLANCE) else status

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
