"""The time and memory of all the processes that a function starts. Linux only."""

import ctypes
import multiprocessing
import os
import re
import resource
import threading
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

_PR_SET_CHILD_SUBREAPER = 36


@dataclass(frozen=True)
class Usage:
    """Wall and CPU time in seconds, and peak memory in bytes."""

    wall: float
    cpu: float
    memory: int


def measure[T](work: Callable[[], T], processors: int) -> tuple[T, Usage]:
    """Call `work` on so many processors; return its result and what its subprocesses used."""
    # In a new process, because the kernel's peak of the children cannot be reset.
    with ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
        return pool.submit(_measure, work, processors).result()


def _measure[T](work: Callable[[], T], processors: int) -> tuple[T, Usage]:
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:processors])
    # SPIN does not wait for its workers. Their CPU time is counted only if we adopt them.
    if ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0):
        raise OSError("cannot adopt orphaned processes")
    samples: list[int] = []
    finished = threading.Event()
    threading.Thread(target=_sample, args=(samples, finished), daemon=True).start()
    begun = time.perf_counter()
    result = work()
    with suppress(ChildProcessError):
        while True:
            os.wait()
    wall = time.perf_counter() - begun
    finished.set()
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    # The samples add up concurrent processes. The kernel has the exact peak of the largest one.
    return result, Usage(wall, used.ru_utime + used.ru_stime, max([used.ru_maxrss << 10, *samples]))


def _sample(samples: list[int], finished: threading.Event) -> None:
    """Record the memory of all descendants, with 2% of a processor at most."""
    pause = 0.02
    while not finished.wait(pause):
        begun = time.thread_time()
        samples.append(_memory_below(Path("/proc/self")))
        pause = max(0.02, 50 * (time.thread_time() - begun))


def _memory_below(process: Path) -> int:
    """Return the resident bytes of a process's descendants. Shared pages count once."""
    total = 0
    with suppress(FileNotFoundError, ProcessLookupError):  # it has just ended
        for children in process.glob("task/*/children"):
            for child in (Path("/proc", pid) for pid in children.read_text("ascii").split()):
                total += _memory_below(child)
                sizes = (child / "smaps_rollup").read_text("ascii")
                total += sum(int(size) << 10 for size in re.findall(r"(?m)^Pss: +(\d+)", sizes))
    return total
