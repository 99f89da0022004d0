"""The columns of each type, and the sorts and blanks that these need.

A value inside a message, a key or a set is a fixed row of terms, its *columns*. A record has those
of its fields. An `option Ballot` has a Boolean tag and a ballot, and a union has a tag and the
columns of all its cases. A list, set or map has no fixed width, so it is one column of its own
sort.

The ballot of `none` is a fixed value, the *blank* of its sort. Otherwise one value would have many
rows, and equal values could not be recognized by comparing their columns.
"""

from collections.abc import Iterable
from typing import assert_never

from msgspec.structs import replace

from accordant.model.formulas.tags import blank_of
from accordant.model.layout import Flat, Leaf, Product, Variant, leaves
from accordant.model.sorts import DeclaredSort, ListSort, MapSort
from accordant.model.term import BOOL, FALSE, INT, Apply, Sort, Symbol, Term
from accordant.typecheck.tree import types


class Shapes:
    """Gives types their columns. `sorts` grows by what is asked for, so a model has no others."""

    def __init__(self, sorts: Iterable[DeclaredSort] = ()) -> None:
        self.sorts = {declaration.sort: declaration for declaration in sorts}
        self.descriptions: dict[Sort, MapSort] = {}  # see `option_contents`
        self.implicit_descriptions: set[Sort] = set()  # those among them that stand for `o.f`

    def of(self, type_: types.Type) -> Flat:
        """Return the columns of a type inside another value."""
        match type_:
            case types.BoolType():
                return Leaf(BOOL)
            case types.IntType():
                return Leaf(INT)
            case types.RecordType(name=name, fields=fields):
                parts = tuple(self.of(part) for _, part in fields)
                return Product(parts, name, tuple(field for field, _ in fields))
            case types.TupleType():
                return Product(tuple(map(self.of, type_.parts)))
            case (
                types.EnumType(name=name)
                | types.RoleType(name=name)
                | types.OpaqueType(name=name)
                | types.OrderedType(name=name)
            ):
                return Leaf(Sort(name))
            case types.QuorumType():
                return Leaf(Sort(str(type_)))
            case types.OptionType():
                content = self.of(type_.content)
                return Variant(BOOL, (content,), self.blanks(content))
            case types.UnionType(name=name):
                cases = tuple(map(self.of, type_.cases))
                return Variant(Sort(name), cases, self.blanks(Product(cases)), name)
            case types.ListType(element=element):
                return self._declare(ListSort(Sort(str(type_)), self.of(element)))
            case types.SetType(element=element):
                return self._declare(MapSort(Sort(f"nested {type_}"), self.of(element)))
            case types.MapType():
                key, value = self.of(type_.key), self.of(type_.value)
                # The default of a type, where it has one, consists of blanks.
                return self._declare(MapSort(Sort(str(type_)), key, value, self.blanks(value)))
        assert_never(type_)

    def alone(self, type_: types.Type) -> Flat:
        """Return the columns of a whole field or quantified variable; see `has_set_sort`."""
        return Leaf(Sort(str(type_))) if has_set_sort(type_) else self.of(type_)

    def blanks(self, shape: Flat) -> tuple[Term, ...]:
        """Return what fills the columns of a shape where they are unused."""
        return tuple(map(self._blank, leaves(shape)))

    def _blank(self, sort: Sort) -> Term:
        found = FALSE if sort == BOOL else blank_of(self.sorts[sort])
        if found is None:
            found = Apply(Symbol(f"blank {sort}", (), sort, mutable=False), ())
            self.sorts[sort] = replace(self.sorts[sort], blank=found.symbol)
        return found

    def _declare(self, declaration: ListSort | MapSort) -> Leaf:
        self.sorts.setdefault(declaration.sort, declaration)
        return Leaf(declaration.sort)


def has_set_sort(type_: types.Type) -> bool:
    """Whether a whole field or quantified variable of this type is an element of a `SetSort`."""
    return isinstance(type_, types.SetType) and types.is_flat(type_.element)
