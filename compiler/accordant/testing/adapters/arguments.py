"""Arguments that collide, and that no earlier schedule or run has used.

A plan has *placeholders* for opaque values, and for numbers that serve as keys. Each schedule
replaces them with values of its own, so it begins on rows that are still in their initial state.
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from itertools import count
from random import Random
from typing import Any, Final, NamedTuple
from uuid import uuid4

from accordant_runtime.calls import Values
from accordant_runtime.payloads import pack
from accordant_runtime.random_values import Pool, boundaries, drawer
from accordant_runtime.roster import by_role
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.types import (
    ClassShape,
    IntegerShape,
    IntShape,
    OpaqueShape,
    Shape,
    assembled,
    components,
    within,
)

type Shaped = tuple[Shape, Any]
type Makers = Mapping[str, Callable[[], object]]

NUMBERS: Final = range(2**40, 2**40 + 12)
"""The placeholders for numbers. Arguments are in the middle, since an operation may count on."""

_NEW: Final = range(2**21, 2**30)
"""Where the new numbers of a run begin. They fit into a column of 32 bits."""

MARK: Final = "\0"
"""How a placeholder for an opaque value begins."""

_CHOICES: Final = 3
"""How many placeholders a type has."""


class Call(NamedTuple):
    """A call that is planned. `result` is what the declaration has returned in the plan."""

    operation: str
    arguments: Values
    result: Any = None


def is_placeholder(shape: Shape, value: Any) -> bool:
    """Whether a value stands for a new one."""
    if isinstance(shape, OpaqueShape):
        return isinstance(value, str) and value.startswith(MARK)
    return isinstance(shape, IntShape | IntegerShape) and type(value) is int and value in NUMBERS


def mapped(shape: Shape, value: Any, leaf: Callable[[Shape, Any], Any]) -> Any:
    """Return a value in which `leaf` has replaced each part that has no parts."""
    parts = [mapped(*part, leaf) for part in components(shape, value)]
    return assembled(shape, parts) if parts else leaf(shape, value)


class Drawing:
    """Random calls. `keys` are the parameters, with their operations, whose numbers are keys."""

    def __init__(
        self, declaration: Declaration, random: Random, keys: Collection[tuple[str, str]]
    ) -> None:
        nodes = by_role(declaration.module, declaration.cluster)
        self.random = random
        self._keys = keys
        self._operations = declaration.operations
        self._drawers = {
            shape: drawer(shape, nodes, Pool(2))
            for one in declaration.operations.values()
            for shape in one.parameters.values()
        }

    def call(self, operation: str, seen: Sequence[Shaped]) -> Call:
        """Return a call that probably shares values with those `seen`."""
        arguments = [
            self._value(shape, self._drawers[shape](self.random), seen, (operation, name))
            for name, shape in self._operations[operation].parameters.items()
        ]
        return Call(operation, tuple(arguments))

    def has_keys(self, operation: str, parameter: str) -> bool:
        """Whether the numbers in a parameter serve as keys."""
        return (operation, parameter) in self._keys

    def _value(
        self, shape: Shape, drawn: Any, seen: Sequence[Shaped], parameter: tuple[str, str]
    ) -> Any:
        random = self.random
        is_key = parameter in self._keys
        alike = [value for kind, value in seen if kind == shape]
        if is_key and isinstance(shape, IntShape | IntegerShape):
            alike = [value for value in alike if value >= _NEW.start]
        if alike and random.random() < 0.6:
            value = random.choice(alike)
            return value + (random.random() < 0.2) if isinstance(shape, IntShape) else value
        number = NUMBERS[4 + random.randrange(_CHOICES)]
        match shape:
            case OpaqueShape(name=name):
                return f"{MARK}{name}{random.randrange(_CHOICES)}"
            case IntShape():
                return number if is_key or random.random() < 0.5 else drawn
            case IntegerShape() if is_key:
                return number
            case IntegerShape(literals=literals):
                return random.choice((2, 3, 5, 7) if random.random() < 0.7 else _edges(literals))
            case ClassShape(ordered=True):  # the number 0 has no owner
                return shape.make(number, *drawn[1:])
        parts = [self._value(*part, seen, parameter) for part in components(shape, drawn)]
        return assembled(shape, parts) if parts else drawn


def _edges(literals: Sequence[int]) -> list[int]:
    return boundaries(literals) or [1]


def identity(shape: Shape, value: Any) -> Hashable:
    """Return what tells a schedule's own value from an equal one of another kind."""
    if isinstance(shape, OpaqueShape):
        return shape, value
    return value if isinstance(shape, IntShape | IntegerShape) else None


class Supply:
    """The new values of one run. `makers` are the user's functions for some opaque types.

    `owners` has the `Names` that each value belongs to, by its `identity`. `has_repeated` says
    that a maker has run out of new values.
    """

    def __init__(self, makers: Makers) -> None:
        self.owners: dict[Hashable, Names | None] = {}
        self.has_repeated = False
        self._makers = makers
        # These do not follow from the seed, since an earlier run may have used the same system.
        self._run = uuid4().hex[:7]
        self._serials = count()
        self._numbers = count(Random().choice(_NEW), len(NUMBERS))

    def exclude(self, values: Iterable[Shaped]) -> None:
        """Never give out these values, which the place has already."""
        self.owners.update(dict.fromkeys(identity(*value) for value in values))

    def opaque(self, shape: OpaqueShape, owner: Names) -> Any:
        """Return a new value of an opaque type."""
        make = self._makers.get(shape.name, lambda: self._text(shape.name))
        for _ in range(100):
            value = pack(make())
            if identity(shape, value) not in self.owners:
                self.owners[identity(shape, value)] = owner
                return value
        self.has_repeated = True
        return value

    def numbers(self, owner: Names) -> range:
        """Return new numbers, which are greater than all earlier ones."""
        while True:
            first = next(self._numbers)
            numbers = range(first, first + len(NUMBERS))
            if self.owners.keys().isdisjoint(numbers):
                self.owners.update(dict.fromkeys(numbers, owner))
                return numbers

    def owner(self, values: Iterable[Shaped]) -> Names | None:
        """Return the names that one of some values belongs to."""
        return next(filter(None, (self.owners.get(identity(*one)) for one in values)), None)

    def _text(self, type_: str) -> str:
        return f"{type_.lower()}-{self._run}{next(self._serials):03x}"


class Names:
    """What the placeholders stand for in one schedule."""

    def __init__(self, declaration: Declaration, supply: Supply) -> None:
        self._operations = declaration.operations
        self._supply = supply
        self._numbers = supply.numbers(self)
        self._opaque: dict[Any, Any] = {}

    def real(self, call: Call) -> Call:
        """Return a call without placeholders in its arguments."""
        shapes = self._operations[call.operation].parameters.values()
        pairs = zip(shapes, call.arguments, strict=True)
        return call._replace(arguments=tuple(mapped(*pair, self._real) for pair in pairs))

    def learn(self, call: Call, result: Any) -> None:
        """Let the `fresh` values in a planned result stand for those in the real one."""
        shape = self._operations[call.operation].result
        if shape is not None and call.result is not None:
            for planned, real in zip(
                within(shape, call.result), within(shape, result), strict=False
            ):
                if planned[0] == real[0] and isinstance(real[0], OpaqueShape):
                    self._opaque.setdefault(planned[1], real[1])

    def _real(self, shape: Shape, value: Any) -> Any:
        if not is_placeholder(shape, value):
            return value
        if not isinstance(shape, OpaqueShape):
            return self._numbers[value - NUMBERS.start]
        if value not in self._opaque:
            self._opaque[value] = self._supply.opaque(shape, self)
        return self._opaque[value]
