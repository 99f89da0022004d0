"""A user's object as a state machine, and its snapshots.

A command is `[kind, version, name, arguments]`, where `version` is that of the sender's class. The
first command creates the object in that version, and `UPGRADE` moves it to the next, so every
replica runs each entry with the same version.

A snapshot is `_MAGIC`, a `_Head` in MessagePack, and the CRC-32 of both. The head holds a `_Saved`
in `data`, or names the files that it is cut into.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final
from zlib import crc32

import msgspec

from accordant_runtime.payloads import PayloadError, decode
from accordant_runtime.replicated.batch import (
    Applied,
    Arguments,
    BatchError,
    Header,
    Maker,
    read_commands,
    read_header,
)
from accordant_runtime.replicated.classes import TIME, Class
from accordant_runtime.replicated.errors import ReplicaError, Unavailable, raised, returned
from accordant_runtime.replicated.leases import Leases
from accordant_runtime.replicated.parts import File, Files, ImageError

CALL: Final = b"call"
LEASE: Final = b"lease"
CHECK: Final = b"check"
"""Replicas compare their states after this entry."""
UPGRADE: Final = b"upgrade"
REPAIR: Final = b"repair"
"""Replaces the state by `arguments`, unless it has changed since they were saved."""

LEASES: Final = Class(Leases)
_LEEWAY: Final = 10_000
"""Milliseconds. If an entry's time is further back, the clocks were wrong: the time goes back."""
_MAGIC: Final = b"accordant object \x01"
_NOTHING: Final = returned(None)
_encode: Final = msgspec.msgpack.Encoder().encode


class _Saved(msgspec.Struct, array_like=True):
    version: int
    changes: int
    attributes: dict[str, bytes]
    leases: dict[str, bytes]


class _Head(msgspec.Struct, array_like=True):
    index: int
    time: int
    repaired: int
    makers: dict[str, Maker]
    files: list[File]
    data: bytes


class ObjectMachine:
    """The object, in `version` of its class (0 before the first command), and the leases.

    `changes` counts the commands that may have changed the object. `checked`, `repaired` and
    `upgraded` are the indices of the last entries of those kinds.
    """

    def __init__(self, classes: Mapping[int, Class], index: int = 0) -> None:
        self.classes = classes
        self.index = index
        self.applied = Applied()
        self.time = self.version = self.changes = 0
        self.checked = self.repaired = self.upgraded = 0
        self.class_ = classes[max(classes)]
        self.instance = self.class_.make()
        self.leases = Leases()

    def apply(
        self, index: int, body: object, header: Header | None, commands: Sequence[Arguments] | None
    ) -> list[bytes] | None:
        """Apply the next entry; `ReplicaError` if this replica's code cannot."""
        self.index = index
        if not isinstance(body, bytes):
            return None
        try:
            header = header or read_header(body)
            commands = read_commands(body) if commands is None else commands
        except BatchError:
            return None
        if not self.time - _LEEWAY <= header.time <= self.time:
            self.time = header.time
        if not self.applied.add(header):
            return None
        before = TIME.set(self.time)
        try:
            return [self._execute(command) for command in commands]
        finally:
            TIME.reset(before)

    def _execute(self, command: Arguments) -> bytes:
        if len(command) != 4 or command[0] not in (CALL, LEASE, CHECK, UPGRADE, REPAIR):
            raise ReplicaError(f"entry {self.index} of the log is not for a replicated object")
        kind, version, name = command[0], int(command[1]), command[2].decode()
        if not self.version:
            self._become(version)
            self.instance = self.class_.make()
        if kind == CALL:
            # Which other names exist depends on this node's code, so only versions can be compared.
            if name in self.class_.writes or name in self.class_.reads:
                self.changes += 1
                return _run(self.instance, name, command[3])
            if version != self.version:
                return self._missing(name)
            raise ReplicaError(
                f"entry {self.index} of the log calls `{name}`, which {self.class_.name} lacks "
                "on this node. Start the node with code that has the method; no data is lost"
            )
        if kind == LEASE:
            return _run(self.leases, name, command[3])
        if kind == CHECK:
            self.checked = self.index
        elif kind == UPGRADE and int(name) == self.version:
            self._upgrade(version)
        elif kind == REPAIR and int(name) == self.changes:
            leases = self.leases  # which no user code touches, and which may have changed
            self.restore(command[3])
            self.leases, self.repaired = leases, self.index
            self.changes += 1
        return _NOTHING

    def _become(self, version: int) -> None:
        if version not in self.classes:
            advice = (
                "start the node with the newer code"
                if version > max(self.classes)
                else "pass that class as `previous` to `replicated.version`"
            )
            raise ReplicaError(f"the data needs version {version} of {self.class_.name}: {advice}")
        self.version, self.class_ = version, self.classes[version]

    def _upgrade(self, version: int) -> None:
        previous = self.class_
        self._become(version)
        try:
            self.instance = self.class_.upgraded(self.instance, previous)
        except Exception as error:
            raise ReplicaError(
                f"the upgrade to version {version} raised {error!r}. Fix it, and start the node "
                "again; no data is lost"
            ) from error
        self.changes += 1
        self.upgraded = self.index

    def _missing(self, name: str) -> bytes:
        running = f"version {self.class_.version} of the class"
        return raised(Unavailable(f"the cluster runs {running}, which cannot answer `{name}`"))

    def read(self, commands: Sequence[Arguments], now: int) -> list[bytes]:
        """Run methods that are marked as reads, and get attributes."""
        before = TIME.set(max(now, self.time))
        try:
            return [self._read(command) for command in commands]
        finally:
            TIME.reset(before)

    def _read(self, command: Arguments) -> bytes:
        kind, _, name, arguments = command
        class_, instance = (LEASES, self.leases) if kind == LEASE else (self.class_, self.instance)
        known = class_.reads if arguments else class_.values
        text = name.decode(errors="replace")
        return _run(instance, text, arguments) if text in known else self._missing(text)

    def save(self) -> bytes:
        """Return the state as bytes; raises `PayloadError`."""
        attributes = self.class_.save(self.instance)
        return _encode(_Saved(self.version, self.changes, attributes, LEASES.save(self.leases)))

    def restore(self, data: bytes) -> None:
        """Take the state that `save` returned; raises `ReplicaError`."""
        try:
            saved = msgspec.msgpack.decode(data, type=_Saved)
            self.changes, self.leases = saved.changes, LEASES.restore(saved.leases)
            if saved.version:
                self._become(saved.version)
                self.instance = self.class_.restore(saved.attributes)
        except ValueError as error:
            raise ReplicaError(f"the stored state cannot be restored: {error}") from None


def _run(instance: object, name: str, arguments: bytes) -> bytes:
    """Call a method, or get an attribute if there are no arguments, and return the reply."""
    try:
        positional, named = decode(arguments) if arguments else ((), None)
        member = getattr(instance, name)
        result = member if named is None else member(*positional, **named)
    except MemoryError:
        raise  # other replicas may have succeeded
    except Exception as error:
        return raised(error)
    return returned(result)


class _Capture:
    def __init__(self, machine: ObjectMachine) -> None:
        self._data = machine.save()
        makers = machine.applied.makers
        copied = {id: Maker(m.incarnation, m.floor, set(m.applied)) for id, m in makers.items()}
        self._head = _Head(machine.index, machine.time, machine.repaired, copied, [], b"")

    async def write(self, files: Files, previous: bytes | None, most: int) -> tuple[bytes, int]:
        head, data = self._head, self._data
        if len(data) <= most:
            head.data = data
        else:
            for at in range(0, len(data), most):
                part = data[at : at + most]
                head.files.append(File(await files.write(part), len(part), at + len(part)))
        image = _MAGIC + _encode(head)
        return image + crc32(image).to_bytes(4), len(data)

    def close(self) -> None:
        self._data = b""


class ObjectSnapshots:
    """`Snapshots` of an object. There are none while `allowed` is False."""

    def __init__(self, classes: Mapping[int, Class]) -> None:
        self.classes = classes
        self.allowed = True

    def empty(self, index: int) -> ObjectMachine:
        """Return a new machine."""
        return ObjectMachine(self.classes, index)

    def capture(self, machine: ObjectMachine) -> _Capture | None:
        """Encode the state at once: a user's object cannot be frozen."""
        try:
            return _Capture(machine) if self.allowed else None
        except PayloadError:  # each comparison of the replicas logs it
            return None

    def files_of(self, image: object) -> list[File]:
        """Return the files of a snapshot."""
        try:
            return _head(image).files
        except ImageError:
            return []

    def read(self, image: object) -> ObjectMachine:
        """Restore a snapshot without files."""
        head = _head(image)
        return self._machine(head, head.data)

    async def load(self, image: object, files: Files) -> ObjectMachine:
        """Restore a snapshot from its files."""
        head = _head(image)
        return self._machine(head, b"".join([await files.read(file) for file in head.files]))

    def _machine(self, head: _Head, data: bytes) -> ObjectMachine:
        machine = self.empty(head.index)
        machine.time, machine.repaired = head.time, head.repaired
        machine.applied = Applied(head.makers)
        machine.restore(data)
        return machine


def _head(image: Any) -> _Head:
    if not isinstance(image, bytes) or not image.startswith(_MAGIC):
        raise ImageError("it is not a snapshot of a replicated object")
    if crc32(memoryview(image)[:-4]).to_bytes(4) != image[-4:]:
        raise ImageError("it is damaged: its checksum is wrong")
    try:
        return msgspec.msgpack.decode(memoryview(image)[len(_MAGIC) : -4], type=_Head)
    except ValueError as error:
        raise ImageError(f"it is damaged: {error}") from None
