"""Brings a connection's indexes up to date in short transactions, between which other calls run."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from typing import Final

from accordant_runtime.services.progress_log import ProgressLog

_LONGEST_REST: Final = 0.06
"""Seconds. A process that waits for the lock of an SQLite file tries at least so often."""


class IndexBuilder:
    """Runs the steps of at most one build at a time.

    `step` does some of the remaining work, and returns whether to go on. If it `rests` after each,
    other processes get their turn even at a lock that is not fair.
    """

    def __init__(
        self, step: Callable[[], Awaitable[bool]], log: Callable[[], ProgressLog], *, rests: bool
    ) -> None:
        self._step = step
        self._log = log
        self._rests = rests
        self._task: asyncio.Task[Exception | None] | None = None

    async def catch_up(self, prepare: Callable[[], Awaitable[bool]]) -> None:
        """Wait for the running build, or for a new one if `prepare` says that there is work.

        The build goes on if its caller is cancelled, since the next call needs it too.
        """
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._build(prepare))
        task = self._task
        await asyncio.wait([task])
        if not task.cancelled() and (error := task.result()) is not None:
            raise error

    def stop(self) -> None:
        """End the running build. What it has done stays done."""
        if self._task is not None:
            self._task.cancel()

    async def _build(self, prepare: Callable[[], Awaitable[bool]]) -> Exception | None:
        """Return an error and do not raise it, since nobody may be waiting any more."""
        try:
            if await prepare():
                await self._run_steps()
        except Exception as error:
            return error
        return None

    async def _run_steps(self) -> None:
        log = self._log()
        steps = 0
        began = time.monotonic()
        while await self._step():
            steps += 1
            log.note(steps=steps)
            if self._rests:
                await asyncio.sleep(min(time.monotonic() - began, _LONGEST_REST))
            began = time.monotonic()
        log.end("indexes built")
