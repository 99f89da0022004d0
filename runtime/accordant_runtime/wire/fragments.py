"""Large messages in fragments, so that small ones need not wait behind them.

A message that exceeds the frame limit is sent as a beginning, with the message's kind and the size
of its body, and then pieces, whose contents make up the body. Other frames may come between them,
but no other beginning: a connection has one large message in transit at a time. This does no I/O.
"""

from collections.abc import Iterator
from struct import Struct
from typing import Final

from accordant_runtime.wire.frames import KIND_SIZE, FrameError, head

BEGINNING: Final = 3
PIECE: Final = 4
"""Kinds of frames."""

DEFAULT_MESSAGE_LIMIT: Final = 512 * 1024 * 1024
"""The largest message, in bytes: what a node may have to keep of each peer before it is whole."""

_ANNOUNCEMENT: Final = Struct(">IH")  # the size of the body, and the kind of the message


class Large:
    """A message that goes in pieces: what would be the kind and body of its frame.

    The body is in parts, so that large values in it need not be copied; `size` is that of all.
    `message` is what it was made of, None if it is bytes of the application.
    """

    __slots__ = ("kind", "message", "parts", "size")

    def __init__(self, kind: int, *parts: bytes, message: object = None) -> None:
        self.kind = kind
        self.parts = parts
        self.size = sum(map(len, parts))
        self.message = message


def cut(large: Large, limit: int) -> Iterator[list[bytes | memoryview]]:
    """Yield the frames of a message, each as a head and contents, so that no part is copied.

    `limit` is the most that a frame may have after its length.
    """
    room = limit - KIND_SIZE
    announcement = _ANNOUNCEMENT.pack(large.size, large.kind)
    contents: list[bytes | memoryview] = [announcement]
    kind, size = BEGINNING, len(announcement)
    for part in large.parts:
        rest = memoryview(part)
        while rest:
            if size == room:
                yield [head(kind, size), *contents]
                contents, kind, size = [], PIECE, 0
            contents.append(rest[: room - size])
            rest = rest[room - size :]
            size += len(contents[-1])
    yield [head(kind, size), *contents]


class Assembler:
    """Puts the large messages of one connection together again; none may be larger than `limit`.

    What it keeps grows with what has come, and never with what was merely announced.
    """

    __slots__ = ("_body", "_kind", "_limit", "_size")

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._body: bytearray | None = None  # of the message that is under way, as far as it came
        self._size = 0
        self._kind = 0

    def add(self, kind: int, content: bytes | bytearray) -> tuple[int, bytearray] | None:
        """Take the body of a beginning or a piece; return kind and body of what is whole now.

        Raises `FrameError` if it does not belong where it is. Then the connection makes no sense
        any more.
        """
        body = self._body
        if kind == BEGINNING:
            if body is not None:
                raise FrameError(f"a large message within another, after {len(body)} bytes of it")
            if len(content) < _ANNOUNCEMENT.size:
                raise FrameError("a large message without its size")
            self._size, self._kind = _ANNOUNCEMENT.unpack_from(content)
            if self._size > self._limit:
                raise FrameError(f"a message of {self._size} bytes; the limit is {self._limit}")
            self._body = body = bytearray(memoryview(content)[_ANNOUNCEMENT.size :])
        elif body is None:
            raise FrameError("a chunk that belongs to no message")
        else:
            body += content
        if len(body) < self._size:
            return None
        self._body = None
        if len(body) > self._size:
            raise FrameError(f"{len(body)} bytes of a message whose declared size is {self._size}")
        return self._kind, body

    def clear(self) -> None:
        """Forget what is under way."""
        self._body = None
