"""The time and memory of `accordant audit`, for several numbers of rows.

    python -m benchmarks.audit [--rows 10000,100000]

The spec reserves stock, and has a claim that joins two tables. Of its rows in SQLite, three in four
are reservations, and most others are shipments. Each audit is a process of its own, and finds the
proof in the cache. Then one reservation is spoiled, and the smallest audit must find it.
"""

import argparse
import asyncio
import os
import sqlite3
import subprocess
import sys
from collections.abc import Iterable, Iterator
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import accordant
from accordant.pipeline.files.modules import module_of
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.membership import make_cluster
from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.sql.tables import tables_of

SPEC = Path(__file__).parents[1] / "tests" / "services" / "checked" / "stock.accord"


def rows_of(module: Any, count: int) -> Iterator[tuple[str, str, object]]:
    """Yield the variable, key and value of so many rows that satisfy the invariant."""
    items = max(count // 100, 1)
    holds = count * 3 // 4
    shipments = count - holds - items
    for number in range(items):
        yield "stock", f"item-{number}", 5
    for number in range(holds):
        status = module.Status.SOLD if number < shipments else module.Status.HELD
        yield "holds", f"order-{number}", module.Hold(f"item-{number % items}", 2, status)
    for number in range(shipments):
        yield "shipments", f"order-{number}", 2


def store(service: Declaration, path: Path, rows: Iterable[tuple[str, str, object]]) -> None:
    """Create the service's tables if necessary, and insert some rows."""

    async def create() -> None:
        caller = Caller("benchmark", node_logger("benchmark", "error"))
        await (await places.connect(service, f"sqlite:///{path}", caller)).close()

    asyncio.run(create())
    tables = tables_of(service)
    with closing(sqlite3.connect(path)) as file, file:
        for variable, key, value in rows:
            table = tables[variable]
            columns = table.id((key,)), *table.encode((key,), value)
            file.execute(f"INSERT INTO {table.name} (id, key, value) VALUES (?, ?, ?)", columns)


def audited(path: Path, expected: int) -> tuple[float, float]:
    """Return the CPU seconds and the peak megabytes of an audit with an `expected` exit code."""
    command = [sys.executable, "-m", "accordant", "audit", str(SPEC), "Store", f"sqlite:///{path}"]
    process = subprocess.Popen([*command, "--jobs", "1"], stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode != expected:
        raise SystemExit(f"the audit of {path.name} ended with {process.returncode}")
    unit = 1 if sys.platform == "darwin" else 1024
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss * unit / 1e6


def main() -> None:
    """Print a row for each number."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", default="10000,100000", help="numbers of rows")
    counts = sorted(map(int, parser.parse_args().rows.split(",")))
    module: Any = module_of(accordant.compile_file(SPEC).protocol)
    service = Declaration(module, "Store", make_cluster(module))
    with TemporaryDirectory() as directory:
        paths = {count: Path(directory) / f"{count}.db" for count in counts}
        for count, path in paths.items():
            store(service, path, rows_of(module, count))
        audited(paths[counts[0]], 0)  # proves the spec
        print("| rows | CPU seconds | peak MB |\n| --- | --- | --- |")
        for count, path in paths.items():
            seconds, megabytes = audited(path, 0)
            print(f"| {count:,} | {seconds:.1f} | {megabytes:.0f} |", flush=True)
        spoiled = "holds", "return", module.Hold("item-0", -3, module.Status.HELD)
        store(service, paths[counts[0]], [spoiled])
        audited(paths[counts[0]], 1)


if __name__ == "__main__":
    main()
