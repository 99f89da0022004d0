"""Packs and unpacks the payloads in requests, outputs, questions, answers and constants.

A protocol holds packed values only (payloads.py). Whatever gives it an application's values, or
gives an application its values, converts them here. A value without payloads is returned as it is.
"""

from collections.abc import Callable, Mapping
from functools import lru_cache, partial
from operator import is_
from typing import Any, Final

from accordant_runtime.contract import Module, NodeId
from accordant_runtime.frozen import FrozenMap
from accordant_runtime.payloads import PREFIX, Hashable, fields_of, pack, unpack
from accordant_runtime.roster import nodes
from accordant_runtime.types import (
    ClassShape,
    ListShape,
    MapShape,
    OpaqueShape,
    OptionShape,
    SetShape,
    Shape,
    TupleShape,
    Types,
    UnionShape,
)

type Convert = Callable[[Any], Any]


class Boundary:
    """Converts the values of one module. Those of a wrong type are left for the type check."""

    def __init__(self, module: Module, pack: Convert = pack) -> None:
        types = Types(module)
        tables = module.REQUESTS, module.OUTPUTS, module.QUESTIONS, module.MESSAGES
        shapes = [types.of_class(class_) for table in tables for class_ in table.values()]
        self._pack = {shape.make: converter(shape, pack) for shape in shapes}
        self._unpack = {shape.make: converter(shape, unpack) for shape in shapes}
        self._answers = {name: converter(shape, pack) for name, shape in types.answers().items()}

    def pack(self, message: Any) -> Any:
        """Return a request, output, question or message as the protocol holds it."""
        convert = self._pack.get(type(message))
        return message if convert is None else convert(message)

    def unpack(self, message: Any) -> Any:
        """Return a request, output, question or message as an application sees it."""
        convert = self._unpack.get(type(message))
        return message if convert is None else convert(message)

    def pack_answer(self, question: str, answer: object) -> Any:
        """Return the answer to the named question as the protocol holds it."""
        convert = self._answers.get(question)
        return answer if convert is None else convert(answer)


boundary_of: Final[Callable[..., Boundary]] = lru_cache(maxsize=16)(Boundary)
"""Returns the `Boundary` of a module, made once."""


def pack_unhashable(value: Any) -> Any:
    """Pack a constant for `simulate`, whose nodes can hold most hashable values as they are."""
    try:
        hash(value)
    except TypeError:
        return pack(value)
    return pack(value) if _has_frozendict(value) else value


def _has_frozendict(value: Any) -> bool:
    """A schedule would take one for a map, and equal ones can differ in their `repr`."""
    if isinstance(value, str | bytes | int | frozendict):
        return isinstance(value, frozendict)
    if isinstance(value, tuple | frozenset):
        return any(map(_has_frozendict, value))
    return any(_has_frozendict(getattr(value, name, 0)) for name in fields_of(type(value)) or ())


def pack_simulated(value: Any) -> Any:
    """Pack a part of a request or an answer for `simulate`."""
    return pack(value) if type(value) is bytes else pack_unhashable(value)


def pack_setting(value: Any) -> Any:
    """Pack a constant or a fixed answer, unless it is packed or written as in a cluster file."""
    packed = type(value) is bytes and value.startswith(PREFIX)
    return value if packed or _is_file_form(value) else pack(value)


def _is_file_form(value: Any, room: int = 32) -> bool:
    """Whether a value is how a cluster file writes a tuple, bytes or an integer."""
    if isinstance(value, list | tuple):
        return room > 0 and all(
            _is_file_form(part, room - 1) or isinstance(part, str | bytes | int | float)
            for part in value
        )
    return isinstance(value, dict) and value.keys() in ({"bytes"}, {"hex"})


def pack_constants(
    module: Module, cluster: Any, given: Mapping[NodeId, Mapping[str, object]]
) -> dict[NodeId, dict[str, object]]:
    """Return the constants of nodes with their payloads packed."""
    found = {node: dict(constants) for node, constants in given.items()}
    types, roles = Types(module), nodes(module, cluster)
    for node in found.keys() & roles.keys():
        role: Any = module.ROLES[roles[node]]
        shapes = types.constants(role)
        for name, value in given[node].items():
            if (shape := shapes.get(role.VARIABLES.get(name, name))) is not None:
                found[node][name] = converted(shape, pack_unhashable, value)
    return found


def converted(shape: Shape, leaf: Convert, value: Any) -> Any:
    """Return `value` with `leaf` applied to its opaque parts."""
    convert = converter(shape, leaf)
    return value if convert is None else convert(value)


def converter(shape: Shape, leaf: Convert) -> Convert | None:
    """Return what applies `leaf` to the opaque parts of a value; None if `shape` has none."""
    match shape:
        case OpaqueShape():
            return leaf
        case OptionShape(content=content):
            some = converter(content, leaf)
            return some and (lambda value: None if value is None else some(value))
        case ClassShape(ordered=False):
            return _class(shape, leaf)
        case UnionShape(cases=cases):
            by_class = {case.make: c for case in cases if (c := converter(case, leaf))}
            return (lambda v: by_class.get(type(v), _same)(v)) if by_class else None
        case TupleShape(parts=parts):
            each = [converter(part, leaf) or _same for part in parts]

            def convert_tuple(value: Any) -> Any:
                if not isinstance(value, tuple | list) or len(value) != len(each):
                    return value
                return _rebuilt(value, [c(v) for c, v in zip(each, value, strict=True)])

            return convert_tuple if any(c is not _same for c in each) else None
        case ListShape(element=element):
            item = converter(element, leaf)
            return item and partial(_each, item)
        case SetShape(element=element):
            member = converter(element, _hashable(leaf))
            return member and partial(_each, member)
        case MapShape():
            return _map(shape, leaf)
    return None


def _class(shape: ClassShape, leaf: Convert) -> Convert | None:
    make, names = shape.make, shape.names
    pairs = zip(names, shape.parts, strict=True)
    needed = [(name, c) for name, part in pairs if (c := converter(part, leaf))]

    def convert_fields(value: Any) -> Any:
        if type(value) is not make:
            return value
        changed = {}
        for name, convert in needed:
            old = getattr(value, name)
            if (new := convert(old)) is not old:
                changed[name] = new
        if not changed:
            return value
        return make(*[changed[n] if n in changed else getattr(value, n) for n in names])

    return convert_fields if needed else None


def _map(shape: MapShape, leaf: Convert) -> Convert | None:
    key = converter(shape.key, _hashable(leaf)) or _same
    part = converter(shape.value, leaf) or _same

    def convert_entries(value: Any) -> Any:
        if not isinstance(value, Mapping):
            return value
        keys, parts = list(map(key, value)), list(map(part, value.values()))
        if all(map(is_, keys, value)) and all(map(is_, parts, value.values())):
            return value
        return (FrozenMap if shape.frozen else dict)(zip(keys, parts, strict=True))

    return None if key is _same and part is _same else convert_entries


def _hashable(leaf: Convert) -> Convert:
    def convert(value: Any) -> Any:
        found = leaf(value)
        if found is value:
            return found
        try:
            hash(found)
        except TypeError:
            return Hashable(found)
        return found

    return convert


def _each(convert: Convert, value: Any) -> Any:
    if not isinstance(value, tuple | list | set | frozenset):
        return value
    return _rebuilt(value, list(map(convert, value)))


def _rebuilt(value: Any, parts: list[Any]) -> Any:
    """Return a collection like `value` with these parts."""
    if all(map(is_, parts, value)):
        return value
    if isinstance(value, set | frozenset):
        return frozenset(parts)
    return parts if isinstance(value, list) else tuple(parts)


def _same(value: Any) -> Any:
    return value
