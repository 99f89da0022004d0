"""Loads a snapshot while the node keeps running. Later entries wait until it is loaded."""

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Any, Final

from accordant_runtime.replicated.log.machine import Snapshots, StateMachine
from accordant_runtime.replicated.log.slices import Slices
from accordant_runtime.replicated.log.snapshot_files import Files

_SLICE: Final = 0.02


class Loading[M: StateMachine]:
    """One state that is being read, and the outputs of the protocol that belong after it.

    `done` is called with its machine when it is whole, and `later` then with each of the outputs in
    order. When none waits any more it `ends`; `failed` is called with what has gone wrong.
    """

    def __init__(
        self,
        state: object,
        files: Files,
        done: Callable[[M], None],
        later: Callable[[Any], None],
        ends: Callable[[], None],
        failed: Callable[[BaseException], None],
        snapshots: Snapshots[M],
    ) -> None:
        self._snapshots = snapshots
        self.waiting: deque[Any] = deque()
        self._files = files
        self._done = done
        self._later = later
        self._ends = ends
        self._task = asyncio.get_running_loop().create_task(self._load(state, failed))

    async def _load(self, state: object, failed: Callable[[BaseException], None]) -> None:
        slices = Slices(_SLICE, 0)
        try:
            self._done(await self._snapshots.load(state, self._files))
            while self.waiting:
                self._later(self.waiting.popleft())
                await slices.rest()
            self._ends()
        except Exception as error:
            failed(error)

    def stop(self) -> None:
        """Give it up."""
        self._task.cancel()
