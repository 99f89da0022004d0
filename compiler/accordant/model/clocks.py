"""Clocks with bounded drift."""

from __future__ import annotations

from msgspec import Struct

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed
from accordant.model.term import Sort, Symbol, Var


class Ticked(Struct, frozen=True):
    """The trigger of the step in which `amount` nanoseconds of real time pass.

    `fast` has a parameter for each role with a clock: the set of its nodes whose clocks run fast
    (a Boolean for a single node). The other clocks run slow.
    """

    amount: Var
    fast: tuple[tuple[Sort, Var], ...]


class ClockLayout(Placed, frozen=True):
    """The clocks of a protocol, whose rates differ from real time by at most the fraction `drift`.

    `clocks` has an exact clock for each role whose clock matters, a function from its nodes to
    integers with `units` to a millisecond. `deadlines` are the symbols of the timers' deadlines.
    """

    drift: tuple[int, int]
    units: int
    clocks: tuple[Symbol, ...]
    deadlines: tuple[Symbol, ...] = ()
    span: Span | None = None
