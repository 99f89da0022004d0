"""A server whose disk was lost goes on with the newest log of the others, and nothing is lost."""

import asyncio
from random import Random
from typing import Any

import pytest
from accordant_runtime.cluster.simulated import SimulatedCluster
from accordant_runtime.kv.disk_replacement import inherited, newest
from accordant_runtime.node import keep

from tests.host.modules import GENERATED

RAFT = GENERATED / "raft.py"


async def work(cluster: SimulatedCluster, random: Random, number: int) -> None:
    """Have servers take commands while some are killed, or cut off."""
    module: Any = cluster.module
    down: list[str] = []
    for step in range(8):
        for node in cluster.members:
            if node not in down:
                await cluster.request(node, module.Submit(f"{number}.{step}.{node}"))
        if random.random() < 0.4:
            await cluster.partition([random.sample(cluster.members, 1)])
        elif random.random() < 0.5:
            await cluster.heal()
        if down and random.random() < 0.6:
            await cluster.restart(down.pop())
        elif len(down) < len(cluster.members) // 2 and random.random() < 0.5:
            down.append(random.choice([node for node in cluster.members if node not in down]))
            await cluster.kill(down[-1])
        await cluster.sleep(random.uniform(0, 0.4))


@pytest.mark.ci
@pytest.mark.slow(but=["4"])
@pytest.mark.parametrize("seed", range(10))
def test_what_was_applied_stays(seed: int) -> None:
    random, count = Random(seed), 3 + seed % 2 * 2

    async def run() -> SimulatedCluster:
        async with SimulatedCluster(RAFT, count, seed=seed) as cluster:
            module: Any = cluster.module
            for number in range(6):
                await work(cluster, random, number)
                running: list[Any] = [each.code for each in cluster._nodes.values() if each.up]
                led = [code.term for code in running if code.state is module.ServerState.LEADER]
                for node in cluster.members:
                    await cluster.kill(node)
                await cluster.sleep(1)  # what was under way is gone with the connections
                await cluster.heal()
                lost = random.sample(cluster.members, random.randint(1, count // 2))
                others = {id: each for id, each in cluster._nodes.items() if id not in lost}
                for each in others.values():
                    each.boot()
                    each.crash()
                servers = {id: each.code for id, each in others.items()}
                log = list(others[newest(servers)].store.values())
                for id in lost:
                    cluster._nodes[id].store.clear()
                    writes = inherited(cluster.module, id, servers, log)
                    keep(cluster._nodes[id].store, writes)
                    # It can't lead, nor vote, in a term that the lost one has led.
                    (term,) = [write.value for write in writes if write.variable == "term"][-1:]
                    assert all(term > before for before in led)
                # Those that were lost may be needed at once, or come when others have gone on.
                first = [*lost, *others][: count // 2 + 1] if random.random() < 0.5 else [*others]
                for id in first:
                    await cluster.restart(id)
                await cluster.sleep(2)
                for id in first:
                    await cluster.request(id, module.Submit(f"{number}.{id}"))
                await cluster.sleep(random.uniform(0, 0.2))
                for id in cluster.members:
                    if id not in first:
                        await cluster.restart(id)
            await cluster.sleep(2)
        return cluster

    cluster = asyncio.run(run())
    module: Any = cluster.module
    applied: dict[int, object] = {}
    for output in (told.output for told in cluster.outputs):
        if isinstance(output, module.Applied):
            assert applied.setdefault(output.index, output.command) == output.command
    assert len({command for command in applied.values() if command is not None}) > 20
    last = max(applied)
    assert sorted(applied) == list(range(1, last + 1))
    for node in cluster.members:
        assert cluster._nodes[node].code.committed == last  # type: ignore[attr-defined]
