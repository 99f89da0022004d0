"""Decides when a request may start a task: in its turn, and not while the node is stopping.

A handler whose task runs ignores a request with the same key. A *queued* request waits for the end
of that task instead, behind those that came earlier. It is checked again in its step, so no other
request can get in between. To the model this is a client that makes its request later.
"""

import asyncio
from collections.abc import Hashable
from dataclasses import dataclass, field
from typing import Any, Final

from accordant_runtime.contract import Message
from accordant_runtime.host.application import HostError
from accordant_runtime.host.calls.tasks import Origin
from accordant_runtime.host.clients.callers import Callers, Waiting
from accordant_runtime.wire.calls import Unavailable

NOT_STEPPED: Final = "cancelled before its step"
"""The note on the cancellation of a queued request that has not run, and never will."""


@dataclass(slots=True)
class _Line:
    """The requests with one key. The one that is next holds the `lock`, which is fair."""

    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    length: int = 0


class Turns:
    """The queued requests of a `Host`. Once it is `closed`, no request starts a task."""

    def __init__(self, host: Any) -> None:
        self.closed = False
        self.waiting = 0
        self._host = host
        self._callers: Callers = host.callers
        self._tasks = self._callers.tasks
        self._lines: dict[Hashable, _Line] = {}
        self._sleepers: set[asyncio.Future[None]] = set()
        self._unstepped: set[asyncio.Future[bool]] = set()

    async def step(self, waiting: Waiting, limit: int | None) -> None:
        """Step a caller's request in its turn. `waiting.own` is then set, unless it was ignored.

        Raises `Unavailable` if it has not run, as when `limit` others wait already, and `HostError`
        if it may have.
        """
        request = waiting.request
        if not self._tasks.may_start(request):
            await self._try(waiting)
            return
        key = self._tasks.key(request)
        line = self._lines.get(key) or _Line()
        if limit is not None and line.length >= limit:
            raise self._refusal(request, f"{limit} requests with its key wait already")
        self._lines[key] = line
        line.length += 1
        self.waiting += 1
        try:
            async with line.lock:
                while waiting.position is None:
                    await self._wait_for_turn(request)
                    await self._try(waiting)
        except asyncio.CancelledError as error:
            if waiting.position is None:
                error.add_note(NOT_STEPPED)
            raise
        finally:
            self.waiting -= 1
            line.length -= 1
            if not line.length:
                del self._lines[key]

    async def _wait_for_turn(self, request: Message) -> None:
        while not self.closed and (runs := self._tasks.in_the_way(request)):
            if self._host.service_calls.unread_spellings(request):
                break  # the run may have another key, which the step finds out (held_events.py)
            await self._sleep(runs[0])
        if self.closed:
            raise self._refusal(request, "the node is stopping, or has ended")

    async def _sleep(self, run: Origin) -> None:
        """Wait until a run has ended, or the node starts no more tasks."""
        sleeper: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        run.at_end[sleeper] = lambda: _wake(sleeper)
        self._sleepers.add(sleeper)
        try:
            await sleeper
        finally:
            self._sleepers.remove(sleeper)
            del run.at_end[sleeper]

    async def _try(self, waiting: Waiting) -> None:
        """Hand a request to the steps, which may withhold it."""
        host = self._host
        taken: asyncio.Future[bool] = host.request(waiting.request, packed=True)
        self._callers.submitted(taken, waiting)
        if not taken.done() and self._tasks.may_start(waiting.request):
            self._unstepped.add(taken)
        try:
            await taken
        except asyncio.CancelledError, HostError:
            task = asyncio.current_task()
            if task is not None and task.cancelling():
                raise
            if waiting.position is None:
                raise self._refusal(waiting.request, "the node has ended") from None
            raise host.error() from None

    def withholds(self, request: Message, taken: asyncio.Future[bool]) -> bool:
        """Return whether a request that is about to be stepped must not be, and tell its caller."""
        if taken in self._unstepped:
            self._unstepped.remove(taken)
            if not (taken.done() or self.closed or self._tasks.in_the_way(request)):
                return False
            if not taken.done():
                taken.set_result(False)
            self._callers.withdrawn(taken)
        elif not (self.closed and self._tasks.may_start(request)):
            return False
        else:
            self.refuse(request, taken, "the node is stopping")
        return True

    def refuse(self, request: Message, taken: asyncio.Future[bool], reason: str) -> None:
        """Raise `Unavailable` in the caller of a request that will not be stepped."""
        self._unstepped.discard(taken)
        if not taken.done():
            taken.set_exception(self._refusal(request, reason))
            taken.exception()  # an application need not await its requests
        self._callers.withdrawn(taken)

    def close(self) -> None:
        """Start no more tasks, and fail the requests that wait."""
        self.closed = True
        for sleeper in self._sleepers:
            _wake(sleeper)

    def _refusal(self, request: Message, reason: str) -> Unavailable:
        return Unavailable(f"{self._host.id}: {type(request).__name__} has not run: {reason}")


def _wake(sleeper: asyncio.Future[None]) -> None:
    if not sleeper.done():
        sleeper.set_result(None)
