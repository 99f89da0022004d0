"""Throughput of fifo links as a share of that of default links, on three real nodes.

    python -m benchmarks.links [--in-flight 1,50,500] [--rounds 15] [--seconds 0.3] [--data DIR]

One spec (`links.accord`) is built with and without `network fifo`. Its request `Store` makes a
durable write on every node, and `Pass` makes none. Each node is a process, and the two clusters
take turns, so that changes in machine speed affect both alike. The ratios are medians over the
rounds: of requests per second, and of requests per CPU second of all nodes.
"""

import argparse
import asyncio
import tempfile
import time
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

from accordant.emit import emit
from accordant.frontend import compile_file
from accordant_runtime.cluster import Cluster
from accordant_runtime.contract import Message
from accordant_runtime.host.application import NoApplication, Node

SPEC = Path(__file__).with_suffix(".accord")
VALUE = b"v" * 100


class Clients(NoApplication):
    """Runs a round for a line on its client port; for an empty one, reports the CPU time."""

    stored_outputs = False

    async def start(self, node: Node) -> None:
        """Listen for the benchmark."""
        self._node, self._next, self._open = node, 0, 0
        host, _, port = str(node.clients_address).rpartition(":")
        self._server = await asyncio.start_server(self._serve, host, int(port))

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        words = (await reader.readline()).decode().split()
        answer = await self._round(*words) if words else time.process_time()
        writer.write(f"{answer}\n".encode())
        writer.close()

    async def _round(self, name: str, in_flight: str, seconds: str) -> str:
        self._make: Any = self._node.module.REQUESTS[name]
        self._idle, first, began = asyncio.Event(), self._next, time.perf_counter()
        self._end = began + float(seconds)
        for _ in range(int(in_flight)):
            self._request()
        await self._idle.wait()
        return f"{self._next - first} {time.perf_counter() - began}"

    def _request(self) -> None:
        self._node.request(self._make(self._next, VALUE))
        self._next += 1
        self._open += 1

    def output(self, output: Message) -> None:
        """Replace a finished request with a new one."""
        self._open -= 1
        if time.perf_counter() < self._end:
            self._request()
        elif not self._open:
            self._idle.set()

    async def stop(self) -> None:
        """Stop listening."""
        self._server.close()


class Rates(NamedTuple):
    """Requests per second, and per CPU second."""

    wall: float
    cpu: float


async def _ask(cluster: Cluster, node: str, line: str) -> list[float]:
    address = cluster.clients(node)
    reader, writer = await asyncio.open_connection(address.host, address.port)
    writer.write(f"{line}\n".encode())
    answer = await reader.readline()
    writer.close()
    return [float(word) for word in answer.split()]


async def _cpu(cluster: Cluster) -> float:
    return sum([(await _ask(cluster, node, ""))[0] for node in cluster.members])


async def measure(cluster: Cluster, name: str, in_flight: int, seconds: float) -> Rates:
    """Run one round on a cluster."""
    before = await _cpu(cluster)
    count, elapsed = await _ask(cluster, "l1", f"{name} {in_flight} {seconds}")
    return Rates(count / elapsed, count / (await _cpu(cluster) - before))


def build(folder: Path, name: str, declaration: str) -> Cluster:
    """Return a cluster, not yet started, of the spec with a network declaration."""
    spec = folder / f"{name}.accord"
    spec.write_text(f"{SPEC.read_text('utf-8')}\n{declaration}\n", "utf-8")
    module = spec.with_suffix(".py")
    module.write_text(emit(compile_file(spec).protocol, spec_path=spec.name, proved=False), "utf-8")
    app = "benchmarks.links:Clients"
    return Cluster(module, {"Follower": 2}, data=folder / name, app=app, trace=False, links=False)


async def compare(folder: Path, options: argparse.Namespace) -> None:
    """Print a line for each request and number in flight."""
    print("request  in flight  default/s     fifo/s  ratio  CPU ratio")
    async with build(folder, "plain", "") as plain, build(folder, "fifo", "network fifo") as fifo:
        for name in ("Pass", "Store"):
            for in_flight in map(int, options.in_flight.split(",")):
                arguments = name, in_flight, options.seconds
                rounds = [
                    (await measure(plain, *arguments), await measure(fifo, *arguments))
                    for _ in range(options.rounds)
                ]
                print(
                    f"{name:8} {in_flight:9} {median(a.wall for a, _ in rounds):10,.0f} "
                    f"{median(b.wall for _, b in rounds):10,.0f} "
                    f"{median(b.wall / a.wall for a, b in rounds):6.2f} "
                    f"{median(b.cpu / a.cpu for a, b in rounds):10.2f}",
                    flush=True,
                )


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--in-flight", default="1,50,500")
    parser.add_argument("--rounds", type=int, default=15)
    parser.add_argument("--seconds", type=float, default=0.3)
    parser.add_argument("--data", type=Path, help="a directory on the disk to measure")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(dir=options.data) as folder:
        asyncio.run(compare(Path(folder), options))


if __name__ == "__main__":
    main()
