"""The choices of an operation: its `pick`s, ties, fresh values, and readings of the clock.

The clock is unknown, so `now` is a symbol, and a comparison with it can go either way. What is kept
of the outcomes is which deadlines have passed: the clock never goes back, so they stay passed, as
do earlier ones. Anything else about times is forgotten. That only allows more histories, so it
cannot cause a false violation.
"""

import operator
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, is_dataclass
from functools import partial
from typing import Any, Final, NoReturn

from accordant_runtime.calls import fields
from accordant_runtime.contract import Module

type Deadline = tuple[int, int]
"""The number of a reading of the clock, and milliseconds after it. Reading 0 is the time 0."""

_CURRENT: Final[ContextVar[Choices | None]] = ContextVar("choices", default=None)


class Undecided(Exception):
    """The check cannot decide; the argument is `search` or `clock`."""


class _Excluded(Exception):
    """The choices of a run contradict each other."""


def has_passed(deadline: Deadline, passed: Iterable[Deadline]) -> bool:
    """Whether a deadline is no later than one that has passed."""
    return any(deadline[0] <= reading and deadline[1] <= delay for reading, delay in passed)


class Choices:
    """One run at a `reading` of the clock. It follows `script`, and then takes first choices."""

    def __init__(self, script: Sequence[int], reading: int, passed: Iterable[Deadline]) -> None:
        self.now, self.passed = Time(frozenset({(reading, 1)}), 0), list(passed)
        self.taken: list[tuple[int, int]] = []
        self._script, self._reading = script, reading
        self._ahead: list[Deadline] = []
        self._others: dict[object, bool] = {}

    def pick[T](self, choices: Sequence[T]) -> T:
        """Return one of the choices."""
        index = self._script[len(self.taken)] if len(self.taken) < len(self._script) else 0
        self.taken.append((index, len(choices)))
        return choices[index]

    def is_natural(self, time: Time) -> bool:
        """Decide whether a time is at least 0."""
        terms = dict(time.terms)
        sign = terms.pop(self._reading, 0)
        if sign < 0:
            return not self.is_natural(-time - 1)
        if sign != 1 or [*terms.values()] not in ([], [-1]):
            if (key := (time.terms, time.offset)) not in self._others:
                self._others[key] = self.pick((False, True))
            return self._others[key]
        deadline = next(iter(terms), 0), -time.offset
        if has_passed(deadline, [(self._reading, 0), *self.passed]):
            return True
        if any(has_passed(ahead, [deadline]) for ahead in self._ahead):
            return False
        is_past = self.pick((False, True))
        (self.passed if is_past else self._ahead).append(deadline)
        return is_past


def every_run[T](
    run: Callable[[Choices], T], reading: int, passed: Iterable[Deadline]
) -> Iterator[tuple[T, frozenset[Deadline]]]:
    """Yield the result of `run` for all of its choices, with the deadlines that have passed."""
    script: list[int] = []
    while True:
        token = _CURRENT.set(choices := Choices(script, reading, passed))
        results: list[T] = []
        try:
            with suppress(_Excluded):
                results.append(run(choices))
        finally:
            _CURRENT.reset(token)
        yield from ((result, frozenset(choices.passed)) for result in results)
        taken = choices.taken
        while taken and taken[-1][0] + 1 == taken[-1][1]:
            taken.pop()
        if not taken:
            return
        script = [*(index for index, _ in taken[:-1]), taken[-1][0] + 1]


@contextmanager
def any_tie(module: Module) -> Iterator[None]:
    """Let `first … by`, `min` and `max` choose any of the best elements, in the runs of the body.

    The language allows each, but the generated code calls Python's functions, which take the first.
    """
    names = vars(module)
    if "min" in names:
        yield
        return
    names["min"] = partial(_best, min, operator.lt)
    names["max"] = partial(_best, max, operator.gt)
    try:
        yield
    finally:
        del names["min"], names["max"]


def _best(
    plain: Callable[..., Any], beats: Callable[[Any, Any], Any], *arguments: Any, **options: Any
) -> Any:
    choices = _CURRENT.get()
    if choices is None or "key" not in options or len(arguments) != 1:
        return plain(*arguments, **options)
    keyed = [(options["key"](element), element) for element in arguments[0]]
    if not keyed:
        return plain((), **options)
    best = plain((key for key, _ in keyed if not has_time(key)), default=None)
    keyed = [(key, element) for key, element in keyed if has_time(key) or key == best]
    # Each comparison of times is a choice, so finding the best first would try all their orders.
    own, element = choices.pick(keyed)
    if any(beats(key, own) for key, _ in keyed):
        raise _Excluded
    return element


def parts_of(value: Any) -> Sequence[Any]:
    """Return the parts of a tuple, list or record; none for any other value."""
    if isinstance(value, tuple):
        return value
    return fields(value) if is_dataclass(value) and not isinstance(value, Time) else ()


def has_time(value: Any) -> bool:
    """Whether a value depends on a reading of the clock."""
    parts = value.values() if isinstance(value, dict) else parts_of(value)
    return isinstance(value, Time) or any(map(has_time, parts))


@dataclass(frozen=True, slots=True, eq=False)
class Time:
    """A sum of readings, each with a factor, and a number. Outside a run it is plain data."""

    terms: frozenset[tuple[int, int]]
    offset: int

    def __add__(self, other: Time | int) -> Any:
        if isinstance(other, int):
            return Time(self.terms, self.offset + other)
        sums = Counter(dict(self.terms))
        sums.update(dict(other.terms))
        terms, offset = frozenset(t for t in sums.items() if t[1]), self.offset + other.offset
        return Time(terms, offset) if terms else offset

    def __mul__(self, factor: int) -> Any:
        terms = frozenset((reading, own * factor) for reading, own in self.terms)
        return Time(terms, self.offset * factor) if factor else 0

    def __neg__(self) -> Any:
        return self * -1

    def __sub__(self, other: Time | int) -> Any:
        return self + -other

    def __rsub__(self, other: int) -> Any:
        return -self + other

    def __ge__(self, other: Time | int) -> bool:
        difference, choices = self - other, _CURRENT.get()
        assert choices is not None
        return difference >= 0 if isinstance(difference, int) else choices.is_natural(difference)

    def __gt__(self, other: Time | int) -> bool:
        return self >= other + 1

    def __lt__(self, other: Time | int) -> bool:
        return not self >= other

    def __le__(self, other: Time | int) -> bool:
        return not self > other

    def __eq__(self, other: object) -> bool:
        if _CURRENT.get() is not None and isinstance(other, Time | int):
            return self >= other and self <= other
        return isinstance(other, Time) and (self.terms, self.offset) == (other.terms, other.offset)

    def __hash__(self) -> int:
        # In a set or as a key, it would have to find every number that it may equal.
        return hash((self.terms, self.offset)) if _CURRENT.get() is None else self._refuse()

    def _refuse(self, *_: object) -> NoReturn:
        raise Undecided("clock")

    __radd__, __rmul__ = __add__, __mul__
    __floordiv__ = __mod__ = __abs__ = __index__ = __bool__ = _refuse
