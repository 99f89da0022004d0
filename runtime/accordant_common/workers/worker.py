"""A process that answers pieces of one job, until its input ends.

It is started as a program of its own rather than by forking (a process that has threads, or Z3
loaded, must not fork) or by `multiprocessing`'s spawning (which runs the user's main module again).
All messages are pickles of pickles, so that who stands between need not know what is in them: first
the `Job`, then each piece, which is answered before the next is looked at.
"""

import gc
import os
import pickle
import queue
import sys
import threading
from collections.abc import Callable
from typing import IO, Any

from accordant_common.processes import pipe_for_answers
from accordant_common.workers.pool import Job, Lost

_ALLOCATIONS = 50_000
"""Between garbage collections. Jobs make many small objects and few cycles."""


def main() -> None:
    """Answer pieces until the input ends."""
    gc.set_threshold(_ALLOCATIONS)
    answers = pipe_for_answers()
    messages: queue.SimpleQueue[bytes] = queue.SimpleQueue()
    threading.Thread(target=_read, args=(sys.stdin.buffer, messages), daemon=True).start()
    answer = _begin(messages.get())
    try:
        while True:
            pickle.dump(pickle.dumps(answer(messages.get())), answers)
            answers.flush()
    except BrokenPipeError:
        return


def _read(source: IO[bytes], messages: queue.SimpleQueue[bytes]) -> None:
    """Take messages as they come. At their end nobody waits for an answer any more."""
    try:
        while True:
            messages.put(pickle.load(source))
    except Exception:  # also of a message that was cut short
        os._exit(0)


def _begin(message: bytes) -> Callable[[bytes], Any]:
    """Begin a job; return what answers its pieces, or says what went wrong."""
    try:
        job: Job[Any, Any, Any] = pickle.loads(message)
        answer = job.begin(job.setup)
    except Exception as error:
        lost = Lost(f"{type(error).__name__}: {error}")
        return lambda piece: lost

    def guarded(piece: bytes) -> Any:
        try:
            return answer(pickle.loads(piece))
        except Exception as error:
            return Lost(f"{type(error).__name__}: {error}")

    return guarded
