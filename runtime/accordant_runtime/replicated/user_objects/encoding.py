"""An exact encoding of object graphs: for snapshots, comparing replicas, arguments and results.

A restored replica must behave like one that executed the log. So the encoding keeps types, order,
every attribute of an instance, and which references lead to one value (see shapes.py).

Each attribute of the object is `_MARK` and a MessagePack array of its classes, its value and its
nodes. A node is a mutable value, and others refer to it by number, so graphs may be cyclic and
deep. An atom is itself, and any other value is an array that begins with its kind: the name of a
standard type, the number of a class, or one of the constants below.

A class is its module, its name and its attributes. A `Flag` is stored as a number, so its class
also has the value of each member.

If nodes are constants of the program, such as a module's list, the array also has their keys by
number. A replica that has an equal constant restores them as that, since later calls store it too.

The `__dict__` of an instance is normally implied by its attributes. If something else leads to it
too, or it is no plain `dict`, it is also a node, and the instance's only part. Earlier versions
ignore that part.
"""

import enum
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cached_property
from hashlib import sha256
from itertools import chain
from types import SimpleNamespace
from typing import Any, Final, cast

import msgspec

from accordant_runtime import payloads
from accordant_runtime.integers import PACKED, from_bytes, to_bytes
from accordant_runtime.payloads import REQUIRED, PayloadError, Record
from accordant_runtime.replicated.user_objects import legacy_state, shapes
from accordant_runtime.replicated.user_objects.shapes import (
    ATOMS,
    OPTIONAL,
    STANDARD,
    Shape,
    shape_of,
)

DEEPEST: Final = 100
"""How deeply tuples and other immutable values may be nested directly."""

type Omitted = dict[tuple[type, str], object]
"""By class and field: the defaults that an encoding for comparing has left out."""

_MARK: Final = b"\xc1"  # which begins no payload
_PAYLOAD: Final = _MARK * 2
_NODE, _OWNER, _CLASS, _INTEGER, _TEXT = range(-1, -6, -1)
_BY_NAME: Final[Mapping[str, Any]] = {kind.__name__: kind for kind in ATOMS.union(STANDARD)}
_NAMES: Final = {kind: name for name, kind in _BY_NAME.items()}
_write: Final = msgspec.msgpack.Encoder().encode
_read: Final = msgspec.msgpack.Decoder().decode


class _Writer:
    """Encodes the attributes of `owner`, one after the other.

    With `comparing`, the bytes are only for a digest, and equal on replicas that behave alike. They
    lack what may differ by accident or after a permitted change of the code: the order of sets and
    attributes, the identity of frozen values, cached properties, and fields with their default.
    `shared` is the result of `shared_dicts` after an earlier pass over the same values.
    """

    def __init__(
        self,
        owner: object,
        comparing: bool,
        sentinels: Collection[int],
        shared: Collection[int] = (),
    ) -> None:
        self._owner, self._comparing, self._sentinels = owner, comparing, sentinels
        self._shared = shared
        self._dicts: list[dict[str, Any]] = []  # of each instance that has been written
        self._numbers: dict[int, tuple[str, int]] = {}
        self._digests: dict[tuple[int, int], bytes] = {}  # by id and `blind`
        self.omitted: Omitted = {}
        self._careful = False  # about atoms that MessagePack lacks

    def write(self, name: str, value: object) -> bytes:
        # Nodes count from each attribute's start, so that a new attribute changes no other.
        self._name = name
        self._nodes: list[Any] = []
        self._classes: dict[type, int] = {}
        dicts_before = len(self._dicts)
        try:
            top = self._value(value, DEEPEST)
            nodes = [self._content(node, DEEPEST) for node in self._nodes]  # which grows
            classes = [*map(_described, self._classes)]
            if len({class_[:2] for class_ in classes}) < len(classes):
                raise PayloadError("two classes have one name; see `payloads.register`")
            if self._comparing:
                return _MARK + _write(([], top, nodes))
            keys = self._constants()
            return _MARK + _write((classes, top, nodes, keys) if keys else (classes, top, nodes))
        except OverflowError, UnicodeError:
            if self._careful:
                raise
        for node in self._nodes:
            del self._numbers[id(node)]
        del self._dicts[dicts_before:]
        self._careful = True
        return self.write(name, value)

    def write_all(self, attributes: Mapping[str, object]) -> dict[str, bytes]:
        saved = dict.fromkeys(attributes, b"")
        for name in sorted(attributes):
            with _errors(f"the attribute `{name}` cannot be saved: "):
                saved[name] = self.write(name, attributes[name])
        return saved

    def shared_dicts(self) -> set[int]:
        """Return the id of each `__dict__` that the attributes of its instance do not describe."""
        kind: Any = type(self._owner)
        constants = {} if self._owner is None else shapes.constants_of(kind)
        uses = Counter(map(id, self._dicts))
        own = id(getattr(self._owner, "__dict__", None))
        if own in uses or own in self._numbers or own in constants:
            raise PayloadError(
                f"the `__dict__` of the `{kind.__name__}` itself is shared with another value; "
                "refer to `self`, or use a copy of the dict"
            )
        if not all(issubclass(one, str) for one in {*map(type, chain.from_iterable(self._dicts))}):
            raise PayloadError(
                "the `__dict__` of an instance has a key that is no string; keep such entries in "
                "a dict of their own"
            )
        shared = {key for key, count in uses.items() if count > 1}
        shared |= uses.keys() & self._numbers.keys()
        shared |= uses.keys() & constants.keys()
        return shared | {id(one) for one in self._dicts if type(one) is not dict}

    def _constants(self) -> dict[int, bytes]:
        """Return the keys of the nodes that are constants, by number."""
        kind: Any = type(self._owner)
        if self._owner is None or shapes.constants_of(kind).keys().isdisjoint(map(id, self._nodes)):
            return {}
        keys = self._keys
        return {number: keys[id(one)] for number, one in enumerate(self._nodes) if id(one) in keys}

    @cached_property
    def _keys(self) -> dict[int, bytes]:
        return {id(value): key for key, value in _constants(self._owner).items()}

    def _kind(self, kind: type) -> object:
        if kind in _NAMES:
            return _NAMES[kind]
        if self._comparing:
            return payloads.name_of(kind)
        return self._classes.setdefault(kind, len(self._classes))

    def _value(self, value: Any, room: int, blind: int | None = None) -> Any:
        """Encode a reference. `blind` is how many mutable values to expand in place of numbers."""
        kind: Any = type(value)
        if kind in ATOMS:
            return _atom(value) if self._careful else value
        if value is self._owner:
            return [_OWNER]
        if isinstance(value, type):
            if value not in ATOMS:
                shape_of(value)
            return [_CLASS, self._kind(value)]
        shape = shape_of(kind)
        if shape.fill is None:
            if room <= 0:
                raise PayloadError(f"immutable values are nested deeper than {DEEPEST}")
            return self._content(value, room - 1, blind)
        if id(value) in self._sentinels:
            raise PayloadError(
                f"a copy of this constant `{kind.__name__}` would not be equal to it; use an enum"
            )
        if blind is not None:
            return [_NODE, self._digest(value, blind)] if blind else None
        if self._comparing and shape.frozen and room > DEEPEST - 8:
            return self._content(value, room - 1)
        if id(value) not in self._numbers:
            self._numbers[id(value)] = self._name, len(self._nodes)
            self._nodes.append(value)
        name, number = self._numbers[id(value)]
        return [_NODE, number] if name == self._name else [_NODE, number, name]

    def _digest(self, value: Any, blind: int) -> bytes:
        """Stand in for a mutable value in a set. Many elements may lead to the same one."""
        if (id(value), blind) not in self._digests:
            content = _write(self._content(value, DEEPEST, blind - 1))
            self._digests[id(value), blind] = sha256(content).digest()[:16]
        return self._digests[id(value), blind]

    def _content(self, value: Any, room: int, blind: int | None = None) -> list[Any]:
        """Return the kind of a value, its attributes, and its parts."""
        kind: Any = type(value)
        shape = shape_of(kind)
        parts, attributes = shape.parts(value), None
        if shape.has_dict or shape.slots:
            attributes = shape.attributes(value)
        if kind not in STANDARD and isinstance(value, tuple):
            parts, attributes = (), dict(zip(kind._fields, value, strict=True)) | (attributes or {})
        if shape.has_dict:
            self._dicts.append(vars(value))
            for name in kind._fields if isinstance(value, tuple) else shape.slots:
                if name in vars(value) and vars(value)[name] is not getattr(value, name, None):
                    raise PayloadError(
                        f"the field `{kind.__name__}.{name}` has another value in the `__dict__`"
                    )
            if id(vars(value)) in self._shared:
                if kind in STANDARD and kind is not SimpleNamespace:
                    raise PayloadError(f"the `__dict__` of a `{kind.__name__}` is shared; copy it")
                parts = [vars(value)]
        if attributes:
            if self._comparing:
                attributes = dict(_compared(kind, attributes, self.omitted))
            encoded = self._values([*attributes.values()], room, blind)
            attributes = dict(zip(attributes, encoded, strict=True))
        if self._comparing and kind in (set, frozenset):
            # Numbers would depend on the order of iteration.
            depth = 3 if blind is None else blind
            return [self._kind(kind), *sorted(map(_write, self._values(parts, room, depth)))]
        return [self._kind(kind), attributes, *self._values(parts, room, blind)]

    def _values(self, parts: Sequence[Any], room: int, blind: int | None) -> Sequence[Any]:
        if self._careful:
            return [self._value(part, room, blind) for part in parts]
        if ATOMS.issuperset(map(type, parts)):
            return parts
        return [part if type(part) in ATOMS else self._value(part, room, blind) for part in parts]


def _described(kind: type) -> tuple[Any, ...]:
    found = *shapes.describe(kind), [*shapes.declared(kind)]
    if not issubclass(kind, enum.Flag):
        return found
    return *found, {name: to_bytes(one.value) for name, one in kind.__members__.items()}


def _constants(owner: object) -> dict[bytes, object]:
    """Return the constants of an object's class by a key that stands for their present content."""
    kind: Any = type(owner)
    found: dict[bytes, object] = {}
    for value in shapes.constants_of(kind).values():
        with suppress(PayloadError), _errors():
            key = _Writer(owner, True, ()).write("", value)
            while (key := sha256(key).digest()[:16]) in found:
                pass  # equal constants differ by their order
            found[key] = value
    return found


def _atom(value: object) -> object:
    if type(value) is int and value not in PACKED:
        return [_INTEGER, to_bytes(value)]
    if type(value) is str and not value.isascii():
        try:
            value.encode()
        except UnicodeError:
            return [_TEXT, value.encode(errors="surrogatepass")]
    return value


def _compared(
    kind: type, attributes: Mapping[str, object], omitted: Omitted
) -> Iterator[tuple[str, object]]:
    defaults, cached = shapes.declared(kind), shapes.caches(kind)
    for name in sorted(attributes):
        part, default = attributes[name], defaults.get(name, REQUIRED)
        if name in cached:
            continue
        if type(part) is not type(default) or part != default:
            yield name, part
        else:
            omitted[kind, name] = default


class _Reader:
    """Decodes attributes. Unless `strict`, an instance that no class fits becomes a `Record`."""

    def __init__(
        self, saved: Mapping[str, bytes], owner: object, strict: bool, live: bool = False
    ) -> None:
        self._owner, self._strict = owner, strict
        self._classes: dict[str, list[tuple[Any, str, Sequence[str]]]] = {}
        self._flags: dict[tuple[str, int], Mapping[str, bytes]] = {}
        self._tops: dict[str, Any] = {}
        self._nodes: dict[str, list[Any]] = {}
        self._unfilled: dict[int, tuple[str, Any, list[Any]]] = {}
        self._keyed: list[tuple[Any, int]] = []
        self._sharing: list[tuple[object, dict[str, Any]]] = []  # instances and their `__dict__`
        constants: dict[bytes, object] | None = None
        for name in sorted(saved):
            classes, self._tops[name], contents, *keys = _read(memoryview(saved[name])[1:])
            self._classes[name] = [(self._class(*one[:2]), one[1], one[2]) for one in classes]
            self._flags |= {(name, key): one[3] for key, one in enumerate(classes) if one[3:]}
            self._nodes[name] = nodes = [self._new(name, content[0]) for content in contents]
            for node, content in zip(nodes, contents, strict=True):
                self._unfilled[id(node)] = name, node, content
            if keys and live:
                constants = _constants(owner) if constants is None else constants
                for number, key in keys[0].items():
                    if key in constants:
                        del self._unfilled[id(nodes[number])]
                        nodes[number] = constants[key]
        for place, node, content in list(self._unfilled.values()):
            if type(node) is SimpleNamespace and content[2:]:
                self._replace_node(place, content[2], vars(node))  # it cannot be given another

    def _replace_node(self, place: str, reference: list[Any], node: object) -> None:
        _, number, *elsewhere = reference
        place = elsewhere[0] if elsewhere else place
        if (unfilled := self._unfilled.pop(id(self._nodes[place][number]), None)) is not None:
            self._nodes[place][number] = node
            self._unfilled[id(node)] = place, node, unfilled[2]

    def read(self) -> dict[str, Any]:
        # Keys must be complete when they are hashed: so dicts and sets last, and inner ones first.
        nodes = [node for _, node, _ in reversed(self._unfilled.values())]
        for node in sorted(nodes, key=lambda node: isinstance(node, dict | set)):
            self._fill(node)
        values = {name: self._value(name, top) for name, top in self._tops.items()}
        for instance, shared in self._sharing:
            shapes.share_dict(instance, shared)
        for keys, size in self._keyed:
            if len(keys) != size or not all(key in keys for key in keys):
                raise PayloadError("a key has changed, or its hash depends on its container")
        return values

    def _class(self, module: str, name: str) -> Any:
        kind = shapes.find(module, name)
        if kind is not None:
            shape_of(kind)
        elif self._strict:
            raise PayloadError(
                f"no imported class is called `{name}`, or several are; keep old classes, and "
                "import or register each before the node starts"
            )
        return kind

    def _new(self, place: str, key: str | int) -> Any:
        kind = _BY_NAME[key] if isinstance(key, str) else self._classes[place][key][0]
        if kind is None:
            return Record(self._classes[place][int(key)][1], {})
        if shape_of(kind).fill is None:
            raise PayloadError(f"`{kind.__name__}` was a mutable class")
        return shape_of(kind).make()

    def _fill(self, node: Any, hashed: bool = False) -> None:
        if id(node) not in self._unfilled:
            return
        place, _, (key, attributes, *parts) = self._unfilled.pop(id(node))
        for name, part in self._attributes(place, key, attributes, hashed).items():
            shapes.assign(node, name, part)
        if parts and (type(key) is int or key == "SimpleNamespace"):
            self._sharing.append((node, self._value(place, parts[0])))
        elif parts:
            kind: Any = type(node)
            shape: Any = shape_of(kind)
            plain = ATOMS.issuperset(map(type, parts))
            shape.fill(node, parts if plain else [self._value(place, p, hashed) for p in parts])
            if not plain and isinstance(node, dict | set):
                self._keyed.append((node, len(parts) // (1 + isinstance(node, dict))))

    def _attributes(self, place: str, key: Any, encoded: Any, hashed: bool) -> dict[str, Any]:
        """Return an instance's attributes, and the defaults of fields that its class has gained."""
        found = {name: self._value(place, one, hashed) for name, one in (encoded or {}).items()}
        kind, title, stored = (None, "", ()) if type(key) is str else self._classes[place][key]
        declared = {} if kind is None else shapes.declared(kind)
        if kind is None or [*declared] == stored:
            return found
        for name in stored:
            if name in found and name not in declared:
                raise PayloadError(f"`{title}` no longer has the stored `{name}`; {_KEEP}")
        for name, default in declared.items():
            if name not in stored and name not in found and default is not OPTIONAL:
                if default is REQUIRED:
                    raise PayloadError(
                        f"the new `{title}.{name}` has no constant default of a dataclass, struct "
                        f"or named tuple, so stored values would lack it; {_KEEP}"
                    )
                found[name] = default.copy() if type(default) in (list, dict, set) else default
        return found

    def _value(self, place: str, encoded: Any, hashed: bool = False) -> Any:
        """Decode a reference. With `hashed`, complete what the value's hash may depend on."""
        if type(encoded) is not list:
            return encoded
        key = encoded[0]
        if key == _NODE:
            node = self._nodes[encoded[2] if len(encoded) > 2 else place][encoded[1]]
            if hashed and cast(Any, type(node)).__hash__ is not object.__hash__:
                self._fill(node, hashed)
            return node
        if key == _OWNER:
            return self._owner
        if key == _CLASS:
            name = encoded[1]
            if type(name) is str:
                return _BY_NAME[name]
            kind, title, _ = self._classes[place][name]
            return Record(title, {}) if kind is None else kind
        if key == _INTEGER:
            return from_bytes(encoded[1])
        if key == _TEXT:
            return encoded[1].decode(errors="surrogatepass")
        given = encoded[2:]
        keys = len(given) if key == "frozenset" else len(given) // 2 if key == "frozendict" else 0
        parts = [self._value(place, part, hashed or at < keys) for at, part in enumerate(given)]
        if type(key) is str:
            value = STANDARD[_BY_NAME[key]].make(*parts)
            if keys:
                self._keyed.append((value, keys))
            return value
        kind, title, _ = self._classes[place][key]
        attributes = self._attributes(place, key, encoded[1], hashed)
        if kind is None:
            return Record(title, attributes or {"value": parts[-1]})
        if (place, key) in self._flags:
            _check_flag(kind, parts[0], self._flags[place, key])
        value = _immutable(kind, shape_of(kind), parts, attributes)
        if parts and not issubclass(kind, enum.Enum):
            self._sharing.append((value, parts[0]))
        return value


_KEEP: Final = "keep the old class, and convert its values in a new version"


def _check_flag(kind: Any, value: int, members: Mapping[str, bytes]) -> None:
    """Raise `PayloadError` if a stored flag's bits no longer stand for the same members."""
    stored = {name: from_bytes(data) for name, data in members.items()}
    now = {name: one.value for name, one in getattr(kind, "__members__", {}).items()}
    unexplained = value
    for name in sorted(stored, key=lambda name: stored[name].bit_count()):  # combinations last
        if stored[name] & unexplained and stored[name] & value == stored[name]:
            if now.get(name) != stored[name]:
                raise PayloadError(
                    f"`{kind.__name__}.{name}` was stored as {stored[name]}, and no longer has "
                    f"that value; add members of a flag at the end, or {_KEEP}"
                )
            unexplained &= ~stored[name]


def _immutable(kind: Any, shape: Shape, parts: list[Any], attributes: dict[str, Any]) -> object:
    """Return an enum's member, or a named tuple."""
    if issubclass(kind, enum.Enum):
        try:
            return shape.make(*parts)
        except KeyError:
            raise PayloadError(f"`{kind.__name__}` has no member {parts[0]}; {_KEEP}") from None
    value = shape.make(*(attributes.pop(name) for name in kind._fields))
    for name, part in attributes.items():
        shapes.assign(value, name, part)
    return value


@contextmanager
def _errors(prefix: str = "") -> Iterator[None]:
    """Raise `PayloadError` for whatever a class's `__hash__` or `__eq__` raises, too."""
    try:
        yield
    except PayloadError as error:
        raise PayloadError(f"{prefix}{error}") from None
    except Exception as error:
        raise PayloadError(f"{prefix}{type(error).__name__}: {error!s:.200}") from None


def save(
    attributes: Mapping[str, object],
    *,
    comparing: bool = False,
    owner: object = None,
    omitted: Omitted | None = None,
) -> dict[str, bytes]:
    """Encode each attribute of `owner`; `PayloadError` names one that cannot be encoded."""
    sentinels = shapes.sentinels(owner)
    writer = _Writer(owner, comparing, sentinels)
    saved = writer.write_all(attributes)
    if not comparing and (shared := writer.shared_dicts()):
        saved = _Writer(owner, comparing, sentinels, shared).write_all(attributes)
    if omitted is not None:
        omitted |= writer.omitted
    return saved


def restore(
    saved: Mapping[str, bytes], owner: object = None, *, live: bool = False
) -> dict[str, Any]:
    """Return the attributes that `save` encoded, for a new `owner`; raises `PayloadError`.

    A `live` owner gets the program's own constants, and any other gets copies.
    """
    with _errors():
        if any(data[:1] != _MARK for data in saved.values()):
            return legacy_state.restore(saved)
        values = _Reader(saved, owner, strict=True, live=live).read()
    return {name: values[name] for name in saved}


def dumps(value: Any) -> bytes:
    """Encode arguments or a result; raises `PayloadError`.

    Two kinds of values are sent as payloads: those that are plain MessagePack, for speed, and
    those that only a payload can hold, such as a time with a library's time zone.
    """
    if type(value) in ATOMS or _are_plain_arguments(value):
        try:
            return _write(value)
        except OverflowError, UnicodeError:
            pass
    try:
        return _Writer(None, False, ()).write("", value)
    except PayloadError as error:
        try:
            return _PAYLOAD + payloads.encode(value, keep_order=True)
        except PayloadError:
            raise error from None


def _are_plain_arguments(value: Any) -> bool:
    if type(value) is not list or len(value) != 2:
        return False
    positional, named = value
    if type(positional) is not list or type(named) is not dict:
        return False
    return ATOMS.issuperset(map(type, (*positional, *named, *named.values())))


def loads(data: bytes) -> Any:
    """Return what `dumps` encoded; raises `PayloadError`.

    A bare payload must mean what it does to a node that knows only format 1, which constructs.
    """
    if data[:1] != _MARK:
        return payloads.decode(data, construct=True)
    if data[:2] == _PAYLOAD:
        return payloads.decode(data[2:])
    with _errors():
        return _Reader({"": data}, None, strict=False).read()[""]
