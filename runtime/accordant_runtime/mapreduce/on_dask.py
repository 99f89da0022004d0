"""Running a job on a Dask cluster. The proved master does not run there.

The job is a graph in which each reduce task depends on its partition of each map task's result.
Dask schedules the tasks, moves those results, and computes again what it loses with a worker. The
tasks are those of a local run, in the same kind of process, so the output is the same.

A map task that is computed again may give another result, if `map` is random. Partitions that have
taken their shares from different attempts would lose some pairs and double others. So each share
has the digest of its whole result, and the job runs again unless all partitions have the same.
"""

import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, CancelledError, Future, wait
from contextlib import closing, contextmanager
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import Any, Final, NamedTuple
from uuid import uuid4

from accordant_common.processes import deaf_to_interrupts
from accordant_common.workers.dask_cluster import Machines
from accordant_common.workers.identity import IDENTITY
from accordant_common.workers.pool import WorkerPoolError
from dask.delayed import delayed
from distributed import KilledWorker, Reschedule, get_worker

from accordant_runtime.mapreduce.errors import BadInput, JobFailed
from accordant_runtime.mapreduce.job_process import JobProcess
from accordant_runtime.mapreduce.messages import Warnings, say
from accordant_runtime.mapreduce.plan import (
    WARNINGS,
    Finished,
    Input,
    MapTask,
    Plan,
    Progress,
    ReduceTask,
)
from accordant_runtime.mapreduce.tasks import RESULT, output_lines, partition_file

NO_WORKERS_SECONDS = 30.0
"""A job ends when the cluster has had no worker for so long. Dask itself would wait for ever."""
MOST_PRINTED: Final = 1 << 20
"""So many of the last bytes that a task prints are sent to the client."""
ATTEMPTS: Final = 3
"""A job fails if its partitions have mixed the attempts of a map task so many times."""
_POLL_SECONDS: Final = 0.5
_BUILD: Final = f"{IDENTITY} on Python {sys.version_info.major}.{sys.version_info.minor}"


class _Remarks(NamedTuple):
    printed: str
    warnings: str


class _Result(NamedTuple):
    """The `files` of a map task are one for each partition, and a reduce task has one.

    `digest` tells the results of the map tasks from which they come from any others.
    """

    files: list[bytes]
    remarks: _Remarks
    digest: bytes


class _File(NamedTuple):
    content: bytes
    digest: bytes


# --- on the client ---------------------------------------------------------------------------


@contextmanager
def connected(host: str, port: int) -> Iterator[Machines]:
    """Connect to a scheduler. Leaving the block cancels all tasks. Raises `BadInput`."""
    try:
        with deaf_to_interrupts():  # its threads: an interrupt is for this one
            machines = Machines(host, port)
    except WorkerPoolError as error:
        raise BadInput(str(error)) from None
    with closing(machines):
        yield machines


def run_on_dask(
    machines: Machines,
    plan: Plan,
    splits: Sequence[list[Input]],
    directory: Path,
    show: Callable[[Progress], None],
) -> Finished:
    """Run a job, and fetch its results into a directory. Raises `JobFailed` and `BadInput`."""
    began = time.monotonic()
    for _ in range(ATTEMPTS):
        if paths := _attempt(machines, plan, splits, directory, show):
            return Finished(output_lines(paths, directory), "", time.monotonic() - began)
        say("note: Dask has repeated a map task, which gave another result; that run is discarded")
    raise JobFailed(
        f"in each of {ATTEMPTS} runs, Dask has lost the result of a map task and computed another "
        "one; let `map` give the same pairs each time, or use workers that stay"
    )


def _attempt(
    machines: Machines,
    plan: Plan,
    splits: Sequence[list[Input]],
    directory: Path,
    show: Callable[[Progress], None],
) -> list[Path] | None:
    """Return the results of the partitions, unless they come from different map results."""
    of_maps, of_reduces, results = _submit(machines.client, plan, splits)
    waiter = _Waiter(machines)
    mapping = set(map(machines.fetch, of_maps))
    reducing = set(map(machines.fetch, of_reduces))
    warnings = Warnings()
    while True:
        mapped = len(splits) - len(mapping)
        show(Progress(mapped, len(splits), plan.partitions - len(reducing), plan.partitions))
        if not mapping and not reducing:
            break
        future, remarks = waiter.first(mapping | reducing)
        mapping.discard(future)
        reducing.discard(future)
        if remarks.printed:
            say(remarks.printed.removesuffix("\n"))
        warnings.show(remarks.warnings)
    paths = [directory / f"{RESULT}-{number}" for number in range(plan.partitions)]
    digests = set()
    for path, result in zip(paths, results, strict=True):  # one at a time, to bound the memory
        content, digest = waiter.first({machines.fetch(result)})[1]
        path.write_bytes(content)
        digests.add(digest)
    return paths if len(digests) == 1 else None


def _submit(
    client: Any, plan: Plan, splits: Sequence[list[Input]]
) -> tuple[list[Any], list[Any], list[Any]]:
    """Return futures: the remarks of the map tasks, those of the reduce tasks, and the results."""

    def task(name: str, function: Callable[..., object], *inputs: Any) -> Any:
        # Other arguments are bound by `partial`, so that Dask does not search them for tasks.
        checked = partial(_on_same_build, _BUILD, function)
        return delayed(checked, pure=False)(*inputs, dask_key_name=f"{name}-{uuid4().hex}")

    maps = [task("map", partial(_map, plan, split)) for split in splits]
    reduces = []
    for partition in range(plan.partitions):
        shares = [task("shuffle", partial(_file, partition), one) for one in maps]
        reduces.append(task("reduce", partial(_reduce, plan, partition), *shares))
    remarks = [task("remarks", _remarks, one) for one in (*maps, *reduces)]
    results = [task("result", partial(_file, 0), one) for one in reduces]
    futures = client.compute([*remarks, *results], optimize_graph=False)
    return futures[: len(maps)], futures[len(maps) : len(remarks)], futures[len(remarks) :]


class _Waiter:
    """Waits for results, as long as the cluster can still give them."""

    def __init__(self, machines: Machines) -> None:
        self._client = machines.client
        self._had_workers = time.monotonic()

    def first(self, futures: set[Future[Any]]) -> tuple[Future[Any], Any]:
        """Return a future that is done, and its result."""
        try:
            while not (done := wait(futures, _POLL_SECONDS, FIRST_COMPLETED).done):
                self._check_workers()
            self._had_workers = time.monotonic()
            future = done.pop()
            return future, future.result()
        except BadInput, JobFailed:
            raise
        except KilledWorker as error:
            raise JobFailed(
                f"several Dask workers have died during the same task, the last one "
                f"{error.last_worker.address}; it may need more memory than they have, so give "
                "more --splits and --partitions"
            ) from None
        except Exception as error:
            if isinstance(error, CancelledError | OSError) or self._client.status != "running":
                raise JobFailed(
                    "the connection to the Dask scheduler was lost, or it has cancelled the job"
                ) from None
            raise JobFailed(
                f"Dask could not run the job ({type(error).__name__}: {error}); its scheduler and "
                "workers need the same Python, Dask and Accordant as this machine"
            ) from None

    def _check_workers(self) -> None:
        if self._client.nthreads():
            self._had_workers = time.monotonic()
        elif time.monotonic() - self._had_workers > NO_WORKERS_SECONDS:
            raise JobFailed(f"the Dask cluster has had no workers for {NO_WORKERS_SECONDS:g} s")


# --- on a worker -----------------------------------------------------------------------------


def _on_same_build(build: str, function: Callable[..., object], *inputs: object) -> object:
    """A worker may have joined since the client has compared them all."""
    if build != _BUILD:
        raise BadInput(
            f"the Dask worker {get_worker().address} has a different accordant: {_BUILD}\n"
            f"this is {build}; install the same version there"
        )
    return function(*inputs)


def _map(plan: Plan, inputs: list[Input]) -> _Result:
    with _scratch() as scratch:
        place = scratch / "map"
        printed = _do(plan, MapTask(inputs), place)
        paths = (partition_file(place, partition) for partition in range(plan.partitions))
        files = [path.read_bytes() if path.exists() else b"" for path in paths]
        remarks = _Remarks(printed, (place / WARNINGS).read_text("utf-8"))
        return _Result(files, remarks, _digest(files))


def _reduce(plan: Plan, partition: int, *shares: _File) -> _Result:
    with _scratch() as scratch:
        with partition_file(scratch, partition).open("wb") as file:
            file.writelines(share.content for share in shares)
        place = scratch / "reduce"
        printed = _do(plan, ReduceTask(partition, [scratch]), place)
        digest = _digest(share.digest for share in shares)
        return _Result([(place / RESULT).read_bytes()], _Remarks(printed, ""), digest)


def _digest(parts: Iterable[bytes]) -> bytes:
    return sha256(b"".join(sha256(part).digest() for part in parts)).digest()


def _file(number: int, result: _Result) -> _File:
    return _File(result.files[number], result.digest)


def _remarks(result: _Result) -> _Remarks:
    return result.remarks


@contextmanager
def _scratch() -> Iterator[Path]:
    """Give a task a directory, which Dask removes if the worker dies."""
    worker = get_worker()
    try:
        with tempfile.TemporaryDirectory(dir=worker.local_directory) as name:
            yield Path(name)
    except OSError as error:
        raise JobFailed(
            f"the Dask worker {worker.address} cannot work in {worker.local_directory}: "
            f"{error.strerror}; give it another --local-directory"
        ) from None


def _do(plan: Plan, task: MapTask | ReduceTask, place: Path) -> str:
    """Do a task in a new process, and return what that has printed."""
    worker = get_worker()
    key = worker.get_current_task()
    scratch = place.parent
    log = scratch / "log"

    def check_wanted() -> None:
        # Dask cannot stop the thread of a task whose client has gone; it only marks the task.
        state = worker.state.tasks.get(key)
        if state is None or state.state == "cancelled":
            raise Reschedule

    try:
        with log.open("ab") as file:
            process = JobProcess(plan, scratch, scratch / "activity", file.fileno(), check_wanted)
            with closing(process):
                process.do(task, place)
    except BadInput as error:
        raise BadInput(
            f"{error}\nThat was on the Dask worker {worker.address}. Each worker must have the job "
            "and the inputs at the same absolute paths as this machine, and the job's imports."
        ) from None
    except JobFailed as error:
        raise JobFailed(f"{_tail(log)}{error}, on the Dask worker {worker.address}") from None
    return _tail(log)


def _tail(log: Path) -> str:
    """Return the last lines of a log."""
    omitted = max(0, log.stat().st_size - MOST_PRINTED)
    with log.open("rb") as file:
        file.seek(omitted)
        text = file.read().decode("utf-8", "replace")
    if omitted:
        text = f"note: a task printed {omitted:,} more bytes before these\n{text}"
    return text.removesuffix("\n") + "\n" if text else ""
