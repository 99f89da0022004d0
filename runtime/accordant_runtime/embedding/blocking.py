"""Blocking methods for a node or client whose event loop runs in another thread."""

from __future__ import annotations

import asyncio
import concurrent.futures
import threading
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, suppress
from typing import Any, Self, TypeVar, cast

from accordant_runtime.contract import Message
from accordant_runtime.embedding.endpoint import TIMEOUT, Endpoint, Outputs
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.bridge import Where

T = TypeVar("T")


class Blocking:
    """The methods of an `Endpoint`, for any thread but that of its event loop."""

    def __init__(self, endpoint: Endpoint) -> None:
        self.id, self.module = endpoint.id, endpoint.module
        self._endpoint = endpoint

    def request(self, request: Message, *, timeout: float | None = TIMEOUT) -> bool:
        """Submit a request; see `Endpoint.request`."""
        return self.run(lambda: self._endpoint.request(request, timeout=timeout))

    def call(
        self,
        request: Message,
        answer: type | tuple[type, ...] | Where,
        *,
        where: Where | None = None,
        timeout: float | None = TIMEOUT,
        wait_if_ignored: bool = False,
    ) -> Any:
        """Submit a request and return its answer; see `Endpoint.call`."""
        return self.run(
            lambda: self._endpoint.call(
                request, answer, where=where, timeout=timeout, wait_if_ignored=wait_if_ignored
            )
        )

    def outputs(
        self, *kinds: type, timeout: float | None = None, **options: Any
    ) -> BlockingOutputs:
        """Return an iterator over outputs, which waits at most `timeout` seconds for each."""
        outputs = self.do(lambda: self._endpoint.outputs(*kinds, **options))
        return BlockingOutputs(self, outputs, timeout)

    @property
    def running(self) -> bool:
        """Whether the event loop runs."""
        return self._endpoint.loop is not None and self._endpoint.loop.is_running()

    def do(self, action: Callable[[], T]) -> T:
        """Call a function on the event loop, and return its result."""

        async def work() -> T:
            return action()

        return self.run(work)

    def run(self, work: Callable[[], Awaitable[T]]) -> T:
        """Await something on the event loop, and return its result."""
        loop = self._endpoint.loop
        if loop is None or not self.running:
            raise RequestError(f"{self.id} is not open")
        if asyncio._get_running_loop() is loop:
            raise RequestError(
                f"a blocking call would stall the event loop of {self.id}; use await"
            )

        async def awaited() -> T:
            return await work()

        future = asyncio.run_coroutine_threadsafe(awaited(), loop)
        try:
            while not concurrent.futures.wait([future], timeout=1).done and not future.done():
                if not self.running:
                    future.cancel()
            return future.result()
        except concurrent.futures.CancelledError:
            raise RequestError(f"{self.id} was closed during the call") from None
        finally:
            with suppress(RuntimeError):  # the loop is closed
                future.cancel()  # after Ctrl-C


class BlockingOutputs:
    """A blocking iterator over outputs. It can be used again after a `TimeoutError`."""

    def __init__(self, owner: Blocking, outputs: Outputs, timeout: float | None) -> None:
        self._owner, self._timeout = owner, timeout
        self._outputs: Any = outputs

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Any:
        found = self._owner.run(self._next) if self._owner.running else None
        if found is None:
            raise StopIteration
        return found

    async def _next(self) -> Any:
        try:
            async with asyncio.timeout(self._timeout):
                return await anext(self._outputs, None)
        except TimeoutError:
            raise TimeoutError(f"no output of {self._owner.id} in {self._timeout:g} s") from None

    @property
    def number(self) -> int:
        """The number of the last output of an embedded node."""
        return int(self._outputs.number)

    def acknowledge(self) -> None:
        """Acknowledge the last output of an embedded node."""
        self._owner.do(self._outputs.acknowledge)

    def close(self) -> None:
        """End the iteration."""
        if self._owner.running:
            self._owner.do(self._outputs.close)


class BlockingClient(Blocking):
    """A client with an event loop in a thread of its own; use it in `with`, or `close` it."""

    def __init__(self, client: Endpoint) -> None:
        super().__init__(client)
        self._closing = asyncio.Event()
        opened: concurrent.futures.Future[None] = concurrent.futures.Future()

        async def serve() -> None:
            try:
                async with cast(AbstractAsyncContextManager[object], client):
                    opened.set_result(None)
                    await self._closing.wait()
            except Exception as error:
                opened.set_exception(error)
            if others := asyncio.all_tasks() - {asyncio.current_task()}:
                await asyncio.wait(others, timeout=2)  # calls in progress get their errors

        self._thread = threading.Thread(
            target=lambda: asyncio.run(serve()), name=f"accordant client of {self.id}", daemon=True
        )
        self._thread.start()
        opened.result()

    def close(self) -> None:
        """Close the connection, and end the thread."""
        if self._endpoint.loop is not None:
            with suppress(RuntimeError):  # it is closed already
                self._endpoint.loop.call_soon_threadsafe(self._closing.set)
        self._thread.join()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
