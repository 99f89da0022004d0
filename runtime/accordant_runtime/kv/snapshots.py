"""The store's `replicated.log.machine.Snapshots`; snapshot_format.py has the format.

A snapshot is written in slices of a few milliseconds, with pauses in which the node works. Each
part of a large state is on the disk before the next is made, so the snapshot is never whole in
memory. Parts in which no key has changed since the last snapshot are not written again.
"""

import asyncio
from collections.abc import Mapping
from struct import error as struct_error
from typing import Final

from accordant_runtime.kv.keyspace import END, Frozen
from accordant_runtime.kv.machine import Machine
from accordant_runtime.kv.snapshot_format import (
    add,
    cut,
    finish,
    head_of,
    keyspace_of,
    names,
    open_image,
    pieces_of,
    whole,
)
from accordant_runtime.kv.snapshot_format import files_of as files_of
from accordant_runtime.kv.snapshot_format import read as read
from accordant_runtime.replicated.log.slices import Slices
from accordant_runtime.replicated.log.snapshot_files import File, Files, ImageError

_SLICE: Final = 0.002
_PAUSE: Final = 0.004
_LOADING_SLICE: Final = 0.02


def empty(index: int) -> Machine:
    """Return a store without keys."""
    return Machine(index=index)


def capture(machine: Machine) -> _Capture:
    """Begin a snapshot."""
    return _Capture(machine)


class _Capture:
    def __init__(self, machine: Machine) -> None:
        self._frozen = machine.keys.freeze()
        self._head = head_of(machine, self._frozen)

    async def write(self, files: Files, previous: bytes | None, most: int) -> tuple[bytes, int]:
        """Return an image, and the size of what it stands for; its files are durable."""
        head, frozen = self._head, self._frozen
        slices, parts = Slices(_SLICE, _PAUSE), list[File]()
        before, since = _before(previous)
        frozen.skip_empty()
        while frozen.next < END:
            old = before.get(frozen.next)
            if old is not None and await _is_same(frozen, old.end, since, slices):
                parts.append(old)
                frozen.skip(old.end)
                continue
            data = bytearray()
            while frozen.next < END and len(data) < most:
                if len(data) >= most // 4 and frozen.next in before:
                    break  # the next ones may be as they were
                for piece in pieces_of(frozen):
                    data += piece
                    await slices.rest()
            if not parts and frozen.next == END:
                return whole(head, data), len(data)
            name = await files.write(bytes(data))
            parts.append(File(name, len(data), frozen.next))
        return names(head, parts), sum(file.size for file in parts)

    def close(self) -> None:
        self._frozen.close()


def _before(image: bytes | None) -> tuple[dict[int, File], dict[int, int]]:
    """Return the files of the last image by their first buckets, and its last changes."""
    if image is None:
        return {}, {}
    head, files, _ = open_image(image)
    starts = [0, *(file.end for file in files)]
    return dict(zip(starts, files, strict=False)), head.changes()


async def _is_same(frozen: Frozen, end: int, since: Mapping[int, int], slices: Slices) -> bool:
    """Whether no key in the next buckets, up to `end`, has changed since then."""
    for bucket in range(frozen.next, end):
        if frozen.has_changed(bucket, since):
            return False
        await slices.rest()
    return True


async def load(image: object, files: Files) -> Machine:
    """Read a snapshot whose keys are in files, in slices."""
    slices = Slices(_LOADING_SLICE, 0)
    head, parts, _ = open_image(image)
    keys = keyspace_of(head)
    reading = [asyncio.ensure_future(files.read(file)) for file in parts[:1]]
    try:
        for place in range(len(parts)):
            data = await reading.pop()
            if place + 1 < len(parts):  # the disk works as well
                reading.append(asyncio.ensure_future(files.read(parts[place + 1])))
            for piece in cut(memoryview(data)):
                add(keys, piece)
                await slices.rest()
    except struct_error as error:
        raise ImageError(f"it is damaged: {error}") from None
    finally:
        for task in reading:
            task.cancel()
    return finish(head, keys)
