"""The clocks of a run, in the terms of the model. Readings are in nanoseconds."""

from collections.abc import Mapping

from accordant_runtime.contract import REAL_TIME, NodeId

from accordant.finite.domains import Row, Value
from accordant.model.clocks import NANOSECONDS, ClockLayout
from accordant.model.term import Symbol


def clock_values(
    layout: ClockLayout, roles: Mapping[NodeId, str], readings: Mapping[NodeId, int]
) -> dict[Symbol, dict[Row, Value]]:
    """Return the values of the model's clocks at the nodes that have a reading."""
    found: dict[Symbol, dict[Row, Value]] = {}
    clocks, units = {clock.arguments[0].name: clock for clock in layout.clocks}, layout.units
    for node, reading in readings.items():
        if node == REAL_TIME and layout.real is not None:
            found[layout.real] = {("time",): reading * units // NANOSECONDS}
        elif (clock := clocks.get(roles[node])) is not None:
            found.setdefault(clock, {})[node,] = reading * units // NANOSECONDS
    return found


class EstimatedClocks:
    """The clocks of all nodes at the steps of a recording, which has only the stepping node's.

    The others are estimated from the wall-clock timestamps, and never leave the interval between
    their node's last recorded reading and its next one.
    """

    def __init__(self) -> None:
        self.readings: dict[NodeId, int] = {}
        self._offsets: dict[NodeId, int] = {}

    def advance(
        self, time: int, node: NodeId, now: int, upcoming: Mapping[NodeId, tuple[int, int]]
    ) -> None:
        """Move to the step of `node` at `time`, where its clock shows `now` milliseconds.

        `upcoming` has the time and the `now` of the next step of each other node that has one.
        """
        self._offsets[node] = time - now * NANOSECONDS
        for other, offset in self._offsets.items():
            if other not in upcoming:
                self._raise(other, time - offset)
        for other, (then, reading) in upcoming.items():
            self._raise(other, reading * NANOSECONDS - max(0, then - time))

    def _raise(self, node: NodeId, reading: int) -> None:
        self.readings[node] = max(self.readings.get(node, 0), reading)
