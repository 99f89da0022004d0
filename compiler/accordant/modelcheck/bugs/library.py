"""The search in C for one model: how it is built, and how states and steps get there and back.

Python takes again each path that C reports, and compares the states at its end. So nothing is known
on the word of the C code alone.
"""

import _ctypes
import ctypes
from array import array
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from ctypes import POINTER, c_char_p, c_int, c_int64, c_uint32, c_uint64, c_void_p
from functools import partial
from importlib.resources import files
from typing import Any, Final

from accordant.deadline import spend
from accordant.finite.domains import Structure
from accordant.modelcheck.bugs.description import Description
from accordant.modelcheck.bugs.executions import CompiledStep, Found, shortest
from accordant.modelcheck.bugs.instances import Instance
from accordant.modelcheck.bugs.sparse import sparse_start
from accordant.modelcheck.executions import ReplayError
from accordant.native import TooLarge, compiling
from accordant.native.concrete import LARGEST, Table, Values, columns_of, rows_of

_HEADERS: Final = "tables.h", "spec.h"
_STEPS: Final = "tables.c", "points.c", "inputs.c", "steps.c", "attempts.c", "walks.c"
_SEARCHES: Final = "views.c", "archive.c", "rare.c", "tails.c", "search.c", "again.c", "runs.c"

UNIT: Final = 4e-9
"""The work of one unit that the C code counts."""

TURN: Final = round(0.02 / UNIT)
"""The units of one call, which cannot be interrupted."""

_MARSHALLING: Final = 3e-6
"""The work of passing a step to C and back."""


class _Point(ctypes.Structure):
    """The beginning of `Point` in points.c."""


_Point._fields_ = (
    ("before", POINTER(_Point)),
    ("moved", c_void_p),
    ("start", POINTER(c_int64)),
    *((name, c_int) for name in ("move", "depth", "events", "faults", "ticks", "tasks")),
    *((name, c_int) for name in ("position", "broken")),
    *((name, c_uint32) for name in ("changes", "kind", "message")),
)


class Counts(ctypes.Structure):
    """The beginning of `Instance` in search.c."""

    _fields_ = (
        *((name, c_int64) for name in ("work", "steps", "exhausted", "is_first", "moves")),
        ("open", c_char_p),
    )


_FUNCTIONS: Final[dict[str, tuple[Any, ...]]] = {
    "begin": (c_int, c_void_p, c_uint64, c_int),
    "store": (c_int64, c_int, c_int, c_int, c_char_p),
    "work_done": (c_int64,),
    "value_at": (POINTER(Table), c_int64),
    "table_at": (POINTER(Table), POINTER(_Point), c_int),
    "arguments_at": (POINTER(c_int64), POINTER(_Point)),
    "instance_at": (POINTER(Counts), c_int),
    "run": (POINTER(_Point), c_int64, c_int64),
    "first_after": (POINTER(_Point), c_int),
    "any_point": (POINTER(_Point), c_int),
    "take_again": (POINTER(_Point), POINTER(_Point), c_char_p, c_int, c_char_p, c_int),
    "begin_runs": (c_int, c_int64, c_char_p, c_int, c_int, c_int64, c_int, *[c_int64] * 4),
    "continue_runs": (c_int, c_int64),
    "states_seen": (c_int64,),
    "violating_point": (POINTER(_Point),),
    "inputs_used": (c_int64,),
}
"""The types of results and parameters, where these are not all `int`."""


def source() -> str:
    """Return the hand-written C, which is the same for all specs."""
    return "#define IN_SEARCH\n" + _read(*_HEADERS, *_STEPS, *_SEARCHES, "library.c")


def _read(*names: str) -> str:
    return "".join((files("accordant.native.concrete") / name).read_text("utf-8") for name in names)


@contextmanager
def libraries(described: Description) -> Iterator[Callable[[int], Library]]:
    """Let the compiler run beside the body. Yield what makes a library with a given seed.

    Raises `NoCompiler`.
    """
    own = _read(*_HEADERS) + described.text
    with compiling([source()], "-O2") as search, compiling([own], "-O0") as code:
        yield lambda seed: Library(described, search(), code(), seed)


class Library:
    """A loaded copy with its own memory. `c` has its functions; they let other threads run."""

    def __init__(
        self, described: Description, c: ctypes.CDLL, code: ctypes.CDLL, seed: int
    ) -> None:
        self.described, self.c, self._code = described, c, code
        self._stepper = described.stepper
        self._values: dict[Instance, Values] = {}
        self._starts: list[tuple[Instance, Structure]] = []
        self._spent = 0
        for name, (result, *parameters) in _FUNCTIONS.items():
            function = getattr(c, name)
            function.restype, function.argtypes = result, parameters
        labels = max(map(len, self._stepper.model.enums.values()), default=0)
        if not c.begin(ctypes.addressof(c_int.in_dll(code, "spec")), seed, labels):
            raise TooLarge("there is not enough memory for the search in C")

    def __del__(self, unload: Callable[[int], None] = _ctypes.dlclose) -> None:
        self.c.end()
        unload(self.c._handle)
        unload(self._code._handle)

    def unspent(self) -> float:
        """Return the work in C since the last call."""
        before, self._spent = self._spent, int(self.c.work_done())
        return UNIT * (self._spent - before)

    def flags(self, names: Collection[str]) -> bytes:
        """Return for each claim whether it is one of some."""
        return bytes(name in names for name in self.described.claims)

    def restart(self) -> None:
        """Forget all points, starts and values."""
        self.c.restart()
        self._starts.clear()
        self._values.clear()

    def values(self, instance: Instance, start: Structure) -> Values:
        """Return the values of an instance."""
        if instance not in self._values:
            state = sparse_start(self._stepper.model, start)
            self._values[instance] = Values(self.c, self.described.unit, state)
        return self._values[instance]

    def stored(self, instance: Instance, number: int, start: Structure) -> int:
        """Return the id of a `Start`, with the inputs and clocks that the stepper has for it.

        Raises `TooLarge` if C cannot hold it.
        """
        stepper, unit = self._stepper, self.described.unit
        values, state = self.values(instance, start), sparse_start(stepper.model, start)
        durations, tick, fast = [1], list[int](), list[tuple[int, int]]()
        if stepper.clocks is not None and stepper.tick is not None:
            durations += stepper.clocks.durations
            sorts = (parameter.sort for parameter in stepper.tick.places)
            tick += map(values.encode, sorts, stepper.clocks.row(1))
            nodes = ((clock.arguments[0], node) for clock, node in stepper.clocks.fast)
            fast += sorted((unit.sorts[role], values.encode(role, node)) for role, node in nodes)
        fields = (
            len(self._starts),
            number,
            values.sizes,
            values.cells(values.table(state, wanted) for wanted in unit.rigid),
            values.cells(values.table(state, symbol) for symbol in unit.symbols),
            values.cells(n for n in stepper.inputs.constants if abs(n) < LARGEST // 4),
            values.cells(n for n in durations if n < LARGEST // 4),
            values.cells(tick),
            values.store(2, fast),
        )
        self._starts.append((instance, start))
        return values.cells(fields)

    # --- paths --------------------------------------------------------------------------------

    def replayed(self, last: Any) -> Found:
        """Return a point in C as one in Python. Raises `ReplayError`.

        It checks the claim that the point violates, since a step may do nothing else.
        """
        stepper, (instance, start) = self._stepper, self._starts[last.contents.start[0]]
        broken = last.contents.broken
        stepper.watch(() if broken < 0 else ([*self.described.claims][broken],))
        values, point = self._values[instance], stepper.first(start)
        for step in self._steps(last):
            given = tuple(map(values.decode, (v.sort for v in step.move.places), step.values))
            if (after := stepper.take(point, step.move, given)) is None:
                raise ReplayError(f"only the compiled search can take {step.move.origin.name}")
            point = after
        for symbol, number in self.described.unit.symbols.items():
            rows = values.rows(columns_of(symbol), self.c.table_at(last, number).contents)
            if {*rows} != {*rows_of(point.state, symbol)}:
                raise ReplayError(f"the compiled search has another value of {symbol}")
        stepper.spend()
        return Found(instance, start, point)

    def violation(self, last: Any) -> Iterator[Found]:
        """Yield a violation without the steps that it does not need, and then as it is.

        Raises `ReplayError`.
        """
        name, first = [*self.described.claims][last.contents.broken], last
        while first.contents.before:
            first = first.contents.before
        numbers, claims, whole = self.described.numbers, self.flags((name,)), self._steps(last)

        def taken(steps: Sequence[CompiledStep]) -> Any:
            cells = array("q")
            for step in steps:
                cells.extend((numbers[step.move], step.message, *step.values))
            again = partial(self.c.take_again, first, claims, len(steps), cells.tobytes())
            found = again(False) or again(True)
            spend(self.unspent() + _MARSHALLING * len(steps))
            return found

        def attempt(steps: Sequence[CompiledStep]) -> list[CompiledStep] | None:
            return self._steps(found) if (found := taken(steps)) else None

        fewer = shortest(whole, attempt, self._stepper.tick)
        for point in filter(None, (taken(fewer), last)):
            if (found := self.replayed(point)).point.broken != name:
                raise ReplayError(f"only the compiled search finds that a state violates {name}")
            yield found

    def _steps(self, point: Any) -> list[CompiledStep]:
        steps = []
        while (own := point.contents).before:
            move = self.described.moves[own.move]
            cells = self.c.arguments_at(point)[: len(move.places)]
            steps.append(CompiledStep(move, tuple(cells), own.message))
            point = own.before
        return steps[::-1]
