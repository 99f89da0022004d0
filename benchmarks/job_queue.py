"""The job queue's service on PostgreSQL, against the same operations in SQL written by hand.

    python -m benchmarks.job_queue [--seconds 0.5] [--rounds 3] [--fsync off] [--backlog N]

Each task enqueues a job, claims one and records it, in three serializable and durable transactions.
The sides take turns, and the table has their median rates in jobs per second:

- `by hand`: one statement per operation on asyncio psycopg, in `connection.transaction()`.
- `autocommit`: the same without BEGIN and COMMIT, so one round trip per operation.
- `service`: the generated code, through the connection that a node uses.
- `node`: the same from a task of a node that `start` runs, with a request and an output per job.

It starts a server of its own, so PostgreSQL's programs must be on PATH.
"""

from __future__ import annotations

import argparse
import asyncio
import itertools
import logging
import statistics
import tempfile
import time
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, nullcontext, suppress
from pathlib import Path
from typing import Any

import psycopg
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.pipeline.modules import module_of
from accordant_runtime import start
from accordant_runtime.membership import make_cluster
from accordant_runtime.services.connection import Caller
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.places import connect

from tests.servers.postgresql import PostgreSQL

SPEC = Path(__file__).parents[1] / "specs" / "job_queue.accord"
DRIVER = """
request Work(job: Job)
output Done(job: Job) volatile
role Driver:
    async on request Work(job) by job:
        await Database.enqueue(job)
        let claimed = await Database.claim()
        if claimed is some (other, attempt): await Database.record(other, attempt, Paid)
        output Done(job)
"""
"""Replaces the spec's roles, whose workers sleep between two jobs."""

SIZES = 1000, 100_000
NOW = "(extract(epoch FROM clock_timestamp()) * 1000)::int8"
SCHEMA = """
    CREATE TABLE jobs (job text COLLATE "C" PRIMARY KEY, attempts int8 NOT NULL DEFAULT 0,
        leased int8 NOT NULL DEFAULT 0, result text);
    CREATE INDEX ON jobs (job) WHERE result IS NULL
"""
BY_HAND = {
    "enqueue": "INSERT INTO jobs (job) VALUES (%s) ON CONFLICT DO NOTHING",
    "claim": f"""UPDATE jobs SET attempts = attempts + 1, leased = {NOW} + 500 WHERE job = (
        SELECT job FROM jobs WHERE result IS NULL AND leased <= {NOW}
        ORDER BY job LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING job, attempts""",
    "record": "UPDATE jobs SET result = 'Paid' WHERE job = %s AND attempts = %s AND result IS NULL",
}

Work = Callable[[str], Awaitable[object]]
NAMES = (f"new{number:09}" for number in itertools.count())


def cycle(call: Callable[[str, Any], Awaitable[Any]], *outcome: object) -> Work:
    """Return the work of one job, in terms of a function that runs an operation."""

    async def work(job: str) -> None:
        await call("enqueue", (job,))
        if claimed := await call("claim", ()):
            await call("record", (*claimed, *outcome))

    return work


async def by_hand(stack: AsyncExitStack, url: str, size: int, autocommit: bool) -> Work:
    """Return the hand-written side, on a pool of connections."""
    pool: asyncio.LifoQueue[psycopg.AsyncConnection[Any]] = asyncio.LifoQueue()
    options = "-c default_transaction_isolation=serializable -c enable_seqscan=off"
    options += " -c enable_bitmapscan=off -c plan_cache_mode=force_generic_plan"
    for _ in range(size):
        one = await psycopg.AsyncConnection.connect(url, autocommit=True, options=options)
        pool.put_nowait(await stack.enter_async_context(one))
    turn = asyncio.Semaphore(size)  # which is fair, unlike the queue

    async def call(operation: str, arguments: Any) -> Any:
        async with turn:
            one = pool.get_nowait()
            try:
                while True:
                    with suppress(psycopg.errors.SerializationFailure):
                        async with nullcontext() if autocommit else one.transaction():
                            cursor = await one.execute(BY_HAND[operation], arguments, prepare=True)
                            return await cursor.fetchone() if operation == "claim" else None
            finally:
                pool.put_nowait(one)

    return cycle(call)


def fill(url: str, finished: int, backlog: int) -> None:
    """Give both schemas finished jobs, and open ones."""
    done, waiting = (f"generate_series(1, {count}) AS n" for count in (finished, backlog))
    with psycopg.connect(url, autocommit=True) as server:
        server.execute(SCHEMA)
        server.execute(f"INSERT INTO jobs SELECT 'done' || n, 1, 1, 'Paid' FROM {done}")
        server.execute(f"INSERT INTO jobs SELECT 'late' || n FROM {waiting}")
        for table, name, value, source in (
            ("attempts", "done", "1", done),
            ("leased", "done", "1", done),
            ("result", "done", '"Paid"', done),
            ("open", "late", "true", waiting),
        ):
            key = f"""'"{name}' || n || '"'"""
            rows = f"SELECT {key} || ' ', {key}, '{value}' FROM {source}"
            server.execute(f"INSERT INTO job_queue__database__{table} {rows}")
        server.execute("VACUUM ANALYZE")


async def rate(work: Work, tasks: int, seconds: float) -> float:
    """Return the jobs per second of so many tasks."""
    began, jobs = time.perf_counter(), itertools.count()

    async def task() -> None:
        while time.perf_counter() < began + seconds:
            await work(next(NAMES))
            next(jobs)

    await asyncio.gather(*(task() for _ in range(tasks)))
    return next(jobs) / (time.perf_counter() - began)


async def sides(
    stack: AsyncExitStack, module: Any, url: str, finished: int, options: argparse.Namespace
) -> dict[str, Work]:
    """Return all sides, on a database with so many finished jobs."""
    declaration = Declaration(module, "Database", make_cluster(module))
    connection = await connect(declaration, url, Caller("b", logging.getLogger(__name__)))
    stack.push_async_callback(connection.close)
    fill(url, finished, options.backlog)
    data = stack.enter_context(tempfile.TemporaryDirectory())
    node = await stack.enter_async_context(
        start(module, "d1", data=data, services={"Database": url}, log_level="error")
    )
    return {
        "by hand": await by_hand(stack, url, options.connections, False),
        "autocommit": await by_hand(stack, url, options.connections, True),
        "service": cycle(connection.call, module.Outcome.PAID),
        "node": lambda job: node.call(module.Work(job), module.Done, where=lambda o: o.job == job),
    }


async def measure(server: PostgreSQL, options: argparse.Namespace) -> None:
    """Print the table."""
    text = SPEC.read_text().partition("service Payments")[0] + DRIVER
    module = module_of(compile_source(Source(str(SPEC), text)).protocol)
    async with AsyncExitStack() as stack:
        sizes = {n: await sides(stack, module, server.database(), n, options) for n in SIZES}
        print("tasks  finished   by hand  autocommit   service  ratio      node  ratio")
        for tasks in (1, 50):
            rates: dict[tuple[int, str], list[float]] = {}
            for _, (size, works) in itertools.product(range(options.rounds), sizes.items()):
                for name, work in works.items():
                    found = await rate(work, tasks, options.seconds)
                    rates.setdefault((size, name), []).append(found)
            for size, works in sizes.items():
                hand, auto, service, node = (statistics.median(rates[size, n]) for n in works)
                print(
                    f"{tasks:5} {size:9,} {hand:9.0f} {auto:11.0f} {service:9.0f} "
                    f"{service / hand:6.2f} {node:9.0f} {node / hand:6.2f}"
                )


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=float, default=0.5, help="of each side's turn")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--connections", type=int, default=4, help="of the hand-written sides")
    parser.add_argument("--backlog", type=int, default=0, help="jobs that are open at first")
    parser.add_argument("--fsync", choices=("on", "off"), default="on", help="of the server")
    options = parser.parse_args()
    with PostgreSQL(fsync=options.fsync, max_connections=4 * options.connections + 20) as server:
        asyncio.run(measure(server, options))


if __name__ == "__main__":
    main()
