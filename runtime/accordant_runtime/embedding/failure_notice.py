"""Makes sure that a program learns of the failure of a node that it has started."""

import asyncio
from typing import Final

from accordant_runtime.host.host import Host

GRACE: Final = 1.0
"""Seconds after a failure in which the program may still ask for it."""


class FailureNotice:
    """Is made in the task that enters the node's `async with`.

    A program that has `used` its node, or watches the host, gets an error at its next use. Any
    other program would never learn, so its block is cancelled, as that of a `TaskGroup` would be.
    If the block goes on and the program has not asked, the loop's exception handler gets the error.
    """

    def __init__(self, host: Host) -> None:
        self.used = False
        self._host = host
        self._task = asyncio.current_task()
        self._timer: asyncio.TimerHandle | None = None
        self._has_cancelled = False
        self._has_left = False

    def failed(self) -> None:
        """Learn that the node has failed."""
        if not self._has_left:
            self._timer = asyncio.get_running_loop().call_later(GRACE, self._interrupt)

    def _interrupt(self) -> None:
        if self._task is not None and not (self.used or self._host.is_watched):
            self._has_cancelled = self._task.cancel(f"the node {self._host.id} has failed")
        if not (self._has_cancelled or self._host.is_failure_known):
            message = f"the node {self._host.id} has failed, and its program has not noticed"
            context = {"message": message, "exception": self._host.error()}
            asyncio.get_running_loop().call_exception_handler(context)

    def told(self) -> None:
        """Learn that the program gets an error from the node, which shows any failure."""
        self._host.is_failure_known = self._host.failure is not None

    def leaving(self) -> None:
        """Learn that the block has ended, so that it must not be cancelled any more."""
        self._has_left = True
        if self._timer is not None:
            self._timer.cancel()

    def left(self, raised: BaseException | None) -> None:
        """Raise `HostError` for a failure that is still unknown, unless the block has `raised`."""
        if self._has_cancelled and self._task is not None:
            others = self._task.uncancel()
            if isinstance(raised, asyncio.CancelledError) and not others:
                raise self._host.error()
        if raised is None and self._host.failure is not None and not self._host.is_failure_known:
            raise self._host.error()
