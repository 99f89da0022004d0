"""The changes of a `LiveState` since they were last read, for incremental evaluation."""

from collections.abc import Collection, Iterable, Mapping
from typing import Literal

from accordant.finite.domains import OTHER, Row, Structure, Value, lookup
from accordant.model.term import Sort, Symbol

type Event = tuple[Literal["gained", "lost", "put", "new"], Symbol | Sort]
"""A kind of change. Its rows are those of a relation, a function's arguments followed by its old
and its new value, or one new element of a sort."""


class Journal:
    """May also have rows that were changed back.

    `unexplained` are symbols whose change is not described by rows: a rigid symbol, or the default
    of a keyed function.
    """

    __slots__ = ("_old", "_rows", "unexplained")

    def __init__(self) -> None:
        self._rows: list[tuple[Event, Collection[Row]]] = []
        self._old: dict[Symbol, dict[Row, Value]] = {}
        self.unexplained: frozenset[Symbol] = frozenset()

    def relation(self, symbol: Symbol, gained: Collection[Row], lost: Collection[Row]) -> None:
        """Note a change of a relation."""
        if not symbol.mutable:
            self.unexplained |= {symbol}
            return
        if gained:
            self._rows.append((("gained", symbol), gained))
        if lost:
            self._rows.append((("lost", symbol), lost))

    def function(self, symbol: Symbol, table: Mapping[Row, Value], rows: Iterable[Row]) -> None:
        """Note that a function is about to change at some rows."""
        for row in rows:
            if not symbol.mutable or OTHER in row:
                self.unexplained |= {symbol}
                return
            self._old.setdefault(symbol, {}).setdefault(row, lookup(symbol, table, row))

    def element(self, sort: Sort, element: Value) -> None:
        """Note a new element of a carrier."""
        self._rows.append((("new", sort), ((element,),)))

    def events(self, now: Structure) -> list[tuple[Event, Collection[Row]]]:
        """Return the changes that have led to the state `now`."""
        events = self._rows.copy()
        for symbol, values in self._old.items():
            table = now.functions[symbol]
            rows = [(*row, old, lookup(symbol, table, row)) for row, old in values.items()]
            events.append((("put", symbol), rows))
        return events
