"""A user's object as a state machine, and its snapshots.

A command is `[kind, version, name, arguments]`, where `version` is that of the sender's class. The
first command creates the object in that version, and `UPGRADE` moves it to the next, so every
replica runs each entry with the same version. Arguments are `[positional, named]`.

A snapshot is `_MAGIC`, a `_Head` in MessagePack, and the CRC-32 of both. The head holds a `_Saved`
in `data`, or names the files that it is cut into.
"""

import asyncio
import dis
import signal
import threading
import traceback
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from contextvars import copy_context
from copy import deepcopy
from dataclasses import dataclass
from typing import Any, Final
from zlib import crc32

import msgspec

from accordant_runtime.payloads import PayloadError
from accordant_runtime.replicated.classes import Class, mismatch
from accordant_runtime.replicated.determinism import at
from accordant_runtime.replicated.divergence.state_watch import Watch
from accordant_runtime.replicated.errors import (
    ReplicaError,
    Unavailable,
    described,
    encoding,
    raised,
    returned,
)
from accordant_runtime.replicated.log.batch import (
    Applied,
    Arguments,
    BatchError,
    Header,
    Maker,
    read_commands,
    read_header,
)
from accordant_runtime.replicated.log.snapshot_files import File, Files, ImageError
from accordant_runtime.replicated.user_objects import encoding as state
from accordant_runtime.replicated.user_objects.leases import Leases

INVOKE: Final = b"invoke"
"""A call whose arguments are encoded exactly, and fitted the method when it was made."""
CALL: Final = b"call"
"""A call whose arguments are a payload, for clusters with a node that knows no other."""
LEASE: Final = b"lease"
CHECK: Final = b"check"
"""Replicas compare their states after this entry."""
UPGRADE: Final = b"upgrade"
"""If it has `arguments`, they are the attributes that held data in the leader's trial. The entry
does nothing if another one holds data by now, since the trial has not shown that it is kept."""
REPAIR: Final = b"repair"
"""Replaces the state by `arguments`, unless it has changed since they were saved."""

LEASES: Final = Class(Leases)
_LEEWAY: Final = 10_000
"""Milliseconds. If an entry's time is further back, the clocks were wrong: the time goes back."""
_MAGIC: Final = b"accordant object \x02"
_MAGICS: Final = b"accordant object \x01", _MAGIC
_NOTHING: Final = returned(None)
_encode: Final = msgspec.msgpack.Encoder().encode


class _Saved(msgspec.Struct, array_like=True):
    version: int
    changes: int
    attributes: dict[str, bytes]
    leases: dict[str, bytes]
    changed: dict[str, bool] | None = None  # see `Class.changed`; not in format 1


class _Head(msgspec.Struct, array_like=True):
    index: int
    time: int
    repaired: int
    makers: dict[str, Maker]
    files: list[File]
    data: bytes


@dataclass(frozen=True)
class Failed:
    """A call that raised. If it does not `fit` this node's class, it may run on other nodes."""

    method: str
    reason: str
    fits: bool = True
    checked: bool = True  # whether it is known to have fitted the caller's class


class ObjectMachine:
    """The object, in `version` of its class (0 before the first command), and the leases.

    `changes` counts the commands that may have changed the object. `checked`, `repaired` and
    `upgraded` are the indices of the last entries of those kinds. `skip` names, by index, a method
    whose calls are left out. Of the last entry, `failed` has the calls that raised by position, and
    `skipped` the positions of those that were left out. With `answers`, its replies are needed.
    """

    def __init__(
        self, classes: Mapping[int, Class], index: int = 0, skip: Mapping[int, str] | None = None
    ) -> None:
        self.classes, self.skip = classes, skip or {}
        self.failed: dict[int, Failed] = {}
        self.skipped: list[int] = []
        self.answers = True
        self._watch = Watch()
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
        self.failed, self.skipped = {}, []
        if index <= self.index:  # it was restored from a later state than the log's snapshot
            return None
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
        self._watch.earn(self.time)
        with at(self.time, header.node, header.incarnation, header.number):
            # A variable that one caller's method sets must not reach the next caller's.
            return [copy_context().run(self._execute, *one) for one in enumerate(commands)]

    def _execute(self, position: int, command: Arguments) -> bytes:
        if len(command) != 4 or command[0] not in (INVOKE, CALL, LEASE, CHECK, UPGRADE, REPAIR):
            raise ReplicaError(f"entry {self.index} of the log is not for a replicated object")
        kind, version, name = command[0], int(command[1]), command[2].decode()
        if not self.version:
            self._become(version)
            self.instance = self.class_.make()
        if self.skip and self.skip.get(self.index, False) == method_of(command):
            self.skipped.append(position)
            self.changes += 1
            return raised(Unavailable("an operator has skipped the call"))
        if kind in (INVOKE, CALL):
            return self._call(position, kind, version, name, command[3])
        if kind == LEASE:
            return _reply(*_run(self.leases, name, command[3]))
        if kind == CHECK:
            self.checked = self.index
        elif kind == UPGRADE and int(name) == self.version and self._was_tried(command[3]):
            self._upgrade(version)
        elif kind == REPAIR and int(name) == self.changes:
            leases = self.leases  # which no user code touches, and which may have changed
            self.restore(command[3])
            self.leases, self.repaired = leases, self.index
            self.changes += 1
        return _NOTHING

    def _call(self, position: int, kind: bytes, version: int, name: str, arguments: bytes) -> bytes:
        class_, watch = self.class_, self._watch
        # Which other names exist depends on this node's code, so only versions can be compared.
        if name not in class_.methods and version != self.version:
            return self._missing(name)
        try:
            watched = self.answers and watch.before(class_, self.instance, name)
        except Exception:  # due to a value that an earlier call has stored
            watched = False
        self.changes += 1
        if name not in class_.methods:
            self.failed[position] = Failed(name, f"which {class_.name} lacks on this node", False)
            return self._missing(name)
        result, error = self._run(name, arguments)
        try:
            problem = watch.after(class_, self.instance, watched)
        except Exception as unexpected:
            problem = f"a stored value cannot be encoded: {described(unexpected)}"
        if error is not None:
            failed = Failed(name, f"which raises {described(error):.200}")
            if type(error) is TypeError and version == self.version:
                with suppress(Exception):  # if it was the decoding that raised
                    positional, named = state.loads(arguments)
                    if reason := mismatch(class_.methods[name], len(positional), tuple(named)):
                        reason = f"with arguments that it does not take on this node ({reason})"
                        failed = Failed(name, reason, False, kind == INVOKE)
            self.failed[position] = failed
        if problem is not None:
            error = PayloadError(
                f"`{name}` was executed, but {problem}. Until a call removes that value, the log "
                "is not compacted and replicas are not compared"
            )
        return _reply(result, error)

    def _run(self, name: str, arguments: bytes) -> tuple[object, BaseException | None]:
        outside = self.class_.outside
        before = outside.before(self.instance, name)
        ended = _run(self.instance, name, arguments)
        outside.after(self.instance, name, before)
        return ended

    def _become(self, version: int) -> None:
        if version not in self.classes:
            advice = (
                "start the node with the newer code"
                if version > max(self.classes)
                else "pass that class as `previous` to `replicated.version`"
            )
            raise ReplicaError(f"the data needs version {version} of {self.class_.name}: {advice}")
        self.version, self.class_, self._watch = version, self.classes[version], Watch()

    def _was_tried(self, arguments: bytes) -> bool:
        try:
            return not arguments or self.class_.holding_data(self.instance).issubset(
                state.loads(arguments)
            )
        except PayloadError:  # a call since the trial has stored a value that cannot be saved
            return False

    def _upgrade(self, version: int) -> None:
        previous = self.class_
        self._become(version)
        try:
            self.instance = self.class_.upgraded(self.instance, previous, live=True)
        except BaseException as error:
            if is_interrupt(error):
                raise
            raise ReplicaError(
                f"the upgrade to version {version} raised {error!r}. No data is lost. Fix it, and "
                f"start the node again; or {skipping(self.index, 'upgrade')}"
            ) from error
        self.changes += 1
        self.upgraded = self.index

    def _missing(self, name: str) -> bytes:
        running = f"version {self.class_.version} of the class"
        return raised(Unavailable(f"the cluster runs {running}, which cannot answer `{name}`"))

    def read(self, commands: Sequence[Arguments], now: int) -> list[bytes]:
        """Run methods that are marked as reads, and get attributes."""
        with at(max(now, self.time), self.index):
            return [copy_context().run(self._read, command) for command in commands]

    def _read(self, command: Arguments) -> bytes:
        kind, _, name, arguments = command
        class_, instance = (LEASES, self.leases) if kind == LEASE else (self.class_, self.instance)
        text = name.decode(errors="replace")
        if text not in (class_.reads if arguments else class_.values):
            return self._missing(text)
        if kind == LEASE:
            return _reply(*_run(instance, text, arguments))
        with ExitStack() as stack:
            with suppress(Exception):  # the call that stored the value has reported it
                stack.enter_context(self._watch.reading(class_, instance))
            return _reply(*self._run(text, arguments))

    def save(self) -> bytes:
        """Return the state as bytes; raises `PayloadError`."""
        with encoding():
            attributes, leases = self.class_.save(self.instance), LEASES.save(self.leases)
        changed = self.class_.changed(attributes)
        return _encode(_Saved(self.version, self.changes, attributes, leases, changed))

    def restore(self, data: bytes, *, live: bool = True) -> None:
        """Take the state that `save` returned; raises `ReplicaError`."""
        try:
            saved = msgspec.msgpack.decode(data, type=_Saved)
            self.changes, self.leases = saved.changes, LEASES.restore(saved.leases)
            if saved.version:
                self._become(saved.version)
                self.instance = self.class_.restore(saved.attributes, saved.changed, live=live)
        except (ValueError, msgspec.DecodeError) as error:
            raise ReplicaError(f"the stored state cannot be restored: {error}") from None


def method_of(command: Arguments) -> str | None:
    """Return the name of the user's method that a command runs."""
    if command[0] in (INVOKE, CALL):
        return command[2].decode()
    return "upgrade" if command[0] == UPGRADE else None


def skipping(index: int, method: str) -> str:
    """Return the advice to skip a call."""
    return f"to discard the call, start all nodes with `skip_calls={{{index}: {method!r}}}`"


def _run(instance: object, name: str, arguments: bytes) -> tuple[object, BaseException | None]:
    """Call a method, or get an attribute if there are no arguments. Return its result or error."""
    try:
        positional, named = state.loads(arguments) if arguments else ((), None)
        member = getattr(instance, name)
        return member if named is None else member(*positional, **named), None
    except BaseException as error:
        if is_interrupt(error):
            raise
        return None, error


def _reply(result: object, error: BaseException | None) -> bytes:
    return returned(result) if error is None else raised(error)


def is_interrupt(error: BaseException) -> bool:
    """Whether a signal raised an exception in a method, and so on this replica alone."""
    if threading.current_thread() is not threading.main_thread():
        return False
    if isinstance(error, Exception):  # too frequent for a search; comparing replicas finds it
        return False
    last = error.__traceback__
    while last is not None and last.tb_next is not None:
        last = last.tb_next
    explicit = last and dis.opname[last.tb_frame.f_code.co_code[last.tb_lasti]] == "RAISE_VARARGS"
    if isinstance(error, KeyboardInterrupt) and not explicit:
        return True
    handlers = map(signal.getsignal, signal.valid_signals())
    codes = {getattr(getattr(one, "func", one), "__code__", None) for one in handlers}
    return any(frame.f_code in codes for frame, _ in traceback.walk_tb(error.__traceback__))


class _Capture:
    def __init__(self, machine: ObjectMachine) -> None:
        self._classes = machine.classes
        self._data, self._problem = b"", None
        try:
            self._data = machine.save()
        except PayloadError as error:
            self._problem = error
        copied = deepcopy(machine.applied.makers)
        self._head = _Head(machine.index, machine.time, machine.repaired, copied, [], b"")

    async def write(self, files: Files, previous: bytes | None, most: int) -> tuple[bytes, int]:
        head, data = self._head, self._data
        try:  # the log goes only for a snapshot that can be read
            if self._problem is not None:
                raise self._problem
            await asyncio.to_thread(ObjectMachine(self._classes).restore, data, live=False)
        except (PayloadError, ReplicaError) as error:
            raise OSError(str(error)) from None  # which is logged, like a full disk
        if len(data) <= most:
            return self.whole(), len(data)
        for start in range(0, len(data), most):
            part = data[start : start + most]
            head.files.append(File(await files.write(part), len(part), start + len(part)))
        return _image(head), len(data)

    def whole(self) -> bytes:
        if self._problem is not None:
            raise self._problem
        return _image(msgspec.structs.replace(self._head, data=self._data))

    def close(self) -> None:
        self._data = b""


def image_of(machine: ObjectMachine) -> bytes:
    """Return a snapshot without files; raises `PayloadError`."""
    return _Capture(machine).whole()


def _image(head: _Head) -> bytes:
    image = _MAGIC + _encode(head)
    return image + crc32(image).to_bytes(4)


class ObjectSnapshots:
    """`Snapshots` of an object. There are none while `allowed` is False.

    `own` is a state that this replica had. It is restored in place of a snapshot that is no newer.
    """

    def __init__(self, classes: Mapping[int, Class], skip: Mapping[int, str] | None = None) -> None:
        self.classes, self.skip = classes, skip
        self.allowed = True
        self.own: _Head | None = None

    def empty(self, index: int) -> ObjectMachine:
        """Return a new machine."""
        return ObjectMachine(self.classes, index, self.skip)

    def capture(self, machine: ObjectMachine) -> _Capture | None:
        """Encode the state at once: a user's object cannot be frozen."""
        return _Capture(machine) if self.allowed else None

    def files_of(self, image: object) -> list[File]:
        """Return the files of a snapshot."""
        try:
            return head_of(image).files
        except ImageError:
            return []

    def read(self, image: object) -> ObjectMachine:
        """Restore a snapshot without files."""
        head = head_of(image)
        return self._machine(head, head.data)

    async def load(self, image: object, files: Files) -> ObjectMachine:
        """Restore a snapshot from its files."""
        head = head_of(image)
        return self._machine(head, b"".join([await files.read(file) for file in head.files]))

    def _machine(self, head: _Head, data: bytes) -> ObjectMachine:
        if self.own is not None and self.own.index >= head.index:
            head, data = self.own, self.own.data
        machine = self.empty(head.index)
        machine.time, machine.repaired = head.time, head.repaired
        machine.applied = Applied(deepcopy(head.makers))
        machine.restore(data)
        return machine


def head_of(image: Any) -> _Head:
    """Return the head of a snapshot; raises `ImageError`."""
    if not isinstance(image, bytes) or not image.startswith(_MAGICS):
        raise ImageError("it is not a snapshot of a replicated object")
    if crc32(memoryview(image)[:-4]).to_bytes(4) != image[-4:]:
        raise ImageError("it is damaged: its checksum is wrong")
    try:
        return msgspec.msgpack.decode(memoryview(image)[len(_MAGIC) : -4], type=_Head)
    except (ValueError, msgspec.DecodeError) as error:
        raise ImageError(f"it is damaged: {error}") from None
