"""Candidates for the values that a log does not show, the likely ones first.

Booleans, enums and nodes are enumerated. So are opaque values, up to symmetry: a value is in the
log or a constant, or is anonymous. Anonymous values that the state does not hold are
interchangeable, so a step needs only as many of them as it has inputs. All other types are
infinite, and their candidates are a sample.
"""

import heapq
from array import array
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, count, islice
from math import log2
from operator import itemgetter
from typing import Any, NamedTuple

from accordant.conformance.abstraction import Abstraction, Rows, Unnamed
from accordant.conformance.logs.events import MISSING, Line
from accordant.conformance.logs.spool import CHUNK, Spool, Store
from accordant.finite.domains import OTHER, Row
from accordant.model.layout import Flat, Leaf, Product, leaves
from accordant.model.sorts import ListSort, MapSort, OpaqueSort, OrderedSort, SetSort
from accordant.model.system import Model
from accordant.model.term import BOOL, INT, Sort

_NEAR = 16
"""How many occurrences after a line, and half as many before it, suggest values."""


@dataclass(frozen=True, slots=True)
class Anonymous:
    """An opaque value that no line shows."""

    sort: str
    number: int

    def __repr__(self) -> str:
        return f"<{self.sort} {self.number}>"


class Context(NamedTuple):
    """What candidates depend on: the line to explain, and values in the state."""

    position: int
    node: str
    anonymous: frozenset[Anonymous]
    picked: Mapping[Sort, Any]
    inputs: int


class _Occurrences:
    """Values in the order of their lines. Of equal neighbours, only the last one is kept."""

    def __init__(self, store: Store) -> None:
        self._pairs = Spool[list[Any]](store)
        self._ends = array("q")  # the last position in each full chunk
        self._last: list[Any] = []

    def add(self, position: int, value: Any) -> None:
        if self._last and self._last[1] == value:
            self._last[0] = position
            return
        if self._last and not len(self._pairs) % CHUNK:
            self._ends.append(self._last[0])
        self._last = [position, value]
        self._pairs.append(self._last)

    def near(self, position: int) -> list[Any]:
        pairs, low = self._pairs, CHUNK * bisect_left(self._ends, position)
        at = bisect_left(pairs, position, low, min(low + CHUNK, len(pairs)), key=itemgetter(0))
        after, before = range(at, min(at + _NEAR, len(pairs))), range(max(0, at - _NEAR // 2), at)
        return list(dict.fromkeys(pairs[index][1] for index in (*after, *reversed(before))))


class Values:
    """The candidates for one log, whose `lines` are in causal order and have `stated` variables."""

    def __init__(
        self,
        model: Model,
        abstraction: Abstraction,
        lines: Iterable[Line],
        stated: Callable[[Line], Iterable[Rows]],
    ) -> None:
        self.anonymous = False  # whether any anonymous value was a candidate so far
        self._abstraction = abstraction
        self._sorts = {declaration.sort: declaration for declaration in model.sorts}
        # The occurrences of each sort's values, in the lines of one node and (None) of all.
        store = Store()
        self._occurrences: dict[tuple[Sort, str | None], _Occurrences]
        self._occurrences = defaultdict(lambda: _Occurrences(store))
        for line in lines:
            for layout, value in zip(line.event.layouts, line.fields, strict=True):
                if value is not MISSING:
                    rows = value if layout.optional else [(value,) if layout.member else value]
                    for row in rows:
                        self._note(line, leaves(layout.shape), row)
            for symbol, table in (pair for rows in stated(line) for pair in rows.items()):
                for row, value in table.items():
                    if OTHER not in row:
                        self._note(line, (*symbol.arguments[1:], symbol.result), (*row[1:], value))
        carriers = abstraction.state.structure.carriers
        self._named = {
            one.sort: [value for value in carriers[one.sort] if not isinstance(value, Unnamed)]
            for one in model.sorts_of(OpaqueSort)
        }

    def _note(self, line: Line, sorts: Iterable[Sort], row: Row) -> None:
        value: Any
        for sort, value in zip(sorts, row, strict=True):
            if isinstance(value, Unnamed):
                continue  # padding
            for key in (sort, line.node), (sort, None):
                self._occurrences[key].add(line.position, value)
            declaration = self._sorts.get(sort)
            if isinstance(declaration, ListSort | SetSort):
                for element in value:
                    self._note(line, leaves(declaration.element), element)
            elif isinstance(declaration, MapSort):
                for key, entry in value:
                    columns = (*leaves(declaration.key), *declaration.value_sorts)
                    self._note(line, columns, (*key, *entry))

    def sampled(self, shape: Flat) -> list[Sort]:
        """Return the sorts in a shape whose candidates are not all values that can matter."""
        return [s for s in leaves(shape) if s != BOOL and self._sorts[s].truncated]

    def finite(self, shape: Flat) -> bool:
        """Whether the candidates for a shape are all of its values."""
        opaque = any(isinstance(self._sorts.get(sort), OpaqueSort) for sort in leaves(shape))
        return not opaque and not self.sampled(shape)

    def rows(self, shape: Flat, context: Context) -> Iterator[Row]:
        """Yield the candidates for a value, as columns."""
        if isinstance(shape, Leaf):
            seen = set()
            for value in self._candidates(shape.sort, context):
                if value not in seen:
                    seen.add(value)
                    yield (value,)
        elif isinstance(shape, Product):
            yield from (row for _, row in product([self.rows(p, context) for p in shape.parts]))
        else:
            blank = self._abstraction.some_element
            padding = [tuple(map(blank, leaves(case))) for case in shape.cases]

            def case(index: int, label: str | bool) -> Iterator[tuple[int, Row]]:
                for rank, row in enumerate(self.rows(shape.cases[index], context)):
                    yield rank, (label, *chain(*padding[:index], row, *padding[index + 1 :]))

            if shape.name is None:
                yield (False, *padding[0])
            cases = (case(index, label) for index, label in enumerate(shape.labels))
            yield from (row for _, row in heapq.merge(*cases, key=lambda pair: pair[0]))

    def _candidates(self, sort: Sort, context: Context) -> Iterator[Any]:
        if sort == BOOL:
            yield from (True, False)
            return
        declaration, element = self._sorts[sort], self._abstraction.element
        own, every = (
            self._occurrences[sort, n].near(context.position) for n in (context.node, None)
        )
        near = list(dict.fromkeys([*own[:1], *every[:1], *own[1:4], *every, *own]))
        if isinstance(declaration, OpaqueSort):
            held = [value for value in context.anonymous if value.sort == sort.name]
            unused = (v for n in count(1) if (v := Anonymous(sort.name, n)) not in held)
            anonymous = [*islice(unused, context.inputs), *sorted(held, key=repr)]
            yield from near[:4]
            self.anonymous = True
            yield from (element(sort, value) for value in anonymous)
            yield from chain(near, self._named[sort])
        elif isinstance(declaration, OrderedSort):
            zero = self._abstraction.some_element(sort)
            yield from near[:4]
            for value in (context.picked.get(sort, zero), *near, zero):
                above = successors(declaration, self._abstraction, value)
                yield from (element(sort, higher) for higher in above)
                yield value
        elif sort == INT:
            yield from (*near[:4], 1, 0, *near[4:], 2, -1)
            yield from (a - b for a in own[:8] for b in own[:8])
            yield from (value + step for value in near[:6] for step in (1, -1))
        elif isinstance(declaration, ListSort | SetSort | MapSort):
            yield from near
            yield self._abstraction.some_element(sort)
            if isinstance(declaration, ListSort):
                yield from ((row,) for row in islice(self.rows(declaration.element, context), 4))
        else:
            yield from chain(near, self._abstraction.state.structure.carriers[sort])


def successors(declaration: OrderedSort, abstraction: Abstraction, value: Any) -> list[Any]:
    """Return the values with the next number; of an owned sort, one for each node."""
    if isinstance(value, int):
        return [value + 1]
    if declaration.owner is None:
        return [type(value)(value.number + 1)]
    owners = abstraction.state.structure.carriers[declaration.owner.result]
    return [type(value)(value.number + 1, owner) for owner in owners]


def product(sources: Sequence[Iterator[Row]]) -> Iterator[tuple[float, Row]]:
    """Yield all concatenations of a row from each source, lazily and by rising cost.

    The cost of a row is the logarithm of its rank.
    """
    taken: list[list[Row]] = [list(islice(source, 1)) for source in sources]
    heap = [(0.0, (0,) * len(sources), 0)] if all(taken) else []
    while heap:
        cost, ranks, first = heapq.heappop(heap)
        yield cost, tuple(chain.from_iterable(t[r] for t, r in zip(taken, ranks, strict=True)))
        for index in range(first, len(sources)):  # so each tuple of ranks is reached once
            rank = ranks[index] + 1
            if rank == len(taken[index]):
                taken[index] += islice(sources[index], 1)
            if rank < len(taken[index]):
                higher = (*ranks[:index], rank, *ranks[index + 1 :])
                heapq.heappush(heap, (cost + log2((rank + 1) / rank), higher, index))
