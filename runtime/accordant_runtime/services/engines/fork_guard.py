"""Closes our SQLite connections for the moment of a fork.

SQLite keeps one record per process of the locks that it has on a file. A child inherits the record
without the locks, so even its new connections would take none, and could corrupt the file. Hence a
fork waits for our open transactions, and closes the files. They are opened again at their next use.
"""

import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final
from weakref import WeakSet

from accordant_runtime.threads import Lock

_PATIENCE: Final = 20.0
"""Seconds for which a fork waits for a transaction."""


class ForkGuard:
    """Guards a connection that one thread uses. `close` may be called from any thread."""

    def __init__(self, is_idle: Callable[[], bool], close: Callable[[], None]) -> None:
        self._is_idle = is_idle
        self._close = close
        self._lock = Lock()
        self._is_held = False  # by the connection's thread
        self._depth = 0
        with _forking:
            _guards.add(self)

    @contextmanager
    def using(self) -> Iterator[None]:
        """Keep forks away during the block, and afterwards until the connection is idle."""
        if not self._is_held:
            with _forking:  # a fork that waits goes first
                self._lock.acquire()
            self._is_held = True
        self._depth += 1
        try:
            yield
        finally:
            self._depth -= 1
            if not self._depth and self._is_idle():
                self._is_held = False
                self._lock.release()

    def _close_when_idle(self) -> None:
        if self._lock.acquire(timeout=_PATIENCE):
            try:
                self._close()
            finally:
                self._lock.release()


_forking: Final = Lock()
_guards: Final = WeakSet[ForkGuard]()


def _before() -> None:
    _forking.acquire()
    for guard in list(_guards):
        guard._close_when_idle()


def _in_child() -> None:
    _guards.clear()
    _forking.release()


os.register_at_fork(before=_before, after_in_parent=_forking.release, after_in_child=_in_child)
