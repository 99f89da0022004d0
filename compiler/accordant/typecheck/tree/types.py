"""The types of the language, resolved.

A type is *flat* if its values are a fixed number of elements of sorts: `bool`, `int`, enums,
roles, opaque, ordered and quorum types, and records and tuples of flat types. Options and unions
add a choice of cases; lists, sets and maps are *collections*.

Types nest freely, with these limits: none is recursive; an option holds no option directly; keys of
maps, timers and questions hold no set or map; and the values of a map have a default, unless the
map is a variable or directly the value of such a map.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import assert_never

from msgspec import Struct

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed


class BoolType(Struct, frozen=True):
    """`bool`."""

    def __str__(self) -> str:
        return "bool"


class IntType(Struct, frozen=True):
    """`int`: a mathematical integer."""

    def __str__(self) -> str:
        return "int"


class EnumType(Placed, frozen=True):
    """An enum; `members` in the order of the declaration."""

    name: str
    members: tuple[str, ...]
    span: Span

    def __hash__(self) -> int:
        return hash(self.name)

    def __str__(self) -> str:
        return self.name


class RoleType(Placed, frozen=True):
    """A role; a value is the identity of one of its nodes."""

    name: str
    span: Span

    def __str__(self) -> str:
        return self.name


class OpaqueType(Placed, frozen=True):
    """A type of which only equality is known."""

    name: str
    span: Span

    def __str__(self) -> str:
        return self.name


class OrderedType(Placed, frozen=True):
    """A total order with a least element `zero`; with `owner`, each value belongs to a node.

    `counts`: it is a counter, whose values are zero, its successor, and so on.
    """

    name: str
    owner: RoleType | None
    span: Span
    counts: bool = False

    def __str__(self) -> str:
        return self.name


type Counted = RoleType | EnumType | OpaqueType
"""What quorums are made of: nodes, or other things that are told apart."""


class QuorumType(Placed, frozen=True):
    """A quorum; a value is a finite set of values of the type `of` that meets the threshold.

    `relative` is the type of `q` in `forall q: Q of s`: a set together with a quorum of that set.
    Only quantified variables have it.
    """

    name: str
    of: Counted
    span: Span
    relative: bool = False

    def __str__(self) -> str:
        return f"{self.name} of a set" if self.relative else self.name


class RecordType(Placed, frozen=True):
    """A record; `fields` in the order of the declaration."""

    name: str
    fields: tuple[tuple[str, Type], ...]
    span: Span

    def __hash__(self) -> int:
        return hash(self.name)

    def __str__(self) -> str:
        return self.name


class UnionType(Placed, frozen=True):
    """A tagged union. Each case is described by a record, which has the case's name and fields.

    Those records are not in `Protocol.records`, and may have no fields.
    """

    name: str
    cases: tuple[RecordType, ...]
    span: Span

    def __hash__(self) -> int:
        return hash(self.name)

    def __str__(self) -> str:
        return self.name


class TupleType(Struct, frozen=True):
    """`(T, U)`."""

    parts: tuple[Type, ...]

    def __str__(self) -> str:
        return "(" + ", ".join(str(part) for part in self.parts) + ")"


class OptionType(Struct, frozen=True):
    """`option T`."""

    content: Type

    def __str__(self) -> str:
        return f"option {self.content}"


class SetType(Struct, frozen=True):
    """`set T`."""

    element: Type

    def __str__(self) -> str:
        return f"set {self.element}"


class ListType(Struct, frozen=True):
    """`list T`."""

    element: Type

    def __str__(self) -> str:
        return f"list {self.element}"


class MapType(Struct, frozen=True):
    """`map K to V`: total, every key has the default of `V` until it is assigned."""

    key: Type
    value: Type

    def __str__(self) -> str:
        return f"map {self.key} to {self.value}"


Type = (
    BoolType | IntType | EnumType | RoleType | OpaqueType | OrderedType | QuorumType
    | RecordType | TupleType | OptionType | SetType | MapType | ListType | UnionType
)  # fmt: skip


@dataclass(frozen=True, slots=True)
class ErrorType:
    """The type of what could not be typed (error_type.py).

    It is no member of `Type`, since it never leaves this package. Within the package, a `match`
    that ends in `assert_never` needs a case for it.
    """

    def __str__(self) -> str:
        return "an unknown type"


BOOL = BoolType()
INT = IntType()


def is_flat(type_: Type) -> bool:
    """Whether values of `type_` are a fixed number of elements of sorts."""
    match type_:
        case RecordType(fields=fields):
            return all(is_flat(field_type) for _, field_type in fields)
        case TupleType(parts=parts):
            return all(is_flat(part) for part in parts)
        case OptionType() | UnionType() | ListType() | SetType() | MapType():
            return False
        case (
            BoolType()
            | IntType()
            | EnumType()
            | RoleType()
            | OpaqueType()
            | OrderedType()
            | QuorumType()
            | ErrorType()
        ):
            return True
        case _:
            assert_never(type_)


def has_default(type_: Type) -> bool:
    """Whether a variable of `type_` may stand without an initial value.

    `bool` is false, `int` 0, an ordered type `zero`, an option `none`, a collection empty; a record
    or tuple has a default if each of its parts has. A union has none.
    """
    match type_:
        case RecordType(fields=fields):
            return all(has_default(field_type) for _, field_type in fields)
        case TupleType(parts=parts):
            return all(has_default(part) for part in parts)
        case MapType(value=value):
            return has_default(value)
        case BoolType() | IntType() | OrderedType() | OptionType() | SetType() | ListType():
            return True
        case EnumType() | RoleType() | OpaqueType() | QuorumType() | UnionType() | ErrorType():
            return False
        case _:
            assert_never(type_)


def element_type(type_: Type) -> Type:
    """Return the type of the elements of a list, set or quorum."""
    assert isinstance(type_, ListType | SetType | QuorumType)
    return type_.of if isinstance(type_, QuorumType) else type_.element


def has_order(type_: Type) -> bool:
    """Whether `<` applies to values of `type_`; tuples are ordered lexicographically."""
    if isinstance(type_, TupleType):
        return all(map(has_order, type_.parts))
    return isinstance(type_, IntType | OrderedType)


def leaves(type_: Type) -> list[Type]:
    """Return the types of the parts of a record or tuple, however nested; another type itself."""
    if isinstance(type_, RecordType):
        return [leaf for _, part in type_.fields for leaf in leaves(part)]
    if isinstance(type_, TupleType):
        return [leaf for part in type_.parts for leaf in leaves(part)]
    return [type_]


def components(type_: Type) -> Iterator[Type]:
    """Yield a type and every type inside it, outer ones first."""
    yield type_
    inner: tuple[Type, ...] = ()
    match type_:
        case RecordType(fields=fields):
            inner = tuple(part for _, part in fields)
        case UnionType(cases=cases):
            inner = tuple(part for case in cases for _, part in case.fields)
        case TupleType(parts=parts):
            inner = parts
        case OptionType(content=part) | SetType(element=part) | ListType(element=part):
            inner = (part,)
        case MapType(key=key, value=value):
            inner = (key, value)
        case (
            BoolType()
            | IntType()
            | EnumType()
            | RoleType()
            | OpaqueType()
            | OrderedType()
            | QuorumType()
            | ErrorType()
        ):
            pass
        case _:
            assert_never(type_)
    for part in inner:
        yield from components(part)


def has_collection(type_: Type) -> bool:
    """Whether a list, set or map occurs anywhere in a type."""
    return any(isinstance(part, ListType | SetType | MapType) for part in components(type_))


def has_set_or_map(type_: Type) -> bool:
    """Whether a set or map occurs anywhere in a type."""
    return any(isinstance(part, SetType | MapType) for part in components(type_))


def has_integer(type_: Type) -> bool:
    """Whether `int` occurs anywhere in a type."""
    return INT in components(type_)
