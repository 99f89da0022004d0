"""Compares a sample of a compiled program's steps with the evaluator's.

A counterexample is replayed, but a search that finds none has nothing to replay. A program that
lacks a step, or computes a wrong state, could then make a false claim pass. So each program takes
a short random walk of its own. In some states of the walk, the evaluator must give an action
exactly the same successors.

The evaluator has no zones, so the steps that read or advance time are not compared.
"""

import ctypes
from collections import Counter
from collections.abc import Iterable, Mapping, Set
from functools import cached_property
from itertools import islice
from math import prod
from random import Random
from typing import Final

from accordant.deadline import spend
from accordant.finite.domains import Structure
from accordant.finite.steps import machine, same_event
from accordant.heuristics import ReplayError
from accordant.model.system import Action, Ticked
from accordant.model.term import symbols_of
from accordant.native.layout import WORD
from accordant.native.zones import TIME
lazy from accordant.native.source import Program

_STEPS: Final = 64
_ROOM: Final = 512
_TICKS: Final = 1 << 14
"""The steps of a walk. A state is left out if it has more successors, or needs more ticks."""

_WORDS: Final = 1 << 19
"""The most words of a state's successors, and of all states of a walk."""

_ASSIGNMENTS: Final = 64
"""The most assignments of one action's parameters that the evaluator tries in a state."""

_LISTING: Final = 5e-5
_COMPARISON: Final = 2e-4
"""The work of listing a state's steps, and of comparing those of one action."""


class Sampler:
    """The comparisons for one program. Make them before its search checks any claim."""

    def __init__(self, program: Program, library: ctypes.CDLL, labels: int = 0) -> None:
        """`labels`: the bits that a step may set, but that are no part of the next state."""
        self._layout = layout = program.layout
        self._priority = program.priority
        self._library = library
        self._labels = labels
        self._rng = Random(0)
        self._taken = Counter[int]()
        self._enabled = Counter[int]()
        self._size = layout.words * WORD // 8
        self._room = max(1, min(_ROOM, _WORDS // layout.words))

    def walk(self, starts: Iterable[int], steps: int = _STEPS) -> None:
        """Compare along a walk from each of some states. Raises `ReplayError`.

        The walk prefers the actions that it has taken least, and turns back where all is known.
        """
        for start in starts:
            seen = {start}
            waiting = [start]
            for _ in range(min(steps, self._room)):
                if not waiting:
                    break
                bits = waiting.pop()
                if (successors := self._successors(bits)) is None:
                    continue
                self._compare_some(bits, successors)
                targets = {(n, t & ~self._labels) for n, own in successors.items() for t in own}
                new = sorted(step for step in targets if step[1] not in seen)
                self._rng.shuffle(new)
                new.sort(key=lambda step: -self._taken[step[0]])
                for _, target in new[-2:]:
                    seen.add(target)
                    waiting.append(target)
                self._taken.update(number for number, _ in new[-1:])

    def _successors(self, bits: int) -> dict[int, set[int]] | None:
        """Return the states after each action's steps, by its number; None if they are too many."""
        spend(_LISTING)
        states = ctypes.create_string_buffer(self._room * self._size)
        by = (ctypes.c_uint32 * self._room)()
        state = bits.to_bytes(self._size, "little")
        count = self._library.list_steps(state, states, by, self._room, ctypes.c_uint64(_TICKS))
        if count < 0:
            return None
        found: dict[int, set[int]] = {}
        for index in range(count):
            after = memoryview(states)[index * self._size : (index + 1) * self._size]
            found.setdefault(by[index], set()).add(int.from_bytes(after, "little"))
        return found

    def _compare_some(self, bits: int, successors: Mapping[int, Set[int]]) -> None:
        """Compare the actions that are enabled for the first, second, fourth time, and so on.

        One more is drawn from all, since the program may wrongly take it to be disabled.
        """
        self._enabled.update(successors.keys())
        due = {number for number in successors if self._enabled[number].bit_count() == 1}
        due.add(self._rng.randrange(len(self._layout.model.actions) or 1))
        if not (due := due & self._untimed):
            return
        state = self._layout.unpack(bits)
        for number in sorted(due):
            compiled = {after & self._stored for after in successors.get(number, ())}
            self._compare(self._layout.model.actions[number], state, compiled)

    def _compare(self, action: Action, state: Structure, compiled: Set[int]) -> None:
        layout, evaluator = self._layout, machine(self._layout.model)
        if prod(rows.size for _, rows in evaluator.large_inputs(action, state, ())) > _ROOM:
            return
        spend(_COMPARISON)
        assignments = [*islice(evaluator.enabled(action, state, {}), _ASSIGNMENTS + 1)]
        expected = set()
        for arguments in assignments:
            if self._priority is None or not self._priority.take(state, action, arguments):
                after = evaluator.apply(action, state, arguments)
                if layout.fits(after):
                    expected.add(layout.pack(after))
        is_whole = len(assignments) <= _ASSIGNMENTS
        if not expected <= compiled or (is_whole and expected != compiled):
            raise ReplayError(f"the compiled search and the evaluator differ on {action.name}")

    @cached_property
    def _stored(self) -> int:
        """The bits of a state without its zone."""
        return self._layout.mask(self._layout.cells)

    @cached_property
    def _untimed(self) -> set[int]:
        """The numbers of the actions that the evaluator can take."""
        actions, zones = self._layout.model.actions, self._layout.zones
        if zones is None:
            return set(range(len(actions)))
        timed = {TIME, *zones.calls}

        def is_timed(action: Action) -> bool:
            terms = (action.guard, *(one.formula for one in action.contents))
            terms += tuple(update.value for update in action.updates)
            reads_time = any(not timed.isdisjoint(symbols_of(term)) for term in terms)
            return reads_time or isinstance(action.trigger, Ticked)

        excluded = [action for action in actions if is_timed(action)]
        return {
            number
            for number, action in enumerate(actions)
            if not any(action is other or same_event(action, other) for other in excluded)
        }
