"""How a service's variables are stored as SQL tables.

A row is a `Write` of the generated code: an entry of a map, an element of a set, a position of a
list, or a whole variable. Every table has the text columns `id`, `key` and `value`.

`key` and `value` are plain JSON, with `{"bytes": BASE64}` for bytes and for payloads such as
dataclasses. A row may be missing if it has its initial value.

- A map has a row for each key, with its entry.
- In a set, the key is the element and the value `true`. It is `false` for a removed element of the
  initial value.
- In a list, the key is the position, which need not start at 0. The value is `[element]`, or `[]`
  for a removed element of the initial value.
- In a map of these, the key is an array of all keys.
- Any other variable has one row, with the key `[]`.

A field that an upgrade has added to a record is left out while it has the default with which it was
added. The identity records that default, so a later change of the declared default does not change
any stored value.

The primary key `id` has a part for each key, each followed by a space. A part is the key's JSON in
positional form, with `1` for `1.0` and `true`. If that is longer than 65 bytes or is not ASCII, the
part is `#` and its SHA-256. A record has its original fields in their original order, and then an
object with the added fields. A list's position has 19 digits.

A `Bucket` has only the table `objects`. If a node writes a trace, `…___outputs` has the outputs of
its calls. Under ids that begin with `~`, it has their records. In PostgreSQL that is one row for
each transaction, even for one that only reads.

A service with indexes, and any whose nodes compare their transactions, has two more tables, which a
node makes again if they are lost. The one with `indexes` in its name has all indexes. The one with
`commits` exists only in PostgreSQL, and is unlogged. It lists the rows that the last 256
transactions have read and written.

The service's own table, such as `job_queue__database`, has these rows:

- `clock`: the last value of `now`.
- `records`: how many records have numbers.
- `writer NAME`: a connection's mark: the time of its last write, in microseconds. `NAME` is random.
- `writer forgotten`: the highest mark that was deleted.
- `calls NAME`: a count of the transactions of `operations` (mapping/locking/restores.py).
- `audit`: a digest of the rows that an audit has passed (mapping/first_start.py).
- `spelling DIGEST`: how a key with decimals or times is written (spellings/of_service.py).
- `identity`: a JSON object that every kind of place stores (stored_identity.py).
"""

import dataclasses
import json
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import lru_cache
from hashlib import sha256
from json.encoder import encode_basestring
from typing import Any, Final

from accordant_runtime.codec import CodecError, Json
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import stored_variables
from accordant_runtime.services.stored_identity import Identity
from accordant_runtime.services.stored_values import StoredCodec
from accordant_runtime.types import (
    BoolShape,
    IntShape,
    ListShape,
    MapShape,
    OpaqueShape,
    SetShape,
    Shape,
    TupleShape,
)

type Keys = tuple[Any, ...]

_dumps: Final = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode
_SURROGATE: Final = re.compile("[\ud800-\udfff]")
_ESCAPED: Final = re.compile(r"\\\\|\\u(d[89a-f]..)")
_REGULAR: Final = re.compile(r"(([A-Z][a-z0-9]*)+\.){2}(_?[a-z][a-z0-9_]*)?")

_RECENT: Final = 512
_SHORT: Final = 256
"""A table remembers so many ids, keys and values of so many characters. Calls meet the same ones
again and again, and converting them is most of the cost of a simple call."""


def variable_table(declaration: Declaration, variable: str, *, prefixed: bool) -> str:
    """Return the name of a variable's table, which is none of those that the service keeps itself.

    Of those, only the table of the outputs is named like a variable; no variable's name has a `$`.
    """
    name = "_outputs$" if variable == "_outputs" else variable
    return table_name(declaration, name, prefixed=prefixed)


def table_name(declaration: Declaration, variable: str = "", *, prefixed: bool = False) -> str:
    """Return the name of one of a service's tables, or of its own. It has only `[a-z0-9_$]`.

    Names in the usual style can be read back from it. Any others, and long ones, get a hash and
    begin with `_`. In a place that is `prefixed`, they do so only if the service's own table does.
    """
    owners = declaration.module.PROTOCOL, declaration.name
    name = owned_table_name(*owners, variable)
    if prefixed and not owned_table_name(*owners, "").startswith("_"):
        return name.removeprefix("_")
    return name


def owned_table_name(protocol: str, role: str, variable: str) -> str:
    """Return the name of a table of a service or of another role; see `table_name`."""
    owners = protocol, role
    snake = [re.sub("(?<=.)(?=[A-Z])", "_", owner) for owner in owners]
    name, whole = "__".join(filter(None, (*snake, variable))), ".".join((*owners, variable))
    if _REGULAR.fullmatch(whole) and len(name) <= 63 and not name.startswith("Sqlite"):
        return name.lower()
    return f"_{re.sub('[^a-z0-9]', '_', name.lower()):.45}${digest(whole):.16}"


def digest(text: str) -> str:
    """Return the SHA-256 of a text, in hexadecimal."""
    return sha256(text.encode()).hexdigest()


def dumps(data: Json) -> str:
    """Return JSON that is valid UTF-8 without NUL."""
    if type(data) is int:
        return str(data)
    text = encode_basestring(data) if type(data) is str else _dumps(data)
    return text if text.isascii() else _SURROGATE.sub(lambda m: f"\\u{ord(m[0]):x}", text)


def loads(text: str) -> Json:
    """Undo `dumps`. Left to itself, `json` would merge two surrogates into one character."""
    if "\\ud" in text:
        text = _ESCAPED.sub(lambda m: chr(int(m[1], 16)) if m[1] else m[0], text)
    return json.loads(text)


class _Column:
    """The texts of keys or of values, which have a `shape` and are immutable."""

    def __init__(self, codec: StoredCodec, shape: Shape) -> None:
        self.shape = shape
        self._decode: Callable[[str], Any] = lambda text: codec.decode(shape, loads(text))
        self._recent = lru_cache(_RECENT)(self._decode)

    def read(self, text: str) -> Any:
        return self._recent(text) if len(text) <= _SHORT else self._decode(text)


class Table:
    """The table of a variable: `depth` maps around a `leaf`. A row has `keys` and a `value`."""

    def __init__(self, declaration: Declaration, variable: str, identity: Identity | None) -> None:
        self.variable = variable
        prefixed = identity is not None and identity.is_prefixed
        self.name = variable_table(declaration, variable, prefixed=prefixed)
        recorded = identity.records_of(variable) if identity else {}
        self._plain = StoredCodec(declaration.module, declaration.variables[variable], recorded)
        self._codec = self._plain.positional
        leaf, keys = declaration.variables[variable], list[Shape]()
        while isinstance(leaf, MapShape):
            keys.append(leaf.key)
            leaf = leaf.value
        self.depth, self.leaf, self.is_list = len(keys), leaf, isinstance(leaf, ListShape)
        self.value: Shape = leaf
        if isinstance(leaf, SetShape):
            keys, self.value = [*keys, leaf.element], BoolShape()
        elif isinstance(leaf, ListShape):
            keys = [*keys, IntShape()]
        self.keys = tuple(keys)
        self._key = _Column(self._plain, keys[0] if len(keys) == 1 else TupleShape(self.keys))
        self._value = _Column(self._plain, self.value)
        self._ids: dict[Keys, str] = {}

    def id(self, keys: Keys) -> str:
        """Return a short text that is equal exactly for equal keys.

        The first keys of a row give a prefix of its id, and of no other row's: each part is a whole
        JSON value or a hash, and ends with a space. Positions in a list sort by their number.
        """
        if len(keys) == 1 and type(keys[0]) is str and not self.is_list:  # the usual case
            return _id_part(dumps(keys[0]))
        if known := self._ids.get(keys):
            return known
        parts = [dumps(k if type(k) is str else self._codec.encode(normal(k))) for k in keys]
        if self.is_list and len(keys) > self.depth:
            parts[-1] = parts[-1].zfill(19)
        found = "".join(map(_id_part, parts))
        if len(self._ids) >= _RECENT:
            self._ids.clear()
        if sum(map(len, parts)) <= _SHORT:
            self._ids[keys] = found
        return found

    def encode(self, keys: Keys, value: object) -> tuple[str, str]:
        """Return the columns `key` and `value`. Raises `CodecError`."""
        return self.encode_keys(keys), self._text(self._value, value)

    def encode_keys(self, keys: Keys) -> str:
        """Return the column `key`. Raises `CodecError`."""
        return self._text(self._key, keys[0] if len(self.keys) == 1 else keys)

    def decode(self, key: str, value: str) -> tuple[Keys, Any]:
        """Undo `encode`. Raises `CodecError` or `ValueError`."""
        return self.decode_keys(key), self._value.read(value)

    def decode_keys(self, key: str) -> Keys:
        """Undo `encode_keys`. Raises `CodecError` or `ValueError`."""
        keys = self._key.read(key)
        return (keys,) if len(self.keys) == 1 else keys

    def _text(self, column: _Column, value: object) -> str:
        """Nothing is stored that would not be read back. Few values need the positional form."""
        shape = column.shape
        if type(value) is str and isinstance(shape, OpaqueShape):
            return dumps(value)
        with suppress(CodecError):
            if column.read(text := dumps(self._plain.encode(shape, value))) == value:
                return text
        if self._plain.decode(shape, data := self._codec.encode(value)) != value:
            raise CodecError(f"a value of `{self.variable}` cannot be stored")
        return dumps(data)


def _id_part(text: str) -> str:
    return f"{text} " if len(text) < 66 and text.isascii() else f"#{digest(text)} "


def tables_of(declaration: Declaration, identity: Identity | None = None) -> dict[str, Table]:
    """Return the tables of the stored variables, for the place that has an `identity`."""
    mapped = identity.mapped_variables if identity else ()
    names = (name for name in stored_variables(declaration) if name not in mapped)
    return {name: Table(declaration, name, identity) for name in names}


def by_variable(declaration: Declaration, stored: Mapping[str, Table]) -> dict[str, Table]:
    """Return the table that each variable is read from. A bucket's keys are its objects'."""
    if not declaration.is_bucket:
        return dict(stored)
    return {name: stored.get(name) or stored["objects"] for name in declaration.variables}


def normal(value: Any) -> Any:
    """Return the same one of all values that are equal, such as `1`, `1.0` and `True`."""
    if isinstance(value, str | bytes):
        return value
    if isinstance(value, int) or (isinstance(value, float) and value.is_integer()):
        return int(value)
    if isinstance(value, tuple):
        return tuple(map(normal, value))
    if isinstance(value, frozenset):
        return frozenset(map(normal, value))
    if isinstance(value, dict):
        return type(value)(map(normal, value.items()))
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return type(value)(*(normal(getattr(value, f.name)) for f in dataclasses.fields(value)))
    return value
