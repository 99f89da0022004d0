"""The values of generated code as columns of the model, and the elements that they have."""

import enum
from collections import defaultdict
from collections.abc import Callable
from typing import Any

from accordant_runtime.contract import Module
from accordant_runtime.types import Types

from accordant.conformance.abstraction import Unnamed, field_values
from accordant.conformance.audit.spellings import Spellings
from accordant.finite.domains import Row, Value
from accordant.model.layout import Flat, Leaf, Product, Variant, leaves
from accordant.model.sorts import EnumSort, ListSort, MapSort, OpaqueSort, OrderedSort
from accordant.model.system import Model
from accordant.model.term import BOOL, INT, Sort

type Columns = Callable[[Any], Row]


def parts_of(value: Any) -> Any:
    """Return the parts of a tuple or record."""
    return value if isinstance(value, tuple) else field_values(value)


class Values:
    """Makes converters, which run for every row. `seen` has the elements that they have met.

    `nodes` has all nodes of the roles whose nodes are known. Without `spellings`, each spelling of
    an opaque value is an element of its own.
    """

    def __init__(
        self,
        model: Model,
        module: Module,
        nodes: dict[Sort, tuple[str, ...]],
        spellings: Spellings | None,
    ) -> None:
        self.nodes = nodes
        self.spellings = spellings
        self.seen = defaultdict[Sort, set[Value]](set)
        self._sorts = {declaration.sort: declaration for declaration in model.sorts}
        self._zeros = module.ORDEREDS
        self._labels = {
            case.make: label
            for union in Types(module).unions()
            for label, case in zip(union.names, union.cases, strict=True)
        }

    def blank(self, sort: Sort) -> Value:
        """Return the element that fills the unused columns of a sort; see `formulas.tags`."""
        if sort == BOOL:
            return False
        if sort == INT:
            return 0
        if sort in self.nodes:
            return self.nodes[sort][0]
        match self._sorts[sort]:
            case EnumSort(elements=elements):
                return elements[0]
            case OrderedSort():
                zero: Value = self._zeros[sort.name]
                return zero
            case ListSort():
                return ()
            case MapSort():
                return frozenset()
            case _:
                return Unnamed(sort.name)

    def columns(self, shape: Flat) -> Columns:
        """Return the function from a value of some shape to its columns."""
        if isinstance(shape, Leaf):
            element = self.element(shape.sort)
            return lambda value: (element(value),)
        if isinstance(shape, Product):
            return self._product(shape)
        return self._variant(shape)

    def element(self, sort: Sort) -> Callable[[Any], Value]:
        """Return the function from a value to the element of a sort."""
        if sort in (BOOL, INT):
            return bool if sort == BOOL else int
        match self._sorts[sort]:
            case EnumSort():
                return lambda value: value.value if isinstance(value, enum.Enum) else value
            case ListSort(element=shape):
                row = self.columns(shape)
                return lambda value: tuple(map(row, value))
            case MapSort(key=key_shape, value=value_shape):
                key = self.columns(key_shape)
                if value_shape is None:
                    return lambda value: frozenset((key(one), ()) for one in value)
                entry = self.columns(value_shape)
                return lambda value: frozenset((key(k), entry(v)) for k, v in value.items())
            case OpaqueSort() if self.spellings is not None:
                noted = self._noted(sort)
                first = self.spellings.first
                return lambda value: noted(first(sort, value) if type(value) is bytes else value)
            case _:
                return self._noted(sort)

    def _noted(self, sort: Sort) -> Callable[[Any], Value]:
        note = self.seen[sort].add

        def noted(value: Value) -> Value:
            note(value)
            return value

        return noted

    def _product(self, shape: Product) -> Columns:
        parts = [self.columns(part) for part in shape.parts]

        def columns(value: Any) -> Row:
            row: Row = ()
            for part, part_value in zip(parts, parts_of(value), strict=True):
                row += part(part_value)
            return row

        return columns

    def _variant(self, shape: Variant) -> Columns:
        cases = [
            (label, self.columns(case), tuple(map(self.blank, leaves(case))))
            for label, case in zip(shape.labels, shape.cases, strict=True)
        ]

        def columns(value: Any) -> Row:
            tag = value is not None if shape.name is None else self._labels[type(value)]
            row: Row = (tag,)
            for label, case, blanks in cases:
                row += case(value) if label == tag else blanks
            return row

        return columns
