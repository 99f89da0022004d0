"""A sorted set of texts with ranks, which finds the first, the best and the number in any range.

It is a B-tree whose nodes know how many entries are below them, and which of those has the least
rank. A node splits when it is full, and is removed when it is empty.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from typing import NamedTuple

WIDEST = 32


class _Entry(NamedTuple):
    """Entries compare by their ranks."""

    rank: str
    text: str

    @property
    def size(self) -> int:
        return 1

    @property
    def best(self) -> _Entry:
        return self


class _Node:
    """Entries, or else nodes. A part has only texts from its start on, and below the next start."""

    __slots__ = ("best", "parts", "size", "starts")

    def __init__(self, starts: list[str], parts: list[_Node | _Entry]) -> None:
        self.starts = starts
        self.parts = parts
        self.recount()

    def recount(self) -> None:
        self.size: int = sum(part.size for part in self.parts)
        self.best: _Entry = min((part.best for part in self.parts), default=_Entry("", ""))

    def _place(self, text: str) -> int:
        return max(bisect_right(self.starts, text) - 1, 0)

    def add(self, entry: _Entry) -> _Node | None:
        """Add an entry; return the upper half of this node if it has split."""
        at = self._place(entry.text)
        if self.parts and isinstance(part := self.parts[at], _Node):
            self.starts[at] = min(self.starts[at], entry.text)
            if (upper := part.add(entry)) is not None:
                self.starts.insert(at + 1, upper.starts[0])
                self.parts.insert(at + 1, upper)
        else:
            at = bisect_left(self.starts, entry.text)
            self.starts.insert(at, entry.text)
            self.parts.insert(at, entry)
        self.best = min(self.best, entry) if self.size else entry
        self.size += 1
        if len(self.parts) <= WIDEST:
            return None
        half = len(self.parts) // 2
        upper = _Node(self.starts[half:], self.parts[half:])
        del self.starts[half:], self.parts[half:]
        self.recount()
        return upper

    def remove(self, text: str) -> None:
        at = self._place(text)
        part = self.parts[at]
        if isinstance(part, _Node):
            part.remove(text)
        if isinstance(part, _Entry) or not part.size:
            del self.starts[at], self.parts[at]
        self.size -= 1
        if self.best.text == text:
            self.recount()

    def within(self, start: str, stop: str) -> Iterator[_Node | _Entry]:
        """Yield, in order, a few nodes and entries that together have the texts of a range."""
        last = bisect_left(self.starts, stop) - 1
        for at in range(self._place(start), last + 1):
            part = self.parts[at]
            if self.starts[at] >= start and (at < last or isinstance(part, _Entry)):
                yield part
            elif isinstance(part, _Node):
                yield from part.within(start, stop)


class CountedTree:
    """Distinct texts. A range is from `start` on, up to but without `stop`."""

    def __init__(self) -> None:
        self._root = _Node([], [])

    def add(self, text: str, rank: str) -> None:
        """Add a text that is not there."""
        lower = self._root
        if (upper := lower.add(_Entry(rank, text))) is not None:
            self._root = _Node([lower.starts[0], upper.starts[0]], [lower, upper])

    def remove(self, text: str) -> None:
        """Remove a text that is there."""
        self._root.remove(text)

    def first(self, start: str, stop: str) -> str | None:
        """Return the least text in a range."""
        part = next(self._root.within(start, stop), None)
        while isinstance(part, _Node):
            part = part.parts[0]
        return None if part is None else part.text

    def best(self, start: str, stop: str) -> str | None:
        """Return the text with the least rank in a range."""
        best = min((part.best for part in self._root.within(start, stop)), default=None)
        return None if best is None else best.text

    def count(self, start: str, stop: str) -> int:
        """Return the number of texts in a range."""
        return sum(part.size for part in self._root.within(start, stop))
