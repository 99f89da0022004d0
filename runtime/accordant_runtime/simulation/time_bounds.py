"""What a module's bounds on timers and messages allow next, in simulations and replays."""

from collections.abc import Iterator, Mapping

from accordant_runtime.contract import (
    NANOSECONDS,
    Arm,
    Link,
    Message,
    Module,
    NodeId,
    time_bounds,
)

type Sending = tuple[NodeId, NodeId, Message]
"""A sender, a receiver and a message. As in the model, equal ones are not told apart."""


class Limits:
    """The last instants at which timers may fire and messages may arrive, in nanoseconds.

    Those of `timers` are on their node's clock, and stay there when a timer is no longer armed.
    Those of messages are in real time.
    """

    def __init__(self, module: Module) -> None:
        self.late, self.within = time_bounds(module)
        self.timers: dict[tuple[NodeId, Message], int] = {}
        self._latest: dict[Sending, int] = {}
        self._owed: dict[Sending, int | None] = {}  # None: the limit of the latest send

    def arm(self, node: NodeId, effect: Arm, now: int) -> None:
        """Note that a timer starts at a reading of `now` milliseconds."""
        if self.late is not None:
            self.timers[node, effect.timer] = (now + effect.high + self.late + 1) * NANOSECONDS - 1

    def send(self, sending: Sending, link: Link, time: int) -> None:
        """Note a send."""
        if self.within is not None:
            self._latest[sending] = limit = time + self.within * NANOSECONDS
            if link.reliable and self._owed.get(sending) is None:
                self._owed[sending] = limit

    def deliver(self, sending: Sending, more: bool) -> None:
        """Note a delivery; `more`: an equal copy is still pending."""
        if self._owed.pop(sending, False) is not False and more:
            self._owed[sending] = None

    def expired(self, sending: Sending, time: int) -> bool:
        """Whether it is too late for a delivery."""
        return time > self._latest.get(sending, time)

    def overdue(self, time: int, up: Mapping[NodeId, bool]) -> Iterator[Sending]:
        """Yield the reliable messages that have to be delivered before a time."""
        for sending, limit in self._owed.items():
            if up[sending[0]] and up[sending[1]] and time > (limit or self._latest[sending]):
                yield sending
