"""A service on mapped tables, beside an adapter that was written by hand for the same tables.

    python -m benchmarks.mapped_tables [--rounds 7] [--seconds 0.5] [--fsync off] [--state ROWS]

It starts a PostgreSQL. Both sides reserve stock through the `Connection` that a node would use, in
short rounds that take turns. The adapter is `Right` in tests/services/checked/stock_sql.py. With
`--state`, it instead reads the whole state of so many rows, and reports the time and the memory.
"""

import argparse
import asyncio
import os
import resource
import sys
from collections.abc import Sequence
from contextlib import AsyncExitStack
from importlib import import_module
from pathlib import Path
from random import Random
from statistics import median
from tempfile import TemporaryDirectory
from time import perf_counter, process_time
from typing import Any, Final, NamedTuple
from uuid import uuid4

import psycopg
from accordant_runtime import Converted, Rows, Tables, make_cluster
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller, Connection
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.snapshots import Reading

from tests.servers.postgresql import PostgreSQL
from tests.services.checked import HERE, write_module

ADAPTER: Final = "python:tests.services.checked.stock_sql:Right"
ROWS: Final = 10_000


class Load(NamedTuple):
    """So many `nodes`, each with some `tasks`, reserve one of so many `items`."""

    nodes: int
    tasks: int
    items: int


LOADS: Final = (
    *(Load(1, 1, ROWS), Load(1, 8, ROWS), Load(8, 1, ROWS)),
    *(Load(1, 8, 1), Load(4, 2, 1), Load(8, 1, 1)),
)


def filled(server: Any, rows: int) -> str:
    """Return the URL of a new database with so many items, and as many holds."""
    url: str = server.database()
    numbers = f"FROM generate_series(0, {rows - 1}) AS n"
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute((HERE / "stock.sql").read_bytes())
        connection.execute(f"INSERT INTO stock SELECT n, 1000000000 {numbers}".encode())
        holds = f"INSERT INTO holds SELECT md5(n::text), n, 1, 'held' {numbers}"
        connection.execute(holds.encode())
        connection.execute("VACUUM ANALYZE")
    return url


def mapped(url: str) -> Tables:
    """Return the mapping of the adapter's tables."""
    sql = import_module("sqlalchemy")
    metadata = sql.MetaData()
    metadata.reflect(sql.create_engine(url.replace("postgresql:", "postgresql+psycopg:")))
    status = Converted("status", members={n: n.lower() for n in ("Held", "Sold", "Released")})
    return Tables(
        url,
        stock=Rows(metadata.tables["stock"], value="quantity"),
        deliveries=Rows(metadata.tables["deliveries"]),
        holds=Rows(metadata.tables["holds"], value={"status": status}),
        shipments=Rows(metadata.tables["shipments"], value="quantity"),
    ).waive("audit", "models")


async def rate(nodes: Sequence[Connection], load: Load, seconds: float) -> float:
    """Return the reservations per second."""
    random = Random(0)
    began = perf_counter()

    async def task(node: Connection) -> int:
        done = 0
        while perf_counter() < began + seconds:
            arguments = str(random.randrange(load.items)), uuid4().hex, 1
            if not await node.call("reserve", arguments):
                raise RuntimeError("a reservation was refused")
            done += 1
        return done

    counts = await asyncio.gather(*map(task, [*nodes] * load.tasks))
    return sum(counts) / (perf_counter() - began)


async def compare(
    service: Declaration, sides: Sequence[tuple[object, Load]], rounds: int, seconds: float
) -> str:
    """Return the median rates of two places under their loads, and the median of their ratios."""
    caller = Caller("n1", node_logger("n1", "error"))
    rates: list[list[float]] = [[] for _ in sides]
    async with AsyncExitStack() as stack:
        opened: list[list[Connection]] = [[] for _ in sides]
        for nodes, (place, load) in zip(opened, sides, strict=True):
            for _ in range(load.nodes):
                nodes.append(await places.connect(service, place, caller))
                stack.push_async_callback(nodes[-1].close)
        for _ in range(rounds + 1):
            for own, nodes, (_, load) in zip(rates, opened, sides, strict=True):
                own.append(await rate(nodes, load, seconds))
    first, second = (own[1:] for own in rates)  # the first round opens connections
    ratio = median(b / a for a, b in zip(first, second, strict=True))
    return f"{median(first):,.0f} | {median(second):,.0f} | {ratio:.2f}"


async def print_rates(server: Any, service: Declaration, rounds: int, seconds: float) -> None:
    """Print a row for each load, and one for ten times the rows."""
    os.environ["DATABASE_URL"] = filled(server, ROWS)
    small = mapped(filled(server, ROWS))
    print("| nodes | tasks of each | items | adapter, per s | mapped, per s | ratio |")
    for load in LOADS:
        found = await compare(service, [(ADAPTER, load), (small, load)], rounds, seconds)
        print(f"| {load.nodes} | {load.tasks} | {load.items:,} | {found} |", flush=True)
    sides = [(mapped(filled(server, rows)), Load(1, 1, rows)) for rows in (ROWS, 10 * ROWS)]
    print(f"mapped, with {ROWS:,} and {10 * ROWS:,} rows, and the ratio: ", end="")
    print(await compare(service, sides, rounds, seconds))


async def print_state(server: Any, service: Declaration, rows: int) -> None:
    """Print what it takes to read a state with so many rows in all."""
    tables = mapped(filled(server, rows // 2))
    began = process_time()
    code: Any = await places.read(Reading(service.module, service.name), tables)
    unit = 1 if sys.platform == "darwin" else 1024
    megabytes = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * unit / 1e6
    read = len(code.stock) + len(code.holds)
    print(f"{read:,} rows: {process_time() - began:.1f} s of CPU, at most {megabytes:.0f} MB")


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--seconds", type=float, default=0.5)
    parser.add_argument("--state", type=int, metavar="ROWS")
    parser.add_argument("--fsync", choices=["on", "off"], default="on")
    options = parser.parse_args()
    with TemporaryDirectory() as folder, PostgreSQL(fsync=options.fsync) as server:
        write_module("stock", Path(folder))
        sys.path.append(folder)
        module: Any = import_module("stock_module")
        service = Declaration(module, "Store", make_cluster(module, {}))
        if options.state:
            asyncio.run(print_state(server, service, options.state))
        else:
            asyncio.run(print_rates(server, service, options.rounds, options.seconds))


if __name__ == "__main__":
    main()
