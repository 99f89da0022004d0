"""Values of a module as JSON and back, by the module's own tables and types.

A message is `{"Promise": [[1, "p1"], null]}`: its name in the spec and its fields in order.
The case of a union is written in the same way. Lists, ordered values, records and tuples are lists,
a set is a list in a fixed order, a map one of pairs, a member of an enum is its name, `none` is
null. On input a map in a field may also be an object, a list of fields an object with their names,
and a case without fields its bare name.

Decoding goes by the declared types, so nothing needs to be marked but the bytes among opaque
values, `{"bytes": …}` in base 64, and the fingerprints that stand for large ones, `{"sha256": …,
"size": …}`; an encoding depends on the value alone, never on the order in which a set iterates. An
integer is a JSON number, or `{"hex": "-1f…"}` if it has more than `DECIMAL_BITS`. Any other
object in an opaque value makes that value a payload of dicts and lists (payloads.py).
"""

import dataclasses
import enum
import json
import math
import re
from base64 import b64decode, b64encode
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, assert_never

from accordant_common.errors import AccordantError

from accordant_runtime.contract import Message, Module, question_of
from accordant_runtime.integers import DECIMAL_BITS, show
from accordant_runtime.large_values import LARGE, Fingerprint
from accordant_runtime.payloads import PayloadError, pack
from accordant_runtime.types import (
    BoolShape,
    ClassShape,
    ConstantShape,
    EnumShape,
    IntegerShape,
    IntShape,
    ListShape,
    MapShape,
    NodeShape,
    OpaqueShape,
    OptionShape,
    SetShape,
    TupleShape,
    Types,
    UnionShape,
    by_argument,
    by_spec_name,
    frozen_map,
    spec_name,
)

type Json = Any

_DEEPEST = 100
"""How deep the lists of an opaque value may be nested; a node accepts less."""


class CodecError(AccordantError):
    """A value cannot be encoded, or JSON does not fit a type; the message says which."""


class Codec:
    """The codec of one module.

    With `fingerprint`, that is written in place of large bytes. Whoever reads it again gets the
    fingerprints, which are equal where the values were.
    """

    def __init__(
        self, module: Module, fingerprint: Callable[[bytes], Fingerprint] | None = None
    ) -> None:
        self._fingerprint = fingerprint
        self.types = Types(module)
        self._answers = self.types.answers()
        self._module = module
        self._names: dict[object, str] = {
            class_: name
            for table in (module.MESSAGES, module.REQUESTS, module.OUTPUTS, module.QUESTIONS)
            for name, class_ in table.items()
        }
        self._names |= {class_: timer for (_, timer), class_ in module.TIMERS.items()}
        self._cases: dict[object, str] = {
            case.make: name
            for union in self.types.unions()
            for name, case in zip(union.names, union.cases, strict=True)
        }

    def name(self, message: Message) -> str:
        """Return the name in the spec of a message, request, output, timer or question."""
        try:
            return self._names[type(message)]
        except KeyError:
            raise CodecError(f"{message!r} is of no declared kind") from None

    def name_of(self, class_: type) -> str:
        """Return the name in the spec of a class of messages, requests and so on."""
        return self._names[class_]

    # --- encoding ------------------------------------------------------------------------

    def encode(self, value: object) -> Json:
        """Return `value` as JSON."""
        match value:
            case None | bool() | str():
                return value
            case int():
                return value if value.bit_length() <= DECIMAL_BITS else {"hex": f"{value:x}"}
            case float() if math.isfinite(value):
                return value
            case bytes():
                if self._fingerprint is not None and len(value) >= LARGE:
                    return self.encode(self._fingerprint(value))
                return {"bytes": b64encode(value).decode("ascii")}
            case Fingerprint(sha256=checksum, size=size):
                return {"sha256": checksum, "size": size}
            case enum.Enum():
                return value.value
            case tuple() | list():
                return [self.encode(part) for part in value]
            case frozenset() | set():
                return sorted((self.encode(part) for part in value), key=json.dumps)
            case dict() | frozendict():
                return sorted((self.encode(pair) for pair in value.items()), key=json.dumps)
            case _ if dataclasses.is_dataclass(value):
                fields = [self.encode(getattr(value, f.name)) for f in dataclasses.fields(value)]
                return {self._cases[type(value)]: fields} if type(value) in self._cases else fields
            case _:
                with suppress(PayloadError):  # `simulate` holds hashable payloads as they are
                    if (packed := pack(value)) is not value:
                        return self.encode(packed)
                raise CodecError(f"{value!r} has no encoding")

    def encode_message(self, message: Message) -> Json:
        """Return a message, request, output, timer or question as `{name: fields}`."""
        return {self.name(message): self.encode(message)}

    def encode_effect(self, effect: Any) -> Json:
        """Return an effect as JSON: its kind and its parts."""
        module = self._module
        if isinstance(effect, module.Send):
            return {"send": self.encode_message(effect.message), "to": effect.receiver}
        if isinstance(effect, module.Persist):
            writes = [
                [write.variable, self.encode(write.keys), self.encode(write.value)]
                for write in effect.writes
            ]
            return {"persist": writes}
        if isinstance(effect, module.Tell):
            return {"tell": self.encode_message(effect.output)}
        if isinstance(effect, module.Arm):
            timer = self.encode_message(effect.timer)
            data = {"arm": timer, "low": effect.low, "high": effect.high}
            return {**data, "if_idle": True} if effect.if_idle else data
        if isinstance(effect, module.Disarm):
            return {"disarm": self.encode_message(effect.timer)}
        if isinstance(effect, module.Ask):
            return {"ask": self.encode_message(effect.question)}
        raise CodecError(f"{effect!r} is not an effect")

    # --- decoding ------------------------------------------------------------------------

    def decode_message(self, table: Mapping[str, Any], data: Json) -> Message:
        """Return the message, request, … of `table` that `data` encodes."""
        if not isinstance(data, dict) or len(data) != 1:
            raise CodecError(f"{data!r} is not of the form {{name: fields}}")
        ((name, fields),) = data.items()
        if name not in table:
            known = ", ".join(table)
            raise CodecError(f"nothing here is called `{name}`; there are: {known}")
        message: Message = self._class(self.types.of_class(table[name]), fields, name)
        return message

    def decode_answers(self, data: Mapping[str, Json]) -> tuple[tuple[str, object], ...]:
        """Return answers by their keys."""
        for name in map(question_of, data):
            if name not in self._answers:
                raise CodecError(f"no question is called `{name}`")
        return tuple((k, self.decode(self._answers[question_of(k)], v)) for k, v in data.items())

    def encode_constants(self, role: str, constants: Mapping[str, object]) -> dict[str, Json]:
        """Return the constants of a node of `role` by their names in the spec."""
        given = by_spec_name(self._module.ROLES[role], constants)
        return {name: self.encode(value) for name, value in given.items()}

    def decode_constants(self, role: str, data: Mapping[str, Json]) -> dict[str, object]:
        """Return constants of a node of `role` by the arguments of its class.

        `data` has them by their names in the spec. Those of the arguments are taken as well.
        """
        class_ = self._module.ROLES[role]
        shapes = self.types.constants(class_)
        constants: dict[str, object] = {}
        try:
            given = by_argument(class_, data)
        except ValueError as error:
            raise CodecError(f"the constant {error}") from None
        for name, value in given.items():
            if name not in shapes:
                names = ", ".join(spec_name(class_, known) for known in shapes)
                known = f"there are: {names}" if shapes else "it has none"
                raise CodecError(f"the role {role} has no constant `{name}`; {known}")
            try:
                constants[name] = self.decode(shapes[name], value)
            except CodecError as error:
                raise CodecError(f"the constant `{spec_name(class_, name)}`: {error}") from None
        return constants

    def decode(self, shape: ConstantShape, data: Json) -> Any:
        """Return the value of `shape` that `data` encodes."""
        match shape:
            case BoolShape():
                return _expect(data, bool, "true or false")
            case IntShape():
                number = _expect(data, int, "a whole number")
                if number < 0:
                    raise CodecError(f"{data!r} should be a whole number, 0 or more")
                return number
            case IntegerShape():
                return _integer(data)
            case NodeShape():
                return _expect(data, str, "a node's name")
            case OpaqueShape():
                if data is None:
                    raise CodecError("null is not an opaque value: it stands for `none`")
                return _payload(data) if _has_object(data) else _opaque(data)
            case EnumShape(enum=members):
                try:
                    return members(data)
                except ValueError:
                    names = ", ".join(str(member.value) for member in members)
                    raise CodecError(f"{data!r} is none of {names}") from None
            case TupleShape(parts=parts):
                values = _expect(data, list, "a list")
                if len(values) != len(parts):
                    raise CodecError(f"{data!r} needs {len(parts)} parts")
                return tuple(self.decode(p, v) for p, v in zip(parts, values, strict=True))
            case ClassShape(make=make):
                return self._class(shape, data, make.__name__)
            case OptionShape(content=content):
                return None if data is None else self.decode(content, data)
            case SetShape(element=element):
                return frozenset(self.decode(element, v) for v in _expect(data, list, "a list"))
            case ListShape(element=element):
                return tuple([self.decode(element, v) for v in _expect(data, list, "a list")])
            case MapShape():
                return self._map(shape, data)
            case UnionShape():
                return self._case(shape, data)
            case _:
                assert_never(shape)

    @staticmethod
    def pairs(key: ConstantShape, table: Mapping[str, Json]) -> list[Json]:
        """Return a JSON object or TOML table as pairs, with keys of the shape `key`."""
        return [[_key(key, text), value] for text, value in table.items()]

    def _map(self, shape: MapShape, data: Json) -> dict[Any, Any]:
        if shape.frozen and isinstance(data, dict | frozendict):
            data = self.pairs(shape.key, data)
        entries: dict[Any, Any] = {}
        for pair in _expect(data, list, "a list of pairs of a key and a value"):
            if not isinstance(pair, list) or len(pair) != 2:
                raise CodecError(f"{show(pair):.200} should be a pair of a key and a value")
            at = self.decode(shape.key, pair[0])
            if at in entries:
                raise CodecError(f"the key {pair[0]!r} is there twice")
            entries[at] = self.decode(shape.value, pair[1])
        return frozen_map(shape, entries.items()) if shape.frozen else entries

    def _case(self, shape: UnionShape, data: Json) -> Any:
        given = {data: []} if isinstance(data, str) else data
        if (
            not isinstance(given, dict | frozendict)
            or len(given) != 1
            or next(iter(given)) not in shape.names
        ):
            raise CodecError(
                f"{show(data):.200} should be a case of {shape.name}, in the form "
                f'{{"{shape.names[0]}": [fields]}}; its cases are: {", ".join(shape.names)}'
            )
        ((name, fields),) = given.items()
        return self._class(shape.cases[shape.names.index(name)], fields, name)

    def _class(self, shape: ClassShape, data: Json, name: str) -> Any:
        if isinstance(data, dict | frozendict):
            data = _in_order(shape.names, data, name)
        values = _expect(data, list, f"the list of `{name}`'s fields")
        if len(values) != len(shape.parts):
            fields = "1 field" if len(shape.parts) == 1 else f"{len(shape.parts)} fields"
            raise CodecError(f"`{name}` has {fields}, not {len(values)}")
        return shape.make(*(self.decode(p, v) for p, v in zip(shape.parts, values, strict=True)))


def _in_order(names: tuple[str, ...], data: Mapping[str, Json], whole: str) -> list[Json]:
    """Return the values of an object with a key for each field, in the order of the fields.

    A key is the Python name of a field, or its name in the spec, which may differ in case and
    underscores: `from` is `from_`.
    """
    found: dict[str, Json] = {}
    for key, value in data.items():
        alike = [key] if key in names else [n for n in names if _letters(n) == _letters(str(key))]
        if len(alike) != 1:
            known = f"its fields are: {', '.join(names)}" if names else "it has none"
            raise CodecError(f"`{whole}` has no field {show(key):.200}; {known}")
        if alike[0] in found:
            raise CodecError(f"the field `{alike[0]}` of `{whole}` is there twice")
        found[alike[0]] = value
    if missing := [name for name in names if name not in found]:
        raise CodecError(f"`{whole}` also needs: {', '.join(missing)}")
    return [found[name] for name in names]


def _letters(name: str) -> str:
    return name.replace("_", "").lower()


def _expect(data: Json, type_: type, what: str) -> Any:
    if not isinstance(data, type_) or (type_ is int and isinstance(data, bool)):
        raise CodecError(f"{show(data):.200} should be {what}")
    return data


def _key(shape: ConstantShape, text: object) -> Json:
    """Return the key of a map for that of a JSON object or TOML table, which is always a string."""
    if isinstance(shape, ClassShape) and shape.ordered and len(shape.parts) == 1:
        return [_key(shape.parts[0], text)]
    if isinstance(text, str) and isinstance(shape, BoolShape | IntShape | IntegerShape):
        with suppress(ValueError):
            return json.loads(text)
    return text


def _integer(data: Json) -> int:
    match data:
        case {"hex": str(digits)} if len(data) == 1 and re.fullmatch("-?[0-9a-fA-F]+", digits):
            return int(digits, 16)
    number: int = _expect(data, int, "an integer")
    return number


def _has_object(data: Json, depth: int = 0) -> bool:
    """Whether an opaque value has an object in it that stands for nothing but a dict."""
    if isinstance(data, list):
        return depth < _DEEPEST and any(_has_object(part, depth + 1) for part in data)
    if isinstance(data, frozendict):
        return True
    return isinstance(data, dict) and data.keys() not in ({"bytes"}, {"hex"}, {"sha256", "size"})


def _payload(data: Json) -> object:
    try:
        return pack(data)
    except PayloadError as error:
        raise CodecError(str(error)) from None


def _opaque(data: Json, depth: int = 0) -> object:
    if isinstance(data, float) and not math.isfinite(data):
        raise CodecError(f"{data} is no opaque value")
    if isinstance(data, list):
        if depth == _DEEPEST:
            raise CodecError(f"an opaque value nested deeper than {_DEEPEST}")
        return tuple(_opaque(part, depth + 1) for part in data)
    if isinstance(data, dict):
        if "hex" in data:
            return _integer(data)
        try:
            if data.keys() == {"sha256", "size"}:
                return Fingerprint(**data)
            (_,) = data
            return b64decode(data["bytes"], validate=True)
        except ValueError, TypeError, KeyError:
            raise CodecError(f"{data!r} is not a value") from None
    return data
