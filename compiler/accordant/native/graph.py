"""The labelled state graph of an instance for liveness checking; graph.h builds and searches it.

The graph is built breadth first. Fair cycles are found among its strongly connected components
(Tarjan's algorithm), and `possible` goals by backward reachability.

Most graphs are built in a millisecond, whereas optimizing their program takes a second. So the
program is first compiled without optimization, and again only if the graph turns out to be large.
Both programs number the states alike and count the same work, so no result depends on the change.
"""

import ctypes
import math
import time
from array import array
from collections.abc import Iterable, Sequence
from contextlib import suppress
from math import inf
from typing import Literal, get_args
from weakref import finalize

from accordant.deadline import OutOfTime, spend, time_left
from accordant.native.build import NoCompiler, load
from accordant.native.layout import WORD, Layout
from accordant.native.renewal import Renewals
from accordant.native.sampling import Sampler
from accordant.native.source import NO_INLINING, Labels, write_graph

Column = Literal["states", "kinds", "marks", "ends", "targets", "by", "parents", "marked"]
"""The lists of graph.h, in its order."""

_COLUMNS = {name: number for number, name in enumerate(get_args(Column))}

_EDGE, _WORD = 1e-7, 5e-9
"""The work of an edge, and what each word of a state adds to it."""

_UNOPTIMIZED_SECONDS = 0.4
"""How long the first program may expand states before it is replaced."""

_SAMPLED, _WALKED = 24, 3
"""From so many states, spread over the graph, so many steps are compared with the evaluator's."""


class NativeGraph:
    """One compiled instance. All results are copies; no pointer to C's memory leaves this class."""

    def __init__(
        self, layout: Layout, labels: Labels, renewals: Renewals | None = None, most: float = inf
    ) -> None:
        """Compile the instance. Raises `NoCompiler`, or `OutOfTime` above the `most` work."""
        program = write_graph(layout, labels)
        if program.compilation > most:
            spend(most)
            raise OutOfTime
        self._files = program.files
        self._renewals = renewals
        self._unoptimized_seconds = _UNOPTIMIZED_SECONDS
        self._edge = _EDGE + _WORD * layout.words
        state, events, rows = (
            8 * (n // WORD + 1) for n in (labels.first, labels.events, labels.rows)
        )
        self._fields = {
            "states": (state,),
            "kinds": (events, events, 4, 4),
            "marks": (events, events, rows, rows),
        }
        self._use(load([NO_INLINING + text for text in program.files], unoptimized=True))
        spend(program.compilation)
        self._sampler = Sampler(program, self._library, ~0 << labels.first)
        self._sampled = 0

    def _use(self, library: ctypes.CDLL) -> None:
        """Begin an empty graph in a newly loaded library."""
        number, pointer = ctypes.c_uint64, ctypes.c_void_p
        library.expand.argtypes = (number, number, ctypes.c_double)
        library.search.argtypes = (number, pointer)
        library.spread.argtypes = (pointer, pointer, number)
        library.seed.argtypes = (pointer, number, number)
        library.find.argtypes, library.find.restype = (pointer,), ctypes.c_uint32
        library.count_of.argtypes = library.data_of.argtypes = (number,)
        library.count_of.restype, library.data_of.restype = number, pointer
        self._library = library
        self._free = finalize(self, library.end)
        if self._renewals is not None:
            self._set_renewals(self._renewals, self._fields["states"][0], self._fields["kinds"][0])

    def seed(self, states: Sequence[int], later: int, skipped: Iterable[int]) -> int:
        """Begin again with the states of an execution; return how many different ones it has.

        Only those from the index `later` on get further edges, and none of the `skipped` actions.
        """
        content = b"".join(state.to_bytes(self._fields["states"][0], "little") for state in states)
        self._unoptimized_seconds = inf  # such a graph stays small
        count = _checked(self._library.seed(content, len(states), later))
        for action in skipped:
            self._library.skip_action(action)
        return count

    def has_run(self, action: int) -> bool:
        """Whether some expanded state has a step of the action with this number."""
        return bool(self._library.has_run(action))

    def _optimize(self) -> None:
        """Change to the optimized program, and expand the same states in it. Raises `OutOfTime`."""
        self._unoptimized_seconds = inf
        expanded = self.count("ends")
        with suppress(NoCompiler):  # the first program still works
            library = load(self._files)
            self._free()
            self._use(library)
            _checked(library.expand(expanded, 1 << 63, time_left()))
            if self.count("ends") < expanded:
                raise OutOfTime

    def _set_renewals(self, renewals: Renewals, state_bytes: int, event_bytes: int) -> None:
        """Hand the renewals to C, in the form of the structures of graph.h."""
        records = bytearray()
        moves = array("Q")
        places = array("I")
        offsets = dict[int, int]()  # many moves share one table
        for one in renewals.edges:
            for mask in (one.tested, one.expected, one.copied, one.filled):
                records += mask.to_bytes(state_bytes, "little")
            for mask in (one.needed, one.blocking, one.took, one.sent):
                records += mask.to_bytes(event_bytes, "little")
            numbers = (one.action, len(moves) // 4, len(one.moves), len(one.alike))
            records += array("Q", numbers).tobytes()
            for move in (*one.moves, *one.alike):
                if move.places and id(move.places) not in offsets:
                    offsets[id(move.places)] = len(places) + 1
                    places.extend(move.places)
                offset = offsets[id(move.places)] if move.places else 0
                moves.extend((move.source, move.target, move.width, offset))
        self._lent = (bytes(records), moves.tobytes(), places.tobytes())  # C keeps the pointers
        pointer = ctypes.c_void_p
        self._library.set_renewals.argtypes = (pointer, ctypes.c_uint64, pointer, pointer, pointer)
        frozen = renewals.frozen.to_bytes(state_bytes, "little")
        self._library.set_renewals(self._lent[0], len(renewals.edges), *self._lent[1:], frozen)
        for action in renewals.skipped:
            self._library.skip_action(action)

    def expand(self, states: int, edges: int, seconds: float = math.inf) -> None:
        """Continue until so many states are expanded, there are so many edges, or time is up."""
        before = self.count("by")
        begun = time.monotonic()
        _checked(self._library.expand(states, edges, min(seconds, self._unoptimized_seconds)))
        self._unoptimized_seconds -= time.monotonic() - begun
        if self._unoptimized_seconds <= 0:
            self._optimize()
            _checked(self._library.expand(states, edges, begun + seconds - time.monotonic()))
        spend(self._edge * (self.count("by") - before))

    def compare_sample(self) -> None:
        """Compare steps of the new states with the evaluator's, if the graph has doubled.

        Raises `ReplayError`.
        """
        if (count := self.count("ends")) > 2 * self._sampled:
            numbers = range(count - 1, self._sampled - 1, -(1 + count // _SAMPLED))
            self._sampler.walk((self.record("states", number)[0] for number in numbers), _WALKED)
            self._sampled = count

    def count(self, column: Column) -> int:
        """Return the length of a list."""
        return int(self._library.count_of(_COLUMNS[column]))

    def numbers(self, column: Column) -> array[int]:
        """Return a list of numbers."""
        return array("I", self._bytes(column, 0, 4 * self.count(column)))

    def record(self, column: Column, index: int) -> list[int]:
        """Return the fields of one state, kind or mark."""
        if not 0 <= index < self.count(column):
            raise IndexError(index)
        sizes, fields = self._fields[column], []
        content = self._bytes(column, index * sum(sizes), sum(sizes))
        for size in sizes:
            fields.append(int.from_bytes(content[:size], "little"))
            content = content[size:]
        return fields

    def number(self, state: int) -> int | None:
        """Return the number of a state, if it is known."""
        found = self._library.find(state.to_bytes(self._fields["states"][0], "little"))
        return found - 1 if found else None

    def search(self, row: int) -> tuple[bool, bool, bool, int]:
        """Return `DUE`, `COMES`, `FAIR` and the missing events; see `search` in graph.h."""
        missing = ctypes.create_string_buffer(self._fields["kinds"][0])
        found = _checked(self._library.search(row, missing))
        events = int.from_bytes(missing.raw, "little")
        return bool(found & 1), bool(found & 2), bool(found & 4), events

    def spread(self, good: bytearray, states: Iterable[int]) -> None:
        """Mark `states` as good, and all that lead to them; see `spread` in graph.h."""
        given = array("I", states)
        marks = (ctypes.c_uint8 * self.count("states")).from_buffer(good)
        _checked(self._library.spread(marks, given.tobytes(), len(given)))

    def _bytes(self, column: Column, start: int, size: int) -> bytes:
        if not size:
            return b""
        return ctypes.string_at(self._library.data_of(_COLUMNS[column]) + start, size)


def _checked(result: int) -> int:
    if result < 0:
        raise MemoryError
    return result
