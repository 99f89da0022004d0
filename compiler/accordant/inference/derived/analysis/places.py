"""Values that are handed out only once, and the places to which steps copy them.

A place is one column of a symbol. A step copies a value to a place if its guard has found that
value in other places. A value that comes from anywhere else, as from a request, may be any value.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import starmap
from typing import NamedTuple

from accordant.inference.derived.analysis.bounds import between
from accordant.inference.derived.analysis.flow import Flow
from accordant.inference.derived.analysis.holders import columns
from accordant.inference.derived.analysis.issuers import Issuer, kept
from accordant.inference.derived.analysis.literals import (
    applications,
    canonical,
    is_set,
    solved,
    substituted,
)
from accordant.inference.derived.analysis.paths import Path, Write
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
    """Values of one sort, each of which is `drawn` by at most one step for the same issuer.

    `keys` are variables for the node and keys of a counter. There are none if it exists only once,
    or if the values are `fresh`.
    """

    def __init__(
        self,
        flow: Flow,
        sort: Sort,
        drawn: Mapping[Path, Mapping[Term, Issuer]],
        counter: Place | None = None,
    ) -> None:
        """`counter` is given if it is a field of a table's rows."""
        self._flow = flow
        self._drawn = drawn
        self.counter = counter
        first = next(issuer for own in drawn.values() for issuer in own.values())
        self.keys = tuple(Var(f"issuer {n}", key.sort) for n, key in enumerate(first.keys))
        self.copies = [
            copy for path in flow.paths for copy in _copies(flow, path, sort, drawn.get(path, ()))
        ]

    @cached_property
    def places(self) -> list[Place]:
        """The places that hold only such values, and know their issuers."""
        found = self.reached(copy.target for copy in self.copies if copy.drawn)
        while mixed := {
            copy.target
            for copy in self.copies
            if copy.target in found and not copy.drawn and copy.sources.isdisjoint(found)
        }:
            found = [place for place in found if place not in mixed]
        return [place for place in found if place in self.issuers]

    @cached_property
    def issuers(self) -> dict[Place, Issuer]:
        """Where each place has the issuer of its value, if it does.

        The first copy that reaches a place decides. If another one disagrees, the lemmas about that
        place are false, and the prover drops them.
        """
        if not self.keys:
            return {copy.target: Issuer() for copy in self.copies}
        found: dict[Place, Issuer] = {}
        while more := {
            copy.target: issuer
            for copy in reversed(self.copies)
            if copy.target not in found
            for before in self._issuers_before(copy, found)
            if (issuer := kept(self._flow, copy.path, copy.target.symbol, copy.write, before))
        }:
            found |= more
        return found

    def _issuers_before(self, copy: Copy, known: Mapping[Place, Issuer]) -> Iterator[Issuer]:
        """Yield the issuer of a copied value, in the terms of the step that copies it."""
        value = copy.write.row[copy.target.column]
        if copy.drawn:
            yield self._drawn[copy.path][value]
            return
        literals = (*copy.path.literals, *copy.write.literals)
        for place, row in _occurrences(value, literals):
            if place in known:
                issuer = known[place].of_row(row, "source")
                # The key may be a call's argument, of which only a derived fact says what it is.
                yield issuer.given(self._flow.known(literals))
                yield issuer.given(literals)

    def row_with(
        self, place: Place, value: Term, keys: Sequence[Term], prefix: str
    ) -> tuple[tuple[Term, ...], tuple[Term, ...]]:
        """Return a row that has in a place the value that was issued for some keys.

        Its other columns are variables. It comes with premises for the keys that are no columns.
        """
        free = row_of(self._flow.model, place.symbol, prefix)
        row = (*free[: place.column], value, *free[place.column + 1 :])
        issuer = self.issuers[place].of_row(row, prefix)
        variables = [one for one in (*free, *issuer.contents) if isinstance(one, Var)]
        same = map(canonical, map(equal, issuer.keys, keys))
        values, premises = solved(variables, (*issuer.premises, *same))
        return tuple(substituted(one, values) if one != value else one for one in row), premises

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
    drawn: dict[Sort, dict[Path, dict[Term, Issuer]]] = {}
    for path in flow.paths:
        for variable in _fresh(flow, path):
            drawn.setdefault(variable.sort, {}).setdefault(path, {})[variable] = Issuer()
    return (Supply(flow, sort, drawn[sort]) for sort in sorted(drawn, key=str))


def _fresh(flow: Flow, path: Path) -> list[Var]:
    choices = (choice for choice in path.action.choices if choice.name in flow.model.draws)
    return [variable for choice in choices for variable in choice.variables]


def of_variables(flow: Flow) -> Iterator[Supply]:
    """Yield one for each counter, and for each table that takes a key only if it is new.

    Needed by tests/inference/derived/counter_values_are_unique.accord.
    """
    of_tasks = {symbol for task in flow.tasks for symbol in task.symbols}
    for symbol, paths in flow.stability.moves.items():
        if symbol.kind != "variable" or symbol in of_tasks:
            continue
        writes = [(path, write) for path in paths for write in path.gains[symbol]]
        keys = _varying_keys(symbol, [write for _, write in writes])
        yield from _of_fields(flow, symbol, writes, keys)
        if symbol.result != BOOL:
            found = [
                _counted(flow, path, Apply(symbol, write.row[:-1]), write.row[-1])
                for path, write in writes
            ]
            is_supply = all(found) and not (keys and any(starmap(_is_adopted, writes)))
        elif keys:
            last = keys.pop()  # it is new among the entries that agree on the other keys
            found = [_new_key(symbol, path, write, last) for path, write in writes]
            is_supply = all(path.gains[symbol] for path in paths)  # no entry is removed
        else:
            continue
        drawn: dict[Path, dict[Term, Issuer]] = {}
        for (path, write), values in zip(writes, found, strict=True):
            issuer = Issuer(tuple(write.row[column] for column in keys))
            for value in values:
                if value not in _fresh(flow, path):
                    drawn.setdefault(path, {})[value] = issuer
        sorts = {value.sort for own in drawn.values() for value in own}
        if is_supply and len(sorts) == 1:
            yield Supply(flow, sorts.pop(), drawn)


def _varying_keys(symbol: Symbol, writes: Sequence[Write]) -> list[int]:
    """Return the columns of a variable's node and keys, except those that are always the same."""
    found = []
    for column in range(len(symbol.arguments) - symbol.unique):
        values = {write.row[column] for write in writes}
        if len(values) > 1 or not all(map(is_constant, values)):
            found.append(column)
    return found


def _of_fields(
    flow: Flow, symbol: Symbol, writes: Sequence[tuple[Path, Write]], keys: Sequence[int]
) -> Iterator[Supply]:
    """Yield a supply for each field of a table's rows that is only ever increased."""
    first = len(symbol.arguments) - symbol.unique
    for column in range(first, len(symbol.arguments)):
        changes = [
            (path, write, _counted(flow, path, old.arguments[column], write.row[column]))
            for path, write in writes
            for old in path.literals
            if isinstance(old, Apply) and old.symbol == symbol
            if old.arguments[:first] == write.row[:first]
            and old.arguments[column] != write.row[column]
        ]
        drawn = {
            path: dict.fromkeys(values, Issuer(tuple(write.row[key] for key in keys)))
            for path, write, values in changes
        }
        if drawn and all(drawn.values()):
            yield Supply(flow, symbol.arguments[column], drawn, Place(symbol, column))


def _counted(flow: Flow, path: Path, old: Term, new: Term) -> list[Term]:
    """Return the values of a counter before and after a write, if that increases it."""
    if not flow.orders.has(new.sort):
        return []
    low, high, gap = wanted = between(old, new, 1)
    known = (bound for literal in path.literals for bound in flow.orders.bounds(literal))
    return [old, new] if (low == high and gap <= 0) or wanted in known else []


def _is_adopted(path: Path, write: Write) -> bool:
    """Whether a variable takes its value from elsewhere, as Raft's term does from a message.

    Many nodes then have that value, so it identifies nothing that one of them has done.
    """
    return bool(sources_of(write.row[-1], (*path.literals, *write.literals)))


def _new_key(symbol: Symbol, path: Path, write: Write, column: int) -> list[Term]:
    """Return one key of a row that is written only if the table has no entry for it."""
    row = Apply(symbol, write.row)
    absent = negation(is_set(row) if symbol.unique else row)
    is_new = absent in (*path.literals, *write.literals)
    return [write.row[column]] if is_new and not is_constant(write.row[column]) else []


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
    return frozenset(place for place, _ in _occurrences(value, literals))


def _occurrences(
    value: Term, literals: Collection[Term]
) -> Iterator[tuple[Place, tuple[Term, ...]]]:
    for row in literals:
        if isinstance(row, Apply) and row.symbol.mutable:
            for number, argument in enumerate(row.arguments):
                if argument == value:
                    yield Place(row.symbol, number), row.arguments
    equations = (children(one) for one in literals if isinstance(one, Equal))
    for same in (value, *(side for sides in equations if value in sides for side in sides)):
        if isinstance(same, Apply) and same.symbol.mutable:
            yield Place(same.symbol, len(same.arguments)), (*same.arguments, value)


def is_constant(term: Term) -> bool:
    """Whether a term has the same value in all steps."""
    return not free_variables(term) and not applications([term])


def row_of(model: Model, symbol: Symbol, prefix: str = "column") -> tuple[Term, ...]:
    """Return a variable for each place of a symbol."""
    sorts = symbol.arguments if symbol.result == BOOL else (*symbol.arguments, symbol.result)
    return columns(model, sorts, prefix)


def has_row(symbol: Symbol, row: tuple[Term, ...]) -> Term:
    """Return that a relation or a function has a row."""
    if symbol.result == BOOL:
        return Apply(symbol, row)
    return canonical(equal(Apply(symbol, row[:-1]), row[-1]))
