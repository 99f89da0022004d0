"""The clock behind `now`: it counts suspension, survives restarts, and never runs backwards.

It is the machine's unslewed clock since boot plus an offset. A note in the store has that offset,
so a restart within one boot continues the clock exactly. After a reboot only the wall clock knows
how much time has passed, so the note also pairs a reading with the wall-clock time.

Steps that commit nothing use readings too. The note therefore reserves a second of readings, and is
renewed before any later one leaves the node. If the wall clock does not put the node past the
reservation, it waits that second out: jumping there would make the clock run fast.
"""

import asyncio
import time
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from random import Random
from typing import Any, Final, NamedTuple

from accordant_runtime.contract import NANOSECONDS, Message, Module, time_bounds
from accordant_runtime.host.timing.bound_violations import Violations
from accordant_runtime.host.timing.suspension import CLOCK, awake_ns, unslewed_ns
from accordant_runtime.host.timing.timers import Timers

NOTE: Final = "clock"
RESERVED: Final = 1_000_000_000
"""Nanoseconds."""

_BOOT_ID: Final = Path("/proc/sys/kernel/random/boot_id")
_UNSLEWED: Final = "+raw"
"""Ends the name of a boot. Without it, a note's offset is from the slewed CLOCK_BOOTTIME, which
older runtimes use. They take the longer name for another boot, and continue by the wall clock."""


class SystemClock:
    """The machine's clocks, in nanoseconds. A test can pass a subclass to `Host` as `clock`."""

    def elapsed(self) -> int:
        """Return the time since boot, including suspension, and not slewed by NTP."""
        return unslewed_ns()

    def wall(self) -> int:
        """Return the time since 1970."""
        return time.time_ns()

    def boot(self) -> str:
        """Return a name that changes whenever `elapsed` starts over; empty if there is none."""
        try:
            return _BOOT_ID.read_text("ascii").strip() + _UNSLEWED
        except OSError:
            return ""


class _Anchor(NamedTuple):
    """The note: a reading, the wall-clock time at that instant, and the offset in one boot."""

    reading: int
    wall: int
    boot: str
    offset: int


class NodeClock:
    """A node's clock, in nanoseconds; `lost` is how far the wall clock is known to have gone back.

    It must not be read before `ready` has returned.
    """

    def __init__(self, system: SystemClock, notes: Mapping[Any, Any]) -> None:
        self._system = system
        self._boot = system.boot()
        self._reserved = 0  # by this incarnation
        self._last = 0  # no earlier reading is above it
        self.lost = 0
        elapsed, wall = system.elapsed(), system.wall()
        if NOTE not in notes:
            self._offset = max(0, wall) - elapsed
            return
        anchor = _Anchor(*notes[NOTE])
        if self._boot == anchor.boot + _UNSLEWED:  # continue from the older runtime's reading
            reading, elapsed = time.clock_gettime_ns(CLOCK) + anchor.offset, system.elapsed()
            anchor = anchor._replace(boot=self._boot, offset=reading - elapsed)
        if self._boot and self._boot == anchor.boot and elapsed + anchor.offset >= anchor.reading:
            self._offset = anchor.offset
            return
        self.lost = max(0, anchor.wall - wall)
        self._offset = anchor.reading + max(0, wall - anchor.wall) - elapsed
        self._last = anchor.reading + RESERVED

    async def ready(self) -> None:
        """Wait until the clock has passed every reading that an earlier boot may have used."""
        while (missing := self._last - self._system.elapsed() - self._offset) > 0:
            await asyncio.sleep(missing / 1e9 + 0.001)

    def read(self) -> int:
        """Return the reading."""
        reading = self._system.elapsed() + self._offset
        if reading > self._last:
            self._last = reading
        return self._last

    def reserve(self, note: Callable[[object, object], None]) -> int:
        """Return the reading for a step, and renew the note if it does not cover that."""
        reading = self.read()
        if reading >= self._reserved:
            self._reserved = reading + RESERVED
            note(NOTE, tuple(_Anchor(reading, self._system.wall(), self._boot, self._offset)))
        return reading

    def asleep(self) -> float:
        """Return the seconds of suspension that this clock has counted, for `Sleep`."""
        return (self._system.elapsed() - awake_ns()) / 1e9


class WallClock(NodeClock):
    """The clock of a node whose spec bounds the skew: the wall clock, but it never decreases.

    It reaches a later reading of the wall clock only through `follow`. So a jump that would break
    the bound gets into no step and no note, and is forgotten once it is undone.
    """

    def __init__(self, system: SystemClock, notes: Mapping[Any, Any]) -> None:
        super().__init__(system, {})
        self._last = _Anchor(*notes[NOTE]).reading + RESERVED if NOTE in notes else 0
        self._offset = self._last - system.elapsed()

    def follow(self, offset: int) -> None:
        """Accept a wall clock that is up to `offset` ahead of `SystemClock.elapsed`."""
        self._offset = offset

    def missing(self) -> int:
        """Return by how much the wall clock is behind a reading that a step may have used."""
        return max(0, self._last - self._system.wall())

    async def ready(self) -> None:
        """Return at once: steps wait while time is `missing`."""

    def read(self) -> int:
        """Return the reading."""
        return max(self._last, min(self._system.wall(), self._system.elapsed() + self._offset))

    def reserve(self, note: Callable[[object, object], None]) -> int:
        """Return the reading for a step, and renew the note if it does not cover that."""
        self._last = super().reserve(note)
        return self._last


class ClockedTimers(Timers):
    """Timers that never fire early on a node's clock, whatever the event loop's clock does."""

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        fire: Callable[[Message, int], None],
        single: Iterable[type],
        random: Random | None,
        read: Callable[[], int],
    ) -> None:
        super().__init__(loop, fire, single, random)
        self._read = read
        self._earliest: dict[Message, int] = {}

    def arm(self, timer: Message, low: int, high: int) -> None:
        """Start or restart a timer."""
        self._earliest[timer] = self._read() + low * NANOSECONDS
        super().arm(timer, low, high)

    def disarm(self, timer: Message) -> None:
        """Stop a timer."""
        self._earliest.pop(timer, None)
        super().disarm(timer)

    def claim(self, timer: Message, number: int) -> bool:
        """Say whether a timer is due; one that woke early runs on."""
        earliest, missing = self._earliest.get(timer, 0), self._missing(timer)
        if not super().claim(timer, number):
            return False
        if missing > 0:
            self._earliest[timer] = earliest
            super().arm(timer, missing, missing)
            return False
        self._earliest.pop(timer, None)
        return True

    def left(self) -> dict[Message, int]:
        """Return the armed timers with their remaining milliseconds, never rounded down."""
        return {timer: max(left, self._missing(timer)) for timer, left in super().left().items()}

    def _missing(self, timer: Message) -> int:
        return -((self._read() - self._earliest.get(timer, 0)) // NANOSECONDS)


class PunctualTimers(ClockedTimers):
    """Timers under a bound on lateness. They never wait longer after the node has stood still.

    A timer that is overdue breaks the bound even if a step restarts or stops it before it fires.
    """

    def __init__(self, *timers: Any, module: Module, logger: Any) -> None:
        super().__init__(*timers)
        self._patient = False
        self._names = {class_: name for (_, name), class_ in module.TIMERS.items()}
        bound = time_bounds(module)[0] or 0
        self.violations = Violations(bound, "timer", self._names.values(), logger)
        self._highest: dict[Message, int] = {}

    def arm(self, timer: Message, low: int, high: int) -> None:
        """Start or restart a timer."""
        self._end(timer)
        self._highest[timer] = self._read() // NANOSECONDS + high
        super().arm(timer, low, high)

    def resume(self, timer: Message, low: int, high: int) -> None:
        """Start a timer anew; it is not known by how much that delays it."""
        self.violations.add(self._names[type(timer)], "it was running when the process ended")
        super().resume(timer, low, high)

    def disarm(self, timer: Message) -> None:
        """Stop a timer."""
        self._end(timer)
        super().disarm(timer)

    def claim(self, timer: Message, number: int) -> bool:
        """Say whether a timer is due."""
        highest = self._highest.pop(timer, None)  # one that woke early is stopped, and runs on
        due = super().claim(timer, number)
        if highest is not None:
            self._highest[timer] = highest
        if due:
            self._end(timer)
        return due

    def _end(self, timer: Message) -> None:
        now = self._read() // NANOSECONDS
        if (late := now - self._highest.pop(timer, now)) > self.violations.bound:
            self.violations.add(self._names[type(timer)], f"it is {late} ms late")
