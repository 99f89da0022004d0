"""Time in the stable phase: real time, and clocks that may drift from it. All is in nanoseconds."""

from collections.abc import Iterable
from random import Random

from accordant_runtime.contract import REAL_TIME, NodeId


class StableTime:
    """The `real` time since the phase began, and how much each clock has gained since then.

    Each of the `clocks` keeps one rate: the slowest or the fastest that `drift` allows. Any other
    node keeps real time.
    """

    def __init__(self, clocks: Iterable[NodeId], drift: tuple[int, int], random: Random) -> None:
        part, self._whole = drift
        self._offsets = {n: random.choice((-part, part)) for n in clocks if n != REAL_TIME}
        self._ahead = dict.fromkeys(self._offsets, 0)
        self.real = 0

    def local(self, node: NodeId) -> int:
        """Return the time since the phase began, by a node's clock."""
        return self.real + self._ahead.get(node, 0)

    def when(self, node: NodeId, local: int) -> int:
        """Return the real time at which a node's clock reaches a `local` time, or has done so."""
        rate = self._whole + self._offsets.get(node, 0)
        return self.real - (self.local(node) - local) * self._whole // rate

    def advance(self, passed: int) -> None:
        """Let real time pass. Drift is rounded towards zero, so that its bound holds exactly."""
        self.real += passed
        for node, offset in self._offsets.items():
            drift = passed * abs(offset) // self._whole
            self._ahead[node] += drift if offset > 0 else -drift
