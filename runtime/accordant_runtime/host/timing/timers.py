"""The timers of a node, on the clock of the event loop.

Protocols arm timers far more often than these run out: a follower does so at each message of its
leader. So arming an armed timer only moves its deadline. The loop's own timer stays as it is, and
when it wakes before the deadline it is set anew.

A timer that wakes much too late tells that the node has stood still: the application has read a
large state, or the process was stopped. What the timer waits for may lie in the sockets by now, and
a follower would stand for election though its leader has spoken. So a timer with a random delay,
which is there for what others do not do, waits once more for as long as it is late, up to its
shortest delay. One with a fixed delay paces what the node does itself, and is late enough.

The loop's clock stands still while the machine is suspended, and a lease must not. So the time that
is missing is taken off all timers (`skip`) before anything else is stepped.
"""

import asyncio
from collections.abc import Callable, Iterable
from random import Random
from typing import Final

from accordant_runtime.contract import Message

LATE: Final = 0.03
"""So many seconds too late the node has stood still."""


class _Alarm:
    """One timer: `number` tells its arming from earlier ones, 0 if it is not armed.

    `handle` is set whenever the timer is armed with a delay; it wakes at `wakes`, which is not
    after `deadline`. If the node has stood still, it waits for up to `grace` seconds more.
    """

    __slots__ = ("deadline", "grace", "handle", "number", "wakes")

    def __init__(self) -> None:
        self.number = 0
        self.deadline = self.grace = self.wakes = 0.0
        self.handle: asyncio.TimerHandle | None = None


class Timers:
    """All timers of a node. `fire` is called with a timer that ran out and its number.

    What fires is not yet to be handled: by then the timer may have been disarmed or armed again.
    `claim` says whether it still counts. Of the classes of `single` there is one timer each, with
    no parameters, so these are found by their class, which is faster than by their value.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        fire: Callable[[Message, int], None],
        single: Iterable[type] = (),
        random: Random | None = None,
    ) -> None:
        self._loop = loop
        self._fire = fire
        self._time = loop.time
        self._random = (random or Random()).random
        self._single = {class_: _Alarm() for class_ in single}
        self._alarms: dict[Message, _Alarm] = {}
        self._number = 0
        self._patient = True

    def arm(self, timer: Message, low: int, high: int) -> None:
        """Let `timer` run out in `low` to `high` milliseconds, whether it is armed or not."""
        alarm = self._single.get(timer.__class__) or self._alarms.get(timer)
        if alarm is None:
            alarm = self._alarms[timer] = _Alarm()
        self._number = alarm.number = self._number + 1
        delay = low + (high - low) * self._random() if low < high else low
        if delay <= 0:
            self._fire(timer, alarm.number)
            return
        alarm.deadline = deadline = self._time() + delay / 1000
        alarm.grace = low / 1000 if low < high and self._patient else 0.0
        handle = alarm.handle
        if handle is not None:
            if alarm.wakes <= deadline:
                return
            handle.cancel()
        alarm.wakes = deadline
        alarm.handle = self._loop.call_at(deadline, self._wake, timer, alarm)

    def resume(self, timer: Message, low: int, high: int) -> None:
        """Arm a timer that was running when the process ended."""
        self.arm(timer, low, high)

    def is_armed(self, timer: Message) -> bool:
        """Whether `timer` is running, or has fired and is still to be handled."""
        alarm = self._single.get(timer.__class__) or self._alarms.get(timer)
        return alarm is not None and alarm.number != 0

    def disarm(self, timer: Message) -> None:
        """Stop `timer`, if it is armed."""
        alarm = self._single.get(timer.__class__)
        if alarm is not None:
            alarm.number = 0
            return
        alarm = self._alarms.get(timer)
        if alarm is not None:
            alarm.number = 0
            if alarm.handle is None:
                del self._alarms[timer]

    def claim(self, timer: Message, number: int) -> bool:
        """Say whether the arming `number` of `timer` still counts; it will not any more."""
        alarm = self._single.get(timer.__class__)
        if alarm is not None:
            if alarm.number != number:
                return False
            alarm.number = 0
            return True
        alarm = self._alarms.get(timer)
        if alarm is None or alarm.number != number:
            return False
        self.disarm(timer)
        return True

    def left(self) -> dict[Message, int]:
        """Return the timers that are armed, each with the milliseconds that it has left."""
        now = self._time()
        alarms = {class_(): alarm for class_, alarm in self._single.items() if alarm.number}
        alarms |= {timer: alarm for timer, alarm in self._alarms.items() if alarm.number}
        return {t: max(0, round(1000 * (alarm.deadline - now))) for t, alarm in alarms.items()}

    def skip(self, seconds: float) -> None:
        """Let the time count that has passed, and not on the loop's clock."""
        now = self._time()
        alarms: list[tuple[Message, _Alarm]] = [
            *((class_(), alarm) for class_, alarm in self._single.items()),
            *self._alarms.items(),
        ]
        for timer, alarm in alarms:
            if not alarm.number or alarm.handle is None:
                continue
            alarm.handle.cancel()
            alarm.deadline -= seconds
            alarm.wakes = alarm.deadline
            if alarm.deadline > now:
                alarm.handle = self._loop.call_at(alarm.deadline, self._wake, timer, alarm)
            else:
                self._wake(timer, alarm)

    def close(self) -> None:
        """Stop all timers."""
        for alarm in (*self._alarms.values(), *self._single.values()):
            alarm.number = 0
            if alarm.handle is not None:
                alarm.handle.cancel()
        self._alarms.clear()

    def _wake(self, timer: Message, alarm: _Alarm) -> None:
        alarm.handle = None
        if not alarm.number:
            self._alarms.pop(timer, None)
            return
        now = self._loop.time()
        late = now - alarm.wakes
        if late > LATE:
            alarm.deadline = max(alarm.deadline, now + min(late, alarm.grace))
            alarm.grace = 0.0
        if alarm.deadline > now:
            alarm.wakes = alarm.deadline
            alarm.handle = self._loop.call_at(alarm.deadline, self._wake, timer, alarm)
        else:
            self._fire(timer, alarm.number)
