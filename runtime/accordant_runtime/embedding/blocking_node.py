"""A node in a synchronous program: its event loop has a thread of its own."""

import asyncio
import atexit
import concurrent.futures
import os
import threading
from abc import abstractmethod
from collections.abc import Awaitable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from inspect import iscoroutine
from time import monotonic
from typing import Final, Self

from accordant_runtime import threads
from accordant_runtime.contract import Message
from accordant_runtime.django_connections import ClosingExecutor
from accordant_runtime.embedding import termination, uwsgi_forks
from accordant_runtime.embedding.blocking import FORKED, Blocking
from accordant_runtime.embedding.endpoint import Endpoint
from accordant_runtime.host.application import HostError, RequestError
from accordant_runtime.host.calls.running_tasks import STOP_TIMEOUT
from accordant_runtime.host.config import ConfigError
from accordant_runtime.host.host import Host
from accordant_runtime.host.monitoring.health import Health
from accordant_runtime.wire.calls import Unavailable

_HEALTH_PATIENCE: Final = 2.0
"""Seconds for which `health` waits for a node that is starting."""


class LocalNode(Endpoint):
    """What a `BlockingNode` needs of an `EmbeddedNode`, which describes these methods."""

    host: Host

    @property
    def _has_services(self) -> bool:
        return bool(self.host.options.services or self.host.service_calls.places)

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
    async def add_group(self, service: str, group: object, url: object) -> bool:
        """Open another group of a service."""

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
        self.started = threads.Future[None]()
        self.ended = threads.Future[None]()
        self._closing = threads.Future[None]()
        threads.start(self._run, f"accordant {node.id}")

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
        def abandon_start(_: object) -> None:
            if task is not None and not self.started.done():
                task.cancel()

        asyncio.get_running_loop().set_default_executor(ClosingExecutor())
        task = asyncio.current_task()
        closing = asyncio.wrap_future(self._closing)
        closing.add_done_callback(abandon_start)
        try:
            async with self.node:
                self.started.set_result(None)
                await closing
        except asyncio.CancelledError:
            if self.started.done():
                raise
            self.started.set_exception(RequestError(f"{self.node.id} was closed while it started"))
        finally:
            if others := asyncio.all_tasks() - {asyncio.current_task()}:
                await asyncio.wait(others, timeout=2)  # calls in progress get their errors

    def close(self) -> None:
        """Let the node stop."""
        with suppress(concurrent.futures.InvalidStateError):  # it has been told already
            self._closing.set_result(None)


class BlockingNode(Blocking):
    """A running node whose methods block, and which any thread may use. It comes from `start`.

    If you gave the node no name, you can also use it after a fork. The child process then starts
    its own node, under a new name, at the first use. A node that you have named works only in the
    process that opened it.
    """

    def __init__(
        self, node: LocalNode, timeout: float | None = None, *, lasts: bool = True
    ) -> None:
        """A node that `lasts` is not closed at the end of a block, so it may meet a fork."""
        super().__init__(node)
        if node.loop is not None:
            raise HostError(f"{node.id} was started already; call `start` again")
        self._lasts = lasts
        if self._awaits_fork() and node.successor() is None:
            raise ConfigError(
                f"{node.id} has a name, so uWSGI's workers cannot inherit it; open it after the "
                "fork, as with `--lazy-apps`"
            )
        self._other_threads = uwsgi_forks.running_threads()
        self._thread = _Thread(node)
        self._usable = node  # the latest one that has started, perhaps in a parent process
        self._inherited: list[_Thread] = []  # kept, so that nothing closes a parent's connections
        self._is_closed = False
        self._is_suspended = False
        try:
            self.open(timeout)
        except BaseException:
            self._thread.close()
            raise
        self.id = node.id  # it is new if `start` was called before a fork
        termination.install()
        atexit.register(self._close_at_exit)
        if self._awaits_fork():
            uwsgi_forks.in_each_worker(self._start_in_worker)

    def _awaits_fork(self) -> bool:
        """If so, the node runs only during each use; see uwsgi_forks.py."""
        return self._lasts and uwsgi_forks.will_fork()

    def _suspend_before_fork(self) -> None:
        if self._awaits_fork():
            self._thread.close()
            self._thread.ended.wait()
            uwsgi_forks.wait_for_threads(self._other_threads)
            self._is_suspended = True

    def _start_in_worker(self) -> None:
        """A worker that gets no traffic must still run submitted requests."""
        if not self._is_closed:
            self._here()

    def _here(self) -> _Thread:
        """Return the node of this process, which may still be starting."""
        if self._needs_start():
            with _locks.setdefault(os.getpid(), threads.Lock()):
                if self._needs_start():
                    self._start_again()
        return self._thread

    def _needs_start(self) -> bool:
        if self._thread.process != os.getpid() or self._is_suspended:
            return True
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
        self._other_threads = uwsgi_forks.running_threads()
        self._thread = _Thread(node)
        self._is_suspended = False
        termination.install()

    @contextmanager
    def _using(self, timeout: float | None) -> Iterator[float | None]:
        thread = self._here()
        try:
            if timeout is not None and not thread.started.done():
                began = monotonic()
                if not thread.started.wait(timeout):
                    raise Unavailable(
                        f"{self.id} has not started within {timeout:g} s, so nothing has run; it "
                        "may be waiting for a service"
                    )
                timeout = max(0, round(timeout - (monotonic() - began), 2))
            thread.started.result()
            self._usable = thread.node
            yield timeout
        finally:
            self._suspend_before_fork()

    @property
    def host(self) -> Host:
        """The `Host` that runs the node. Most of its methods work only in the node's thread."""
        with self._using(None):
            return self._usable.host

    def open(self, timeout: float | None = None) -> Self:
        """Start the node in the child of a fork now, and not at its first use.

        Raises `Unavailable` after `timeout` seconds, while the start continues.
        """
        with self._using(timeout):
            return self

    def add_group(self, service: str, group: object, url: object) -> bool:
        """Tell the node where another group of a service runs; see `EmbeddedNode.add_group`."""
        with self._using(None):
            return self._run(lambda: self._usable.add_group(service, group, url), None)

    def submit(self, request: Message, connection: object) -> None:
        """Insert a request in the open transaction of `connection`.

        If that commits, some node of the role runs the request until its task has ended normally,
        so **it may run more than once**. Raises `RequestError`, and the errors of the connection's
        library.
        """
        pending = self._submit(request, connection)
        if iscoroutine(pending):
            pending.close()
            raise RequestError(
                "nothing was submitted: with an asynchronous connection, or in an async view of "
                "Django, use `await node.asubmit(…)`"
            )

    async def asubmit(self, request: Message, connection: object) -> None:
        """Like `submit`, for an asynchronous connection or an async view of Django."""
        await self._submit(request, connection)

    def _submit(self, request: Message, connection: object) -> Awaitable[None]:
        # In SQLite, a start would wait for the caller's transaction. So this does not wait for it.
        if not self._awaits_fork():
            thread = self._here()
            if thread.started.done() and thread.started.exception() is None:
                self._usable = thread.node
        return self._usable.submit(request, connection)

    def health(self, *, keys: bool = False) -> Health:
        """Return whether the node works, and what may be stuck; see `EmbeddedNode.health`."""
        thread = self._here()
        try:
            if not thread.started.wait(_HEALTH_PATIENCE):
                return Health(self.id, False, ("the node is still starting",))
            if (error := thread.started.exception()) is not None:
                return Health(self.id, False, (f"the node cannot start: {error}",))
            return thread.node.health(keys=keys)
        finally:
            self._suspend_before_fork()

    def metrics(self) -> str:
        """Return the node's metrics in the text format of Prometheus."""
        with self._using(None):
            return self._usable.metrics()

    def wait(self) -> None:
        """Wait until the node has ended; `HostError` if it has failed."""
        self.run(lambda: self._usable.wait())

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
                if uwsgi_forks.will_fork():
                    uwsgi_forks.wait_for_threads(self._other_threads)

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
