"""Searches one instance for deep violations by novelty search (Go-Explore); see novelty.h."""

from __future__ import annotations

import ctypes
from collections.abc import Collection
from dataclasses import dataclass
from random import Random

from accordant.deadline import allowance, spend, time_left
from accordant.finite.structure import Structure
from accordant.model.system import Model
from accordant.model.term import symbols_of
from accordant.native.build import load
from accordant.native.layout import WORD
from accordant.native.source import write_novelty
from accordant.native.walk import Instance
from accordant.native.zones import Zones

_PARTITIONS, _VIEWS, _FINE = 4, 16, 5
"""As in novelty.h."""

_CLAIM_VARIABLE = 0.7
"""The probability that a partition has a variable that one of the claims mentions."""

_SECOND_VARIABLE = 0.2
"""The probability that it has two arbitrary variables and not one."""

_MAX_DEPTH = 250
"""Steps from the initial state at most."""

_FAILURES, _SHORTENING = 3, 2.0
"""The search for shorter executions ends after so many failed attempts, or so much work."""

_ARCHIVE, _STEP = 0.005, 1.1e-6
"""The work of allocating an archive, and of offering a state to it."""


@dataclass(frozen=True, slots=True)
class Violation:
    """The `steps` to a violation of a claim: the number of each action, and the bits after it.

    If the claim is an assertion, it fails in a further step of the action `last`.
    """

    claim: str
    steps: tuple[tuple[int, int], ...]
    last: int


class Novelty:
    """One compiled instance. It holds no memory between searches."""

    def __init__(
        self,
        model: Model,
        start: Structure,
        claims: Collection[str] | None,
        zones: Zones | None = None,
    ) -> None:
        """Compile the instance with some claims, or all. Raises `NoCompiler`."""
        program = write_novelty(model, start, claims, zones)
        self.layout, self._claims = program.layout, program.claims
        self._library, self._tick = load(program.files), program.tick
        self._instance = Instance(program.layout, program.actions)
        self._library.steps_taken.restype = self._library.ticks_taken.restype = ctypes.c_uint64
        spend(program.compilation)
        numbers = {symbol: number for number, symbol in enumerate(self.layout.cells)}
        formulas = [(p.name, p.formula) for p in model.properties]
        formulas += [(a.name, a.formula) for action in model.actions for a in action.assertions]
        self._mentioned = [
            (name, sorted(numbers[s] for s in symbols_of(formula) if s in numbers))
            for name, formula in formulas
        ]
        # Nearly every execution has its own set of messages, so those make poor views.
        self._variables = [n for s, n in numbers.items() if s.kind not in ("sent", "pending")]

    def search(
        self, claims: Collection[str], rng: Random, steps: int, work: float
    ) -> Violation | None:
        """Search with random views, for so many steps or so much work at most.

        Views that have led to a violation suit it, so they are used again to find shorter ones.
        """
        views = self._views(claims, rng)
        # Of a variable with ordered keys they show all rows, or only two, such as a log's start.
        visible = int.from_bytes(bytes(rng.choice((0x01, 0xFF)) for _ in range(8)), "little")
        budget = allowance(work)

        def attempt(names: Collection[str], max_depth: int) -> Violation | None:
            seed, left = rng.getrandbits(64), budget.work_left
            return self._run(seed, views, visible, names, max_depth, steps, left)

        best, failures = attempt(claims, _MAX_DEPTH), 0
        budget = allowance(_SHORTENING)
        while best is not None and best.steps and failures < _FAILURES and budget.remaining > 0:
            shorter = attempt((best.claim,), len(best.steps) * 4 // 5)
            best, failures = shorter or best, failures + (shorter is None)
        return best

    def _run(
        self,
        seed: int,
        views: list[int],
        visible: int,
        claims: Collection[str],
        max_depth: int,
        steps: int,
        work: float,
    ) -> Violation | None:
        asked = sum(1 << number for number, name in enumerate(self._claims) if name in claims)
        words = range(len(self._claims) // WORD + 2)
        library, long = self._library, ctypes.c_uint64
        try:
            number = library.search(
                ctypes.byref(self._instance),
                long(seed),
                (ctypes.c_uint32 * (_VIEWS * _FINE))(*views),
                long(visible),
                (long * len(words))(*(asked >> WORD * word & (1 << WORD) - 1 for word in words)),
                max_depth,
                long(steps),
                long(int(min(work / self._tick, 2.0**60))),
                ctypes.c_double(time_left()),
            )
            spend(_ARCHIVE + _STEP * library.steps_taken() + self._tick * library.ticks_taken())
            if number < 0:
                return None
            path = tuple(map(self._step, range(1, library.depth() + 1)))
            return Violation(self._claims[number], path, library.last_action())
        finally:
            library.end()

    def _views(self, claims: Collection[str], rng: Random) -> list[int]:
        """Return the numbers of the symbols of all views, one view after the other."""
        none = len(self.layout.cells)
        variables = self._variables or [none]
        mentioned = [own for name, own in self._mentioned if name in claims and own] or [[none]]

        def maybe(probability: float, among: list[int]) -> int:
            return rng.choice(among) if rng.random() < probability else none

        partitions = [
            (
                maybe(_CLAIM_VARIABLE, rng.choice(mentioned)),
                rng.choice(variables),
                maybe(_SECOND_VARIABLE, variables),
            )
            for _ in range(_PARTITIONS)
        ]
        return [
            symbol
            for view in range(_VIEWS)
            for symbol in (
                *partitions[view % _PARTITIONS],
                rng.choice(variables),
                maybe(0.5, variables),
            )
        ]

    def _step(self, number: int) -> tuple[int, int]:
        state = (ctypes.c_uint64 * self.layout.words)()
        action = self._library.state_after(number, state)
        return action, int.from_bytes(bytes(state), "little")
