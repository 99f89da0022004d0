"""Payloads: application values in opaque fields, with one canonical encoding.

`encode` and `decode` convert between a value and bytes. The bytes are MessagePack: lists are
arrays, dicts with string keys are maps in key order, and other types are extensions. Equal values
of the same types have equal bytes, except for decimals and aware times (services/spellings/).

`pack` and `unpack` convert between a value and what a protocol holds for it. Strings, 64-bit
integers, bytes, booleans, finite floats and tuples of these are held as they are. Any other value
is held as `PREFIX` and its encoding, so the wire, the store and traces see only bytes.

An instance is encoded with the name of its class, without the module. Decoding imports nothing: it
uses a class that was registered or encoded in this process, or that an imported module defines. If
there is none, the result is a `Record`.
"""

import dataclasses
import datetime
import enum
import math
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from decimal import Decimal
from functools import cache
from itertools import repeat
from types import ModuleType
from typing import Any, Final
from uuid import UUID

import msgspec
from accordant_common.errors import AccordantError
from accordant_common.introspection import resolved
from msgspec.msgpack import Ext

from accordant_runtime.integers import PACKED, from_bytes, to_bytes

PREFIX: Final = b"\xc1\xffpayld\x01"
"""Marks packed values. It is neither UTF-8 nor MessagePack; bytes that begin so are packed too."""

DEEPEST: Final = 64
"""How deeply a payload may be nested."""

_NOT_THE_USERS: Final = {
    "accordant",
    "accordant_runtime",
    "accordant_common",
    *sys.stdlib_module_names,
}
_PLAIN_DEPTH: Final = 32  # as in wire/values.py
_TUPLE, _SET, _FROZENSET, _DICT, _INTEGER, _INSTANCE, _MEMBER = range(1, 8)
_FROZENDICT: Final = 15  # which wraps a dict
_SCALARS: Final[Mapping[type, tuple[int, Callable[[Any], Any], Callable[[Any], Any]]]] = {
    UUID: (8, lambda value: value.bytes, lambda data: UUID(bytes=data)),
    Decimal: (9, str, Decimal),
    datetime.datetime: (10, datetime.datetime.isoformat, datetime.datetime.fromisoformat),
    datetime.date: (11, datetime.date.isoformat, datetime.date.fromisoformat),
    datetime.time: (12, datetime.time.isoformat, datetime.time.fromisoformat),
    datetime.timedelta: (
        13,
        lambda value: (value.days, value.seconds, value.microseconds),
        lambda parts: datetime.timedelta(*parts),
    ),
    bytearray: (14, bytes, bytearray),
}
_MAKERS: Final[Mapping[int, Callable[[Any], Any]]] = {
    _TUPLE: tuple,
    _SET: set,
    _FROZENSET: frozenset,
    _DICT: dict,
    _FROZENDICT: frozendict,
    _INTEGER: from_bytes,
    _INSTANCE: lambda parts: _instance(*parts),
    _MEMBER: lambda parts: _member(*parts),
    **{code: make for code, _, make in _SCALARS.values()},
}
UNORDERED: Final = frozenset({_SET, _FROZENSET, _DICT})
"""The extensions whose parts are sorted by their bytes."""
_ATOMS: Final = frozenset({str, bytes, bool, type(None)})
_BINARY: Final = (bytes, bytearray, memoryview)
_ALWAYS_PLAIN: Final = (str, *_BINARY)
REQUIRED: Final = object()
"""In place of the default of a field that has no constant one."""


class PayloadError(AccordantError, ValueError):
    """A Python object cannot be encoded as an opaque value, or bytes cannot be decoded as one."""


class _ByEncoding:
    """Compares and hashes by the encoding."""

    def __eq__(self, other: object) -> bool:
        try:
            return encode(self) == encode(other)
        except PayloadError:
            return False

    def __hash__(self) -> int:
        return hash(encode(self))


class Record(_ByEncoding):
    """An instance whose class this process lacks. Its fields are attributes.

    It encodes as the original did, so it can be passed on. An enum member has the field `value`.
    """

    __slots__ = ("__class_name__", "__code__")

    def __init__(self, name: str, fields: Mapping[str, object], code: int = _INSTANCE) -> None:
        self.__class_name__, self.__code__ = name, code
        vars(self).update(fields)

    def __getattr__(self, name: str) -> Any:
        raise AttributeError(f"the payload has no field `{name}`")

    def __repr__(self) -> str:
        fields = ", ".join(f"{name}={value!r}" for name, value in vars(self).items())
        return f"Record:{self.__class_name__}({fields})"


class Hashable(_ByEncoding):
    """Wraps an unhashable payload, as `value`, where a spec has a set of them or uses it as key."""

    def __init__(self, value: Any) -> None:
        self.value = value

    def __repr__(self) -> str:
        return f"Hashable({self.value!r})"


# --- classes -------------------------------------------------------------------------------------

_described: Final[dict[type, tuple[str, dict[str, Any]]]] = {}
"""The encoded name of each known class, and the defaults of its fields, in the order of names."""

_classes: Final[dict[str, list[type]]] = {}
"""The known classes by encoded name, the latest first."""

_searched: Final[dict[str, list[type]]] = {}
"""What `_imported` gave during the current `decode`: a search takes long, and names repeat."""


def register[C: type](class_: C, name: str | None = None) -> C:
    """Make a class known for decoding, and return it; usable as a decorator.

    Needed only for a class that is defined in a function, shares its name and fields with another,
    or is to be encoded under `name`, for example its former one.
    """
    fields = fields_of(class_)
    if fields is None:
        raise PayloadError(
            f"a value of type `{class_.__qualname__}` cannot be a payload; use a dataclass, a "
            "msgspec struct, a dict or a list"
        )
    name = name or _own_name(class_)
    _described[class_] = name, dict(sorted(fields.items()))
    _classes[name] = [class_, *(other for other in _classes.get(name, ()) if other is not class_)]
    return class_


def _own_name(class_: type) -> str:
    return class_.__qualname__.rpartition("<locals>.")[2]


def name_of(class_: type) -> str:
    """Return the name under which a class is encoded."""
    return _described[class_][0] if class_ in _described else _own_name(class_)


def named(name: str) -> Iterator[list[type]]:
    """Yield the latest registered class of an encoded name, then the imported ones."""
    yield _classes.get(name, [])[:1]
    yield list(_imported(name))


def fields_of(class_: Any) -> dict[str, Any] | None:
    """Return the fields of a class with their defaults; None if it cannot be a payload."""
    if issubclass(class_, enum.Enum):
        return {}
    if issubclass(class_, tuple) and hasattr(class_, "_fields"):
        defaults = getattr(class_, "_field_defaults", {})
        return {name: defaults.get(name, REQUIRED) for name in class_._fields}
    if issubclass(class_, msgspec.Struct):
        names, given = class_.__struct_fields__, class_.__struct_defaults__
        padded = (msgspec.NODEFAULT,) * (len(names) - len(given)) + given
        pairs = zip(names, padded, strict=True)
        return {n: _default(d, getattr(d, "factory", None)) for n, d in pairs}
    if dataclasses.is_dataclass(class_):
        return {f.name: _default(f.default, f.default_factory) for f in dataclasses.fields(class_)}
    return None


def _default(value: object, factory: Any) -> object:
    """Return a field's default. Factories such as `uuid4` would differ between nodes: not those."""
    if factory in (list, dict, set, tuple, frozenset, frozendict):
        return factory()
    missing = value is dataclasses.MISSING or value is msgspec.NODEFAULT
    return REQUIRED if missing or factory not in (None, dataclasses.MISSING) else value


def _imported(name: str) -> Iterator[type]:
    """Yield the classes of that name in imported modules, except Python's and Accordant's."""
    first, *inner = name.split(".")
    for entry in list(_entries(first).values()):
        resolved(entry)  # a lazy import of that name counts
    for place, found in _entries(first).items():
        for part in inner:
            found = vars(found).get(part) if issubclass(type(found), type) else None
        if issubclass(type(found), type) and (found.__module__, found.__qualname__) == (
            place,
            name,
        ):
            yield found


def _entries(name: str) -> dict[str, Any]:
    """Return what each of the user's modules has under a name, without waking a lazy module."""
    return {
        place: object.__getattribute__(module, "__dict__").get(name)
        for place, module in list(sys.modules.items())
        if issubclass(type(module), ModuleType) and place.partition(".")[0] not in _NOT_THE_USERS
    }


def _find(name: str, fits: Callable[[Any, Mapping[str, Any]], bool]) -> Any:
    """Return the class of that name that fits; None if there is none, or several are imported."""
    for class_ in _classes.get(name, ()):
        if fits(class_, _described[class_][1]):
            return class_
    if (imported := _searched.get(name)) is None:
        imported = _searched[name] = list(_imported(name))
    found = [c for c in imported if (fields := fields_of(c)) is not None and fits(c, fields)]
    if len(found) > 1:  # a script that is also imported, as by `uvicorn.run("web:app")`
        found = [c for c in found if c.__module__ not in ("__main__", "__mp_main__")]
    if len(found) != 1:
        return None
    return found[0] if found[0] in _described else register(found[0])


def _instance(name: str, values: dict[str, Any], construct: bool = False) -> object:
    def fits(class_: type, fields: Mapping[str, Any]) -> bool:
        return (
            not issubclass(class_, enum.Enum)
            and values.keys() <= fields.keys()
            and all(field in values or given is not REQUIRED for field, given in fields.items())
        )

    class_ = _find(name, fits)
    if class_ is None:
        return Record(name, values)
    for field, given in _described[class_][1].items():
        if field not in values:
            values[field] = given.copy() if type(given) in (list, dict, set) else given
    if construct and issubclass(class_, tuple | msgspec.Struct):
        return class_(**values)
    # The class's own constructor has run where the value was made.
    if issubclass(class_, tuple):
        return tuple.__new__(class_, [values[field] for field in class_._fields])
    instance = blank(class_)
    if issubclass(class_, msgspec.Struct) and class_.__dictoffset__:
        with suppress(Exception):  # `__post_init__` need not accept the fields that it has changed
            instance = class_(**values)  # for the attributes that it derives, which are not encoded
    assign = _set_field if issubclass(class_, msgspec.Struct) else object.__setattr__
    for field, value in values.items():
        assign(instance, field, value)
    return instance


def _set_field(struct: object, field: str, value: object) -> None:
    getattr(type(struct), field).__set__(struct, value)


def blank(class_: Any) -> Any:
    """Return an instance whose fields are yet to be set, without running the class's code."""
    if issubclass(class_, msgspec.Struct):
        return msgspec.Struct.__copy__(_blank_struct(class_))  # type: ignore[attr-defined]
    return object.__new__(class_)


@cache
def _blank_struct(class_: Any) -> object:
    """Every constructor of msgspec calls `__post_init__`, so a subclass without it stands in."""
    fields: dict[str, Any] = {name: [] for name in class_.__struct_fields__}
    if not hasattr(class_, "__post_init__"):
        return class_(**fields)
    overrides = {"__post_init__": lambda _: None, "__module__": class_.__module__}
    instance = type(class_)("Blank", (class_,), overrides)(**fields)
    vars(object)["__class__"].__set__(instance, class_)
    return instance


def _member(name: str, value: object) -> object:
    class_ = _find(name, lambda class_, _: issubclass(class_, enum.Enum))
    try:
        return Record(name, {"value": value}, _MEMBER) if class_ is None else class_(value)
    except ValueError:  # a member that this version of the enum lacks
        return Record(name, {"value": value}, _MEMBER)


# --- bytes ---------------------------------------------------------------------------------------

_write: Final = msgspec.msgpack.Encoder().encode


def extension_of(kind: type) -> int:
    """Return the code of the extension for a type such as `Decimal`."""
    return _SCALARS[kind][0]


def encode(value: object, *, keep_order: bool = False) -> bytes:
    """Return the canonical bytes of a value; `PayloadError` if it cannot be a payload.

    With `keep_order`, dicts keep their order, so equal dicts may have different bytes.
    """
    try:
        return _write(_plain(value, DEEPEST, keep_order))
    except (UnicodeError, AttributeError) as error:  # a lone surrogate; a field that is not set
        raise PayloadError(f"the value cannot be a payload: {error}") from None


def _plain(value: Any, room: int, keep: bool) -> Any:
    """Return what MessagePack is to encode for a value, which may be nested `room` deep."""
    kind = type(value)
    if kind in _ATOMS:
        return value
    if kind is int:
        return value if value in PACKED else Ext(_INTEGER, _write(to_bytes(value)))
    if kind is float:
        return math.nan if math.isnan(value) else value + 0.0  # which turns -0.0 into 0.0
    if not room:
        raise PayloadError(f"a payload is nested deeper than {DEEPEST}, or contains itself")
    room -= 1
    if kind is list or kind is tuple:
        parts = [part if type(part) in _ATOMS else _plain(part, room, keep) for part in value]
        return parts if kind is list else Ext(_TUPLE, _write(parts))
    if kind is dict:
        if all(type(key) is str for key in value):
            return {
                key: _plain(value[key], room, keep) for key in (value if keep else sorted(value))
            }
        pairs = [(_plain(k, room, keep), _plain(v, room, keep)) for k, v in value.items()]
        return Ext(_DICT, _write(pairs if keep else sorted(pairs, key=lambda p: _write(p[0]))))
    if kind is frozendict:
        return Ext(_FROZENDICT, _write(_plain(dict(value), room + 1, keep)))
    if kind is set or kind is frozenset:
        elements = sorted((_plain(element, room, keep) for element in value), key=_write)
        return Ext(_SET if kind is set else _FROZENSET, _write(elements))
    if kind in _SCALARS:
        code, parts_of, _ = _SCALARS[kind]
        return Ext(code, _write(parts_of(value)))
    if kind is Hashable:
        return _plain(value.value, room + 1, keep)
    if kind is Record:
        name, code, fields = value.__class_name__, value.__code__, sorted(vars(value))
    else:
        name, fields = _described.get(kind) or _described[register(kind)]  # type: ignore[assignment]
        code = _MEMBER if isinstance(value, enum.Enum) else _INSTANCE
    if code == _MEMBER:
        return Ext(code, _write((name, _plain(value.value, room, keep))))
    return Ext(code, _write((name, {f: _plain(getattr(value, f), room, keep) for f in fields})))


def decode(data: bytes, *, construct: bool = False) -> Any:
    """Return the value that `encode` gave these bytes for; `PayloadError` if there is none.

    With `construct`, structs and named tuples are what their constructors make of the fields.
    """
    _searched.clear()
    try:
        return _construct(data) if construct else _read(data)
    except Exception as error:  # a class's own `__hash__` may raise anything
        raise PayloadError(f"not a payload: {type(error).__name__}: {error!s:.200}") from None


_read: Final[Callable[[Any], Any]] = msgspec.msgpack.Decoder(
    ext_hook=lambda code, data: _MAKERS[code](_read(data))
).decode
_CONSTRUCTORS: Final[Mapping[int, Callable[[Any], Any]]] = {
    **_MAKERS,
    _INSTANCE: lambda parts: _instance(parts[0], parts[1], construct=True),
}
_construct: Final[Callable[[Any], Any]] = msgspec.msgpack.Decoder(
    ext_hook=lambda code, data: _CONSTRUCTORS[code](_construct(data))
).decode


# --- opaque values -------------------------------------------------------------------------------


def pack(value: Any) -> Any:
    """Return what a protocol holds for a value; `PayloadError` if it cannot be a payload."""
    kind = type(value)
    if kind is str or (kind is bytes and not value.startswith(PREFIX)):
        return value
    if kind is Hashable:
        value = value.value
    if isinstance(value, _BINARY) and value[: len(PREFIX)] == PREFIX:
        return PREFIX + _write(bytes(value))
    # None and NaN are left for the caller's type check to refuse.
    if value is None or _is_plain(value, _PLAIN_DEPTH):
        return value
    return PREFIX + encode(value)


def _is_plain(value: object, room: int) -> bool:
    if isinstance(value, int):
        return int(value) in PACKED
    if isinstance(value, tuple):
        return room > 0 and all(map(_is_plain, value, repeat(room - 1)))
    if isinstance(value, float):
        return not math.isinf(value)
    return isinstance(value, _ALWAYS_PLAIN)


def unpack(value: Any) -> Any:
    """Return the value for which a protocol holds `value`: the inverse of `pack`.

    Bytes that cannot be decoded are returned as they are, so a bad value never stops a node.
    """
    if type(value) is bytes and value.startswith(PREFIX):
        try:
            return decode(value[len(PREFIX) :])
        except PayloadError:
            pass
    return value
