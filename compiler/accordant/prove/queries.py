"""Single attempts of the prover with a small budget. Houdini makes many, and many of them fail."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from accordant.deadline import Deadline
from accordant.prove.attempts import Attempt
from accordant.prove.collection_laws import Strength
from accordant.prove.engines import LONGEST, Engines
from accordant.prove.obligations import Hypothesis, Obligations, Task, has_sums
from accordant.prove.selection import Hypotheses, Selector
from accordant.prove.sum_lemmas import Depth
from accordant.prove.theory import Theory

_BUDGET = 300_000
"""The solver's steps for one query, times the square of the depth."""


class Strategy(NamedTuple):
    """The lemmas about sums, and whether quantifiers are instantiated by E-matching alone.

    `laws` are those about lists, and `effort` multiplies the budget.
    """

    depth: Depth = Depth.STEP
    matching: bool = True
    laws: Strength = Strength.ELEMENTS
    effort: int = 1


class Queries:
    """Attempts whose caller chooses the hypotheses and the strategy."""

    def __init__(self, work: Obligations) -> None:
        theory = Theory.of(work)
        self._engines, self._selector = Engines(theory, 0), Selector(theory)
        self._engines.integers = True
        self._failed: set[tuple[str, Hypotheses, Attempt]] = set()

    def core(
        self, task: Task, given: Iterable[Hypothesis], strategy: Strategy, deadline: Deadline
    ) -> frozenset[str] | None:
        """Return the digests of the hypotheses that a proof uses; None if none is found.

        Raises `OutOfTime`.
        """
        usable = (*self._selector.usable(task), *(given if task.inductive else ()))
        hypotheses = tuple({hypothesis.digest: hypothesis for hypothesis in usable}.values())
        sums = any(map(has_sums, (*task.formulas, *(h.formula for h in hypotheses))))
        depth = strategy.depth if sums else Depth.STEP
        attempt = Attempt(
            (),
            "all",
            "both ways" if strategy.matching else "z3",
            _BUDGET * strategy.effort * depth**2,
            total=True,
            sums=depth,
            laws=strategy.laws,
        )
        if (task.digest, hypotheses, attempt) in self._failed:
            return None
        deadline.check()
        outcome = self._engines.run(task, hypotheses, attempt, min(deadline.remaining, LONGEST))
        if outcome.status == "unsat":
            return outcome.core
        deadline.check()
        self._failed.add((task.digest, hypotheses, attempt))
        return None
