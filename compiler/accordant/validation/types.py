"""Which Python values stand for the values of a type of the spec."""

from dataclasses import dataclass, replace
from typing import Final, Literal

from accordant.validation.logic import BOOL, INT, NODE, Sort
from accordant.validation.python.source import Class, Unsupported


@dataclass(frozen=True, slots=True)
class AtomType:
    """A `bool`, an `int`, a node id, or a value of the opaque type or enum class `name`.

    The other fields limit the values: to natural numbers, to the nodes of the role with that
    number, or to the first members of an enum.
    """

    sort: Sort
    name: str = ""
    natural: bool = False
    role: int | None = None
    members: int | None = None


@dataclass(frozen=True, slots=True)
class ProductType:
    """A tuple or an instance of a class. An `ordered` one is a number, and perhaps an owner."""

    parts: tuple[Type, ...]
    class_: Class | None = None
    ordered: bool = False


@dataclass(frozen=True, slots=True)
class OptionType:
    """`None`, or a value of `content`."""

    content: Type


@dataclass(frozen=True, slots=True)
class UnionType:
    """An instance of one of several classes; `name` is the model's sort of its tag."""

    name: str
    cases: tuple[ProductType, ...]


@dataclass(frozen=True, slots=True)
class ListType:
    """A `tuple` of any length."""

    element: Type


@dataclass(frozen=True, slots=True)
class SetType:
    """A `frozenset`, or a `set`."""

    element: Type
    mutable: bool = False


@dataclass(frozen=True, slots=True)
class MapType:
    """A `dict`, or a frozen one, which has no entries with the default value."""

    key: Type
    value: Type
    kind: Literal["frozen", "variable", "constant"] = "frozen"


@dataclass(frozen=True, slots=True)
class NoType:
    """The type of the elements of an empty collection."""


type Type = AtomType | ProductType | OptionType | UnionType | ListType | SetType | MapType | NoType

BOOLEAN: Final = AtomType(BOOL)
INTEGER: Final = AtomType(INT)
ANY_NODE: Final = AtomType(NODE)
NO_TYPE: Final = NoType()


def join(one: Type, other: Type) -> Type:
    """Return a type with the values of both. Raises `Unsupported` if there is none."""
    if one == other or isinstance(other, NoType):
        return one
    match one, other:
        case NoType(), _:
            return other
        case OptionType(), _:
            inner = other.content if isinstance(other, OptionType) else other
            return OptionType(join(one.content, inner))
        case _, OptionType():
            return join(other, one)
        case AtomType(), AtomType() if (one.sort, one.name) == (other.sort, other.name):
            return AtomType(one.sort, one.name, members=one.members or other.members)
        case ProductType(class_=None), ProductType(class_=None):
            if len(one.parts) == len(other.parts):
                return ProductType(tuple(map(join, one.parts, other.parts)))
            return join(ListType(join_all(one.parts)), other)
        case ListType(), ProductType(class_=None):
            return ListType(join(one.element, join_all(other.parts)))
        case ProductType(class_=None), ListType():
            return join(other, one)
        case ListType(), ListType():
            return ListType(join(one.element, other.element))
        case SetType(), SetType():
            return SetType(join(one.element, other.element))
        case MapType(), MapType():
            return replace(one, key=join(one.key, other.key), value=join(one.value, other.value))
    raise Unsupported("values of different types in one collection")


def join_all(types: tuple[Type, ...]) -> Type:
    """Return a type with the values of all."""
    found: Type = NO_TYPE
    for one in types:
        found = join(found, one)
    return found
