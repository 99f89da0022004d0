"""A document's text as the editor has it, and the places in it that both sides mean.

An editor counts lines from 0 and columns in units of an encoding, mostly UTF-16, in which an emoji
is two. The compiler counts both from 1 and in characters, and knows only lines that end in `\\n`.
"""

from bisect import bisect_right
from collections.abc import Callable
from functools import cached_property
from typing import Final

from lsprotocol import types
from pygls.workspace import PositionCodec

from accordant.diagnostics import Source, Span
from accordant.syntax.parser import source_of
from accordant.typecheck.names.uses import Place

UTF_16: Final = str(types.PositionEncodingKind.Utf16.value)


class Text:
    """One version of a document.

    `raw` is what the editor has, `source` the same for the compiler. `encoding` is that of columns.
    """

    def __init__(self, path: str, raw: str, encoding: str = UTF_16) -> None:
        self.raw = raw
        self._typed = raw.replace("\r\n", "\n").replace("\r", "\n")
        self.source: Source = source_of(path, self._typed)
        self._codec = PositionCodec(encoding)

    @cached_property
    def lines(self) -> list[str]:
        """The lines, without their ends."""
        return self.source.text.split("\n")

    @cached_property
    def _typed_lines(self) -> list[str]:
        """The lines with their own kinds of space, which are longer than a plain one in UTF-8."""
        return self._typed.split("\n")

    @cached_property
    def _starts(self) -> list[int]:
        starts = [0]
        for line in self.lines:
            starts.append(starts[-1] + len(line) + 1)
        return starts

    # --- between the editor's places and the compiler's ---

    def place(self, position: types.Position) -> Place:
        """Return the compiler's place; one outside the text becomes the nearest within."""
        number = position.line
        if number >= len(self.lines):
            return len(self.lines), len(self.lines[-1]) + 1
        line = self._typed_lines[number]
        within = types.Position(0, min(position.character, self._codec.client_num_units(line)))
        return number + 1, self._codec.position_from_client_units([line], within).character + 1

    def position(self, place: Place) -> types.Position:
        """Return the editor's place."""
        number, column = place
        line = self._typed_lines[number - 1] if number <= len(self.lines) else ""
        return types.Position(number - 1, self._codec.client_num_units(line[: column - 1]))

    def range(self, start: Place, end: Place) -> types.Range:
        """Return the editor's range from one place to another."""
        return types.Range(self.position(start), self.position(end))

    def span(self, span: Span) -> types.Range:
        """Return the editor's range for a span of this very text."""
        return self.range((span.line, span.column), (span.end_line, span.end_column))

    # --- places as offsets ---

    def offset(self, place: Place) -> int:
        """Return how many characters stand before a place."""
        return self._starts[min(place[0], len(self.lines)) - 1] + place[1] - 1

    def place_at(self, offset: int) -> Place:
        """Return the place behind so many characters."""
        number = bisect_right(self._starts, offset, hi=len(self.lines))
        return number, offset - self._starts[number - 1] + 1


class Shift:
    """Where the places of one text are in another: what is the same at both ends stays.

    Of what lies between them, nothing is known.
    """

    def __init__(self, old: str, new: str) -> None:
        self._growth = len(new) - len(old)
        shorter = min(len(old), len(new))
        self.start = _alike(lambda n: old[:n] == new[:n], shorter)
        self.end = len(old) - _alike(
            lambda n: old[len(old) - n :] == new[len(new) - n :], shorter - self.start
        )
        self.new_end = self.end + self._growth

    def forward(self, offset: int) -> int | None:
        """Return the offset in the new text of one in the old."""
        if offset <= self.start:
            return offset
        return offset + self._growth if offset >= self.end else None

    def back(self, offset: int) -> int | None:
        """Return the offset in the old text of one in the new."""
        if offset <= self.start:
            return offset
        return offset - self._growth if offset >= self.new_end else None


def _alike(same: Callable[[int], bool], most: int) -> int:
    """Return the largest number up to `most` that is the `same`, as are all smaller ones."""
    low, high = 0, most
    while low < high:
        middle = (low + high + 1) // 2
        low, high = (middle, high) if same(middle) else (low, middle - 1)
    return low
