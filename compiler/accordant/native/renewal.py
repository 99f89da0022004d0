"""Edges of a liveness graph that rearrange the bits of a state, and are no step of the model.

`modelcheck.liveness.new_values` says what they mean, and graph.h takes them as `applied` does.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

BLOCKED: Final = (1 << 32) - 1
"""An entry of `Move.places`, with which a renewal does not apply."""


@dataclass(frozen=True, slots=True)
class Move:
    """Copies a field of up to 64 bits. Its new value is looked up in `places`, if there are any."""

    source: int
    target: int
    width: int
    places: Sequence[int] = ()


@dataclass(frozen=True, slots=True)
class Renewal:
    """One kind of such edges. Its numbers are sets of a state's bits, or of events.

    It applies where the `tested` bits are as `expected`, each of `alike` has the same value at its
    source and target, the `needed` events are enabled, and no `blocking` one is. The new state has
    the `copied` bits of the old one, the `filled` bits, and the results of the `moves`. The edge
    has `sent` some events, and `took` some if the state changes. `action` is its number in a
    `Kind`, after those of the model's actions.
    """

    tested: int
    expected: int
    needed: int
    blocking: int
    copied: int
    filled: int
    moves: Sequence[Move]
    took: int
    sent: int
    action: int
    alike: Sequence[Move] = ()

    def applied(self, state: int, enabled: int) -> int | None:
        """Return the state at the end of the edge; None if the state has no such edge."""
        if state & self.tested != self.expected:
            return None
        if enabled & (self.needed | self.blocking) != self.needed:
            return None
        for pair in self.alike:
            if (state >> pair.source ^ state >> pair.target) & (1 << pair.width) - 1:
                return None
        found = state & self.copied | self.filled
        for move in self.moves:
            value = state >> move.source & (1 << move.width) - 1
            if move.places:
                value = move.places[value]
                if value == BLOCKED:
                    return None
            found |= value << move.target
        return found if found != state or self.sent else None


@dataclass(frozen=True, slots=True)
class Renewals:
    """The further `edges` of a graph, and the steps that it lacks. Their events stay enabled.

    These are the steps of the `skipped` actions, and all that change one of the `frozen` bits.
    """

    edges: Sequence[Renewal] = ()
    frozen: int = 0
    skipped: frozenset[int] = frozenset()
