"""An instance, compiled for random executions: states to learn from. roam.h says how they go."""

from __future__ import annotations

import ctypes
from collections.abc import Iterable

from accordant.finite.structure import Structure
from accordant.model.system import Crashed, Model, Received, Recovered, Started
from accordant.native.build import load
from accordant.native.source import write_roaming


class Roamer:
    """One compiled instance. States are bytes, `size` for each, one after the other."""

    def __init__(self, model: Model, start: Structure) -> None:
        """Compile the instance that `start` is a state of. Raises `NoCompiler`."""
        program = write_roaming(model, start)
        self.layout = program.layout
        self.size = self.layout.words * 8
        self._library = _typed(load(program.files))
        self._unasked = bytes(
            (not isinstance(a.trigger, Received | Started | Recovered))
            + isinstance(a.trigger, Crashed)
            for a in model.actions
        )

    def pack(self, states: Iterable[Structure]) -> bytes:
        """Return states as bytes."""
        return b"".join(self.layout.pack(state).to_bytes(self.size, "little") for state in states)

    def discover(self, seed: int, starts: bytes, steps: int, most: int) -> bytes:
        """Return `starts`, and up to `most` states after them, each of which has something new.

        So many `steps` are taken at most; the same ones for the same `seed`.
        """
        count = len(starts) // self.size
        room = ctypes.create_string_buffer(starts, self.size * (count + most))
        found = self._library.discover(seed, self._unasked, room, count, count + most, steps)
        return ctypes.string_at(room, self.size * found)

    def roam(self, seed: int, starts: bytes, steps: int, every: int, most: int) -> bytes:
        """Return up to `most` states of random executions from `starts`, of up to `steps` steps.

        One of `every` states is returned; the same ones for the same `seed`.
        """
        count = len(starts) // self.size
        room = ctypes.create_string_buffer(self.size * most)
        found = self._library.roam(seed, self._unasked, starts, count, steps, every, room, most)
        return ctypes.string_at(room, self.size * found)

    def columns(self, states: bytes, first: int, count: int) -> list[int]:
        """Return, for each of `count` bits from `first` on, in which states it is set."""
        number = len(states) // self.size
        size = max(1, -(-number // 8))
        room = ctypes.create_string_buffer(size * count)
        self._library.gather(states, number, first, count, room, size)
        whole, none = memoryview(room), bytes(size)
        rows = (bytes(whole[i * size : (i + 1) * size]) for i in range(count))
        return [0 if row == none else int.from_bytes(row, "little") for row in rows]


def _typed(library: ctypes.CDLL) -> ctypes.CDLL:
    """Say what the functions of roam.h take and return."""
    data, long, short = ctypes.c_char_p, ctypes.c_uint64, ctypes.c_uint32
    types: dict[str, tuple[object, ...]] = {
        "discover": (long, long, data, data, long, long, long),
        "roam": (long, long, data, data, long, short, short, data, long),
        "gather": (None, data, long, short, short, data, long),
    }
    for name, (result, *arguments) in types.items():
        function = getattr(library, name)
        function.restype, function.argtypes = result, arguments
    return library
