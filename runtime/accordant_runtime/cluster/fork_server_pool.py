"""The processes that nodes are forked from (`fork_server.py`), kept from one cluster to the next.

One takes half a second to start, most of what a small cluster costs a test. So the last ones wait
for a while for another cluster of this process. A node inherits from its nursery what can't be
given to it later, as the path of modules and the limits of a process; another cluster takes a
nursery only where all that is as it was.
"""

from __future__ import annotations

import asyncio
import atexit
import os
import resource
import socket
import subprocess
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Final, TypeAlias

from accordant_common.processes import python

Inherited: TypeAlias = tuple[object, ...]

_MOST_IDLE: Final = 2
_READ_AT_START: Final = "PYTHON", "LD_", "DYLD_", "MALLOC_"
"""How the names of variables begin that Python, the loader and the C library read just once."""
_LIMITS: Final = tuple(getattr(resource, name) for name in dir(resource) if "RLIMIT_" in name)

_starters: Final[dict[int, ThreadPoolExecutor]] = {}
"""By process, as a fork has no threads: the thread that starts them all. The system ends them with
the thread that did, so it lasts as long as the process."""
_idle: Final[list[Nursery]] = []


class Nursery:
    """One such process. Nodes are asked for over `control`."""

    def __init__(self, inherited: Inherited, ready: Sequence[str], log: int) -> None:
        self.inherited = inherited
        self.control, other = socket.socketpair()
        with other:
            self._process = subprocess.Popen(
                python("accordant_runtime.cluster.fork_server", str(other.fileno()), *ready),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                pass_fds=[other.fileno()],
                start_new_session=True,
            )

    @property
    def runs(self) -> bool:
        """Whether it has not ended."""
        return self._process.poll() is None

    def end(self) -> None:
        """End it, and its nodes with it."""
        self.control.close()
        self._process.kill()
        self._process.wait()


async def take(ready: Sequence[str], log: int, *, new: bool) -> Nursery:
    """Return one that has imported the modules `ready`, where there are such.

    What it writes goes to `log`. If it is not to be `new`, it may have had nodes of others.
    """
    inherited = _inherited(ready)
    while not new:
        found = next((nursery for nursery in _idle if nursery.inherited == inherited), None)
        if found is None:
            break
        with suppress(ValueError):  # another thread was faster
            _idle.remove(found)
            if found.runs:
                return found
            found.end()
    pid, loop = os.getpid(), asyncio.get_running_loop()
    if pid not in _starters:
        _starters[pid] = ThreadPoolExecutor(1, "accordant-nurseries")
    return await loop.run_in_executor(_starters[pid], Nursery, inherited, ready, log)


def leave(nursery: Nursery) -> None:
    """Keep one that has no nodes for who needs the like."""
    _idle.append(nursery)
    while len(_idle) > _MOST_IDLE:
        _idle.pop(0).end()


def _inherited(ready: Sequence[str]) -> Inherited:
    """Return what a nursery has of this process, or would have."""
    os.umask(mask := os.umask(0o077))
    return (
        os.getpid(),
        python("accordant_runtime.cluster.fork_server", *ready),
        {name: value for name, value in os.environ.items() if name.startswith(_READ_AT_START)},
        mask,
        [resource.getrlimit(limit) for limit in _LIMITS],
        os.getpriority(os.PRIO_PROCESS, 0),
        os.sched_getaffinity(0) if hasattr(os, "sched_getaffinity") else None,
    )


@atexit.register
def _end_all() -> None:
    while _idle:
        nursery = _idle.pop()
        if nursery.inherited[0] == os.getpid():  # else it is that of the process we are forked from
            nursery.end()
