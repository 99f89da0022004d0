"""One proof for all steps that change a property's variables in the same way.

Many operations may update one shared variable alike, and each has an obligation for every property
that reads it. These differ only in their guards. If the negated goal contradicts the property and
the axioms without any guard, then it does so with every guard.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from accordant.model.term import symbols_of
from accordant.prove.goals import Task
from accordant.prove.theory import Finding

_OFTEN: Final = 6
"""A goal is tried without a guard once so many tasks have had it."""


class RepeatedGoals:
    """The goals that a prover has seen, and the proofs of those that need no guard."""

    def __init__(self) -> None:
        self._seen = Counter[object]()
        self._proofs: dict[object, Finding] = {}

    def proof(self, task: Task, prove_alone: Callable[[Task], Finding]) -> Finding | None:
        """Return a proof of a task's goal from the axioms and its own property, if one is known."""
        if not task.inductive or not task.guards:
            return None
        goal = task.formulas[task.guards :]
        key = task.obligation.name, goal
        self._seen[key] += 1
        if self._seen[key] == _OFTEN:
            symbols = frozenset().union(*map(symbols_of, goal))
            bare = replace(task, formulas=goal, guards=0, symbols=symbols, question=None)
            if (found := prove_alone(bare)).status == "unsat":
                self._proofs[key] = replace(found, seconds=0.0)
        return self._proofs.get(key)
