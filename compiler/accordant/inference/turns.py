"""A deterministic scheduler that interleaves searches on one core, by their counts of work.

Each search is a coroutine (a greenlet), which pauses where it spends work. No turn depends on a
clock, so the same search wins on every machine and under every time limit that it meets.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from contextvars import copy_context
from functools import partial
from typing import Protocol, TypeVar

from greenlet import getcurrent, greenlet

from accordant.deadline import METER, Meter, detached, meter

_SHARE = 3
"""The ratio between the work of a search and that of the next one that has not ended."""

_HEAD_START = 4.0
"""So the second search begins after 8 units of the first one's work, and the third after 32."""

_TURN = 1.0
"""The work of one turn."""


class Search(Protocol):
    """Something to `run` while it `is_wanted`. It learns how much `work` it has done.

    The first search's `credit` is work that does not count against its share. Once its work exceeds
    its `patience`, it changes places with the second.
    """

    work: float
    credit: float
    patience: float

    @property
    def is_wanted(self) -> bool:
        """Whether it should begin, or continue."""

    def run(self) -> None:
        """Search to the end."""


_Search = TypeVar("_Search", bound=Search)


class _Coroutine:
    def __init__(self, run: Callable[[], None]) -> None:
        self.greenlet = greenlet(partial(detached, run))
        self.meter = Meter(getcurrent().switch)
        self.greenlet.gr_context = context = copy_context()
        context.run(METER.set, self.meter)


def in_turns(searches: Sequence[_Search]) -> Generator[_Search, None, None]:
    """Run searches, the most promising one first; yield each as it ends. Close this when done."""
    live = {search: _Coroutine(search.run) for search in searches}
    try:
        while wanted := [search for search in live if search.is_wanted]:
            if wanted[0].work > wanted[0].patience:
                wanted[:2] = reversed(wanted[:2])
            used = max(0.0, wanted[0].work - wanted[0].credit), *(one.work for one in wanted[1:])
            costs = [(work + _HEAD_START) * _SHARE**rank for rank, work in enumerate(used)]
            search = wanted[costs.index(min(costs))]
            own = live[search]
            own.meter.due = own.meter.done + _TURN
            own.greenlet.switch()
            meter().done += own.meter.done - search.work
            search.work = own.meter.done
            if own.greenlet.dead:
                del live[search]
                yield search
    finally:
        for own in live.values():
            own.meter.due = float("inf")
            own.greenlet.throw()  # a suspended greenlet is never collected
