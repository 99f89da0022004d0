"""What a Dask worker does for us: it has our own processes answer, and does not look at pieces.

The solver and the simulator work in processes of their own there, as they do at home: so one that
crashes takes no worker with it, and threads of a worker do not wait for each other.
"""

import threading
from typing import Final

from accordant_common.workers.identity import IDENTITY
from accordant_common.workers.processes import JobProcesses

_IDLE: Final = 30.0
"""Seconds after which processes end that nobody asks: who began the job may be gone."""


class _Kept:
    """The processes of one job here, and how many pieces they are at."""

    def __init__(self, job: bytes) -> None:
        self.processes = JobProcesses(job)
        self.busy = 0
        self.timer: threading.Timer | None = None


_kept: dict[str, _Kept] = {}
_lock = threading.Lock()


class OtherVersion(Exception):
    """This worker would give answers of another program."""


def identity() -> str:
    """Return which build of Accordant a worker has."""
    return IDENTITY


def answer(wanted: str, name: str, job: bytes, piece: bytes, half: int) -> bytes | None:
    """Return the answer to a piece of the job called `name`; see `JobProcesses.ask`."""
    if wanted != IDENTITY:
        raise OtherVersion(f"accordant {IDENTITY} in place of {wanted}")
    with _lock:
        kept = _kept.setdefault(name, _Kept(job))
        kept.busy += 1
        if kept.timer is not None:
            kept.timer.cancel()
    try:
        return kept.processes.ask(piece, half)
    finally:
        with _lock:
            kept.busy -= 1
            if not kept.busy:
                kept.timer = threading.Timer(_IDLE, dismiss, (name,))
                kept.timer.daemon = True
                kept.timer.start()


def dismiss(name: str) -> None:
    """End the processes of a job, whatever they are doing."""
    with _lock:
        kept = _kept.pop(name, None)
    if kept is not None:
        if kept.timer is not None:
            kept.timer.cancel()
        kept.processes.close()


def same(job: bytes) -> bytes:
    """Return a job: a result that the scheduler can have made again if a worker is lost with it."""
    return job
