"""Drops the guesses that a few random walks refute.

A false guess, such as "the certificate that a task works on is always `Retired`", proves a great
deal. So the selection would try one after the other, and begin the proof of each.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import islice
from typing import Final

from accordant.deadline import Deadline, spend
from accordant.finite.successors import machine
from accordant.inference.derived.candidate import Candidate
from accordant.model.system import Model

_MANY: Final = 60
"""Fewer guesses cost the selection less than the walks would."""

_WORK: Final = 0.25
_EVALUATION: Final = 1e-6
"""The work in all, and that of evaluating one guess in one state."""

_EVERY: Final = 3
"""One state in so many is looked at, since a step changes little."""


def unrefuted(model: Model, guesses: Sequence[Candidate], deadline: Deadline) -> list[Candidate]:
    """Return the guesses that hold in some reachable states.

    Each variable of a guess must range over stored rows. It then means the same in a finite
    instance as in the model, so no true one is lost.
    """
    if len(guesses) < _MANY:
        return [*guesses]
    from accordant.modelcheck.evaluated import EvaluatedSearch

    left = [(guess, machine(model).compile(guess.formula)) for guess in guesses]
    states = EvaluatedSearch(model).walks.states(deadline.after_work(_WORK))
    for state in islice(states, 0, None, _EVERY):
        spend(_EVALUATION * len(left))
        left = [(guess, holds) for guess, holds in left if holds(state)]
    return [guess for guess, _ in left]
