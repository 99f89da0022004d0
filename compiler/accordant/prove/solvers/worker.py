"""The worker side of parallel proving, in a local process or on another machine."""

import math
from collections.abc import Callable
from dataclasses import dataclass, replace

from accordant.deadline import Deadline
from accordant.prove.goals import Task
from accordant.prove.obligations import Failures
from accordant.prove.solvers.prover import Effort, Finding, Prover, Theory


@dataclass(frozen=True, slots=True)
class Setup:
    """What all tasks have in common."""

    theory: Theory
    seed: int


@dataclass(frozen=True, slots=True)
class Question:
    """A task, with the cores of earlier proofs to look at first, and the seconds left.

    No attempt begins after so much `work`, and those that have `failed` are not repeated.
    """

    number: int
    task: Task
    effort: Effort
    near: tuple[frozenset[str], ...]
    seconds: float
    work: float
    failed: Failures

    def answered_by(self, prover: Prover, deadline: Deadline) -> Finding:
        """Return what a prover finds until a deadline."""
        failed = dict(self.failed)
        limit = deadline if self.work == math.inf else deadline.after_work(self.work)
        found = prover.prove(self.task, self.effort, self.near, limit, frozenset(), failed)
        return found if found.status == "unsat" else replace(found, failed=failed)


def begin(setup: Setup) -> Callable[[Question], Finding]:
    """Return what answers questions on one theory."""
    prover = Prover(setup.theory, setup.seed)

    def answer(question: Question) -> Finding:
        return question.answered_by(prover, Deadline(question.seconds))

    return answer
