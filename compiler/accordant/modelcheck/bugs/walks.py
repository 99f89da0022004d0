"""Plain random walks in Python. Each has its own rates of steps (swarm testing).

They find shallow bugs while the compiler runs, and where there is none.
"""

from collections.abc import Iterator, Mapping, Sequence
from random import Random
from typing import Final

from accordant.modelcheck.bugs.moves import Kind
from accordant.modelcheck.bugs.stepper import Point, Stepper

_RATES: Final[Mapping[Kind, Sequence[float]]] = {
    Kind.START: (20,),
    Kind.RECOVERY: (1, 5),
    Kind.DELIVERY: (3,),
    Kind.DUPLICATE: (0, 0.1, 0.5),
    Kind.CALL: (1, 3, 10),
    Kind.REQUEST: (0.1, 0.3, 0.6),
    Kind.TIMER: (0.1, 0.3, 0.6),
    Kind.UNARMED: (0, 0, 0, 0, 0.1),
    Kind.TICK: (0.05, 0.2, 0.5),
    Kind.CRASH: (0, 0.05, 0.3),
    Kind.UNKNOWN: (0, 0.1, 0.5),
    Kind.DELAY: (0, 0, 0.3),
    Kind.LANDING: (0.1, 0.5),
    Kind.FORGERY: (0.1, 0.5),
}
"""The rates among which a walk chooses for each kind of step."""

_FACTORS: Final = (1.0, 1.0, 0.5, 0.25, 2.0, 0.05)
"""Those for each move."""

FAULTS: Final = (0, 1, 1, 2, 1000)
"""The most faults of a walk. They undo its progress, and most bugs need few."""

_ATTEMPTS: Final = 12
"""A walk ends after so many attempts in a row that yield no step."""

_ATTEMPT, _MOVE = 6e-6, 2e-7
"""The work of choosing a move, and that for each one among which it is chosen."""


def walk(stepper: Stepper, point: Point, rng: Random, most: int) -> Iterator[Point]:
    """Yield the points of a walk with at `most` so many faults, until no step is found."""
    moves, usual = stepper.moves, {kind: rng.choice(own) for kind, own in _RATES.items()}
    rates = [usual[move.kind] * rng.choice(_FACTORS) for move in moves]
    rates += usual[Kind.DELIVERY], usual[Kind.DUPLICATE]
    faults = sum(1 << n for n, move in enumerate(moves) if move.is_fault or move.kind is Kind.DELAY)
    failures, arrival = 0, len(moves)
    while failures < _ATTEMPTS:
        closed = point.disabled | point.gated | faults * (point.faults >= most)
        closed |= (not point.flying) << arrival | (not point.sent) << arrival + 1
        if not (numbers := [n for n, rate in enumerate(rates) if rate and not closed >> n & 1]):
            return
        (number,), disabled = rng.choices(numbers, [rates[n] for n in numbers]), point.disabled
        stepper.work += _ATTEMPT + _MOVE * len(rates)
        if number < arrival:
            after = stepper.attempt(point, moves[number])
        else:
            message = rng.choice(point.flying if number == arrival else point.sent)
            if (after := stepper.deliver(point, message)) is None and message.position is None:
                # It can still arrive as a duplicate.
                point.flying = tuple([other for other in point.flying if other != message])
        if after is None:
            failures += disabled == point.disabled
        else:
            point, failures = after, 0
            yield point
        rates[number] *= 1 if number == arrival else 0.8  # a retry loop must not take it all
