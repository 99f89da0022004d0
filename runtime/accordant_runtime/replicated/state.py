"""An object's attributes as payloads, for snapshots and for comparing replicas.

A restored replica must behave like one that executed the log. So dicts keep their order, a mutable
value that is referenced twice stays one value, and the containers of `collections` keep their type.
Payloads express neither of the last two, so `_Shared` and `_Container` stand in for them.
"""

from __future__ import annotations

import builtins
import copy
import dataclasses
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Iterable, Mapping
from functools import cache
from itertools import filterfalse
from typing import Any, Final

import msgspec

from accordant_runtime.payloads import PayloadError, Record, decode, encode, register

_ATOMS: Final = frozenset({str, bytes, int, float, bool, type(None)})
_SPECIAL: Final = (deque, defaultdict, Counter, OrderedDict)
_MUTABLE: Final = frozenset({list, dict, set, bytearray, *_SPECIAL})
_NAMED: Final[Mapping[str, Any]] = {
    **{kind.__name__: kind for kind in _SPECIAL},
    **{
        n: vars(builtins)[n]
        for n in ("int", "float", "bool", "str", "bytes", "list", "set", "dict")
    },
}


@dataclasses.dataclass
class _Shared:
    """A value with several references. Only the first has `value`."""

    key: tuple[str, int]
    value: Any


@dataclasses.dataclass
class _Container:
    """One of `_SPECIAL`. `setting` is its maximal length, or the name of its default factory."""

    kind: str
    setting: Any
    content: Any


register(_Shared, "accordant.Shared")
register(_Container, "accordant.Container")


@cache
def _fields(kind: Any) -> tuple[str, ...]:
    if issubclass(kind, msgspec.Struct):
        return tuple(kind.__struct_fields__)
    return tuple(f.name for f in dataclasses.fields(kind)) if dataclasses.is_dataclass(kind) else ()


@cache
def _defaults(kind: Any) -> dict[str, object]:
    """Return the defaults of an instance's fields, as payloads fill them in."""
    found: list[tuple[str, Any, Any]]
    if issubclass(kind, msgspec.Struct):
        given = zip(kind.__struct_fields__[::-1], kind.__struct_defaults__[::-1], strict=False)
        found = [(name, one, getattr(one, "factory", None)) for name, one in given]
    else:
        found = [(f.name, f.default, f.default_factory) for f in dataclasses.fields(kind)]
    defaults: dict[str, object] = dict.fromkeys(_fields(kind), dataclasses.MISSING)
    empty: Any = (list, dict, set, tuple, frozenset)
    return defaults | {name: make() if make in empty else one for name, one, make in found}


@cache
def _is_mutable(kind: Any) -> bool:
    """Whether the identity of such a value matters. Sharing of the others is an accident."""
    config = getattr(kind, "__dataclass_params__", None) or getattr(kind, "__struct_config__", None)
    return kind in _MUTABLE or (config is not None and not config.frozen)


def _set(value: Any, name: str, part: object) -> None:
    if isinstance(value, msgspec.Struct):
        msgspec.structs.force_setattr(value, name, part)
    else:
        object.__setattr__(value, name, part)


def _tuple(like: Any, parts: Iterable[object]) -> Any:
    return getattr(like, "_make", tuple)(parts)


def _survey(values: Iterable[object]) -> tuple[set[int], set[Any]]:
    """Return the ids of shared mutable values, and the types of all values but atoms."""
    seen, shared, kinds = set[int](), set[int](), set[Any]()
    stack: list[Any] = list(values)
    while stack:
        value = stack.pop()
        kind: Any = type(value)
        kinds.add(kind)
        if _is_mutable(kind):
            if id(value) in seen:
                shared.add(id(value))
                continue
            seen.add(id(value))
        if isinstance(value, dict):
            parts: Any = value.values()
        elif isinstance(value, list | tuple | deque):
            parts = value
        else:
            parts = [getattr(value, name, None) for name in _fields(kind)]
        if not _ATOMS.issuperset(map(type, parts)):
            stack += filterfalse(lambda part: type(part) in _ATOMS, parts)
    return shared, kinds


class _Flattener:
    def __init__(self, shared: set[int], comparing: bool) -> None:
        self._comparing = comparing
        self._shared = shared
        self._keys: dict[int, tuple[str, int]] = {}
        self._name, self._first = "", 0

    def attribute(self, name: str, value: object) -> object:
        # Keys count from each attribute's start, so that a new attribute changes no other.
        self._name, self._first = name, len(self._keys)
        return self._flat(value)

    def _flat(self, value: Any) -> object:
        if type(value) in _ATOMS:
            return value
        if id(value) not in self._shared:
            return self._content(value)
        if id(value) in self._keys:
            return _Shared(self._keys[id(value)], None)
        key = self._keys[id(value)] = self._name, len(self._keys) - self._first
        return _Shared(key, self._content(value))

    def _content(self, value: Any) -> object:
        kind: Any = type(value)
        flat = self._flat
        if kind is list or kind is deque:
            parts = [flat(part) for part in value]
            return parts if kind is list else _Container("deque", value.maxlen, parts)
        if kind is dict or kind in _SPECIAL:
            entries = {key: flat(part) for key, part in value.items()}
            factory = getattr(value, "default_factory", None)
            name = getattr(factory, "__name__", "")
            if factory is not None and _NAMED.get(name) is not factory:
                raise PayloadError(f"the factory of a defaultdict is none of {', '.join(_NAMED)}")
            return entries if kind is dict else _Container(kind.__name__, name, entries)
        if isinstance(value, tuple):
            return _tuple(value, map(flat, value))
        fields = _fields(kind)
        if fields and self._comparing:
            defaults = _defaults(kind)
            return {
                name: flat(part)
                for name in sorted(fields)
                if type(part := getattr(value, name)) is not type(defaults[name])
                or part != defaults[name]
            }
        if fields:
            value = copy.copy(value)
            for field in fields:
                _set(value, field, flat(getattr(value, field)))
        return value


def save(attributes: Mapping[str, object], *, comparing: bool = False) -> dict[str, bytes]:
    """Encode each attribute; `PayloadError` names one that cannot be encoded.

    With `comparing`, the bytes are only for a digest. They lack the fields that have their default
    value, so that adding such a field to a dataclass does not look like a divergence.
    """
    shared, kinds = _survey(attributes.values())
    plain = not shared and not any(k in _SPECIAL or (comparing and _fields(k)) for k in kinds)
    flattener, saved = _Flattener(shared, comparing), {}
    for name, value in sorted(attributes.items()):
        try:
            flat = value if plain else flattener.attribute(name, value)
            saved[name] = encode(flat, keep_order=True)
        except (PayloadError, RecursionError, AttributeError) as error:
            raise PayloadError(f"the attribute `{name}` cannot be saved: {error}") from None
    return saved


def restore(saved: Mapping[str, bytes]) -> dict[str, Any]:
    """Return the attributes that `save` encoded; raises `PayloadError`."""
    shared: dict[tuple[str, int], object] = {}

    def built(value: Any, key: tuple[str, int] | None = None) -> Any:
        kind: Any = type(value)
        if kind in _ATOMS:
            return value
        if kind is _Shared:
            return shared[value.key] if value.value is None else built(value.value, value.key)
        if kind is Record:
            raise PayloadError(
                f"no imported class `{value.__class_name__}` fits the stored fields "
                f"{', '.join(vars(value))}; keep old classes, and give added fields a default"
            )
        if isinstance(value, tuple):
            return _tuple(value, map(built, value))
        content = value
        if kind is _Container:
            content, setting, make = value.content, value.setting, _NAMED[value.kind]
            value = deque(content, setting) if make is deque else make()
            if make is defaultdict:
                value.default_factory = _NAMED.get(setting)
        if key is not None:
            shared[key] = value  # before its parts, which may refer to it
        if isinstance(content, list):
            parts = [built(part) for part in content]
            value.clear()
            value.extend(parts)
        elif isinstance(content, dict):
            for name, part in content.items():
                value[name] = built(part)
        else:
            for field in _fields(kind):
                _set(value, field, built(getattr(value, field)))
        return value

    return {name: built(decode(data)) for name, data in sorted(saved.items())}
