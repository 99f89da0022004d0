"""An instance, compiled to sample its reachable states by the random walks of roam.c."""

from __future__ import annotations

import ctypes
from array import array
from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import cache
from importlib.resources import files
from itertools import product

from accordant.finite.structure import Structure
from accordant.model.system import Action, Model
from accordant.native.build import load
from accordant.native.source import rarity, roaming_head, symbols_read, write_roaming
from accordant.native.templates import load_actions


class Roamer:
    """One compiled instance. States are bytes, `size` for each, one after the other."""

    def __init__(self, model: Model, start: Structure) -> None:
        """Compile the instance that `start` is a state of. Raises `NoCompiler`."""
        program = write_roaming(model, start)
        self.layout = program.layout
        self.size = self.layout.words * 8
        self._loaded, self._library = load_actions(program), _library()
        self._reads = [array("Q", self._read_by(action)) for action in model.actions]
        self._functions = array("Q")  # as roam.c lays out a `Function`, and an `Instance`
        for function, loaded in zip(program.functions, self._loaded, strict=True):
            self._functions.extend(
                (
                    loaded.address,
                    loaded.constants.buffer_info()[0],
                    self._reads[function.number].buffer_info()[0],
                    rarity(model, model.actions[function.number]),
                )
            )
        instance = (self._functions.buffer_info()[0], len(self._loaded), self.layout.words)
        groups = [bits.to_bytes(self.size, "little") for bits in self._groups(model)]
        self._grouped = array("Q", b"".join(groups))
        parking = (self._grouped.buffer_info()[0], len(groups))
        self._instance = array("Q", (*instance, *parking)).tobytes()

    def _groups(self, model: Model) -> Iterator[int]:
        """Yield the bits that say how far each task is, and those of each set of delayed calls."""
        every = self.layout.cells.items()
        for task in model.tasks:
            names = {(task.role, task.variables[0]), *(("", name) for name in task.mailbox[:1])}
            found: defaultdict[tuple[int, ...], int] = defaultdict(int)
            for one in (cells for s, cells in every if (s.holder, s.declared) in names):
                for row in product(*map(range, one.sizes)):
                    found[row] |= (1 << one.width) - 1 << one.bit(row)
            yield from found.values()
        operations = {("", f"{site.service}.{site.operation}") for site in model.calls}
        for one in (cells for s, cells in every if (s.holder, s.declared) in operations):
            yield (1 << one.width * one.count) - 1 << one.start

    def _read_by(self, action: Action) -> bytes:
        """Return the bits that decide whether an action has a step that changes the state."""
        symbols = symbols_read(action)
        cells = (cells for symbol, cells in self.layout.cells.items() if symbol in symbols)
        bits = sum((1 << one.width * one.count) - 1 << one.start for one in cells)
        return bits.to_bytes(self.size, "little")

    def pack(self, states: Iterable[Structure]) -> bytes:
        """Return states as bytes."""
        return b"".join(self.layout.pack(state).to_bytes(self.size, "little") for state in states)

    def discover(self, seed: int, starts: bytes, steps: int, most: int) -> bytes:
        """Return `starts`, and up to `most` novel states that are reachable from them.

        It takes at most `steps` steps, which the `seed` determines.
        """
        count = len(starts) // self.size
        buffer = ctypes.create_string_buffer(starts, self.size * (count + most))
        found = self._library.discover(self._instance, seed, buffer, count, count + most, steps)
        return ctypes.string_at(buffer, self.size * found)

    def roam(self, seed: int, starts: bytes, steps: int, every: int, most: int) -> bytes:
        """Return up to `most` states of random executions from `starts`, of up to `steps` steps.

        On average one in `every` states is returned. The `seed` determines which.
        """
        count = len(starts) // self.size
        buffer = ctypes.create_string_buffer(self.size * most)
        found = self._library.roam(self._instance, seed, starts, count, steps, every, buffer, most)
        return ctypes.string_at(buffer, self.size * found)

    def columns(self, states: bytes, first: int, count: int) -> list[int]:
        """Return, for each of `count` bits from `first` on, in which states it is set."""
        number = len(states) // self.size
        size = max(1, -(-number // 8))
        buffer = ctypes.create_string_buffer(size * count)
        self._library.gather(self._instance, states, number, first, count, buffer, size)
        whole, none = memoryview(buffer), bytes(size)
        rows = (bytes(whole[i * size : (i + 1) * size]) for i in range(count))
        return [0 if row == none else int.from_bytes(row, "little") for row in rows]


@cache
def _library() -> ctypes.CDLL:
    """Return roam.c, compiled. Raises `NoCompiler`."""
    library = load([roaming_head() + (files(__package__) / "roam.c").read_text("utf-8")])
    data, long, short = ctypes.c_char_p, ctypes.c_uint64, ctypes.c_uint32
    types: dict[str, tuple[object, ...]] = {
        "discover": (long, data, long, data, long, long, long),
        "roam": (long, data, long, data, long, short, short, data, long),
        "gather": (None, data, data, long, short, short, data, long),
    }
    for name, (result, *arguments) in types.items():
        function = getattr(library, name)
        function.restype, function.argtypes = result, arguments
    return library
