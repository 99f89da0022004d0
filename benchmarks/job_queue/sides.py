"""The queues that are compared. Each can be filled, and run by a worker process.

A job does nothing but enqueue its successor, so the backlog keeps its size, and each job that is
counted has cost one enqueue, one claim and one record of its end. All commits are durable.
"""

import asyncio
import logging
import tempfile
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import AsyncExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from uuid import uuid4

import psycopg
from accordant_runtime import start
from accordant_runtime.load import load
from accordant_runtime.membership import make_cluster
from accordant_runtime.services.connection import Caller
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.places import connect

from generated import job_queue

CONNECTIONS = 4
"""Of each process, for the sides that have a pool."""


@dataclass(frozen=True)
class Worker:
    """What a worker process is given. It calls `done` once for each job."""

    url: str
    concurrency: int
    done: Callable[[], None]


@dataclass(frozen=True)
class Side:
    """A queue. `work` returns only if it fails. `packages` are those that it imports."""

    fill: Callable[[str, int], Coroutine[Any, Any, None]]
    work: Callable[[Worker], Awaitable[None]]
    packages: tuple[str, ...] = ()


def _execute(url: str, *statements: str) -> None:
    with psycopg.connect(url, autocommit=True) as connection:
        for statement in statements:
            connection.execute(statement.encode())


# --- the bundled queue ---


def _node(role: str, folder: str, services: dict[str, object], **settings: int) -> Any:
    name, data = f"{role}-{uuid4()}", Path(folder) / role
    return start(
        job_queue,
        name,
        role=role,
        data=data,
        services=services,
        settings=settings,
        log_level="error",
    )


async def _fill_accordant(url: str, backlog: int) -> None:
    module = load(job_queue)
    declaration = Declaration(module, "Database", make_cluster(module))
    connection = await connect(declaration, url, Caller("filler", logging.getLogger(__name__)))
    for first in range(0, backlog, 1000):
        jobs = range(first, min(first + 1000, backlog))
        await asyncio.gather(*(connection.call("enqueue", (f"job-{n}",)) for n in jobs))
    await connection.close()


async def _work_accordant(worker: Worker) -> None:
    class Payments:
        async def charge(self, job: job_queue.Job) -> job_queue.Outcome:
            await front.call(job_queue.Enqueue(str(uuid4())), job_queue.Queued)
            worker.done()
            return job_queue.Outcome.PAID

    services: dict[str, object] = {"Database": worker.url, "Payments": Payments()}
    async with AsyncExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        front = await stack.enter_async_context(_node("Front", folder, services))
        node = _node("Worker", folder, services, concurrency=worker.concurrency)
        await stack.enter_async_context(node)
        await asyncio.Event().wait()


# --- by hand ---

_SCHEMA = """
    CREATE TABLE jobs (job text COLLATE "C" PRIMARY KEY, attempts int NOT NULL DEFAULT 0,
        due timestamptz NOT NULL DEFAULT clock_timestamp(), result text);
    CREATE INDEX ON jobs (due) WHERE result IS NULL
"""
_ENQUEUE = "INSERT INTO jobs (job) VALUES (%s) ON CONFLICT DO NOTHING"
_CLAIM = """
    UPDATE jobs SET attempts = attempts + 1, due = now() + interval '5 s' WHERE job = (
        SELECT job FROM jobs WHERE result IS NULL AND due <= now()
        ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING job
"""
_RECORD = "UPDATE jobs SET result = 'Paid' WHERE job = %s AND result IS NULL"


async def _fill_by_hand(url: str, backlog: int) -> None:
    jobs = f"SELECT 'job-' || n FROM generate_series(1, {backlog}) AS n"
    _execute(url, _SCHEMA, f"INSERT INTO jobs (job) {jobs}")


async def _work_by_hand(worker: Worker) -> None:
    """Run one prepared statement per operation, at READ COMMITTED and without batching."""
    pool: list[psycopg.AsyncConnection[Any]] = []
    for _ in range(CONNECTIONS):
        pool.append(await psycopg.AsyncConnection.connect(worker.url, autocommit=True))
    turn = asyncio.Semaphore(CONNECTIONS)

    async def run(statement: str, *arguments: object) -> Any:
        async with turn:
            connection = pool.pop()
            cursor = await connection.execute(statement.encode(), arguments, prepare=True)
            pool.append(connection)
            return await cursor.fetchone() if cursor.description else None

    async def task() -> None:
        while True:
            if claimed := await run(_CLAIM):
                await run(_ENQUEUE, str(uuid4()))
                worker.done()
                await run(_RECORD, *claimed)

    await asyncio.gather(*(task() for _ in range(worker.concurrency)))


# --- Procrastinate ---


def _procrastinate(url: str, done: Callable[[], None]) -> tuple[Any, Any]:
    import procrastinate

    connector = procrastinate.PsycopgConnector(
        conninfo=url, min_size=CONNECTIONS, max_size=CONNECTIONS
    )
    app = procrastinate.App(connector=connector)

    async def job() -> None:
        await task.defer_async()
        done()

    task = app.task(name="job")(job)
    return app, task


async def _fill_procrastinate(url: str, backlog: int) -> None:
    app, task = _procrastinate(url, lambda: None)
    async with app.open_async():
        await app.schema_manager.apply_schema_async()
        await task.batch_defer_async(*({} for _ in range(backlog)))


async def _work_procrastinate(worker: Worker) -> None:
    app, _ = _procrastinate(worker.url, worker.done)
    async with app.open_async():
        await app.run_worker_async(concurrency=worker.concurrency, install_signal_handlers=False)


# --- PgQueuer ---


async def _fill_pgqueuer(url: str, backlog: int) -> None:
    import asyncpg
    from pgqueuer import Queries

    connection = await asyncpg.connect(url)
    queries = Queries.from_asyncpg_connection(connection)
    await queries.install()
    jobs = range(backlog)
    await queries.enqueue(["job" for _ in jobs], [None for _ in jobs], [0 for _ in jobs])
    await connection.close()


async def _work_pgqueuer(worker: Worker) -> None:
    import asyncpg
    from pgqueuer import Queries, QueueManager

    pool = await asyncpg.create_pool(worker.url, min_size=CONNECTIONS, max_size=CONNECTIONS)
    queries = Queries.from_asyncpg_pool(pool)
    manager = QueueManager(queries)

    async def job(_: object) -> None:
        await queries.enqueue("job", None)
        worker.done()

    manager.entrypoint("job")(job)
    # Its own limit counts jobs until their ends are flushed, which would slow it. So it has none.
    await manager.run(batch_size=worker.concurrency)


SIDES = {
    "job_queue": Side(_fill_accordant, _work_accordant),
    "by hand": Side(_fill_by_hand, _work_by_hand),
    "Procrastinate": Side(_fill_procrastinate, _work_procrastinate, ("procrastinate",)),
    "PgQueuer": Side(_fill_pgqueuer, _work_pgqueuer, ("pgqueuer", "asyncpg")),
}
