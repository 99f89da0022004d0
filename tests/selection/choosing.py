"""Fills the budgets with the tests that add most branches per second."""

import heapq
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from functools import reduce
from operator import or_

from tests.selection.lists import folder_of

_OVERHEAD = 0.02
"""What pytest needs for any test, so that none is free."""


@dataclass(frozen=True)
class Guard:
    test: str
    seconds: float
    branches: int
    is_required: bool = False


def union(branches: Iterable[int]) -> int:
    return reduce(or_, branches, 0)


def choose(guards: list[Guard], covered: int, budgets: dict[str, float]) -> set[str]:
    """Return the guards that stay. `covered` are the branches of the quick tests.

    To run a branch is not yet to notice its fault. So once no affordable test adds a branch, the
    rest of a budget goes to further rounds, in which every branch counts as new again.
    """
    left = defaultdict(float, budgets)
    chosen = set()
    for guard in guards:
        if guard.is_required:
            chosen.add(guard.test)
            covered |= guard.branches
            left[folder_of(guard.test)] -= guard.seconds
    chosen |= _round([guard for guard in guards if guard.test not in chosen], covered, left)
    while more := _round([guard for guard in guards if guard.test not in chosen], 0, left):
        chosen |= more
    return chosen


def _round(guards: list[Guard], covered: int, left: dict[str, float]) -> set[str]:
    def entry(guard: Guard) -> tuple[float, str, Guard]:
        added = (guard.branches & ~covered).bit_count()
        return -added / (guard.seconds + _OVERHEAD), guard.test, guard

    chosen = set()
    queue = sorted(map(entry, guards))
    while queue:
        *_, guard = heapq.heappop(queue)
        folder = folder_of(guard.test)
        if guard.seconds > left[folder] or not guard.branches & ~covered:
            continue
        # What a test adds only shrinks, so only the best entry needs to be current.
        if queue and entry(guard) > queue[0]:
            heapq.heappush(queue, entry(guard))
            continue
        chosen.add(guard.test)
        covered |= guard.branches
        left[folder] -= guard.seconds
    return chosen
