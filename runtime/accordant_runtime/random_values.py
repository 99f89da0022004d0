"""Random values of a shape, from a source of random numbers that the caller seeds."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import product
from random import Random
from typing import Any, Final, assert_never

from accordant_runtime.contract import NodeId
from accordant_runtime.types import (
    BoolShape,
    ClassShape,
    ConstantShape,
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
    frozen_map,
    has_default,
)

type Draw = Callable[[Random], Any]
"""Draws a value; all its randomness comes from the argument."""


EXTREMES: Final[tuple[int, ...]] = tuple(
    sign * 2**bits + offset
    for bits in (31, 32, 53, 63, 64, 200)
    for sign in (1, -1)
    for offset in (-1, 0, 1)
)
"""Integers at and beyond the limits of machine words and of floating point."""

_SMALL_EXTREMES: Final = tuple(number for number in EXTREMES if number.bit_length() <= 33)
"""Those of which a double can add up a million without rounding."""


def boundaries(landmarks: Iterable[int]) -> list[int]:
    """Return the integers at which a comparison with one of `landmarks` changes its result."""
    return sorted({number + offset for number in landmarks for offset in (-1, 0, 1)})


class Pool:
    """Numbers for opaque values: `size` in a row at a time, of which any is drawn.

    Few values at a time, so that they meet: protocols go wrong where values meet. With the
    probability `drift` a draw moves the window on by one, so that a long run does not end up
    with values that have all been dealt with.

    `landmarks` are integers that matter in this run besides the spec's literals: its parameters.
    Each opaque value ends in `suffix`, unless `fixed` has all values of its type, by its name.
    `learned` has, by the name of their type, values that clients cannot guess, such as the numbers
    of rows. Most draws of such a type take one of the latest `size`.
    """

    suffix = ""

    def __init__(self, size: int = 3, drift: float = 0.0, landmarks: Iterable[int] = ()) -> None:
        if size < 1:
            raise ValueError("a pool has at least one value")
        self.size = size
        self.fixed: Mapping[str, Sequence[object]] = {}
        self.learned: dict[str, list[object]] = {}
        self._drift = drift
        self._first = 0
        self.landmarks = tuple(landmarks)
        self._large: bool | None = None if drift else True

    def draw(self, random: Random) -> int:
        """Return a number of the window."""
        if self._drift and random.random() < self._drift:
            self._first += 1
        return self._first + int(random.random() * self.size)

    def opaque(self, random: Random, initial: str) -> object:
        """Return a value of an opaque type, whose name has this initial."""
        return f"{initial}{self.draw(random)}{self.suffix}"

    def recalled(self, random: Random, name: str) -> object:
        """Return mostly a recently `learned` value of a type, else an old or an unknown one."""
        known, kind = self.learned[name], random.random()
        if not known or kind < 0.1:
            return self.opaque(random, name[0].lower())
        return random.choice(known if kind < 0.25 else known[-self.size :])

    def integer(self, random: Random, near: Sequence[int], small: bool = False) -> int:
        """Return an integer: mostly a small one, else one of `near`, or a large one.

        One large deposit makes every later small withdrawal succeed, and hides what happens at
        zero. So a pool that drifts, and hence belongs to one run, has no large integers in half of
        the runs.
        """
        if self._large is None:
            self._large = random.random() < 0.5
        kind = random.random()
        if kind < 0.1:
            return -random.randint(1, self.size)
        if kind < 0.35 and near:
            return random.choice(near)
        if kind < 0.85 or not self._large:
            return random.randint(0, self.size + 1)
        if kind < 0.93:
            return int(random.random() * 10.0 ** random.randint(1, 9))
        return random.choice(_SMALL_EXTREMES if small else EXTREMES)


def drawer(shape: ConstantShape, nodes: Mapping[str, Sequence[NodeId]], pool: Pool) -> Draw:
    """Return a function that draws values of `shape`; `nodes` are those of each role.

    Opaque values are named after their type: `v0`, `v1` of `Value`. The shape is looked at
    once, here, since clients draw a value for every request.
    """
    match shape:
        case BoolShape():
            return lambda random: random.random() < 0.5
        case IntShape():
            return lambda random: int(random.random() * pool.size)
        case IntegerShape(literals=literals, small=small):
            near = boundaries((*literals, *pool.landmarks))
            return lambda random: pool.integer(random, near, small)
        case NodeShape(roles=roles):
            return chooser([node for role in roles for node in nodes[role]])
        case OpaqueShape(name=name) if name in pool.fixed:
            return chooser(pool.fixed[name])
        case OpaqueShape(name=name) if name in pool.learned:
            return lambda random: pool.recalled(random, name)
        case OpaqueShape(name=name):
            initial = name[0].lower()
            return lambda random: pool.opaque(random, initial)
        case EnumShape(enum=enum):
            return chooser(list(enum))
        case TupleShape(parts=parts):
            each = [drawer(part, nodes, pool) for part in parts]
            return lambda random: tuple([draw(random) for draw in each])
        case ClassShape(make=make, parts=parts):
            draws = [drawer(part, nodes, pool) for part in parts]
            if len(draws) == 1:
                (only,) = draws
                return lambda random: make(only(random))
            return lambda random: make(*[draw(random) for draw in draws])
        case OptionShape(content=content):
            some = drawer(content, nodes, pool)
            return lambda random: None if random.random() < 0.5 else some(random)
        case SetShape(element=element):
            one = drawer(element, nodes, pool)

            def elements(random: Random) -> frozenset[Any]:
                size = int(random.random() * (pool.size + 1))
                return frozenset([one(random) for _ in range(size)])

            return elements
        case ListShape(element=element):
            item = drawer(element, nodes, pool)
            return lambda random: tuple(
                [item(random) for _ in range(int(random.random() * (pool.size + 1)))]
            )
        case UnionShape(cases=cases):
            case_ = chooser([drawer(case, nodes, pool) for case in cases])
            return lambda random: case_(random)(random)
        case MapShape(key=key, value=value, frozen=True):
            pairs = drawer(ListShape(TupleShape((key, value))), nodes, pool)
            return lambda random: frozen_map(shape, pairs(random))
        case MapShape(key=key, value=value):
            some_key, some_value = drawer(key, nodes, pool), drawer(value, nodes, pool)
            keys = every(key, nodes)

            def entries(random: Random) -> dict[Any, Any]:
                drawn = [some_key(random) for _ in range(pool.size)] if keys is None else keys
                return {at: some_value(random) for at in drawn}

            return entries
        case _:
            assert_never(shape)


def can_draw(shape: ConstantShape, nodes: Mapping[str, Sequence[NodeId]]) -> bool:
    """Whether `drawer` draws constants of `shape` that have a value wherever they are read.

    It gives a map some keys only if there is no end of them; then the others need a default.
    """
    return (
        not isinstance(shape, MapShape)
        or has_default(shape)
        or (every(shape.key, nodes) is not None and can_draw(shape.value, nodes))
    )


def every(shape: Shape, nodes: Mapping[str, Sequence[NodeId]]) -> list[Any] | None:
    """Return all values of `shape` in a fixed order; None if there is no end of them."""
    match shape:
        case BoolShape():
            return [False, True]
        case NodeShape(roles=roles):
            return [node for role in roles for node in nodes[role]]
        case EnumShape(enum=enum):
            return list(enum)
        case TupleShape(parts=parts) | ClassShape(ordered=False, parts=parts):
            each = [found for part in parts if (found := every(part, nodes)) is not None]
            if len(each) < len(parts):
                return None
            make = shape.make if isinstance(shape, ClassShape) else lambda *values: values
            return [make(*values) for values in product(*each)]
        case OptionShape(content=content):
            contents = every(content, nodes)
            return None if contents is None else [None, *contents]
        case UnionShape(cases=cases):
            each = [found for case in cases if (found := every(case, nodes)) is not None]
            return [value for found in each for value in found] if len(each) == len(cases) else None
        case _:
            return None


def chooser(choices: Sequence[Any]) -> Draw:
    """Return a function that draws one of `choices`."""
    size = len(choices)
    return lambda random: choices[int(random.random() * size)]
