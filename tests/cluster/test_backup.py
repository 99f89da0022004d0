"""Lost disks are noticed, and a backup brings back what there was, whoever starts first."""

import asyncio
import shutil
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Any

import pytest
from accordant_runtime.cluster import Cluster, ClusterFailure
from accordant_runtime.cluster.backup import MANIFEST
from accordant_runtime.host.creation import create_data

from tests.host.modules import GENERATED
from tests.kv.clients import connect_async

pytestmark = pytest.mark.ci

RAFT = GENERATED / "raft.py"
PAXOS = GENERATED / "paxos.py"
SHARDS = GENERATED / "shard_transfer.py"
SERVICE = "accordant_runtime.kv.service:application"


def service(directory: Path, **more: Any) -> Cluster:
    return Cluster(RAFT, data=directory, app=SERVICE, collect_outputs=False, trace=False, **more)


async def ended(cluster: Cluster, node: str) -> str:
    """Wait until a node has died of what its disk is; return what it said, and forgive it."""
    async with asyncio.timeout(30):
        await cluster.process(node).ended()
    assert cluster.process(node).exit_code == 2
    (account,) = cluster.deaths
    cluster.deaths.clear()
    return account


@pytest.mark.regression(only=["shard_transfer"])
@pytest.mark.slow(only=["paxos"])
@pytest.mark.parametrize("module", [PAXOS, SHARDS], ids=lambda path: path.stem)
def test_a_node_whose_disk_was_lost_is_refused(tmp_path: Path, module: Path) -> None:
    async def run() -> None:
        async with Cluster(module, 3, data=tmp_path, trace=False) as cluster:
            lost = cluster.members[1]
            data = cluster.layout.node(lost) / "data"
            await cluster.kill(lost)
            data.rename(tmp_path / "away")
            create_data(cluster.module, lost, cluster.config, data)  # by mistake: peers notice
            with suppress(ClusterFailure):  # it may be so fast that it has not even started
                await cluster.restart(lost)
            account = await ended(cluster, lost)
            assert "knows this node with a different data directory than" in account
            assert "restore a backup of the whole cluster" in account
            # As it was last, also on another disk, it is taken back.
            shutil.rmtree(data)
            shutil.copytree(tmp_path / "away", data)
            await cluster.restart(lost)
            await cluster.connected()

    asyncio.run(run())


@pytest.mark.regression
def test_writes_are_not_lost_to_an_empty_disk(tmp_path: Path) -> None:
    """Two nodes have some writes, and of these one is gone, and one comes with an empty disk."""

    async def run() -> None:
        async with service(tmp_path) as cluster:
            client = connect_async(port=cluster.clients("s1").port)
            await client.set("early", "1")
            await cluster.shut_down("s3")
            for number in range(5):
                await client.set(f"late{number}", "1")
            await client.aclose()
            await cluster.kill("s2")
            shutil.rmtree(cluster.layout.node("s2") / "data")
            await cluster.shut_down("s1")
            await asyncio.gather(
                *(cluster.restart(node) for node in ("s2", "s3")), return_exceptions=True
            )
            assert "holds no data of s2" in await ended(cluster, "s2")
            await cluster.restart("s1")
            client = connect_async(port=cluster.clients("s3").port)
            assert await client.exists("early", *(f"late{n}" for n in range(5))) == 6
            await client.aclose()

    asyncio.run(run())


async def write_until(cluster: Cluster, ending: asyncio.Event, done: list[int]) -> None:
    """Write one number after the other, and note which were acknowledged."""
    clients = [connect_async(port=cluster.clients(node).port) for node in ("s1", "s2")]
    while not ending.is_set():
        await clients[len(done) % len(clients)].set(f"key{len(done)}", len(done))
        done.append(len(done))
    for client in clients:
        await client.aclose()


async def restored(tmp_path: Path, rounds: int) -> None:
    """Make a backup under load, lose all disks, and have it back, in whatever order."""
    random, ending, done = Random(rounds), asyncio.Event(), list[int]()
    async with service(tmp_path / "cluster") as cluster:
        load = asyncio.create_task(write_until(cluster, ending, done))
        while len(done) < 20:
            await asyncio.sleep(0.01)
        await cluster.kill("s3")  # one that is down is in it too
        before = len(done)
        await cluster.back_up(tmp_path / "backup")
        at_most = len(done) + 1
        ending.set()
        await load
        for _ in range(rounds):
            for node in cluster.members:
                await cluster.kill(node)
                if random.random() < 0.7:
                    shutil.rmtree(cluster.layout.node(node) / "data")
            await cluster.restore(tmp_path / "backup", random.sample(cluster.members, 3))
            client = connect_async(port=cluster.clients(random.choice(cluster.members)).port)
            size = await client.dbsize()
            assert before <= size <= at_most
            assert await client.exists(*(f"key{n}" for n in range(size))) == size
            await client.set("new", 1)  # which the next round has not
            await client.aclose()


@pytest.mark.slow
def test_a_backup_of_a_cluster_that_runs_is_restored(tmp_path: Path) -> None:
    asyncio.run(restored(tmp_path, 2))


@pytest.mark.soak("test_a_backup_of_a_cluster_that_runs_is_restored")
def test_a_backup_is_restored_a_hundred_times(tmp_path: Path) -> None:
    asyncio.run(restored(tmp_path, 100))


@pytest.mark.regression
def test_what_paxos_has_chosen_stays_chosen(tmp_path: Path) -> None:
    async def run() -> None:
        sizes = {"Proposer": 2, "Acceptor": 3, "Learner": 1}
        async with Cluster(PAXOS, sizes, data=tmp_path / "cluster") as cluster:
            module: Any = cluster.module
            await cluster.request("p1", module.Propose("tea"))
            await cluster.until(lambda: cluster.outputs)
            await cluster.back_up(tmp_path / "backup")
            for node in cluster.members:
                await cluster.kill(node)
                shutil.rmtree(cluster.layout.node(node) / "data")
            (tmp_path / "new disk").mkdir()
            (cluster.layout.node("a1") / "data").symlink_to(tmp_path / "new disk" / "a1")
            await cluster.restore(tmp_path / "backup")
            assert (tmp_path / "new disk" / "a1").is_dir()
            told = len(cluster.outputs)
            await cluster.request("p2", module.Propose("coffee"))
            await cluster.until(lambda: len(cluster.outputs) > told)
            assert {repr(told.output) for told in cluster.outputs} == {repr(module.Decided("tea"))}

    asyncio.run(run())


@pytest.mark.regression
def test_a_copy_given_to_one_node_alone_is_refused(tmp_path: Path) -> None:
    async def run() -> None:
        async with service(tmp_path / "cluster") as cluster:
            await cluster.back_up(tmp_path / "backup")
            with pytest.raises(ClusterFailure, match="already exists"):
                await cluster.back_up(tmp_path / "backup")
            await cluster.pause("s1")
            with pytest.raises(ClusterFailure, match="s1 is paused"):
                await cluster.back_up(tmp_path / "another")
            await cluster.resume("s1")
            assert not list(tmp_path.glob("another*"))
            (tmp_path / "backup" / MANIFEST).unlink()
            await cluster.kill("s2")
            with pytest.raises(ClusterFailure, match="is not a backup"):
                await cluster.restore(tmp_path / "backup")
            assert (cluster.layout.node("s2") / "data").exists()

    asyncio.run(run())
