"""When a connection's transactions lock the whole service. It affects only their speed.

Under SERIALIZABLE, all but one of the transactions that want a row fail. One that locks the service
before it takes its snapshot waits instead, and cannot fail because of another node. But it also
holds up calls on other rows. PostgreSQL reports an occasional conflict between rows that merely
share a page of an index, so a single conflict is no reason to keep locking.
"""

from typing import Final

_CONFLICTS: Final = 2
_TURNS: Final = 32


class Contention:
    """A repetition locks. After `_CONFLICTS` in a row, so do the next `_TURNS` transactions."""

    def __init__(self) -> None:
        self._was_free = False
        self._conflicts = 0
        self._turns = 0

    def locks(self, *, again: bool) -> bool:
        """Whether the attempt that begins now locks the service."""
        if self._was_free:
            self._conflicts = self._conflicts + 1 if again else 0
            if self._conflicts >= _CONFLICTS:
                self._turns = _TURNS
        self._was_free = not (again or self._turns)
        self._turns = max(self._turns - 1, 0)
        return not self._was_free
