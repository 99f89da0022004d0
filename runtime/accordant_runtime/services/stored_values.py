"""The stored form of values whose types grow from version to version.

A record keeps the form that it had when its variable was first stored. A field that was added later
is left out while it has the default with which it was added. So a value has one text in all
versions that can represent it, no row is rewritten, and a key keeps its id. Reading is exact: a
version refuses a field, member or case that it lacks.

The identity has the `Fields` of each record that has changed, by its path within its variable. An
entry stays if a later version undoes the change, since the version before that may still run.

See docs/reference/runtime/databases.md.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from accordant_runtime.codec import Codec, CodecError, Json
from accordant_runtime.contract import Module, field_defaults
from accordant_runtime.integers import show
from accordant_runtime.plain_json import PlainCodec
from accordant_runtime.services.stored_identity import Fields
from accordant_runtime.types import (
    ClassShape,
    EnumShape,
    ListShape,
    MapShape,
    OptionShape,
    SetShape,
    Shape,
    TupleShape,
    UnionShape,
    default,
    inside,
)


def differ(old: Shape, new: Shape) -> bool:
    """Whether two versions of a type differ in their fields, members or cases."""

    def outline(shape: Shape) -> object:
        if isinstance(shape, EnumShape):
            return [member.value for member in shape.enum]
        return type(shape), getattr(shape, "names", None)

    return [*map(outline, inside(old))] != [*map(outline, inside(new))]


def grown(
    module: Module, old: Shape, new: Shape, recorded: Mapping[str, Fields]
) -> dict[str, Fields]:
    """Return what to record for a variable whose type grows to `new`, which is that of `module`.

    Raises `CodecError` if the stored names of a record's fields are not distinct.
    """
    before, known = dict(_records(old)), by_class(old, recorded)
    plain, defaults = PlainCodec(module), field_defaults(module)
    found = {}
    for path, record in _records(new):
        names = field_names(record)
        if len(set(names)) < len(names):
            raise CodecError(f"two fields of `{record.make.__name__}` differ only in underscores")
        if path not in before:
            continue
        fields = known.get(before[path].make) or Fields(field_names(before[path]), {})
        added, declared = dict(fields.added), defaults.get(record.make, {})
        for name, attribute, part in zip(names, record.names, record.parts, strict=True):
            if name not in fields.first and name not in added:
                value = declared[attribute] if attribute in declared else default(part)
                added[name] = plain.encode(part, value)
        if fields.first != names or before[path].make in known:
            found[path] = Fields(fields.first, added)
    return found


def unrecorded(shape: Shape, recorded: Mapping[str, Fields]) -> dict[str, Fields]:
    """Return entries for the records within a type that have several fields and no entry."""
    known = by_class(shape, recorded)
    return {
        path: Fields(names, {})
        for path, record in _records(shape)
        if record.make not in known
        for names in (field_names(record),)
        if 1 < len(names) == len(set(names))
    }


class StoredCodec(PlainCodec):
    """The plain JSON of one variable, which has the `shape` and the `recorded` fields."""

    def __init__(self, module: Module, shape: Shape, recorded: Mapping[str, Fields]) -> None:
        super().__init__(module)
        self._changed = by_class(shape, recorded)
        self._defaults: dict[tuple[type, str], object] = {}
        self.positional = _Positional(module, self) if self._changed else self._codec

    def stored_fields(self, value: Any) -> tuple[list[str], list[str]] | None:
        """Return the attributes of a changed record's first fields, and of the added ones to store.

        None if the value is no such record.
        """
        if (fields := self._changed.get(type(value))) is None:
            return None
        shape = self.types.of_class(type(value))
        own = dict(zip(field_names(shape), shape.names, strict=True))
        added = [
            own[name]
            for name in fields.added
            if name in own and getattr(value, own[name]) != self._default(shape, name)
        ]
        return [own[name] for name in fields.first], added

    def _default(self, shape: ClassShape, name: str) -> object:
        if (shape.make, name) not in self._defaults:
            part = shape.parts[field_names(shape).index(name)]
            data = self._changed[shape.make].added[name]
            self._defaults[shape.make, name] = self.decode(part, data)
        return self._defaults[shape.make, name]

    def _fields(self, shape: ClassShape, value: Any) -> dict[str, Json]:
        whole = super()._fields(shape, value)
        if (stored := self.stored_fields(value)) is None:
            return whole
        return {_name(one): whole[_name(one)] for part in stored for one in part}

    def decode(self, shape: Shape, data: Json) -> Any:
        """Return the value of `shape` that `data` stands for. Names must match exactly."""
        if isinstance(shape, EnumShape):
            return self._codec.decode(shape, data)
        return super().decode(shape, data)

    def _case(self, shape: UnionShape, data: Json) -> Any:
        label = next(iter(data), None) if isinstance(data, dict) else data
        if label not in shape.names:
            raise CodecError(f"{show(data):.200} is no case of {shape.name}")
        return super()._case(shape, data)

    def _record(self, shape: ClassShape, data: Json) -> Any:
        fields = self._changed.get(shape.make)
        if fields is not None and isinstance(data, list):
            data = _named(fields, data)
        if not isinstance(data, dict):
            return super()._record(shape, data)
        names = field_names(shape)
        if unknown := data.keys() - names:
            raise CodecError(f"`{shape.make.__name__}` has no field `{min(unknown)}`")
        if fields is None:
            return super()._record(shape, data)
        if missing := set(fields.first) - data.keys():
            raise CodecError(f"`{shape.make.__name__}` needs the field `{min(missing)}`")
        values = (
            self.decode(part, data[name]) if name in data else self._default(shape, name)
            for name, part in zip(names, shape.parts, strict=True)
        )
        return shape.make(*values)


class _Positional(Codec):
    """Writes a changed record as its first fields, and then an object with added ones, if any."""

    def __init__(self, module: Module, stored: StoredCodec) -> None:
        super().__init__(module)
        self._stored = stored

    def encode(self, value: object) -> Json:
        if (stored := self._stored.stored_fields(value)) is None:
            return super().encode(value)
        first, added = stored
        data = [self.encode(getattr(value, one)) for one in first]
        if added:
            data.append({_name(one): self.encode(getattr(value, one)) for one in added})
        return {self._cases[type(value)]: data} if type(value) in self._cases else data


def _named(fields: Fields, data: list[Json]) -> dict[str, Json]:
    """Return the fields of a record in positional form, by their names."""
    named = dict(zip(fields.first, data, strict=False))
    match data[len(fields.first) :]:
        case []:
            return named
        case [dict(added)]:
            return named | added
    raise CodecError(f"{show(data):.200} has too many fields")


def _name(attribute: str) -> str:
    return attribute.rstrip("_") or attribute


def field_names(record: ClassShape) -> tuple[str, ...]:
    """Return the names under which the fields of a record are stored."""
    return tuple(map(_name, record.names))


def by_class(shape: Shape, recorded: Mapping[str, Fields]) -> dict[type, Fields]:
    """Return the `recorded` fields of the records within a type, by their classes."""
    return {record.make: recorded[path] for path, record in _records(shape) if path in recorded}


def _records(shape: Shape, path: str = "") -> Iterator[tuple[str, ClassShape]]:
    """Yield the records and cases within a type, each with a path that all versions give it."""
    parts: Mapping[str, Shape]
    match shape:
        case ClassShape(ordered=False):
            yield path, shape
            parts = dict(zip(field_names(shape), shape.parts, strict=True))
        case UnionShape():
            parts = dict(zip(shape.names, shape.cases, strict=True))
        case TupleShape():
            parts = {str(index): part for index, part in enumerate(shape.parts)}
        case MapShape():
            parts = {"key": shape.key, "value": shape.value}
        case SetShape() | ListShape():
            parts = {"element": shape.element}
        case OptionShape():
            parts = {"content": shape.content}
        case _:
            parts = {}
    for name, part in parts.items():
        yield from _records(part, f"{path}/{name}")
