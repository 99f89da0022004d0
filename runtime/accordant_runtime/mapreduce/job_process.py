"""Does tasks in a plain process (`job_main.py`), and repeats those that fail.

The workers on this machine and those of Dask both use it, so a job behaves the same on both.
"""

import os
import shutil
import signal
import subprocess
import time
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from multiprocessing.connection import Pipe, wait
from pathlib import Path
from typing import Final

from accordant_common.processes import interrupts_later, python

from accordant_runtime.mapreduce.errors import JobFailed
from accordant_runtime.mapreduce.plan import MapTask, Plan, ReduceTask

PAUSES: Final = (0.1, 0.5)
"""The seconds between the attempts at a task whose function raises."""
MOST_DEATHS: Final = 10
"""The job ends when so many processes have died during the same activity."""
_EXIT_SECONDS: Final = 2.0
"""An idle process gets so long to close its files and pools."""
_POLL_SECONDS: Final = 0.5
_ENVIRONMENT: Final = {
    "PYTHONUNBUFFERED": "1",  # or a kill would lose what was printed
    "PYTHONHASHSEED": "0",  # or the order of a `set` would differ between processes
}


class JobProcess:
    """The job's process on one worker. It is started when needed, and again after its death.

    `scratch` is a directory of its own, and `log` the descriptor for all that it prints. The file
    `activity` says what it is doing. `waiting` is called now and then during a task, and may raise.
    """

    def __init__(
        self,
        plan: Plan,
        scratch: Path,
        activity: Path,
        log: int,
        waiting: Callable[[], None] = lambda: None,
    ) -> None:
        self._setup = plan, scratch, activity
        self._activity = activity
        self._log = log
        self._waiting = waiting
        self._process: _Process | None = None

    def do(self, task: MapTask | ReduceTask, place: Path) -> None:
        """Make the directory `place`, with a task's result.

        Raises `BadInput`, `JobFailed`, and `OSError` if the result cannot be written.
        """
        pauses = iter(PAUSES)
        deaths: Counter[str] = Counter()
        while True:
            place.mkdir()
            error = self._attempt(task, place)
            if error is None:
                return
            shutil.rmtree(place)  # which also makes room on a full disk
            if isinstance(error, _Died):
                activity = activity_in(self._activity) or "the start of the job's process"
                deaths[activity] += 1
                if deaths[activity] >= MOST_DEATHS:
                    raise too_many_deaths(activity, error.code)
            elif not isinstance(error, JobFailed):
                raise error
            elif (pause := next(pauses, None)) is not None:
                time.sleep(pause)
            else:
                raise JobFailed(f"{error}, in the last of {len(PAUSES) + 1} attempts")

    def close(self) -> None:
        """Let the process exit, and kill all that it has started."""
        self._end(_EXIT_SECONDS)

    def _attempt(self, task: MapTask | ReduceTask, place: Path) -> Exception | None:
        try:
            if self._process is None:
                with interrupts_later():
                    self._process = _Process(self._log)
                self._process.send(self._setup)
            self._process.send((task, place))
            return self._process.receive(self._waiting)
        except _Died as died:
            self._end(0)
            return died
        except BaseException:
            self._end(0)
            raise

    def _end(self, seconds: float) -> None:
        if self._process is not None:
            self._process.end(seconds)
            self._process = None


def activity_in(path: Path) -> str:
    """Return what a job's process has last noted, or nothing."""
    with suppress(FileNotFoundError):
        return path.read_bytes().partition(b"\n")[0].decode("utf-8", "replace")
    return ""


def too_many_deaths(activity: str, code: int) -> JobFailed:
    """Return the end of a job whose processes keep dying. A negative `code` is a signal."""
    end = f"the signal {-code}" if code < 0 else f"the exit code {code}"
    return JobFailed(
        f"{MOST_DEATHS} workers have died in {activity}, the last with {end}; the function may "
        "crash Python, or need too much memory"
    )


class _Died(Exception):
    def __init__(self, code: int) -> None:
        self.code = code


class _Process:
    def __init__(self, log: int) -> None:
        self._tasks, tasks = Pipe()
        self._lifeline, lifeline = Pipe()
        with tasks, lifeline:
            descriptors = tasks.fileno(), lifeline.fileno()
            self._guard = subprocess.Popen(
                python("accordant_runtime.mapreduce.job_main", *map(str, descriptors)),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                pass_fds=descriptors,
                env=os.environ | _ENVIRONMENT,
                start_new_session=True,
            )

    def send(self, message: object) -> None:
        with suppress(ConnectionError):  # `receive` finds out how it has died
            self._tasks.send(message)

    def receive(self, waiting: Callable[[], None]) -> Exception | None:
        """Return the answer to a task. Raises `_Died`."""
        while not (ready := wait([self._tasks, self._lifeline], _POLL_SECONDS)):
            waiting()
        if self._tasks in ready:
            with suppress(EOFError, OSError):
                answer: Exception | None = self._tasks.recv()
                return answer
        try:
            code = self._lifeline.recv()
        except EOFError, OSError:  # the guard itself has died
            code = -signal.SIGKILL
        raise _Died(code)

    def end(self, seconds: float) -> None:
        """Wait so long for it to exit, and then kill it."""
        try:
            self._tasks.close()
            self._lifeline.poll(seconds)
        finally:
            # The guard is not reaped yet, so no other group can have its number.
            with suppress(ProcessLookupError, PermissionError):  # macOS refuses a group of zombies
                os.killpg(self._guard.pid, signal.SIGKILL)
            self._lifeline.close()
            self._guard.wait()
