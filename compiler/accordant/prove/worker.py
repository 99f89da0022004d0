"""The worker side of parallel proving, in a local process or on another machine."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from accordant.deadline import Deadline
from accordant.prove.obligations import Task
from accordant.prove.prover import Effort, Finding, Prover, Theory


@dataclass(frozen=True, slots=True)
class Setup:
    """What all tasks have in common."""

    theory: Theory
    seed: int


@dataclass(frozen=True, slots=True)
class Question:
    """A task, with the cores of earlier proofs to look at first, and the seconds left."""

    number: int
    task: Task
    effort: Effort
    near: tuple[frozenset[str], ...]
    seconds: float


def begin(setup: Setup) -> Callable[[Question], Finding]:
    """Return what answers questions on one theory."""
    prover = Prover(setup.theory, setup.seed)

    def answer(question: Question) -> Finding:
        deadline = Deadline(question.seconds)
        return prover.prove(question.task, question.effort, question.near, deadline)

    return answer
