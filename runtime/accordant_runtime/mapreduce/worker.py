"""The application of each node of a local run. On the master it has nothing to do.

Each attempt at a task has a directory of its own, whose name is its result. Attempts may be many,
even at once, and whichever the master takes is whole. A reduce task reads those that the protocol
has put into the worker's durable variable `inputs`, so it sees one attempt at each split.
"""

import asyncio
import fcntl
import os
from pathlib import Path
from typing import Any
from uuid import uuid4

from accordant_runtime.cluster.faults.killer import crash_point, data_directory
from accordant_runtime.host.application import Node
from accordant_runtime.mapreduce.errors import BadInput, JobFailed
from accordant_runtime.mapreduce.job_process import JobProcess
from accordant_runtime.mapreduce.plan import (
    FAILURE,
    PLAN,
    MapTask,
    Plan,
    ReduceTask,
    activity_file,
    log_file,
    restore,
    save,
    split_file,
)


class Worker:
    """It takes no step while its `JobProcess` does a task."""

    awaited = ("Map", "Feed", "Reduce")

    async def start(self, node: Node) -> None:
        """Read what the job is."""
        self.node = node
        self.module: Any = node.module
        self.directory = data_directory()
        self.plan: Plan = restore(self.directory / PLAN)
        self.made: dict[object, str] = {}
        self._claims = os.open(self.directory / "claims", os.O_RDWR | os.O_CREAT)
        self._activity = activity_file(self.directory, node.id)
        self._activity.write_bytes(b"")
        log = os.open(log_file(self.directory, node.id), os.O_WRONLY | os.O_APPEND | os.O_CREAT)
        fcntl.flock(log, fcntl.LOCK_SH)  # it lasts until the last process that prints there ends
        scratch = self.directory / f"{node.id}.scratch"
        scratch.mkdir(exist_ok=True)
        self._process = JobProcess(self.plan, scratch, self._activity, log)

    def prepare(self, peer: str, message: Any) -> asyncio.Future[bool] | None:
        """Drop a task that another living worker has, as the network might.

        The master gives a task out again after a second, so all workers would do the same long one.
        A claim is a lock on one byte of a file, and ends with its process.
        """
        if isinstance(message, self.module.Map):
            question = self.module.MapQuestion(message.split)
        else:
            question = self.module.ReduceQuestion(message.partition)
        if question in self.made:
            return None
        try:
            self._lock(question, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            dropped = asyncio.get_running_loop().create_future()
            dropped.set_result(False)
            return dropped
        self._lock(question, fcntl.LOCK_UN)
        return None

    def answer(self, question: Any) -> str:
        """Do a task, unless it comes again while its result is on its way."""
        if question not in self.made:
            self._lock(question, fcntl.LOCK_SH)
            if isinstance(question, self.module.MapQuestion):
                self.made[question] = self.map(question.split)
                point = "mapped"
            else:
                self.made[question] = self.reduce(question.partition)
                point = "reduced"
            self._activity.write_bytes(b"")
            crash_point(self.node.id, point)
        return self.made[question]

    def map(self, split: int) -> str:
        """Map a split, and return the attempt's directory."""
        task = MapTask(restore(split_file(self.directory, split)))
        return self._attempted(f"map-{split}", task)

    def reduce(self, partition: int) -> str:
        """Reduce a partition, and return the attempt's directory."""
        name = f"reduce-{partition}"
        mapped = [self.directory / one for one in self.attempts(partition)]
        for failure in (one / FAILURE for one in mapped):
            if failure.exists():
                return self._failed(self._new_place(name), restore(failure))
        return self._attempted(name, ReduceTask(partition, mapped))

    def attempts(self, partition: int) -> list[str]:
        """Return the directories that a partition is made of, in the order of their splits."""
        code: Any = self.node.code
        return [name for _, name in sorted(code.inputs[partition])]

    def _attempted(self, name: str, task: MapTask | ReduceTask) -> str:
        """Return a directory with the task's result, or with its failure."""
        place = self._new_place(name)
        try:
            self._process.do(task, place)
        except (BadInput, JobFailed) as error:
            return self._failed(place, error)
        except OSError as error:
            reason = f"cannot write in {self.directory}: {error.strerror}"
            return self._failed(place, JobFailed(f"{reason}; give --data another place"))
        return place.name

    def _new_place(self, name: str) -> Path:
        return self.directory / f"{name}-{uuid4().hex}"

    def _failed(self, place: Path, failure: Exception) -> str:
        place.mkdir(exist_ok=True)
        save(place / FAILURE, failure)
        return place.name

    def _lock(self, question: Any, how: int) -> None:
        is_map = isinstance(question, self.module.MapQuestion)
        position = self.plan.partitions + question.split if is_map else question.partition
        fcntl.lockf(self._claims, how, 1, position)

    def output(self, output: Any) -> None:
        """Nothing has to be done: the command reads what is committed in the master's variables."""
        if isinstance(output, self.module.Committed):
            crash_point(self.node.id, "committed")

    def received(self, peer: str, body: bytes) -> None:
        """Workers exchange only files."""

    async def stop(self) -> None:
        """End the job's process. The files are closed when this one ends."""
        self._process.close()
