"""Running a job on a local cluster, whose processes are started again when they die."""

import asyncio
import fcntl
import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from typing import Any, Final

from accordant_runtime.cluster import Cluster, ClusterFailure, NodeDown
from accordant_runtime.cluster.faults.killer import ANYWHERE, DIRECTORY, Killer, Points
from accordant_runtime.load import bundled
from accordant_runtime.mapreduce.inputs import divide
from accordant_runtime.mapreduce.job_process import MOST_DEATHS, activity_in, too_many_deaths
from accordant_runtime.mapreduce.messages import Log, Warnings
from accordant_runtime.mapreduce.plan import (
    FAILURE,
    PLAN,
    WARNINGS,
    Finished,
    Input,
    Plan,
    Progress,
    activity_file,
    log_file,
    restore,
    save,
    split_file,
)
from accordant_runtime.mapreduce.tasks import RESULT, output_lines

MASTER: Final = "m1"
APPLICATION: Final = "accordant_runtime.mapreduce.worker:Worker"
POINTS: Final = {
    "Master": (ANYWHERE, "committed"),
    "Worker": (ANYWHERE, "mapped", "reduced"),
}
_LAST_PROCESS_SECONDS: Final = 2.0
"""How long a run waits for the job's processes, which their guards kill, to be gone."""


@dataclass(frozen=True, slots=True)
class Settings:
    """How to run a job. With `kills`, so many processes are killed, at the `points` of `Killer`."""

    plan: Plan
    workers: int
    splits: int
    kills: int = 0
    seed: int = 1
    trace: bool = False
    application: str = APPLICATION
    points: Points = field(default_factory=lambda: POINTS)


async def run_job(
    settings: Settings,
    inputs: Sequence[Input],
    directory: Path,
    show: Callable[[Progress], None] = lambda _: None,
) -> Finished:
    """Run a job in an empty directory. Raises `JobFailed`, `BadInput` and `ClusterFailure`."""
    splits = divide(inputs, settings.splits, settings.plan.split_size)
    save(directory / PLAN, settings.plan)
    for number, split in enumerate(splits):
        save(split_file(directory, number), split)
    run = _Run(settings, directory, len(splits))
    try:
        async with run.cluster:
            killer = Killer(run.cluster, directory, settings.points, Random(settings.seed))
            began = time.monotonic()
            try:
                await run.work(killer, show)
            except BaseException:
                # A worker that is in a task would not hear a request to stop.
                await asyncio.gather(*map(run.cluster.kill, run.cluster.members))
                raise
            seconds = time.monotonic() - began
    finally:
        for log in run.logs:
            await _closed(log.path)
            log.show(last=True)
    results = [directory / name / RESULT for name in run.committed]
    return Finished(output_lines(results, directory), killer.account(), seconds)


async def _closed(log: Path) -> None:
    """Wait until no process can print to a worker's log."""
    deadline = time.monotonic() + _LAST_PROCESS_SECONDS
    with log.open("rb") as file:
        while time.monotonic() < deadline:
            with suppress(BlockingIOError):
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                return
            await asyncio.sleep(0.01)


class _Run:
    def __init__(self, settings: Settings, directory: Path, splits: int) -> None:
        self._settings = settings
        self._directory = directory
        self._progress = Progress(0, splits, 0, settings.plan.partitions)
        self._seen: set[str] = set()
        self._deaths: Counter[str] = Counter()
        self._warnings = Warnings()
        self.logs: list[Log] = []
        self.committed: list[str] = []
        self.cluster: Cluster = Cluster(
            bundled("map_reduce"),
            {"Worker": settings.workers},
            data=directory / "cluster",
            app=settings.application,
            trace=settings.trace,
            links=False,
            environment={DIRECTORY: str(directory)},
            notice=lambda _: self.cluster.deaths.clear(),  # `_revive` judges them
        )

    async def work(self, killer: Killer, show: Callable[[Progress], None]) -> None:
        module: Any = self.cluster.module
        self.logs = [Log(log_file(self._directory, node)) for node in self.cluster.members]
        show(self._progress)
        requests = [module.AddSplit(split) for split in range(self._progress.splits)]
        requests += [module.AddPartition(one) for one in range(self._progress.partitions)]
        for request in [*requests, module.Run()]:
            await self._request(request)
        killing = asyncio.create_task(killer.run(self._settings.kills, self._share_done))
        try:
            while self._share_done() < 1 or not killing.done():
                await asyncio.sleep(0.05)
                for log in self.logs:
                    log.show()
                await self._revive()
                with suppress(NodeDown, TimeoutError):
                    self._take(await self.cluster.variables(MASTER))
                show(self._progress)
            killing.result()
        finally:
            killing.cancel()
            await asyncio.gather(killing, return_exceptions=True)

    async def _request(self, request: Any) -> None:
        """Make a request of the master. Repeating any of them does no harm."""
        while True:
            with suppress(NodeDown):
                await self.cluster.request(MASTER, request)
                return
            await self._revive()
            await asyncio.sleep(0.05)

    def _share_done(self) -> float:
        mapped, splits, reduced, partitions = self._progress
        return (mapped + reduced) / (splits + partitions)

    def _take(self, variables: dict[str, Any]) -> None:
        """Look at the results that the master has taken, those of map tasks first."""
        mapped = [name for _, name in sorted(variables["result"])]
        self.committed = [name for _, name in variables["committed"]]
        self._progress = self._progress._replace(mapped=len(mapped), reduced=len(self.committed))
        for name in (*mapped, *self.committed):
            if name not in self._seen:
                self._seen.add(name)
                place = self._directory / name
                if (place / FAILURE).exists():
                    raise restore(place / FAILURE)
                if (place / WARNINGS).exists():
                    self._warnings.show((place / WARNINGS).read_text("utf-8"))

    async def _revive(self) -> None:
        """Start the processes again that have died, unless that was the killer's doing."""
        for node in self.cluster.members:
            process = self.cluster.process(node)
            if process.state != "died" or process.doomed:
                continue
            activity = activity_in(activity_file(self._directory, node))
            # Between tasks, only deaths without any progress in between count together.
            blamed = activity or f"{node} at {self._progress}"
            self._deaths[blamed] += 1
            if self._deaths[blamed] >= MOST_DEATHS and activity:
                raise too_many_deaths(activity, process.exit_code or 0)
            if self._deaths[blamed] >= MOST_DEATHS:
                raise ClusterFailure(process.account())
            with suppress(ClusterFailure, NodeDown):  # it has died again, and the next pass sees it
                await process.start()
