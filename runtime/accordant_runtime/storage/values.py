"""Durable values as bytes that say themselves what they are.

A durable variable has no type that could be asked for at run time, so its value is written with the
names of what it is made of: MessagePack, in which a tuple is an array, and sets, maps, members of
enums, values of the module's classes and integers beyond 64 bits are extensions. Equal values of
one type have equal bytes, also where a set iterates in another order. (A value may have large
parts, of which only the files are named; equal ones may have several.)
"""

import dataclasses
import enum
from collections.abc import Sequence
from typing import Any, Final

import msgspec

from accordant_runtime.contract import Module
from accordant_runtime.frozen import FrozenMap, is_frozen_map
from accordant_runtime.integers import PACKED, from_bytes, show, to_bytes
from accordant_runtime.large_values import LARGE
from accordant_runtime.storage.files import ValueFileError, ValueFiles
from accordant_runtime.types import Types

_SET: Final = 1
_ENUM: Final = 2
_CLASS: Final = 3
_FILE: Final = 4
_INTEGER: Final = 5
_MAP: Final = 6
_PLAIN: Final = frozenset({str, int, bytes, bool, type(None)})


class StoredValueError(Exception):
    """A value cannot be stored, or bytes are no stored value; the message says why."""


class ValueCodec:
    """Encodes and decodes the durable values of one module.

    `files` has the large parts of values that are not written with them, if there are any such.
    """

    def __init__(self, module: Module, files: ValueFiles | None = None) -> None:
        self._files = files
        types = Types(module)
        self._integers = types.has_integers()  # counters and opaque values have 64 bits
        # The types whose values msgspec can always encode as they are.
        self._direct = (_PLAIN | {float}) - ({bytes, int} if self._integers else {bytes})
        classes = [
            class_
            for class_ in vars(module).values()
            if isinstance(class_, type) and class_.__module__ == module.__name__
        ]
        self._enums = {c.__name__: c for c in classes if issubclass(c, enum.Enum)}
        made = [
            *module.RECORDS.values(),
            *(case.make for union in types.unions() for case in union.cases),
            *module.OUTPUTS.values(),
            *module.TIMERS.values(),
            *(c for c in classes if issubclass(c, tuple)),
        ]
        self._classes: dict[str, Any] = {c.__name__: c for c in made}
        self._names = {class_: name for name, class_ in self._classes.items()}
        self._encode = msgspec.msgpack.Encoder().encode
        self._decode = msgspec.msgpack.Decoder(ext_hook=self._extension).decode

    def encode(self, value: object) -> bytes:
        """Return the bytes of a value; `StoredValueError` if it is of no durable type."""
        try:
            direct = type(value) in self._direct
            return self._encode(value if direct else self._plain(value, self._files))
        except (ValueError, OverflowError) as error:
            raise StoredValueError(f"{show(value):.80} cannot be stored: {error}") from None

    def decode(self, data: bytes) -> Any:
        """Return the value of some bytes; `StoredValueError` if there is none."""
        try:
            return _tuples(self._decode(data))
        except ValueFileError as error:
            raise StoredValueError(str(error)) from None
        except (msgspec.DecodeError, ValueError, TypeError, LookupError) as error:
            raise StoredValueError(f"not a value of the module: {error}") from None

    def _plain(self, value: Any, files: ValueFiles | None) -> Any:
        """Return what msgspec is to encode; with `files`, references to those that there are."""
        kind = type(value)
        if kind is int and self._integers and value not in PACKED:
            return msgspec.msgpack.Ext(_INTEGER, to_bytes(value))
        if kind is bytes and files is not None and len(value) >= LARGE:
            reference = files.mention(value)
            return (
                value if reference is None else msgspec.msgpack.Ext(_FILE, self._encode(reference))
            )
        if kind in _PLAIN or kind is float:
            return value
        if kind is tuple:
            return self._parts(value, files)
        if (name := self._names.get(kind)) is not None:
            if not isinstance(value, tuple):
                value = tuple([getattr(value, field.name) for field in dataclasses.fields(value)])
            return msgspec.msgpack.Ext(_CLASS, self._encode((name, *self._parts(value, files))))
        if kind is frozenset or kind is set:
            elements = sorted(self._encode(self._plain(element, files)) for element in value)
            return msgspec.msgpack.Ext(_SET, self._encode(elements))
        if is_frozen_map(value):
            entries = sorted(self._encode(self._plain(entry, files)) for entry in value.items())
            return msgspec.msgpack.Ext(_MAP, self._encode(entries))
        if isinstance(value, enum.Enum):
            return msgspec.msgpack.Ext(_ENUM, self._encode([kind.__name__, value.value]))
        raise StoredValueError(f"{value!r:.80} does not have a storable type")

    def _parts(self, parts: tuple[Any, ...], files: ValueFiles | None) -> Sequence[Any]:
        """Return `_plain` of each part. Most keys and ordered values need no conversion."""
        if self._direct.issuperset(map(type, parts)):
            return parts
        return [self._plain(part, files) for part in parts]

    def _extension(self, code: int, data: memoryview) -> Any:
        if code == _INTEGER:
            return from_bytes(data)
        parts = self._decode(data)
        if code == _FILE and self._files is not None:
            return self._files.read(*parts)
        if code == _SET:
            return frozenset([_tuples(self._decode(element)) for element in parts])
        if code == _MAP:
            return FrozenMap([_tuples(self._decode(entry)) for entry in parts])
        name, *fields = parts
        if code == _ENUM:
            return self._enums[name](*fields)
        if code == _CLASS:
            return self._classes[name](*map(_tuples, fields))
        raise ValueError(f"the unknown extension {code}")


def _tuples(value: Any) -> Any:
    """Return a decoded value with tuples for its lists."""
    return tuple([_tuples(part) for part in value]) if type(value) is list else value
