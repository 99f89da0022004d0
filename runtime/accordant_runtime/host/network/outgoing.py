"""The sending end of a durable link: its outbox, in memory and in the store.

The store has one note per run, written with the steps that sent its messages and deleted by the
first commit after its acknowledgement. A run of small messages is stored as it goes on the wire. A
large message is a run by itself and is stored by its fields, so that its large values can stay in
their files. So is a message beyond the limits of the wire, which blocks the link: skipping it would
leave a gap.
"""

import dataclasses
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from functools import cached_property
from typing import Any, Final, NamedTuple

from accordant_runtime.contract import Message, Module, NodeId
from accordant_runtime.storage.values import ValueCodec
from accordant_runtime.wire.fragments import Large
from accordant_runtime.wire.frames import FrameError, head
from accordant_runtime.wire.links import OVERHEAD, RUN_SIZE, WINDOW, LinkError

type Note = Callable[[object, object], None]
"""Adds a note to the next commit, or deletes it if the value is None."""

OUTBOX: Final = "outbox"
"""The key of a run's note is this word, the receiver and the first number."""

_RUN_OVERHEAD: Final = 512
"""Bytes that a run takes in memory and in the store, beyond its messages."""


class Run(NamedTuple):
    """The messages from `first` up to `end`; `problem` is why they cannot be sent, if so."""

    first: int
    end: int
    size: int
    parts: tuple[bytes, ...]
    problem: str = ""


class Packer:
    """Converts messages for the wire and for the store."""

    def __init__(self, module: Module, encode: Callable[[Message], bytes | Large]) -> None:
        self.encode = encode
        self._module = module
        self._names = {class_: name for name, class_ in module.MESSAGES.items()}

    @cached_property
    def _values(self) -> ValueCodec:
        return ValueCodec(self._module)

    def stored(self, message: Any) -> tuple[object, ...]:
        """Return a message as a value that the store accepts."""
        values = (getattr(message, field.name) for field in dataclasses.fields(message))
        return self._names[type(message)], *values

    def restored(self, stored: tuple[Any, ...]) -> Message:
        """Return the message that `stored` was given."""
        message: Message = self._module.MESSAGES[stored[0]](*stored[1:])
        return message

    def single(self, number: int, message: Message, data: bytes | Large | None = None) -> Run:
        """Return the run of one message; `data` is its encoding, if that is known."""
        parts: tuple[bytes, ...] = ()
        try:
            data = self.encode(message) if data is None else data
        except FrameError as error:
            size, problem = len(self._values.encode(self.stored(message))), str(error)
        else:
            parts = (
                (head(data.kind, data.size), *data.parts) if isinstance(data, Large) else (data,)
            )
            size, problem = sum(map(len, parts)), ""
        return Run(number, number + 1, size + OVERHEAD + _RUN_OVERHEAD, parts, problem)


def run_key(peer: NodeId, first: int) -> str:
    """Return the key of a run's note."""
    return f"{OUTBOX} {peer} {first}"


class Outgoing:
    """The unacknowledged messages to one peer; `size` is their charged bytes.

    `stored` has the notes of the runs by their first numbers. `end` is the next number, and
    `garbage` the size of the acknowledged runs that are still stored.
    """

    def __init__(
        self, peer: NodeId, packer: Packer, acknowledged: int, stored: Mapping[int, Any]
    ) -> None:
        self._peer = peer
        self._packer = packer
        self._waiting = deque(self._load(first, stored[first]) for first in sorted(stored))
        self._transmitted: deque[Run] = deque()  # on the present connection
        self._window = 0  # their size
        self._frames: list[bytes] = []  # of the open run
        self._open = 0  # their size
        self._new: list[tuple[Run, object]] = []  # closed and not committed, with their notes
        self._deleted: list[int] = []
        self.acknowledged = acknowledged
        self.end = self._committed = self._waiting[-1].end if self._waiting else acknowledged
        self.size = sum(run.size for run in self._waiting)
        self.garbage = 0

    def _load(self, first: int, note: Any) -> Run:
        if isinstance(note[0], str):
            return self._packer.single(first, self._packer.restored(note))
        return _run(first, *note)

    def put(self, frame: bytes) -> None:
        """Append a small message."""
        self._frames.append(frame)
        size = len(frame) + OVERHEAD
        self.end += 1
        self.size += size
        self._open += size
        if self._open > RUN_SIZE:
            self._close()

    def put_single(self, message: Message, data: Large | None) -> Run:
        """Append a large message, or without `data` one that cannot be encoded."""
        self._close()
        run = self._packer.single(self.end, message, data)
        self._new.append((run, self._packer.stored(message)))
        self.end += 1
        self.size += run.size
        return run

    def _close(self) -> None:
        if self._frames:
            count, data = len(self._frames), b"".join(self._frames)
            self._new.append((_run(self.end - count, count, data), (count, data)))
            self.size += _RUN_OVERHEAD
            self._frames.clear()
            self._open = 0

    def write(self, note: Note) -> bool:
        """Add new runs and deletions to the next commit; return whether there were deletions."""
        self._close()
        for run, stored in self._new:
            note(run_key(self._peer, run.first), stored)
        deleted, self._deleted, self.garbage = self._deleted, [], 0
        for first in deleted:
            note(run_key(self._peer, first), None)
        return bool(deleted)

    def committed(self) -> None:
        """Allow the runs of the last `write` to be transmitted."""
        self._waiting.extend([run for run, _ in self._new])
        self._new.clear()
        self._committed = self.end

    def transmit(self, translate: Callable[[Run], Run | None] | None = None) -> Run | None:
        """Return the next run, if the window has room for it; `translate` may hold it back."""
        if not self._waiting or self._window >= WINDOW or self._waiting[0].problem:
            return None
        run = self._waiting[0] if translate is None else translate(self._waiting[0])
        if run is not None:
            self._transmitted.append(self._waiting.popleft())
            self._window += run.size
        return run

    def rewind(self) -> int:
        """Transmit all unacknowledged runs again; return how many messages that repeats."""
        repeated = sum(run.end - run.first for run in self._transmitted)
        self._waiting.extendleft(reversed(self._transmitted))
        self._transmitted.clear()
        self._window = 0
        return repeated

    def acknowledge(self, count: int) -> None:
        """Release the first `count` messages; `LinkError` if the peer cannot have that count."""
        if count > self._committed:
            raise LinkError(
                f"it has consumed {count} messages from this node, which has sent only "
                f"{self._committed}: this node's data is an old copy, or the peer is faulty"
            )
        if count < self.acknowledged:
            raise LinkError(
                f"it has consumed {count} messages from this node, but had acknowledged "
                f"{self.acknowledged}: its data is an old copy, or it is faulty"
            )
        self.acknowledged = count
        for runs in (self._transmitted, self._waiting):
            while runs and runs[0].end <= count:
                run = runs.popleft()
                if runs is self._transmitted:
                    self._window -= run.size
                self.size -= run.size
                self.garbage += run.size
                self._deleted.append(run.first)

    def abandon(self) -> None:
        """Release all committed messages: the peer has left."""
        self.acknowledge(self._committed)

    def problems(self) -> Iterator[str]:
        """Yield why committed messages cannot be sent."""
        return (run.problem for run in self._waiting if run.problem)

    @property
    def blocked(self) -> bool:
        """Whether the next message to transmit cannot be sent."""
        try:
            return bool(self._waiting[0].problem)
        except IndexError:  # metrics are collected in another thread
            return False


def _run(first: int, count: int, data: bytes) -> Run:
    return Run(first, first + count, len(data) + count * OVERHEAD + _RUN_OVERHEAD, (data,))


class Loopback:
    """The durable link from a node to itself, with one note per message.

    A message is consumed by deleting its note. Most are consumed in the batch that sends them, and
    are never stored; `size` counts the others.
    """

    def __init__(self, own: NodeId, packer: Packer, stored: Mapping[int, Any]) -> None:
        self.peer = own
        self._packer = packer
        self._new: deque[Message] = deque()
        self._stored: deque[tuple[int, int]] = deque()  # numbers and sizes
        self._deleted: list[int] = []
        self._next = max(stored, default=-1) + 1
        self.size = 0
        for number in sorted(stored):
            self._add(number, packer.restored(stored[number]))

    def _add(self, number: int, message: Message) -> None:
        size = self._packer.single(number, message).size
        self._stored.append((number, size))
        self.size += size

    def __len__(self) -> int:
        return len(self._stored) + len(self._new)

    def put(self, message: Message) -> None:
        """Append a message."""
        self._new.append(message)

    def consume(self) -> None:
        """Remove the oldest message."""
        if self._stored:
            number, size = self._stored.popleft()
            self._deleted.append(number)
            self.size -= size
        else:
            self._new.popleft()

    def write(self, note: Note) -> None:
        """Add the changes to the next commit."""
        while self._deleted:
            note(run_key(self.peer, self._deleted.pop()), None)
        while self._new:
            message = self._new.popleft()
            note(run_key(self.peer, self._next), self._packer.stored(message))
            self._add(self._next, message)
            self._next += 1
