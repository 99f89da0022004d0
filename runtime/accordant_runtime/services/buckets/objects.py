"""The names and contents of a `Bucket`'s objects.

Under `DIRECTORY/SERVICE/` or `PREFIX/SERVICE/` there are:

- `identity.json`: the identity that a database stores too, and three more fields. `layout` is 1,
  the version of this format; any other is refused. `operations` are those that any version has
  called. `settled` is false until the wait after an upgrade is over.
- `objects/NAME`: the value of a key. In a directory, names that start with a dot are ignored.
- `spelling-DIGEST`: how a key with decimals or times is written (spellings/of_service.py).
- `progress`: a decimal number, for restored backups; 0 if it is missing.
- `probes/`, `drafts/`, `lock/`: temporary; a backup does not need them.

Keys that are equal in Python, such as the opaque values `1` and `1.0`, have one name. Other keys
have different names, even if case is ignored. Keys that have an order sort as their names do.

- `7` is named `00000000000000000007`. Integers, counters and ordered values have 20 digits.
- `10**20` is named `x0021100000000000000000000`. Larger ones have `x`, and their length in four
  digits.
- `-7` is named `-99999999999999999992`. Negative ones have `-`, then each digit's complement to 9,
  and `-` for `x`.
- `(Ballot(2, "c-1"), 3)` is named `00000000000000000002,c.2d1,00000000000000000003`. Parts are
  joined by commas. In an owner, a byte other than `0-9a-z` is written in hexadecimal, after `.`,
  `=` or `~` so that it keeps its order.
- `"docs/Read.me"` is named `docs%2F!read.me`. In a string, node or enum member, a capital is `!`
  and its small letter, `[]":` become `()'=`, and other bytes except `a-z0-9-_.,{}` are
  percent-encoded.
- `("a", 1)` and `""` are named `@('a',1)` and `@''`. Any other key without an order, or a string
  that is empty or starts with a dot, is `@` and its JSON, encoded in the same way.

A name of 200 bytes or more is shortened to its first 135, `@` and its SHA-256, and the content then
starts with a line that has the full name. Such names would not sort, so in a bucket with
`next_key`, a write to such a key never runs, and its outcome is `Unknown`. That takes an integer of
195 digits, or a tuple of ten integers.

In names and values, an added field is left out while it has its recorded default.

A value is one line of JSON with sorted field names and no spaces, such as
`{"Data":{"session":"s1","value":"hello"}}`. If the values are of an opaque type, `bytes` are stored
as they are, unless they are such a line themselves; then they become `{"bytes":"BASE64"}`.
"""

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from hashlib import sha256
from typing import Any, Final
from urllib.parse import unquote

from accordant_runtime.codec import CodecError
from accordant_runtime.integers import PACKED
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.stored_identity import Identity
from accordant_runtime.services.stored_values import StoredCodec
from accordant_runtime.types import (
    ClassShape,
    IntegerShape,
    IntShape,
    NodeShape,
    OpaqueShape,
    Shape,
    TupleShape,
    assembled,
    components,
)

LONGEST: Final = 200
"""The length of a shortened name; all others are shorter. File systems and MinIO allow 255."""

_MIRRORED: Final = str.maketrans("-0123456789x", "x9876543210-")
"""Reverses the order of numerals, for negative numbers. It is its own inverse."""

_ESCAPES: Final = (
    {byte: f"%{byte:02X}" for byte in range(256)}
    | {byte: chr(byte) for byte in b"abcdefghijklmnopqrstuvwxyz0123456789-_.,{}"}
    | {byte: f"!{chr(byte).lower()}" for byte in b"ABCDEFGHIJKLMNOPQRSTUVWXYZ"}
    | dict(zip(b'[]":', "()'=", strict=True))
)
_UNREADABLE: Final = (CodecError, ValueError, RecursionError, StopIteration)


class Format:
    """Converts the keys and values of one bucket.

    Keys have equal names exactly if they are equal, also where case is ignored. If the keys have an
    order, it is the byte order of the names, except for shortened ones.
    """

    def __init__(self, declaration: Declaration, identity: Identity | None = None) -> None:
        objects: Any = declaration.variables["objects"]
        self._key, self._value = objects.key, objects.value.content
        self._ordered = _has_order(self._key)
        recorded = identity.records_of("objects") if identity else {}
        self._codec = StoredCodec(declaration.module, objects, recorded)

    def full_name(self, key: Any) -> str:
        """Return a key's name before it is shortened."""
        if self._ordered:
            return ",".join(_numerals(self._key, key))
        data = self._codec.encode(self._key, _canonical(self._key, key))
        bare = isinstance(data, str) and data[:1] not in ("", ".")
        text = data.encode(errors="surrogatepass") if bare else _dumps(data)
        return "@" * (not bare) + "".join(_ESCAPES[byte] for byte in text)

    def name(self, key: Any) -> str:
        """Return the name of a key's object."""
        name = self.full_name(key)
        if len(name) < LONGEST:
            return name
        return f"{name[: LONGEST - 65]}@{sha256(name.encode()).hexdigest()}"

    def content(self, key: Any, value: Any) -> bytes:
        """Return an object's content. It starts with the full name, if that was shortened."""
        name = self.full_name(key)
        if isinstance(value, bytes) and self._parse(value) is None:  # not another value's text
            data = value
        elif self._parse(data := self._text(value)) != value:
            raise CodecError("the value would not be read back as it is")
        return (f"{name}\n".encode() if len(name) >= LONGEST else b"") + data

    def keys(self, name: str, content: bytes = b"") -> tuple[Any, ...]:
        """Return the key that has this name, or nothing. A shortened name needs its content."""
        with suppress(*_UNREADABLE):
            full = name if len(name) < LONGEST else content.partition(b"\n")[0].decode()
            if self._ordered:
                key = _from_numerals(self._key, iter(full.split(",")))
            else:
                text = re.sub("!(.)", lambda found: found[1].upper(), full.removeprefix("@"))
                text = unquote(
                    text.translate(str.maketrans("()'=", '[]":')), errors="surrogatepass"
                )
                key = self._codec.decode(self._key, json.loads(text) if full[:1] == "@" else text)
            if self.name(key) == name:
                return (key,)
        return ()

    def value(self, name: str, content: bytes) -> Any:
        """Return the value of an object; None if no value has this content."""
        data = content if len(name) < LONGEST else content.partition(b"\n")[2]
        value = self._parse(data)
        return data if value is None and isinstance(self._value, OpaqueShape) else value

    def _text(self, value: Any) -> bytes:
        return _dumps(self._codec.encode(self._value, value)) + b"\n"

    def _parse(self, data: bytes) -> Any:
        """Return the value whose text is exactly `data`, or None."""
        with suppress(*_UNREADABLE):
            value = self._codec.decode(self._value, json.loads(data))
            if self._text(value) == data:
                return value
        return None


def _dumps(data: Any) -> bytes:
    text = json.dumps(data, ensure_ascii=False, separators=(",", ":"), sort_keys=True)
    return text.encode(errors="surrogatepass")


def _canonical(shape: Shape, value: Any) -> Any:
    """Return one value for all that are equal: the opaque values 1, 1.0 and True are one key."""
    if not isinstance(shape, OpaqueShape):
        parts = [_canonical(*part) for part in components(shape, value)]
        return assembled(shape, parts) if parts else value
    if isinstance(value, tuple):
        return tuple(_canonical(shape, part) for part in value)
    whole = isinstance(value, int | float) and value == int(value) and int(value) in PACKED
    return int(value) if whole else value


def _has_order(shape: Shape) -> bool:
    if isinstance(shape, TupleShape):
        return all(map(_has_order, shape.parts))
    return (
        shape.ordered
        if isinstance(shape, ClassShape)
        else isinstance(shape, IntShape | IntegerShape)
    )


def _numerals(shape: Shape, value: Any) -> Iterator[str]:
    """Yield the numbers and owners of an ordered value, as texts that sort as they do.

    No numeral is the start of another, and the comma sorts before all characters of an owner.
    """
    if isinstance(shape, NodeShape):
        yield re.sub(rb"[^0-9a-z]", _escape_in_order, value.encode()).decode()
    elif isinstance(shape, IntShape | IntegerShape):
        digits = f"{abs(value):020}"
        numeral = digits if len(digits) == 20 else f"x{len(digits):04}{digits}"
        yield numeral if value >= 0 else "-" + numeral.translate(_MIRRORED)
    for part in components(shape, value):
        yield from _numerals(*part)


def _escape_in_order(found: re.Match[bytes]) -> bytes:
    byte = found[0]
    return (b"." if byte < b"0" else b"=" if byte < b"a" else b"~") + byte.hex().encode()


def _from_numerals(shape: Shape, texts: Iterator[str]) -> Any:
    if isinstance(shape, TupleShape | ClassShape):
        return assembled(shape, [_from_numerals(part, texts) for part in shape.parts])
    text = next(texts)
    if isinstance(shape, NodeShape):
        return unquote(re.sub("[.=~]", "%", text))
    negative = text[:1] == "-" and isinstance(shape, IntegerShape)
    numeral = text[1:].translate(_MIRRORED) if negative else text
    number = abs(int(numeral[5:] if numeral[:1] == "x" else numeral))
    return -number if negative else number
