"""Timers, and clocks with bounded drift. `lower.environment.clocks` says why this is sound."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import product
from typing import Final

from msgspec import Struct

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed
from accordant.model.layout import Flat, History
from accordant.model.term import (
    BOOL,
    INT,
    ZERO,
    Apply,
    Arithmetic,
    Number,
    Sort,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    forall,
)

NANOSECONDS: Final = 10**6
"""Nanoseconds per millisecond."""

REAL_TIME: Final = Sort("real time")
"""An enum with one element, which stands in for the node of a tick. The name is no identifier."""


class Ticked(Struct, frozen=True):
    """The trigger of the step in which `amount` nanoseconds of real time pass.

    `fast` has a parameter for each role with a clock: the set of its nodes whose clocks run fast
    (a Boolean for a single node). The other clocks run slow. Without drift it is empty.
    """

    amount: Var
    fast: tuple[tuple[Sort, Var], ...]


class TimerLayout(Struct, frozen=True):
    """A timer of a role: `armed` holds of a node and the timer's fields while it runs.

    Without clocks a timer can fire at any time, so this symbol is not among the model's own.
    `crashes`: whether nodes of the role can crash, and so lose their timers. `fields` are the
    shapes of its fields. `delay`: the least and the greatest delay, in milliseconds. If settings
    decide it, that covers all their values, and `tuned` has its ends as they are written.
    """

    name: str
    role: Sort
    armed: Symbol
    crashes: bool
    fields: tuple[Flat, ...] = ()
    delay: tuple[int, int] = (0, 0)
    tuned: tuple[int | str, int | str] | None = None

    @property
    def is_random(self) -> bool:
        """Whether a node may draw the delay from a range. That of `after lease` is fixed."""
        low, high = self.delay
        return low < high and (self.tuned is None or self.tuned[0] != self.tuned[1])


def armed_symbol(role: Sort, timer: str, columns: Iterable[Sort]) -> Symbol:
    """Return `TimerLayout.armed`."""
    return Symbol(f"armed {role}.{timer}", (role, *columns), BOOL, mutable=True)


def stamp_symbol(history: History, due: bool) -> Symbol:
    """Return the relation between a row of a history and the real time of its latest send.

    If `due`, rows always name the receiver, and have their first send since their last delivery.
    """
    sender, *rest = history.symbol.arguments
    columns = (
        (sender, history.broadcast_to, *rest) if due and history.broadcast_to else (sender, *rest)
    )
    name = f"{'due' if due else 'latest'} {history.symbol}"
    return Symbol(name, (*columns, INT), BOOL, True, 1, "deadline")


class ClockLayout(Placed, frozen=True):
    """The clocks of a protocol, whose rates differ from real time by at most the fraction `drift`.

    `clocks` has an exact clock for each role whose clock matters, a function from its nodes to
    integers with `units` to a millisecond. `starts` has the rigid initial value of each.
    `deadlines` has a relation for each of `Model.timers`, in that order: it holds of a node, the
    timer's fields and the earliest `now` at which the timer can fire, while the timer is armed.

    `late` and `within` bound the lateness of timers and the delay of messages, in milliseconds;
    see `lower.environment.time_bounds`. With `within`, `real` is an exact clock of `REAL_TIME` that
    starts at zero and does not drift, and the last column of each relation in `stamps` is a value
    of it.

    With `skew`, every role has a clock, and no two differ by more than so many milliseconds.
    """

    drift: tuple[int, int]
    units: int
    clocks: tuple[Symbol, ...]
    deadlines: tuple[Symbol, ...] = ()
    span: Span | None = None
    starts: tuple[Symbol, ...] = ()
    late: int | None = None
    within: int | None = None
    real: Symbol | None = None
    stamps: tuple[Symbol, ...] = ()
    skew: int | None = None

    @property
    def bounded(self) -> bool:
        """Whether time can force a step or forbid one."""
        return (self.late, self.within) != (None, None)

    def slack(self, timer: TimerLayout) -> int:
        """Return by how much `now` may exceed the deadline of a timer; `late` must be set."""
        assert self.late is not None
        return timer.delay[1] - timer.delay[0] + self.late

    @property
    def rates(self) -> tuple[int, int]:
        """The units that a slow clock and a fast clock gain per nanosecond of real time."""
        part, whole = self.drift
        return whole - part, whole + part

    def clock_of(self, role: Sort) -> Symbol | None:
        """Return the exact clock of a role, if it has one."""
        return next((clock for clock in self.clocks if clock.arguments == (role,)), None)

    def deadline_of(self, timer: TimerLayout) -> Symbol:
        """Return the relation with the deadlines of a timer."""
        wanted = (timer.role.name, timer.name)
        return next(d for d in self.deadlines if (d.holder, d.declared) == wanted)

    def reading(self, node: Term) -> Term:
        """Return `node.now`; the node's role must have a clock."""
        clock = self.clock_of(node.sort)
        assert clock is not None
        return arithmetic("//", Apply(clock, (node,)), Number(self.units))

    def within_skew(self, clocks: Sequence[Symbol]) -> Iterator[tuple[str, Term]]:
        """Yield by name that the `clocks`, or else the `starts`, keep the bound on skew."""
        if self.skew is None:
            return
        for one, other in product(clocks, repeat=2):
            a, b = Var("a", one.arguments[0]), Var("b", other.arguments[0])
            latest = arithmetic("+", Apply(other, (b,)), Number(self.skew * self.units))
            formula = forall((a, b), at_most(Apply(one, (a,)), latest))
            yield f"{one}: within the skew of {other}", formula

    def invariants(self) -> Iterator[tuple[str, Term]]:
        """Yield named formulas that hold in every reachable state of every protocol.

        A clock starts at zero or above, and the only action that changes it adds a positive amount.
        The bound on skew is an axiom about the starts, and that action's guard keeps it.
        """
        yield from self.within_skew(self.clocks)
        for clock in self.clocks:
            node = Var("n", clock.arguments[0])
            yield f"{clock}: not negative", forall((node,), at_most(ZERO, Apply(clock, (node,))))


def is_clock(term: Term) -> bool:
    """Whether a term is the exact clock of a node."""
    return type(term) is Apply and term.symbol.kind == "clock"


def rounded(term: Term) -> Apply | None:
    """Return the exact clock of `n` if the term is `n.now`."""
    if type(term) is Arithmetic and term.operator == "//" and type(term.left) is Apply:
        return term.left if is_clock(term.left) else None
    return None
