"""Translates states between two layouts of one instance, without decoding them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from accordant.native.layout import Layout


class Recoding:
    """From a layout with some one-hot values to one without any, which stores the same symbols.

    Each set bit then stands for fixed bits of the result, so a step costs only what it changes.
    A zone must come first in both.
    """

    def __init__(self, source: Layout, target: Layout) -> None:
        self._source = source
        self._target = target
        self._images: dict[int, int] = {}

    def path(self, states: Iterable[int]) -> Iterator[int]:
        """Yield the translation of each state."""
        previous = 0
        result = 0
        for state in states:
            changed = previous ^ state
            while changed:
                bit = changed.bit_length() - 1
                changed ^= 1 << bit
                if bit not in self._images:
                    self._images[bit] = self._image(bit)
                result ^= self._images[bit]
            previous = state
            yield result

    def _image(self, bit: int) -> int:
        for symbol, cells in self._source.cells.items():
            row, offset = divmod(bit - cells.start, cells.width)
            if 0 <= row < cells.count:
                columns = zip(cells.strides, cells.sizes, strict=True)
                first = self._target.cells[symbol].bit(row // step % size for step, size in columns)
                return (offset if cells.spread else 1 << offset) << first
        return 1 << bit  # a bit of the zone
