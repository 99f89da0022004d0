"""Zones for safety, which leave out the executions that they cannot hold.

The search covers each execution, with any lengths of ticks and any first readings, in which:

- at each tick, stored readings refer to no more instants than the instance has ticks;
- each clock keeps one rate, the least or the greatest;
- no comparison depends on the rounding of clocks to milliseconds;
- no readings of two clocks are equal, nor two with different offsets where whole options or sets
  are compared, or a variable is looked up in one or in a message.

A step that needs a value which its class lacks is left out, and the instance reports a limit.
"""

from collections.abc import Collection

from accordant.finite.domains import Structure
from accordant.model.system import (
    Model,
)
from accordant.native.zone_translation import Translation
from accordant.native.zones import Zones


def zones_for_safety(
    model: Model, start: Structure, claims: Collection[str] | None, ticks: int
) -> Zones:
    """Return the instance of `start` with some claims, or all. Raises `TooLarge`."""
    return Translation(model, start, claims, ticks).zones()
