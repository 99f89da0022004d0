"""Logs changes of the state of a node's role, such as becoming the leader.

A role may change its state with every request, so at most one line is logged per second. An earlier
change is logged when the second is over, if the node is still in that state.
"""

import asyncio
import enum
import time
from datetime import UTC, datetime
from typing import Any, Final, Protocol

from accordant_runtime.contract import Role

PAUSE: Final = 1.0


class Logged(Protocol):
    """A node with a log."""

    role: str
    code: Role
    logger: Any


class States:
    """Looks at the state of a node's role, if its spec gives it any, whenever it may be another."""

    __slots__ = ("_last", "_loop", "_node", "_now", "_since", "_told", "_waiting")

    def __init__(self, loop: asyncio.AbstractEventLoop, node: Logged) -> None:
        self._loop = loop
        self._node = node
        self._told: Any = None
        self._now: Any = None
        self._since = 0.0  # in seconds since 1970
        self._last = -PAUSE  # when there was a line, by the loop's clock
        self._waiting: asyncio.TimerHandle | None = None

    def look(self) -> None:
        """Take note of the present state."""
        state = getattr(self._node.code, "state", None)
        if state is self._now or not isinstance(state, enum.Enum):
            return
        self._now, self._since = state, time.time()
        if self._waiting is None:
            left = self._last + PAUSE - self._loop.time()
            if left > 0:
                self._waiting = self._loop.call_later(left, self._tell)
            else:
                self._tell()

    def _tell(self) -> None:
        self._waiting = None
        state, before = self._now, self._told
        if state is before:
            return
        self._told, self._last = state, self._loop.time()
        since = datetime.fromtimestamp(self._since, UTC).isoformat(timespec="microseconds")
        self._node.logger.info(
            "state",
            role=self._node.role,
            state=str(state.value),
            before=None if before is None else str(before.value),
            since=since.replace("+00:00", "Z"),
        )

    def close(self) -> None:
        """Stop logging."""
        if self._waiting is not None:
            self._waiting.cancel()
