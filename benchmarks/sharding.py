"""What sharding costs: routing a call, the keys that a new group moves, and a write during a move.

    python -m benchmarks.sharding [--keys 10000]

All services are SQLite files. Times are noisy, so the exit code does not depend on them.
"""

import argparse
import asyncio
import tempfile
import time
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from itertools import count
from pathlib import Path
from statistics import median
from typing import Any, Final

from accordant.frontend import compile_file
from accordant.pipeline.files.modules import module_of
from accordant_runtime import EmbeddedNode, HostOptions, start
from accordant_runtime.sharded import rebalancing
from accordant_runtime.sharded.command.folder import FolderStore
from accordant_runtime.sharded.command.layout import new_layout
from accordant_runtime.sharded.placement import SLOTS, moves, slot_and_page

GROUPS: Final = "a", "b", "c"
ROUNDS: Final = 15
CALLS: Final = 60
SPEC: Final = """\
protocol Table
opaque Group
opaque Key
request Put(group: Group, key: Key, value: int)
output Stored(key: Key)

service Store{by}:
    data: map Key to int
    operation put(key: Key, value: int): data[key] := value

role Writer:
    async on request Put(group, key, value) by key:
        await Store{index}.put(key, value)
        output Stored(key)
"""


def _writer(folder: Path, *, is_routed: bool) -> EmbeddedNode:
    spec = folder / "table.accord"
    place: object = f"sqlite:///{folder}/direct.db"
    spec.write_text(SPEC.format(by="", index=""))
    if is_routed:
        place = {group: f"sqlite:///{folder}/{group}.db" for group in GROUPS}
        spec.write_text(SPEC.format(by=" by Group", index="[group]"))
    module = module_of(compile_file(spec).protocol)
    options = HostOptions(submissions=False)
    return start(module, services={"Store": place}, options=options, log_level="error")


@asynccontextmanager
async def _store(folder: Path, slots: int) -> AsyncIterator[FolderStore]:
    folder.mkdir()
    async with FolderStore(folder, new_layout(slots=slots), 30) as client:
        await client.found()
        for group in GROUPS:
            await client.add(group, client.default_url(group))
        yield client


async def _costs(sides: Sequence[Callable[[int], Awaitable[object]]]) -> list[float]:
    """Return the CPU seconds of one call of each side, from alternating rounds."""
    rounds: list[list[float]] = [[] for _ in sides]
    numbers = count(1)
    for _ in range(ROUNDS):
        for side, times in zip(sides, rounds, strict=True):
            began = time.process_time()
            for _ in range(CALLS):
                await side(next(numbers))
            times.append((time.process_time() - began) / CALLS)
    return [median(times) for times in rounds]


async def routing(folder: Path) -> None:
    """Compare a write to a plain service with one to a group, and with the store's own put."""

    def writes(node: Any) -> Callable[[int], Awaitable[object]]:
        code = node.module
        return lambda n: node.call(code.Put(GROUPS[n % len(GROUPS)], f"k{n}", n), code.Stored)

    async with (
        _writer(folder, is_routed=False) as plain,
        _writer(folder, is_routed=True) as grouped,
        _store(folder / "routing", len(GROUPS)) as client,
    ):
        sides = writes(plain), writes(grouped), lambda n: client.put(f"k{n}", n)
        direct, routed, whole = await _costs(sides)
    print(f"a direct write: {direct * 1e6:.0f} µs of CPU")
    print(f"the same write, routed to a group: {routed / direct:.2f} times that")
    print(f"a put of the store, with its tests of owner and lock: {whole / direct:.2f} times that")


def movement(keys: int = 100_000, most: int = 100) -> None:
    """Add groups one by one, and count the keys in the slots that move."""
    sizes = Counter(slot_and_page(f"k{number}", SLOTS)[0] for number in range(keys))
    owners: dict[int, str | None] = dict.fromkeys(range(SLOTS))
    shares = []
    for n in range(1, most + 1):
        moved = moves(owners, [f"g{number}" for number in range(n)])
        owners.update(moved)
        shares.append(n * sum(sizes[slot] for slot in moved) / keys)
    print(f"the n-th group moves at most {max(shares):.2f}/n of {keys} keys, for n up to {most}")


async def waiting(folder: Path, keys: int) -> None:
    """Move a slot while a writer of each of its pages keeps writing."""
    async with _store(folder / "waiting", 1) as client:
        names = [f"k{number}" for number in range(keys)]
        for first in range(0, keys, 100):
            await asyncio.gather(*(client.put(name, 1) for name in names[first : first + 100]))
        waits: list[float] = []
        work: list[float] = []

        async def write(name: str) -> None:
            while not move.done():
                asked = time.monotonic()
                used = time.process_time()
                await client.put(name, 2)
                waits.append(time.monotonic() - asked)
                work.append(time.process_time() - used)
                await asyncio.sleep(0.1)

        one_of_each_page = {slot_and_page(name, 1)[1]: name for name in names}.values()
        began = time.monotonic()
        move = asyncio.create_task(rebalancing.move(client.session, 0, GROUPS[-1]))
        await asyncio.gather(move, *map(write, one_of_each_page))
        print(f"a slot with {keys} keys moves in {time.monotonic() - began:.1f} s")
        print(f"the slowest of {len(waits)} writes to it takes {max(waits):.2f} s")
        print(f"the process uses at most {max(work):.2f} s of CPU during one")
        began = time.monotonic()
        used = time.process_time()
        await client.backup(folder / "backup.jsonl")
        print(f"its backup takes {time.monotonic() - began:.1f} s")
        print(f"the process uses {time.process_time() - used:.1f} s of CPU for that")


def main() -> None:
    """Print all figures."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--keys", type=int, default=10_000, help="keys in the slot that moves")
    keys = parser.parse_args().keys
    with tempfile.TemporaryDirectory() as folder:
        asyncio.run(routing(Path(folder)))
        movement()
        asyncio.run(waiting(Path(folder), keys))


if __name__ == "__main__":
    main()
