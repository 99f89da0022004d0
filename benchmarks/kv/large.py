"""Three nodes with a large state: logs, memory, writes meanwhile, and restarts.

Some connections fill the store, 100 keys at a time. When half of it is there, one of them goes on
and clients begin to write one key at a time, until the store is full and every node has handed its
state over, and so shortened its log. Then all nodes are killed and started again.

    nice python -m benchmarks.kv.large [KEYS] [VALUE_BYTES]
"""

import asyncio
import os
import sys
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from random import Random
from time import perf_counter
from typing import Any, Final

import redis
import redis.asyncio
from accordant_runtime.cluster.cluster import Cluster

from benchmarks.kv.systems import ROOT

_PIPELINE: Final = 100
_FILLERS: Final = 4
_WRITERS: Final = 8
_REST: Final = 0.01
"""Seconds between a writer's commands."""


@dataclass(frozen=True, slots=True)
class Large:
    """What was measured, in bytes and seconds; every node has shortened its log."""

    state: int
    memory: int
    """Of the node that had most, at any time."""
    entries: int
    """In the longest log."""
    median: float
    slow: float
    """Of the writes meanwhile: the 99th percentile."""
    slowest: float
    restart: float
    """From the start of the processes until each has answered a read."""


class _Run:
    def __init__(self, cluster: Cluster, keys: int, size: int) -> None:
        self._cluster = cluster
        self._keys = keys
        self._size = size
        self._random = Random(1)
        self._clients: dict[str, Any] = {
            node: redis.asyncio.Redis(port=cluster.clients(node).port, socket_timeout=60)
            for node in cluster.members
        }
        self._memory = 0
        self._began = perf_counter()

    async def measure(self) -> Large:
        watching = asyncio.create_task(self._watch())
        half = self._keys // 2
        await self._fill(range(0, half, _PIPELINE), _FILLERS)
        taken = await self._write(range(half, self._keys, _PIPELINE))
        entries = max([i["raft_last"] - i["raft_base"] for i in await self._infos()])
        restart = await self._restart()
        watching.cancel()
        assert await self._clients[self._cluster.members[0]].dbsize() == self._keys
        return Large(
            state=self._keys * (self._size + len(self._key(0))),
            memory=self._memory,
            entries=entries,
            median=taken[len(taken) // 2],
            slow=taken[len(taken) * 99 // 100],
            slowest=taken[-1],
            restart=restart,
        )

    async def close(self) -> None:
        """Close all connections."""
        await asyncio.gather(*(client.aclose() for client in self._clients.values()))

    def _key(self, number: int) -> str:
        return f"key:{number:08}"

    async def _infos(self) -> list[dict[str, Any]]:
        return [await client.info("raft") for client in self._clients.values()]

    async def _leader(self) -> Any:
        while True:
            for client in self._clients.values():
                if (await client.info("raft"))["raft_state"] == "Leader":
                    return client
            await asyncio.sleep(0.05)

    async def _fill(self, firsts: Iterable[int], fillers: int) -> None:
        client, left = await self._leader(), iter(firsts)

        async def filler() -> None:
            for first in left:
                pipeline = client.pipeline(transaction=False)
                for number in range(first, min(first + _PIPELINE, self._keys)):
                    pipeline.set(self._key(number), os.urandom(self._size))
                await pipeline.execute()
                if first % (self._keys // 10) < _PIPELINE:
                    _say(f"{first:,} keys after {perf_counter() - self._began:.0f} s")

        await asyncio.gather(*(filler() for _ in range(fillers)))

    async def _write(self, firsts: range) -> list[float]:
        """Fill the rest, and write single keys meanwhile; return how long these writes took."""
        taken: list[float] = []
        bases = [info["raft_base"] for info in await self._infos()]
        enough, client = False, await self._leader()

        async def writer() -> None:
            while not enough:
                key = self._key(self._random.randrange(firsts.start))
                began = perf_counter()
                await client.set(key, os.urandom(self._size))
                taken.append(perf_counter() - began)
                await asyncio.sleep(_REST)

        writers = [asyncio.create_task(writer()) for _ in range(_WRITERS)]
        await self._fill(firsts, 1)
        while any(
            info["raft_base"] == base for info, base in zip(await self._infos(), bases, strict=True)
        ):
            await self._fill(range(0, 100 * _PIPELINE, _PIPELINE), 1)
        enough = True
        await asyncio.gather(*writers)
        return sorted(taken)

    async def _restart(self) -> float:
        members = self._cluster.members
        await asyncio.gather(*(self._cluster.kill(node) for node in members))
        began = perf_counter()
        await asyncio.gather(*(self._cluster.restart(node) for node in members))
        await asyncio.gather(*(self._answers(node) for node in members))
        return perf_counter() - began

    async def _answers(self, node: str) -> None:
        while True:
            try:
                if await self._clients[node].get(self._key(self._keys - 1)) is not None:
                    return
            except redis.RedisError:
                await asyncio.sleep(0.1)

    async def _watch(self) -> None:
        """Note how much memory the nodes have."""
        while True:
            for node in self._cluster.members:
                pid = self._cluster.process(node).pid
                if pid is not None:
                    self._memory = max(self._memory, _resident(pid))
            await asyncio.sleep(0.2)


def _resident(pid: int) -> int:
    try:
        pages = Path(f"/proc/{pid}/statm").read_text("ascii").split()[1]
    except OSError, IndexError:
        return 0
    return int(pages) * os.sysconf("SC_PAGE_SIZE")


def _say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


async def measure(keys: int, size: int, directory: Path) -> Large:
    """Measure a cluster whose data is in a directory."""
    async with Cluster(
        ROOT / "generated" / "raft.py",
        data=directory,
        app="accordant_runtime.kv.service:application",
        trace=False,
        links=False,
    ) as cluster:
        run = _Run(cluster, keys, size)
        try:
            return await run.measure()
        finally:
            await run.close()


def main(words: list[str]) -> None:
    """Measure with the number of keys and the size of values that the command line has."""
    keys, size = [*map(int, words), *(2_000_000, 1000)[len(words) :]]
    with tempfile.TemporaryDirectory() as directory:
        found = asyncio.run(measure(keys, size, Path(directory) / "cluster"))
    megabyte = 1_000_000
    print(f"{keys:,} keys, {found.state / megabyte:,.0f} MB")
    print(f"  memory of a node: {found.memory / megabyte:,.0f} MB at most")
    print(f"  entries in a log: {found.entries:,} at most")
    print(
        f"  a write while states are handed over: {found.median * 1000:.1f} ms, 99 of 100 within "
        f"{found.slow * 1000:.0f} ms, the slowest {found.slowest * 1000:.0f} ms"
    )
    print(f"  all nodes answer {found.restart:.1f} s after a start")


if __name__ == "__main__":
    main(sys.argv[1:])
