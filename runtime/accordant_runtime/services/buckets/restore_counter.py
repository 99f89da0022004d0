"""Notices that a bucket has been restored from a backup, by a counter beside its objects.

Processes raise the counter only by conditional writes, so in an intact store it never decreases,
even if such a write lands late. A lower value than one that was seen before therefore proves that
the store has gone back. The converse does not hold, since not every write raises the counter.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Final

from accordant_runtime.services.buckets.object_store import Store
from accordant_runtime.services.connection import ServiceError, Unknown
from accordant_runtime.threads import Lock

PROGRESS: Final = "progress"


class Progress:
    """The counter of a store. `seen` is its latest known value. Any thread may call the methods."""

    def __init__(self, store: Store, seen: int, went_back: Callable[[str], None]) -> None:
        self.seen = seen
        self._store = store
        self._went_back = went_back
        self._lock = Lock()

    def check(self) -> bytes | None:
        """Read the counter, and report if it has decreased. Return the object's content."""
        before = self.seen  # another thread may see a later value while this one reads
        content = self._store.read(PROGRESS)
        found = self._number(content)
        with self._lock:
            if found < min(before, self.seen):
                self._went_back(
                    f"the counter {self._store.where}/{PROGRESS} is at {found}, and this node "
                    f"has seen it at {self.seen}"
                )
                self.seen = found
            else:
                self.seen = max(self.seen, found)
        return content

    def advance(self) -> None:
        """Check the counter, and try once to raise it. Another process may be doing the same."""
        old = self.check()
        number = self._number(old) + 1
        new = b"%d\n" % number
        with suppress(Unknown, OSError):
            if old is None:
                written = self._store.create(PROGRESS, new)
            else:
                written = self._store.replace(PROGRESS, old.__eq__, new)
            if written:
                with self._lock:
                    self.seen = max(self.seen, number)

    def _number(self, content: bytes | None) -> int:
        try:
            return 0 if content is None else int(content)
        except ValueError:
            raise ServiceError(f"{self._store.where}/{PROGRESS} is damaged; remove it") from None
