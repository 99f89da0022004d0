"""Why a step is not one of the model's: the nearest action, and what of it is false or different.

The nearest action is the handler of the same event that comes closest: one that is enabled and
leads to another state, or else the one with the fewest false conditions (`false_conjuncts`).
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass

from accordant.finite.obstacles import false_conjuncts
from accordant.finite.structure import Structure
from accordant.finite.successors import Machine
from accordant.model.system import Action, EffectKind, Model
from accordant.model.term import Symbol, Term, Var


@dataclass(frozen=True, slots=True)
class Difference:
    """The code's step and the model's differ in `symbol`, or in an `effect` (its kind and name).

    With neither, the code took no step.
    """

    symbol: Symbol | None
    text: str
    effect: tuple[EffectKind, str] | None = None


@dataclass(frozen=True, slots=True)
class Candidate:
    """An action that the step could have been, with the parameters that it determines.

    `differences` has one for each way in which it is enabled; it is empty if it is not.
    """

    action: Action
    known: Mapping[Var, Hashable]
    differences: Sequence[Difference]


@dataclass(frozen=True, slots=True)
class Failure:
    """A step that is not the model's, in the state `before` it."""

    model: Model
    machine: Machine
    before: Structure
    candidates: tuple[Candidate, ...]


@dataclass(frozen=True, slots=True)
class Nearest:
    """The action that comes closest, the conjuncts of its guard that are false, and differences.

    It has one of the two. Where a conjunct stands in the spec the action's `conditions` say.
    """

    action: Action
    false: tuple[Term, ...]
    differences: tuple[Difference, ...]


def nearest(failure: Failure) -> Nearest | None:
    """Return the nearest action; None if no handler of the role takes such an event."""
    for candidate in failure.candidates:
        if candidate.differences:
            return Nearest(candidate.action, (), tuple(dict.fromkeys(candidate.differences)))
    found = [
        Nearest(
            candidate.action,
            false_conjuncts(failure.machine, candidate.action, candidate.known, failure.before),
            (),
        )
        for candidate in failure.candidates
    ]
    return min(found, key=lambda near: len(near.false), default=None)
