"""The state of a service as JSON lines, for people and their tools.

See docs/reference/tools/commands.md.
"""

import datetime
import enum
import json
import math
from collections.abc import Iterator
from decimal import Decimal
from typing import Any
from uuid import UUID

from accordant_runtime.codec import Json
from accordant_runtime.contract import Module, Role
from accordant_runtime.payloads import Record, fields_of, unpack
from accordant_runtime.plain_json import PlainCodec
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import stored_variables
from accordant_runtime.services.stored_values import field_names
from accordant_runtime.types import ClassShape, ListShape, MapShape, OpaqueShape, SetShape, Shape


def state_lines(declaration: Declaration, code: Role) -> Iterator[str]:
    """Yield a line for each entry of a map, element of a set or list, and other variable."""
    codec = _Readable(declaration.module)
    for name in stored_variables(declaration):
        whole = getattr(code, code.VARIABLES[name])
        for keys, value in _entries(codec, declaration.variables[name], whole, []):
            yield json.dumps({"variable": name, "keys": keys, "value": value})


def readable_codec(module: Module) -> PlainCodec:
    """Return what encodes single values as the lines have them."""
    return _Readable(module)


def _entries(
    codec: PlainCodec, shape: Shape, value: Any, keys: list[Json]
) -> Iterator[tuple[list[Json], Json]]:
    match shape:
        case MapShape():
            entries = [(codec.encode(shape.key, key), entry) for key, entry in value.items()]
            for key, entry in sorted(entries, key=lambda pair: _order(pair[0])):
                yield from _entries(codec, shape.value, entry, [*keys, key])
        case SetShape() | ListShape() if keys and not value:  # its initial value may have elements
            yield keys, []
        case SetShape():
            for element in sorted((codec.encode(shape.element, one) for one in value), key=_order):
                yield [*keys, element], True
        case ListShape():
            for position, element in enumerate(value):
                yield [*keys, position], codec.encode(shape.element, element)
        case _:
            yield keys, codec.encode(shape, value)


def _order(key: Json) -> tuple[int, str]:
    """Return what sorts integers by their values, and other keys by their JSON."""
    return (key, "") if type(key) is int else (0, json.dumps(key))


class _Readable(PlainCodec):
    """Plain JSON in which payloads are decoded."""

    def encode(self, shape: Shape, value: Any) -> Json:
        """Return a value of `shape` as JSON."""
        if isinstance(shape, OpaqueShape):
            return self._payload(unpack(value))
        return super().encode(shape, value)

    def _fields(self, shape: ClassShape, value: Any) -> dict[str, Json]:
        if len(set(field_names(shape))) == len(shape.names):
            return super()._fields(shape, value)
        parts = zip(shape.names, shape.parts, strict=True)
        return {name: self.encode(part, getattr(value, name)) for name, part in parts}

    def _payload(self, value: Any) -> Json:
        match value:
            case enum.Enum():
                return self._payload(value.value)
            case UUID() | Decimal() | datetime.timedelta():
                return str(value)
            case datetime.date() | datetime.time():
                return value.isoformat()
            case float() if not math.isfinite(value):
                return str(value)
            case bytearray():
                return self._payload(bytes(value))
            case list() | tuple() if fields_of(type(value)) is None:
                return [*map(self._payload, value)]
            case set() | frozenset():
                return sorted(map(self._payload, value), key=_order)
            case dict() | frozendict() if all(isinstance(key, str) for key in value):
                return {key: self._payload(part) for key, part in value.items()}
            case dict() | frozendict():
                return self._payload(list(value.items()))
            case Record():
                return self._payload(vars(value))
        if (fields := fields_of(type(value))) is not None:
            return {name: self._payload(getattr(value, name)) for name in fields}
        return self._codec.encode(value)
