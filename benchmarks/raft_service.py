"""A spec's service on Raft against an equal replicated class: calls per second, and their ratio.

Each side has three server processes. The service's callers are in a fourth process. Those of the
class are inside a replica, so they need no network to reach it, and are measured both on the leader
and on a follower. The sides take turns, and each figure is the median of the rounds.
"""

import argparse
import asyncio
import subprocess
import sys
import tempfile
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from functools import partial
from itertools import count
from pathlib import Path
from statistics import median
from time import perf_counter
from typing import Any

from accordant.emit import emit
from accordant.frontend import compile_file
from accordant_runtime import replicated
from accordant_runtime.cluster.cluster import Cluster
from accordant_runtime.host.config import read_config
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.host.process import run_as_processes_do
from accordant_runtime.load import load
from accordant_runtime.raft.administration import Administration
from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller
from accordant_runtime.services.declaration import Declaration

from benchmarks.ports import free_ports

SPEC = """\
protocol Ledger
opaque Key
request Go(key: Key)

service Accounts:
    balances: map Key to int

    operation add(key: Key, amount: int): int:
        balances[key] += amount
        return balances[key]
    operation get(key: Key): int = balances[key]

role Client:
    async on request Go(key):
        await Accounts.add(key, 1)
        await Accounts.get(key)
"""

Call = Callable[[str], Awaitable[object]]


class Accounts:
    """The service, as a class."""

    def __init__(self) -> None:
        self.balances: dict[str, int] = {}

    def add(self, key: str, amount: int) -> int:
        """Add to a balance, and return it."""
        self.balances[key] = self.balances.get(key, 0) + amount
        return self.balances[key]

    @replicated.read
    def get(self, key: str) -> int:
        """Return a balance."""
        return self.balances.get(key, 0)


async def rate(call: Call, tasks: int, keys: int, seconds: float) -> float:
    """Return the calls per second of so many tasks, each of which waits for its answers."""
    numbers, began = count(), perf_counter()

    async def work() -> None:
        while perf_counter() < began + seconds:
            await call(f"k{next(numbers) % keys}")

    await asyncio.gather(*(work() for _ in range(tasks)))
    return next(numbers) / (perf_counter() - began)


async def service(stack: AsyncExitStack, directory: Path) -> dict[str, Call]:
    """Start the servers, and return the operations."""
    (spec := directory / "ledger.accord").write_text(SPEC)
    path = spec.with_suffix(".py")
    path.write_text(emit(compile_file(spec).protocol, spec_path=spec.name, proved=False))
    app, module = f"service:{path}:Accounts", load(path)
    servers = Cluster("raft", data=directory / "service", app=app, trace=False, links=False)
    await stack.enter_async_context(servers)
    declaration = Declaration(module, "Accounts", module.Cluster(("Accounts",), ("c",)))
    caller = Caller("c", node_logger("c", "error"))
    connection = await places.connect(declaration, f"raft:{servers.layout.config}", caller)
    stack.push_async_callback(connection.close)
    return {
        "write": lambda key: connection.call("add", (key, 1)),
        "read": lambda key: connection.call("get", (key,)),
    }


def replica(id: str, directory: Path) -> Any:
    """Return the context manager of a replica of the class."""
    file = directory / "class.toml"
    return replicated.start(Accounts, id, file, directory / id, timeout=60, log_level="error")


async def class_(stack: AsyncExitStack, directory: Path) -> dict[str, Call]:
    """Start the replicas, of which s1 is in this process, and return the methods."""
    tables = (
        f'[nodes.s{number}]\nrole = "Server"\naddress = "127.0.0.1:{port}"\n'
        for number, port in enumerate(free_ports(3), 1)
    )
    (directory / "class.toml").write_text(f'protocol = "Raft"\n{"".join(tables)}')
    for id in ("s2", "s3"):
        command = [sys.executable, "-m", __spec__.name, "--replica", id, str(directory)]
        stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE))
    accounts = await stack.enter_async_context(replica("s1", directory))
    return {"write": partial(accounts.add, amount=1), "read": accounts.get}


async def compare(options: argparse.Namespace, directory: Path) -> None:
    """Print the table."""
    async with AsyncExitStack() as stack:
        ours, theirs = await service(stack, directory), await class_(stack, directory)
        administration = Administration(read_config(directory / "class.toml"))
        print(f"{'':26}{'service':>9}{'class, on leader':>22}{'class, on follower':>22}")
        filled = 0
        for keys in options.keys:
            for start in range(filled, keys, 2000):
                for side in (ours, theirs):
                    added = range(start, min(start + 2000, keys))
                    await asyncio.gather(*(side["write"](f"k{number}") for number in added))
            filled = keys
            rates: dict[tuple[str, int], dict[str, list[float]]] = {}
            for leader in ("s1", "s2") * options.rounds:
                await administration.transfer(leader)
                for kind, tasks in [(kind, tasks) for kind in ours for tasks in (1, 50)]:
                    for name, side in (("service", ours), (leader, theirs)):
                        found = await rate(side[kind], tasks, keys, options.seconds)
                        rates.setdefault((kind, tasks), {}).setdefault(name, []).append(found)
            for (kind, tasks), sides in rates.items():
                own, *others = (median(sides[name]) for name in ("service", "s1", "s2"))
                cells = "".join(f"{other:>14,.0f} ({own / other:5.2f})" for other in others)
                print(f"{keys:>7} keys, {tasks:2} x {kind:6}{own:>10,.0f}{cells}", flush=True)


def main() -> None:
    """Run the comparison, or one replica of the class until its input ends."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").split("\n")[0])
    parser.add_argument("--keys", type=int, nargs="+", default=[1000, 100_000])
    parser.add_argument("--seconds", type=float, default=0.3, help="of each measurement")
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--replica", nargs=2, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.replica:
        with replica(options.replica[0], Path(options.replica[1])):
            sys.stdin.read()
        return
    with tempfile.TemporaryDirectory() as directory:
        run_as_processes_do(compare(options, Path(directory)))


if __name__ == "__main__":
    main()
