"""The sharded store's puts and transfers beside plain SQL, with one and with four groups.

    python -m benchmarks.sharded_rates [--rounds 5] [--seconds 2] [--callers 16] [--keys 2000]
                                       [--delay MILLISECONDS]

It starts one PostgreSQL server, whose programs must be on PATH, with `fsync` on. Two client
processes have so many callers each. In plain SQL a caller has its own connection; a put is one
upsert, and a transfer is a transaction with two updates. The contestants take turns in each round,
and a ratio is the median of those within a round.
"""

import argparse
import asyncio
from collections.abc import Awaitable, Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import AsyncExitStack
from functools import partial
from multiprocessing import get_context
from random import randrange, sample
from statistics import median
from time import monotonic, process_time
from typing import Any, Final, NamedTuple
from uuid import uuid4

import psycopg
from accordant_runtime.sharded import AsyncStore
from accordant_runtime.sharded.waiting import each

from benchmarks.distance import add_delay, databases
from tests.servers.postgresql import PostgreSQL

PLAIN: Final = "plain SQL"
PROCESSES: Final = 2
OPERATIONS: Final = "put", "transfer", "transfer with an id"
RICH: Final = 10**9


class Work(NamedTuple):
    """How many operations a process has made per second, and its CPU seconds for each."""

    rate: float
    cpu: float


async def _in_sql(connection: Any, operation: str, one: str, other: str) -> None:
    if operation == "put":
        await connection.execute(
            "INSERT INTO accounts VALUES (%s, %s) "
            "ON CONFLICT (name) DO UPDATE SET balance = excluded.balance",
            [one, RICH + randrange(RICH)],
        )
        return
    async with connection.transaction():
        for name, change in sorted({one: -1, other: 1}.items()):  # which avoids deadlocks
            await connection.execute(
                "UPDATE accounts SET balance = balance + %s WHERE name = %s", [change, name]
            )


async def _in_store(store: AsyncStore, operation: str, one: str, other: str) -> None:
    if operation == "put":
        await store.put(one, RICH + randrange(RICH))
    else:
        id = None if operation == "transfer" else uuid4().hex
        assert await store.transfer(one, other, 1, id=id)


async def _client(name: str, url: str, options: argparse.Namespace, start: Any) -> dict[str, Work]:
    names = [f"k{number}" for number in range(options.keys)]
    callers: list[Callable[..., Awaitable[None]]] = []
    found = {}

    async def repeat(caller: Callable[..., Awaitable[None]], operation: str, end: float) -> int:
        done = 0
        while not done or monotonic() < end:
            await caller(operation, *sample(names, 2))
            done += 1
        return done

    async with AsyncExitStack() as stack:
        if name == PLAIN:
            for _ in range(options.callers):
                connection = await psycopg.AsyncConnection.connect(url, autocommit=True)
                callers.append(partial(_in_sql, await stack.enter_async_context(connection)))
        else:
            store = await stack.enter_async_context(AsyncStore(url))
            await each(store.get, names[:1000])  # which fills the cache of routes
            callers = [partial(_in_store, store) for _ in range(options.callers)]
        for operation in OPERATIONS:
            await asyncio.to_thread(start.wait)
            began = monotonic()
            used = process_time()
            end = began + options.seconds
            done = sum(await asyncio.gather(*(repeat(one, operation, end) for one in callers)))
            found[operation] = Work(done / (monotonic() - began), (process_time() - used) / done)
    return found


def client(name: str, url: str, options: argparse.Namespace, start: Any) -> dict[str, Work]:
    """Run each operation for a while, once all processes have reached the barrier `start`."""
    return asyncio.run(_client(name, url, options, start))


async def filled(database: Callable[[], str], keys: int) -> dict[str, str]:
    """Return the URL of each contestant, with its accounts."""
    urls = {PLAIN: database()}
    with psycopg.connect(urls[PLAIN]) as connection:
        connection.execute(
            "CREATE TABLE accounts (name text PRIMARY KEY, balance bigint CHECK (balance >= 0))"
        )
        connection.execute(
            "INSERT INTO accounts SELECT 'k' || n, %s FROM generate_series(0, %s) n", [RICH, keys]
        )
    for name, groups in {"1 group": "a", "4 groups": "abcd"}.items():
        urls[name] = database()
        async with AsyncStore(urls[name]) as store:
            await store.create(groups[0], database(), slots=min(keys, 256))
            for group in groups[1:]:
                await store.add(group, database())
            await each(partial(store.put, value=RICH), (f"k{number}" for number in range(keys)))
    return urls


def main() -> None:
    """Print a table."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=2)
    parser.add_argument("--callers", type=int, default=16)
    parser.add_argument("--keys", type=int, default=2000)
    add_delay(parser)
    options = parser.parse_args()
    context = get_context("spawn")
    with (
        PostgreSQL(fsync="on", max_connections=PROCESSES * options.callers + 30) as server,
        databases(server, options.delay) as database,
        context.Manager() as manager,
        ProcessPoolExecutor(PROCESSES, context) as pool,
    ):
        urls = asyncio.run(filled(database, options.keys))
        start = manager.Barrier(PROCESSES, timeout=300)
        rounds: dict[tuple[str, str], list[Work]] = {(o, n): [] for o in OPERATIONS for n in urls}
        for _ in range(options.rounds):
            for name, url in urls.items():
                jobs = [pool.submit(client, name, url, options, start) for _ in range(PROCESSES)]
                for operation in OPERATIONS:
                    rates, times = zip(*(job.result()[operation] for job in jobs), strict=True)
                    rounds[operation, name].append(Work(sum(rates), median(times)))
    print("| operation | on | per second | of plain SQL's rate | client's CPU ms for each |")
    print("| --- | --- | --- | --- | --- |")
    for (operation, name), works in rounds.items():
        pairs = zip(works, rounds[operation, PLAIN], strict=True)
        ratio = median(own.rate / plain.rate for own, plain in pairs)
        rate = median(one.rate for one in works)
        cpu = 1000 * median(one.cpu for one in works)
        print(f"| {operation} | {name} | {rate:,.0f} | {ratio:.2f} | {cpu:.2f} |")


if __name__ == "__main__":
    main()
