"""Quantification over infinite types, by case splitting on demand.

A quantified variable starts as an *unknown*, which stands for a nonempty set of values. The body is
evaluated as usual. An operation on an unknown has one of three outcomes:

- its result is the same for all these values, and it returns that;
- it raises `Split` with a partition of the set, and the body is evaluated again for each part.
  So `x in s` separates the elements of `s` from all other values, and `x < 5` cuts an interval;
- it raises `Undecided`, as `x < y` does while both have infinitely many values.

A result that is returned is therefore exact, with no analysis of the formula.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import count, islice
from math import inf
from typing import Any, Final, NoReturn

from accordant.interpreter.state import Frame
from accordant.interpreter.values import Split, Undecided, Value

_WIDEST: Final = 200
"""An interval is taken apart into single values only up to this size."""


class Unknown:
    """Any value of a set. `owner` identifies the quantifier that splits it."""

    owner: object

    def samples(self) -> Iterable[Value]:
        """Return a few of the values."""
        return ()


class Unread(Unknown):
    """A variable that was not read yet. Reading it splits it into `parts()`."""

    def __init__(self, owner: object, parts: Callable[[], Iterable[Value]]) -> None:
        self.owner, self.parts = owner, parts


class Collection(Unknown):
    """Any list, set or map of an infinite type, except the `excluded` ones."""

    def __init__(
        self, owner: object, examples: Sequence[Value], excluded: frozenset[Value] = frozenset()
    ) -> None:
        self.owner, self.examples, self.excluded = owner, examples, excluded

    def samples(self) -> Iterable[Value]:
        """Return a few of the values."""
        return [value for value in self.examples if value not in self.excluded]

    def __eq__(self, other: object) -> bool:
        if other is self or other is WILDCARD:
            return True
        if other in self.excluded:  # this hashes `other`, and so raises unless it is known
            return False
        raise Split(self, [other, Collection(self.owner, self.examples, self.excluded | {other})])

    def _undecided(self, *_: object) -> NoReturn:
        raise Undecided("a quantifier over infinitely many lists, sets or maps")

    __hash__ = __len__ = __iter__ = __contains__ = __getitem__ = _undecided
    __lt__ = __le__ = __gt__ = __ge__ = __add__ = __radd__ = __sub__ = __rsub__ = _undecided
    __or__ = __ror__ = __and__ = __rand__ = __getattr__ = _undecided


def interval(
    owner: object, low: Any, high: Any, excluded: frozenset[int] = frozenset()
) -> list[Value]:
    """Return the integers from `low` to `high` but `excluded`: as none, one, or an unknown."""
    while low in excluded:
        low += 1
    while high in excluded:
        high -= 1
    return [] if low > high else [low] if low == high else [Interval(owner, low, high, excluded)]


class Linear:
    """The number `scale * x + offset`, where `x` is unknown and `scale` is not 0."""

    def __init__(self, x: Interval, scale: Any, offset: Any) -> None:
        self.x, self.scale, self.offset = x, scale, offset

    def __add__(self, other: Any) -> Any:
        if not isinstance(other, Linear):
            return Linear(self.x, self.scale, self.offset + other)
        if other.x is not self.x:
            min(self.x, other.x, key=lambda x: x.high - x.low).enumerate()
        scale, offset = self.scale + other.scale, self.offset + other.offset
        return Linear(self.x, scale, offset) if scale else offset

    def __mul__(self, other: Any) -> Any:
        return Linear(self.x, self.scale * other, self.offset * other) if other else 0

    def __neg__(self) -> Any:
        return self * -1

    def __sub__(self, other: Any) -> Any:
        return self + -other

    def __rsub__(self, other: Any) -> Any:
        return -self + other

    def __abs__(self) -> Any:
        return -self if self < 0 else self

    def __eq__(self, other: Any) -> bool:
        if other is WILDCARD:
            return True
        if isinstance(other, Linear):
            return bool(self - other == 0)
        point, remainder = divmod(other - self.offset, self.scale)
        return not remainder and self.x.equals(point)

    def __lt__(self, other: Any) -> bool:
        if isinstance(other, Linear):
            return bool(self - other < 0)
        if self.scale > 0:
            return self.x.is_below(-((self.offset - other) // self.scale))
        return not self.x.is_below((other - self.offset) // self.scale + 1)

    def __gt__(self, other: Any) -> bool:
        return bool(-self < -other)

    def __le__(self, other: Any) -> bool:
        return not self > other

    def __ge__(self, other: Any) -> bool:
        return not self < other

    def _needed(self, *_: object) -> NoReturn:
        self.x.enumerate()

    __radd__, __rmul__ = __add__, __mul__
    __hash__ = __index__ = __bool__ = __floordiv__ = __mod__ = _needed


class Interval(Linear, Unknown):
    """Any integer from `low` to `high`, except the `excluded` ones. The bounds may be infinite."""

    def __init__(self, owner: object, low: Any, high: Any, excluded: frozenset[int]) -> None:
        super().__init__(self, 1, 0)
        self.owner, self.low, self.high, self.excluded = owner, low, high, excluded

    def samples(self) -> Iterable[Value]:
        """Return the values next to the bounds, or around 0."""
        up = count(self.low if self.low > -inf else min(0, self.high))
        down = count(self.high if self.high < inf else max(-1, self.low), -1)
        ends = [islice((n for n in way if n not in self.excluded), 3) for way in (up, down)]
        return sorted({n for end in ends for n in end if self.low <= n <= self.high})

    def equals(self, point: int) -> bool:
        """Return `self = point`."""
        if point in self.excluded or not self.low <= point <= self.high:
            return False
        others = interval(self.owner, self.low, self.high, self.excluded | {point})
        raise Split(self, [point, *others])

    def is_below(self, bound: int) -> bool:
        """Return `self < bound`."""
        if self.high < bound or self.low >= bound:
            return bool(self.high < bound)
        lower = interval(self.owner, self.low, bound - 1, self.excluded)
        raise Split(self, lower + interval(self.owner, bound, self.high, self.excluded))

    def enumerate(self) -> NoReturn:
        """Split into single values."""
        if self.high - self.low > _WIDEST:
            raise Undecided("a quantifier over infinitely many numbers")
        raise Split(self, (n for n in range(self.low, self.high + 1) if n not in self.excluded))


class _Wildcard:
    """The `_` in the arguments of an event, which equals everything."""

    def __eq__(self, other: object) -> bool:
        return True

    def __hash__(self) -> int:
        raise Undecided("`_` inside a set or map")


WILDCARD: Final = _Wildcard()


def _replaced(value: Value, unknown: Unknown, part: Value) -> Value:
    if type(value) is tuple:
        return tuple([part if v is unknown else _replaced(v, unknown, part) for v in value])
    return value


def _unknowns(value: Value) -> Iterator[Unknown]:
    if type(value) is tuple:
        for part in value:
            yield from _unknowns(part)
    elif isinstance(value, Interval | Collection):
        yield value


def cases(
    frame: Frame, owner: object, variables: dict[str, Value], body: Callable[[Frame], Value]
) -> Iterator[Value]:
    """Yield the body's result for each part of a partition of the variables' values.

    For a part that cannot be decided, yield the `Undecided`, and then the results for a few samples
    of that part, one of which may still settle a quantifier.
    """
    stack = [tuple(variables.values())]
    while stack:
        frame.state.instance.meter.spend(3)
        values = stack.pop()
        frame.names.update(zip(variables, values, strict=True))
        try:
            result = body(frame)
        except Split as split:
            if split.unknown.owner is not owner:
                raise
            stack += [_replaced(values, split.unknown, part) for part in split.parts]
            continue
        except Undecided as reason:
            result = reason
            for unknown in islice(_unknowns(values), 1):
                stack += [_replaced(values, unknown, sample) for sample in unknown.samples()]
        yield result


def settle(results: Iterable[Value], decisive: bool) -> bool:
    """Return the disjunction (if `decisive` is true) or conjunction of three-valued results."""
    undecided = None
    for result in results:
        if type(result) is Undecided:
            undecided = result
        elif result == decisive:
            return decisive
    if undecided is not None:
        raise undecided
    return not decisive


def attempt(body: Callable[[Frame], Value], frame: Frame) -> Value:
    """Return the body's result, or the `Undecided` that it raises."""
    try:
        return body(frame)
    except Undecided as reason:
        return reason
