"""The process in which the user's functions run, and its guard. `job_process.py` starts them.

The job's process has no event loop, no thread and no signal handler of ours, so its functions can
do whatever a script can. The guard is its parent, and leads their process group. It kills that
group when the job's process ends or the lifeline closes, so no process that a job starts is left.
"""

import gc
import os
import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Final, NoReturn

from accordant_common.text_files import printable

from accordant_runtime.mapreduce.errors import BadInput, JobFailed
from accordant_runtime.mapreduce.job import Job, failure, has_combine, load_job, make_importable
from accordant_runtime.mapreduce.plan import WARNINGS, MapTask, Plan, ReduceTask
from accordant_runtime.mapreduce.tasks import map_task, reduce_task
from accordant_runtime.mapreduce.texts import read, read_parts

_ALLOCATIONS: Final = 50_000
"""Between garbage collections. Tasks make many small lists and no cycles."""


def main() -> None:
    """Serve the descriptors in the arguments: that of the tasks, and the lifeline."""
    tasks, lifeline = (Connection(int(number)) for number in sys.argv[1:])
    del sys.argv[1:]
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    child = os.fork()
    if child:
        tasks.close()
        _guard(child, lifeline)
    lifeline.close()
    os.set_inheritable(tasks.fileno(), False)
    gc.set_threshold(_ALLOCATIONS)
    pid = os.getpid()
    with suppress(EOFError, ConnectionError):
        server = _Server(*tasks.recv())
        while True:
            answer = server.answer(*tasks.recv())
            if os.getpid() != pid:  # the job has forked, and its child has left the function
                os._exit(_exit_code(answer))
            tasks.send(answer)


def _exit_code(answer: Exception | None) -> int:
    """Return the code with which a forked child would have ended in a script."""
    if answer is None:
        return 0
    cause = answer.__context__
    if isinstance(cause, SystemExit) and isinstance(cause.code, int | None):
        return cause.code or 0
    return 1


def _guard(child: int, lifeline: Connection) -> NoReturn:
    def watch() -> None:
        lifeline.poll(None)  # nothing is ever sent, so it has closed
        with suppress(ProcessLookupError):
            os.kill(child, signal.SIGKILL)

    try:
        threading.Thread(target=watch, daemon=True).start()
        lifeline.send(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    finally:
        os.killpg(0, signal.SIGKILL)
        os._exit(1)


class _Server:
    def __init__(self, plan: Plan, scratch: Path, activity: Path) -> None:
        self._plan = plan
        self._scratch = scratch
        self._activity = os.open(activity, os.O_WRONLY | os.O_CREAT)
        if plan.cwd is not None:
            with suppress(OSError):
                os.chdir(plan.cwd)

    @cached_property
    def _job(self) -> Job:
        self._note(f"the top level of {self._plan.job}")
        make_importable(self._plan.job, self._scratch)
        return load_job(self._plan.job, self._plan.job_digest, combines=self._plan.combines)

    def answer(self, task: MapTask | ReduceTask, place: Path) -> Exception | None:
        """Do a task, and return what has gone wrong."""
        try:
            job = self._job
            if isinstance(task, MapTask):
                self._map(job, task, place)
            else:
                self._note(f"`reduce` on partition {task.partition + 1} of {self._plan.partitions}")
                reduce_task(job, task.partition, task.mapped, place)
        except (BadInput, JobFailed, OSError) as error:
            return error
        except Exception as error:  # such as a lack of memory, or a key that cannot be unpickled
            return failure(error, "a task failed between the calls of the job's functions")
        return None

    def _map(self, job: Job, task: MapTask, place: Path) -> None:
        warnings: dict[str, None] = {}
        if job.combine is None and has_combine():
            warnings.setdefault(
                "note: only the command `mapreduce` uses `combine`, not the example"
            )
        map_task(job, self._texts(task), self._plan.partitions, place)
        (place / WARNINGS).write_text("".join(f"{line}\n" for line in warnings), "utf-8")

    def _texts(self, task: MapTask) -> Iterator[tuple[str, str]]:
        plan = self._plan
        for one in task.inputs:
            self._note(f"`map` on {printable(one.name)}")
            if plan.split_size is None:
                yield one.name, read(one, plan.encoding)
            else:
                for text in read_parts(one, plan.encoding, plan.split_size):
                    yield one.name, text

    def _note(self, activity: str) -> None:
        os.pwrite(self._activity, f"{activity}\n".encode("utf-8", "backslashreplace"), 0)
