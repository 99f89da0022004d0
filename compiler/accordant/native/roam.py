"""Samples the reachable states of an instance by random walks and novelty search; see roam.c."""

import ctypes
from array import array
from collections.abc import Iterable
from functools import cache
from itertools import chain

from accordant.finite.domains import Structure
from accordant.model.system import Model
from accordant.native.build import load
from accordant.native.source import roaming_head, write_roaming
from accordant.native.templates import load_actions
from accordant.native.walk import Instance, delayed_call_bits, task_bits


class Roamer:
    """One compiled instance. States are bytes, `size` for each, one after the other."""

    def __init__(self, model: Model, start: Structure) -> None:
        """Compile the instance that `start` is a state of. Raises `NoCompiler`."""
        program = write_roaming(model, start)
        self.layout = program.layout
        self.size = self.layout.words * 8
        self._loaded, self._library = load_actions(program), _library()
        pointers = ((one.address, one.constants.buffer_info()[0]) for one in self._loaded)
        code = array("Q", chain.from_iterable(pointers)).tobytes()
        actions = [function.number for function in program.functions]
        groups = [*task_bits(self.layout), *delayed_call_bits(self.layout)]
        self._instance = Instance(self.layout, actions, groups, code)

    def pack(self, states: Iterable[Structure]) -> bytes:
        """Return states as bytes."""
        return b"".join(self.layout.pack(state).to_bytes(self.size, "little") for state in states)

    def discover(self, seed: int, starts: bytes, steps: int, limit: int) -> bytes:
        """Return `starts`, and up to `limit` novel states that are reachable from them.

        It takes at most `steps` steps, which the `seed` determines.
        """
        count = len(starts) // self.size
        buffer = ctypes.create_string_buffer(starts, self.size * (count + limit))
        found = self._library.discover(self._instance, seed, buffer, count, count + limit, steps)
        return ctypes.string_at(buffer, self.size * found)

    def roam(self, seed: int, starts: bytes, steps: int, every: int, limit: int) -> bytes:
        """Return up to `limit` states of random executions from `starts`, of up to `steps` steps.

        On average one in `every` states is returned. The `seed` determines which.
        """
        count = len(starts) // self.size
        buffer = ctypes.create_string_buffer(self.size * limit)
        found = self._library.roam(self._instance, seed, starts, count, steps, every, buffer, limit)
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
    library = load([roaming_head("walk.h", "roam.c")])
    data, long, short = ctypes.c_char_p, ctypes.c_uint64, ctypes.c_uint32
    instance = ctypes.POINTER(Instance)
    types: dict[str, tuple[object, ...]] = {
        "discover": (long, instance, long, data, long, long, long),
        "roam": (long, instance, long, data, long, short, short, data, long),
        "gather": (None, instance, data, long, short, short, data, long),
    }
    for name, (result, *arguments) in types.items():
        function = getattr(library, name)
        function.restype, function.argtypes = result, arguments
    return library
