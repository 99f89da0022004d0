"""The frames of durable links, which carry fifo and reliable messages.

Messages to one peer are numbered from 0, and travel in runs: the frames of consecutive messages,
concatenated. A `RUN` frame has the number of the first message and as much of the run as fits, and
`MORE` frames have the rest. So a message of any size keeps its position, and the frames of other
messages can go in between.

`RUN` and `ACK` frames begin with the status of their sender: its backpressure level, and how many
messages from the other side it has durably consumed. The first status on a connection is an empty
run.
"""

from collections.abc import Iterator, Sequence
from struct import Struct
from typing import Final

from accordant_runtime.wire.frames import KIND_SIZE, FrameError, head

ACK: Final = 6
RUN: Final = 7
MORE: Final = 8
"""Kinds of frames."""

STATUS: Final = Struct(">BQ")
RUN_HEADER: Final = Struct(">BQQ")
"""A status and the number of the first message."""

OVERHEAD: Final = 64
"""Bytes that each message is charged beyond its size, so that byte limits also bound the count."""

RUN_SIZE: Final = 128 * 1024
"""A run ends with the message that takes it beyond this many bytes."""

WINDOW: Final = 4 * 1024 * 1024
"""A sender starts no run while this many bytes are transmitted and unacknowledged."""


class LinkError(FrameError):
    """A peer's sequence numbers contradict this node's, or it has exceeded its window."""

    reason = "link"


def run_frames(
    header: bytes, parts: Sequence[bytes], limit: int
) -> Iterator[list[bytes | memoryview]]:
    """Yield the frames of a run, each in parts so that nothing is copied; `limit` bounds each."""
    room, kind, size = limit - KIND_SIZE, RUN, len(header)
    contents: list[bytes | memoryview] = [header]
    for part in parts:
        rest = memoryview(part)
        while rest:
            if size == room:
                yield [head(kind, size), *contents]
                contents, kind, size = [], MORE, 0
            contents.append(rest[: room - size])
            rest = rest[room - size :]
            size += len(contents[-1])
    yield [head(kind, size), *contents]
