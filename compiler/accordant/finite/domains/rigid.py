"""The standard interpretation of a model's rigid symbols over concrete carriers."""

from collections.abc import Collection, Mapping, Sequence
from collections.abc import Set as AbstractSet
from itertools import combinations, pairwise
from typing import assert_never, cast

from accordant.finite.domains.collections import Lists, shape_rows, shape_size, with_ranges
from accordant.finite.domains.counted_quorums import Met
from accordant.finite.domains.growth import member_rows
from accordant.finite.domains.integers import canonical, integer_range
from accordant.finite.domains.listed_quorums import listed
from accordant.finite.domains.quorums import quorum_sets
from accordant.finite.domains.set_quorums import LISTED, PairRows, Pairs
from accordant.finite.domains.structure import Row, Structure, Value
from accordant.model.layout import Flat
from accordant.model.sorts import (
    EnumSort,
    IntegerSort,
    ListSort,
    MapSort,
    OpaqueSort,
    OrderedSort,
    QuorumSort,
    RoleSort,
    SetSort,
)
from accordant.model.system import Model
from accordant.model.term import BOOL, INT, Sort, Symbol

_FEW = 10
"""The most non-node values whose quorums are all listed, where counting does not suffice."""


def sized_carriers(model: Model, sizes: Mapping[str, int]) -> dict[Sort, tuple[Value, ...]]:
    """Return carriers with elements called `Acceptor0`, `Acceptor1`, …

    `sizes` gives the number of elements of each role, opaque and ordered sort by its name; a
    sort left out has one element if it is a single role, and two otherwise. There is every set
    of elements that are there, if that makes 1,000 at most, and else none but the empty one.
    The size of a list sort is the greatest length.
    """
    carriers: dict[Sort, tuple[Value, ...]] = {}
    for declaration in model.sorts:
        name = declaration.sort.name
        if declaration.atomic:
            size = sizes.get(name, 1 if declaration.sort in model.singles else 2)
            carriers[declaration.sort] = tuple(f"{name}{i}" for i in range(size))
        elif isinstance(declaration, EnumSort):
            carriers[declaration.sort] = declaration.elements
        elif isinstance(declaration, IntegerSort):
            carriers[declaration.sort] = integer_range(model, {})
    carriers = with_ranges(model, carriers, sizes)
    for declaration in model.sorts_of(SetSort):
        every = all_sets(declaration.element, carriers, limit=1000)
        carriers[declaration.sort] = every or (frozenset(),)
    return carriers


def all_sets(
    element: Flat, carriers: Mapping[Sort, Sequence[Value]], limit: int
) -> tuple[frozenset[Row], ...] | None:
    """Return every set of elements of a shape, as sets of rows, small ones first.

    None if there are more than `limit`.
    """
    if shape_size(element, carriers) >= limit.bit_length():
        return None
    rows = shape_rows(element, carriers)
    return tuple(
        frozenset(chosen) for size in range(len(rows) + 1) for chosen in combinations(rows, size)
    )


def rigid_structure(
    model: Model,
    carriers: Mapping[Sort, Sequence[Value]],
    *,
    parameters: Mapping[str, int] | None = None,
    owners: Mapping[Sort, Mapping[Value, Value]] | None = None,
    constants: Mapping[Symbol, Mapping[Row, Value] | Collection[Row]] | None = None,
    counting: bool = False,
) -> Structure:
    """Return the structure of the rigid symbols alone.

    `carriers`: of every role, opaque and ordered sort, ordered ones ascending with zero first.
    Enums are as declared; a quorum's elements are the sets of nodes that meet its threshold,
    as frozensets, for the given values of the spec's `parameters`; a quorum of a set is a `Pair`.
    The elements of a sort of sets are frozensets of rows; if they are not given
    there is the empty set alone. `owners` gives, by ordered sort, the owner of elements; the rest
    belong to the owner role's nodes in turn, zero to the first. `constants` gives the rigid symbols
    that the sorts do not: rows of a relation, values of a function. No node is faulty unless it
    says so. The carrier of the integers is `integer_range` unless it is given. Those of lists and
    maps are made by `with_ranges`. `counting`: the structure is only for the fast evaluator, which
    counts, so the quorums of many values need no sets. Any other evaluator would then be wrong.
    Raises `ValueError` where a carrier is missing or empty, or a constant missing.
    """
    full = _carriers(model, carriers, parameters or {}, counting)
    relations: dict[Symbol, AbstractSet[Row]] = {}
    functions: dict[Symbol, Mapping[Row, Value]] = {}
    for declaration in model.sorts:
        elements = full[declaration.sort]
        match declaration:
            case OrderedSort():
                relations[declaration.less] = frozenset(combinations(elements, 2))
                functions[declaration.zero] = {(): elements[0]}
                if declaration.owner is not None:
                    given = (owners or {}).get(declaration.sort, {})
                    nodes = full[declaration.owner.result]
                    functions[declaration.owner] = {
                        (element,): given.get(element, nodes[i % len(nodes)])
                        for i, element in enumerate(elements)
                    }
                if declaration.next is not None:
                    relations[declaration.next] = frozenset(pairwise(elements))
            case QuorumSort(base=Symbol() as base):
                quorum = next(q for q in model.quorums if q.sort == declaration.sort)
                numbers = _totals(model, carriers), parameters or {}
                pairs = Pairs.of(quorum, full[quorum.of], *numbers)
                relations[base] = PairRows(pairs, "base")
                relations[declaration.member] = PairRows(pairs, "members")
            case QuorumSort() | SetSort():
                relations[declaration.member] = frozenset(
                    row for members in elements for row in member_rows(declaration, members)
                )
            case RoleSort(the=Symbol() as the):
                functions[the] = {(): elements[0]}
            case IntegerSort():
                for symbol in declaration.parameters:
                    if parameters is not None and symbol.declared in parameters:
                        functions[symbol] = {(): parameters[symbol.declared]}
            case RoleSort() | OpaqueSort() | EnumSort() | ListSort() | MapSort():
                pass
            case _:
                assert_never(declaration)
        if declaration.blank is not None:
            functions[declaration.blank] = {(): 0 if declaration.sort == INT else elements[0]}
    totals = _totals(model, carriers)
    for quorum in model.quorums:
        if quorum.met is not None:
            met = Met(quorum, totals, parameters or {})
            relations[quorum.met] = met.listing(full[quorum.sort])
    for byzantine in model.byzantine:
        faulty = frozenset((constants or {}).get(byzantine.faulty, ()))
        relations[byzantine.faulty] = faulty
    for symbol in model.symbols:
        if symbol.mutable or symbol in relations or symbol in functions:
            continue
        if constants is None or symbol not in constants:
            raise ValueError(f"no meaning is given for the constant {symbol}")
        rows = constants[symbol]
        if symbol.result == BOOL:
            relations[symbol] = frozenset(rows)
        else:
            assert isinstance(rows, Mapping)
            functions[symbol] = dict(canonical(symbol, rows))
    return Structure(full, relations, functions)


def constants(model: Model) -> tuple[Symbol, ...]:
    """Return the symbols whose meaning is fixed in an execution, but not by the sorts."""
    of_sorts = {symbol for d in model.sorts for symbol in d.symbols}
    return tuple(s for s in model.symbols if not s.mutable and s not in of_sorts)


def _carriers(
    model: Model,
    given: Mapping[Sort, Sequence[Value]],
    parameters: Mapping[str, int],
    counting: bool,
) -> dict[Sort, tuple[Value, ...]]:
    quorums = {quorum.sort: quorum for quorum in model.quorums}
    totals = _totals(model, given)
    carriers: dict[Sort, tuple[Value, ...]] = {}
    for declaration in model.sorts:
        sort = declaration.sort
        match declaration:
            case EnumSort():
                carriers[sort] = declaration.elements
            case QuorumSort(base=Symbol()):
                quorum = quorums[sort]
                pairs = Pairs.of(quorum, given[quorum.of], totals, parameters)
                few = len(pairs.nodes) <= LISTED
                carriers[sort] = pairs.listed if few else cast(tuple[Value, ...], pairs)
            case QuorumSort():
                quorum = quorums[sort]
                among = model.enums.get(quorum.of) or given[quorum.of]
                if not counting or quorum.met is None or len(among) <= _FEW:
                    carriers[sort] = tuple(quorum_sets(quorum, among, totals, parameters))
                elif quorum in listed(model):
                    raise ValueError(f"{quorum.of} has too many values to list each {sort} of them")
                else:
                    carriers[sort] = (frozenset(),)
            case IntegerSort():
                carriers[sort] = tuple(given.get(sort) or integer_range(model, parameters))
            case SetSort():
                carriers[sort] = tuple(given.get(sort, [frozenset()]))
            case RoleSort() | OpaqueSort() | OrderedSort():
                carriers[sort] = tuple(given.get(sort, ()))
            case ListSort() | MapSort():
                continue  # made of the other carriers, below
            case _:
                assert_never(declaration)
        if not carriers.get(sort):
            raise ValueError(f"the sort {sort} has no elements")
    lengths = {sort.name: c.longest for sort, c in given.items() if isinstance(c, Lists)}
    return with_ranges(model, carriers, lengths)


def _totals(model: Model, given: Mapping[Sort, Sequence[Value]]) -> dict[str, int]:
    """Return how many nodes of each role there are."""
    return {d.sort.name: len(given[d.sort]) for d in model.sorts_of(RoleSort) if d.sort in given}
