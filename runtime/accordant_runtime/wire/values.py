"""Values of a module's types between Python and MessagePack, checked by type on the way in.

What comes from outside is decoded by msgspec against a type that is derived from the shape: a node
is one of the cluster's names, a number is in range, an enum has that member, a tuple that many
parts. So nothing gets to a handler that its annotation does not allow. msgspec gives tuples,
numbers, strings; what Python has classes for (records, ordered values, sets of them) is converted
afterwards. A conversion that would change nothing is None, so that the common message costs no
call.

A value of the type `int` is a MessagePack integer if it fits one, and otherwise bytes in two's
complement. Its size is limited in both directions (`integers.py`).

A list or set is an array, a map an array of pairs, and the case of a union an array of its position
and its fields. Types are not recursive, so only opaque values need a limit on their depth.

An opaque value is a `str`, `int` of 64 bits, `bytes`, `bool`, finite `float`, or a tuple of these.
(NaN does not equal itself, and JSON, in which traces are written, has no word for the rest.)
"""

import math
from collections.abc import Callable, Mapping, Sequence
from functools import partial, reduce
from operator import attrgetter, or_
from typing import Annotated, Any, Final, Literal, assert_never

import msgspec

from accordant_runtime.contract import NodeId
from accordant_runtime.frozen import FrozenMap
from accordant_runtime.integers import MESSAGE_BITS, PACKED, from_bytes, to_bytes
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
    has_default,
)

type Convert = Callable[[Any], Any]

type Nodes = Mapping[NodeId, str] | Sequence[NodeId]
"""The nodes of a cluster with their roles. Names alone are taken for nodes of any role."""

HIGHEST: Final = 2**63 - 1
"""The highest counter or number of an ordered value that can always be sent (number_limits.py)."""

BOUNDED: Final[Any] = Annotated[int, msgspec.Meta(ge=0, le=HIGHEST)]
UNBOUNDED: Final[Any] = Annotated[int, msgspec.Meta(ge=0)]
"""Types of a number on the wire."""

_PLAIN: Final = frozenset({str, int, bytes, bool})
_DEEPEST: Final = 32
"""How deep the tuples of an opaque value may be nested."""


class UnfitError(ValueError):
    """A value has the right MessagePack type and still is none of its declared type."""


# --- the type that msgspec decodes ---------------------------------------------------------------


def wire_type(shape: Shape, nodes: Nodes, number: Any = BOUNDED) -> Any:
    """Return the type that values of `shape` have on the wire, in a cluster of `nodes`.

    `number` is that of counters and of the numbers of ordered values.
    """
    match shape:
        case BoolShape():
            return bool
        case IntShape():
            return number
        case IntegerShape():
            return int | bytes
        case NodeShape(roles=roles):
            return Literal[_names(roles, nodes)]
        case OpaqueShape():
            return Any  # msgspec has no union of `str` and `bytes`; `opaque` checks it
        case EnumShape(enum=members):
            return members
        case ClassShape(ordered=True, parts=(_, NodeShape(roles=roles))):
            # The least value of an ordered type has no owner.
            owner: Any = Literal[(*_names(roles, nodes), "")]
            return tuple.__class_getitem__((number, owner))
        case TupleShape(parts=parts) | ClassShape(parts=parts):
            return tuple.__class_getitem__(tuple(wire_type(part, nodes, number) for part in parts))
        case OptionShape(content=content):
            return wire_type(content, nodes, number) | None
        case SetShape(element=element):
            return list.__class_getitem__(wire_type(element, nodes, number))
        case ListShape(element=element):
            return tuple.__class_getitem__((wire_type(element, nodes, number), ...))
        case MapShape():
            return wire_type(pairs_of(shape), nodes, number)
        case UnionShape(names=names, cases=cases):
            structs = [
                msgspec.defstruct(
                    name,
                    [
                        (f"f{i}", wire_type(part, nodes, number))
                        for i, part in enumerate(case.parts)
                    ],
                    tag=tag,
                    array_like=True,
                    forbid_unknown_fields=True,
                )
                for tag, (name, case) in enumerate(zip(names, cases, strict=True))
            ]
            return reduce(or_, structs)
        case _:
            assert_never(shape)


def pairs_of(shape: MapShape) -> ListShape:
    """Return the shape of a map's entries, as which it travels."""
    return ListShape(TupleShape((shape.key, shape.value)))


def case_of(value: Any) -> tuple[int, tuple[Any, ...]]:
    """Return the position and the fields of a union's case that was decoded."""
    return value.__struct_config__.tag, msgspec.structs.astuple(value)


def _names(roles: tuple[str, ...], nodes: Nodes) -> tuple[NodeId, ...]:
    """Return the names of the nodes of some roles."""
    if isinstance(nodes, Mapping):
        return tuple(node for node, role in nodes.items() if role in roles)
    return tuple(nodes)


# --- from there to Python ------------------------------------------------------------------------


def from_wire(shape: Shape) -> Convert | None:
    """Return what makes a value of `shape` of one that was decoded; None: it is one already."""
    match shape:
        case BoolShape() | IntShape() | NodeShape() | EnumShape():
            return None
        case IntegerShape():
            return _unpack_integer
        case OpaqueShape():
            return opaque
        case TupleShape(parts=parts):
            inner = _parts([from_wire(part) for part in parts])
            return None if inner is None else lambda value: tuple(inner(value))
        case ClassShape(make=make, ordered=ordered, parts=parts):
            if ordered:
                return _ordered(make, len(parts))
            convert = _parts([from_wire(part) for part in parts])
            if convert is None:
                return lambda value: make(*value)
            return lambda value: make(*convert(value))
        case OptionShape(content=content):
            some = from_wire(content)
            return None if some is None else lambda value: None if value is None else some(value)
        case SetShape(element=element):
            each = from_wire(element)
            if each is None:
                return frozenset
            return lambda value: frozenset([each(one) for one in value])
        case ListShape(element=element):
            item = from_wire(element)
            return None if item is None else lambda value: tuple([item(one) for one in value])
        case MapShape():
            return _map_from_wire(shape)
        case UnionShape(cases=cases):
            return partial(_unpack_case, [from_wire(case) for case in cases])
        case _:
            assert_never(shape)


def _map_from_wire(shape: MapShape) -> Convert:
    """Return what makes a map of decoded pairs, without the entries that have the default value."""
    convert_key, convert_value = from_wire(shape.key), from_wire(shape.value)
    sparse = has_default(shape.value)
    absent = default(shape.value) if sparse else None

    def unpack_map(pairs: Any) -> Any:
        entries = {}
        for key, value in pairs:
            converted = key if convert_key is None else convert_key(key)
            entries[converted] = value if convert_value is None else convert_value(value)
        if len(entries) < len(pairs):
            raise UnfitError("a map with a repeated key")
        if sparse and absent in entries.values():
            entries = {key: value for key, value in entries.items() if value != absent}
        return FrozenMap(entries)

    return unpack_map


def _unpack_case(converts: Sequence[Any], value: Any) -> Any:
    index, parts = case_of(value)
    return converts[index](parts)


def opaque(value: Any, depth: int = 0) -> Any:
    """Return an opaque value of what was decoded: its lists are tuples; `ValueError` if none."""
    kind = type(value)
    if kind in _PLAIN:
        return value
    if kind is tuple or kind is list:
        if depth == _DEEPEST:
            raise UnfitError(f"an opaque value nested deeper than {_DEEPEST}")
        return tuple([opaque(part, depth + 1) for part in value])
    if kind is float and math.isfinite(value):
        return value
    what = str(value) if kind is float else f"a {kind.__name__}"  # which may be very long
    raise UnfitError(f"{what} is not a valid opaque value")


def _unpack_integer(value: int | bytes) -> int:
    return value if isinstance(value, int) else _limited(from_bytes(value), MESSAGE_BITS)


def _limited(number: int, bits: int) -> int:
    if number.bit_length() > bits:
        raise UnfitError(f"an integer of {number.bit_length()} bits; the limit is {bits}")
    return number


def _ordered(make: Any, size: int) -> Convert:
    # The size is checked by msgspec; the class's own constructor would cost three times as much.
    made: Convert = partial(tuple.__new__, make)
    if size == 1:
        return made

    def owned(value: Any) -> Any:
        number, owner = value
        if (not owner) != (not number):
            raise UnfitError(f"number {number} with the owner {owner!r}")
        return made(value)

    return owned


def _parts(converts: list[Convert | None]) -> Convert | None:
    """Return what converts a tuple, to a list, part by part; None if there is nothing to do."""
    needed = [(index, convert) for index, convert in enumerate(converts) if convert is not None]
    if not needed:
        return None

    def convert_parts(value: Any) -> list[Any]:
        parts = list(value)
        for index, convert in needed:
            parts[index] = convert(parts[index])
        return parts

    return convert_parts


# --- and back ------------------------------------------------------------------------------------


def to_wire(shape: Shape, bits: int = MESSAGE_BITS) -> Convert | None:
    """Return what makes a value for msgspec's encoder of one of `shape`; None: it is one.

    The conversion raises `UnfitError` for a value of the type `int` with more than `bits`.
    """
    match shape:
        case BoolShape() | IntShape() | NodeShape() | EnumShape() | OpaqueShape():
            return None
        case IntegerShape():
            return partial(_pack_integer, bits)
        case TupleShape(parts=parts):
            return _parts([to_wire(part, bits) for part in parts])
        case ClassShape(ordered=ordered, parts=parts):
            return None if ordered else fields(shape, bits)
        case OptionShape(content=content):
            some = to_wire(content, bits)
            return None if some is None else lambda value: None if value is None else some(value)
        case SetShape(element=element) | ListShape(element=element):
            each = to_wire(element, bits)
            return None if each is None else lambda value: [each(one) for one in value]
        case MapShape():
            pairs = to_wire(pairs_of(shape), bits) or list
            return lambda value: pairs(value.items())
        case UnionShape(cases=cases):
            return partial(_pack_case, shape, [fields(case, bits) for case in cases])
        case _:
            assert_never(shape)


def _pack_case(shape: UnionShape, converts: Sequence[Convert], value: object) -> list[Any]:
    index = shape.index(value)
    return [index, *converts[index](value)]


def _pack_integer(bits: int, value: object) -> int | bytes:
    if not isinstance(value, int) or isinstance(value, bool):
        raise UnfitError(f"expected an integer, got `{type(value).__name__}`")
    number = int(value)  # for a subclass, `in` would walk through the whole range
    return number if number in PACKED else to_bytes(_limited(number, bits))


def fields(shape: ClassShape, bits: int = MESSAGE_BITS) -> Convert:
    """Return what makes a sequence of the fields of a message or record, for the encoder."""
    names = shape.names
    if not names:
        return lambda message: ()
    convert = _parts([to_wire(part, bits) for part in shape.parts])
    get = attrgetter(*names)
    if len(names) == 1:
        if convert is None:
            return lambda message: (get(message),)
        return lambda message: convert((get(message),))
    if convert is None:
        return get
    return lambda message: convert(get(message))
