"""Deletes rows over several commits, so that no commit has to delete very many.

A protocol may drop thousands of entries in one step, as in log compaction. Deleting 8,000 rows
blocks the node for 0.1 s in a log of 40 MB, and for 0.3 s in one of 100 MB. So that step's commit
only lists the dead rows in a note, which is one row. Each commit then deletes some of them: twice
as many as it writes, so that the backlog shrinks. When the last has gone, the note is empty.

A row that the note lists is ignored, whatever it holds. A later write to the same key gets a new
row, whose number is not in the note.
"""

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


class PendingDeletions:
    """The numbers of the dead rows; the store must keep `note` durably.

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

        `gone` are those that it makes dead, `written` is how many it writes.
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
