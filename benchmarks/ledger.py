"""The time of a call on a long list in a service's map, divided by that on a short one.

    python -m benchmarks.ledger [--database postgresql://…] [--size 100000] [--rounds 201]

The short lists are in the same service. Calls on both take turns, and each figure is the median.
"""

import argparse
import asyncio
import tempfile
from contextlib import AsyncExitStack
from pathlib import Path
from statistics import median
from time import perf_counter

from accordant.emit import emit
from accordant.frontend import compile_file
from accordant_runtime.cluster.cluster import Cluster
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.load import load
from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller, Connection
from accordant_runtime.services.declaration import Declaration

SPEC = """\
protocol Ledger
opaque Customer
record Entry(amount: int, number: int)
request Go(customer: Customer)

service Books:
    ledger: map Customer to list Entry

    operation fill(c: Customer, count: int): ledger[c] += [Entry(1, n) for n in range(count)]
    operation append(c: Customer): ledger[c].append(Entry(1, 0))
    operation length(c: Customer): int = len(ledger[c])
    operation element(c: Customer): option Entry = some ledger[c][5] if len(ledger[c]) > 5 else none
    operation page(c: Customer): list Entry = ledger[c][-20:]

role Client:
    async on request Go(c):
        await Books.fill(c, 1)
        await Books.append(c)
        await Books.length(c)
        await Books.element(c)
        await Books.page(c)
"""
SHORT = {"append": 10, "length": 10, "element": 10, "page": 20}
"""The length of the short lists for each operation. A page needs 20 entries to be full."""


async def measure(name: str, connection: Connection, size: int, rounds: int) -> None:
    """Print the times of each operation on one place."""

    async def milliseconds(operation: str, customer: str) -> float:
        began = perf_counter()
        await connection.call(operation, (customer,))
        return (perf_counter() - began) * 1e3

    for filled in range(0, size, 2000):
        await connection.call("fill", ("long", min(size - filled, 2000)))
    for operation, length in SHORT.items():
        customers = [f"{operation} {number}" for number in range(rounds)]
        await asyncio.gather(*(connection.call("fill", (one, length)) for one in customers))
        times = [
            (await milliseconds(operation, one), await milliseconds(operation, "long"))
            for one in customers
        ]
        short, long = map(median, zip(*times, strict=True))
        print(f"{name:10} {operation:8} {short:6.2f} ms {long:6.2f} ms  ratio {long / short:.2f}")


async def run(directory: Path, database: str | None, size: int, rounds: int) -> None:
    """Measure SQLite, PostgreSQL if there is a URL, and three Raft servers."""
    spec = directory / "ledger.accord"
    spec.write_text(SPEC)
    path = spec.with_suffix(".py")
    path.write_text(emit(compile_file(spec).protocol, spec_path=spec.name, proved=False))
    module = load(path)
    declaration = Declaration(module, "Books", module.Cluster(("Books",), ("c",)))
    urls = {"SQLite": f"sqlite:///{directory}/ledger.db", "PostgreSQL": database}
    for name in *filter(urls.get, urls), "Raft":
        async with AsyncExitStack() as stack:
            url = urls.get(name)
            if url is None:
                app = f"service:{path}:Books"
                servers = Cluster(
                    "raft", data=directory / "raft", app=app, trace=False, links=False
                )
                await stack.enter_async_context(servers)
                url = f"raft:{servers.layout.config}"
            caller = Caller("c", node_logger("c", "error"))
            connection = await places.connect(declaration, url, caller)
            stack.push_async_callback(connection.close)
            await measure(name, connection, size, rounds)


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--database", help="the URL of an empty database in PostgreSQL")
    parser.add_argument("--size", type=int, default=100_000)
    parser.add_argument("--rounds", type=int, default=201)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        asyncio.run(run(Path(folder), options.database, options.size, options.rounds))


if __name__ == "__main__":
    main()
