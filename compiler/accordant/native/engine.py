"""Explicit-state model checking of a compiled instance, by the breadth-first search of search.h.

A search runs for a given amount of work and can then be continued. It has memory of its own, and a
thread for each core that it may use. With one thread it always stops at the same state.
"""

import ctypes
import tempfile
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from enum import Enum
from types import TracebackType
from typing import IO, Self
from weakref import finalize

from accordant.deadline import spend
from accordant.native.build import cores, load
from accordant.native.layout import WORD
from accordant.native.sampling import Sampler
lazy from accordant.native.source import Program

_U64 = ctypes.c_uint64
_HITS = 32
"""The most violating states that are reported per claim; as in states.h."""

_GIGABYTE = 1 << 30

_STATE_TICKS = 3
"""The ticks that expanding a state counts, besides those of its steps."""

_UNOPTIMIZED = 3.5
"""An unoptimized program is slower by this factor, and compiles in half the time."""

_AGAIN = 0.06
"""The share of a compilation's work that it takes to write and load the same program again."""

BY_RANGE, BY_OFFSETS, BY_INSTANTS = 1, 2, 4
"""As in steps.h."""


class Stop(Enum):
    """Why a search stopped, in the order of states.h."""

    TIME = 0
    DONE = 1
    BROKEN = 2
    MEMORY = 3
    DISK = 4
    LIMIT = 5


@dataclass(frozen=True, slots=True)
class Limits:
    """What a search may use: bytes of `memory`, number of `states`, `threads`.

    `kept`: whether the states are still there afterwards. `unoptimized`: see `build.load`.
    `compiled`: the programs of the searches that share these limits, whose compilation has been
    counted.
    """

    memory: int = 4 * _GIGABYTE
    states: int = 1 << 62
    threads: int = field(default_factory=cores)
    kept: bool = False
    unoptimized: bool = False
    width: int = 0
    compiled: set[tuple[tuple[str, ...], bool]] = field(default_factory=set, compare=False)


@dataclass(frozen=True, slots=True)
class Progress:
    """The statistics of a search.

    `states`: found so far, each counted once. `steps`: taken. `depth`: of the present level, which
    has `level` states. `waiting`: states found on the next one. `memory` and `disk` in bytes.
    `all_states`: with those of a symmetric instance that are permutations of these.
    `dropped`: whether states were not expanded, on too wide a level.
    `narrowed`: whether there were such levels, so that later ones may have states reached earlier.
    `limited`: `BY_RANGE` if a step was not taken because it would store a value outside its range,
    plus `BY_OFFSETS` if readings of different clocks were compared as if these were far apart, plus
    `BY_INSTANTS` if a tick was not taken because a zone had no room.
    """

    states: int
    steps: int
    depth: int
    level: int
    waiting: int
    memory: int
    disk: int
    all_states: int
    dropped: int = 0
    narrowed: int = 0
    limited: int = 0


@dataclass(frozen=True, slots=True)
class Hit:
    """A violation of a claim: the fingerprint of the state, and the action that led to it.

    For an assertion it is the state before the step of this action. `action` is None for the
    initial state.
    """

    claim: str
    fingerprint: int
    action: int | None


class Engine:
    """One compiled instance. Use it in a `with` statement, which frees its memory."""

    def __init__(self, program: Program, limits: Limits | None = None) -> None:
        """Compile the instance and begin a search. Raises `NoCompiler` and `ReplayError`."""
        self.program = program
        self.limits = limits or Limits()
        self.work = 0.0
        """The work of all runs so far."""
        self._words = program.layout.words
        self._library = _typed(load(program.files, self.limits.unoptimized))
        key = (program.files, self.limits.unoptimized)
        if not any((program.files, plain) in self.limits.compiled for plain in (False, True)):
            Sampler(program, self._library).walk([program.layout.pack(program.layout.start)])
        # Open as long as the engine is: `_finish` closes it.
        self._file = tempfile.TemporaryFile(prefix="accordant-states-")  # noqa: SIM115  outlives this call
        memory = self.limits.memory
        begun = self._library.begin(
            _power(memory // 2),
            memory // 4,
            self.limits.threads,
            self._file.fileno(),
            int(self.limits.kept),
            self.limits.states,
            self.limits.width,
        )
        # The states may take gigabytes, so they are freed even if nobody closes the engine.
        self._finish = finalize(self, _finish, self._library, self._file)
        if not begun:
            self._finish()
            raise MemoryError
        share = _AGAIN if key in self.limits.compiled else 1 / (1 + self.limits.unoptimized)
        self.limits.compiled.add(key)
        spend(share * program.compilation)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        self.close()

    def close(self) -> None:
        """Free memory and disk."""
        self._finish()

    def run(self, work: float, hurry: bool = False) -> Stop:
        """Spend about `work` in each thread; that of the busiest one counts.

        After a violation the level is finished, unless `hurry` is set.
        """
        tick = self.program.tick * (_UNOPTIMIZED if self.limits.unoptimized else 1.0)
        ticks = 1 + int(min(work / tick, 2.0**60))
        stop = Stop(self._library.run(ticks, _STATE_TICKS, int(hurry)))
        done = tick * (ticks + self._library.overrun())
        self.work += done
        spend(done)
        return stop

    def set_deadline(self, seconds: float) -> None:
        """End every later `run` within `seconds` from now, even among the steps of one state."""
        self._library.set_deadline(seconds)

    @property
    def progress(self) -> Progress:
        """The statistics of the search so far."""
        numbers = (_U64 * 11)()
        self._library.numbers(numbers)
        return Progress(*numbers)

    def has_run(self, action: int) -> bool:
        """Whether some expanded state has a step of the action with this number."""
        return bool(self._library.has_run(action))

    @property
    def hits(self) -> tuple[Hit, ...]:
        """The violations so far: a few states for each claim, in their order."""
        actions = len(self.program.layout.model.actions)
        found = []
        for number, claim in enumerate(self.program.claims):
            prints, by = (_U64 * _HITS)(), (ctypes.c_uint32 * _HITS)()
            count = self._library.hits_of(number, prints, by)
            found += [
                Hit(claim, prints[i], by[i] if by[i] < actions else None) for i in range(count)
            ]
        return tuple(found)

    def resume(self, ignored: Collection[str] = ()) -> None:
        """Clear the hits, and stop checking the `ignored` claims."""
        self._library.resume(self._bits(ignored))

    def _bits(self, claims: Collection[str]) -> ctypes.Array[ctypes.c_uint64]:
        words = (_U64 * (len(self.program.claims) // WORD + 2))()
        for number, claim in enumerate(self.program.claims):
            if claim in claims:
                words[number // WORD] |= 1 << number % WORD
        return words

    def path(self, fingerprint: int) -> list[int]:
        """Return the fingerprints of the states on the way to one, without the first."""
        found = []
        while before := self._library.state_before(fingerprint):
            found.append(fingerprint)
            fingerprint = before
        return found[::-1]

    def fingerprint(self, bits: int) -> int:
        """Return the fingerprint of a state."""
        found: int = self._library.print_of(self._array(bits))
        return found

    def successors(self, bits: int, fingerprint: int = 0) -> Iterator[tuple[int, int]]:
        """Yield the number of the action and the state after each step that is possible.

        With a `fingerprint`, only the states that have it.
        """
        state = self._array(bits)
        capacity = min(256, 1 + (1 << 20) // self._words)
        while True:
            states, by = (_U64 * (capacity * self._words))(), (ctypes.c_uint32 * capacity)()
            count = self._library.successors(state, states, by, capacity, fingerprint)
            if count <= capacity:
                break
            capacity = count
        raw = bytes(states)
        size = self._words * 8
        for i in range(count):
            yield by[i], int.from_bytes(raw[i * size : (i + 1) * size], "little")

    def save(self, file: IO[bytes]) -> bool:
        """Write a checkpoint; False if there is no room for it."""
        return bool(self._library.save(file.fileno()))

    def restore(self, file: IO[bytes]) -> None:
        """Resume from a checkpoint of the same program. Raises `ValueError`."""
        if not self._library.restore(file.fileno()):
            raise ValueError("the saved states are not whole")

    def keep_all(self) -> int:
        """Keep all states that were found, and return how many; this ends the search."""
        count: int = self._library.keep_all()
        return count

    def columns(self, first: int, count: int, states: int) -> list[int]:
        """Return, for each of `count` bits from `first` on, in which kept states it is set."""
        size = -(-states // 8)
        rows = bytearray(size * count)
        if size:
            array = (ctypes.c_uint8 * len(rows)).from_buffer(rows)
            self._library.columns(first, count, array, size)
        return [int.from_bytes(rows[i * size : (i + 1) * size], "little") for i in range(count)]

    def _array(self, bits: int) -> ctypes.Array[ctypes.c_uint64]:
        return (_U64 * self._words).from_buffer_copy(bits.to_bytes(self._words * 8, "little"))


def _finish(library: ctypes.CDLL, file: IO[bytes]) -> None:
    library.end()
    file.close()


def _power(size: int) -> int:
    """Return the greatest power of two that is not above `size`."""
    return 1 << max(0, size.bit_length() - 1)


def _typed(library: ctypes.CDLL) -> ctypes.CDLL:
    """Declare the signatures of the functions in search.h."""
    words, whole = ctypes.POINTER(_U64), ctypes.c_int
    few = ctypes.POINTER(ctypes.c_uint32)
    types: dict[str, tuple[object, ...]] = {
        "begin": (whole, _U64, _U64, whole, whole, whole, _U64, _U64),
        "run": (whole, _U64, _U64, whole),
        "overrun": (ctypes.c_int64,),
        "set_deadline": (None, ctypes.c_double),
        "end": (None,),
        "numbers": (None, words),
        "print_of": (_U64, words),
        "state_before": (_U64, _U64),
        "hits_of": (ctypes.c_uint32, ctypes.c_uint32, words, few),
        "resume": (None, words),
        "successors": (_U64, words, words, few, _U64, _U64),
        "save": (whole, whole),
        "restore": (whole, whole),
        "keep_all": (_U64,),
        "columns": (None, *[ctypes.c_uint32] * 2, ctypes.POINTER(ctypes.c_uint8), _U64),
    }
    for name, (result, *arguments) in types.items():
        function = getattr(library, name)
        function.restype, function.argtypes = result, arguments
    return library
