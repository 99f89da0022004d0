"""CPU time of a request on a real node, with small collections and with ten times larger ones.

    python -m benchmarks.growth [--size 2000]

Two nodes are measured in alternating rounds, so that changes in machine speed affect both alike.
A ratio of medians should be near 1. Times are noisy, so the exit code does not depend on them;
`tests/host/test_growth.py` counts the work instead.
"""

import argparse
import asyncio
import tempfile
import time
from collections.abc import Iterator
from itertools import count
from pathlib import Path
from statistics import median
from typing import Any

from accordant.emit import emit
from accordant.frontend import compile_file
from accordant_runtime.contract import Message, Module
from accordant_runtime.host.application import NoApplication
from accordant_runtime.host.config import Address, ClusterConfig, NodeConfig
from accordant_runtime.host.host import Host
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.load import load

SPEC = Path(__file__).with_suffix(".accord")
IN_FLIGHT, ROUNDS = 16, 41


class Backlog(NoApplication):
    """Never takes an output, so all of them stay stored."""

    stored_outputs = True

    def output(self, output: Message) -> Any:
        """Return a future that is never done."""
        return asyncio.Future()


def node(module: Module, data: Path) -> Host:
    """Return a single node with its data in `data`."""
    nodes = {"n1": NodeConfig("n1", "Node", Address("127.0.0.1", 0))}
    config = ClusterConfig(module.PROTOCOL, nodes)
    return Host(module, "n1", config, data, Backlog(), logger=node_logger("n1", "error"))


async def send(host: Host, name: str, numbers: Iterator[int], many: int) -> float:
    """Make `many` concurrent requests with new items; return the CPU seconds per request."""
    make, start = host.module.REQUESTS[name], time.process_time()
    await asyncio.gather(*(host.request(make(f"item-{next(numbers):08}")) for _ in range(many)))
    return (time.process_time() - start) / many


async def measure(module: Module, name: str, size: int, data: Path) -> tuple[float, float]:
    """Return the median CPU seconds per request at `size` elements, and at ten times as many."""
    numbers = count()
    async with node(module, data / "small") as small, node(module, data / "large") as large:
        times: dict[Host, list[float]] = {small: [], large: []}
        await send(small, name, numbers, size)
        await send(large, name, numbers, 10 * size)
        for _ in range(ROUNDS):
            for host, found in times.items():
                found.append(await send(host, name, numbers, IN_FLIGHT))
    return median(times[small]), median(times[large])


def main() -> None:
    """Print a line for each kind of collection."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--size", type=int, default=2000)
    size = parser.parse_args().size
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "growth.py")
        text = emit(compile_file(SPEC).protocol, spec_path=SPEC.name, proved=False)
        path.write_text(text, "utf-8")
        module = load(path)
        print(f"{'µs per request':14} {size:8} {10 * size:8}  ratio")
        for name in module.REQUESTS:
            small, large = asyncio.run(measure(module, name, size, Path(folder, name)))
            print(f"{name:14} {small * 1e6:8.1f} {large * 1e6:8.1f} {large / small:6.2f}")


if __name__ == "__main__":
    main()
