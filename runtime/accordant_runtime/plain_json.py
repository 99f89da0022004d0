"""Values as the plain JSON that other programs read and write: logs, and roles under test.

`codec.py` has the compact positional form of traces and schedules. Here fields have names, and an
ordered value is an integer. Decoding also accepts the positional form.

| type | JSON |
| --- | --- |
| `bool`, `int`, a counter, an ordered type | `true`, `-3`, `7`, `7` (`zero` is `0`) |
| an owned ordered type | `[7, "n1"]` (`zero` is `0`) |
| a node, an enum member | its name |
| an opaque type | any value but `null` |
| an option | `null` or the content |
| a tuple, list or set | an array |
| a record | an object with a key for each field |
| a union | `{"Put": {"key": 1}}`, or `"Noop"` for a case without fields |
| a map | an object if its keys are nodes, enum members or numbers; else an array of pairs |
"""

import json
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any, assert_never

from accordant_runtime.codec import Codec, CodecError, Json
from accordant_runtime.contract import Message, Module
from accordant_runtime.integers import show
from accordant_runtime.types import (
    BoolShape,
    ClassShape,
    EnumShape,
    IntegerShape,
    IntShape,
    ListShape,
    MapShape,
    NodeShape,
    OpaqueShape,
    OptionShape,
    SetShape,
    Shape,
    TupleShape,
    UnionShape,
    default,
    frozen_map,
)


def folded(name: str) -> str:
    """Return what is equal for `RequestVote`, `request_vote` and `request-vote`."""
    return name.replace("_", "").replace("-", "").lower()


def find_name(name: str, names: Iterable[str]) -> str | None:
    """Return the one of `names` that is `name`, or else the only one that is so when folded."""
    names = list(names)
    if name in names:
        return name
    alike = [other for other in names if folded(other) == folded(name)]
    return alike[0] if len(alike) == 1 else None


class PlainCodec:
    """The plain JSON of one module. Decoding raises `CodecError`.

    `owner(type name, number)` names the owner of an owned value that is given as a bare integer.
    """

    def __init__(self, module: Module, owner: Callable[[str, int], str] | None = None) -> None:
        self._codec = Codec(module)
        self._owner = owner
        self.types = self._codec.types

    def name(self, message: Message) -> str:
        """Return the name in the spec of a message, request, output, timer or question."""
        return self._codec.name(message)

    def encode_fields(self, message: Message) -> dict[str, Json]:
        """Return the fields of a message, request, output, timer or question, by name."""
        return self._fields(self.types.of_class(type(message)), message)

    def decode_fields(self, class_: Any, data: Mapping[str, Json]) -> Message:
        """Return the instance of a message class with these fields. Other keys are ignored."""
        message: Message = self._record(self.types.of_class(class_), dict(data))
        return message

    def encode(self, shape: Shape, value: Any) -> Json:
        """Return a value of `shape` as JSON."""
        match shape:
            case BoolShape() | IntShape() | IntegerShape() | NodeShape():
                return self._codec.encode(value)
            case OpaqueShape() | EnumShape():
                return self._codec.encode(value)
            case OptionShape(content=content):
                return None if value is None else self.encode(content, value)
            case TupleShape(parts=parts):
                return [self.encode(p, v) for p, v in zip(parts, value, strict=True)]
            case ListShape(element=element):
                return [self.encode(element, v) for v in value]
            case SetShape(element=element):
                return sorted((self.encode(element, v) for v in value), key=json.dumps)
            case ClassShape(ordered=True, parts=parts):
                bare = len(parts) == 1 or value == default(shape)
                return value.number if bare else [value.number, value.owner]
            case ClassShape():
                return self._fields(shape, value)
            case UnionShape(names=names, cases=cases):
                index = shape.index(value)
                fields = self._fields(cases[index], value)
                return {names[index]: fields} if fields else names[index]
            case MapShape(key=key, value=inner):
                pairs = [[self.encode(key, k), self.encode(inner, v)] for k, v in value.items()]
                pairs.sort(key=json.dumps)
                named = isinstance(key, NodeShape | EnumShape) or _is_number(key)
                return {str(k): v for k, v in pairs} if named else pairs
            case _:
                assert_never(shape)

    def _fields(self, shape: ClassShape, value: Any) -> dict[str, Json]:
        return {
            name.rstrip("_") or name: self.encode(part, getattr(value, name))
            for name, part in zip(shape.names, shape.parts, strict=True)
        }

    def decode(self, shape: Shape, data: Json) -> Any:
        """Return the value of `shape` that `data` stands for."""
        match shape:
            case BoolShape():
                words = {"true": True, "false": False}
                given = words.get(data.lower(), data) if type(data) is str else data
                return self._codec.decode(shape, given)
            case IntShape() | IntegerShape():
                return self._codec.decode(shape, _number(data))
            case NodeShape():
                return self._codec.decode(shape, str(data) if type(data) is int else data)
            case OpaqueShape():
                return self._codec.decode(shape, data)
            case EnumShape(enum=members):
                name = isinstance(data, str) and find_name(data, (m.value for m in members))
                return self._codec.decode(shape, name or data)
            case OptionShape(content=content):
                return None if data is None else self.decode(content, data)
            case TupleShape(parts=parts):
                return tuple(self._parts(parts, data))
            case ListShape(element=element):
                return tuple([self.decode(element, v) for v in _array(data)])
            case SetShape(element=element):
                return frozenset([self.decode(element, v) for v in _array(data)])
            case ClassShape(ordered=True) if not isinstance(data, list | dict | frozendict):
                return self._ordered(shape, self.decode(IntShape(), data))
            case ClassShape():
                return self._record(shape, data)
            case UnionShape():
                return self._case(shape, data)
            case MapShape():
                return self._map(shape, data)
            case _:
                assert_never(shape)

    def _parts(self, parts: tuple[Shape, ...], data: Json) -> list[Any]:
        if len(_array(data)) != len(parts):
            raise CodecError(f"{show(data):.200} should have {len(parts)} elements")
        return [self.decode(part, value) for part, value in zip(parts, data, strict=True)]

    def _ordered(self, shape: ClassShape, number: int) -> Any:
        if len(shape.parts) == 1:
            return shape.make(number)
        if number == 0:
            return default(shape)
        name = shape.make.__name__
        if self._owner is None:
            raise CodecError(f'a {name} has an owner: write [{number}, "NODE"]')
        return shape.make(number, self._owner(name, number))

    def _record(self, shape: ClassShape, data: Json) -> Any:
        whole = shape.make.__name__
        if isinstance(data, list):
            return shape.make(*self._parts(shape.parts, data))
        if not isinstance(data, dict | frozendict):
            fields = ", ".join(shape.names)
            raise CodecError(f"{show(data):.200} should be a {whole}: an object with {fields}")
        values = []
        for name, part in zip(shape.names, shape.parts, strict=True):
            key = name if name in data else find_name(name, map(str, data))
            if key is None:
                raise CodecError(f"`{whole}` needs the field `{name.rstrip('_')}`")
            try:
                values.append(self.decode(part, data[key]))
            except CodecError as error:
                raise CodecError(f"`{key}` of `{whole}`: {error}") from None
        return shape.make(*values)

    def _case(self, shape: UnionShape, data: Json) -> Any:
        """Besides its own form, this reads `{"type": "Put", "key": 1}`."""
        forms: list[tuple[Json, Json]] = [(data, {})]
        if isinstance(data, dict | frozendict):
            forms = [*(data.items() if len(data) == 1 else ()), (data.get("type"), data)]
        for label, fields in forms:
            if isinstance(label, str) and (name := find_name(label, shape.names)):
                return self._record(shape.cases[shape.names.index(name)], fields)
        raise CodecError(
            f"{show(data):.200} should be a case of {shape.name}, in the form "
            f'{{"{shape.names[0]}": {{fields}}}}; its cases are: {", ".join(shape.names)}'
        )

    def _map(self, shape: MapShape, data: Json) -> Any:
        pairs = (
            [list(pair) for pair in data.items()]
            if isinstance(data, dict | frozendict)
            else _array(data)
        )
        entries = dict(self._parts((shape.key, shape.value), pair) for pair in pairs)
        if len(entries) != len(pairs):
            raise CodecError(f"{show(data):.200} has a key twice")
        return frozen_map(shape, entries.items()) if shape.frozen else entries


def _is_number(shape: Shape) -> bool:
    if isinstance(shape, ClassShape):
        return shape.ordered and len(shape.parts) == 1
    return isinstance(shape, IntShape | IntegerShape)


def _number(data: Json) -> Json:
    """Return `"7"` and `7.0` as 7: text logs and some languages have no other integers."""
    if isinstance(data, str) and re.fullmatch("-?[0-9]+", data):
        with suppress(ValueError):
            return int(data)
    return int(data) if isinstance(data, float) and data.is_integer() else data


def _array(data: Json) -> list[Json]:
    if not isinstance(data, list):
        raise CodecError(f"{show(data):.200} should be an array")
    return data
