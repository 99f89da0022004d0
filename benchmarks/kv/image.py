"""How long a state takes to write and to read back, and how long the node stops for it.

A machine with many keys goes on applying batches, one a turn of the event loop, while its image is
written. Times are the processor's, so that other programs on the machine do not count.

    python -m benchmarks.kv.image [KEYS]
"""

import asyncio
import os
import sys
from itertools import pairwise
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from time import process_time
from types import SimpleNamespace
from typing import Any, cast

from accordant_runtime.host.application import Node
from accordant_runtime.host.process import run_as_processes_do
from accordant_runtime.kv import snapshots
from accordant_runtime.kv.machine import Machine
from accordant_runtime.kv.options import Options
from accordant_runtime.kv.snapshot_format import files_of, read
from accordant_runtime.replicated.log.batch import Header, pack
from accordant_runtime.replicated.log.compaction import Compactor
from accordant_runtime.replicated.log.loading import Loading
from accordant_runtime.replicated.log.snapshot_files import Files

from generated import raft

KEYS = 1_000_000
VALUE_BYTES = 64
COMMANDS = 20


def _key(number: int) -> bytes:
    return b"key:%012d" % number


async def measure(count: int, directory: Path) -> None:
    """Write the state of a machine with `count` keys, and read it again."""
    machine, random = Machine(), Random(1)
    for number in range(count):
        machine.keys.put(_key(number), os.urandom(VALUE_BYTES))
    machine.index = 1
    kept: list[Any] = []
    loop = asyncio.get_running_loop()

    def request(asked: Any) -> asyncio.Future[bool]:
        kept.append(asked)
        future: asyncio.Future[bool] = loop.create_future()
        future.set_result(True)
        return future

    node = cast(Node, SimpleNamespace(module=raft, request=request))
    files = Files(directory, lambda peer, body: False)
    keeper = Compactor(node, loop, Options(log_bytes=1), files, snapshots)
    keeper.grow(machine, 1)  # there is a log now
    times = [process_time()]
    keeper.grow(machine, 1)  # the next entry begins the image
    times.append(process_time())
    while not kept:
        index = machine.index + 1
        changes = [
            [b"SET", _key(random.randrange(count)), bytes(VALUE_BYTES)] for _ in range(COMMANDS)
        ]
        machine.apply(index, pack(Header("s1", 1, index, index, index), changes))
        await asyncio.sleep(0)
        times.append(process_time())
    keeper.stop()
    stops = sorted((later - earlier) * 1000 for earlier, later in pairwise(times))
    state = kept[0].state
    size = sum(file.size for file in files_of(state)) or len(state)
    print(f"{count:,} keys: {size:,} bytes, while {len(stops) - 1:,} batches were applied")
    longest = ", ".join(f"{stop:.0f}" for stop in reversed(stops[-3:]))
    print(f"  longest turns of the event loop: {longest} ms")
    began = process_time()
    if files_of(state):
        ended: asyncio.Future[None] = loop.create_future()
        Loading(
            state,
            files,
            lambda _: None,
            print,
            lambda: ended.set_result(None),
            ended.set_exception,
            snapshots,
        )
        await ended
    else:  # a small snapshot is one value
        read(state)
    print(f"  read back in {process_time() - began:.2f} s")


def main() -> None:
    """Measure with the number of keys that the command line says."""
    count = int(sys.argv[1]) if len(sys.argv) > 1 else KEYS
    with TemporaryDirectory() as directory:
        run_as_processes_do(measure(count, Path(directory)))


if __name__ == "__main__":
    main()
