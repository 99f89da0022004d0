"""How time passes in a search: to just before, at or just after a moment that may matter.

Such a moment is the threshold of a comparison with a clock (see `finite.steps.ticks`), a future
time that the state stores, or the end of one of the spec's durations. In half of the searches all
clocks run at one rate. In the others some run fast throughout, and the rest slow.
"""

from random import Random
from typing import cast

from accordant.deadline import spend
from accordant.finite.domains import IntegerClasses, Row, Structure, Value
from accordant.finite.steps import Node, durations, machine
from accordant.model.clocks import NANOSECONDS
from accordant.model.system import Action, Model
from accordant.model.term import INT, Sort, Symbol, Var
from accordant.modelcheck.bugs.values import holding_integers, stored_integers

_THRESHOLDS, _BOUNDED = 6e-5, 6e-4
"""The work of finding the thresholds of a state, and all ticks that its bounds allow."""


def timed_columns(model: Model) -> dict[Symbol, frozenset[int]]:
    """Return the columns that may hold readings of clocks; a function's value is the last one."""
    classes = IntegerClasses(model)
    found = {}
    for symbol in holding_integers(model, (s for s in model.symbols if s.mutable)):
        sorts = enumerate((*symbol.arguments, symbol.result))
        slots = ((n, (symbol, n) if sort == INT else (sort, None)) for n, sort in sorts)
        if columns := frozenset(n for n, slot in slots if classes.find(slot) in classes.timed):
            found[symbol] = columns
    return found


class Clocks:
    """The ticks of a model with the action `tick`. Call `renew` before each search."""

    def __init__(self, model: Model, tick: Action, rng: Random) -> None:
        assert model.clocks is not None
        self.layout, self._rng, self._tick = model.clocks, rng, tick
        self._machine = machine(model)
        self._ticks = self._machine.ticks(tick)
        self.timed = timed_columns(model)
        self.durations = durations(model)
        self._stored = [symbol for symbol in self.timed if symbol.kind == "variable"]
        self._nodes: list[Node] = []
        self.fast: frozenset[Node] = frozenset()
        self._arguments: dict[Var, Value] = {}

    def renew(self, start: Structure, drifts: bool = True) -> None:
        """Choose the clocks that run fast; all of them unless it `drifts`."""
        clocks, rng = self.layout.clocks, self._rng
        self._nodes = [(c, node) for c in clocks for node in start.carriers[c.arguments[0]]]
        share = rng.choice((1.0, 0.5)) if drifts else 1.0
        self.fast = frozenset(node for node in self._nodes if rng.random() < share)
        if self.layout.skew and share < 1:  # one that is ahead by the bound can gain no more
            readings = {node: self.now(start, node) for node in self._nodes}
            behind = frozenset(n for n in self._nodes if readings[n] < max(readings.values()))
            self.fast = behind or self.fast
        if (arguments := self._ticks.arguments(start, 1, self.fast)) is None:
            self.fast = frozenset()  # with many nodes, an instance has only the small sets
            arguments = self._ticks.arguments(start, 1, self.fast) or {}
        self._arguments = arguments

    def now(self, state: Structure, node: Node) -> int:
        """Return the reading of a node's clock."""
        return cast(int, state.functions[node[0]][node[1],]) // self.layout.units

    def until(self, state: Structure, role: Sort, node: Value, reading: int) -> Row | None:
        """Return the arguments of the tick up to a reading; None if the node has got there."""
        clock = self.layout.clock_of(role)
        assert clock is not None
        amount = self._amount(state, (clock, node), reading)
        if not self.layout.bounded:  # then a timer may be late, and whole milliseconds read better
            amount = -(-amount // NANOSECONDS) * NANOSECONDS
        return self.row(amount) if amount > 0 else None

    def drawn(self, state: Structure) -> Row:
        """Return the arguments of a tick. Earlier moments are more likely."""
        rng, node = self._rng, self._rng.choice(self._nodes)
        moments: list[tuple[Node, int]] = []
        if rng.random() < 0.7:
            spend(_THRESHOLDS)
            thresholds = self._ticks.thresholds(state, timers=False).items()
            moments = [(own, reading) for own, readings in thresholds for reading in readings]
        now = self.now(state, node)
        if not moments and rng.random() < 0.7:
            moments = [(node, time) for time in stored_integers(state, self._stored) if time > now]
        if not moments:
            duration = rng.choice((1, *self.durations))
            moments = [(node, now + rng.choice((duration, duration, duration // 2)))]
        shift = rng.choice((0, 0, 0, -1, 1))
        amounts = sorted({max(1, self._amount(state, own, time + shift)) for own, time in moments})
        return self.row(amounts[0] if rng.random() < 0.5 else rng.choice(amounts))

    def allowed(self, state: Structure) -> Row | None:
        """Return the arguments of a tick that keeps the spec's bounds, mostly a longest one."""
        spend(_BOUNDED)
        ticks = [*self._machine.enabled(self._tick, state, {})]
        among = self._rng.choice((ticks, ticks[-3:]))
        return tuple(self._rng.choice(among).values()) if among else None

    def _amount(self, state: Structure, node: Node, reading: int) -> int:
        gap = reading * self.layout.units - cast(int, state.functions[node[0]][node[1],])
        return -(-gap // self.layout.rates[node in self.fast])

    def row(self, amount: int) -> Row:
        """Return the arguments of a tick of so many nanoseconds."""
        return tuple(amount if v.sort == INT else self._arguments[v] for v in self._tick.parameters)
