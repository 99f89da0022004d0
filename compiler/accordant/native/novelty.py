"""Searches one instance for deep violations by novelty search (Go-Explore); see novelty.h."""

from __future__ import annotations

import ctypes
from collections.abc import Collection, Generator, Iterable, Sequence
from contextlib import closing
from dataclasses import dataclass
from itertools import cycle
from random import Random
from typing import NamedTuple

from accordant.deadline import allowance, spend, time_left
from accordant.finite.structure import Structure
from accordant.model.system import Model
from accordant.model.term import Symbol, symbols_of
from accordant.native.build import load
from accordant.native.layout import WORD
from accordant.native.sampling import Sampler
from accordant.native.source import Program, write_novelty
from accordant.native.walk import Instance, delayed_calls, faults, task_bits

_PARTITIONS, _VIEWS, _FINE = 4, 16, 5
"""As in novelty.h."""

_ALL = (1 << WORD) - 1
"""The mask of all ordered values."""

_CLAIM_VARIABLE = 0.7
"""The probability that a partition has a variable that one of the claims mentions."""

_SECOND_VARIABLE = 0.2
"""The probability that it has two arbitrary variables and not one."""

_LENGTH, _TASK_LENGTH, _HOARDING_LENGTH = 8, 16, 5
"""The steps without novelty that end a walk. A long one delivers what should stay in flight."""

_HOARDING = 3
"""One of so many searches hoards, if messages or calls can be in flight."""

_HOARDING_LONGER = 4
"""Without tasks it is so many times as long, since a hoard of messages grows step by step."""

_HOARDED = 3
"""The kinds of messages or calls that one partition hoards. Each better hoard has to be carried to
all later states again, so a search that wants all kinds at once gets nowhere."""

_FEW_VALUES = (0x03, 0x07, 0x07)
"""A search that hoards takes two or three values of an ordered sort, after its first."""

MAX_DEPTH = 250
"""Steps from the initial state at most."""

_FAILURES, _SHORTENING = 3, 2.0
"""The search for shorter executions ends after so many failed attempts, or so much work."""

_ARCHIVE, _STEP = 0.005, 1.5e-6
"""The work of allocating an archive, and of offering a state to it."""


@dataclass(frozen=True, slots=True)
class Violation:
    """The `steps` to a violation of a claim: the number of each action, and the bits after it.

    If the claim is an assertion, it fails in a further step of the action `last`.
    """

    claim: str
    steps: tuple[tuple[int, int], ...]
    last: int


class Focus(ctypes.Structure):
    """What one search hoards, the ordered values that it takes, and the length of its walks."""

    _fields_ = (
        ("hoarded", ctypes.c_uint64 * _PARTITIONS),
        ("allowed", ctypes.c_uint64),
        ("length", ctypes.c_uint32),
    )


class Steering(NamedTuple):
    """The random choices of one search: its `views`, their `visible` rows, and its `steps`."""

    views: Sequence[int]
    visible: int
    steps: Instance
    focus: Focus


class Archive:
    """The compiled search of one instance. It holds no memory between searches.

    Every other search has no faults, and lets one task run at a time. Most steps of a spec with
    services are faults or belong to other tasks, so otherwise few tasks would come to their end.

    `searches`: how many there have been. `steps`: of them all. `depth`: of the deepest novel state.
    `exhausted`: how many of the last searches have ended for lack of novel states.
    """

    def __init__(self, program: Program, omitted: Collection[int] = ()) -> None:
        """`omitted`: actions that no walk takes. Raises `NoCompiler`."""
        self.layout = layout = program.layout
        self.library = load(program.files)
        self.library.steps_taken.restype = self.library.ticks_taken.restype = ctypes.c_uint64
        spend(program.compilation)
        Sampler(program, self.library).walk([layout.pack(layout.start)])
        self.searches = 0
        self.steps = 0
        self.depth = 0
        self.exhausted = 0
        self._program = program
        self._numbers = {symbol: number for number, symbol in enumerate(layout.cells)}
        self._data = [n for symbol, n in self._numbers.items() if _is_data(layout.model, symbol)]
        flying = {*delayed_calls(layout), *(s for s in layout.cells if s.kind == "pending")}
        bits = cycle(range(1, WORD))
        self._flying = bytes(next(bits) if symbol in flying else 0 for symbol in layout.cells)
        calm = {*omitted, *faults(layout.model)}
        self._kinds = (
            Instance(layout, program.actions, [*task_bits(layout)], omitted=calm),
            Instance(layout, program.actions, omitted=omitted),
        )

    def steering(self, mentioned: Iterable[Iterable[Symbol]], rng: Random) -> Steering:
        """Return the choices for the next search, given the symbols that each claim mentions."""
        none = len(self._numbers)
        variables = self._data or [none]
        each = (sorted(self._numbers[s] for s in own if s in self._numbers) for own in mentioned)
        claims = [own for own in each if own] or [[none]]

        def maybe(probability: float, among: list[int]) -> int:
            return rng.choice(among) if rng.random() < probability else none

        partitions = [
            (
                maybe(_CLAIM_VARIABLE, rng.choice(claims)),
                rng.choice(variables),
                maybe(_SECOND_VARIABLE, variables),
            )
            for _ in range(_PARTITIONS)
        ]
        views: list[int] = []
        for view in range(_VIEWS):
            views += (*partitions[view % _PARTITIONS], rng.choice(variables), maybe(0.5, variables))
        # Of a variable with ordered keys they show all rows, or only two, such as a log's start.
        visible = int.from_bytes(bytes(rng.choice((0x01, 0xFF)) for _ in range(8)), "little")
        kind = self._kinds[self.searches % len(self._kinds)]
        self.searches += 1
        length = _TASK_LENGTH if kind.groups else _LENGTH
        return Steering(views, visible, kind, Focus(allowed=_ALL, length=length))

    def hits(
        self,
        steering: Steering,
        seed: int,
        claims: Collection[str],
        max_depth: int,
        steps: int,
        work: float,
    ) -> Generator[int, None, None]:
        """Yield the number of a claim whenever the search stops at a violation. Close this."""
        asked = sum(1 << n for n, name in enumerate(self._program.claims) if name in claims)
        words = range(len(self._program.claims) // WORD + 2)
        library = self.library
        long = ctypes.c_uint64
        tick = self._program.tick
        views = (ctypes.c_uint32 * len(steering.views))(*steering.views)  # C keeps the pointer
        try:
            is_running = library.begin(
                ctypes.byref(steering.steps),
                long(seed),
                views,
                long(steering.visible),
                ctypes.byref(steering.focus),
                self._flying,
                (long * len(words))(*(asked >> WORD * word & (1 << WORD) - 1 for word in words)),
                max_depth,
                long(int(min(work / tick, 2.0**60))),
                ctypes.c_double(time_left()),
            )
            spend(_ARCHIVE)
            counted = 0.0
            while is_running:
                number = library.run(long(steps))
                done = _STEP * library.steps_taken() + tick * library.ticks_taken()
                spend(done - counted)
                counted = done
                if is_running := number >= 0:
                    yield number
        finally:
            self.steps += library.steps_taken()
            self.depth = max(self.depth, library.deepest())
            self.exhausted = self.exhausted + 1 if library.is_exhausted() else 0
            library.end()

    def path(self) -> tuple[tuple[int, int], ...]:
        """Return the steps to the present hit: the number of each action, and the bits after it."""
        return tuple(map(self._step, range(1, self.library.depth() + 1)))

    def _step(self, number: int) -> tuple[int, int]:
        state = (ctypes.c_uint64 * self.layout.words)()
        action = self.library.state_after(number, state)
        return action, int.from_bytes(bytes(state), "little")


def _is_data(model: Model, symbol: Symbol) -> bool:
    """Whether views may show a symbol: it holds data, or says how far a task is.

    Nearly every execution has its own messages, locals and calls under way, so all would be novel.
    """
    is_local = any(
        symbol.holder == task.role and symbol.declared in task.variables[1:] for task in model.tasks
    )
    is_of_call = bool(model.tasks) and symbol.kind == "variable" and not symbol.holder
    return symbol.kind not in ("sent", "pending") and not is_local and not is_of_call


class Novelty(Archive):
    """The search for violations of safety."""

    def __init__(self, model: Model, start: Structure, claims: Collection[str] | None) -> None:
        """Compile the instance with some claims, or all. Raises `NoCompiler`."""
        super().__init__(write_novelty(model, start, claims))
        formulas = [(p.name, p.formula) for p in model.properties]
        formulas += [(a.name, a.formula) for action in model.actions for a in action.assertions]
        self._mentioned = [(name, symbols_of(formula)) for name, formula in formulas]
        self._unhoarded: list[int] = []

    def steering(self, mentioned: Iterable[Iterable[Symbol]], rng: Random) -> Steering:
        """See `Archive`. A search that hoards makes up for that with small views and few values."""
        usual = super().steering(mentioned, rng)
        kinds = sorted({*self._flying} - {0})
        if not kinds or self.searches % _HOARDING:
            return usual
        views = [*usual.views]
        for optional in (2, 4):
            views[optional::_FINE] = [len(self._numbers)] * _VIEWS
        focus = Focus(
            allowed=int.from_bytes(bytes(rng.choice(_FEW_VALUES) for _ in range(8)), "little"),
            length=_TASK_LENGTH if self._kinds[0].groups else _HOARDING_LENGTH,
        )
        if self.layout.model.calls:
            self._unhoarded = self._unhoarded or rng.sample(kinds, len(kinds))
            hoarded = self._unhoarded[:_HOARDED]
            del self._unhoarded[:_HOARDED]
            focus.hoarded[:] = [sum(1 << kind for kind in hoarded)] * _PARTITIONS
            return Steering(views, _ALL, self._delaying(hoarded), focus)
        for partition in range(_PARTITIONS):
            hoarded = rng.sample(kinds, min(_HOARDED, len(kinds)))
            focus.hoarded[partition] = sum(1 << kind for kind in hoarded)
        return Steering(views, _ALL, self._kinds[0], focus)

    def _delaying(self, kinds: Collection[int]) -> Instance:
        """Return the steps of a search that hoards some kinds of calls.

        At the usual rates, a call is delayed only once the archive has all the later states without
        it, and it lands long before the state in which it does harm.
        """
        layout = self.layout
        names = {s.declared for s, n in zip(layout.cells, self._flying, strict=True) if n in kinds}
        sites = [one for one in layout.model.calls if f"{one.service}.{one.operation}" in names]
        return Instance(layout, self._program.actions, [*task_bits(layout)], hoarded=sites)

    def search(
        self, claims: Collection[str], rng: Random, steps: int, work: float
    ) -> Violation | None:
        """Search with random views, for so many steps or so much work at most.

        Views that have led to a violation suit it, so they are used again to find shorter ones.
        """
        steering = self.steering((own for name, own in self._mentioned if name in claims), rng)
        if any(steering.focus.hoarded) and not steering.steps.groups:
            steps *= _HOARDING_LONGER
            work *= _HOARDING_LONGER
        budget = allowance(work)

        def attempt(names: Collection[str], max_depth: int) -> Violation | None:
            seed = rng.getrandbits(64)
            hits = self.hits(steering, seed, names, max_depth, steps, budget.work_left)
            with closing(hits):
                for number in hits:
                    claim = self._program.claims[number]
                    return Violation(claim, self.path(), self.library.last_action())
            return None

        best, failures = attempt(claims, MAX_DEPTH), 0
        budget = allowance(_SHORTENING)
        while best is not None and best.steps and failures < _FAILURES and budget.remaining > 0:
            shorter = attempt((best.claim,), len(best.steps) * 4 // 5)
            best, failures = shorter or best, failures + (shorter is None)
        return best
