"""The types that a replicated object may hold, and how their values are taken apart.

A value is accepted only if all of its memory is known. For the types of the standard library a
table says so. An instance of a class that is written in Python is its class and its storage: its
`__dict__` and its slots, whatever its fields are. No code of the class runs when it is restored.
"""

import dataclasses
import datetime as dt
import enum
import sys
from annotationlib import Format, get_annotations
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from decimal import Decimal
from fractions import Fraction
from functools import cache, cached_property
from itertools import islice
from operator import attrgetter
from pathlib import PosixPath, PurePosixPath
from random import Random
from struct import calcsize
from types import MemberDescriptorType, SimpleNamespace
from typing import Any, Final
from uuid import UUID
from zoneinfo import ZoneInfo

import msgspec

from accordant_runtime import payloads
from accordant_runtime.payloads import REQUIRED, PayloadError, Record
from accordant_runtime.replicated.user_objects import bytecode

ATOMS: Final[frozenset[type]] = frozenset({str, bytes, int, float, bool, type(None)})


@dataclasses.dataclass(frozen=True)
class Shape:
    """`parts` takes a value apart. An immutable one is put together by `make(*parts)`.

    A mutable one is created by `make()`, and gets its parts from `fill(value, parts)`. `slots` and
    `has_dict` describe its attributes. A `frozen` value has an identity that is an accident.
    """

    parts: Callable[[Any], Sequence[Any]]
    make: Callable[..., Any]
    fill: Callable[[Any, list[Any]], object] | None = None
    has_dict: bool = False
    slots: tuple[str, ...] = ()
    frozen: bool = False

    def attributes(self, value: Any) -> dict[str, Any]:
        """Return what a value has in its `__dict__` and slots."""
        found = dict(vars(value)) if self.has_dict else {}
        found.pop("__orig_class__", None)  # which `Box[int](1)` sets
        for name in self.slots:
            with suppress(AttributeError):
                found[name] = getattr(type(value), name).__get__(value)
        return found


def assign(value: Any, name: str, part: object) -> None:
    """Set an attribute without running the class's code."""
    slot = getattr(type(value), name, None)
    if isinstance(slot, MemberDescriptorType):
        slot.__set__(value, part)
    elif hasattr(value, "__dict__"):
        vars(value)[name] = part
    else:
        raise PayloadError(f"`{type(value).__name__}` has no place for the stored `{name}`")


def share_dict(value: Any, shared: dict[str, Any]) -> None:
    """Make a dict the `__dict__` of a value, without running the class's code."""
    if not hasattr(value, "__dict__"):
        raise PayloadError(f"`{type(value).__name__}` has no place for its stored `__dict__`")
    if vars(value) is not shared:
        for name, part in vars(value).items():  # the defaults of fields that the class has gained
            shared.setdefault(name, part)
        bytecode.members(type(value))["__dict__"].__set__(value, shared)


def _items(mapping: Any) -> list[Any]:
    return [*mapping, *mapping.values()]


def _pairs(parts: Sequence[Any]) -> Iterator[tuple[Any, Any]]:
    half = len(parts) // 2
    return zip(parts[:half], parts[half:], strict=True)


def _fill_mapping(mapping: Any, parts: list[Any]) -> None:
    for key, part in _pairs(parts):
        mapping[key] = part


def _fill_defaultdict(mapping: Any, parts: list[Any]) -> None:
    mapping.default_factory = parts.pop()
    _fill_mapping(mapping, parts)


def _zone(zone: ZoneInfo) -> list[str]:
    if zone.key is None:
        raise PayloadError("a ZoneInfo from a file has no name; use `ZoneInfo(name)`")
    return [zone.key]


def _clock(kind: Any, *fields: str) -> Shape:
    parts = attrgetter(*fields, "hour", "minute", "second", "microsecond", "tzinfo", "fold")
    return Shape(parts, lambda *given: kind(*given[:-1], fold=given[-1]))


def _member(member: Any) -> list[object]:
    """By name, since `auto()` renumbers when a member is added; by value if `_missing_` made it."""
    name: Any = getattr(member, "_name_", None)
    return [name] if type(member).__members__.get(name) is member else [None, member._value_]


def _nothing(*_: object) -> tuple[()]:
    return ()


STANDARD: Final[dict[type, Shape]] = {
    list: Shape(lambda value: value, list, list.extend),
    dict: Shape(_items, dict, _fill_mapping),
    set: Shape(list, set, set.update),
    bytearray: Shape(lambda value: [bytes(value)], bytearray, lambda new, p: new.extend(p[0])),
    deque: Shape(lambda q: [*q, q.maxlen], deque, lambda new, p: new.__init__(p[:-1], p[-1])),
    defaultdict: Shape(lambda d: [*_items(d), d.default_factory], defaultdict, _fill_defaultdict),
    Counter: Shape(_items, Counter, _fill_mapping, has_dict=True),
    OrderedDict: Shape(_items, OrderedDict, _fill_mapping, has_dict=True),
    SimpleNamespace: Shape(_nothing, SimpleNamespace, _nothing, has_dict=True),
    Random: Shape(Random.getstate, Random, lambda new, p: new.setstate(tuple(p)), has_dict=True),
    tuple: Shape(lambda value: value, lambda *parts: parts),
    frozenset: Shape(list, lambda *parts: frozenset(parts)),
    frozendict: Shape(_items, lambda *parts: frozendict(_pairs(parts))),
    complex: Shape(attrgetter("real", "imag"), complex),
    range: Shape(attrgetter("start", "stop", "step"), range),
    Fraction: Shape(Fraction.as_integer_ratio, Fraction),
    UUID: Shape(lambda value: [value.bytes], lambda data: UUID(bytes=data)),
    **{kind: Shape(lambda v: [str(v)], kind) for kind in (Decimal, PosixPath, PurePosixPath)},
    dt.date: Shape(attrgetter("year", "month", "day"), dt.date),
    dt.time: _clock(dt.time),
    dt.datetime: _clock(dt.datetime, "year", "month", "day"),
    dt.timedelta: Shape(attrgetter("days", "seconds", "microseconds"), dt.timedelta),
    dt.timezone: Shape(lambda zone: zone.__getinitargs__(), dt.timezone),
    ZoneInfo: Shape(_zone, ZoneInfo),
    Record: Shape(lambda value: [payloads.encode(value, keep_order=True)], payloads.decode),
}
"""The names of these types and the order of their parts are in stored data."""


@cache
def shape_of(kind: Any) -> Shape:
    """Return the shape of a type that is not an atom; `PayloadError` if it has none."""
    if kind in STANDARD:
        return STANDARD[kind]
    if issubclass(kind, enum.Flag):
        return Shape(lambda member: [member.value], kind)
    if issubclass(kind, enum.Enum):
        return Shape(_member, lambda name, *value: kind(*value) if value else kind[name])
    has_dict = bool(kind.__dictoffset__)
    if issubclass(kind, tuple) and hasattr(kind, "_fields"):
        return Shape(tuple, lambda *parts: tuple.__new__(kind, parts), has_dict=has_dict)
    slots = slots_of(kind)
    if not issubclass(kind, msgspec.Struct) and not _is_plain(kind, len(slots)):
        raise PayloadError(f"a value of type `{kind.__qualname__}` cannot be a payload or state")
    config = getattr(kind, "__dataclass_params__", None) or getattr(kind, "__struct_config__", None)
    frozen = kind.__hash__ not in (None, object.__hash__) if config is None else config.frozen
    return Shape(_nothing, lambda: payloads.blank(kind), _nothing, has_dict, slots, frozen)


def slots_of(kind: type) -> tuple[str, ...]:
    """Return the attributes that an instance has outside its `__dict__`."""
    return tuple(
        name
        for name, member in bytecode.members(kind).items()
        if isinstance(member, MemberDescriptorType) and name not in ("__dict__", "__weakref__")
    )


def is_mutable(value: object) -> bool:
    """Whether a value is data that a method could change."""
    kind: Any = type(value)
    try:
        shape = shape_of(kind)
    except PayloadError:
        return False
    return shape.fill is not None and not (shape.frozen or hasattr(kind, "__get__"))


def walk(values: Iterable[object], end: type) -> Iterator[object]:
    """Yield once each value but atoms that these lead to, without entering instances of `end`."""
    waiting, seen = list(values), dict[int, object]()
    while waiting:
        value = waiting.pop()
        kind: Any = type(value)
        if kind in ATOMS or id(value) in seen:
            continue
        seen[id(value)] = value
        yield value
        if kind is not end:
            with suppress(PayloadError):
                shape = shape_of(kind)
                waiting += (*shape.parts(value), *shape.attributes(value).values())


def _is_plain(kind: Any, slots: int) -> bool:
    """Whether an instance is no more than its attributes, as far as its class shows."""
    package = kind.__module__.partition(".")[0]
    if hasattr(kind, "__del__") or package in ("accordant_runtime", "accordant_common"):
        return False
    pickles = (kind.__reduce__, kind.__reduce_ex__) != (object.__reduce__, object.__reduce_ex__)
    if (pickles or package in sys.stdlib_module_names) and not dataclasses.is_dataclass(kind):
        return False
    try:
        object.__new__(kind)  # refuses a class with a base that is written in C
    except TypeError:
        return False
    pointers = slots + (kind.__dictoffset__ > 0) + (kind.__weakrefoffset__ > 0)
    return bool(kind.__basicsize__ <= object.__basicsize__ + pointers * calcsize("P"))


@cache
def declared(kind: Any) -> dict[str, Any]:
    """Return the attributes that a class declares, each with its constant default or `REQUIRED`.

    Those of a class without fields are what its methods assign.
    """
    if issubclass(kind, tuple):
        return payloads.fields_of(kind) or {}
    constants = {
        name: member
        for name, member in bytecode.members(kind).items()
        if not (name.startswith("__") or callable(member) or hasattr(member, "__get__"))
    }
    fields = payloads.fields_of(kind)
    if fields is None:
        created = bytecode.assigned(kind, only="__init__") - constants.keys()
        fields = dict.fromkeys([*created, *_model_fields(kind)], REQUIRED)
        constants |= dict.fromkeys(_annotated(kind))
    # The default of a pydantic dataclass's field may be only a description of the field.
    fields |= {name: REQUIRED for name, one in fields.items() if type(one).__name__ == "FieldInfo"}
    found = dict.fromkeys([*constants, *bytecode.assigned(kind)], OPTIONAL) | fields
    hidden = bytecode.hidden(kind)
    return {name: default for name, default in found.items() if name not in hidden}


def _annotated(kind: type) -> list[str]:
    return [*get_annotations(base, format=Format.FORWARDREF) for base in kind.__mro__]


def _model_fields(kind: type) -> list[str]:
    """Return the fields of a class of attrs or pydantic, whose constructors do not show them."""
    members = bytecode.members(kind)
    tables = "__pydantic_fields__", "model_fields", "__fields__"
    found = [name for table in map(members.get, tables) if type(table) is dict for name in table]
    annotated = _annotated(kind)
    found += (name for name in members.get("__private_attributes__", ()) if name in annotated)
    return found + [field.name for field in members.get("__attrs_attrs__", ())]


OPTIONAL: Final = object()
"""In place of the default of an attribute that an instance may lack."""


@cache
def caches(kind: type) -> frozenset[str]:
    """Return the attributes that a class fills in when they are read."""
    members = bytecode.members(kind).items()
    return frozenset(name for name, member in members if isinstance(member, cached_property))


def sentinels(instance: object) -> dict[int, object]:
    """Return, by id, the constants that an instance's class names and that compare by identity.

    A restored copy of one would not be equal to it.
    """
    kind: Any = type(instance)
    return _sentinels(kind)


@cache
def _sentinels(kind: type) -> dict[int, object]:
    named = [value for value, _ in bytecode.reachable(list(bytecode.methods(kind)))]
    return {
        id(value): value
        for value in (*named, *bytecode.members(kind).values())
        if type(value).__eq__ is object.__eq__ and not isinstance(value, _BY_NAME)
    }


@cache
def constants_of(kind: type) -> dict[int, object]:
    """Return, by id, the mutable values that a class names, and their parts."""
    named = [value for value, _ in bytecode.reachable(list(bytecode.methods(kind)))]
    for used in bytecode.used_classes(kind):
        named += (one for name, one in bytecode.members(used).items() if not name.startswith("__"))
    found: dict[int, object] = {}
    for root in {id(value): value for value in named}.values():
        values = list(islice(walk([root], kind), _LARGEST_CONSTANT))
        if len(values) < _LARGEST_CONSTANT:
            found |= {id(one): one for one in values if type(one) is not kind and is_mutable(one)}
    return found


_LARGEST_CONSTANT: Final = 1000
_BY_NAME: Final = (type, enum.Enum, type(None), ZoneInfo)

_known: Final[dict[tuple[str, str], type]] = {}


def describe(kind: type) -> tuple[str, str]:
    """Return where a class is defined and its name, and make it known under them."""
    function = kind.__qualname__.rpartition(".<locals>.")[0]
    place = f"{kind.__module__}:{function}".removesuffix(":"), payloads.name_of(kind)
    _known[place] = kind
    return place


def find(module: str, name: str) -> type | None:
    """Return the class that `describe` gave this for, in any process. Nothing is imported.

    It may have moved to another module, as the classes of a script do when it is imported.
    """
    for found in _candidates(module, name):
        if len(found) > 1:  # a script that is also imported
            found = [kind for kind in found if kind.__module__ not in ("__main__", "__mp_main__")]
        if len(found) == 1:
            _known[module, name] = found[0]
            return found[0]
    return None


def _candidates(module: str, name: str) -> Iterator[list[type]]:
    scope, known = getattr(sys.modules.get(module), "__dict__", {}), _known.get((module, name))
    if known is None or scope.get(name, known) is not known:
        classes = {one for one in tuple(scope.values()) if issubclass(type(one), type)}
        yield [c for c in classes if (c.__module__, payloads.name_of(c)) == (module, name)]
    yield [] if known is None else [known]
    yield from payloads.named(name)
