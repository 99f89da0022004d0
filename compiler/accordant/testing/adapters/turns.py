"""Races in which the other caller turns a decision that the held call may have made already.

At a *limit*, there is just enough of something for one call. Random arguments seldom get there, so
the limit is searched for: an amount is raised, or the call is repeated under other keys.

In a *detour*, the other caller makes two calls. The first takes a row out of its state, and makes
way for the second, which takes the row again.
"""

from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from enum import Enum
from itertools import combinations, count
from typing import Any, Final, NamedTuple

from accordant_runtime.contract import Role
from accordant_runtime.types import IntegerShape, IntShape, OpaqueShape, within

from accordant.testing.adapters.arguments import MARK, Call, Drawing, Shaped, mapped
from accordant.testing.adapters.choices import parts_of
from accordant.testing.adapters.footprints import ABSENT
from accordant.testing.adapters.rehearsal import Rehearsal, Step

_GREATEST: Final = 2**30
"""No amount is raised beyond this, which fits into a column of 32 bits."""

_REPEATS: Final = 16
"""How many calls may use something up, since they precede each schedule of the case."""

_KEYS: Final = 4
"""How many keys of a call are exchanged, in all combinations."""

_UNUSED: Final = 2**41
"""Added to a number that serves as a key, this gives one that no call has."""


class Limit(NamedTuple):
    """After the calls of `setup`, the pair of `calls` is at a limit.

    That is one of an amount, unless `renamed` has the positions of the keys under which the first
    call was repeated.
    """

    setup: tuple[Call, ...]
    calls: tuple[Call, ...]
    renamed: tuple[int, ...] | None = None


class Detour(NamedTuple):
    """Whether the held call has an effect, and whether it takes its old path after the detour."""

    has_effect: bool
    is_restored: bool


def rough(value: Any) -> Hashable:
    """Return a value without what seldom decides a path: names, and the sizes of numbers."""
    if value is None or value is ABSENT or isinstance(value, bool | Enum):
        return value
    if isinstance(value, int):
        return "positive" if value > 0 else "negative" if value else "zero"
    if isinstance(value, frozenset | dict):
        return "some" if value else "empty"
    return type(value).__name__, tuple(map(rough, parts_of(value)[:6]))


def path(step: Step | None) -> Hashable:
    """Return what a call has decided: which variables it writes, or else how it answers."""
    if step is None:
        return None
    footprint = step.footprint
    if not footprint.has_effect:
        return False, rough(step.call.result)
    written = frozenset(row[0] for row in footprint.written)
    return True, written, frozenset(map(type, footprint.outputs))


def detour(rehearsal: Rehearsal, state: Role, calls: Sequence[Call]) -> Detour | None:
    """Return what the last two of three calls are to the first; None unless they are a detour."""
    held, leaving, taking = calls
    own = rehearsal.step(state, held)
    others = rehearsal.steps(state, [leaving, taking])
    if own is None or others is None:
        return None
    left, taken = others
    if not {*left.footprint.affects(own.footprint)} & {*taken.footprint.written}:
        return None
    if path(rehearsal.step(state, taking)) == path(taken):  # a race of two calls does as much
        return None
    between = rehearsal.steps(left.after, [held, taking])
    last = rehearsal.step(taken.after, held)
    if not between or not last or not rehearsal.steps(own.after, [leaving, taking]):
        return None
    if path(between[0]) == path(own):
        return None
    return Detour(own.footprint.has_effect, path(last) == path(own))


class Limits:
    """Finds the limits of pairs of calls, of which the first is the held one."""

    def __init__(self, rehearsal: Rehearsal, drawing: Drawing) -> None:
        self._rehearsal = rehearsal
        self._drawing = drawing
        self._serials = count()
        self._operations = rehearsal.declaration.operations

    def of(self, state: Role, calls: Sequence[Call]) -> Iterator[Limit]:
        """Yield ways from a state to a limit."""
        own = self._rehearsal.step(state, calls[0])
        if own is not None and own.footprint.has_effect:
            yield from self._by_amount(state, own, calls)
            yield from self._by_repeating(state, own, calls)

    def draining(self, state: Role, call: Call) -> Iterator[Step]:
        """Yield calls like one with an effect, but with other keys and the greatest amount."""
        for keys in self._key_sets(call):
            if not all(isinstance(shape, OpaqueShape) for shape, _ in keys):
                continue
            own = self._rehearsal.step(state, self._twin(call, keys))
            if own is None or not own.footprint.has_effect:
                continue
            for amount in self._values(own.call, are_keys=False):
                if (greatest := self._greatest(state, own, amount)) is not None:
                    raised = self._replaced(own.call, {amount: greatest})
                    yield from filter(None, [self._rehearsal.step(state, raised)])

    def _by_amount(self, state: Role, own: Step, calls: Sequence[Call]) -> Iterator[Limit]:
        for amount in self._values(own.call, are_keys=False):
            if (greatest := self._greatest(state, own, amount)) is None:
                continue
            raised = self._replaced(own.call, {amount: greatest})
            pair = raised, raised if calls[0][:2] == calls[1][:2] else calls[1]
            modest = self._replaced(own.call, {amount: 0}), pair[1]
            if any(
                self._turns(state, pair, keys) and not self._turns(state, modest, keys)
                for keys in self._key_sets(raised)
            ):
                yield Limit((), pair)

    def _greatest(self, state: Role, own: Step, amount: Shaped) -> int | None:
        """Return the amount farthest from 0 with which a call keeps its path, if there is one."""
        sign = -1 if amount[1] < 0 else 1

        def keeps(size: int) -> bool:
            call = self._replaced(own.call, {amount: sign * size})
            return path(self._rehearsal.step(state, call)) == path(own)

        if abs(amount[1]) >= _GREATEST or keeps(_GREATEST):
            return None
        size = _last(keeps, abs(amount[1]), _GREATEST)
        # A number that must be exactly right, such as a version, is no amount.
        return sign * size if size == 1 or keeps(size - 1) else None

    def _by_repeating(self, state: Role, own: Step, calls: Sequence[Call]) -> Iterator[Limit]:
        every = self._values(own.call, are_keys=True)
        for keys in self._key_sets(own.call):
            # A schedule has only a few numbers of its own.
            if not all(isinstance(shape, OpaqueShape) for shape, _ in keys):
                continue
            steps = self._until_used_up(state, own, keys)
            states = [state, *(step.after for step in steps)]
            for length in reversed(range(len(steps))):
                if self._turns(states[length], calls, keys):
                    setup = tuple(step.call for step in steps[:length])
                    yield Limit(setup, tuple(calls), tuple(map(every.index, keys)))
                    break

    def _until_used_up(self, state: Role, own: Step, keys: Sequence[Shaped]) -> list[Step]:
        """Repeat a call under other keys while it keeps its path; nothing if that has no end."""
        steps: list[Step] = []
        while len(steps) <= _REPEATS:
            step = self._rehearsal.step(state, self._twin(own.call, keys))
            if step is None or path(step) != path(own):
                return steps
            if not step.footprint.affects(own.footprint):
                break
            steps.append(step)
            state = step.after
        return []

    def _turns(self, state: Role, calls: Sequence[Call], keys: Sequence[Shaped]) -> bool:
        """Whether the second call turns the first one's decision, if that had other `keys`.

        With its own keys, a repeated call may stop at a test for duplicates, and hide the limit.
        """
        step = self._rehearsal.step
        twin = self._twin(calls[0], keys)
        own = step(state, calls[0])
        other = step(state, calls[1])
        if own is None or other is None or not own.footprint.has_effect:
            return False
        if step(own.after, calls[1]) is None or step(other.after, calls[0]) is None:
            return False
        return path(step(state, twin)) == path(own) != path(step(other.after, twin))

    def _key_sets(self, call: Call) -> Iterator[Sequence[Shaped]]:
        keys = self._values(call, are_keys=True)[:_KEYS]
        for size in range(len(keys) + 1):
            yield from combinations(keys, size)

    def _twin(self, call: Call, keys: Sequence[Shaped]) -> Call:
        """Return a call that has new values in place of some keys."""
        new = {
            (shape, value): f"{MARK}{shape.name} twin {next(self._serials)}"
            if isinstance(shape, OpaqueShape)
            else value + _UNUSED
            for shape, value in keys
        }
        return self._replaced(call, new)

    def _values(self, call: Call, *, are_keys: bool) -> list[Shaped]:
        """Return a call's keys, or else its amounts."""
        found: list[Shaped] = []
        parameters = self._operations[call.operation].parameters.items()
        for (name, declared), argument in zip(parameters, call.arguments, strict=True):
            has_keys = self._drawing.has_keys(call.operation, name)
            # The order within a set differs between processes.
            for shape, value in sorted(within(declared, argument), key=repr):
                if isinstance(shape, OpaqueShape):
                    found += [(shape, value)] if are_keys else []
                elif isinstance(shape, IntShape | IntegerShape) and has_keys == are_keys:
                    found += [(shape, value)] if are_keys or isinstance(shape, IntegerShape) else []
        return list(dict.fromkeys(found))

    def _replaced(self, call: Call, new: Mapping[Shaped, Any]) -> Call:
        def leaf(shape: Any, value: Any) -> Any:
            is_plain = isinstance(shape, OpaqueShape | IntShape | IntegerShape)
            return new.get((shape, value), value) if is_plain else value

        shapes = self._operations[call.operation].parameters.values()
        pairs = zip(shapes, call.arguments, strict=True)
        return Call(call.operation, tuple(mapped(*pair, leaf) for pair in pairs))


def _last(holds: Callable[[int], bool], low: int, high: int) -> int:
    """Return a number that satisfies a test which the next one fails. `low` does, `high` not."""
    while high - low > 1:
        middle = (low + high) // 2
        if holds(middle):
            low = middle
        else:
            high = middle
    return low
