"""A whole run: from its request, by local workers or those of Dask, to its output file."""

import asyncio
import os
import tempfile
from collections.abc import Callable, Coroutine, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from accordant_common.cpus import usable_cpus
from accordant_common.workers.address import scheduler_address

from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.mapreduce.errors import BadInput, JobFailed
from accordant_runtime.mapreduce.inputs import divide, size_of
from accordant_runtime.mapreduce.job import digest_of, is_loading
from accordant_runtime.mapreduce.job_process import JobProcess
from accordant_runtime.mapreduce.options import SPLITS_PER_WORKER
from accordant_runtime.mapreduce.output import write_output
from accordant_runtime.mapreduce.plan import Finished, Input, MapTask, Plan, Progress
from accordant_runtime.mapreduce.request import Request
lazy from accordant_runtime.mapreduce.on_dask import connected, run_on_dask
lazy from accordant_runtime.mapreduce.running import Settings, run_job

_DASK_SPLIT_BYTES: Final = 64 << 20
_DASK_PARTITION_BYTES: Final = 256 << 20
"""Dask holds each task's result in memory, so the number of its tasks grows with the input."""


@dataclass(frozen=True, slots=True)
class Summary:
    """How many `keys` the output has, and from how many `files`.

    `killed` says in words which processes were killed because of `kills`.
    """

    keys: int
    files: int
    killed: str


def run(
    job: str | os.PathLike[str],
    inputs: str | os.PathLike[str] | Iterable[str | os.PathLike[str]],
    output: str | os.PathLike[str],
    *,
    workers: int | str | None = None,
    split_size: int | None = None,
    encoding: str | None = None,
    include_hidden: bool = False,
    splits: int | None = None,
    partitions: int | None = None,
    data: str | os.PathLike[str] | None = None,
    kills: int = 0,
    progress: Callable[[Progress], None] | None = None,
) -> Summary:
    """Run the functions of the Python file `job` over some files or directories.

    The file `output` gets one line of JSON for each key. It is replaced whole or not at all.

    - `workers` is a number of processes, by default one per core, or `"dask://HOST:PORT"`.
    - With `split_size`, `map` gets each file in parts of whole lines, of about so many bytes.
    - `encoding` is that of all inputs. By default it is UTF-8.
    - `include_hidden` also reads the names in a directory that begin with `.` or `_`.
    - `splits` and `partitions` are the numbers of map tasks and of reduce tasks.
    - `data` is a new directory, in which the working files and logs are kept.
    - `kills` is how many local processes to kill during the run, as a test.
    - `progress` is called now and then with the numbers of finished tasks.

    Warnings, and all that the job prints, go to standard error. Raises `BadInput` and `JobFailed`.
    """
    paths = [inputs] if isinstance(inputs, str | os.PathLike) else inputs
    request = Request(
        job=Path(job),
        inputs=[Path(one) for one in paths],
        output=Path(output),
        workers=workers,
        split_size=split_size,
        encoding=encoding,
        include_hidden=include_hidden,
        splits=splits,
        partitions=partitions,
        data=None if data is None else Path(data),
        kills=kills,
    )
    return carry_out(request, progress or (lambda _: None))


def carry_out(request: Request, show: Callable[[Progress], None]) -> Summary:
    """Run a job. Raises `BadInput` and `JobFailed`."""
    if is_loading():
        raise BadInput('a job that starts itself must do so under `if __name__ == "__main__":`')
    request.check()
    digest = digest_of(request.job)
    files = request.files()
    plan = Plan(
        request.job,
        partitions=1,  # until the workers are known
        encoding=request.encoding,
        split_size=request.split_size,
        job_digest=digest,
        cwd=Path.cwd(),
        combines=not request.as_example,
    )
    try:
        if not isinstance(request.workers, str):
            _try_to_load(plan)
        plan = plan._replace(job=request.job.absolute())
        with _directory(request.data) as directory:
            if isinstance(request.workers, str):
                finished = _on_dask(request, request.workers, plan, files, directory, show)
            else:
                workers = request.workers or usable_cpus()
                finished = _locally(request, workers, plan, files, directory, show)
            keys = write_output(request.output, finished.lines)
    except (ClusterFailure, TimeoutError) as error:
        raise JobFailed(f"the job's local cluster has failed: {error}") from None
    except BrokenPipeError:
        raise
    except OSError as error:
        place = error.filename or request.data or tempfile.gettempdir()
        raise BadInput(f"cannot use {place}: {error.strerror}") from None
    return Summary(keys, len(files), finished.killed)


def _try_to_load(plan: Plan) -> None:
    """Raise `BadInput` if the job cannot be loaded. None of its code runs in this process."""
    with _directory(None) as scratch, open(os.devnull, "wb") as nowhere:
        process = JobProcess(plan, scratch, scratch / "activity", nowhere.fileno())
        with closing(process):
            process.do(MapTask([]), scratch / "map")


@contextmanager
def _directory(data: Path | None) -> Iterator[Path]:
    if data is not None:
        data.mkdir(mode=0o700, parents=True, exist_ok=True)
        yield data.resolve()
        return
    with tempfile.TemporaryDirectory(prefix="accordant-", ignore_cleanup_errors=True) as name:
        yield Path(name)


def _locally(
    request: Request,
    workers: int,
    plan: Plan,
    files: Sequence[Input],
    directory: Path,
    show: Callable[[Progress], None],
) -> Finished:
    settings = Settings(
        plan._replace(partitions=request.partitions or workers),
        workers,
        request.splits or SPLITS_PER_WORKER * workers,
        request.kills,
        trace=request.data is not None,
    )
    return _finish(run_job(settings, files, directory, show))


def _on_dask(
    request: Request,
    address: str,
    plan: Plan,
    files: Sequence[Input],
    directory: Path,
    show: Callable[[Progress], None],
) -> Finished:
    size = sum(map(size_of, files))
    with connected(*scheduler_address(address)) as machines:
        threads = max(1, sum(machines.client.nthreads().values()))
        count = request.splits or max(SPLITS_PER_WORKER * threads, size // _DASK_SPLIT_BYTES)
        partitions = request.partitions or max(threads, size // _DASK_PARTITION_BYTES)
        splits = divide(files, count, plan.split_size)
        return run_on_dask(machines, plan._replace(partitions=partitions), splits, directory, show)


def _finish(work: Coroutine[Any, Any, Finished]) -> Finished:
    """Run a coroutine, also where this thread has an event loop already, as in a notebook."""
    if not _has_loop():
        return asyncio.run(work)
    with closing(asyncio.new_event_loop()) as loop, ThreadPoolExecutor(1) as thread:
        task = loop.create_task(work)
        try:
            return thread.submit(loop.run_until_complete, task).result()
        finally:
            loop.call_soon_threadsafe(task.cancel)  # after Ctrl-C it is still running


def _has_loop() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True
