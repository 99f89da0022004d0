"""The correspondence between the types of a spec, the sorts of its model and a module's classes.

Classes are found through the module's tables, as a driver finds them, and their fields correspond
by position.
"""

import ast
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import assert_never

from accordant.lower.state.shapes import Shapes
from accordant.model import layout, sorts, term
from accordant.model.system import Model
from accordant.typecheck.tree import checked, types
from accordant.validation import algebra, functions, logic
from accordant.validation.algebra import merge
from accordant.validation.logic import FALSE, INT, NODE, OPAQUE, TAG, TRUE, Term, negate
from accordant.validation.python.source import Class, Source, Unsupported, plain
from accordant.validation.types import (
    BOOLEAN,
    INTEGER,
    AtomType,
    ListType,
    MapType,
    OptionType,
    ProductType,
    SetType,
    Type,
    UnionType,
)
from accordant.validation.values import (
    NONE,
    NOTHING,
    Atom,
    Map,
    Product,
    Value,
    cases,
    choice,
    is_none,
    without_none,
)


class Undecidable(Exception):
    """A term of the model has no reading here."""


class Schema:
    """Types by sort and by name. `first` has the first node of each role."""

    def __init__(self, source: Source, protocol: checked.Protocol, model: Model) -> None:
        self.source, self.protocol, self.model = source, protocol, model
        self.shapes = Shapes((sorts.IntegerSort(), *model.sorts))
        self.roles = {role.name: number for number, role in enumerate(model.roles)}
        self.first = {name: Atom(logic.constant("first", NODE)) for name in self.roles}
        self._sorts: dict[term.Sort, Type] = {term.BOOL: BOOLEAN, term.INT: INTEGER}
        self._members: dict[term.Sort, Sequence[str]] = {}
        self._declared = plain(source.table("TYPES"))
        for record in protocol.records:
            if record.name in source.entries("RECORDS"):
                self.of(record)
        for union in protocol.unions:
            self.of(union)
        for ordered in protocol.ordereds:
            self.of(ordered)

    def of(self, type_: types.Type) -> Type:
        """Return the type of the immutable values of a type of the spec."""
        return self.of_shape(self.shapes.of(type_))

    def of_shape(self, shape: layout.Flat, case: Class | None = None) -> Type:
        """Return the type of the values with some columns of the model."""
        match shape:
            case layout.Leaf():
                return self.of_sort(shape.sort)
            case layout.Product(record=None):
                return ProductType(tuple(map(self.of_shape, shape.parts)))
            case layout.Product():
                class_ = case or self.named("RECORDS", shape.record)
                class_.type = self.product(class_, tuple(map(self.of_shape, shape.parts)))
                return self.product(class_, class_.type.parts)
            case layout.Variant(name=None):
                return OptionType(self.of_shape(shape.cases[0]))
            case layout.Variant():
                return self._union(shape)
        assert_never(shape)

    def _union(self, shape: layout.Variant) -> UnionType:
        entries = (e for name, e in self._declared.items() if name.rstrip("_") == shape.name)
        entry = next((e for e in entries if e[0] == "union" and tuple(e[1]) == shape.labels), None)
        if entry is None:
            raise Unsupported(f"the union `{shape.name}` is not in `TYPES`")
        classes = list(map(self.source.class_of, entry[1].values()))
        found = [self.of_shape(*pair) for pair in zip(shape.cases, classes, strict=True)]
        union = UnionType(shape.tag.name, tuple(t for t in found if isinstance(t, ProductType)))
        for class_ in classes:
            class_.type = union
        return union

    def product(self, class_: Class, parts: tuple[Type, ...], kind: str = "record") -> ProductType:
        """Return the type of a class's instances."""
        if class_.kind != kind or len(class_.fields) != len(parts):
            raise Unsupported(f"the class `{class_.name}` does not have the fields of the spec")
        return ProductType(parts, class_, kind == "tuple")

    def signature(self, table: str, key: object, fields: Sequence[checked.Field]) -> ProductType:
        """Return the type of a message, request, output, question or timer."""
        return self.product(self.named(table, key), tuple(self.of(f.type) for f in fields))

    def named(self, table: str, key: object) -> Class:
        """Return the class that a table of the module has for a name of the spec."""
        found = self.source.entries(table).get(key)
        if found is None:
            raise Unsupported(f"the table `{table}` lacks {key!r}")
        return self.source.class_of(found)

    def of_sort(self, sort: term.Sort) -> Type:
        """Return the type of one column of the model."""
        if sort not in self._sorts:
            if sort not in self.shapes.sorts or sort == self.model.positions:
                raise Undecidable(f"the sort `{sort}` has no Python values")
            self._sorts[sort] = self._declare(self.shapes.sorts[sort])
        return self._sorts[sort]

    def _declare(self, declaration: sorts.DeclaredSort) -> Type:
        name = declaration.sort.name
        match declaration:
            case sorts.RoleSort():
                return AtomType(NODE, role=self.roles[name])
            case sorts.OpaqueSort():
                return AtomType(OPAQUE, name)
            case sorts.IntegerSort():
                return INTEGER
            case sorts.OrderedSort():
                return self._ordered(declaration)
            case sorts.EnumSort():
                return self._enum(declaration)
            case sorts.SetSort():
                return SetType(self.of_shape(declaration.element))
            case sorts.ListSort():
                return ListType(self.of_shape(declaration.element))
            case sorts.MapSort():
                key, value = self.of_shape(declaration.key), declaration.value
                return SetType(key) if value is None else MapType(key, self.of_shape(value))
            case sorts.QuorumSort():
                raise Undecidable(f"a quorum `{name}` is used as a value")
        assert_never(declaration)

    def _ordered(self, declaration: sorts.OrderedSort) -> Type:
        parts: list[Type] = [AtomType(INT, natural=True)]
        if declaration.next is not None:
            return parts[0]
        if declaration.owner is not None:
            parts.append(self.of_sort(declaration.owner.result))
        zero = self.source.entries("ORDEREDS").get(declaration.sort.name)
        made = self.source.constants.get(getattr(zero, "id", ""))
        if not isinstance(made, ast.Call):
            raise Unsupported(f"the table `ORDEREDS` lacks the zero of `{declaration.sort}`")
        class_ = self.source.class_of(made.func)
        class_.type = self.product(class_, tuple(parts), "tuple")
        return self.product(class_, tuple(parts), "tuple")

    def _enum(self, declaration: sorts.EnumSort) -> Type:
        sort, members = declaration.sort, declaration.elements
        holders = (
            role.name
            for role in self.model.roles
            for variable in role.variables
            if variable.is_state
            and [symbol.result for symbol in layout.symbols_in(variable.stored)] == [sort]
        )
        if any(union.name == sort.name for union in self.protocol.unions):
            self._members[sort] = members
            return _tag(sort.name, len(members))
        if (role := next(holders, None)) is None:
            class_ = self.named("ENUMS", sort.name)
        else:
            described = self._declared[self.named("ROLES", role).name][1]
            class_ = self.source.class_of(described["variables"]["state"])
        if class_.kind != "enum" or sorted(class_.values) != sorted(members):
            raise Unsupported(f"the enum `{class_.name}` does not have the members of the spec")
        self._members[sort] = class_.values
        return AtomType(TAG, class_.name, members=len(members))

    def member(self, element: term.Element) -> Atom:
        """Return a member of an enum, or a tag of a union."""
        type_ = self.of_sort(element.sort)
        assert isinstance(type_, AtomType)
        return Atom(logic.literal(self._members[element.sort].index(element.name), TAG), type_.name)

    def variable(self, variable: checked.Variable) -> Type:
        """Return the type of what a node or the cluster keeps for a variable."""
        constant = variable.kind == "const"

        def kept(type_: Type) -> Type:
            if isinstance(type_, MapType):
                value = kept(type_.value)
                return MapType(type_.key, value, "constant" if constant else "variable")
            return SetType(type_.element, not constant) if isinstance(type_, SetType) else type_

        return kept(self.of(variable.type))

    # --- the model's columns -------------------------------------------------------------------

    def blank(self, type_: Type) -> Value:
        """Return what the model has in a column that is not used."""
        if not isinstance(type_, AtomType):
            return algebra.default(type_) or NOTHING
        if type_.role is not None:
            return self.first[self.model.roles[type_.role].name]
        sort = next((sort for sort, own in self._sorts.items() if own == type_), None)
        declaration = self.shapes.sorts.get(sort) if sort else None
        if isinstance(declaration, sorts.EnumSort):
            return self.member(term.Element(declaration.elements[0], declaration.sort))
        return Atom(logic.literal(0, type_.sort), type_.name)

    def columns(self, type_: Type, value: Value) -> list[Value]:
        """Return the model's columns of a value; blanks for `NOTHING`."""
        found = bool(cases(value))
        if isinstance(type_, OptionType):
            some = negate(is_none(value)) if found else FALSE
            return [Atom(some), *self._unless_blank(some, type_.content, without_none(value))]
        if isinstance(type_, UnionType):
            tag, rest = logic.literal(0, TAG), []
            for number, case in enumerate(type_.cases):
                own = [c for c in cases(value) if getattr(c[1], "class_", None) is case.class_]
                there = logic.any_of(condition for condition, _ in own)
                tag = logic.ite(there, logic.literal(number, TAG), tag)
                rest += self._unless_blank(there, case, choice(own))
            return [Atom(tag, _tag(type_.name, 0).name), *rest]
        if isinstance(type_, ProductType) and not type_.ordered:
            parts = value.parts if isinstance(value, Product) else [NOTHING] * len(type_.parts)
            return [c for pair in zip(type_.parts, parts, strict=True) for c in self.columns(*pair)]
        return [value if found else self.blank(type_)]

    def column_types(self, type_: Type) -> list[Type]:
        """Return the types of the model's columns of a value."""
        if isinstance(type_, OptionType):
            return [BOOLEAN, *self.column_types(type_.content)]
        if isinstance(type_, UnionType):
            tag = _tag(type_.name, len(type_.cases))
            return [tag, *(one for case in type_.cases for one in self.column_types(case))]
        if isinstance(type_, ProductType) and not type_.ordered:
            return [one for part in type_.parts for one in self.column_types(part)]
        return [type_]

    def _unless_blank(self, there: Term, type_: Type, value: Value) -> list[Value]:
        pairs = zip(self.columns(type_, value), self.columns(type_, NOTHING), strict=True)
        return [merge(there, *pair) for pair in pairs]

    def value(self, type_: Type, row: Iterator[Value]) -> Value:
        """Return the value with the next of the model's columns."""
        if isinstance(type_, OptionType):
            some = functions.truth(next(row))
            return merge(some, self.value(type_.content, row), NONE)
        if isinstance(type_, UnionType):
            tag = next(row)
            assert isinstance(tag, Atom)
            whole: Value = NOTHING
            for number, case in enumerate(type_.cases):
                there = logic.equal(tag.term, logic.literal(number, TAG))
                whole = merge(there, self.value(case, row), whole)
            return whole
        if isinstance(type_, ProductType) and not type_.ordered:
            return Product(tuple([self.value(part, row) for part in type_.parts]), type_.class_)
        return minimal(next(row), type_)

    def is_padded(self, type_: Type, row: Sequence[Value]) -> Term:
        """Return that columns of the model are those of a value."""
        again = self.columns(type_, self.value(type_, iter(row)))
        pairs = zip(row, again, strict=True)
        return logic.all_of(TRUE if isinstance(a, Map) else algebra.equal(a, b) for a, b in pairs)


def _tag(union: str, members: int) -> AtomType:
    return AtomType(TAG, f"case of {union}", members=members)


def minimal(value: Value, type_: Type) -> Value:
    """Return a map of the model as Python has it: without entries that have the default value."""
    if not isinstance(value, Map) or not isinstance(type_, MapType) or value.handle is not None:
        return value
    absent = algebra.default(type_.value)
    usual = FALSE if absent is None else algebra.equal(value.value, absent)
    return replace(value, condition=logic.both(value.condition, negate(usual)))
