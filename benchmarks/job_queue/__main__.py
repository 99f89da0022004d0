"""The bundled job queue on PostgreSQL, beside SQL written by hand and released Python queues.

    python -m benchmarks.job_queue [--seconds 3] [--rounds 3] [--backlog N] [--processes N]
                                   [--delay MILLISECONDS]

Each job enqueues another, so the backlog keeps its size. The sides take turns, and the table has
their medians: jobs per second; milliseconds of CPU time per job, of the workers and the server
together; and the resident memory of the largest worker.

It starts a server of its own, so PostgreSQL's programs must be on PATH. Procrastinate and PgQueuer
take part if they are installed: `pip install procrastinate pgqueuer asyncpg`.
"""

import argparse
import asyncio
import itertools
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack, suppress
from importlib.util import find_spec
from typing import NamedTuple

import psutil
import psycopg

from benchmarks.distance import add_delay, databases
from benchmarks.job_queue.sides import SIDES
from tests.servers.postgresql import PostgreSQL


class Turn(NamedTuple):
    """What one side has achieved in one turn."""

    rate: float
    cpu_milliseconds: float
    megabytes: float


def cpu_seconds() -> float:
    """Return the CPU time of the processes that the benchmark has started, and of theirs."""
    total = 0.0
    for process in psutil.Process().children(recursive=True):
        with suppress(psutil.NoSuchProcess):  # its parent has its time now
            times = process.cpu_times()
            total += times.user + times.system + times.children_user + times.children_system
    return total


def answer(worker: subprocess.Popen[str]) -> str:
    """Return a worker's next line."""
    assert worker.stdout is not None
    if not (line := worker.stdout.readline()):
        raise SystemExit("a worker has failed")
    return line


def jobs_done(workers: list[subprocess.Popen[str]]) -> int:
    """Return how many jobs the workers have done so far."""
    for worker in workers:
        print(file=worker.stdin, flush=True)
    return sum(int(answer(worker)) for worker in workers)


def turn(side: str, url: str, processes: int, options: argparse.Namespace) -> Turn:
    """Run one side, and measure it once all of its processes work."""
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute("VACUUM ANALYZE")
    command = [sys.executable, "-m", "benchmarks.job_queue.worker", side, url]
    command.append(str(options.concurrency))
    with ExitStack() as stack:
        environment = {**os.environ, "TMPDIR": stack.enter_context(tempfile.TemporaryDirectory())}
        workers = []
        for _ in range(processes):
            worker = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment
            )
            workers.append(stack.enter_context(worker))
        for worker in workers:
            answer(worker)
        time.sleep(options.seconds / 4)
        before = jobs_done(workers)
        cpu_before = cpu_seconds()
        began = time.perf_counter()
        time.sleep(options.seconds)
        jobs = jobs_done(workers) - before
        seconds = time.perf_counter() - began
        cpu = cpu_seconds() - cpu_before
        memory = max(psutil.Process(worker.pid).memory_info().rss for worker in workers)
    return Turn(jobs / seconds, 1000 * cpu / max(jobs, 1), memory / 1e6)


def measure(database: Callable[[], str], sides: list[str], options: argparse.Namespace) -> None:
    """Print the table."""
    backlogs = options.backlog or [1000, 100_000]
    urls = {pair: database() for pair in itertools.product(backlogs, sides)}
    for (backlog, side), url in urls.items():
        asyncio.run(SIDES[side].fill(url, backlog))
    print("processes   backlog  side            jobs/s  CPU ms/job    MB")
    for processes in options.processes or [1, 4]:
        turns = defaultdict[tuple[int, str], list[Turn]](list)
        for _, ((backlog, side), url) in itertools.product(range(options.rounds), urls.items()):
            turns[backlog, side].append(turn(side, url, processes, options))
        for (backlog, side), found in turns.items():
            rate, cpu, memory = map(statistics.median, zip(*found, strict=True))
            print(f"{processes:9} {backlog:9,}  {side:14} {rate:7.0f} {cpu:11.2f} {memory:5.0f}")


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=float, default=3, help="of each side's turn")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--backlog", type=int, action="append", help="default: 1000 and 100000")
    parser.add_argument("--processes", type=int, action="append", help="default: 1 and 4")
    parser.add_argument("--concurrency", type=int, default=50, help="jobs at once in a process")
    parser.add_argument("--side", choices=SIDES, action="append", help="default: all")
    parser.add_argument("--fsync", choices=("on", "off"), default="on", help="of the server")
    add_delay(parser)
    options = parser.parse_args()
    sides = []
    for side in options.side or SIDES:
        if all(map(find_spec, SIDES[side].packages)):
            sides.append(side)
        else:
            print(f"{side} is left out: pip install {' '.join(SIDES[side].packages)}")
    with PostgreSQL(fsync=options.fsync) as server, databases(server, options.delay) as database:
        measure(database, sides, options)


if __name__ == "__main__":
    main()
