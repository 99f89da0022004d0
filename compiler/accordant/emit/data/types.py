"""Types and default values in Python.

A value is *stored* where a node keeps it and changes it in place: then a set is a `set` and a
map a `dict`. Anywhere else it is *fixed*: a set is a `frozenset` and a map a `_FrozenMap`. A list
is always a `tuple`. Whatever is inside another value or a message, or is persisted, is fixed, so
nothing that has left a node can change afterwards.
"""

from typing import assert_never

from accordant.emit.scopes import Names
from accordant.typecheck.tree.types import (
    BoolType,
    EnumType,
    IntType,
    ListType,
    MapType,
    OpaqueType,
    OptionType,
    OrderedType,
    QuorumType,
    RecordType,
    RoleType,
    SetType,
    TupleType,
    Type,
    UnionType,
)


def fixed(type_: Type, names: Names) -> str:
    """Return the annotation of values of `type_` that nobody changes."""
    match type_:
        case BoolType():
            return "bool"
        case IntType():
            return "int"
        case RoleType():
            return names.identity(type_)
        case EnumType() | OpaqueType() | OrderedType() | RecordType() | UnionType():
            return names.type(type_)
        case QuorumType():
            return "frozenset[NodeId]"
        case OptionType(content=content):
            return f"{fixed(content, names)} | None"
        case SetType(element=element):
            return f"frozenset[{fixed(element, names)}]"
        case ListType(element=element):
            return f"tuple[{fixed(element, names)}, ...]"
        case MapType(key=key, value=value):
            return f"Mapping[{fixed(key, names)}, {fixed(value, names)}]"
        case TupleType(parts=parts):
            return f"tuple[{', '.join(fixed(part, names) for part in parts)}]"
        case _:
            assert_never(type_)


def stored(type_: Type, names: Names) -> str:
    """Return the annotation of a variable of `type_` that a node changes."""
    match type_:
        case SetType(element=element):
            return f"set[{fixed(element, names)}]"
        case MapType(key=key, value=value):
            return f"dict[{fixed(key, names)}, {stored(value, names)}]"
        case _:
            return fixed(type_, names)


def default(type_: Type, names: Names) -> str | None:
    """Return the value that a variable of `type_` has unless another is declared.

    Of a map, that of its entries. None if there is no such value.
    """
    match type_:
        case BoolType():
            return "False"
        case IntType():
            return "0"
        case OrderedType():
            return names.zero(type_)
        case OptionType():
            return "None"
        case SetType():
            return "set()"
        case ListType():
            return "()"
        case MapType(value=value):
            return default(value, names)
        case TupleType(parts=parts):
            values = [fixed_default(part, names) for part in parts]
            return _all(values, "(", ")")
        case RecordType(fields=fields):
            values = [fixed_default(field_type, names) for _, field_type in fields]
            return _all(values, f"{names.type(type_)}(", ")")
        case EnumType() | RoleType() | OpaqueType() | QuorumType() | UnionType():
            return None
        case _:
            assert_never(type_)


def fixed_default(type_: Type, names: Names) -> str | None:
    """Return the default as an immutable value; of a map, the empty map."""
    if isinstance(type_, MapType):
        return "_FrozenMap()"
    return "frozenset()" if isinstance(type_, SetType) else default(type_, names)


def _all(values: list[str | None], left: str, right: str) -> str | None:
    present = [value for value in values if value is not None]
    return f"{left}{', '.join(present)}{right}" if len(present) == len(values) else None


def entry_type(type_: Type) -> Type:
    """Return the type of the entries of a map, of maps of maps the innermost."""
    return entry_type(type_.value) if isinstance(type_, MapType) else type_


def depth(type_: Type) -> int:
    """Return how many keys lead to the innermost entries of a map; 0 for any other type."""
    return 1 + depth(type_.value) if isinstance(type_, MapType) else 0
