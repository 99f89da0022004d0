"""The states that a width-based search has yet to expand, and their order.

The most novel ones come first. Among equally novel ones two orders alternate, since each finds bugs
that the other is slow to find: the least depth, and the action that has led to the fewest states.
The second pushes on along steps that are rarely possible, such as the last ones of a long task.
"""

from __future__ import annotations

from collections import Counter
from heapq import heappop, heappush
from itertools import count, cycle
from typing import Generic, TypeVar

from accordant.modelcheck.width.facts import Novelty

_State = TypeVar("_State")


class Frontier(Generic[_State]):
    """Two heaps of the numbers of the same states."""

    def __init__(self) -> None:
        self._waiting: dict[int, _State] = {}
        self._numbers = count()
        self._by_depth: list[tuple[Novelty, int, int]] = []
        self._by_rarity: list[tuple[Novelty, int, int]] = []
        self._heaps = cycle((self._by_depth, self._by_rarity))
        self._reached_by = Counter[str]()

    @property
    def novelty(self) -> Novelty | None:
        """That of the next state; None if there is none."""
        return self._top(self._by_depth)[0] if self._waiting else None

    def push(self, state: _State, novelty: Novelty, depth: int, action: str) -> None:
        """Add a state, to which a step of an `action` has led."""
        number = next(self._numbers)
        self._waiting[number] = state
        self._reached_by[action] += 1
        heappush(self._by_depth, (novelty, depth, number))
        heappush(self._by_rarity, (novelty, self._reached_by[action], number))

    def pop(self) -> _State:
        """Remove and return the next state."""
        return self._waiting.pop(self._top(next(self._heaps))[-1])

    def _top(self, heap: list[tuple[Novelty, int, int]]) -> tuple[Novelty, int, int]:
        while heap[0][-1] not in self._waiting:
            heappop(heap)
        return heap[0]
