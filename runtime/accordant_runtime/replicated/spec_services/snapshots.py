"""Snapshots of a spec's service: `_MAGIC`, a `_Head` in MessagePack, and the CRC-32 of both.

The state is lines of JSON: the rows, which are lists, and the kept outputs, which are objects. It
is in the head's `data`, or in its `files`. Rows are immutable, so a snapshot begins with a shallow
copy of their table, and encodes them in slices while the node keeps working.
"""

import asyncio
import json
from collections.abc import Iterable, Iterator, Mapping
from copy import deepcopy
from itertools import chain
from typing import Final
from zlib import crc32

import msgspec

from accordant_runtime.codec import Json
from accordant_runtime.contract import Module
from accordant_runtime.replicated.log.batch import Applied, Maker
from accordant_runtime.replicated.log.slices import Slices
from accordant_runtime.replicated.log.snapshot_files import File, Files, ImageError
from accordant_runtime.replicated.spec_services.commands import About, Nodes
from accordant_runtime.replicated.spec_services.service_machine import Machine

_MAGIC: Final = b"accordant service \x02"
_FIRST_MAGIC: Final = b"accordant service \x01"
"""Such a head has no `previous_nodes`."""
_SLICE: Final = 0.003


class _Head(msgspec.Struct, array_like=True, omit_defaults=True):
    index: int
    time: int
    makers: dict[str, Maker]
    about: About | None
    files: list[File]
    data: bytes
    previous_nodes: Nodes | None = None


class _Capture:
    def __init__(self, machine: Machine) -> None:
        makers = deepcopy(machine.applied.makers)
        self._head = _Head(machine.index, machine.time, makers, machine.about, [], b"")
        self._head.previous_nodes = machine.previous_nodes
        self._lines: Iterable[Json] = chain(machine.encoded_rows(), machine.outputs.copy())

    async def write(self, files: Files, previous: bytes | None, most: int) -> tuple[bytes, int]:
        head, part, size, slices = self._head, bytearray(), 0, Slices(_SLICE, 0.001)
        for line in chain(self._lines, [None]):
            if line is not None:
                part += json.dumps(line, separators=(",", ":")).encode() + b"\n"
            if len(part) >= most or (line is None and head.files and part):
                size += len(part)
                head.files.append(File(await files.write(bytes(part)), len(part), size))
                part.clear()
            await slices.rest()
        head.data = bytes(part)
        image = _MAGIC + msgspec.msgpack.encode(head)
        return image + crc32(image).to_bytes(4), size + len(part)

    def close(self) -> None:
        self._lines = ()


class Snapshots:
    """Makes, saves and restores the machines of one service; see machine.py."""

    def __init__(self, modules: Mapping[str, Module], name: str) -> None:
        self._modules, self._name = modules, name

    def empty(self, index: int) -> Machine:
        """Return a machine without a state."""
        return Machine(self._modules, self._name, index)

    def capture(self, machine: Machine) -> _Capture:
        """Begin a snapshot."""
        return _Capture(machine)

    def files_of(self, image: object) -> list[File]:
        """Return the files of a snapshot."""
        try:
            return _head(image).files
        except ImageError:
            return []

    def read(self, image: object) -> Machine:
        """Restore a snapshot without files."""
        return self._machine(_head(image), [])

    async def load(self, image: object, files: Files) -> Machine:
        """Restore a snapshot from its files, in a thread."""
        head = _head(image)
        parts = [await files.read(file) for file in head.files]
        return await asyncio.to_thread(self._machine, head, parts)

    def _machine(self, head: _Head, parts: list[bytes]) -> Machine:
        machine = self.empty(head.index)
        machine.time, machine.applied = head.time, Applied(head.makers)

        def rows() -> Iterator[Json]:
            for part in (*parts, head.data):
                for line in map(json.loads, part.splitlines()):
                    if isinstance(line, list):
                        yield line
                    else:
                        machine.outputs.append(line)

        if head.about is not None:
            machine.become(head.about, rows(), head.previous_nodes)
        return machine


def _head(image: object) -> _Head:
    if not isinstance(image, bytes) or not image.startswith((_MAGIC, _FIRST_MAGIC)):
        raise ImageError("it is of another application, or of a later Accordant")
    if crc32(memoryview(image)[:-4]).to_bytes(4) != image[-4:]:
        raise ImageError("it is damaged: its checksum is wrong")
    return msgspec.msgpack.decode(memoryview(image)[len(_MAGIC) : -4], type=_Head)
