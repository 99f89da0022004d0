"""Between symbolic values and columns, for values that lie inside others.

Unpacking is free: a set is the predicate `contains`, a map the function `get`. Packing takes such a
predicate or function apart again where it can, and otherwise joins its entries.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from itertools import islice
from typing import assert_never

from accordant.lower.state.shapes import Shapes
from accordant.lower.terms import values
from accordant.lower.terms.values import (
    Columns,
    MapValue,
    Names,
    OptionValue,
    Parts,
    Scalar,
    SetValue,
    SymbolicValue,
    flatten,
    unflatten,
)
from accordant.model.formulas.forms import lift_conditionals
from accordant.model.formulas.operations import contains, empty, entry, get, joined, plus
from accordant.model.formulas.tags import padded
from accordant.model.layout import Flat, Leaf, Product, Variant, leaves
from accordant.model.sorts import MapSort
from accordant.model.term import (
    FALSE,
    Equal,
    Ite,
    Operation,
    Or,
    Sort,
    Term,
    Var,
    conjunction,
    conjuncts,
    free_among,
    ite,
    negation,
)


def unpack(shapes: Shapes, shape: Flat, columns: Columns) -> SymbolicValue:
    """Return the value that has these columns."""
    match shape:
        case Leaf(sort=sort):
            of = shapes.sorts.get(sort)
            return _collection(shapes, of, *columns) if type(of) is MapSort else Scalar(*columns)
        case Product(parts=parts):
            rest = iter(columns)
            return Parts(
                tuple(unpack(shapes, p, tuple(islice(rest, len(leaves(p))))) for p in parts)
            )
        case Variant(name=None, cases=(content,)):
            option = values.option_of(content, columns[0], unflatten(content, columns[1:]))
            return replace(option, padded=True, nested=True)
        case Variant():
            return unflatten(shape, columns)
    assert_never(shape)


def _collection(shapes: Shapes, of: MapSort, whole: Term) -> SetValue | MapValue:
    shape = of.value
    if shape is None:
        return SetValue(of.key, lambda row: contains(whole, row))
    return MapValue(of.key, lambda row: unpack(shapes, shape, _looked_up(of, whole, row)))


def _looked_up(of: MapSort, whole: Term, key: Columns) -> Columns:
    return tuple(get(whole, key, position, default) for position, default in enumerate(of.default))


@dataclass(frozen=True, slots=True)
class Packer:
    """`option` gives the columns of an option whose content is no term."""

    shapes: Shapes
    names: Names
    option: Callable[[Variant, OptionValue], Columns]

    def columns(self, shape: Flat, value: SymbolicValue) -> Columns:
        """Return the columns of a value."""
        match shape, value:
            case Product(parts=parts), Parts(parts=inner):
                pairs = zip(parts, inner, strict=True)
                return tuple(column for pair in pairs for column in self.columns(*pair))
            case Variant(blanks=blanks) as variant, OptionValue() as option:
                known = values.filled_columns(option, blanks, self.names)
                return self.option(variant, option) if known is None else known
            case Leaf(sort=sort), SetValue() as elements:
                row = self.names.for_shape(elements.shape)
                return (_set(sort, row, elements.contains(row)),)
            case Leaf(sort=sort), MapValue() as table:
                return (self._map(sort, table),)
            case _:
                return flatten(value)

    def _map(self, sort: Sort, table: MapValue) -> Term:
        of = self.shapes.sorts[sort]
        assert isinstance(of, MapSort)
        assert of.value is not None
        key = self.names.for_shape(of.key)
        value = table.at(key)
        columns = self.columns(of.value, value)
        first = next(iter(columns), None)
        if isinstance(first, Operation) and first.operator == "get":
            whole = first.arguments[0]
            same = whole.sort == sort and columns == _looked_up(of, whole, key)
            if same and not free_among(key, whole):
                return whole
        usual = values.values_equal(value, unpack(self.shapes, of.value, of.default), self.names)
        kept = conjunction((padded(of.key, key), lift_conditionals(negation(usual))))
        return joined(key, ite(kept, entry(sort, key, columns), empty(sort)))


def _set(sort: Sort, row: tuple[Var, ...], holds: Term) -> Term:
    """Return the set of the rows of which a formula holds."""
    if holds == FALSE:
        return empty(sort)
    if isinstance(holds, Or):
        found = empty(sort)
        for operand in holds.operands:
            found = plus(found, _set(sort, row, operand))
        return found
    if isinstance(holds, Ite) and not free_among(row, holds.condition):
        return ite(holds.condition, _set(sort, row, holds.then), _set(sort, row, holds.otherwise))
    if (whole := values.packed_set(holds, row)) is not None and whole.sort == sort:
        return whole
    parts = conjuncts(holds)
    fixed = [p.right for p in parts if isinstance(p, Equal) and not free_among(row, p.right)]
    if len(fixed) == len(row) and parts == tuple(map(Equal, row, fixed)):
        return entry(sort, fixed)
    return joined(row, ite(holds, entry(sort, row), empty(sort)))
