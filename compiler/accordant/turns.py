"""The scheduler that shares one core among searches, by their counts of work.

It is stride scheduling (Carl Waldspurger and William Weihl, 1995): the next turn goes to the search
that has done the least work for its weight. No turn depends on a clock, so the same search wins on
every machine and under every time limit that it meets.

A search is a generator that yields after each turn. `coroutine` makes one of a plain function.
"""

from collections.abc import Callable, Generator, Iterable, Sequence
from contextlib import closing
from contextvars import Context, copy_context
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from greenlet import getcurrent, greenlet

from accordant.deadline import ACTIVITY, METER, Meter, detached, meter, spend

_RATIO = 3
"""In `in_turns`, the ratio between the work of a search and that of the next one."""

_HEAD_START = 4.0
"""So the second search begins after 8 units of the first one's work, and the third after 32."""

_TURN = 1.0
"""The work of one turn of a coroutine."""


type Turns[_Result] = Generator[_Result | None]
"""A search, which yields after each turn what it has found, or None."""


@dataclass(eq=False, slots=True)
class Share[Result]:
    """A search, and the `work` that it has done. Its first turn is due at `start`."""

    turns: Turns[Result]
    weight: float = 1.0
    start: float = 0.0
    work: float = 0.0
    ended: bool = False

    @property
    def due(self) -> float:
        """The virtual time of its next turn."""
        return self.start + self.work / self.weight


def _earliest[Result](shares: Sequence[Share[Result]]) -> Share[Result] | None:
    return min(shares, key=lambda share: share.due, default=None)


def interleave[Result](
    shares: Iterable[Share[Result]],
    choose: Callable[[Sequence[Share[Result]]], Share[Result] | None] = _earliest,
) -> Turns[Result]:
    """Give turns until `choose` returns None, and yield their results. Close this when done.

    `choose` gets the shares that have not ended. It may also return one that it keeps itself, which
    is not closed with this and can continue in a later call.
    """
    own = [*shares]
    try:
        while (share := choose([one for one in own if not one.ended])) is not None:
            before, result = meter().done, None
            try:
                result = next(share.turns)
            except StopIteration:
                share.ended = True
            share.work += meter().done - before
            yield result
    finally:
        for share in own:
            share.turns.close()


def coroutine[Result](run: Callable[[], Result]) -> Turns[Result]:
    """Run a function in a greenlet, which pauses where it spends work; yield its result last.

    It has a meter of its own, and the time limit of this call. If it is closed early, the objects
    that it was changing may be inconsistent. Only one of several may pause inside `limited`.
    """
    return _resumed(run, copy_context())


def _resumed[Result](run: Callable[[], Result], context: Context) -> Turns[Result]:
    running, own = greenlet(partial(detached, run)), Meter(getcurrent().switch)
    running.gr_context = context
    context.run(METER.set, own)
    try:
        while not running.dead:
            before, own.due = own.done, own.done + _TURN
            if (activity := context.get(ACTIVITY)) is not None:
                activity.show()
            result = running.switch()
            spend(own.done - before)
            yield result if running.dead else None
    finally:
        own.due = float("inf")
        running.throw()  # a suspended greenlet is never collected


class SharingSearch(Protocol):
    """Something to `run` while it `is_wanted`. It learns how much `work` it has done.

    The first search's `credit` is work that does not count against its share.
    """

    work: float
    credit: float

    @property
    def is_wanted(self) -> bool:
        """Whether it should begin, or continue."""

    def run(self) -> None:
        """Search to the end."""


def in_turns[S: SharingSearch](
    searches: Sequence[S], after_turn: Callable[[], None] = lambda: None
) -> Generator[S]:
    """Run searches, the most promising one first; yield each as it ends. Close this when done."""

    def run(search: S) -> S:
        search.run()
        return search

    def by_rank(live: Sequence[Share[S]]) -> Share[S] | None:
        wanted = [share for share in live if owners[share].is_wanted]

        def due(rank: int) -> float:
            credit = 0.0 if rank else owners[wanted[0]].credit
            return (max(0.0, wanted[rank].work - credit) + _HEAD_START) * float(_RATIO**rank)

        return wanted[min(range(len(wanted)), key=due)] if wanted else None

    owners = {Share(coroutine(partial(run, search))): search for search in searches}
    with closing(interleave(owners, by_rank)) as turns:
        for result in turns:
            for share, search in owners.items():
                search.work = share.work
                share.ended |= search is result
            after_turn()
            if result is not None:
                yield result
