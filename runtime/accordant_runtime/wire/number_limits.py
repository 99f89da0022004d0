"""The limit on counters and ordered values that arrive from outside.

Ordered types have no greatest value, and protocols rely on that to make a higher ballot. On the
wire numbers have 64 bits. With any fixed limit, one faulty node could send the greatest number, and
no honest node could ever exceed it.

So the limit rises with time, faster than any node counts: by 2^24 per second, from 2^63 - 1 at the
start of 2026, until it fills 64 bits in 17,000 years. A message above the current limit is treated
as lost, which every protocol tolerates. The connection stays, since the sender's clock may be fast.

Numbers within 63 bits cost nothing: only what the first decoder refuses is examined.
"""

import time
from collections.abc import Callable
from typing import Any, Final

import msgspec

from accordant_runtime.types import (
    ClassShape,
    IntShape,
    ListShape,
    MapShape,
    OptionShape,
    SetShape,
    Shape,
    TupleShape,
    UnionShape,
)
from accordant_runtime.wire.frames import FrameError
from accordant_runtime.wire.values import HIGHEST, UNBOUNDED, Nodes, case_of, pairs_of, wire_type

type Decode = Callable[[bytes | bytearray], Any]

_BEGINNING: Final = 1_767_225_600
"""2026, in seconds since 1970."""

_A_SECOND: Final = 2**24
_MOST: Final = 2**64 - 1


class AheadError(FrameError):
    """A message has a number that nobody can have counted to yet."""

    reason = "ahead"


def highest() -> int:
    """Return the highest number that is taken now."""
    return min(HIGHEST + max(0, int(time.time()) - _BEGINNING) * _A_SECOND, _MOST)


def decoders(shape: Shape, nodes: Nodes) -> tuple[Decode, Decode]:
    """Return what decodes MessagePack by the type on the wire of `shape`, and what to try next.

    Both raise what msgspec does. What the first finds invalid may have a number that only the
    second takes; it raises `AheadError` if that is too high as yet.
    """
    wide = msgspec.msgpack.Decoder(wire_type(shape, nodes, UNBOUNDED)).decode

    def decode(body: bytes | bytearray) -> Any:
        value = wide(body)
        number, most = _greatest(shape, value), highest()
        if number > most:
            raise AheadError(f"the number {number}; the current limit is {most}")
        return value

    return msgspec.msgpack.Decoder(wire_type(shape, nodes)).decode, decode


def _greatest(shape: Shape, value: Any) -> int:
    """Return the greatest counter or number of an ordered value in what was decoded."""
    match shape:
        case IntShape():
            return int(value)
        case TupleShape(parts=parts) | ClassShape(parts=parts):
            return max(map(_greatest, parts, value), default=0)
        case OptionShape(content=content):
            return 0 if value is None else _greatest(content, value)
        case MapShape():
            return _greatest(pairs_of(shape), value)
        case UnionShape(cases=cases):
            index, fields = case_of(value)
            return _greatest(cases[index], fields)
        case SetShape(element=element) | ListShape(element=element):
            return max((_greatest(element, one) for one in value), default=0)
        case _:
            return 0
