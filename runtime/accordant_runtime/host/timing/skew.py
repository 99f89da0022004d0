"""Holds a node to the spec's bound on skew, by comparing its wall clock with other clocks.

A peer or a database has read its clock between a question and its answer, which bounds its offset
from this machine's raw clock. The wall clock has no part in that measurement, so its own jump, or
its correction, is noticed before the next step. Latency and age only widen the bounds: they can
hide a wrong clock, but cannot make a right one look wrong.

A node takes steps unless the clocks that are known to be beyond the bound from its own are at least
as many as those that are not, its own included. So it stops if it cannot tell who is wrong.
"""

import asyncio
import time
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from typing import Any, Final, NamedTuple

from accordant_runtime.contract import NANOSECONDS
from accordant_runtime.host.node_clock import RESERVED, SystemClock, WallClock
from accordant_runtime.services.connection import ClockReading

_SECOND: Final = 1000 * NANOSECONDS
_FIRST_WAIT: Final = _SECOND
"""How long the first step waits for clocks that were not measured yet."""
_FRESH: Final = 10 * _SECOND
"""An older measurement does not count in favour of this node."""
_OSCILLATOR: Final = 0.001
"""How far a raw clock may run from a wall clock, even if the spec declares no drift."""
_RESOLUTION: Final = NANOSECONDS
_WHILE_WAITING, _OTHERWISE = 0.02, 0.5
"""Seconds between two checks without a step."""


class _Offset(NamedTuple):
    """Bounds on another clock less this machine's raw clock, and when they were `measured`."""

    low: int
    high: int
    measured: int


class SkewMonitor:
    """Decides whether a node may take steps; `problem` says why not. `skew` is in milliseconds."""

    def __init__(
        self,
        system: SystemClock,
        notes: Mapping[Any, Any],
        skew: int,
        drift: tuple[int, int],
        logger: Any,
    ) -> None:
        self.system, self.clock = system, WallClock(system, notes)
        self._skew, self._logger = skew, logger
        self._widening = 2 * drift[0] / drift[1] + _OSCILLATOR
        self._offsets: dict[str, _Offset] = {}  # the threads of databases write it too
        self._others: Callable[[], Collection[str]] = tuple
        self._local: set[str] = set()  # these read this machine's clock, and so cannot confirm it
        self._beyond: Collection[str] = ()
        self._is_first = True
        self._is_waiting = False
        self._alarm: asyncio.TimerHandle | None = None
        self.problem: str | None = None
        self.violations = Counter[str]()
        """How often each clock went beyond the bound; under "", how often the node stopped."""

    def begin(
        self,
        others: Callable[[], Collection[str]],
        ask_databases: Callable[[], None],
        resume: Callable[[], None],
    ) -> None:
        """Check from now on. `others` names the clocks that count; `resume` lets steps go on."""
        self._others, self._ask_databases, self._resume = others, ask_databases, resume
        self._began = self._asked = self.system.elapsed()
        ask_databases()
        self._watch()

    def close(self) -> None:
        """Check no more."""
        if self._alarm is not None:
            self._alarm.cancel()

    def add(self, name: str, asked: int, reading: int) -> None:
        """Learn a reading that another clock has shown since the raw time `asked`."""
        answered = self.system.elapsed()
        low, high = reading - answered - _RESOLUTION, reading - asked + _RESOLUTION
        if (earlier := self._offsets.get(name)) is not None:
            least, most = self._bounds(earlier, answered)
            if least <= high and low <= most:  # one slow answer shall not undo what is known
                low, high = max(low, least), min(high, most)
        self._offsets[name] = _Offset(low, high, answered)

    def hear_database(self, name: str, heard: ClockReading) -> str | None:
        """Learn a database's clock; see `Caller.compare_clock`. It is for any thread."""
        asked, reading, is_read, is_local = heard
        if is_local:
            self._local.add(name)
        self.add(name, self.system.elapsed() - int((time.monotonic() - asked) * _SECOND), reading)
        beyond, agreeing, _ = self._compare()
        if name in beyond and (is_read or len(beyond) > agreeing):
            return self._described({name: beyond[name]})
        return None

    def permits(self) -> bool:
        """Whether the node may take steps now. If so, its clock follows the wall clock."""
        beyond, agreeing, offset = self._compare()
        missing, problem = self.clock.missing(), None
        if self._is_first:
            is_complete = self._offsets.keys() >= set(self._others())
            self._is_first = not is_complete and self.system.elapsed() < self._began + _FIRST_WAIT
        if missing > RESERVED:
            seconds = f"{missing / _SECOND:.0f} s"
            problem = f"the wall clock is {seconds} behind a time that this node has used"
        elif len(beyond) > agreeing and not self._is_first:
            problem = self._described(beyond)
        self._report(problem)
        if not self._is_first:
            self._report_others(beyond)
        if problem is not None or missing or self._is_first:
            self._is_waiting = True
            return False
        self.clock.follow(offset)
        return True

    def _bounds(self, offset: _Offset, now: int) -> tuple[int, int]:
        doubt = int(max(0, now - offset.measured) * self._widening)
        return offset.low - doubt, offset.high + doubt

    def _compare(self) -> tuple[dict[str, int], int, int]:
        """Return the clocks beyond the bound, each with the least by which it is ahead of this one.

        Also return the number of those that agree, and the most that the wall clock can be ahead of
        the raw clock.
        """
        before, wall, after = self.system.elapsed(), self.system.wall(), self.system.elapsed()
        beyond, agreeing = {}, 0
        for name in self._others():
            if (offset := self._offsets.get(name)) is None:
                continue
            low, high = self._bounds(offset, after)
            ahead = max(low + before - wall, 0) + min(high + after - wall, 0)
            if abs(ahead) > self._skew * NANOSECONDS:
                beyond[name] = ahead
            elif after - offset.measured < _FRESH and name not in self._local:
                agreeing += 1
        return beyond, agreeing, wall - before

    def _described(self, beyond: Mapping[str, int]) -> str:
        parts = (
            f"{abs(ahead) // NANOSECONDS} ms {'behind' if ahead > 0 else 'ahead of'} that of {name}"
            for name, ahead in sorted(beyond.items())
        )
        return f"this node's clock is {' and '.join(parts)}, and the spec's skew is {self._skew} ms"

    def _report(self, problem: str | None) -> None:
        if problem is not None and self.problem is None:
            self.violations[""] += 1
            self._logger.error(
                "clock skew bound broken",
                reason=problem,
                effect="the node takes no steps until the clocks agree",
            )
        elif problem is None and self.problem is not None:
            self._logger.info("clocks agree again")
        self.problem = problem

    def _report_others(self, beyond: Mapping[str, int]) -> None:
        """Say which clocks have gone beyond the bound: two that differ so may both go on."""
        for name in beyond.keys() - self._beyond:
            self.violations[name] += 1
            if self.problem is None:
                self._logger.error(
                    "another clock is beyond the skew",
                    reason=self._described({name: beyond[name]}),
                    risk="unless its node stops, properties that depend on clocks may not hold",
                )
        self._beyond = beyond.keys()

    def _watch(self) -> None:
        """Check also while no event arrives, and measure databases that get no calls."""
        if self.permits() and self._is_waiting:
            self._is_waiting = False
            self._resume()
        if (now := self.system.elapsed()) > self._asked + (
            _SECOND if self._beyond else _FRESH // 2
        ):
            self._asked = now
            self._ask_databases()
        delay = _WHILE_WAITING if self._is_waiting else _OTHERWISE
        self._alarm = asyncio.get_running_loop().call_later(delay, self._watch)
