"""Types, and the plain Python values that inhabit them.

| type | value |
| --- | --- |
| `bool` | a `bool` |
| `int`, an ordered type, a counter | an `int`; the last two are the natural numbers |
| a role, an opaque type | an `int` that identifies the node or value |
| a tuple, record or list | a `tuple` |
| a union, enum or option | a `tuple`: the number of the case, then its fields |
| a set, a quorum | a `frozenset` |
| a map | a `Map` |

No value holds a string, so sets are iterated in the same order in every process.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Any, Final

from accordant.diagnostics import Span

type Value = Any


class Undecided(Exception):
    """The interpreter cannot tell the value of an expression; the argument says why."""


class Undefined(Exception):
    """An index is out of range, a divisor is 0, or an empty collection has no extremum."""

    def __init__(self, span: Span) -> None:
        self.span = span


class Split(Exception):
    """A result differs among the values that `unknown` stands for: try each of `parts`."""

    def __init__(self, unknown: Any, parts: Iterable[Value]) -> None:
        self.unknown, self.parts = unknown, parts


@dataclass(frozen=True, slots=True)
class Type:
    """A type. A record is a named `tuple`, a quorum a named `set`, an enum or option a `union`.

    `parts` are the types of the fields, of the cases (each a record), of the elements, or of the
    keys and values. `labels` name the fields. The kind `any` is a type that is not known yet.
    """

    kind: str
    name: str = ""
    parts: tuple[Type, ...] = ()
    labels: tuple[str, ...] = ()

    def case(self, name: str) -> int | None:
        """Return the number of a case of this union."""
        names = [part.name for part in self.parts] if self.kind == "union" else []
        return names.index(name) if name in names else None


ANY: Final = Type("any")
BOOL: Final = Type("bool")
INT: Final = Type("int")
NUMBERS: Final = ("int", "ordered", "counter")
NONE: Final = (0,)


def option_of(content: Type) -> Type:
    """Return `option content`."""
    return Type("union", "", (Type("tuple", "none"), Type("tuple", "some", (content,), ("",))))


def is_option(type_: Type) -> bool:
    """Whether a type is an option."""
    return type_.kind == "union" and not type_.name and type_.case("some") == 1


def set_of(element: Type) -> Type:
    """Return `set element`."""
    return Type("set", "", (element,))


def tuple_of(parts: Iterable[Type]) -> Type:
    """Return the type of tuples, or the only part."""
    types = tuple(parts)
    return types[0] if len(types) == 1 else Type("tuple", "", types)


def join(a: Type, b: Type) -> Type | None:
    """Return the type that two expressions of these types both have, if there is one."""
    if a == b or b == ANY or (b == INT and a.kind in NUMBERS):  # a literal can be a counter
        return a
    if a == ANY or (a == INT and b.kind in NUMBERS):
        return b
    if {a, b} & {set_of(ANY)} and "map" in (a.kind, b.kind):  # `{}`
        return a if a.kind == "map" else b
    if a.kind != b.kind or len(a.parts) != len(b.parts) or (a.name != b.name and a.kind != "set"):
        return None
    parts = [join(x, y) for x, y in zip(a.parts, b.parts, strict=True)]
    return None if None in parts else replace(a, parts=tuple(p for p in parts if p))


class Map:
    """A total function: `default` at every key that is not among the `entries`."""

    __slots__ = ("default", "entries")

    def __init__(self, entries: Iterable[tuple[Value, Value]], default: Value) -> None:
        self.entries = {key: value for key, value in dict(entries).items() if value != default}
        self.default = default

    def __getitem__(self, key: Value) -> Value:
        try:
            return self.entries.get(key, self.default)
        except Split, Undecided:  # the key has an unknown part, and so no hash
            return next((value for k, value in self.entries.items() if key == k), self.default)

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Map):
            return NotImplemented
        return (self.default, self.entries) == (other.default, other.entries)

    def __hash__(self) -> int:
        return hash(frozenset(self.entries.items()))

    def updated(self, key: Value, value: Value) -> Map:
        """Return the map with one entry changed."""
        return Map([*self.entries.items(), (key, value)], self.default)


def member(value: Value, collection: Value) -> bool:
    """Return `value in collection`, also if the value has an unknown part."""
    try:
        return value in collection
    except Split, Undecided:
        return any(value == element for element in collection)


def default(type_: Type) -> Value | None:
    """Return the default of a type, or None if it has none."""
    if type_.kind == "tuple":
        parts = tuple(map(default, type_.parts))
        return None if None in parts else parts
    if type_.kind == "map":
        value = default(type_.parts[1])
        return None if value is None else Map((), value)
    if type_.name and type_.kind not in NUMBERS:
        return None
    empty = {"bool": False, "union": NONE, "set": frozenset[Value](), "list": ()}
    return empty.get(type_.kind, 0)


def components(value: Value, type_: Type) -> Iterator[tuple[Value, Type]]:
    """Yield the values that a value directly consists of."""
    if type_.kind == "union":
        yield from zip(value[1:], type_.parts[value[0]].parts, strict=True)
    elif type_.kind == "tuple":
        yield from zip(value, type_.parts, strict=True)
    elif type_.kind == "map":
        for entry in value.entries.items():
            yield from zip(entry, type_.parts, strict=True)
    elif type_.parts:
        yield from ((element, type_.parts[0]) for element in value)


def show(value: Value, type_: Type) -> str:
    """Return a value as a spec would write it."""
    if isinstance(value, Undecided):
        return "(undecided)"
    parts = [show(*part) for part in components(value, type_)]
    match type_.kind:
        case "bool":
            return "true" if value else "false"
        case "role" | "opaque":
            return f"{type_.name}#{value}"
        case "union" if not type_.name:
            return " ".join([type_.parts[value[0]].name, *parts])
        case "union":
            return f"{type_.parts[value[0]].name}({', '.join(parts)})".removesuffix("()")
        case "tuple":
            return f"{type_.name}({', '.join(parts)})"
        case "list":
            return f"[{', '.join(parts)}]"
        case "set":
            return f"{{{', '.join(sorted(parts))}}}"
        case "map":
            entries = [f"{k}: {v}" for k, v in zip(parts[::2], parts[1::2], strict=True)]
            if value.default != default(type_.parts[1]):
                entries.append(f"_: {show(value.default, type_.parts[1])}")
            return f"{{{', '.join(entries)}}}"
    return str(value)
