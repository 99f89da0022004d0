"""Batches: what clients sent to one node at one time, as one command of the log; each once.

A batch carries who made it and a number, and every replica remembers which have been applied. So
whoever does not know what became of one may send it again. What has to be remembered is bounded:
a batch also carries the lowest number that its maker may still send, and whatever lies below it
is settled, applied or not.

A maker is a node and its incarnation, a number that is larger for each of its processes. A batch of
an earlier one than the latest that was seen is settled as well: the network, or a node that stood
still, may have held it back for any time, and its clients are gone.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from struct import Struct
from typing import Final

import msgspec

type Arguments = list[bytes]
"""One command. Its meaning is up to the state machine."""

_HEADER: Final = Struct(">BQQQQ")  # length of the name, incarnation, number, floor, time
_TIME: Final = Struct(">Q")
_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list[list[bytes]]).decode


class BatchError(ValueError):
    """Bytes are no batch."""


@dataclass(frozen=True, slots=True)
class Header:
    """Who made a batch and which one it is.

    `time` is when a leader has submitted it, in ms since 1970; its maker does not say (`clock.py`).
    """

    node: str
    incarnation: int
    number: int
    floor: int
    time: int = 0


def pack(header: Header, commands: Sequence[Arguments]) -> bytes:
    """Return the bytes of a batch."""
    name = header.node.encode()
    head = _HEADER.pack(len(name), header.incarnation, header.number, header.floor, header.time)
    return head + name + _encode(commands)


def stamp(body: bytes, time: int) -> bytes:
    """Return a batch with that time in its header."""
    end = _HEADER.size
    return b"".join((body[: end - _TIME.size], _TIME.pack(time), memoryview(body)[end:]))


def pack_commands(commands: Sequence[Arguments]) -> bytes:
    """Return the bytes of commands alone."""
    return _encode(commands)


def read_header(body: bytes) -> Header:
    """Return the header of a batch; raises `BatchError`."""
    if len(body) < _HEADER.size:
        raise BatchError("too short")
    size, incarnation, number, floor, time = _HEADER.unpack_from(body)
    try:
        name = body[_HEADER.size : _HEADER.size + size].decode()
    except UnicodeDecodeError as error:
        raise BatchError(str(error)) from None
    return Header(name, incarnation, number, floor, time)


def read_commands(body: bytes) -> list[Arguments]:
    """Return the commands of a batch; raises `BatchError`."""
    try:
        return _decode(memoryview(body)[_HEADER.size + body[0] :])
    except (msgspec.DecodeError, IndexError) as error:
        raise BatchError(str(error)) from None


@dataclass(slots=True)
class Maker:
    """What is known of the batches of a node: those of its latest incarnation."""

    incarnation: int
    floor: int = 0
    applied: set[int] = field(default_factory=set)  # of those from `floor` on


class Applied:
    """Which batches have been applied, by the node that made them. The same on every replica."""

    def __init__(self, makers: dict[str, Maker] | None = None) -> None:
        self.makers = makers or {}

    def latest(self, node: str) -> int:
        """Return the latest incarnation of a node that is known; 0 if none is."""
        maker = self.makers.get(node)
        return 0 if maker is None else maker.incarnation

    def has_settled(self, node: str, incarnation: int, number: int) -> bool:
        """Return whether a batch was applied, or never will be."""
        maker = self.makers.get(node)
        if maker is None or incarnation > maker.incarnation:
            return False
        return incarnation < maker.incarnation or number < maker.floor or number in maker.applied

    def add(self, header: Header) -> bool:
        """Note that a batch is applied now; False if it was before, or is settled."""
        node, incarnation, number = header.node, header.incarnation, header.number
        if self.has_settled(node, incarnation, number):
            return False
        maker = self.makers.get(node)
        if maker is None or incarnation > maker.incarnation:
            maker = self.makers[node] = Maker(incarnation)
        if header.floor > maker.floor:
            maker.floor = header.floor
            maker.applied = {one for one in maker.applied if one >= maker.floor}
        maker.applied.add(number)
        return True
