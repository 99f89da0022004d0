"""The application of each node. On the master it has nothing to do.

Each attempt at a task has a directory of its own, whose name is its result. Attempts may be many,
even at once, and whichever the master takes is whole. A reduce task reads those that the protocol
has put into the worker's durable variable `inputs`, so it sees one attempt at each split.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
import shutil
import time
from collections.abc import Callable, Iterator
from functools import cached_property
from pathlib import Path
from typing import Any, Final
from uuid import uuid4

from accordant_common.text_files import printable
from accordant_runtime.host.application import Node

from examples.batch.errors import BadInput, JobFailed
from examples.batch.inputs import read
from examples.batch.job import Job, load_job
from examples.batch.plan import (
    FAILURE,
    PLAN,
    WARNINGS,
    Plan,
    activity_file,
    restore,
    save,
    split_file,
)
from examples.batch.tasks import map_task, reduce_task
from examples.common import crash_point, data_directory

PAUSES: Final = (0.1, 0.5)
"""The seconds between the attempts at a task whose function raises."""


class Worker:
    """It takes no step while it does a task."""

    awaited = ("Map", "Feed", "Reduce")

    async def start(self, node: Node) -> None:
        """Read what the job is."""
        self.node = node
        self.module: Any = node.module
        self.directory = data_directory()
        self.plan: Plan = restore(self.directory / PLAN)
        self.made: dict[object, str] = {}
        self._claims = os.open(self.directory / "claims", os.O_RDWR | os.O_CREAT)
        activity = activity_file(self.directory, node.id)
        self._activity = os.open(activity, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)

    @cached_property
    def job(self) -> Job:
        """The user's functions."""
        return load_job(self.plan.job)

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
            self._note("")
            crash_point(self.node.id, point)
        return self.made[question]

    def map(self, split: int) -> str:
        """Map a split, and return the attempt's directory."""

        def attempt(place: Path) -> None:
            with (place / WARNINGS).open("w", encoding="utf-8") as warnings:
                texts = self._texts(split, lambda line: print(line, file=warnings))
                map_task(self.job, texts, self.plan.partitions, place)

        return self._attempted(f"map-{split}", attempt)

    def reduce(self, partition: int) -> str:
        """Reduce a partition, and return the attempt's directory."""
        self._note(f"`reduce` on partition {partition + 1} of {self.plan.partitions}")
        mapped = [self.directory / name for name in self.attempts(partition)]

        def attempt(place: Path) -> None:
            for failure in (one / FAILURE for one in mapped):
                if failure.exists():
                    raise BadInput("a map task has failed")  # the command reports that one
            reduce_task(self.job, partition, mapped, place)

        return self._attempted(f"reduce-{partition}", attempt)

    def attempts(self, partition: int) -> list[str]:
        """Return the directories that a partition is made of, in the order of their splits."""
        code: Any = self.node.code
        return [name for _, name in sorted(code.inputs[partition])]

    def _attempted(self, task: str, attempt: Callable[[Path], None]) -> str:
        """Return the directory of the attempt that has succeeded, or else of the last one."""
        pauses = iter(PAUSES)
        while True:
            place = self.directory / f"{task}-{uuid4().hex}"
            place.mkdir()
            failure: Exception
            try:
                attempt(place)
                return place.name
            except JobFailed as error:
                if (pause := next(pauses, None)) is not None:
                    shutil.rmtree(place)
                    time.sleep(pause)
                    continue
                failure = JobFailed(f"{error}, in the last of {len(PAUSES) + 1} attempts")
            except BadInput as error:
                failure = error
            except OSError as error:
                failure = JobFailed(
                    f"cannot write in {self.directory}: {error.strerror}; give --data another place"
                )
            shutil.rmtree(place)  # which also makes room on a full disk
            place.mkdir()
            save(place / FAILURE, failure)
            return place.name

    def _texts(self, split: int, warn: Callable[[str], object]) -> Iterator[tuple[str, str]]:
        for one in restore(split_file(self.directory, split)):
            self._note(f"`map` on {printable(one.name)}")
            yield one.name, read(one, self.plan.encoding, warn)

    def _note(self, activity: str) -> None:
        os.pwrite(self._activity, f"{activity}\n".encode(), 0)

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
        """The files are closed when the process ends."""
