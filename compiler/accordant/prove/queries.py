"""Single attempts of the prover with a small budget. Houdini makes many, and many of them fail."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import NamedTuple

from accordant.deadline import Deadline
from accordant.prove.collection_laws import Strength
from accordant.prove.obligations import Hypothesis, Obligations, Task, has_sums
from accordant.prove.prover import Effort, Prover, Theory, _Attempt
from accordant.prove.sum_lemmas import Depth

_BUDGET = 300_000
"""The solver's steps for one query, times the square of the depth."""

_LONGEST = 3600.0
"""The solver's time limit where the search has none."""


class Strategy(NamedTuple):
    """The lemmas about sums, and whether quantifiers are instantiated by E-matching alone.

    `laws` are those about lists, and `effort` multiplies the budget.
    """

    depth: Depth = Depth.STEP
    matching: bool = True
    laws: Strength = Strength.ELEMENTS
    effort: int = 1


class Queries(Prover):
    """A prover whose caller chooses the hypotheses and the strategy of each attempt."""

    def __init__(self, work: Obligations) -> None:
        theory = Theory.of(work)
        super().__init__(theory, 0)
        self._integers = True
        self._without_maps = self._direct = None
        self._next = _Attempt((), False, False, 0, 0)
        self._failed: set[tuple[str, _Attempt]] = set()

    def core(
        self, task: Task, given: Iterable[Hypothesis], strategy: Strategy, deadline: Deadline
    ) -> frozenset[str] | None:
        """Return the digests of the hypotheses that a proof uses; None if none is found.

        Raises `OutOfTime`.
        """
        usable = (*self._hypotheses(task), *(given if task.inductive else ()))
        hypotheses = tuple({hypothesis.digest: hypothesis for hypothesis in usable}.values())
        summing = {h.digest for h in hypotheses if has_sums(h.formula)}
        self._summing |= summing
        budget = _BUDGET * strategy.effort
        attempt = _Attempt(hypotheses, False, True, budget, 0, laws=strategy.laws)
        if strategy.matching:
            attempt = replace(attempt, form="both ways")
        if summing or any(map(has_sums, task.formulas)):
            attempt = replace(attempt, sums=strategy.depth, budget=budget * strategy.depth**2)
        if (task.digest, attempt) in self._failed:
            return None
        self._next = attempt
        until = time.monotonic() + min(deadline.remaining, _LONGEST)
        finding = self.prove(task, "glance", (), until)
        if finding.status == "unsat":
            return finding.core
        deadline.check()
        self._failed.add((task.digest, attempt))
        return None

    def _attempts_with_integers(
        self, task: Task, effort: Effort, near: Iterable[frozenset[str]]
    ) -> Iterator[_Attempt]:
        self._lemmas.clear()
        yield self._next

    _attempts_with_collections = _attempts_with_integers
