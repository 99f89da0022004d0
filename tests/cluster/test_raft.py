"""What the generated Raft does for its users beyond what is proved: it goes on, and soon."""

from contextlib import suppress
from random import Random
from typing import Any

import pytest
from accordant.pytest_plugin.fixtures import Runner
from accordant_runtime.cluster import Driver, NodeDown
from accordant_runtime.cluster.simulated import SimulatedCluster
from accordant_runtime.simulation.faults import Latency

from tests.host.modules import GENERATED

RAFT = GENERATED / "raft.py"


async def _leader(cluster: Driver) -> tuple[str, dict[str, Any]]:
    """Wait until one leads and all others know it; return it with its variables."""
    while True:
        known = {node: await cluster.variables(node) for node in cluster.members}
        leads = {variables["leads"] for variables in known.values()}
        if len(leads) == 1 and None not in leads:
            (leader,) = leads
            return leader, known[leader]
        await cluster.sleep(0.05)


async def _go_on(cluster: Driver) -> None:
    """Have the nodes that are up apply a command; on the simulator, within three seconds."""
    module: Any = cluster.module
    for _ in range(60 if isinstance(cluster, SimulatedCluster) else 1200):
        for node in cluster.members:
            with suppress(NodeDown):
                await cluster.request(node, module.Submit("go on"))
        await cluster.sleep(0.05)
        outputs = [told.output for told in cluster.outputs]
        if any(isinstance(o, module.Applied) and o.command == "go on" for o in outputs):
            return
    raise AssertionError("nothing is applied any more")


@pytest.mark.slow
def test_who_was_cut_off_does_not_depose_the_leader(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        leader, before = await _leader(cluster)
        other = next(node for node in cluster.members if node != leader)
        await cluster.partition([[other]])
        while (await cluster.variables(other))["leads"] is not None:
            await cluster.sleep(0.05)
        await cluster.sleep(1)  # it may try several times to become a candidate
        await cluster.heal()
        again, after = await _leader(cluster)
        assert (again, after["term"]) == (leader, before["term"])

    accordant(RAFT, body, nodes=3)


def test_who_lags_catches_up_while_the_leader_goes_on(accordant_simulator: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        leader, _ = await _leader(cluster)
        other = next(node for node in cluster.members if node != leader)
        await cluster.kill(other)
        for number in range(300):
            assert await cluster.request(leader, module.Submit(number))
        await cluster.restart(other)
        for number in range(20):  # a second, in which 250 messages could go there and back in turn
            assert await cluster.request(leader, module.Submit(300 + number))
            await cluster.sleep(0.05)
        assert (await cluster.variables(other))["last"] > 300

    in_order = Latency(low=2000, mean=2001)
    accordant_simulator(RAFT, body, nodes=3, latency=in_order, check=False)


@pytest.mark.slow
def test_a_leader_of_old_and_one_who_knows_better_go_on_together(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        first, _ = await _leader(cluster)
        await cluster.partition([[first]])
        others = [node for node in cluster.members if node != first]
        while (second := (await cluster.variables(others[0]))["leads"]) not in others:
            await cluster.sleep(0.05)
        await cluster.kill(second)
        await cluster.heal()
        await _go_on(cluster)

    accordant(RAFT, body, nodes=3)


async def _disturb(cluster: Driver, random: Random) -> None:
    """Do harm, with work in between, and leave a majority up and connected."""
    module: Any = cluster.module
    down: set[str] = set()
    for _ in range(12):
        up = [node for node in cluster.members if node not in down]
        match random.choice(("kill", "restart", "partition", "submit", "keep")):
            case "kill" if len(up) > 1:
                down.add(node := random.choice(up))
                await cluster.kill(node)
            case "restart" if down:
                await cluster.restart(down.pop())
            case "partition":
                await cluster.partition([random.sample(cluster.members, 1)])
            case "submit":
                for node in up * 20:
                    await cluster.request(node, module.Submit("work"))
            case "keep":
                for node in up:
                    applied = (await cluster.variables(node))["applied"]
                    await cluster.request(node, module.Keep(applied, "state"))
        await cluster.sleep(random.uniform(0, 0.8))
    await cluster.heal()
    while len(down) > len(cluster.members) // 2:
        await cluster.restart(down.pop())


@pytest.mark.parametrize("seed", range(30))
def test_it_goes_on_whatever_has_happened(accordant_simulator: Runner, seed: int) -> None:
    async def body(cluster: Driver) -> None:
        await _disturb(cluster, Random(seed))
        await _go_on(cluster)

    accordant_simulator(RAFT, body, nodes=3 + seed % 2 * 2, seed=seed, check=False)
