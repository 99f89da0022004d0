"""Nodes of a local cluster join, leave and are replaced while it serves."""

import asyncio
import shutil
from pathlib import Path

import pytest
from accordant.testing.torture import APPLICATION, TortureOptions, judge_history, torture
from accordant_runtime.cluster import Cluster
from accordant_runtime.cluster.clients import Load, LoadOptions
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.replacement import replace
from accordant_runtime.load import locate

pytestmark = pytest.mark.ci


async def states(cluster: Cluster) -> dict[str, str]:
    return {m.id: m.state.replace("leader", "voter") for m in await cluster.membership()}


async def leader(cluster: Cluster) -> str:
    return next(m.id for m in await cluster.membership() if m.state == "leader")


@pytest.mark.slow
def test_all_founders_are_retired_under_load_and_a_lost_disk_is_then_rebuilt(
    tmp_path: Path,
) -> None:
    async def run() -> None:
        async with Cluster("raft", data=tmp_path, app=APPLICATION, tls=True, trace=False) as c:
            load = Load(
                {id: c.clients(id) for id in c.members}, 0, LoadOptions(2, 50), c.config.tls
            )
            clients = asyncio.create_task(load.run())
            await c.until(lambda: load.acknowledged)
            assert await c.add(learner=True) == "s4"
            assert (await states(c))["s4"] == "learner"
            await c.promote("s4")
            await c.transfer("s1")
            assert await leader(c) == "s1"
            await c.remove("s1")
            await c.kill("s2")
            shutil.rmtree(c.layout.data("s2"))
            assert await c.replace("s2") == "s5"
            assert await c.replace("s3") == "s6"
            assert await states(c) == {
                **dict.fromkeys(("s1", "s2", "s3"), "removed"),
                **dict.fromkeys(("s4", "s5", "s6"), "voter"),
            }
            load.follow({id: c.clients(id) for id in c.members})
            before = len(load.acknowledged)
            await c.until(lambda: len(load.acknowledged) > before)
            load.stop()
            await clients
        with pytest.raises(ClusterFailure, match="only 1 of 3 nodes would remain"):
            replace(c.layout, c.module, ["s4", "s5"])
        shutil.rmtree(c.layout.data("s5"))
        replace(c.layout, c.module, ["s5"])
        async with Cluster("raft", data=tmp_path, app=APPLICATION, tls=True, trace=False) as c:
            assert c.members == ("s4", "s5", "s6")
            await c.kill("s4")
            load.follow({id: c.clients(id) for id in ("s5", "s6")})
            assert await load.read_all() == {}

    asyncio.run(run())


def test_a_change_that_would_lose_the_majority_is_not_made() -> None:
    async def run() -> None:
        async with Cluster("raft", trace=False) as cluster:
            await cluster.transfer("s1")
            await cluster.kill("s3")
            with pytest.raises(TimeoutError, match="first remove s3"):
                await cluster.remove("s2", seconds=1)
            await cluster.remove("s3")
            await cluster.remove("s2")
            with pytest.raises(ClusterFailure, match="s1 is the only voter"):
                await cluster.remove("s1")

    asyncio.run(run())


def test_only_open_roles_change() -> None:
    async def run() -> None:
        async with Cluster("paxos", {"Proposer": 1, "Acceptor": 1, "Learner": 1}) as cluster:
            for change in (cluster.add("Acceptor"), cluster.remove("a1")):
                with pytest.raises(
                    ClusterFailure, match=r"line \d+ of the spec tests for a quorum"
                ):
                    await change
            assert await cluster.replace("p1") == "p2"
            await cluster.connected()
            await cluster.request("p2", cluster.module.REQUESTS["Propose"]("tea"))
            await cluster.until(lambda: any(told.node == "l1" for told in cluster.outputs))

    asyncio.run(run())


@pytest.mark.slow
def test_torture_changes_members_and_cuts_one_way(tmp_path: Path) -> None:
    options = TortureOptions(15, interval=0.3, faults=("members", "one-way", "kill"), trace=False)
    result, operations = asyncio.run(torture(locate("raft"), tmp_path, options))
    judge_history(result, operations, options.bounds)
    assert result.outcome == "right"
    assert result.faults["members"]
    assert result.faults["one-way"]
