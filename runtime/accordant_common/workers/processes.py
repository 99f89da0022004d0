"""The processes of one job on one machine: begun when needed, used again, replaced at their end."""

import os
import pickle
import subprocess
import threading
from contextlib import suppress
from typing import Final

from accordant_common.processes import python

_TRIES: Final = 2
"""How many processes try a piece before it is given up: one may end for a reason of its own."""


class JobProcesses:
    """Processes that answer pieces of a job. Any thread may ask."""

    def __init__(self, job: bytes) -> None:
        """`job`: a pickled `Job`."""
        self._job = job
        self._idle: list[_Process] = []
        self._all: set[_Process] = set()
        self._lock = threading.Lock()
        self._closed = False

    def ask(self, piece: bytes, half: int) -> bytes | None:
        """Return the answer to a piece by a process of that half, or None if there is none."""
        for _ in range(_TRIES):
            process = self._take(half)
            if process is None:
                return None
            answer = process.ask(piece)
            if answer is not None:
                with self._lock:
                    self._idle.append(process)
                return answer
            process.end()
            with self._lock:
                self._all.discard(process)
        return None

    def close(self) -> None:
        """End all processes, and with them what is being asked."""
        with self._lock:
            self._closed = True
            processes = tuple(self._all)
        for process in processes:
            process.end()

    def _take(self, half: int) -> _Process | None:
        with self._lock:
            if self._closed:
                return None
            for process in self._idle:
                if process.half == half:
                    self._idle.remove(process)
                    return process
            process = _Process(half)  # under the lock: `close` is to know it
            self._all.add(process)
        process.send(self._job)
        return process


class _Process:
    """One process, which knows its job once it was sent."""

    def __init__(self, half: int) -> None:
        self.half = half
        self._process = subprocess.Popen(
            python("accordant_common.workers.worker"),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            env={**os.environ, "PYTHONHASHSEED": str(half + 1)},
        )

    def send(self, message: bytes) -> bool:
        """Send a message; return whether somebody was there to take it."""
        assert self._process.stdin is not None
        try:
            pickle.dump(message, self._process.stdin)
            self._process.stdin.flush()
        except OSError, ValueError:
            return False
        return True

    def ask(self, piece: bytes) -> bytes | None:
        """Return the answer to a piece, or None if the process has ended."""
        assert self._process.stdout is not None
        if not self.send(piece):
            return None
        try:
            answer: bytes = pickle.load(self._process.stdout)
        except EOFError, OSError, ValueError, pickle.UnpicklingError:
            return None
        return answer

    def end(self) -> None:
        """End it, if it has not ended; whoever asks it is told that there is no answer."""
        self._process.kill()
        self._process.wait()
        for pipe in (self._process.stdin, self._process.stdout):
            if pipe is not None:
                with suppress(OSError, ValueError):
                    pipe.close()
