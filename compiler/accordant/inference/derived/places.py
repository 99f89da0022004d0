"""Values that are handed out only once, and the places to which steps copy them.

A place is one column of a symbol. A step copies a value to a place if its guard has found that
value in other places. A value that comes from anywhere else, as from a request, may be any value.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from accordant.inference.derived.bounds import between
from accordant.inference.derived.flow import Flow
from accordant.inference.derived.holders import columns
from accordant.inference.derived.literals import applications, canonical, is_set
from accordant.inference.derived.paths import Path, Write
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    Apply,
    Equal,
    Sort,
    Symbol,
    Term,
    Var,
    children,
    equal,
    free_variables,
    negation,
)


class Place(NamedTuple):
    """A column of a symbol. The value of a function is its last column."""

    symbol: Symbol
    column: int


@dataclass(frozen=True, slots=True)
class Copy:
    """A `path` writes to the `target` a value that is in all `sources`, or that it has `drawn`."""

    path: Path
    write: Write
    target: Place
    sources: frozenset[Place]
    drawn: bool


class Supply:
    """Values of one sort, each of which is `drawn` by at most one step."""

    def __init__(self, flow: Flow, sort: Sort, drawn: Mapping[Path, Collection[Term]]) -> None:
        self.copies = [
            copy for path in flow.paths for copy in _copies(flow, path, sort, drawn.get(path, ()))
        ]

    @cached_property
    def places(self) -> list[Place]:
        """The places that hold only such values."""
        found = self.reached(copy.target for copy in self.copies if copy.drawn)
        while mixed := {
            copy.target
            for copy in self.copies
            if copy.target in found and not copy.drawn and copy.sources.isdisjoint(found)
        }:
            found = [place for place in found if place not in mixed]
        return found

    def reached(self, start: Iterable[Place]) -> list[Place]:
        """Return some places, and those to which values are copied from them."""
        found = dict.fromkeys(start)
        while more := [
            copy.target
            for copy in self.copies
            if copy.target not in found and not copy.sources.isdisjoint(found)
        ]:
            found |= dict.fromkeys(more)
        return [*found]


def of_fresh(flow: Flow) -> Iterator[Supply]:
    """Yield a supply for each sort of `fresh` values."""
    drawn: dict[Sort, dict[Path, list[Term]]] = {}
    for path in flow.paths:
        for variable in _fresh(flow, path):
            drawn.setdefault(variable.sort, {}).setdefault(path, []).append(variable)
    return (Supply(flow, sort, drawn[sort]) for sort in sorted(drawn, key=str))


def _fresh(flow: Flow, path: Path) -> list[Var]:
    choices = (choice for choice in path.action.choices if choice.name in flow.model.draws)
    return [variable for choice in choices for variable in choice.variables]


def of_variables(flow: Flow) -> Iterator[Supply]:
    """Yield one for each counter, and for each table that takes a key only if it is new."""
    of_tasks = {symbol for task in flow.tasks for symbol in task.symbols}
    for symbol, paths in flow.stability.moves.items():
        if symbol.kind != "variable" or symbol in of_tasks:
            continue
        values = _new_key if symbol.result == BOOL else _counted
        found = [(p, values(flow, symbol, p, write)) for p in paths for write in p.gains[symbol]]
        drawn: dict[Path, list[Term]] = {}
        for path, own in found:
            drawn.setdefault(path, []).extend(one for one in own if one not in _fresh(flow, path))
        if symbol.result == BOOL:  # an entry may change later, but must not be removed
            is_supply = all(path.gains[symbol] for path in paths)
        else:
            is_supply = all(own for _, own in found)
        sorts = {value.sort for own in drawn.values() for value in own}
        if is_supply and len(sorts) == 1:
            yield Supply(flow, sorts.pop(), drawn)


def _counted(flow: Flow, symbol: Symbol, path: Path, write: Write) -> list[Term]:
    """Return the values of a counter before and after a write, if that increases it."""
    *key, new = write.row
    if not flow.orders.has(new.sort) or not all(map(is_constant, key)):
        return []
    old = Apply(symbol, tuple(key))
    low, high, gap = wanted = between(old, new, 1)
    known = (bound for literal in path.literals for bound in flow.orders.bounds(literal))
    return [old, new] if (low == high and gap <= 0) or wanted in known else []


def _new_key(flow: Flow, symbol: Symbol, path: Path, write: Write) -> list[Term]:
    """Return the key of a row that is written only if the table does not have that key."""
    row = Apply(symbol, write.row)
    key = [one for one in write.row[: len(write.row) - symbol.unique] if not is_constant(one)]
    absent = negation(is_set(row) if symbol.unique else row)
    return key if len(key) == 1 and absent in (*path.literals, *write.literals) else []


def _copies(flow: Flow, path: Path, sort: Sort, drawn: Collection[Term]) -> Iterator[Copy]:
    blanks = {declaration.blank for declaration in flow.model.sorts}
    for symbol, writes in path.gains.items():
        is_local = any(symbol in task.symbols for task in flow.tasks)
        for write in writes:
            for column, value in enumerate(write.row):
                if value.sort != sort or (isinstance(value, Apply) and value.symbol in blanks):
                    continue
                if is_local and symbol.result != BOOL and is_constant(value):
                    continue  # it goes out of scope
                # What a counter holds afterwards can be read by anyone.
                is_drawn = value in drawn and (is_local or symbol.result == BOOL)
                sources = sources_of(value, (*path.literals, *write.literals))
                yield Copy(path, write, Place(symbol, column), sources, is_drawn)


def sources_of(value: Term, literals: Collection[Term]) -> frozenset[Place]:
    """Return the places in which some literals have found a value."""
    found = {
        Place(row.symbol, number)
        for row in literals
        if isinstance(row, Apply) and row.symbol.mutable
        for number, argument in enumerate(row.arguments)
        if argument == value
    }
    equations = (children(one) for one in literals if isinstance(one, Equal))
    for same in (value, *(side for sides in equations if value in sides for side in sides)):
        if isinstance(same, Apply) and same.symbol.mutable:
            found.add(Place(same.symbol, len(same.arguments)))
    return frozenset(found)


def is_constant(term: Term) -> bool:
    """Whether a term has the same value in all steps."""
    return not free_variables(term) and not applications([term])


def row_of(model: Model, symbol: Symbol, prefix: str = "column") -> tuple[Term, ...]:
    """Return a variable for each place of a symbol."""
    sorts = symbol.arguments if symbol.result == BOOL else (*symbol.arguments, symbol.result)
    return columns(model, sorts, prefix)


def row_with(model: Model, place: Place, value: Term, prefix: str) -> tuple[Term, ...]:
    """Return a row that has a value in one place, and variables in the others."""
    row = row_of(model, place.symbol, prefix)
    return (*row[: place.column], value, *row[place.column + 1 :])


def has_row(symbol: Symbol, row: tuple[Term, ...]) -> Term:
    """Return that a relation or a function has a row."""
    if symbol.result == BOOL:
        return Apply(symbol, row)
    return canonical(equal(Apply(symbol, row[:-1]), row[-1]))
