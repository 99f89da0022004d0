"""What an operation will probably lock, which is the first plan of a call (plan.py).

A wrong guess locks too much or costs a restart, and changes no result.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import product
from typing import Any, Final, NamedTuple

from accordant_runtime.calls import Values
from accordant_runtime.services.mapping.layout import Guard, MappedTable
from accordant_runtime.services.mapping.locking.locks import Scope
from accordant_runtime.services.mapping.locking.plan import Need
from accordant_runtime.types import Shape, within

_MEMORY: Final = 32
"""A habit is kept for so many calls, since some of them return early."""


class _Habit(NamedTuple):
    """A `Need`, with the number of an argument in place of each value."""

    subject: MappedTable | Guard | Scope
    arguments: tuple[int, ...]
    is_exclusive: bool


class Habits:
    """Those of an operation with some `parameters`."""

    def __init__(self, parameters: Iterable[Shape]) -> None:
        self._calls = 0
        self._parameters = [*parameters]
        self._latest: dict[_Habit, int] = {}

    def learn(self, arguments: Values, needs: Iterable[Need]) -> None:
        """Note what a call has needed."""
        self._calls += 1
        parts = self._parts(arguments)
        for subject, values, is_exclusive in dict.fromkeys(needs):
            numbers = [
                next((at for at, own in parts[shape].items() if value in own), -1)
                for shape, value in zip(_shapes(subject), values, strict=True)
            ]
            if -1 not in numbers:
                self._latest[_Habit(subject, tuple(numbers), is_exclusive)] = self._calls
        self._latest = {one: at for one, at in self._latest.items() if at > self._calls - _MEMORY}

    def needs(self, arguments: Values) -> Iterator[Need]:
        """Yield what a call will probably need."""
        parts = self._parts(arguments)
        for subject, numbers, is_exclusive in self._latest:
            pairs = zip(_shapes(subject), numbers, strict=True)
            choices = [parts[shape].get(number, ()) for shape, number in pairs]
            if sum(len(one) > 1 for one in choices) <= 1:  # or few combinations would be meant
                yield from (Need(subject, values, is_exclusive) for values in product(*choices))

    def _parts(self, arguments: Values) -> dict[Shape, dict[int, set[Any]]]:
        """Return the values within the arguments, by their shape and the argument's number."""
        parts: dict[Shape, dict[int, set[Any]]] = defaultdict(dict)
        for number, whole in enumerate(zip(self._parameters, arguments, strict=True)):
            for shape, value in within(*whole):
                parts[shape].setdefault(number, set()).add(value)
        return parts


def _shapes(subject: MappedTable | Guard | Scope) -> Sequence[Shape]:
    if isinstance(subject, Scope):
        return subject.shapes
    return [one.shape for one in ([subject.column] if isinstance(subject, Guard) else subject.key)]
