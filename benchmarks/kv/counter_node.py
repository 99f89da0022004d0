"""One replica of a counter: `python -m benchmarks.kv.counter_node SYSTEM DATA NUMBER ADDRESS...`.

It answers lines on standard input: `leads` with 0 or 1, and `MODE CALLERS SECONDS` with the calls
per second of so many callers in this process, each of which waits for its result. They are
`threads`, or `tasks` of asyncio; PySyncObj has callbacks in place of tasks.
"""

import asyncio
import os
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from queue import SimpleQueue
from time import perf_counter
from typing import Any

from accordant_runtime import replicated
from accordant_runtime.replicated.proxy import Proxy

Tasks = Callable[[int, float], list[int]]


class Counter:
    """The replicated class."""

    def __init__(self) -> None:
        self.n = 0

    def add(self, k: int) -> int:
        """Add, and return the sum."""
        self.n += k
        return self.n


def serve(leads: Callable[[], bool], add: Callable[[], int], tasks: Tasks) -> None:
    """Answer standard input. `tasks` runs callers until a time, and returns their results."""

    def caller(end: float) -> list[int]:
        results = []
        while perf_counter() < end:
            results.append(add())
        return results

    for line in sys.stdin:
        if line == "leads\n":
            print(int(leads()), flush=True)
            continue
        mode, callers, seconds = line.split()
        add()
        began = perf_counter()
        end = began + float(seconds)
        if mode == "tasks":
            results = tasks(int(callers), end)
        else:
            with ThreadPoolExecutor(int(callers)) as pool:
                results = [n for found in pool.map(caller, [end] * int(callers)) for n in found]
        rate = len(results) / (perf_counter() - began)
        if sorted(results) != list(range(min(results), min(results) + len(results))):
            raise SystemExit("a call was lost or repeated")
        print(rate, flush=True)


def accordant(data: str, number: int, addresses: list[str]) -> None:
    """Run with default settings."""
    cluster = {f"s{n}": address for n, address in enumerate(addresses)}
    runner = replicated.start(Counter, f"s{number}", cluster, data, timeout=60, log_level="error")

    async def callers(count: int, end: float) -> list[int]:
        results = []
        counter = Proxy(runner, blocks=False)

        async def caller() -> None:
            while perf_counter() < end:
                results.append(await counter.add(1))

        await asyncio.gather(*(caller() for _ in range(count)))
        return results

    with runner as counter:
        code: Any = runner.host.code
        serve(
            lambda: bool(code.leads == f"s{number}"),
            lambda: counter.add(1),
            lambda count, end: runner.run(lambda: callers(count, end)),
        )


def pysyncobj(data: str, number: int, addresses: list[str], **settings: float) -> None:
    """Run with a journal, which it does not sync."""
    library: Any = import_module("pysyncobj")
    conf = library.SyncObjConf(
        journalFile=f"{data}.journal", fullDumpFile=f"{data}.dump", **settings
    )

    class Synced(library.SyncObj):  # type: ignore[misc]  # PySyncObj is untyped
        n = 0

        @library.replicated  # type: ignore[untyped-decorator]  # the same
        def add(self, k: int) -> int:
            self.n += k
            return self.n

    own = addresses.pop(number)
    counter = Synced(own, addresses, conf)

    def callbacks(count: int, end: float) -> list[int]:
        results, ended = [], SimpleQueue[int]()

        def answered(result: int, error: int) -> None:
            results.append(result)
            if error or perf_counter() >= end:
                ended.put(error)
            else:
                counter.add(1, callback=answered)

        for _ in range(count):
            counter.add(1, callback=answered)
        if errors := {ended.get(timeout=60) for _ in range(count)} - {0}:
            raise SystemExit(f"calls failed: {errors}")
        return results

    serve(counter._isLeader, lambda: counter.add(1, sync=True, timeout=60), callbacks)
    os._exit(0)  # its thread would keep the process alive


def main() -> None:
    """Run until standard input ends."""
    system, data, number, *addresses = sys.argv[1:]
    if system == "Accordant":
        accordant(data, int(number), addresses)
    elif system == "PySyncObj":
        pysyncobj(data, int(number), addresses)
    else:  # by default it ticks every 50 ms, and sends entries every 100 ms
        pysyncobj(data, int(number), addresses, appendEntriesPeriod=0.001, autoTickPeriod=0.0005)


if __name__ == "__main__":
    main()
