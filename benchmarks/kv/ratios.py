"""`python -m benchmarks.kv.ratios`: three comparisons, each within one run on this machine.

- store: the key-value store against an earlier commit of this repository, and against etcd.
- class: a replicated counter with 50 callers against PySyncObj.
- partition: how long writes stop after a one-way partition of the leader, against after its death.

The systems take turns in each round, and the figures are medians over the rounds.
"""

import argparse
import asyncio
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from itertools import product
from pathlib import Path
from statistics import median
from typing import Final

from accordant_runtime import Cluster

from benchmarks.kv.__main__ import run_system, sync_time
from benchmarks.kv.load import LoadError, fill, first_write
from benchmarks.kv.systems import ROOT, Accordant, Etcd, PySyncObj, System
from benchmarks.kv.wires import Resp
from benchmarks.ports import free_ports

CALLERS: Final = 50
_SOONEST: Final = 0.1
"""No election is faster: a follower waits 150 ms from a heartbeat, which is at most 50 ms old."""
THIS: Final = "Accordant"
Rates = dict[str, dict[str, list[float]]]
"""By case and system, one per round."""


def table(title: str, rates: Rates) -> str:
    """Return the medians as Markdown, with this commit's rate divided by each other system's."""
    others = [name for name in next(iter(rates.values())) if name != THIS]
    rows = [[title, THIS, *(f"{name} (ratio)" for name in others)], ["---"] * (len(others) + 2)]
    for case, found in rates.items():
        own, theirs = median(found[THIS]), [median(found[name]) for name in others]
        rows.append([case, f"{own:,.0f}", *(f"{rate:,.0f} ({own / rate:.2f})" for rate in theirs)])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def store(options: argparse.Namespace, directory: Path) -> str:
    """Measure the store."""
    systems: dict[str, Callable[[], System]] = {THIS: lambda: Accordant(options.module)}
    if options.baseline:
        earlier = directory / "baseline"
        earlier.mkdir()
        archive = subprocess.check_output(["git", "archive", options.baseline], cwd=ROOT)
        subprocess.run(["tar", "-x"], input=archive, cwd=earlier, check=True)
        systems[options.baseline] = lambda: Accordant(earlier / "generated/raft.py", root=earlier)
    if version := Etcd.version():
        systems[f"etcd {version}"] = Etcd
    else:
        print("etcd is not installed, and left out")
    rates: Rates = defaultdict(lambda: defaultdict(list))
    for number, (_, name) in enumerate(product(range(options.rounds), systems)):
        system = systems[name]()
        system.name = name
        found = run_system(system, directory / str(number), options.seconds)
        for (operation, clients, pipeline), measured in found.items():
            rates[f"{operation}, {clients} clients, pipeline {pipeline}"][name].append(
                measured.rate
            )
    return table("requests per second", rates)


def _counters(system: str, directory: Path, seconds: float) -> Iterator[tuple[str, float]]:
    """Yield the rate of each case, with three processes of a system."""
    directory.mkdir()
    addresses = [f"127.0.0.1:{port}" for port in free_ports(3)]
    with ExitStack() as stack:
        nodes = []
        for n in "012":
            words = ["-m", "benchmarks.kv.counter_node", system, str(directory / n), n, *addresses]
            pipe = subprocess.PIPE
            node = subprocess.Popen([sys.executable, *words], stdin=pipe, stdout=pipe, cwd=ROOT)
            nodes.append(stack.enter_context(node))
            stack.callback(node.kill)

        def ask(node: subprocess.Popen[bytes], line: str) -> float:
            assert node.stdin is not None
            assert node.stdout is not None
            node.stdin.write(f"{line}\n".encode())
            node.stdin.flush()
            if not (answer := node.stdout.readline()):
                raise LoadError(f"a node of {system} has ended")
            return float(answer)

        for mode, place in product(("tasks", "threads"), ("leader", "follower")):
            deadline = time.monotonic() + 60
            while sum(leads := [ask(node, "leads") for node in nodes]) != 1:
                if time.monotonic() > deadline:
                    raise LoadError(f"{system} has no leader")
                time.sleep(0.1)
            node = nodes[leads.index(place == "leader")]
            yield f"{CALLERS} {mode} on the {place}", ask(node, f"{mode} {CALLERS} {seconds}")


def replicated_class(options: argparse.Namespace, directory: Path) -> str:
    """Measure a replicated counter."""
    systems = {THIS: THIS}
    if version := PySyncObj.version():
        systems |= {f"PySyncObj {version}": "PySyncObj", "PySyncObj, tuned": "tuned"}
    else:
        print("PySyncObj is not installed, and left out")
    rates: Rates = defaultdict(lambda: defaultdict(list))
    for number, (_, name) in enumerate(product(range(options.rounds), systems)):
        for case, rate in _counters(systems[name], directory / str(number), options.seconds):
            rates[case][name].append(rate)
    return table("calls per second", rates)


async def _outage(module: Path, directory: Path, kill: bool) -> float | None:
    """Return the seconds from a fault of the leader to a write; None if it missed the leader."""
    app = "accordant_runtime.kv.service:application"
    async with Cluster(module, data=directory, app=app, trace=False) as cluster:
        addresses = {
            id: (at.host, at.port) for id in cluster.members for at in [cluster.clients(id)]
        }
        await cluster.connected()
        for address in addresses.values():
            await fill(address, Resp)
        views = [await cluster.variables(id) for id in cluster.members]
        leader, term = views[0]["leads"], views[0]["term"]
        if leader is None or any((v["leads"], v["term"]) != (leader, term) for v in views):
            return None
        followers = [id for id in cluster.members if id != leader]
        began = time.perf_counter()
        if kill:
            await cluster.kill(leader)
        else:  # the leader can still send
            await asyncio.gather(*(cluster.clog(id, leader) for id in followers))
        await first_write([addresses[id] for id in followers], Resp, 30.0)
        seconds = time.perf_counter() - began
        return seconds if seconds >= _SOONEST else None


def partition(options: argparse.Namespace, directory: Path) -> str:
    """Measure both faults, each in a new cluster."""
    faults: Mapping[str, bool] = {"killed leader": True, "leader that cannot receive": False}
    times = defaultdict(list)
    for number, (_, name) in enumerate(product(range(options.rounds), faults)):
        for attempt in range(5):
            place = directory / f"{number}-{attempt}"
            if (seconds := asyncio.run(_outage(options.module, place, faults[name]))) is not None:
                times[name].append(seconds)
                break
        else:
            raise LoadError("the leader keeps changing by itself")
    killed = median(times["killed leader"])
    rows = (
        f"| {name} | {median(found):.2f} s | {max(found):.2f} s | {median(found) / killed:.2f} |"
        for name, found in times.items()
    )
    head = "| first write after | median | longest | ratio |", "| --- | --- | --- | --- |"
    return "\n".join([*head, *rows])


def main() -> int:
    """Print the tables; the exit code is 1 if a system has failed."""
    parts = {"store": store, "class": replicated_class, "partition": partition}
    parser = argparse.ArgumentParser(prog="python -m benchmarks.kv.ratios", description=__doc__)
    parser.add_argument("--only", choices=parts, action="append")
    parser.add_argument("--seconds", type=float, default=2.0, help="for each case")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--baseline", help="a commit to compare the store with")
    parser.add_argument("--module", type=Path, default=ROOT / "generated" / "raft.py")
    parser.add_argument("--data", type=Path, help="where the data of all systems lies")
    options, failed = parser.parse_args(), False
    for name in options.only or parts:
        with tempfile.TemporaryDirectory(dir=options.data, prefix="kv-") as directory:
            print(f"\n{name}: fdatasync takes {sync_time(Path(directory)) * 1000:.2f} ms")
            try:
                print("\n" + parts[name](options, Path(directory)), flush=True)
            except (LoadError, OSError, subprocess.CalledProcessError) as error:
                print(f"{name} has failed: {error}", file=sys.stderr)
                failed = True
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
