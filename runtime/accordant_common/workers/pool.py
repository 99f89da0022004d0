"""One way to hand out pieces of work, whoever does them.

A `Job` is what the pieces have in common. Each process of a pool begins it once and then answers
one piece after another. Pieces are taken from an iterator when there is somebody free for them, so
whoever makes them can stop at what was found, and put into each what is known by then.
"""

import math
import pickle
import time
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Generator, Iterable, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Final

from accordant_common.errors import AccordantError

_GRACE: Final = 2.0
"""Seconds after the deadline before processes are ended that did not heed it."""

_AHEAD: Final = 16
"""How many pieces are looked at for one that the free half may answer."""


class WorkerPoolError(AccordantError):
    """A pool that can't work; the message says why and what to do."""


@dataclass(frozen=True, slots=True)
class Job[S, P, A]:
    """What pieces of work have in common.

    `begin` is a function of a module of ours. It is given `setup` once in each process, and returns
    what answers a piece there.
    """

    begin: Callable[[S], Callable[[P], A]]
    setup: S


@dataclass(frozen=True, slots=True)
class Piece[P]:
    """One piece of work.

    `half`: which half of the pool may answer it, 0 or 1; None: anybody. In the two halves strings
    hash differently, so what depends on the order of a set comes out differently.
    """

    content: P
    half: int | None = None


@dataclass(frozen=True, slots=True)
class Lost:
    """There is no answer: `reason` is the error that was raised, or empty if processes ended."""

    reason: str = ""


type Ask = Callable[[bytes, int], Future[bytes | None]]
"""Have a piece answered by a half of the pool. None: the processes that tried it have ended."""


class WorkerPool(ABC):
    """Processes that work, as many as `size` at a time."""

    size: int

    @abstractmethod
    def employ(self, job: bytes) -> AbstractContextManager[Ask]:
        """Have processes that answer pieces of a pickled `Job`; they end with the block."""

    def settled(self, future: Future[bytes | None]) -> bytes | None:
        """Return what came of a piece. Raises `WorkerPoolError`."""
        return future.result()

    def share[S, P, A](
        self,
        job: Job[S, P, A],
        pieces: Iterable[Piece[P]],
        *,
        deadline: float = math.inf,
        halves: bool = False,
        stop: Future[bytes | None] | None = None,
    ) -> Generator[tuple[Piece[P], A | Lost]]:
        """Yield each piece with its answer, as they come.

        The next piece is taken in this thread, when somebody is free. `deadline`, of
        `time.monotonic`: what is not answered soon after it is lost. `halves`: some pieces are for
        one half of the pool alone. `stop`: ends it at once when another thread sets it. When the
        generator is closed, no process is left behind. Raises `WorkerPoolError`.
        """
        supply, ahead = iter(pieces), deque[Piece[P]]()
        free = [number % 2 for number in range(max(self.size, 2) if halves else self.size)]
        working: dict[Future[bytes | None], tuple[Piece[P], int]] = {}
        with self.employ(pickle.dumps(job)) as ask:
            while True:
                for half in tuple(free):
                    piece = _next(ahead, supply, half)
                    if piece is not None:
                        free.remove(half)
                        working[ask(pickle.dumps(piece.content), half)] = piece, half
                if not working:
                    return
                left = max(0.0, deadline + _GRACE - time.monotonic())
                awaited = [*working] if stop is None else [*working, stop]
                done, _ = wait(awaited, None if left == math.inf else left, FIRST_COMPLETED)
                if not done or stop in done:
                    break
                for future in done:
                    piece, half = working.pop(future)
                    free.append(half)
                    answer = self.settled(future)
                    yield piece, Lost() if answer is None else pickle.loads(answer)
        yield from ((piece, Lost()) for piece, _ in working.values())


def _next[P](ahead: deque[Piece[P]], supply: Iterator[Piece[P]], half: int) -> Piece[P] | None:
    """Return the first piece that a half may answer, if there is one among the next."""
    for piece in ahead:
        if piece.half in (None, half):
            ahead.remove(piece)
            return piece
    while len(ahead) < _AHEAD:
        piece_ = next(supply, None)
        if piece_ is None or piece_.half in (None, half):
            return piece_
        ahead.append(piece_)
    return None
