"""Reachable states of an instance, as a table for whoever looks for what they have in common.

    start = instance(model, {"Acceptor": 3, "Ballot": 3})
    found = sample(model, start, limit=20_000, seed=1)
    found.states                            # how many there are
    found.columns[Atom(symbol, row)]        # an int: bit i is whether it holds in state i

Columns are whole numbers, so `a & b`, `a | b` and `found.all ^ a` say of all states at once where
a formula over ground atoms holds, and `column.bit_count()` in how many. If `found.complete`, these
are all states that can be reached: what holds in each of them is an invariant of this instance.
Otherwise they are from random executions, the same ones for the same `seed`.

The interface is stable: `instance`, `sample`, `Sample` and `Atom`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass

from accordant.finite.evaluate import carrier
from accordant.finite.integers import RADIUS
from accordant.finite.ranges import LENGTH
from accordant.finite.rigid import all_sets
from accordant.finite.structure import Row, Structure, Value
from accordant.model.sorts import SetSort
from accordant.model.system import Model
from accordant.model.term import BOOL, Symbol
from accordant.modelcheck.initial_states import starts
from accordant.modelcheck.instance import small_sets
from accordant.modelcheck.scope import Sizes, carriers, with_parameters
from accordant.native.engine import Engine, Limits, Stop
from accordant.native.layout import Layout
from accordant.native.source import write

_STEPS = 150
"""Steps of a random execution at most."""

_IDLE = 300
"""Random executions without a new state after which no more are expected."""


@dataclass(frozen=True, slots=True)
class Atom:
    """A row of a relation; or that a function has this `value` at a row."""

    symbol: Symbol
    row: Row
    value: Value | None = None


@dataclass(frozen=True, slots=True)
class Sample:
    """States of an instance. `all` has a bit for each of them.

    Atoms of symbols that no step changes are not among the `columns`: `start` says what they are.
    """

    start: Structure
    states: int
    complete: bool
    columns: Mapping[Atom, int]

    @property
    def all(self) -> int:
        """The column of what always holds."""
        return (1 << self.states) - 1


def instance(model: Model, sizes: Mapping[str, int] | None = None) -> Structure:
    """Return the initial state of an instance with so many elements of roles and sorts by name.

    Those left out have two elements, single roles one, and lists that greatest length.
    The parameters of the spec are the greatest
    that it allows (as `faults`), the constants of its roles their first values. Of the sets that
    messages may carry there are all, if these are few, and else the small ones. Raises `ValueError`
    if the spec allows no such numbers.
    """
    chosen = tuple(
        Sizes(role=2, opaque=2, ordered=2, integer=RADIUS, length=LENGTH)
        .by_name(model, sizes or {})
        .items()
    )
    for scope in with_parameters(model, chosen, given=sizes or {}):
        known = dict(carriers(model, scope))
        for declaration in model.sorts_of(SetSort):
            every = all_sets(declaration.element, known, limit=256)
            known[declaration.sort] = every or small_sets(declaration.element, known)
        for start in starts(model, known, dict(scope.parameters)):
            return start
    raise ValueError("the spec does not allow these sizes")


def sample(
    model: Model,
    start: Structure,
    limit: int = 20_000,
    seed: int = 0,
    symbols: Collection[Symbol] | None = None,
) -> Sample:
    """Return reachable states of the instance that begins in `start`: all, if they are few.

    If there are more than `limit`, they are about `limit` states of random executions. `symbols`:
    of which there are to be columns, all if None. Properties are not looked at, so states that
    break them are among the others. Raises `NoCompiler` where there is no C compiler.
    """
    program = write(model, start, claims=())
    with Engine(program, Limits(threads=1, states=limit, kept=True, quick=True)) as engine:
        if engine.run(3600.0) is Stop.DONE:
            return _sample(engine, program.layout, symbols, not engine.progress.limited)
    with Engine(program, Limits(threads=1, kept=True, quick=True)) as engine:
        engine.walk(seed, steps=_STEPS, states=limit, idle=_IDLE)
        return _sample(engine, program.layout, symbols, False)


def _sample(
    engine: Engine, layout: Layout, symbols: Collection[Symbol] | None, complete: bool
) -> Sample:
    columns: dict[Atom, int] = {}
    states = engine.keep_all()
    for symbol, cells in layout.cells.items():
        if symbols is None or symbol in symbols:
            found = engine.columns(cells.start, cells.width * cells.count, states)
            columns.update(_columns(layout, symbol, found, (1 << states) - 1))
    return Sample(layout.start, states, complete, columns)


def _columns(
    layout: Layout, symbol: Symbol, found: list[int], every: int
) -> Iterator[tuple[Atom, int]]:
    """Yield the atoms of a symbol, given the columns of its bits."""
    cells = layout.cells[symbol]
    for row in layout.rows(symbol):
        bit = cells.bit(layout.row_places(symbol, row)) - cells.start
        if symbol.result == BOOL:
            yield Atom(symbol, row), found[bit]
            continue
        for place, value in enumerate(carrier(layout.start, symbol.result)):
            column = every
            for i in range(cells.width):
                column &= found[bit + i] if place >> i & 1 else every ^ found[bit + i]
            yield Atom(symbol, row, value), column
