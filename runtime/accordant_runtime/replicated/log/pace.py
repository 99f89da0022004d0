"""When the next batch of writes goes: a batch costs the nodes much, and what is in it little.

With 50 clients that write one thing after the other, an entry of the log took all nodes together
about as long as 20 commands in it. So one batch should be under way at a time, with all that there
is to write. But if it goes as soon as the one before is done, it takes only what came meanwhile,
and those who were just answered have to wait for the one after it: two halves in turn. Most of
them have their next request ready. So the batch waits until about as many have come, whoever they
are, as were answered or waited before; but no longer than it took since the last one went, or 2 ms.

Where clients do not come back so soon, too few come in that time, and the wait is in vain. After
such a one the next batches go at once, twice as many each time; one wait in 64 costs nobody much.
"""

import asyncio
from collections.abc import Callable
from typing import Final

from accordant_runtime.replicated.tuning import Tuning

_MOST_IN_VAIN: Final = 6
_SHORTEST: Final = 0.002
"""Seconds of a wait; the timers of uvloop count milliseconds."""


class Pace:
    """Says when a batch may go, and calls `go_on` when that should be asked again."""

    def __init__(
        self, loop: asyncio.AbstractEventLoop, options: Tuning, go_on: Callable[[], None]
    ) -> None:
        self._loop = loop
        self._options = options
        self._go_on = go_on
        self._went_at = 0.0  # the latest batch
        self._expected = 0  # so many turns are waited for, until some time
        self._until = 0.0
        self._in_vain = 0  # waits, one after the other
        self._without = 0  # so many batches go without a wait
        self._alarm: asyncio.TimerHandle | None = None

    def allows(self, waiting: int, under_way: int) -> bool:
        """Whether a batch goes now, with `waiting` turns and `under_way` batches before it."""
        now = self._loop.time()
        if under_way >= self._options.in_flight:
            return False
        if under_way:
            at = self._went_at + self._options.spacing
        elif waiting < self._expected:
            at = self._until
        else:
            at = now
        if at > now:
            if self._alarm is None:
                self._alarm = self._loop.call_at(at, self._wake)
            return False
        if self._expected and not under_way:
            in_vain = waiting < self._expected
            self._in_vain = min(self._in_vain + 1, _MOST_IN_VAIN) if in_vain else 0
            self._without = 2**self._in_vain - 1
            self._expected = 0
        return True

    def went(self) -> None:
        """Note that a batch goes now."""
        self._went_at = self._loop.time()
        self.stop()

    def answered(self, turns: int, waiting: int) -> None:
        """Note that a batch of so many turns was answered, while others were waiting."""
        self.stop()
        if self._without:
            self._without -= 1
            return
        everybody = turns + waiting
        self._expected = everybody - everybody // 8  # some may always be late
        now = self._loop.time()
        took = max(now - self._went_at, _SHORTEST)
        self._until = now + min(took, self._options.gathering)

    def stop(self) -> None:
        """Call nobody any more, until a batch has to wait again."""
        if self._alarm is not None:
            self._alarm.cancel()
            self._alarm = None

    def _wake(self) -> None:
        self._alarm = None
        self._go_on()
