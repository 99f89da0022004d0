"""The edges that retire a value and make room for a new one.

Some values are *permanent*: those of the claim's variables, of constants and of literals, and the
one that fills unused columns. The others are *spare*. A spare value of an opaque type is retired in
place. One of an ordered type, or an integer, leaves the order: the greater ones move down, and the
new value is the greatest.

The *leftovers* of a retired value are the rows that have it, and its places in lists, sets and
maps. They are dropped. So are the entries of other values that refer to it, since a chain of these
would keep all values. A value is not retired while it is the value of another variable, while
fairness owes it a step, or while it has leftovers in a *pinned* symbol. In a *thinned* symbol it
may have those that another value, its *twin*, has too. Such a symbol keeps one value of each kind.

Dropping leftovers may change what later steps do, so a cycle has to be replayed. But where no step
reads them, it changes nothing: the graph then has every execution in which the values that are not
yet retired fit into the instance.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Final

from accordant.finite.domains import (
    OTHER,
    Value,
    constants,
    counter_literals,
    integer_range,
    values_inside,
)
from accordant.finite.reference import carrier
from accordant.model.system import Eventuality, Model
from accordant.model.term import BOOL, INT, Symbol
from accordant.modelcheck.liveness.graphs import Instance, period
from accordant.modelcheck.liveness.new_values.families import Family, Renaming, is_inside, is_keyed
from accordant.modelcheck.sizes import Scope
from accordant.native import BLOCKED, WORD, Cells, Move, Renewal, TooLarge

_SPARE: Final = 2
"""How many spare values of an opaque type an instance gets: one in use, and the next."""

_SPARE_ORDERED: Final = 3
"""The same for an order, for each owner. One more lets a variable chase another."""

_HELD: Final = 3
"""The most spare values that an instance gets for variables that hold one, or for a count."""

_TABLE: Final = 1 << 16
"""The most lists, sets or maps of one type that are renamed."""


def size_for(model: Model, claim: Eventuality, family: Family, scope: Scope, held: int) -> int:
    """Return the size in a scope with which a family has a new value while some are `held`."""
    if family.sort == INT:
        return 1 + _SPARE_ORDERED
    owners = period(model, family.sort, lambda role: scope.size(role.name))
    least = _SPARE_ORDERED if family.sort in model.orders else _SPARE
    spare = max(least, min(held, _HELD) + 1) * owners
    return _permanent_count(model, claim, family, owners) + spare


def _permanent_count(model: Model, claim: Eventuality, family: Family, owners: int) -> int:
    """Return how many of the first values of an opaque or ordered type are permanent."""
    sort = family.sort
    named = sum(variable.sort == sort for variable in claim.variables)
    if sort in model.orders:
        return 1 + counter_literals(model).get(sort.name, 0) + named * owners
    filler = (
        model.sort(sort.name).blank is not None
        or any(symbol.result == sort for symbol in model.symbols)
        or any(is_inside(model, family, declaration.sort) for declaration in model.sorts)
    )
    return max(named, 1) if filler else named


def spare_values(
    model: Model, claim: Eventuality, scope: Scope, instance: Instance, family: Family
) -> Sequence[Value]:
    """Return the spare values of a family in an instance. New ones come after the last."""
    sort, start = family.sort, instance.layout.start
    values = list(carrier(start, sort))
    if family.falling:
        values.reverse()
    fixed = {
        value
        for symbol in constants(model)
        for whole in start.functions.get(symbol, {}).values()
        for own, value in values_inside(start.carriers, symbol.result, whole)
        if own == sort
    }
    if sort == INT:
        literals = integer_range(model, dict(scope.parameters), radius=1)
        first = 1 + max(values.index(value) for value in literals if value in values)
    else:
        owners = period(model, sort, instance.layout.size)
        first = _permanent_count(model, claim, family, owners)
    if sort == INT or sort in model.orders:
        return values[max((first, *(values.index(value) + 1 for value in fixed))) :]
    return [value for value in values[first:] if value not in fixed]


@dataclass(frozen=True)
class Retirement:
    """The `gone` values of a family are retired, and each of `moved` takes another's place.

    The places of the values `new` are then unused.
    """

    instance: Instance
    family: Family
    gone: Sequence[Value]
    moved: Mapping[Value, Value]
    new: Sequence[Value]

    @cached_property
    def renaming(self) -> Renaming:
        """What becomes of each value."""
        changes = {**self.moved, **dict.fromkeys(self.gone)}
        return Renaming(self.instance.asked.model, {self.family: lambda x: changes.get(x, x)})

    @cached_property
    def events(self) -> dict[int, int]:
        """What becomes of each event that changes, as bits; 0 if it is retired."""
        instance, found = self.instance, dict[int, int]()
        for event in instance.asked.events:
            for old, new in self._bits(event.symbol("can")):
                if new != old:
                    first = instance.labels.first
                    found[1 << old - first] = 0 if new is None else 1 << new - first
        return found

    def _bits(self, symbol: Symbol) -> Iterator[tuple[int, int | None]]:
        """Yield the first bit of each row, and that of the renamed row unless it is retired."""
        layout = self.instance.layout
        cells = layout.cells[symbol]
        for row in layout.rows(symbol):
            renamed = self.renaming.row(symbol, row)
            new = None if renamed is None else cells.bit(layout.row_places(symbol, renamed))
            yield cells.bit(layout.row_places(symbol, row)), new

    def _stored(self) -> Iterator[Cells]:
        """Yield the symbols of the state that can have a value of the family."""
        instance, family = self.instance, self.family
        for symbol, cells in instance.layout.cells.items():
            columns = enumerate((*symbol.arguments, symbol.result))
            if cells.start < instance.labels.first and any(
                family.has((symbol, column), sort) or is_inside(instance.asked.model, family, sort)
                for column, sort in columns
            ):
                yield cells

    def leftovers(self, state: int) -> set[Symbol]:
        """Return the symbols in which the values that are retired have leftovers in a state."""
        if self.edge().applied(state, 0) is None:
            return set()
        symbols = (cells.symbol for cells in self._stored())
        return {symbol for symbol in symbols if self.edge({symbol}).applied(state, 0) is None}

    def edge(self, pinned: Collection[Symbol] = ()) -> Renewal:
        """Return the edge as operations on bits, without a number. Raises `TooLarge`."""
        layout, labels = self.instance.layout, self.instance.labels
        whole = (1 << labels.first) - 1
        initial = layout.pack(layout.start) & whole
        copied = whole
        tested = 0
        written = 0
        moves = list[Move]()
        for cells in self._stored():
            symbol = cells.symbol
            is_link = is_keyed(symbol, self.family) and symbol not in pinned
            places = self._places(symbol, prune=symbol not in pinned)
            field = (1 << cells.width) - 1
            for row, (old, new) in zip(layout.rows(symbol), self._bits(symbol), strict=True):
                if new == old and not places:
                    continue
                copied &= ~(field << old)
                is_value = self.renaming.row(symbol, row[: len(row) - symbol.unique]) is not None
                if new is not None:
                    written |= field << new
                    own = _resetting(places, initial >> new & field) if is_link else places
                    moves.append(Move(old, new, cells.width, own))
                elif symbol in pinned or (is_value and not is_link):
                    tested |= field << old
        retired = sum(old for old, new in self.events.items() if not new)
        changed = sum(self.events)
        # An event at a place whose value has changed is another event. So it is not one that has
        # been enabled all along, nor one that is taken or sent again and again.
        return Renewal(
            tested=tested,
            expected=initial & tested,
            needed=0,
            blocking=retired & labels.awaited,
            copied=copied,
            filled=initial & ~copied & ~written,
            moves=tuple(_merged(moves)),
            took=changed & (labels.awaited | labels.finite),
            sent=changed & labels.finite,
            action=0,
        )

    def edges(self, pinned: Collection[Symbol], thinned: Collection[Symbol]) -> list[Renewal]:
        """Return the edge for some pinned symbols, and one for each twin in the `thinned` ones."""
        found = [self.edge(pinned)]
        # The elements of a list or set have no bits of their own to compare.
        model = self.instance.asked.model
        thinned = [
            symbol
            for symbol in thinned
            if is_keyed(symbol, self.family)
            if not any(is_inside(model, self.family, s) for s in (*symbol.arguments, symbol.result))
        ]
        if thinned:
            edge = self.edge(set(pinned).difference(thinned))
            found += (replace(edge, alike=self._alike(thinned, twin)) for twin in self._twins())
        return found

    def _twins(self) -> Iterator[Renaming]:
        """Yield each way to map the values that are retired to earlier ones with the same owners.

        So the first value of a kind stays, with all that fairness owes to it.
        """
        values = list(carrier(self.instance.layout.start, self.family.sort))
        if self.family.falling:
            values.reverse()
        count = len(self.gone)
        own = values.index(self.gone[0])
        for first in range(own % count, own, count):
            twins = dict(zip(self.gone, values[first:], strict=False))
            changes = {self.family: lambda value, twins=twins: twins.get(value, value)}
            yield Renaming(self.instance.asked.model, changes)

    def _alike(self, symbols: Collection[Symbol], twin: Renaming) -> tuple[Move, ...]:
        """Return the rows of some symbols that have a retired value, each with that of its twin."""
        layout = self.instance.layout
        pairs = []
        for symbol in symbols:
            cells = layout.cells[symbol]
            for row in layout.rows(symbol):
                other = twin.row(symbol, row)
                if other is not None and other != row:
                    source = cells.bit(layout.row_places(symbol, row))
                    target = cells.bit(layout.row_places(symbol, other))
                    pairs.append(Move(source, target, cells.width))
        return tuple(pairs)

    def _places(self, symbol: Symbol, prune: bool) -> tuple[int, ...]:
        """Return the new place of each value of a function; nothing if none changes."""
        layout, sort = self.instance.layout, symbol.result
        inside = is_inside(layout.model, self.family, sort)
        if sort == BOOL or not (inside or self.family.has((symbol, len(symbol.arguments)), sort)):
            return ()
        if layout.size(sort) > _TABLE:
            raise TooLarge(f"{sort} has too many values")
        renamed = (self.renaming.result(symbol, x, prune) for x in carrier(layout.start, sort))
        return tuple(BLOCKED if x is None else layout.places[sort][x] for x in renamed)


def retirements(instance: Instance, family: Family, spare: Sequence[Value]) -> Iterator[Retirement]:
    """Yield each way to retire a spare value; one for each owner at once, since they take turns."""
    model = instance.asked.model
    if family.sort != INT and family.sort not in model.orders:
        yield from (Retirement(instance, family, (value,), {}, (value,)) for value in spare)
        return
    count = period(model, family.sort, instance.layout.size)
    for first in range(len(spare) - count + 1):
        moved = dict(zip(spare[first + count :], spare[first:], strict=False))
        yield Retirement(instance, family, spare[first : first + count], moved, spare[-count:])


def distant_rows(instance: Instance, family: Family, spare: int) -> int:
    """Return the bits of the rows with integers other than the `spare` ones and two more."""
    layout, found = instance.layout, 0
    values = list(carrier(layout.start, INT))
    if family.falling:
        values.reverse()
    near = {OTHER, *values[-spare - 2 :]}
    renaming = Renaming(layout.model, {family: lambda value: value if value in near else None})
    for symbol, cells in layout.cells.items():
        if cells.start < instance.labels.first and INT in symbol.arguments:
            for row in layout.rows(symbol):
                if renaming.row(symbol, row[: len(row) - symbol.unique]) is None:
                    found |= (1 << cells.width) - 1 << cells.bit(layout.row_places(symbol, row))
    return found


def _resetting(places: tuple[int, ...], initial: int) -> tuple[int, ...]:
    """Return the `places` of a function whose entries are reset if their value is retired."""
    return tuple(initial if place == BLOCKED else place for place in places)


def _merged(moves: Sequence[Move]) -> Iterator[Move]:
    """Yield the moves, with adjacent ones that only copy as one."""
    last: Move | None = None
    for move in sorted(moves, key=lambda one: one.source):
        if (
            last is not None
            and not (last.places or move.places)
            and (last.source + last.width, last.target + last.width) == (move.source, move.target)
            and last.width + move.width <= WORD
        ):
            last = Move(last.source, last.target, last.width + move.width)
            continue
        if last is not None:
            yield last
        last = move
    if last is not None:
        yield last
