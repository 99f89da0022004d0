"""The instances of a search, their initial states, and how they share the work."""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice, product
from random import Random
from typing import cast

from accordant.deadline import Deadline, spend
from accordant.finite.domains import (
    Row,
    Structure,
    Value,
    collection_sorts,
    computed_sorts,
    constants,
)
from accordant.finite.reference import carrier, evaluate
from accordant.finite.steps import initial_structure
from accordant.model.sorts import SetSort
from accordant.model.system import Model
from accordant.model.term import BOOL, INT, Symbol, symbols_of
from accordant.modelcheck.bugs.values import Inputs
from accordant.modelcheck.instances import clock_starts, starts, with_clocks_at
from accordant.modelcheck.sizes import Scope, carriers, small_sets
from accordant.verdict import Step

_DOUBTS = 3
"""After so many violations that only the end of an instance causes, a claim is dropped there."""

_MOST_ROWS = 64
"""So many rows of a constant set are drawn."""

_START, _ROW = 1e-3, 1e-6
"""The work of an initial state, and of each of its rows."""


@dataclass(slots=True, eq=False)
class Instance:
    """A `scope` with its `weight` in the sharing of work, and what its searches have left.

    `starts`: its initial states, once they are known. `path`: steps at whose states the walks in
    Python begin. `is_large`: it has many nodes or values. `is_first`: it gets most long searches.
    `doubts`: for each claim, the violations that only the end of the instance caused.
    `exhausted`: grows with each search that runs out of novel states, and falls with each other.
    `untaken`: the share of another instance's moves that it seems to lack, as with too few keys.
    """

    scope: Scope
    weight: float = 1.0
    starts: Sequence[Structure] | None = None
    path: Sequence[Step] = ()
    work: float = 0.0
    turns: int = 0
    steps: int = 0
    exhausted: int = 0
    untaken: float = 0.0
    is_large: bool = False
    is_first: bool = True
    doubts: Counter[str] = field(default_factory=Counter)

    def open(self, names: Iterable[str]) -> list[str]:
        """Return those of some claims that are still searched here."""
        return [name for name in names if self.doubts[name] < _DOUBTS]

    @property
    def due(self) -> float:
        """The instance for which this is least has the next turn."""
        idleness = min(self.exhausted / 100, 3) ** 2 + 10 * self.untaken
        return (self.work + 0.01) * (1 + idleness) / self.weight


def initial_states(model: Model, scope: Scope, deadline: Deadline) -> list[Structure]:
    """Return initial states, those with most Byzantine nodes first. Raises `OutOfTime`.

    A type with many sets has only the small ones.
    """
    known = dict(carriers(model, scope))
    for declaration in model.sorts_of(SetSort):
        known[declaration.sort] = small_sets(declaration.element, known)
    found = list(starts(model, known, dict(scope.parameters), deadline=deadline))
    rows = sum(len(table) for start in found for table in start.functions.values())
    spend(_START * max(1, len(found)) + _ROW * rows)
    faulty = [byzantine.faulty for byzantine in model.byzantine]
    return sorted(found, key=lambda start: -sum(len(start.relations[f]) for f in faulty))


def with_drawn_constants(model: Model, start: Structure, inputs: Inputs, rng: Random) -> Structure:
    """Return an initial state with other constants, as far as the axioms allow.

    The initial states of an instance have only the first few combinations of them. Besides the
    spec's assumptions, the axioms say that the fields of a union's other cases are blank.
    """
    drawn = start
    faulty = {byzantine.faulty for byzantine in model.byzantine}
    unlisted = collection_sorts(model)
    for symbol in constants(model):
        if symbol.kind == "start" or symbol in faulty or symbol.result in unlisted:
            continue
        assumed = [one.formula for one in model.axioms if symbol in symbols_of(one.formula)]
        for row in (row for row in _rows(model, start, symbol) if rng.random() < 0.7):
            other = _with_drawn_row(drawn, symbol, row, inputs, rng)
            spend(_START / 10)
            drawn = other if all(evaluate(formula, other, {}) for formula in assumed) else drawn
    if (layout := model.clocks) is not None and layout.skew:
        offsets = (rng.choice((0, layout.skew * layout.units)) for _ in clock_starts(model, start))
        return with_clocks_at(model, drawn, offsets)
    return start if drawn is start else initial_structure(model, drawn)


def _rows(model: Model, start: Structure, symbol: Symbol) -> list[Row]:
    if symbol.result != BOOL:
        return sorted(start.functions[symbol], key=repr)
    if not computed_sorts(model).isdisjoint(symbol.arguments):
        return []
    return [*islice(product(*(carrier(start, sort) for sort in symbol.arguments)), _MOST_ROWS)]


def _with_drawn_row(
    state: Structure, symbol: Symbol, row: Row, inputs: Inputs, rng: Random
) -> Structure:
    if symbol.result == BOOL:
        rows = frozenset(state.relations[symbol]) ^ {row}
        return replace(state, relations={**state.relations, symbol: rows})
    value: Value
    if symbol.result == INT:
        known, near = cast(int, state.functions[symbol][row]), inputs.constant()
        value = rng.choice((near, known + near, 2 * known))
    else:
        value = rng.choice(carrier(state, symbol.result))
    table = {**state.functions[symbol], row: value}
    return replace(state, functions={**state.functions, symbol: table})
