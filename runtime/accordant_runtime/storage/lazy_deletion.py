"""Rows that are void and still there, so that no commit has to delete very many.

A protocol may forget thousands of entries in one step: a log that is shortened. To delete 8,000
rows of a log of 40 MB takes 0.1 s, and of one of 100 MB 0.3 s, in which the node would do nothing
else. So the commit of the step only notes which rows are void, in one row of its own, and each
commit deletes some of them: twice as many as it writes, or they would become ever more. When the
last has gone, the note is empty.

A row that the note names does not count, whatever it holds. What is written again to the same place
has another row, whose number the note does not have.
"""

from __future__ import annotations

from collections import deque
from typing import Final

import msgspec

_AT_ONCE: Final = 20
"""So many rows are deleted by one commit in any case: a millisecond, or 20 if they have 400 KB."""

_BACKLOG: Final = 8
"""The note is rewritten only if the backlog is at most this many times the rows added to it.

Fewer rows are deleted immediately, so a commit's cost never depends on the backlog.
"""

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list[int]).decode
_NOTHING: Final = _encode([])


class Voids:
    """The numbers of the rows that are void; `note` is what the store has to keep of that.

    `end` is beyond all numbers that it was made with.
    """

    def __init__(self, note: bytes = _NOTHING) -> None:
        """`note` is what was kept; `ValueError` if it is none."""
        self.note = note
        self._left = deque(_decode(note))
        self._noted = frozenset(self._left)
        self.end = max(self._left, default=0) + 1

    def __contains__(self, number: int) -> bool:
        return number in self._noted

    def delete(self, gone: list[int], written: int) -> list[int]:
        """Return the rows that a commit is to delete; `note` may be another then.

        `gone` are those that it makes void, `written` is how many it writes.
        """
        if not self._left and len(gone) <= _AT_ONCE:
            self.note = _NOTHING
            return gone
        most = max(_AT_ONCE, 2 * written)
        deleted = [self._left.popleft() for _ in range(min(most, len(self._left)))]
        if len(gone) > max(_AT_ONCE, len(self._left) // _BACKLOG):
            self._left += gone
            self.note = _encode(list(self._left))
            return deleted
        if not self._left:
            self.note = _NOTHING
        return [*deleted, *gone]
