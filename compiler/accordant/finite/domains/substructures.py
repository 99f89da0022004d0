"""Substructures: a structure restricted to fewer elements of one sort."""

from collections.abc import Collection

from accordant.finite.domains.collections import renewed, values_inside
from accordant.finite.domains.counted_quorums import is_met
from accordant.finite.domains.structure import Structure, Value
from accordant.model.term import Sort


def without_elements(structure: Structure, sort: Sort, gone: Collection[Value]) -> Structure:
    """Return the structure without some elements of a sort, and without the rows that have one.

    A function value that is removed becomes the first remaining element. A quorum of non-node
    values, a list or a map is removed with any of its elements.
    """
    counted = [symbol.arguments[0] for symbol in structure.relations if is_met(symbol)]
    for member, rows in structure.relations.items():
        for quorums in counted:
            if member.arguments == (sort, quorums) and not member.mutable:
                broken = {quorum for item, quorum in rows if item in gone}
                structure = without_elements(structure, quorums, broken) if broken else structure
    elements = structure.carriers[sort]
    rest = tuple(element for element in elements if element not in gone) or elements[:1]

    carriers = renewed({**structure.carriers, sort: rest})

    def stays(sorts: tuple[Sort, ...], row: tuple[Value, ...]) -> bool:
        inside = (values_inside(carriers, *pair) for pair in zip(sorts, row, strict=True))
        return not any(s == sort and e in gone for values in inside for s, e in values)

    return Structure(
        carriers,
        {
            symbol: frozenset(row for row in rows if stays(symbol.arguments, row))
            for symbol, rows in structure.relations.items()
        },
        {
            symbol: {
                row: value if stays((symbol.result,), (value,)) else carriers[symbol.result][0]
                for row, value in rows.items()
                if stays(symbol.arguments, row)
            }
            for symbol, rows in structure.functions.items()
        },
    )
