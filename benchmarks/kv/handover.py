"""How long the nodes stop for a large state that is handed over, and whether they elect for it.

Three nodes of the key-value service hold a state of some size, while a client writes small values.
They hand the state over again and again, and in the end one that was away is sent it. The longest
turns of each node's event loop are shown, and how often there was another term.

    python -m benchmarks.kv.handover [MEGABYTES] [VALUE_BYTES] [--trace]
"""

import asyncio
import os
import sys
import tempfile
from pathlib import Path
from time import perf_counter, thread_time
from typing import Any, Final

import redis
import redis.asyncio
from accordant_runtime.cluster.cluster import Cluster
from accordant_runtime.host.application import Node
from accordant_runtime.kv.options import Options
from accordant_runtime.kv.service import KeyValue

from benchmarks.kv.systems import ROOT

_DIRECTORY: Final = "HANDOVER_TURNS"
_TICK: Final = 0.001
_LONG: Final = 0.02
_HANDOVERS: Final = 3


class Watched(KeyValue):
    """The service, and what notes in a file how long the event loop has not turned."""

    async def start(self, node: Node) -> None:
        """Begin to watch as well."""
        await super().start(node)
        self._turns = (Path(os.environ[_DIRECTORY]) / node.id).open("a", buffering=1)
        self._last = perf_counter(), thread_time()
        self._watch()

    def _watch(self) -> None:
        now, last = (perf_counter(), thread_time()), self._last
        if now[0] - last[0] > _LONG:
            self._turns.write(f"{(now[0] - last[0]) * 1000:.0f} {(now[1] - last[1]) * 1000:.0f}\n")
        self._last = now
        self._watching = self.loop.call_later(_TICK, self._watch)

    async def stop(self) -> None:
        """End."""
        self._watching.cancel()
        self._turns.close()
        await super().stop()


def application() -> KeyValue:
    """Return a service that hands its state over often."""
    return Watched(Options(log_bytes=8 * 1024 * 1024, log_factor=0.2, patience=60.0))


class _Run:
    def __init__(self, cluster: Cluster, turns: Path) -> None:
        self._cluster = cluster
        self._turns = turns
        self._enough = False
        self._clients: dict[str, Any] = {
            node: redis.asyncio.Redis(port=cluster.clients(node).port, socket_timeout=200)
            for node in cluster.members
        }

    async def info(self, node: str) -> dict[str, Any]:
        info: dict[str, Any] = await self._clients[node].info("raft")
        return info

    async def leader(self) -> str:
        while True:
            up = [n for n in self._cluster.members if self._cluster.process(n).state == "up"]
            for node in up:
                if (await self.info(node))["raft_state"] == "Leader":
                    return node
            await asyncio.sleep(0.1)

    async def fill(self, keys: int, size: int) -> None:
        client = self._clients[await self.leader()]
        for first in range(0, keys, 100):
            await client.mset({f"key:{n}": os.urandom(size) for n in range(first, first + 100)})

    async def write(self, node: str) -> None:
        """Write small values until it is enough."""
        number = 0
        while not self._enough:
            number += 1
            await self._clients[node].set(f"small:{number % 1000}", os.urandom(10_000))

    async def during(self, what: str, nodes: list[str], until: Any) -> None:
        """Tell what happens while clients write, until something is so."""
        for path in self._turns.iterdir():
            path.write_text("")
        leader = await self.leader()
        self._term = (await self.info(leader))["raft_term"]
        self._enough = False
        writers = [asyncio.create_task(self.write(leader)) for _ in range(4)]
        began = perf_counter()
        await until()
        took = perf_counter() - began
        self._enough = True
        await asyncio.gather(*writers)
        terms = (await self.info(await self.leader()))["raft_term"] - self._term
        print(f"{what}: {took:.1f} s, {terms} more terms; longest turns in ms:")
        for node in nodes:
            lines = (self._turns / node).read_text().splitlines()
            turns = sorted((tuple(map(int, line.split())) for line in lines), reverse=True)
            shown = ", ".join(f"{wall} ({cpu})" for wall, cpu in turns[:6])
            print(f"  {node}{' (leader)' if node == leader else ''}: {shown}", flush=True)

    async def handed_over(self) -> None:
        """Wait until all nodes have handed their state over some times."""
        nodes = self._cluster.members
        for _ in range(_HANDOVERS):
            bases = {node: (await self.info(node))["raft_base"] for node in nodes}
            for node in nodes:
                while (await self.info(node))["raft_base"] == bases[node]:
                    await asyncio.sleep(0.1)

    async def measure(self, megabytes: int, size: int) -> None:
        cluster = self._cluster
        await self.fill(megabytes * 1_000_000 // size, size)
        nodes = list(cluster.members)
        await self.during("handing over", nodes, self.handed_over)
        leader = await self.leader()
        away = next(node for node in nodes if node != leader)
        await cluster.kill(away)
        reached = (await self.info(leader))["raft_last"]

        async def passed() -> None:
            for node in nodes:
                while node != away and (await self.info(node))["raft_base"] <= reached + 1:
                    await asyncio.sleep(0.1)

        await self.during("one is away", [n for n in nodes if n != away], passed)

        async def back() -> None:
            await cluster.restart(away)
            # Until it hears of the leader it stands for election; that is no matter of the state.
            while not (info := await self.info(away))["raft_leader"]:
                await asyncio.sleep(0.01)
            self._term = info["raft_term"]
            while (await self.info(away))["raft_applied"] <= reached:
                await asyncio.sleep(0.1)

        await self.during("it is sent the state", nodes, back)


async def main(megabytes: int, size: int, trace: bool) -> None:
    """Run a cluster in a temporary directory, and print what was measured."""
    with tempfile.TemporaryDirectory() as directory:
        turns = Path(directory) / "turns"
        turns.mkdir()
        async with Cluster(
            ROOT / "generated" / "raft.py",
            data=Path(directory) / "cluster",
            app="benchmarks.kv.handover:application",
            environment={_DIRECTORY: str(turns)},
            trace=trace,
        ) as cluster:
            await _Run(cluster, turns).measure(megabytes, size)


if __name__ == "__main__":
    sizes = [int(word) for word in sys.argv[1:] if word.isdigit()]
    megabytes, value_bytes = [*sizes, *(100, 4000)[len(sizes) :]]
    asyncio.run(main(megabytes, value_bytes, "--trace" in sys.argv))
