"""Finds the sorts to which symmetry reduction applies: scalarsets, as in Murphi.

A model names no node and no opaque value. So a permutation of a sort maps executions to executions
if it preserves the rigid symbols and the initial state. It is enough to test the transpositions of
adjacent elements, since they generate all permutations. symmetry.h does the reduction.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from itertools import pairwise

from accordant.finite.domains import (
    OTHER,
    Lists,
    Maps,
    Pair,
    Range,
    Row,
    Structure,
    Value,
    collection_sorts,
    column_sorts,
    lookup,
    size_of,
    sorts_inside,
    with_own_integers,
)
from accordant.model.layout import leaves
from accordant.model.sorts import SetSort
from accordant.model.system import Model
from accordant.model.term import BOOL, Sort, Symbol
from accordant.native.layout import SPREAD

_ELEMENTS = 64
"""The most elements of all symmetric sorts together.

symmetry.h divides by a number of permutations. With more, that can be a multiple of 2^64.
"""

Renaming = Mapping[Sort, Callable[[Value], Value]]


def symmetric_sorts(model: Model, start: Structure, *, counted: bool = True) -> tuple[Sort, ...]:
    """Return the sorts that are fully symmetric in the instance of `start`.

    Without `counted`, the initial state need not be symmetric, since the steps from a state do not
    depend on it. The number of states before the reduction is then unknown.
    """
    found: list[Sort] = []
    start = with_own_integers(start)
    fixed, capacity = _unpermutable(model, start), _ELEMENTS
    for declaration in model.sorts:
        sort = declaration.sort
        if (
            declaration.symmetric
            and 1 < len(start.carriers[sort]) <= capacity
            and sort not in fixed
        ):
            swaps = (_swap(model, start, sort, pair) for pair in pairwise(start.carriers[sort]))
            if all(_preserves(model, start, renaming, counted) for renaming in swaps):
                found.append(sort)
                capacity -= len(start.carriers[sort])
    return tuple(found)


def most_elements(model: Model, start: Structure, symmetric: Collection[Sort]) -> int:
    """Return how often one row and its value can mention elements of some sorts."""
    declared = collection_sorts(model)

    def inside(sort: Sort) -> int:
        values = start.carriers.get(sort)
        if not isinstance(values, Lists | Maps):
            return sort in symmetric
        rows = values.longest if isinstance(values, Lists) else values.keys
        return rows * sum(map(inside, column_sorts(declared[sort])))

    rows = ((*s.arguments, s.result) for s in model.symbols if s.mutable)
    return max((sum(map(inside, row)) for row in rows), default=0)


def _unpermutable(model: Model, start: Structure) -> frozenset[Sort]:
    """Return the sorts inside stored lists and maps that cannot be permuted.

    The value of a function can be permuted only if it is one-hot; its keys and a quorum's members
    never.
    """
    declared = collection_sorts(model)
    changing = [symbol for symbol in model.symbols if symbol.mutable]
    results = {symbol.result for symbol in changing} & declared.keys()
    large = [sort for sort in results if size_of(start.carriers[sort]) > SPREAD]
    quorums = [quorum.of for quorum in model.quorums if quorum.of in declared]
    keys = [sort for symbol in changing if symbol.result != BOOL for sort in symbol.lists]
    return sorts_inside(model, *large, *quorums, *keys)


def _swap(model: Model, start: Structure, sort: Sort, pair: tuple[Value, Value]) -> Renaming:
    """Return the renaming of all sorts that the transposition of two elements induces."""
    one, other = pair

    def renamed(value: Value) -> Value:
        return {one: other, other: one}.get(value, value)

    def in_quorum(quorum: Value) -> Value:
        if isinstance(quorum, Pair):
            return Pair(*(frozenset(map(renamed, s)) for s in (quorum.base, quorum.members)))
        return frozenset(map(renamed, _members(quorum)))

    renaming: dict[Sort, Callable[[Value], Value]] = {sort: renamed}
    renaming.update((q.sort, in_quorum) for q in model.quorums if q.of == sort)
    for declaration in model.sorts_of(SetSort):
        if sort in leaves(declaration.element):
            renaming[declaration.sort] = _in_rows(leaves(declaration.element), sort, renamed)

    def inside(of: Sort, value: Value) -> Value:
        if isinstance(values := start.carriers.get(of), Range) and value != OTHER:
            return values.mapped(value, inside)
        return renaming[of](value) if of in renaming else value

    return renaming | {of: partial(inside, of) for of in collection_sorts(model)}


def _in_rows(
    columns: Sequence[Sort], sort: Sort, renamed: Callable[[Value], Value]
) -> Callable[[Value], Value]:
    """Return the renaming of a set of rows."""

    def row(value: Value) -> Value:
        assert isinstance(value, tuple)
        pairs = zip(columns, value, strict=True)
        return tuple(renamed(v) if s == sort else v for s, v in pairs)

    return lambda rows: frozenset(map(row, _members(rows)))


def _members(value: Value) -> frozenset[Value]:
    assert isinstance(value, frozenset)
    return value


def _preserves(model: Model, start: Structure, renaming: Renaming, initial: bool) -> bool:
    """Whether a renaming preserves the rigid symbols, and with `initial` the initial state."""
    composite = {d.sort for d in model.sorts if d.composite and d.sort in renaming}

    def renamed(symbol: Symbol, row: Row) -> Row:
        return tuple(
            renaming[sort](value) if sort in renaming else value
            for sort, value in zip(symbol.arguments, row, strict=True)
        )

    for symbol in model.symbols:
        if symbol.mutable and sorts_inside(model, *symbol.arguments, symbol.result) & composite:
            return False  # the rows of sets would have to be told apart by what is in the sets
        if symbol.mutable and not initial:
            continue
        if symbol.result == BOOL:
            rows = start.relations[symbol]
            if any(renamed(symbol, row) not in rows for row in rows):
                return False
            continue
        values = start.functions[symbol]
        same = renaming.get(symbol.result, lambda value: value)
        if any(
            lookup(symbol, values, renamed(symbol, row)) != same(value)
            for row, value in values.items()
        ):
            return False
    return True
