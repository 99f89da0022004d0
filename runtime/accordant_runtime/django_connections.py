"""Closes the connections that Django opens for the user's code on our threads.

Django has a connection for each thread, and returns it to the pool only at the end of a web
request. Nothing here imports Django, or has an effect in a program without it.
"""

import asyncio
import os
import sys
from collections.abc import AsyncIterator, Callable, Coroutine
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress
from contextvars import copy_context
from functools import partial
from typing import Any, NamedTuple

from accordant_runtime import threads

type InThread = Callable[[Callable[[], object]], Coroutine[Any, Any, Any]]
"""Runs a function in a new thread, and then closes that thread's connections."""


def _open_connections() -> list[Any]:
    connections = getattr(sys.modules.get("django.db"), "connections", None)
    if connections is None or not sys.modules["django.conf"].settings.configured:
        return []
    return [one for one in connections.all(initialized_only=True) if one.connection is not None]


def call_and_close[T](function: Callable[..., T], /, *arguments: object, **named: object) -> T:
    """Call a function, and close the connections that it has opened in this thread."""
    before = _open_connections()
    try:
        return function(*arguments, **named)
    finally:
        _close_all_but(before)


def _close_all_but(kept: list[Any]) -> None:
    for connection in _open_connections():
        if connection not in kept:
            with suppress(Exception):  # the function's outcome stands, and the others must close
                connection.close()


def _connects_on_loop() -> bool:
    """If so, Django has a connection for each context. Otherwise it refuses queries there."""
    return "django.db" in sys.modules and bool(os.environ.get("DJANGO_ALLOW_ASYNC_UNSAFE"))


def call_on_loop[T](function: Callable[..., T], *arguments: object) -> T:
    """Like `call_and_close`, for the thread of an event loop."""
    return call_and_close(function, *arguments) if _connects_on_loop() else function(*arguments)


def adopt_locals() -> None:
    """Let this thread see the values of asgiref's `Local`s in the current context.

    Django keeps the active language and time zone there, and some libraries the tenant. Newer
    versions of asgiref hide them from other threads, unless this is done as in `sync_to_async`.
    """
    restore = getattr(sys.modules.get("asgiref.sync"), "_restore_context", None)
    if restore is not None:
        restore(copy_context())


class ClosingExecutor(ThreadPoolExecutor):
    """The default executor of our own event loops, whose idle threads keep no connections."""

    def submit[T](self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        """Run a function in one of the threads."""
        return super().submit(call_and_close, fn, *args, **kwargs)


@asynccontextmanager
async def like_a_request(in_thread: InThread) -> AsyncIterator[None]:
    """Give `sync_to_async`, and so the async ORM, a thread of its own during a block.

    The caller's context names the thread of its web request. That thread may be waiting for this
    very block, be in a transaction, or have ended.
    """
    sync = sys.modules.get("asgiref.sync")
    if sync is None or "django.db" not in sys.modules:
        yield
        return
    adopt_locals()
    thread = _RequestThread(in_thread)
    scope = sync.ThreadSensitiveContext()
    sync.SyncToAsync.context_to_thread_executor[scope] = thread
    sync.AsyncToSync.executors.current = None
    token = sync.SyncToAsync.thread_sensitive_context.set(scope)
    before = _open_connections() if _connects_on_loop() else None
    try:
        yield
    finally:
        thread.end()
        sync.SyncToAsync.thread_sensitive_context.reset(token)
        if before is not None:
            _close_all_but(before)


class _Job(NamedTuple):
    """An entry of a linked queue, on which a thread or a greenlet can wait."""

    work: Callable[[], object]
    result: Future[Any]
    following: threads.Future[_Job | None]


class _RequestThread(Executor):
    """One thread, which starts at the first use. After `end`, each use gets a new one."""

    def __init__(self, in_thread: InThread) -> None:
        self._in_thread = in_thread
        self._next: threads.Future[_Job | None] | None = None
        self._has_ended = False
        self._loop = asyncio.get_running_loop()
        self._lock = threads.RLock()  # a plain method may run an event loop of its own

    def submit[T](self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        job = _Job(partial(fn, *args, **kwargs), threads.Future(), threads.Future())
        with self._lock:
            if self._next is None:
                threads.run_on(self._loop, self._in_thread(partial(_serve, job)))
            else:
                self._next.set_result(job)
            self._next = job.following
            if self._has_ended:  # a task that the block has left behind
                self.end()
        return job.result

    def end(self) -> None:
        """Let the thread end after the work that it has."""
        with self._lock:
            self._has_ended = True
            if self._next is not None:
                self._next.set_result(None)
                self._next = None


def _serve(job: _Job | None) -> None:
    while job is not None:
        threads.settle(job.result, job.work)
        job = job.following.result()
