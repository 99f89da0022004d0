"""What a node must know about uWSGI, which forks from C and by default runs no fork hooks.

Its workers inherit whatever another thread holds at that moment: SQLite's record of a lock
(services/engines/fork_guard.py), or even Python's interpreter lock. It also forks again whenever a
worker ends. So no thread of a node may run in the process from which the workers are forked.

Before version 2.0.27, uWSGI runs a node's threads only with `--enable-threads`.
"""

import os
import sys
import time
from collections.abc import Callable, Collection
from typing import Any, Final

_PATIENCE: Final = 10.0
"""Seconds to wait for a stopped node's threads. An adapter may have started one that never ends."""


def _server() -> Any:
    """Return the module that uWSGI gives to the programs that it runs, or None."""
    module = sys.modules.get("uwsgi")
    return module if hasattr(module, "worker_id") else None


def is_in_server() -> bool:
    """Whether uWSGI runs this program."""
    return _server() is not None


def will_fork() -> bool:
    """Whether uWSGI is going to fork this process without running Python's fork hooks."""
    server = _server()
    if server is None or server.worker_id() != 0 or "py-call-uwsgi-fork-hooks" in server.opt:
        return False
    if server.masterpid():
        return bool(server.masterpid() == os.getpid())  # mules and spoolers have no id either
    return bool(server.numproc > 1)


def in_each_worker(action: Callable[[], object]) -> None:
    """Call a function after each fork, unless the program later replaces uWSGI's only hook."""
    server = _server()
    earlier = getattr(server, "post_fork_hook", None)

    def hook() -> None:
        if earlier is not None:
            earlier()
        action()

    server.post_fork_hook = hook


def running_threads() -> set[int]:
    """Return the ids of all threads, including those that `threading` does not know.

    Outside uWSGI nothing waits for them, so there it is empty.
    """
    return set(sys._current_frames()) if is_in_server() else set()


def wait_for_threads(others: Collection[int]) -> None:
    """Wait until no threads but these are left."""
    deadline = time.monotonic() + _PATIENCE
    while running_threads().difference(others) and time.monotonic() < deadline:
        time.sleep(0.002)
