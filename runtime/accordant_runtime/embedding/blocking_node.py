"""A node in a synchronous program: its event loop has a thread of its own."""

from __future__ import annotations

import asyncio
import atexit
import concurrent.futures
import os
import threading
from abc import abstractmethod
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import replace
from inspect import iscoroutine
from typing import Final, Self, TypeVar

from accordant_runtime.contract import Message
from accordant_runtime.embedding import termination
from accordant_runtime.embedding.blocking import FORKED, Blocking
from accordant_runtime.embedding.endpoint import Endpoint
from accordant_runtime.host.application import HostError, RequestError
from accordant_runtime.host.health import Health
from accordant_runtime.host.host import Host
from accordant_runtime.host.running_tasks import STOP_TIMEOUT

T = TypeVar("T")


class LocalNode(Endpoint):
    """What a `BlockingNode` needs of an `EmbeddedNode`, which describes these methods."""

    host: Host

    @abstractmethod
    async def __aenter__(self) -> Self: ...

    @abstractmethod
    async def __aexit__(
        self, kind: object = None, raised: BaseException | None = None, traceback: object = None
    ) -> None: ...

    @abstractmethod
    def successor(self) -> LocalNode | None:
        """Return a node like this one under a new name."""

    @abstractmethod
    async def wait(self) -> None:
        """Wait until the node has ended."""

    @abstractmethod
    def submit(self, request: Message, connection: object) -> Awaitable[None]:
        """Insert a request in a transaction."""

    @abstractmethod
    def health(self, *, keys: bool = False) -> Health:
        """Return whether the node works."""

    @abstractmethod
    def metrics(self) -> str:
        """Return the node's metrics."""


class _Thread:
    """Runs a node in this process. `started` and `ended` have the errors of its `async with`."""

    def __init__(self, node: LocalNode) -> None:
        host = node.host
        if host.options.stop_timeout is None:
            host.options = replace(host.options, stop_timeout=STOP_TIMEOUT)
        host.is_watched = True  # there is no block that could be cancelled
        self.node = node
        self.process = os.getpid()
        self.started: concurrent.futures.Future[None] = concurrent.futures.Future()
        self.ended: concurrent.futures.Future[None] = concurrent.futures.Future()
        self._closing: concurrent.futures.Future[None] = concurrent.futures.Future()
        threading.Thread(target=self._run, name=f"accordant {node.id}", daemon=True).start()

    def _run(self) -> None:
        try:
            asyncio.run(self._serve())
        except BaseException as error:
            if not self.started.done():
                self.started.set_exception(error)
            self.ended.set_exception(error)
        else:
            self.ended.set_result(None)

    async def _serve(self) -> None:
        try:
            async with self.node:
                self.started.set_result(None)
                await asyncio.wrap_future(self._closing)
        finally:
            if others := asyncio.all_tasks() - {asyncio.current_task()}:
                await asyncio.wait(others, timeout=2)  # calls in progress get their errors

    def close(self) -> None:
        """Let the node stop."""
        with suppress(concurrent.futures.InvalidStateError):  # it has been told already
            self._closing.set_result(None)


class BlockingNode(Blocking):
    """A running node whose methods block, and which any thread may use. It comes from `start`.

    In the child of a fork, a node without a name of its own starts again under a new one, at its
    first use. Any other node belongs to the process that has opened it.
    """

    def __init__(self, node: LocalNode) -> None:
        super().__init__(node)
        if node.loop is not None:
            raise HostError(f"{node.id} was started already; call `start` again")
        self._thread = _Thread(node)
        self._usable = node  # the latest one that has started, perhaps in a parent process
        self._inherited: list[_Thread] = []  # kept, so that nothing closes a parent's connections
        self._is_closed = False
        try:
            self._thread.started.result()
        except BaseException:
            self._thread.close()
            raise
        self.id = node.id  # it is new if `start` was called before a fork
        termination.install()
        atexit.register(self._close_at_exit)

    def _here(self) -> _Thread:
        """Return the node of this process, which may still be starting."""
        if self._thread.process != os.getpid() or self._has_failed_to_start():
            with _locks.setdefault(os.getpid(), threading.Lock()):
                if self._thread.process != os.getpid() or self._has_failed_to_start():
                    self._start_again()
        return self._thread

    def _has_failed_to_start(self) -> bool:
        started = self._thread.started
        return started.done() and started.exception() is not None

    def _start_again(self) -> None:
        if self._is_closed:
            raise RequestError(f"{self.id} is not open")
        node = self._thread.node.successor()
        if node is None:
            raise RequestError(FORKED.format(self.id))
        if self._thread.process != os.getpid():
            self._inherited.append(self._thread)
        self.id = node.id
        self._endpoint = node
        self._thread = _Thread(node)
        termination.install()

    def _started(self) -> LocalNode:
        thread = self._here()
        thread.started.result()
        self._usable = thread.node
        return thread.node

    def _begin(self, work: Callable[[], Awaitable[T]]) -> concurrent.futures.Future[T]:
        self._started()
        return super()._begin(work)

    @property
    def host(self) -> Host:
        """What runs the node. Most of its methods are only for its own thread."""
        return self._started().host

    def open(self) -> Self:
        """Start the node in the child of a fork now, and not at its first use."""
        self._started()
        return self

    def submit(self, request: Message, connection: object) -> None:
        """Insert a request in the open transaction of `connection`.

        If that commits, some node of the role runs the request until its task has ended normally,
        so **it may run more than once**. Raises `RequestError`, and the errors of the connection's
        library.
        """
        # In SQLite, a start would wait for the caller's transaction. So this does not wait for it.
        thread = self._here()
        if thread.started.done() and thread.started.exception() is None:
            self._usable = thread.node
        pending = self._usable.submit(request, connection)
        if iscoroutine(pending):
            pending.close()
            raise RequestError(
                "nothing was submitted: an asynchronous connection needs a node that was started "
                "with `async with`, and `await node.submit(…)`"
            )

    def health(self, *, keys: bool = False) -> Health:
        """Return whether the node works, and what may be stuck; see `EmbeddedNode.health`."""
        thread = self._here()
        if (error := thread.started.exception()) is not None:
            return Health(self.id, False, (f"the node cannot start: {error}",))
        return thread.node.health(keys=keys)

    def metrics(self) -> str:
        """Return the node's metrics in the text format of Prometheus."""
        return self._started().metrics()

    def wait(self) -> None:
        """Wait until the node has ended; `HostError` if it has failed."""
        self.run(self._started().wait)

    def close(self) -> None:
        """Stop the node gracefully. Raises `HostError` for a failure that no call has raised."""
        self._is_closed = True
        atexit.unregister(self._close_at_exit)
        thread = self._thread
        if thread.process == os.getpid():
            thread.close()
            try:
                thread.ended.result()
            finally:
                termination.remove(thread.node)

    def _close_at_exit(self) -> None:
        with suppress(Exception):  # the node has logged it
            self.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: object = None, raised: BaseException | None = None, traceback: object = None
    ) -> None:
        try:
            self.close()
        except HostError:
            if raised is None:
                raise


_locks: Final[dict[int, threading.Lock]] = {}
"""By process, since a child inherits the locks that other threads of its parent hold."""
