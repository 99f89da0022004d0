"""The rows of a sort's own symbols (order, successor, owner, membership) for a new element."""

from collections.abc import Collection, Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import assert_never

from accordant.finite.domains.order import Order
from accordant.finite.domains.structure import Row, Structure, Value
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
from accordant.model.term import Sort, Symbol

Defined = list[tuple[Symbol, Mapping[Row, Value] | Collection[Row]]]
"""New rows by symbol: of a relation those of which it holds, of a function with their values."""


def grown_rows(
    model: Model,
    structure: Structure,
    sort: Sort,
    element: Value,
    position: int | None,
    owner: Value | None,
) -> tuple[int, Defined]:
    """Return the place of a new element in its carrier, and the new rows that the sort defines.

    The order of the sort is not among them, see `extended`. Raises `ValueError` where the carrier
    can't grow by the element there; whether it has it already is not looked at.
    """
    declaration = model.sort(sort.name)
    elements = structure.carriers[sort]
    place = len(elements) if position is None else position
    rows: Defined = []
    match declaration:
        case OpaqueSort():
            pass
        case OrderedSort():
            if place == 0:
                raise ValueError(f"zero is the least of {sort}")
            if declaration.next is not None:
                if place != len(elements):
                    raise ValueError(f"the counter {sort} grows at its end")
                rows.append((declaration.next, [(elements[-1], element)]))
            if declaration.owner is not None:
                if owner is None:
                    raise ValueError(f"an element of {sort} needs an owner")
                rows.append((declaration.owner, {(element,): owner}))
        case SetSort() | QuorumSort(met=Symbol()):
            rows.append((declaration.member, member_rows(declaration, element)))
        case RoleSort() | EnumSort() | QuorumSort() | IntegerSort() | ListSort() | MapSort():
            raise ValueError(f"the sort {sort} is of a kind that does not grow")
        case _:
            assert_never(declaration)
    return place, rows


def member_rows(declaration: SetSort | QuorumSort, members: Value) -> list[Row]:
    """Return the rows that one set or quorum has in the membership relation of its sort."""
    assert isinstance(members, frozenset)
    if isinstance(declaration, SetSort):
        return [(*row, members) for row in members]
    return [(member, members) for member in members]


def extended(
    less: AbstractSet[Row], elements: Sequence[Value], element: Value, place: int
) -> Order:
    """Return the order of a carrier with `elements` after one more takes its place."""
    if not isinstance(less, Order):
        less = Order(elements)  # a carrier that grows may grow large
    return less.extended(element, place)
