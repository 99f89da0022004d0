"""The time that passes while the machine is suspended, which most clocks leave out.

Which clock a use needs:

- what runs out by agreement, a key or a lease, runs out while the machine sleeps: `elapsed`.
- what waits for others, for a leader or an answer, waits for as long as they could have spoken.
  The clock of the event loop does, which stands still meanwhile on Linux and macOS.
- a spec's `now` must keep its rate, also while NTP corrects the time of day: `unslewed_ns`.
- what people read, and certificates, have the time of day.

A protocol's timers may be any of these. So they run on the loop's clock, and are told how long the
machine has slept (`Sleep`).
"""

import sys
import time
from collections.abc import Callable
from typing import Final

CLOCK: Final[int] = getattr(time, "CLOCK_BOOTTIME", getattr(time, "CLOCK_MONOTONIC", 0))
"""Linux has two; on macOS the second counts on, and `time.monotonic` is another one."""
_RAW: Final[int] = getattr(time, "CLOCK_MONOTONIC_RAW", CLOCK)
"""NTP does not slew it. It counts suspension on macOS, but not on Linux."""
_LEAST: Final = 0.03
"""Seconds; less is no sleep, but a process that had to wait between two looks at the clocks."""


def elapsed() -> float:
    """Return the seconds since some moment, with those for which the machine was suspended."""
    return time.clock_gettime(CLOCK)


_suspended = -(2**63)  # the best lower bound so far; a time namespace can make it negative


def unslewed_ns() -> int:
    """Return the time since boot, including suspension, at the rate of the machine's oscillator.

    Linux has no such clock. But it slews CLOCK_BOOTTIME and CLOCK_MONOTONIC alike, so they differ
    by exactly the time suspended. A delay between the reads lowers that difference by as much as it
    raises the raw clock, so the result is the reading at some instant of the call.
    """
    global _suspended
    if sys.platform != "linux":
        return time.clock_gettime_ns(_RAW)
    _suspended = max(_suspended, time.clock_gettime_ns(CLOCK) - time.monotonic_ns())
    return _suspended + awake_ns()


def awake_ns() -> int:
    """Return a clock that differs from `unslewed_ns` only by the time suspended."""
    return time.clock_gettime_ns(_RAW) if sys.platform == "linux" else time.monotonic_ns()


def _asleep() -> float:
    # In this order a process that has to wait in between finds less, and never too much.
    return elapsed() - time.monotonic()


class Sleep:
    """Tells for how long the machine was suspended; `asleep` may measure it by another clock."""

    def __init__(self, asleep: Callable[[], float] | None = None) -> None:
        self._asleep = asleep or _asleep
        self._known = max(self._asleep() for _ in range(5))

    def since(self) -> float:
        """Return the seconds for which it was, since this was last asked; mostly 0."""
        asleep = self._asleep()
        gone = asleep - self._known
        if gone < _LEAST:
            return 0.0
        self._known = asleep
        return gone
