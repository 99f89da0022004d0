"""Places in source texts.

A `Span` names a stretch of one file. Whatever came from a spec carries one, through every
stage of the compiler, so that a verdict about the model can point at the line it is about.
This module knows nothing of the language.
"""

import re
from dataclasses import dataclass
from functools import lru_cache
from typing import Final


@dataclass(frozen=True, slots=True)
class Source:
    """One source file: the path as the user gave it, and its whole text."""

    path: str
    text: str

    @property
    def lines(self) -> tuple[str, ...]:
        """The lines, without their ends."""
        return _lines(self.text)

    def line(self, number: int) -> str:
        """Return line `number` (from 1) without its line end; empty past the last line."""
        lines = self.lines
        return lines[number - 1].rstrip("\r") if 0 < number <= len(lines) else ""


@dataclass(frozen=True, slots=True)
class Span:
    """A stretch of a source: lines and columns count from 1, `end_column` is exclusive."""

    source: Source
    line: int
    column: int
    end_line: int
    end_column: int

    def to(self, other: Span) -> Span:
        """Return the span from the start of this one to the end of `other`."""
        return Span(self.source, self.line, self.column, other.end_line, other.end_column)

    @property
    def text(self) -> str:
        """What stands in the source there, every stretch of white space as one space."""
        lines = list(self.source.lines[self.line - 1 : self.end_line])
        if not lines:
            return ""
        lines[-1] = lines[-1][: self.end_column - 1]
        lines[0] = lines[0][self.column - 1 :]
        return " ".join(" ".join(lines).split())

    def __str__(self) -> str:
        return f"{self.source.path}:{self.line}:{self.column}"

    def __repr__(self) -> str:
        return f"Span({self})"


@lru_cache(maxsize=4)
def _lines(text: str) -> tuple[str, ...]:
    """Return the lines of a source, which are asked for again for each thing in it."""
    return tuple(text.split("\n"))


_LINE: Final = re.compile(r" at line \d+")


def without_lines(name: str) -> str:
    """Return the name of an assertion or outline without its line numbers."""
    return _LINE.sub("", name)
