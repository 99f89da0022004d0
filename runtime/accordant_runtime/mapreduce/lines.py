"""Cutting a file's bytes at the ends of lines, before they are decoded.

A part begins at the first start of a line at or after a multiple of the split size. So a task finds
its parts without reading what comes before, and they are the same however the file is shared out.
"""

import re
from collections.abc import Iterator

from accordant_runtime.mapreduce.content import Content
from accordant_runtime.mapreduce.errors import BadInput

LONGEST_LINE = 256 << 20
"""The most bytes by which a part may grow to reach the end of its last line."""


def parts(
    content: Content, codec: str, size: int, start: int, stop: int | None
) -> Iterator[tuple[int, bytes]]:
    """Yield the offset and bytes of each part that begins from `start`, a multiple of `size`."""
    cutter = _Cutter(content, codec, start)
    if start:
        cutter.take(start)
    while stop is None or cutter.position < stop:
        offset = cutter.position
        data = cutter.take((offset // size + 1) * size)
        if data or not offset:  # an empty file is one empty text
            yield offset, data
        if not data:
            return


class _Cutter:
    def __init__(self, content: Content, codec: str, start: int) -> None:
        feed = "\n".encode(codec)
        back = "\r".encode(codec)
        self._ends = re.compile(b"|".join(map(re.escape, (back + feed, feed, back))))
        self._unit = len(feed)
        self._name = content.name
        self.position = max(0, self._aligned(start) - self._unit)
        self._blocks = content.blocks(self.position)
        self._held = bytearray()

    def take(self, goal: int) -> bytes:
        """Return the bytes up to the first start of a line at or after an offset."""
        length = self._cut(self._aligned(goal) - self.position)
        with memoryview(self._held) as view:
            data = bytes(view[:length])
        del self._held[:length]
        self.position += len(data)
        return data

    def _cut(self, least: int) -> int:
        held = self._held
        unit = self._unit
        searched = least - unit
        ended = False
        while True:
            found = self._ends.search(held, searched)
            reached = len(held) if found is None else found.start()
            if reached - least > LONGEST_LINE:
                raise BadInput(
                    f"{self._name} has a line of more than {LONGEST_LINE / 2**20:g} MiB at byte "
                    f"{self.position + least:,}, so it cannot be split; leave out --split-size"
                )
            if found is not None and found.start() % unit:
                searched = found.start() + 1  # these bytes belong to two other characters
            elif found is not None and (ended or found.start() + 2 * unit <= len(held)):
                return found.end()
            elif ended:
                return len(held)
            else:  # the next block may complete a character, or the pair `\r\n`
                searched = max(searched, len(held) - 2 * unit)
                block = next(self._blocks, b"")
                held += block
                ended = not block

    def _aligned(self, offset: int) -> int:
        return offset + -offset % self._unit
