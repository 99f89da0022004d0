"""Converting values between two versions of a spec, by the names of fields, members and cases.

A field that the target lacks is dropped. One that the source lacks gets its declared default, or
else the default of its type. A member or case that the target lacks cannot be represented.
"""

from collections.abc import Callable, Iterator, Mapping
from operator import attrgetter
from typing import Any

from accordant_runtime.contract import Message, Module, field_defaults
from accordant_runtime.types import (
    ClassShape,
    EnumShape,
    ListShape,
    MapShape,
    OpaqueShape,
    OptionShape,
    SetShape,
    Shape,
    TupleShape,
    Types,
    UnionShape,
    default,
    frozen_map,
    has_default,
    inside,
)

type Convert = Callable[[Any], Any]


class Unrepresentable(ValueError):
    """The target version has no value that corresponds to this one."""


def same(value: Any) -> Any:
    """Return `value`: the conversion of types that have no classes of their own."""
    return value


class Conversion:
    """Converts the values of the module `source` to those of the module `target`.

    `pairs` maps the classes of messages, requests, outputs, questions and timers to their
    counterparts; by default these are the ones with the same name. With `options`, a value of `T`
    corresponds to one of `option T`.
    """

    def __init__(
        self,
        source: Module,
        target: Module,
        pairs: Mapping[type, type] | None = None,
        options: bool = False,
    ) -> None:
        self.source, self.target = Types(source), Types(target)
        self._defaults = field_defaults(target)
        self._options = options
        self._events = {
            one: self.of(self.source.of_class(one), self.target.of_class(other))
            for one, other in (dict(_namesakes(source, target)) if pairs is None else pairs).items()
        }

    def __call__(self, event: Message) -> Message | None:
        """Return a message, request, output or timer; None if the target cannot represent it."""
        convert = self._events.get(type(event))
        try:
            return None if convert is None else convert(event)
        except Unrepresentable:
            return None

    def of(self, source: Shape, target: Shape) -> Convert:
        """Return the function that converts values of a shape; it raises `Unrepresentable`."""
        match source, target:
            case EnumShape(), EnumShape():
                members = {member.value: member for member in target.enum}
                return lambda value: _lookup(members, value.value)
            case ClassShape(), ClassShape() if source.ordered == target.ordered:
                return self._class(source, target)
            case UnionShape(), UnionShape():
                targets = dict(zip(target.names, target.cases, strict=True))
                cases = {
                    case.make: self._class(case, targets[name])
                    for name, case in zip(source.names, source.cases, strict=True)
                    if name in targets
                }
                return lambda value: _lookup(cases, type(value))(value)
            case TupleShape(), TupleShape() if len(source.parts) == len(target.parts):
                parts = list(map(self.of, source.parts, target.parts))
                if all(part is same for part in parts):
                    return same
                return lambda value: tuple([p(v) for p, v in zip(parts, value, strict=True)])
            case OptionShape(), OptionShape():
                content = self.of(source.content, target.content)
                return same if content is same else lambda v: None if v is None else content(v)
            case SetShape(), SetShape():
                element = self.of(source.element, target.element)
                return frozenset if element is same else lambda v: frozenset(map(element, v))
            case ListShape(), ListShape():
                item = self.of(source.element, target.element)
                return same if item is same else lambda value: tuple(map(item, value))
            case MapShape(), MapShape():
                return self._map(source, target)
            case _, OptionShape() if self._options:
                return self.of(source, target.content)
            case OptionShape(), _ if self._options:
                present = self.of(source.content, target)
                return lambda value: _refuse(value) if value is None else present(value)
            case (ClassShape(), _) | (TupleShape(), _):
                return _refuse
            case OpaqueShape(), OpaqueShape():
                return same
        return same if type(source) is type(target) else _refuse

    def _class(self, source: ClassShape, target: ClassShape) -> Convert:
        declared = self._defaults.get(target.make, {})
        fields: list[tuple[Convert, Convert]] = []
        for name, shape in zip(target.names, target.parts, strict=True):
            if (known := namesake(name, source.names, target.names)) is not None:
                part = source.parts[source.names.index(known)]
                fields.append((attrgetter(known), self.of(part, shape)))
            elif name in declared or (has_default(shape) and not target.ordered):
                value = declared[name] if name in declared else default(shape)
                fields.append((_constant(value), same))
            else:
                return _refuse
        make = target.make
        return lambda value: make(*[convert(read(value)) for read, convert in fields])

    def _map(self, source: MapShape, target: MapShape) -> Convert:
        key, entry = self.of(source.key, target.key), self.of(source.value, target.value)

        def convert(value: Mapping[Any, Any]) -> Any:
            entries = {key(k): entry(v) for k, v in value.items()}
            if len(entries) < len(value):
                raise Unrepresentable("two keys of a map become equal")
            return frozen_map(target, entries.items()) if target.frozen else entries

        return convert


def is_alike(one: Shape, other: Shape) -> bool:
    """Whether values of two shapes differ in nothing but the identity of their classes."""

    def outline(shape: Shape) -> object:
        size = len(shape.parts) if isinstance(shape, TupleShape) else None
        return type(shape), size, getattr(shape, "names", None)

    return list(map(outline, inside(one))) == list(map(outline, inside(other)))


def namesake(name: str, others: tuple[str, ...], own: tuple[str, ...]) -> str | None:
    """Return the field among `others` that has the same name in the spec as `name` among `own`.

    A Python name has trailing underscores where it would collide, which may differ by version.
    """
    if name in others:
        return name
    alike = (other for other in others if other.rstrip("_") == name.rstrip("_"))
    return next((other for other in alike if other not in own), None)


def _namesakes(source: Module, target: Module) -> Iterator[tuple[type, type]]:
    for table in ("MESSAGES", "REQUESTS", "OUTPUTS", "QUESTIONS", "TIMERS"):
        ours, theirs = getattr(source, table), getattr(target, table)
        yield from ((class_, theirs[name]) for name, class_ in ours.items() if name in theirs)


def _constant(value: object) -> Convert:
    return lambda _: value


def _lookup(table: Mapping[Any, Any], key: Any) -> Any:
    if key not in table:
        raise Unrepresentable(f"it has no `{getattr(key, '__name__', key)}`")
    return table[key]


def _refuse(value: Any) -> Any:
    raise Unrepresentable("it has another type there")
