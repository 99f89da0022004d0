"""Lists and maps as values: the module's helper functions, and conversions between their forms.

A list is a `tuple` everywhere. A map is a `dict` in a variable, and a `_FrozenMap` without default
entries everywhere else, so that maps that are equal in the spec are equal in Python.
"""

from collections.abc import Iterable
from typing import Final, assert_never

from accordant.emit.data import types
from accordant.emit.python.text import literal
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
    has_collection,
)

HELPERS: Final = {
    "_at": '''\
def _at(items: tuple[_V, ...] | list[_V], index: int) -> _V:
    """Return `items[index]`. A computed index never counts from the end."""
    if index < 0:
        raise IndexError("negative list index")
    return items[index]
''',
    "_with_element": '''\
def _with_element(items: tuple[_V, ...], index: int, element: _V) -> tuple[_V, ...]:
    """Return a copy of a list with another element at `index`."""
    if not 0 <= index < len(items):
        raise IndexError("list index out of range")
    return (*items[:index], element, *items[index + 1 :])
''',
    "_is_prefix": '''\
def _is_prefix(prefix: tuple[object, ...], items: tuple[object, ...]) -> bool:
    """Whether `items` begins with `prefix`."""
    return items[: len(prefix)] == prefix
''',
    "_some": '''\
def _some(option: _V | None) -> _V:
    """Return an option that is known to have a value."""
    return cast(_V, option)
''',
    "_defined": '''\
def _defined(condition: _Callable[[], bool]) -> bool:
    """Evaluate a condition of a formula: it is false if an operand is undefined."""
    try:
        return condition()
    except IndexError, ZeroDivisionError:
        return False
''',
    "_list": '''\
def _list(items: Iterable[_V]) -> tuple[_V, ...]:
    """Return a Python list or tuple as a list value."""
    if not isinstance(items, tuple | list):
        raise TypeError(f"expected a list or tuple, got `{type(items).__name__}`")
    return tuple(items)
''',
    "_set": '''\
def _set(items: Iterable[_V]) -> Iterable[_V]:
    """Return the elements of a set value, given as a Python set, list or tuple."""
    if not isinstance(items, frozenset | set | tuple | list):
        raise TypeError(f"expected a set, got `{type(items).__name__}`")
    return items
''',
    "_with_entry": '''\
def _with_entry(entries: Mapping[_K, _V], key: _K, value: _V, default: object) -> Mapping[_K, _V]:
    """Return a copy of a map with another value at `key`."""
    return _map({**entries, key: value}, default)
''',
    "_map": '''\
def _map(entries: Mapping[_K, _V], default: object) -> Mapping[_K, _V]:
    """Return an immutable copy of a map, without the entries that have the default value."""
    return _FrozenMap({key: value for key, value in _entries(entries) if value != default})
''',
    "_entries": '''\
def _entries(entries: Mapping[_K, _V]) -> Iterable[tuple[_K, _V]]:
    """Return the keys and values of a map value, given as any Python mapping."""
    if not isinstance(entries, Mapping):
        raise TypeError(f"expected a dict, got `{type(entries).__name__}`")
    return entries.items()
''',
    "_FrozenMap": '''\
class _FrozenMap(dict[_K, _V]):
    """A map as a value: an immutable, hashable `dict`."""

    __slots__ = ()

    def __hash__(self) -> int:  # type: ignore[override]  # `dict` declares none
        return hash(frozenset(self.items()))

    def __reduce__(self) -> tuple[object, ...]:
        return _FrozenMap, (dict(self),)

    def _refuse(self, *arguments: object, **keywords: object) -> Never:
        raise TypeError("a map in a message or inside another value cannot be changed")

    __setitem__ = __delitem__ = __ior__ = clear = pop = popitem = setdefault = update = _refuse
''',
}
"""A module has those that it uses. Each stands before those that it uses itself."""


def frozen(value: str, type_: MapType, names: Names) -> str:
    """Return code for the immutable value of a map that is stored in a variable."""
    entry = type_.value
    if isinstance(entry, SetType | MapType):
        inner = frozen("value", entry, names) if isinstance(entry, MapType) else "frozenset(value)"
        value = f"{{key: {inner} for key, value in {value}.items()}}"
    return f"_map({value}, {types.fixed_default(entry, names)})"


def thawed(value: str, type_: Type) -> str:
    """Return code for a copy of a value that a variable can own and change in place."""
    if isinstance(type_, MapType):
        if not isinstance(type_.value, SetType | MapType):
            return f"dict({value})"
        return f"{{key: {thawed('value', type_.value)} for key, value in {value}.items()}}"
    return f"set({value})" if isinstance(type_, SetType) else value


def accepted(value: str, type_: Type, names: Names) -> str:
    """Return code that makes an immutable value of Python lists, sets and dicts.

    Records and the cases of unions convert their own fields.
    """
    match type_:
        case ListType(element=element):
            inner, items = accepted("item", element, names), f"_list({value})"
            return items if inner == "item" else f"tuple({inner} for item in {items})"
        case SetType(element=element):
            inner, items = accepted("item", element, names), f"_set({value})"
            return f"frozenset({items if inner == 'item' else f'{inner} for item in {items}'})"
        case MapType(value=entry):
            inner = accepted("value", entry, names)
            if inner != "value":
                value = f"{{key: {inner} for key, value in _entries({value})}}"
            return f"_map({value}, {types.fixed_default(entry, names)})"
        case OptionType(content=content):
            inner = accepted(value, content, names)
            return value if inner == value else f"None if {value} is None else {inner}"
        case TupleType(parts=parts):
            places = [f"{value}[{index}]" for index in range(len(parts))]
            each = [accepted(at, part, names) for at, part in zip(places, parts, strict=True)]
            return value if each == places else f"({', '.join(each)})"
        case (
            BoolType()
            | IntType()
            | EnumType()
            | RoleType()
            | OpaqueType()
            | OrderedType()
            | QuorumType()
            | RecordType()
            | UnionType()
        ):
            return value
        case _:
            assert_never(type_)


def accepted_constant(value: str, type_: Type, names: Names) -> str:
    """Return code for a constant as the node keeps it; its own maps need no default."""
    if isinstance(type_, MapType):
        inner = accepted_constant("value", type_.value, names)
        if inner == "value":
            return value
        return f"{{key: {inner} for key, value in _entries({value})}}"
    return value if _is_plain(type_) else accepted(value, type_, names)


def conversions(fields: Iterable[tuple[str, Type]], names: Names, inner: bool) -> list[str]:
    """Return the statements of `__post_init__` for a class with these fields, by Python name.

    A message whose only collections are plain sets needs none, so building it costs nothing extra.
    An `inner` class, a record or case, may be hashed and always converts.
    """
    fields = list(fields)
    if not inner and all(_is_plain(type_) for _, type_ in fields):
        return []
    values = {name: accepted(f"self.{name}", type_, names) for name, type_ in fields}
    return [
        f"object.__setattr__(self, {literal(name)}, {value})"
        for name, value in values.items()
        if value != f"self.{name}"
    ]


def _is_plain(type_: Type) -> bool:
    """Whether a type holds no collection, or is a set of such."""
    return not has_collection(type_.element if isinstance(type_, SetType) else type_)
