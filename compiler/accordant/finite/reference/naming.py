"""Names for the elements of small structures: `a1`, `p2`, `b0`, `v1`.

A name is the shortest unique prefix of the sort's name and a number, from 1 for nodes and otherwise
from 0. A long prefix, such as `executo`, looks misspelled, so the whole name replaces it. Enum
members and services keep their names; collections are named by content.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, assert_never, cast

from accordant.finite.domains import (
    Pair,
    Pairs,
    Row,
    Structure,
    Value,
    collection_sorts,
    computed_sorts,
    rank,
)
from accordant.finite.reference.evaluator import carrier
from accordant.model.layout import Flat, flat_text, leaves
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
from accordant.model.term import INT, Sort

_LONGEST_PREFIX = 3


def prefixes(model: Model) -> Mapping[Sort, str]:
    """Return the prefix of each sort that is a role, opaque or ordered."""
    named = [d.sort for d in model.sorts if d.atomic or isinstance(d, QuorumSort)]
    unseen = [sort for sort in named if sort.name in model.services or sort == model.call_sort]
    found = {sort: sort.name.lower() for sort in unseen}
    named = [sort for sort in named if sort not in unseen]
    for sort in named:
        name = sort.name.lower()
        others = [other.name.lower() for other in named if other not in (sort, model.positions)]
        length = 1
        while length < len(name) and any(o[:length] == name[:length] for o in others):
            length += 1
        found[sort] = name[:length] if length <= _LONGEST_PREFIX else name
    return found


def element_names(model: Model, sort: Sort, count: int) -> tuple[str, ...]:
    """Return names for the `count` elements of a role, opaque, ordered or quorum sort."""
    declaration = model.sort(sort.name)
    match declaration:
        case EnumSort():
            return declaration.elements
        case IntegerSort():
            raise ValueError("integers have no names")
        case ListSort() | MapSort():
            raise ValueError("lists and maps have no names")
        case SetSort():
            prefix, first = f"{sort} ", 0
        case RoleSort():
            prefix, first = prefixes(model)[sort], 1
        case OpaqueSort() | OrderedSort() | QuorumSort():
            prefix, first = prefixes(model)[sort], 0
        case _:
            assert_never(declaration)
    return tuple(f"{prefix}{first + index}" for index in range(count))


def set_rows(declaration: SetSort, structure: Structure, element: Value) -> list[Row]:
    """Return the rows that are in an element of a sort of sets."""
    return [row[:-1] for row in structure.relations[declaration.member] if row[-1] == element]


@dataclass(frozen=True, slots=True)
class Naming:
    """The names of all elements of one structure."""

    names: Mapping[tuple[Sort, Value], str]
    collections: Mapping[Sort, ListSort | MapSort] = field(default_factory=dict)

    @staticmethod
    def of(model: Model, structure: Structure, named: bool = False) -> Naming:
        """Name the elements of `structure` by their places in the carriers.

        If they are `named`, they are called what they are.
        """
        names: dict[tuple[Sort, Value], str] = {}
        computed = computed_sorts(model)
        for declaration in model.sorts:
            elements = structure.carriers[declaration.sort]
            if declaration.composite or declaration.sort in computed:
                continue
            shown = element_names(model, declaration.sort, len(elements))
            for element, name in zip(elements, shown, strict=True):
                names[declaration.sort, element] = str(element) if named else name
                if declaration.sort.name in model.services:
                    names[declaration.sort, element] = declaration.sort.name
        for quorum in model.quorums:
            nodes, elements = structure.carriers[quorum.of], structure.carriers[quorum.sort]
            tables = [structure.relations[s] for s in (quorum.member, quorum.base) if s is not None]
            for element in () if isinstance(cast(object, elements), Pairs) else elements:
                sets = ([names[quorum.of, n] for n in nodes if (n, element) in t] for t in tables)
                names[quorum.sort, element] = " of ".join("{" + ", ".join(s) + "}" for s in sets)
        naming = Naming(names, collection_sorts(model))
        for declaration in model.sorts_of(SetSort):
            for element in structure.carriers[declaration.sort]:
                names[declaration.sort, element] = naming.set(declaration, structure, element)
        return naming

    def set(self, declaration: SetSort, structure: Structure, element: Value) -> str:
        """Return what is in an element of a sort of sets, in the order of the carriers."""
        sorts = leaves(declaration.element)
        rows = set_rows(declaration, structure, element)
        rows.sort(
            key=lambda row: [
                rank(e) if s == INT or s in self.collections else carrier(structure, s).index(e)
                for s, e in zip(sorts, row, strict=True)
            ]
        )
        return "{" + ", ".join(self.flat(declaration.element, row) for row in rows) + "}"

    def flat(self, shape: Flat, row: Row) -> str:
        """Return a flat value as text; `row` has its columns."""
        return flat_text(shape, map(self, leaves(shape), row))

    def __call__(self, sort: Sort, element: Value) -> str:
        """Return the name of `element` of `sort`; Booleans are `true` and `false`."""
        if isinstance(element, bool):
            return "true" if element else "false"
        if isinstance(element, Pair) and (sort, element) not in self.names:  # too many to name all
            sets = (sorted(map(str, nodes)) for nodes in (element.members, element.base))
            return " of ".join("{" + ", ".join(nodes) + "}" for nodes in sets)
        if sort in self.collections:
            return self._collection(self.collections[sort], element)
        return self.names.get((sort, element), str(element))

    def _collection(self, declaration: ListSort | MapSort, value: Any) -> str:
        if isinstance(declaration, ListSort):
            return "[" + ", ".join(self.flat(declaration.element, row) for row in value) + "]"
        shape = declaration.value
        entries = (
            self.flat(declaration.key, key)
            + ("" if shape is None else f": {self.flat(shape, row)}")
            for key, row in sorted(value, key=rank)
        )
        return "{" + ", ".join(entries) + "}"
