"""Long work on the event loop, in slices between which the node goes on."""

import asyncio
from time import perf_counter


class Slices:
    """Work of `seconds` at a time, with `pause` seconds after each."""

    def __init__(self, seconds: float, pause: float) -> None:
        self._seconds = seconds
        self._pause = pause
        self._until = perf_counter() + seconds

    async def rest(self) -> None:
        """Let others work, if it is time."""
        if perf_counter() >= self._until:
            await asyncio.sleep(self._pause)
            self._until = perf_counter() + self._seconds
