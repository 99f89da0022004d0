"""Repeating attempts, and running several at once."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from random import uniform
from time import monotonic
from typing import Final

from accordant_runtime.sharded.errors import OutcomeUnknown, Unavailable
from accordant_runtime.sharded.results import Progress

_FIRST_PAUSE: Final = 0.002
_LONGEST_PAUSE: Final = 0.1


class Patience:
    """Growing pauses between attempts, for so many `seconds` in all."""

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._began = monotonic()
        self._pause = _FIRST_PAUSE

    @property
    def waited(self) -> float:
        """The seconds since the first attempt."""
        return monotonic() - self._began

    async def pause(self, reason: object) -> None:
        """Wait for the next attempt, or raise `Unavailable` with the reason."""
        if self.waited >= self._seconds:
            raise Unavailable(str(reason)) from None
        await asyncio.sleep(uniform(self._pause / 2, self._pause))
        self._pause = min(2 * self._pause, _LONGEST_PAUSE)


async def answered[T](attempt: Callable[[], Awaitable[T]], seconds: float) -> T:
    """Repeat what may safely run twice, until it has an answer."""
    patience = Patience(seconds)
    while True:
        try:
            return await attempt()
        except (Unavailable, OutcomeUnknown) as error:
            await patience.pause(error)


async def each[T, U](
    work: Callable[[T], Awaitable[U]],
    items: Iterable[T],
    at_once: int = 64,
    progress: Progress | None = None,
) -> list[U]:
    """Return the result for each item, in their order. The first error ends all the work."""
    given = list(items)
    waiting = enumerate(given)
    results: dict[int, U] = {}

    async def worker() -> None:
        for position, item in waiting:
            results[position] = await work(item)
            if progress is not None:
                progress(len(results), len(given))

    try:
        async with asyncio.TaskGroup() as workers:
            for _ in given[:at_once]:
                workers.create_task(worker())
    except ExceptionGroup as errors:
        raise errors.exceptions[0] from None
    return [results[position] for position in range(len(given))]
