"""The client's CPU time for a write of one row to PostgreSQL, compared with psycopg's.

    python -m benchmarks.calls [--rounds 7] [--rows 500] [--delay MILLISECONDS]

Each write waits for the one before it, so no two share a transaction. The time is that of all
threads. It starts a server of its own, so PostgreSQL's programs must be on PATH.
"""

import argparse
import asyncio
import tempfile
import time
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple
from uuid import uuid4

import psycopg
import uvloop
from accordant.emit import emit
from accordant.frontend import compile_file
from accordant_runtime import start
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.load import load
from accordant_runtime.membership import make_cluster
from accordant_runtime.services.connection import Caller
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.places import connect

from benchmarks.distance import add_delay, databases
from tests.servers.postgresql import PostgreSQL

SPEC = """\
protocol Keys
opaque Key
request Put(key: Key)
output Done(key: Key)

service Store:
    value: map Key to int
    operation put(key: Key): value[key] := 1

role Client:
    async on request Put(key):
        await Store.put(key)
        output Done(key)
"""
_PUT = "INSERT INTO keys VALUES (%s, 1) ON CONFLICT (key) DO UPDATE SET value = 1"


class Cost(NamedTuple):
    """The microseconds of one write: the `cpu` time of this process, and the `elapsed` time."""

    cpu: float
    elapsed: float


async def cost(write: Callable[[str], Awaitable[object]], rows: int) -> Cost:
    """Return the mean of so many writes."""
    keys = [str(uuid4()) for _ in range(rows)]
    used = time.process_time()
    began = time.perf_counter()
    for key in keys:
        await write(key)
    elapsed = time.perf_counter() - began
    return Cost((time.process_time() - used) / rows * 1e6, elapsed / rows * 1e6)


async def measure(database: Callable[[], str], directory: Path, rounds: int, rows: int) -> None:
    """Print the table. The sides take turns."""
    (directory / "keys.accord").write_text(SPEC)
    compiled = compile_file(directory / "keys.accord")
    (directory / "keys.py").write_text(
        emit(compiled.protocol, spec_path="keys.accord", proved=False)
    )
    module: Any = load(directory / "keys.py")
    url = database()
    async with AsyncExitStack() as stack:
        blocking = stack.enter_context(psycopg.connect(url))
        blocking.execute("CREATE TABLE keys (key text PRIMARY KEY, value int)")
        blocking.commit()
        waiting = await stack.enter_async_context(await psycopg.AsyncConnection.connect(url))
        declaration = Declaration(module, "Store", make_cluster(module))
        service = await connect(declaration, url, Caller("caller", node_logger("caller")))
        stack.push_async_callback(service.close)
        node = start(module, role="Client", services={"Store": url}, log_level="error")
        client = await stack.enter_async_context(node)

        async def put_blocking(key: str) -> None:
            blocking.execute(_PUT, (key,))
            blocking.commit()

        async def put_waiting(key: str) -> None:
            await waiting.execute(_PUT, (key,))
            await waiting.commit()

        sides: dict[str, Callable[[str], Awaitable[object]]] = {
            "psycopg's `Connection`": put_blocking,
            "psycopg's `AsyncConnection`": put_waiting,
            "an operation of a service": lambda key: service.call("put", (key,)),
            "a whole `call` of a node": lambda key: client.call(module.Put(key), module.Done),
        }
        turns = [[await cost(one, rows) for one in sides.values()] for _ in range(rounds)]
    print("| write | CPU, µs | times `Connection` | times `AsyncConnection` | elapsed, µs |")
    print("| --- | --- | --- | --- | --- |")
    for at, label in enumerate(sides):
        ratios = [f"{median(one[at].cpu / one[base].cpu for one in turns):.1f}" for base in (0, 1)]
        cpu, elapsed = map(median, zip(*(one[at] for one in turns), strict=True))
        print(f"| {label} | {cpu:.0f} | {' | '.join(ratios)} | {elapsed:.0f} |")


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--rows", type=int, default=500)
    add_delay(parser)
    options = parser.parse_args()
    with (
        PostgreSQL() as server,
        databases(server, options.delay) as database,
        tempfile.TemporaryDirectory() as directory,
        asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner,
    ):
        runner.run(measure(database, Path(directory), options.rounds, options.rows))


if __name__ == "__main__":
    main()
