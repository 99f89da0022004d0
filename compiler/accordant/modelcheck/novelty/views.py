"""Views: abstractions of a state, by which a search decides whether it has seen one like it.

A view shows a few variables. It groups their rows by the node or key that they are about, and
ignores its name. It shows small integers as they are, but an amount only by where it lies among the
spec's constants, and a time by where it lies from now. Otherwise every state would be novel.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from random import Random
from typing import Any, TypeAlias, cast

from accordant.finite.domains.collections import collection_sorts, column_sorts
from accordant.finite.structure import OTHER, Row, Structure, Value
from accordant.model.sorts import OpaqueSort, RoleSort
from accordant.model.term import BOOL, INT, Sort, Symbol, symbols_of
from accordant.modelcheck.novelty.sparse import delayed_calls
from accordant.modelcheck.novelty.stepper import Point, Stepper

Column: TypeAlias = tuple[int, ...]
"""What a view shows of one variable: a code for the rows of each node or key."""

STEP = Symbol("the last step", (), BOOL, mutable=True)
"""Stands for the action that has led to a point, and for the variables that it has changed."""

_PARTITIONS, _VIEWS, _FINE = 2, 2, (1, 1, 2, 3, 5)
"""The partitions of a search, the views of each, and the further variables of a view."""

_SMALL = (1, 1, 2, 2, 4, 8, 8, 300)
"""Up to which size a search shows integers as they are. The last is for counting to a limit."""

_LONGEST = 6
"""The most elements of a list that are shown."""

_ROW = 4e-7
"""The work for each row of a variable that has changed."""


class Abstraction:
    """How one search shows variables. `clocked`: those that look different after a tick."""

    def __init__(self, stepper: Stepper, start: Structure, rng: Random) -> None:
        model = stepper.model
        self._stepper, self._clocks = stepper, stepper.clocks
        self._collections = collection_sorts(model)
        self._roles = {d.sort for d in model.sorts_of(RoleSort)} - model.singles.keys()
        self._opaque = {d.sort for d in model.sorts_of(OpaqueSort)}
        self._drawn = stepper.consumed
        self._prefers_keys = rng.random() < 0.5
        self._shows_names = rng.random() < 0.2
        self._shows_elements = rng.random() < 0.85
        self._small = rng.choice(_SMALL)
        self._constants = stepper.inputs.constants
        self.clocked = {} if self._clocks is None else self._clocks.timed
        durations = self._clocks.durations if self._clocks and rng.random() < 0.7 else []
        self._spans = sorted({0, *durations, *(-duration for duration in durations)})
        sorts = [
            d.sort for d in model.sorts if d.sort in (self._roles | self._opaque) - self._drawn
        ]
        owners = [(sort, value) for sort in sorts for value in start.carriers[sort]]
        self._owners = {owner: number for number, owner in enumerate(owners, 1)}
        self.sorts: Column = (-1, *(sorts.index(sort) for sort, _ in owners))
        self._hidden: dict[Symbol, Collection[int]] = {
            **{symbol: range(len(symbol.arguments)) for symbol in delayed_calls(model)},
            **{symbol: [*self._hidden_columns(symbol, rng)] for symbol in stepper.data},
        }
        self._rows: dict[object, dict[Hashable, tuple[int, int]]] = {}
        self._codes: dict[Hashable, int] = {}
        self._random = Random(0)  # rows come in an order that differs between processes

    def column(self, symbol: Symbol, point: Point) -> Column:
        """Return what is shown of a variable."""
        state = point.state
        if symbol is STEP:
            code = self._codes.setdefault((point.move, point.changes), len(self._codes))
            return (code,) * len(self.sorts)
        now = self._now(state) if symbol in self.clocked else 0
        known = self._rows.setdefault((symbol, now), {})
        rows: Any = (
            state.relations[symbol] if symbol.result == BOOL else state.functions[symbol].items()
        )
        self._stepper.work += _ROW * (len(rows) + 5)
        sums = [0] * len(self.sorts)
        for row in rows:
            if (entry := known.get(row)) is None:
                whole = row if symbol.result == BOOL else (*row[0], row[1])
                entry = known[row] = self._entry(symbol, whole, state)
            sums[entry[0]] += entry[1]
        return tuple(sums)

    def _hidden_columns(self, symbol: Symbol, rng: Random) -> Iterator[int]:
        """Yield some columns of a wide row, such as a record's fields. Most enums are shown."""
        enums, width = self._stepper.model.enums, len(symbol.arguments)
        share = rng.choice((0.2, 0.6, 0.9)) if width > 3 else 0.0
        for column, sort in enumerate(symbol.arguments):
            if rng.random() < (share / 4 if sort in enums else share):
                yield column

    def _now(self, state: Structure) -> Hashable:
        assert self._clocks is not None
        tables = (state.functions[clock].values() for clock in self._clocks.layout.clocks)
        return tuple(value for table in tables for value in table)

    def _entry(self, symbol: Symbol, row: Row, state: Structure) -> tuple[int, int]:
        """Return the number of a row's owner, and the code of the rest."""
        self._stepper.work += 10 * _ROW * len(row)
        sorts = (*symbol.arguments, symbol.result)
        keys = [*zip(symbol.arguments[: len(symbol.arguments) - symbol.unique], row, strict=False)]
        nodes = [key for key in keys if key[0] in self._roles]
        others = [k for k in keys if k[0] in self._opaque and k[0] not in self._drawn]
        owner = next(iter((*others, *nodes) if self._prefers_keys else (*nodes, *others)), None)
        timed = self.clocked.get(symbol, ())
        now = self._reading(keys, state) if timed else 0
        shown = tuple(
            self._shown(sort, value, owner, now if column in timed else None)
            for column, (sort, value) in enumerate(zip(sorts, row, strict=False))
            if column not in self._hidden.get(symbol, ())
        )
        if (code := self._codes.get(shown)) is None:
            code = self._codes[shown] = self._random.getrandbits(56)
        return (0 if owner is None else self._owners[owner]), code

    def _reading(self, keys: Iterable[tuple[Sort, Value]], state: Structure) -> int:
        """Return the time at the first of some nodes that has a clock, or else at any node."""
        assert self._clocks is not None
        layout = self._clocks.layout
        own = ((clock, node) for sort, node in keys if (clock := layout.clock_of(sort)))
        some = (layout.clocks[0], state.carriers[layout.clocks[0].arguments[0]][0])
        return self._clocks.now(state, next(own, some))

    def _shown(self, sort: Sort, value: Any, owner: object, now: int | None) -> Hashable:
        if sort == INT:
            if now is not None:
                return value and 1 + bisect_left(self._spans, value - now)
            if abs(value) <= self._small:
                return cast(int, value)
            return bisect_left(self._constants, value), bisect_right(self._constants, value)
        if (
            sort in self._roles
            or sort in self._drawn
            or (sort in self._opaque and not self._shows_names)
        ):
            return (sort, value) == owner
        if value == OTHER or (declared := self._collections.get(sort)) is None:
            return cast(Hashable, value)
        if not self._shows_elements or len(value) > _LONGEST:
            return min(len(value), _LONGEST)
        is_list = isinstance(value, tuple)
        rows: Sequence[Row] = value if is_list else [(*key, *entry) for key, entry in value]
        sorts = column_sorts(declared)
        parts = (
            tuple(self._shown(s, v, owner, now) for s, v in zip(sorts, row, strict=True))
            for row in rows
        )
        return tuple(parts) if is_list else (len(rows), frozenset(parts))


def partitions(
    stepper: Stepper, claims: Collection[str], rng: Random, shown: Sequence[Symbol]
) -> Iterator[tuple[list[Symbol], list[list[Symbol]]]]:
    """Yield the variables of each partition, and those of its views. All begin with those `shown`.

    Each partition is for one of the claims. It has variables that this mentions or that code reads.
    """
    model, data = stepper.model, stepper.data
    formulas = [claim.formula for claim in model.properties if claim.name in claims]
    for action in model.actions:
        asked = [one.formula for one in action.assertions if one.name in claims]
        formulas += action.unfolded(action.guard, *asked) if asked else ()
    mentioned = ([s for s in data if s in read] for read in map(symbols_of, formulas))
    of_claims = [symbols for symbols in mentioned if symbols] or [data]

    def some(count: int, among: Sequence[Symbol]) -> list[Symbol]:
        return rng.sample(among, min(count, len(among)))

    if not claims or rng.random() < 0.2:
        yield [*shown, STEP], [[*shown, STEP, *some(2, data)]]
    for _ in range(_PARTITIONS):
        own = rng.choice(of_claims)
        data = [s for s in stepper.data if s in own or s in stepper.deciding] or stepper.data
        coarse = [*shown, *some(rng.random() < 0.7, own)]
        coarse += some(rng.choice((1, 1, 2)), data)
        yield coarse, [[*coarse, *some(rng.choice(_FINE), data)] for _ in range(_VIEWS)]
