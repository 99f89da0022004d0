"""Time and disk writes of one change to a durable list, including its commit.

python -m benchmarks.lists [--size 100000]
"""

import argparse
import tempfile
import time
from pathlib import Path
from statistics import median
from typing import Any

from accordant.diagnostics import Source
from accordant.emit import emit
from accordant.frontend import compile_source
from accordant_runtime.cluster.faults.disk import written
from accordant_runtime.load import load
from accordant_runtime.storage.store import LOG, Identity, SqliteStore

SPEC = """\
protocol Lists
request Fill(size: int)
request Append
request Truncate
request Shift
role Node:
    durable log: list int
    on request Fill(size): log := [i for i in range(0, size)]
    on request Append: log += [len(log)]
    on request Truncate: log := log[:-1]
    on request Shift: log := log[1:]
"""
ROUNDS = 41


def measure(module: Any, size: int, data: Path) -> None:
    """Print the median CPU time of a step, and bytes of its commit, for each kind of change."""
    identity, cluster = (
        Identity("Lists", module.SPEC_SHA256, "n", "Node", ""),
        module.Cluster(("n",)),
    )
    store = SqliteStore(data, module, identity)
    store.commit(module.Node("n", cluster).request(module.Fill(size))[0].writes)
    store.close()
    start = time.process_time()
    store = SqliteStore(data, module, identity)
    node = module.Node("n", cluster, store.load())
    print(f"{size:7} reopen   {(time.process_time() - start) * 1e3:8.2f} ms")
    for name in "Append", "Truncate", "Shift":
        seconds, sizes = [], []
        for _ in range(ROUNDS):
            before, start = written(data / LOG), time.process_time()
            (persist,) = node.request(module.REQUESTS[name]())
            seconds.append(time.process_time() - start)
            store.commit(persist.writes)
            sizes.append(written(data / LOG) - before)
        print(f"{size:7} {name:8} {median(seconds) * 1e3:8.2f} ms {median(sizes):7} bytes")
    store.close()


def main() -> None:
    """Measure a list of 1,000 elements, and a long one."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--size", type=int, default=100_000)
    sizes = 1000, parser.parse_args().size
    protocol = compile_source(Source("lists.accord", SPEC)).protocol
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "lists.py")
        path.write_text(emit(protocol, spec_path="lists.accord", proved=False), "utf-8")
        for index, size in enumerate(sizes):
            measure(load(path), size, Path(folder, str(index)))


if __name__ == "__main__":
    main()
