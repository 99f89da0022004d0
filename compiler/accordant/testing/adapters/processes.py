"""Callers in a newly started interpreter, which shares nothing with the others."""

import asyncio
import os
import signal
import socket
import subprocess
from contextlib import suppress
from itertools import count
from typing import Any, Final

from accordant_common.processes import interrupts_later, python
from accordant_runtime.calls import Values
from accordant_runtime.contract import Module
from accordant_runtime.services.connection import ServiceError

from accordant.testing.adapters import caller_process
from accordant.testing.adapters.caller_process import Request, Setup
from accordant.testing.adapters.callers import Reach, Seen, too_slow
from accordant.testing.adapters.channel import Channel

_MARGIN: Final = 2.0
"""Seconds after a timeout, when a process that has not reported it must have a blocked loop."""

_STDERR: Final = 2


class CallerProcess:
    """The `Callers` in another process. Its owner must `kill` it."""

    def __init__(self, module: Module, setup: Setup) -> None:
        self._module = module
        self._setup = setup
        self._names: list[str] = []
        self._numbers = count()
        self._process: subprocess.Popen[bytes] | None = None

    async def start(self) -> None:
        """Start the process, without waiting for it."""
        own, theirs = socket.socketpair()
        # In a session of its own it gets no Ctrl-C. What it prints must not spoil a report.
        with theirs, interrupts_later():
            self._process = subprocess.Popen(
                python(caller_process.__name__, str(theirs.fileno())),
                stdin=subprocess.DEVNULL,
                stdout=_STDERR,
                pass_fds=[theirs.fileno()],
                start_new_session=True,
            )
        self._channel = Channel(*await asyncio.open_connection(sock=own))
        self._channel.module = self._module
        self._channel.send(self._setup)
        self._answers: dict[int, asyncio.Future[Any]] = {}
        self._receiving = asyncio.create_task(self._receive())

    def kill(self) -> None:
        """End the process, and all that it has started."""
        if self._process is not None:
            with interrupts_later():
                with suppress(ProcessLookupError, PermissionError):
                    os.killpg(self._process.pid, signal.SIGKILL)
                self._process.wait()
                self._process = None

    async def open(self, name: str) -> None:
        """Give a caller a new connection, in place of the one that it has."""
        self._names += [] if name in self._names else [name]
        await self._ask("open", name)

    async def call(self, name: str, operation: str, arguments: Values, timeout: float) -> object:
        """Call an operation once."""
        return await self._within(timeout, operation, "call", name, operation, arguments, timeout)

    async def look(self, name: str, is_whole: bool, timeout: float) -> Seen:
        """Read the state and the outputs, and return what has changed."""
        seen: Seen = await self._within(
            timeout, "reading the state", "look", name, is_whole, timeout
        )
        return seen

    async def reach(self) -> Reach:
        """Return what the process has used."""
        try:
            reach: Reach = await asyncio.wait_for(self._ask("reach"), 5 * _MARGIN)
        except TimeoutError:
            return Reach(set())
        return reach

    async def restart(self) -> None:
        """Open all callers again, in a new process."""
        await self.close()
        await self.start()
        for name in self._names:
            await self._ask("open", name)

    async def close(self) -> None:
        """Let the adapters clean up, and end the process."""
        if self._process is None:
            return
        try:
            with suppress(TimeoutError, ServiceError):
                await asyncio.wait_for(self._ask("close"), _MARGIN)
        finally:
            self.kill()
            self._channel.close()
            await asyncio.wait([self._receiving])

    async def _within(self, timeout: float, what: str, method: str, *arguments: object) -> Any:
        try:
            async with asyncio.timeout(timeout + _MARGIN):
                return await self._ask(method, *arguments)
        except TimeoutError:
            raise too_slow(what) from None

    async def _ask(self, method: str, *arguments: object) -> Any:
        if self._receiving.done():
            raise self._ended()
        number = next(self._numbers)
        answer = self._answers[number] = asyncio.get_running_loop().create_future()
        self._channel.send(Request(number, method, arguments))
        try:
            return await answer
        finally:
            del self._answers[number]

    async def _receive(self) -> None:
        try:
            self._channel.their_name = await self._channel.receive()
            while (answer := await self._channel.receive()) is not None:
                waiting = self._answers.get(answer.number)
                if waiting is None or waiting.done():
                    continue
                if answer.error is None:
                    waiting.set_result(answer.result)
                else:
                    waiting.set_exception(answer.error)
        finally:
            for waiting in self._answers.values():
                if not waiting.done():
                    waiting.set_exception(self._ended())

    def _ended(self) -> ServiceError:
        return ServiceError(
            f"{self._setup.service}: a process of callers has ended by itself; see whether the "
            "adapter exits or crashes, or use --processes 1"
        )
