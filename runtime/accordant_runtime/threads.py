"""Threads of the operating system, also in a program that gevent has patched.

There, `threading` makes greenlets. An event loop in one of those would count as running in all of
them, a wait for the database would stop the whole program, and a fork would copy the node. gevent's
locks and queues are not reliable between threads either. So code that crosses threads uses these.

A program may be patched after it has imported this module, as by `gunicorn --preload`.
"""

import asyncio
import atexit
import concurrent.futures
import os
import sys
import threading
from _queue import SimpleQueue
from collections.abc import Callable, Coroutine
from contextlib import suppress
from contextvars import Context
from importlib import import_module
from queue import Empty
from time import monotonic
from typing import Any, Final, Protocol

from accordant_common.errors import AccordantError

__all__ = [
    "Future",
    "Lock",
    "RLock",
    "SimpleQueue",
    "is_patched",
    "mailbox",
    "refuse_eventlet",
    "run_on",
    "settle",
    "start",
    "start_in_program",
]


def is_patched() -> bool:
    """Whether `threading` makes greenlets."""
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and bool(monkey.is_module_patched("threading"))


def refuse_eventlet() -> None:
    """Raise `AccordantError` if eventlet has replaced threads; a wait for one would never end."""
    patcher = sys.modules.get("eventlet.patcher")
    if patcher is not None and patcher.is_monkey_patched("thread"):
        raise AccordantError(
            "eventlet is not supported, and it has patched this program's threads; use gevent or "
            "plain threads instead, as with `gunicorn -k gevent` or `celery worker -P threads`"
        )


def _original(name: str) -> Any:
    if monkey := sys.modules.get("gevent.monkey"):
        return monkey.get_original("_thread", name)
    return getattr(import_module("_thread"), name)


Lock: Final[Callable[[], threading.Lock]] = _original("allocate_lock")
"""Waiting for it stops all greenlets of the thread, so its holder must not wait for one of them."""
RLock: Final[Callable[[], threading.RLock]] = _original("RLock")

_thread: Final = _original("_local")()
"""Its `program` is gevent's hub in the program's thread from which this one descends."""
_greenlets: Final[set[Any]] = set()
_with_greenlets: Final[set[Future[None]]] = set()
"""The ends of the running threads that were started in a patched program."""

_AT_EXIT: Final = 2.0
"""Seconds for which the program's exit waits for those threads."""


def start(target: Callable[[], object], name: str) -> Future[None]:
    """Run a function in a daemon thread. The result is set when it has ended, in whatever way."""
    refuse_eventlet()
    ended = Future[None]()
    gevent = import_module("gevent") if is_patched() else None
    program = gevent and (getattr(_thread, "program", None) or gevent.get_hub())

    def run() -> None:
        _thread.program = program
        try:
            Context().run(target)  # a thread may inherit its starter's
        finally:
            if gevent is not None:  # a patched socket or `sleep` has given the thread a hub
                gevent.get_hub().destroy(destroy_loop=True)
            ended.set_result(None)

    if gevent is None:
        threading.Thread(target=run, name=name, daemon=True).start()
    else:
        _original("start_new_thread")(run, ())
        _with_greenlets.add(ended)
        ended.add_done_callback(_with_greenlets.discard)
    return ended


def start_in_program(target: Callable[[], object], name: str) -> None:
    """Run the user's blocking code in a daemon thread, or in a greenlet beside the program's.

    A socket of gevent works only in the thread that has made it, and the code may share one.
    """
    program = getattr(_thread, "program", None)
    if program is None:
        threading.Thread(target=target, name=name, daemon=True).start()
        return
    process = os.getpid()

    def spawn() -> None:
        if process == os.getpid():
            greenlet = import_module("gevent").spawn(target)
            _greenlets.add(greenlet)
            greenlet.rawlink(_greenlets.discard)

    program.loop.run_callback_threadsafe(spawn)


def _in_child() -> None:
    """Unlike threads, greenlets survive a fork, and would repeat the parent's calls."""
    for greenlet in list(_greenlets):
        greenlet.kill(block=False)
    _with_greenlets.clear()


def _at_exit() -> None:
    """Python aborts if its exit ends a thread that is switching greenlets."""
    deadline = monotonic() + _AT_EXIT
    for ended in _with_greenlets.copy():
        ended.wait(deadline - monotonic())


os.register_at_fork(after_in_child=_in_child)
atexit.register(_at_exit)  # so it runs after the handlers that close nodes


class Mailbox[T](Protocol):
    """A queue into which any thread may put, and from which only its creator gets."""

    def put(self, item: T) -> None:
        """Add an item."""

    def get(self, *, timeout: float | None) -> T:
        """Take an item, and let other greenlets run meanwhile. Raises `queue.Empty`."""


def mailbox() -> Mailbox[Any]:
    """Return an empty `Mailbox`."""
    refuse_eventlet()  # the program may have been patched after the node has started
    return _GreenletMailbox() if is_patched() else SimpleQueue()


class _GreenletMailbox[T]:
    def __init__(self) -> None:
        self._loop = import_module("gevent").get_hub().loop
        self._queue = import_module("gevent.queue").Queue()

    def put(self, item: T) -> None:
        self._loop.run_callback_threadsafe(self._queue.put_nowait, item)

    def get(self, *, timeout: float | None) -> T:
        # Without a watcher, the hub would conclude that nothing can ever wake this greenlet.
        with self._loop.async_() as watcher:
            watcher.start(lambda: None)
            item: T = self._queue.get(timeout=timeout)
            return item


class Future[T](concurrent.futures.Future[T]):
    """A result that crosses threads. Other greenlets run while one waits for it."""

    def __init__(self) -> None:
        super().__init__()
        self._condition = threading.Condition(RLock())
        self._mailboxes: list[Mailbox[None]] = []
        self.add_done_callback(Future._wake)

    def _wake(self: Any) -> None:
        for waiting in self._mailboxes.copy():
            waiting.put(None)

    def wait(self, timeout: float | None = None) -> bool:
        """Wait until it is done or cancelled. Return False after the timeout."""
        if self.done():
            return True
        waiting = mailbox()
        self._mailboxes.append(waiting)
        try:
            with suppress(Empty):
                if not self.done():
                    waiting.get(timeout=None if timeout is None else _in_range(timeout))
        finally:
            self._mailboxes.remove(waiting)
        return self.done()

    def result(self, timeout: float | None = None) -> T:
        """Return the result, or raise the exception."""
        if not self.wait(timeout):
            raise TimeoutError
        return super().result()

    def exception(self, timeout: float | None = None) -> BaseException | None:
        """Return the exception, if there is one."""
        if not self.wait(timeout):
            raise TimeoutError
        return super().exception()


def settle[T](future: concurrent.futures.Future[T], work: Callable[[], T]) -> None:
    """Give a future the outcome of a function, which does not run if the future is cancelled."""
    if future.set_running_or_notify_cancel():
        try:
            future.set_result(work())
        except StopIteration as error:  # which asyncio's futures refuse
            substitute = RuntimeError()
            substitute.__cause__ = error
            future.set_exception(substitute)
        except BaseException as error:
            future.set_exception(error)


def _in_range(timeout: float) -> float:
    return min(max(timeout, 0), threading.TIMEOUT_MAX)


def run_on[T](loop: asyncio.AbstractEventLoop, work: Coroutine[Any, Any, T]) -> Future[T]:
    """Like `asyncio.run_coroutine_threadsafe`. Raises `RuntimeError` if the loop is closed."""
    future = Future[T]()

    def finish(task: asyncio.Task[T]) -> None:
        if task.cancelled():
            future.cancel()
        elif future.set_running_or_notify_cancel():
            if (error := task.exception()) is None:
                future.set_result(task.result())
            else:
                future.set_exception(error)

    def begin() -> None:
        def cancel(_: object) -> None:
            if future.cancelled() and not loop.is_closed():
                loop.call_soon_threadsafe(task.cancel)

        task = loop.create_task(work)
        task.add_done_callback(finish)
        future.add_done_callback(cancel)

    try:
        loop.call_soon_threadsafe(begin)
    except RuntimeError:
        work.close()
        raise
    return future
