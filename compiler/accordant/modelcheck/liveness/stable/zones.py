"""Zones: the times for which the armed timers can have run, after a sequence of events.

Timers are numbered from 1, and 0 stands for the constant zero. `zone[i][j]` is the greatest
difference of the times of `i` and `j` (David Dill, Timing Assumptions and Verification of
Finite-State Concurrent Systems, 1989). No timer outlasts its upper bound, so there are finitely
many zones and nothing is approximated. All bounds are integers and inclusive. So if each prefix of
an infinite sequence is feasible, it is with integer times, and by König's lemma so is the whole.
"""

from collections.abc import Sequence
from functools import lru_cache

type Delay = tuple[int, int]
type Zone = tuple[tuple[int, ...], ...]


def drifted(delay: Delay, rates: tuple[int, int]) -> Delay:
    """Return the real times that a clock with any of these `rates` may take to measure a delay.

    Its readings are rounded, so it can be off by a millisecond even without drift.
    """
    slow, fast = rates
    steady = (slow + fast) // 2
    return max(0, (delay[0] - 1) * steady // fast), -(-(delay[1] + 1) * steady // slow)


def anytime(delays: Sequence[Delay]) -> Zone:
    """Return the zone of timers that were armed at unknown times."""
    highs = (0, *(high for _, high in delays))
    return tuple(tuple(high * (i != j) for j in range(len(highs))) for i, high in enumerate(highs))


@lru_cache(maxsize=1 << 16)
def after(
    zone: Zone, fired: int, low: int, kept: tuple[int, ...], delays: tuple[Delay, ...]
) -> Zone | None:
    """Return the zone after an event, and any wait; None if the event cannot be the next.

    The timer `fired`, which is 0 for a request, must have run for `low`. Each timer that is armed
    afterwards has its `delays`, and in `kept` its former number, or 0 if it starts now.
    """
    if zone[fired][0] < low:
        return None
    places, due = (0, *kept), zone[fired]
    rows = [[min(zone[i][j], zone[i][0] - low + due[j]) for j in places] for i in places]
    for row in rows[1:]:
        row[0] = min(ahead + high for ahead, (_, high) in zip(row[1:], delays, strict=True))
    return tuple(map(tuple, rows))


def faster(delays: Sequence[Delay], timer: int) -> list[int]:
    """Return the timers that are faster than one with a range of delays; none for a request."""
    low, high = delays[timer - 1] if timer else (0, 0)
    return [number for number, (_, most) in enumerate(delays, 1) if most < low < high]


def can_win(zone: Zone, timer: int, delays: Sequence[Delay]) -> bool:
    """Whether a timer can fire strictly before all others have to."""
    low = delays[timer - 1][0]
    others = ((k, high) for k, (_, high) in enumerate(delays, 1) if k != timer)
    return zone[timer][0] >= low and all(
        max(-zone[0][k], low - zone[timer][k]) < high for k, high in others
    )


def includes(zone: Zone, other: Zone) -> bool:
    """Whether a zone has all the times of another."""
    return all(a >= b for rows in zip(zone, other, strict=True) for a, b in zip(*rows, strict=True))
