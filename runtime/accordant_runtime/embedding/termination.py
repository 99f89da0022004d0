"""Stops embedded nodes gracefully on SIGTERM, in a program that does not handle that signal.

A server such as gunicorn or uvicorn has a handler of its own. It finishes its HTTP requests first,
which still need their node, and the node stops when its block or the process ends.
"""

import atexit
import os
import signal
import threading
from contextlib import suppress
from time import monotonic
from types import FrameType
from typing import Any, Final

from accordant_runtime import threads
from accordant_runtime.embedding import uwsgi_forks

_TO_CLOSE: Final = 5.0
"""Seconds that a node gets to close everything, after the time for its tasks."""

_nodes: Final[dict[Any, None]] = {}


def add(node: Any) -> None:
    """Have SIGTERM stop an open `EmbeddedNode` before it ends the process."""
    _nodes[node] = None
    install()


def install() -> None:
    """Handle SIGTERM, unless the program does. Only the main thread can."""
    if uwsgi_forks.is_in_server():  # Python does not see its handler, and would replace it
        return
    if _is_main_thread() and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
        signal.signal(signal.SIGTERM, _terminate)


def remove(node: Any) -> None:
    """Forget a node that has stopped."""
    _nodes.pop(node, None)
    _uninstall()


def _in_child() -> None:
    """The child of a fork has no node yet, so SIGTERM ends it at once, even inside C code."""
    _nodes.clear()
    _uninstall()


os.register_at_fork(after_in_child=_in_child)


def _uninstall() -> None:
    if not _nodes and _is_main_thread() and signal.getsignal(signal.SIGTERM) is _terminate:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


def _is_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()


def _terminate(number: int, frame: FrameType | None) -> None:
    """A node's event loop may be in this thread, so another one waits. A second signal is fatal."""
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    ended = threads.start(_stop_and_exit, "accordant SIGTERM")
    atexit.register(ended.wait)  # the program may return once its node has stopped


def _stop_and_exit() -> None:
    stopping = []
    patience = 0.0
    for node in _nodes.copy():
        patience = max(patience, node.host.options.stop_timeout + _TO_CLOSE)
        with suppress(RuntimeError):  # the loop is closed
            stopping.append(threads.run_on(node.loop, node.stop()))
    deadline = monotonic() + patience
    for stopped in stopping:
        stopped.wait(deadline - monotonic())
    os.kill(os.getpid(), signal.SIGTERM)
    os._exit(128 + signal.SIGTERM)  # the first process of a container ignores the signal
