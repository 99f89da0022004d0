"""Blocking methods for a node or client whose event loop runs in another thread."""

import asyncio
import math
import os
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager, nullcontext, suppress
from time import monotonic
from typing import Any, Final, Self, cast, overload

from accordant_runtime import threads
from accordant_runtime.contract import Message
from accordant_runtime.embedding import open_transactions
from accordant_runtime.embedding.endpoint import TIMEOUT, Endpoint, Outputs
from accordant_runtime.host.application import HostError, RequestError
from accordant_runtime.host.bridge import Where

GRACE: Final = 0.25
"""Seconds after a timeout for which a thread waits for the event loop's more precise error."""
FORKED: Final = "{} belongs to the process that opened it; open it after the fork"


class _ClosedDuringCall(RequestError):
    """The event loop has ended before the work did. A request may have run."""


def wait[T](
    future: threads.Future[T], loop: asyncio.AbstractEventLoop, timeout: float | None
) -> bool:
    """Wait for work on another thread's loop, and cancel it if that stops. False if it is late."""
    deadline = math.inf if timeout is None else monotonic() + max(timeout, 0) + GRACE
    while not future.done():
        if (left := deadline - monotonic()) <= 0:
            return False
        future.wait(min(left, 1))
        if not loop.is_running():
            with suppress(RuntimeError):  # the loop is closed
                future.cancel()
    return True


class Blocking:
    """The methods of an `Endpoint`, for any thread but that of its event loop."""

    def __init__(self, endpoint: Endpoint) -> None:
        self.id, self.module = endpoint.id, endpoint.module
        self._endpoint = endpoint

    def request(
        self, request: Message, *, timeout: float | None = TIMEOUT, independent: bool = False
    ) -> bool:
        """Make a request, and return whether a handler took it; see `Client.request`."""
        self._refuse_in_transaction(independent)
        with self._using(timeout) as left:
            return self._run(
                lambda: self._endpoint.request(request, timeout=left, independent=True), left
            )

    @overload
    def call[T](
        self,
        request: Message,
        answer: type[T],
        *,
        where: Callable[[T], object] | None = None,
        timeout: float | None = TIMEOUT,
        wait_if_ignored: bool = False,
        queue: bool = False,
        independent: bool = False,
    ) -> T: ...

    @overload
    def call(
        self,
        request: Message,
        answer: tuple[type, ...] | Where,
        *,
        where: Where | None = None,
        timeout: float | None = TIMEOUT,
        wait_if_ignored: bool = False,
        queue: bool = False,
        independent: bool = False,
    ) -> Any: ...

    def call(
        self,
        request: Message,
        answer: type | tuple[type, ...] | Where,
        *,
        where: Where | None = None,
        timeout: float | None = TIMEOUT,
        wait_if_ignored: bool = False,
        queue: bool = False,
        independent: bool = False,
    ) -> Any:
        """Make a request, and return the output that answers it; see `Client.call`."""
        self._refuse_in_transaction(independent)
        try:
            with self._using(timeout) as left:
                return self._run(
                    lambda: self._endpoint.call(
                        request,
                        answer,
                        where=where,
                        timeout=left,
                        wait_if_ignored=wait_if_ignored,
                        queue=queue,
                        independent=True,
                    ),
                    left,
                )
        except _ClosedDuringCall as error:
            if queue:  # there, `RequestError` promises that the request has not run
                raise HostError(f"{error}; the request may have run") from None
            raise

    def _refuse_in_transaction(self, independent: bool) -> None:
        """Only the caller's thread can tell, so the endpoint is told not to check again."""
        has_services = self._endpoint._has_services
        if has_services and not independent and open_transactions.is_in_transaction():
            raise open_transactions.refusal(self.id)

    def outputs(
        self, *kinds: type, timeout: float | None = None, **options: Any
    ) -> BlockingOutputs:
        """Return an iterator over outputs, which waits at most `timeout` seconds for each."""
        outputs = self.do(lambda: self._endpoint.outputs(*kinds, **options), timeout)
        return BlockingOutputs(self, outputs, timeout)

    @property
    def running(self) -> bool:
        """Whether the event loop runs."""
        return self._endpoint.loop is not None and self._endpoint.loop.is_running()

    def do[T](self, action: Callable[[], T], timeout: float | None = None) -> T:
        """Call a function on the event loop, and return its result."""

        async def work() -> T:
            return action()

        return self.run(work, timeout)

    def run[T](self, work: Callable[[], Awaitable[T]], timeout: float | None = None) -> T:
        """Await something on the event loop, and return its result.

        Shortly after `timeout` seconds, this cancels `work` and raises `TimeoutError`. The error
        says that the event loop did not respond, even if `work` was only slow. To tell the two
        apart, let `work` time out by itself within `timeout` seconds.
        """
        with self._using(timeout) as left:
            return self._run(work, left)

    def _using(self, timeout: float | None) -> AbstractContextManager[float | None]:
        """Have the endpoint ready during a block, which gets what is left of the timeout."""
        return nullcontext(timeout)

    def _run[T](self, work: Callable[[], Awaitable[T]], timeout: float | None) -> T:
        future = self._begin(work)
        try:
            return self._result(future, timeout)
        finally:
            with suppress(RuntimeError):  # the loop is closed
                future.cancel()  # after a timeout or Ctrl-C

    def _begin[T](self, work: Callable[[], Awaitable[T]]) -> threads.Future[T]:
        loop = self._endpoint.loop
        if loop is None or not self.running:
            raise RequestError(f"{self.id} is not open")
        if self._endpoint.process != os.getpid():
            raise RequestError(FORKED.format(self.id))
        if asyncio._get_running_loop() is loop:
            raise RequestError(
                f"a blocking call would stall the event loop of {self.id}; use await"
            )
        threads.refuse_eventlet()  # before the work begins, since nothing could wait for it

        async def awaited() -> T:
            return await work()

        return threads.run_on(loop, awaited())

    def _result[T](self, future: threads.Future[T], timeout: float | None) -> T:
        assert self._endpoint.loop is not None
        if not wait(future, self._endpoint.loop, timeout):
            raise TimeoutError(
                f"the event loop of {self.id} did not respond within {timeout:g} s; a request may "
                "still take effect"
            )
        if future.cancelled():
            raise _ClosedDuringCall(f"{self.id} was closed during the call")
        return future.result()


class BlockingOutputs:
    """A blocking iterator over outputs. It can be used again after a `TimeoutError`."""

    def __init__(self, owner: Blocking, outputs: Outputs, timeout: float | None) -> None:
        self._owner, self._timeout = owner, timeout
        self._outputs: Any = outputs
        self._pending: threads.Future[Any] | None = None

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Any:
        if not self._owner.running:
            raise StopIteration
        # A wait that is given up is resumed, or the output that it gets would be lost.
        with self._owner._using(self._timeout) as left:
            future = self._pending = self._pending or self._owner._begin(self._next)
            try:
                found = self._owner._result(future, left)
            except BaseException as error:
                if future.cancelled() or (future.done() and future.exception() is error):
                    self._pending = None
                raise
        self._pending = None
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
        if self._owner.running and self._owner._endpoint.process == os.getpid():
            self._owner.do(self._outputs.close)


class BlockingClient(Blocking):
    """A client with an event loop in a thread of its own; use it in `with`, or `close` it."""

    def __init__(self, client: Endpoint) -> None:
        super().__init__(client)
        self._closing = asyncio.Event()
        opened = threads.Future[None]()

        async def serve() -> None:
            try:
                async with cast(AbstractAsyncContextManager[object], client):
                    opened.set_result(None)
                    await self._closing.wait()
            except Exception as error:
                opened.set_exception(error)
            if others := asyncio.all_tasks() - {asyncio.current_task()}:
                await asyncio.wait(others, timeout=2)  # calls in progress get their errors

        self._ended = threads.start(lambda: asyncio.run(serve()), f"accordant client of {self.id}")
        opened.result()

    def close(self) -> None:
        """Close the connection, and end the thread."""
        if self._endpoint.process != os.getpid():
            return
        if self._endpoint.loop is not None:
            with suppress(RuntimeError):  # it is closed already
                self._endpoint.loop.call_soon_threadsafe(self._closing.set)
        self._ended.wait()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
