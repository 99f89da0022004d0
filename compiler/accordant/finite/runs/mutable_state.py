"""A mutable state, for following a single run.

A step on a `Structure` copies each relation that it changes, which a backtracking search needs. A
run never goes back and its relations keep growing, so here a step costs only its changes.

Compiled programs work on this state unchanged: the rows maintain their own indexes (see `rows`),
and a program keeps nothing of a structure between calls.
"""

from collections.abc import Mapping, Sequence
from typing import Any, cast

from accordant.finite.domains import (
    Met,
    Order,
    PairRows,
    Pairs,
    Range,
    Row,
    Structure,
    Value,
    canonical,
    extended,
    grown_rows,
    is_keyed,
    lookup,
    repeats_default,
)
from accordant.finite.fast import LiveFunction, LiveRelation
from accordant.finite.runs.journal import Journal
from accordant.finite.steps import Change, Machine
from accordant.model.term import BOOL, Sort, Symbol


def _copy(kind: type, elements: Sequence[Value]) -> Any:
    """Return a carrier as a collection of some kind. A range never changes, and may be huge."""
    return elements if isinstance(elements, Range | Pairs) else kind(elements)


class LiveState:
    """A mutable copy of a structure.

    `structure` is the state as it is now, for evaluating in it at once; `freeze` returns one to
    keep. `members` are its carriers as sets. All changes are noted in `journal`, if there is one.
    """

    def __init__(self, machine: Machine, start: Structure) -> None:
        self.journal: Journal | None = None
        self._machine = machine
        self._model = machine.model
        self._carriers: dict[Sort, Any] = {s: _copy(list, c) for s, c in start.carriers.items()}
        self._relations: dict[Symbol, Any] = {
            symbol: rows if isinstance(rows, Order | Met | PairRows) else LiveRelation(rows)
            for symbol, rows in start.relations.items()
        }
        self._functions = {symbol: LiveFunction(v) for symbol, v in start.functions.items()}
        # Lists for tuples and sets for frozensets: a reader sees no difference.
        self.structure = Structure(self._carriers, self._relations, self._functions)
        self.members = {sort: _copy(set, elements) for sort, elements in start.carriers.items()}

    def move(self, changes: Mapping[Symbol, Change]) -> None:
        """Apply the changes that `Machine.changes` has computed in this state."""
        journal = self.journal
        for symbol, change in changes.items():
            if symbol.result == BOOL:
                if journal is not None:
                    journal.relation(symbol, change.gained, change.lost)
                self._relations[symbol].change(change.gained, change.lost)
            else:
                table = self._functions[symbol]
                if journal is not None:
                    journal.function(symbol, table, change.put)
                table.change(change.put)
                if is_keyed(symbol):  # else a map would keep every key that it ever had
                    table.drop([row for row in change.put if repeats_default(symbol, table, row)])

    def inverse(self, changes: Mapping[Symbol, Change]) -> dict[Symbol, Change]:
        """Return what undoes `changes`, which are still to be made."""
        found = {}
        for symbol, change in changes.items():
            if symbol.result == BOOL:
                found[symbol] = Change(change.lost, change.gained)
            else:
                values = self._functions[symbol]
                found[symbol] = Change(put={row: lookup(symbol, values, row) for row in change.put})
        return found

    def grow(
        self,
        sort: Sort,
        element: Value,
        position: int | None = None,
        *,
        owner: Value | None = None,
    ) -> None:
        """Put one more element into a carrier, as `successors.extend` does."""
        if element in self.members[sort]:
            raise ValueError(f"{element!r} is in the sort {sort} already")
        place, defined = grown_rows(self._model, self.structure, sort, element, position, owner)
        elements = self._carriers[sort]
        less = self._model.orders.get(sort)
        if less is not None:
            self._relations[less] = extended(self._relations[less], elements, element, place)
        elements.insert(place, element)
        self.members[sort].add(element)
        if self.journal is not None:
            self.journal.element(sort, element)
        for symbol, rows in defined:
            self._add(symbol, rows)
        met = next((q.met for q in self._model.quorums if q.sort == sort), None)
        if met is not None:
            self._relations[met] = self._relations[met].listing(elements)
        new = list(self._machine.initial.with_element(self.structure, sort, element))
        for symbol, values in new:
            self._add(symbol, values)

    def replace(self, symbol: Symbol, rows: LiveRelation | LiveFunction) -> None:
        """Keep a symbol in other rows, which have the same content."""
        if isinstance(rows, LiveRelation):
            self._relations[symbol] = rows
        else:
            self._functions[symbol] = rows

    def freeze(self) -> Structure:
        """Return an immutable snapshot of the state."""
        return Structure(
            {sort: _copy(tuple, elements) for sort, elements in self._carriers.items()},
            {
                symbol: rows if isinstance(rows, Order | Met | PairRows) else frozenset(rows)
                for symbol, rows in self._relations.items()
            },
            {symbol: dict(canonical(symbol, values)) for symbol, values in self._functions.items()},
        )

    def _add(self, symbol: Symbol, rows: Any) -> None:
        if symbol.result == BOOL:
            if self.journal is not None and symbol.mutable:
                self.journal.relation(symbol, rows, ())
            self._relations[symbol].change(rows, ())
        else:
            self._functions[symbol].change(cast(Mapping[Row, Value], rows))
