"""The types of a module's values, read from its table `TYPES`.

In `TYPES`, a type is `"bool"`, `"int"`, a key of the table, `("option", T)`, `("set", T)`,
`("list", T)`, `("map", K, V)` or `("tuple", T, U, …)`. Names are the Python names. The runtime
refuses a module with a type that it does not know.

- `("node", role, …)`: The id of a node of one of these roles, which are keys of `ROLES`.
- `("opaque",)`, `("counter",)`, `("enum",)`: A type of that kind. A role's states are an enum.
- `("integer", n, …)`: Under the key `"int"`: the integer literals of the spec, around which tests
  draw their values.
- `("ordered",)`, `("ordered", owner)`: An ordered type; `owner` is the type of its owner's id.
- `("record", {field: T, …})`: A record, with its fields in order. Likewise `"message"`,
  `"request"`, `"output"` and `"timer"`.
- `("union", {case: class, …})`: A union: the class of each case, by its name in the spec. Each
  class has an entry `("case", {field: T, …})`.
- `("question", {field: T, …}, answer)`: A question and the type of its answer.
- `("cluster", {field: T, …})`: Under the key `"Cluster"`: the shared constants. The type of a
  function is `("function", argument, …, result)`.
- `("role", {"constants": …, "variables": …, "handles": …})`: A role: the type of each constant and
  variable, and the list of messages, requests and timers that it handles.
"""

import enum
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final, assert_never

from accordant_common.errors import AccordantError

from accordant_runtime.annotations import from_annotation
from accordant_runtime.calls import Calls
from accordant_runtime.contract import Module, optional_table, shared_fields
from accordant_runtime.frozen import FrozenMap


@dataclass(frozen=True, slots=True)
class BoolShape:
    """`bool`."""


@dataclass(frozen=True, slots=True)
class IntShape:
    """A counter's value, or the number of an ordered one: a Python `int`, 0 or more."""


@dataclass(frozen=True, slots=True)
class IntegerShape:
    """The spec's type `int`: any integer. `literals` are those that the spec mentions.

    If `small`, tests draw values of at most 33 bits, besides those around the literals.
    """

    literals: tuple[int, ...] = ()
    small: bool = False


@dataclass(frozen=True, slots=True)
class NodeShape:
    """The identity of a node, which is of one of `roles`."""

    roles: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class OpaqueShape:
    """An opaque type, by name."""

    name: str


@dataclass(frozen=True, slots=True)
class EnumShape:
    """An enum."""

    enum: type[enum.Enum]


@dataclass(frozen=True, slots=True)
class TupleShape:
    """A tuple."""

    parts: tuple[Shape, ...]


@dataclass(frozen=True, slots=True)
class ClassShape:
    """A record or a message (`ordered` false), or an ordered type; `make` takes the fields."""

    make: Any
    ordered: bool
    names: tuple[str, ...]
    parts: tuple[Shape, ...]


@dataclass(frozen=True, slots=True)
class OptionShape:
    """An option: the content or None."""

    content: Shape


@dataclass(frozen=True, slots=True)
class SetShape:
    """A set."""

    element: Shape


@dataclass(frozen=True, slots=True)
class ListShape:
    """A list: a `tuple` of any length."""

    element: Shape


@dataclass(frozen=True, slots=True)
class MapShape:
    """A map. Entries may be missing whose value is the default of its type.

    A `frozen` map is a value: a `FrozenMap`, which never has such entries. The others are the
    `dict`s of variables and constants.
    """

    key: Shape
    value: Shape
    frozen: bool = False


@dataclass(frozen=True, slots=True)
class UnionShape:
    """A union: an instance of the class of one of its `cases`; `names` are theirs in the spec."""

    name: str
    names: tuple[str, ...]
    cases: tuple[ClassShape, ...]

    def index(self, value: object) -> int:
        """Return the position of a value's case; `ValueError` if it is of none."""
        for index, case in enumerate(self.cases):
            if type(value) is case.make:
                return index
        raise ValueError(f"expected a case of {self.name}, got `{type(value).__name__}`")


type Shape = (
    BoolShape
    | IntShape
    | IntegerShape
    | NodeShape
    | OpaqueShape
    | EnumShape
    | TupleShape
    | ClassShape
    | OptionShape
    | SetShape
    | ListShape
    | MapShape
    | UnionShape
)

_SCALARS: Final = (OpaqueShape, NodeShape, IntShape, IntegerShape, BoolShape, EnumShape)

type ConstantShape = Shape
"""The shape of a constant or a variable; only these hold maps that are not frozen."""


def has_default(shape: ConstantShape) -> bool:
    """Whether there is a value that entries of a map have which were never given one."""
    match shape:
        case BoolShape() | IntShape() | IntegerShape():
            return True
        case OptionShape() | SetShape() | ListShape() | ClassShape(ordered=True):
            return True
        case NodeShape() | OpaqueShape() | EnumShape() | UnionShape():
            return False
        case TupleShape(parts=parts) | ClassShape(parts=parts):
            return all(has_default(part) for part in parts)
        case MapShape(value=value):
            return has_default(value)
        case _:
            assert_never(shape)


def inside(shape: Shape) -> Iterator[Shape]:
    """Yield a shape and all shapes within it."""
    yield shape
    parts: tuple[Shape, ...]
    match shape:
        case TupleShape(parts=parts) | ClassShape(parts=parts) | UnionShape(cases=parts):
            pass
        case OptionShape(content=part) | SetShape(element=part) | ListShape(element=part):
            parts = (part,)
        case MapShape():
            parts = shape.key, shape.value
        case BoolShape() | IntShape() | IntegerShape() | NodeShape() | OpaqueShape() | EnumShape():
            parts = ()
        case _:
            assert_never(shape)
    for part in parts:
        yield from inside(part)


def components(shape: Shape, value: Any) -> Sequence[tuple[Shape, Any]]:
    """Return the values directly inside a value, with their shapes: the step of every walk.

    A map has its keys and values in turn. A union has itself, with the shape of its case.
    """
    if isinstance(shape, _SCALARS):  # most calls; faster than as many patterns
        return ()
    match shape:
        case ClassShape():
            return [(shape.parts[i], getattr(value, name)) for i, name in enumerate(shape.names)]
        case TupleShape():
            return list(zip(shape.parts, value, strict=True))
        case OptionShape():
            return () if value is None else ((shape.content, value),)
        case SetShape() | ListShape():
            return [(shape.element, element) for element in value]
        case MapShape():
            return [part for k, v in value.items() for part in ((shape.key, k), (shape.value, v))]
        case UnionShape():
            return ((shape.cases[shape.index(value)], value),)
        case _:
            assert_never(shape)


def within(shape: Shape, value: Any) -> Iterator[tuple[Shape, Any]]:
    """Yield a value and all values within it, with their shapes."""
    yield shape, value
    for part in components(shape, value):
        yield from within(*part)


def assembled(shape: Shape, parts: Sequence[Any]) -> Any:
    """Return the immutable value that has these `components`, of which there is at least one."""
    match shape:
        case ClassShape():
            return shape.make(*parts)
        case TupleShape() | ListShape():
            return tuple(parts)
        case SetShape():
            return frozenset(parts)
        case MapShape():
            return frozen_map(shape, zip(parts[::2], parts[1::2], strict=True))
        case OptionShape() | UnionShape():
            return parts[0]
        case BoolShape() | IntShape() | IntegerShape() | NodeShape() | OpaqueShape() | EnumShape():
            raise ValueError(f"{shape} has no components")
        case _:
            assert_never(shape)


def default(shape: Shape) -> Any:
    """Return the immutable default value of a shape; `ValueError` unless it `has_default`."""
    match shape:
        case BoolShape():
            return False
        case IntShape() | IntegerShape():
            return 0
        case OptionShape():
            return None
        case SetShape():
            return frozenset()
        case ListShape():
            return ()
        case MapShape():
            return FrozenMap()
        case ClassShape(make=make, ordered=True, parts=parts):
            return make(*(0, "")[: len(parts)])
        case ClassShape(make=make, parts=parts):
            return make(*map(default, parts))
        case TupleShape(parts=parts):
            return tuple(map(default, parts))
        case NodeShape() | OpaqueShape() | EnumShape() | UnionShape():
            raise ValueError(f"{shape} has no default")
        case _:
            assert_never(shape)


def frozen_map(shape: MapShape, entries: Iterable[tuple[Any, Any]]) -> FrozenMap[Any, Any]:
    """Return the value of a map with these entries: those with the default value are dropped."""
    if not has_default(shape.value):
        return FrozenMap(entries)
    absent = default(shape.value)
    return FrozenMap({key: value for key, value in dict(entries).items() if value != absent})


def freeze(shape: Shape, value: Any) -> Any:
    """Return a variable or constant as an immutable value, so that equal ones compare equal.

    It is for maps without an initial value of their own, whose missing entries have the default.
    """
    if isinstance(shape, MapShape) and not shape.frozen:
        return frozen_map(shape, ((key, freeze(shape.value, part)) for key, part in value.items()))
    return frozenset(value) if isinstance(shape, SetShape) else value


def by_argument[T](role: Any, constants: Mapping[str, T]) -> dict[str, T]:
    """Return constants of a role by the keyword arguments of its class.

    `constants` has them by their names in the spec or by these arguments, which differ where a name
    means something to Python: `id` is `id_`. Raises `ValueError` if one is there by both.
    """
    spec: Mapping[str, str] = role.VARIABLES
    known = {**spec}
    if not constants.keys() <= spec.keys():
        known |= {argument: argument for argument in spec.values()}
    found: dict[str, T] = {}
    for name, value in constants.items():
        argument = known.get(name, name)
        if argument in found:
            raise ValueError(f"`{spec_name(role, argument)}` is there twice")
        found[argument] = value
    return found


def by_spec_name[T](role: Any, constants: Mapping[str, T]) -> dict[str, T]:
    """Return constants of a role by their names in the spec; see `by_argument`."""
    return {spec_name(role, name): v for name, v in by_argument(role, constants).items()}


def spec_name(role: Any, argument: str) -> str:
    """Return the spec's name of the constant that is this argument of the role's class."""
    return next((name for name, given in role.VARIABLES.items() if given == argument), argument)


class TypeTableError(AccordantError):
    """A module's table has a type that this runtime does not know, or does not fit its classes."""


class Types:
    """The shapes of a module's types; `table` is its `TYPES`."""

    def __init__(self, module: Module) -> None:
        self._module = module
        self.table = optional_table(module, "TYPES") or {}
        self._classes: dict[object, ClassShape] = {}

    @cached_property
    def calls(self) -> Calls:
        """The module's calls to services."""
        return Calls(self._module)

    def check(self) -> None:
        """Resolve every type of the module. Raises `TypeTableError`."""
        module = self._module
        classes = module.MESSAGES, module.REQUESTS, module.OUTPUTS, module.QUESTIONS, module.TIMERS
        for class_ in (class_ for table in classes for class_ in table.values()):
            self.of_class(class_)
        self.answers()
        for role in module.ROLES.values():
            self.constants(role), self.variables(role), self._role(role, "handles", list)
        if not set(shared_fields(module).values()) <= self.shared().keys():
            raise self._unknown("Cluster")

    def has_integers(self) -> bool:
        """Whether the type `int` occurs in the table."""

        def occurs(entry: Any) -> bool:
            if isinstance(entry, Mapping):
                return any(map(occurs, entry.values()))
            return any(map(occurs, entry)) if isinstance(entry, tuple) else entry == "int"

        return occurs(self.table)

    def of_class(self, class_: Any) -> ClassShape:
        """Return the shape of a message, request, output, timer, question, record or case."""
        if class_ not in self._classes:
            name = class_.__name__
            match self.table.get(name):
                case ("ordered", *owner):
                    ordered, names = True, ("number", "owner")[: 1 + len(owner)]
                    parts = (IntShape(), *map(self._shape, owner))
                case (
                    "record" | "case" | "message" | "request" | "output" | "timer",
                    {**fields},
                ) | (
                    "question",
                    {**fields},
                    _,
                ):
                    ordered, names = False, tuple(map(str, fields))
                    parts = tuple(map(self._shape, fields.values()))
                case _:
                    raise self._unknown(name)
            if names != getattr(class_, "__match_args__", None):
                raise TypeTableError(f"`TYPES` does not list the fields of the class `{name}`")
            self._classes[class_] = ClassShape(class_, ordered, names, parts)
        return self._classes[class_]

    def unions(self) -> list[UnionShape]:
        """Return the shapes of the module's unions."""
        names = [name for name, entry in self.table.items() if entry[:1] == ("union",)]
        return [shape for shape in map(self._shape, names) if isinstance(shape, UnionShape)]

    def answers(self) -> dict[str, Shape]:
        """Return the shape of the answer to each question, by its name in the spec."""
        questions = self._module.QUESTIONS.items()
        return {name: self._shape(self.table[class_.__name__][-1]) for name, class_ in questions}

    def constants(self, role: Any) -> dict[str, ConstantShape]:
        """Return the shapes of a role's constants, by the names of its keyword arguments."""
        return {name: self._stored(type_) for name, type_ in self._role(role, "constants").items()}

    def variables(self, role: Any) -> dict[str, ConstantShape]:
        """Return the shapes of a role's variables by attribute."""
        return {name: self._stored(type_) for name, type_ in self._role(role, "variables").items()}

    def shared(self) -> dict[str, tuple[tuple[Shape, ...], Shape]]:
        """Return the arguments and the type of each shared constant, by its field of `Cluster`."""
        match self.table.get("Cluster", ("cluster", {})):
            case ("cluster", {**fields}):
                return {str(field): self._signature(type_) for field, type_ in fields.items()}
        raise self._unknown("Cluster")

    def _signature(self, type_: Any) -> tuple[tuple[Shape, ...], Shape]:
        match type_:
            case ("function", *arguments, result):
                return tuple(map(self._shape, arguments)), self._shape(result)
        return (), self._shape(type_)

    def handlers(self, role: Any, event: Any) -> bool:
        """Whether a handler of `role` takes an `event` (a message, request or timer class)."""
        return event.__name__ in self._role(role, "handles", list)

    def of(self, hint: Any) -> Shape:
        """Return the shape of a class of the module, or of a type written as in `ANSWERS`."""
        return self._shape(from_annotation(getattr(hint, "__name__", hint)))

    def _role(self, role: Any, part: str, kind: type = dict) -> Any:
        match self.table.get(role.__name__):
            case ("role", {**parts}) if isinstance(found := parts.get(part, kind()), kind):
                return found
        raise self._unknown(role.__name__)

    def _stored(self, type_: Any) -> ConstantShape:
        match type_:
            case ("map", key, value):
                return MapShape(self._shape(key), self._stored(value))
        return self._shape(type_)

    def _shape(self, type_: Any) -> Shape:
        match type_:
            case "bool":
                return BoolShape()
            case "int":
                match self.table.get("int", ("integer",)):
                    case ("integer" | "small integer" as kind, *literals) if all(
                        type(n) is int for n in literals
                    ):
                        return IntegerShape(tuple(literals), small=kind != "integer")
            case ("tuple", *parts):
                return TupleShape(tuple(map(self._shape, parts)))
            case ("option", content):
                return OptionShape(self._shape(content))
            case ("set", element):
                return SetShape(self._shape(element))
            case ("list", element):
                return ListShape(self._shape(element))
            case ("map", key, value):
                return MapShape(self._shape(key), self._shape(value), frozen=True)
            case str(name):
                match self.table.get(name), getattr(self._module, name, None):
                    case ("node", *roles), _ if all(r in list(self._module.ROLES) for r in roles):
                        return NodeShape(tuple(roles))
                    case ("opaque",), _:
                        return OpaqueShape(name)
                    case ("counter",), _:
                        return IntShape()
                    case ("enum",), type() as class_ if issubclass(class_, enum.Enum):
                        return EnumShape(class_)
                    case ("ordered" | "record", *_), type() as class_:
                        return self.of_class(class_)
                    case ("union", {**cases}), _:
                        classes = [getattr(self._module, str(c), None) for c in cases.values()]
                        if all(isinstance(class_, type) for class_ in classes):
                            shapes = tuple(map(self.of_class, classes))
                            return UnionShape(name, tuple(map(str, cases)), shapes)
        raise self._unknown(type_)

    def _unknown(self, type_: object) -> TypeTableError:
        entry = f" = {self.table[type_]!r}" if type_ in list(self.table) else ""
        return TypeTableError(
            f"unsupported type {type_!r}{entry}; "
            "rebuild the module with this version of Accordant, or upgrade the runtime"
        )
