"""Sees to it that there is an entry of the log, which carries the time, once a key is due."""

import asyncio
from collections.abc import Callable
from typing import Final

from accordant_runtime.replicated.log.clock import Clock

_LONGEST: Final = 10.0
"""Seconds of a wait for a key that is due; the clock may be corrected meanwhile."""
_AGAIN: Final = 0.05


class Expirations:
    """`next_expiry` says when the next key is due, and `propose` has the leader write an entry."""

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        clock: Clock,
        next_expiry: Callable[[], int | None],
        propose: Callable[[], None],
    ) -> None:
        self._loop = loop
        self._clock = clock
        self._next_expiry = next_expiry
        self._propose = propose
        self._alarm: asyncio.TimerHandle | None = None
        self._at = 0
        self._stopping = False

    def schedule(self) -> None:
        """Look when the next key is due."""
        due = self._next_expiry()
        if due == self._at or self._stopping:
            return
        if self._alarm is not None:
            self._alarm.cancel()
            self._alarm = None
        self._at = due or 0
        if due is not None:
            delay = max(due - self._clock.now(), 0) / 1000 + 0.001
            self._alarm = self._loop.call_later(min(delay, _LONGEST), self._expire)

    def _expire(self) -> None:
        self._alarm, self._at = None, 0
        due = self._next_expiry()
        if self._stopping or due is None:
            return
        if due > self._clock.now():
            self.schedule()
            return
        self._propose()
        self._alarm = self._loop.call_later(_AGAIN, self._expire)

    def stop(self) -> None:
        """Propose nothing any more."""
        self._stopping = True
        if self._alarm is not None:
            self._alarm.cancel()
