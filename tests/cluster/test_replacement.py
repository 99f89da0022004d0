"""A node whose disk is gone, with no copy, is back with what the others have, on processes."""

import asyncio
import shutil
from collections.abc import Iterable
from contextlib import suppress
from itertools import count
from pathlib import Path
from random import Random

import pytest
from accordant_runtime.cluster import Cluster, ClusterFailure
from accordant_runtime.cluster.plan import Layout
from accordant_runtime.cluster.replacement import replace
from accordant_runtime.load import load
from redis.exceptions import RedisError

from tests.cluster.test_backup import PAXOS, RAFT, ended, service
from tests.kv.clients import connect_async
from tests.thorough import examples

pytestmark = pytest.mark.ci


async def write(cluster: Cluster, node: str, keys: Iterable[int]) -> None:
    """Write keys by a node's clients' port, each of which is acknowledged."""
    client = connect_async(port=cluster.clients(node).port)
    for key in keys:
        await client.set(f"key{key}", key)
    await client.aclose()


async def missing(cluster: Cluster, node: str, keys: Iterable[int]) -> list[int]:
    client = connect_async(port=cluster.clients(node).port)
    found = [key for key in keys if await client.get(f"key{key}") != b"%d" % key]
    await client.aclose()
    return found


def data(cluster: Cluster, node: str) -> Path:
    return cluster.layout.node(node) / "data"


@pytest.mark.slow
def test_what_was_acknowledged_is_there_again(tmp_path: Path) -> None:
    """Of the writes, only the lost node and one of the others had the second ten."""

    async def run() -> None:
        async with service(tmp_path / "cluster") as cluster:
            await write(cluster, "s1", range(10))
            await cluster.kill("s2")
            await write(cluster, "s1", range(10, 20))
            for node in ("s3", "s1"):
                await cluster.kill(node)
            data(cluster, "s3").rename(tmp_path / "lost")
            (tmp_path / "new disk").mkdir()
            data(cluster, "s3").symlink_to(tmp_path / "new disk" / "s3")
            assert replace(cluster.layout, cluster.module, ["s3"]) == "s1"
            assert (tmp_path / "new disk" / "s3").is_dir()
            for node in ("s3", "s2"):  # it counts at once
                await cluster.restart(node)
            assert await missing(cluster, "s3", range(20)) == []
            await cluster.restart("s1")
            await cluster.connected()
            # The old disk, should it turn up, is refused.
            await cluster.kill("s3")
            data(cluster, "s3").unlink()
            (tmp_path / "lost").rename(data(cluster, "s3"))
            with suppress(ClusterFailure):  # it may be so fast that it has not even started
                await cluster.restart("s3")
            assert "accordant cluster replace" in await ended(cluster, "s3")

    asyncio.run(run())


async def write_until(cluster: Cluster, ending: asyncio.Event, done: list[int]) -> None:
    """Write keys by whatever node answers; note those that were acknowledged."""
    for key in count(len(done) * 1000):
        node = cluster.members[key % 3]
        client = connect_async(port=cluster.clients(node).port, socket_timeout=1, retry=None)
        with suppress(RedisError, OSError):
            await client.set(f"key{key}", key)
            done.append(key)
        await client.aclose()
        if ending.is_set():
            return


@pytest.mark.slow
def test_disks_are_lost_again_and_again(tmp_path: Path) -> None:
    """Each time all nodes are killed under load, and the lost one has to count at once."""

    async def run() -> None:
        random, done = Random(7), list[int]()
        short = {"ACCORDANT_KV_LOG_BYTES": "20000"}
        async with service(tmp_path, environment=short) as cluster:
            for _ in range(examples(3)):
                ending = asyncio.Event()
                load = asyncio.create_task(write_until(cluster, ending, done))
                away, lost = random.choice(cluster.members), random.choice(cluster.members)
                await asyncio.sleep(random.uniform(0.5, 1.5))
                await cluster.kill(away)
                await asyncio.sleep(random.uniform(0, 1))
                if random.random() < 0.5:
                    await cluster.restart(away)
                    await asyncio.sleep(random.uniform(0, 0.5))
                await asyncio.gather(*map(cluster.kill, random.sample(cluster.members, 3)))
                ending.set()
                await load
                shutil.rmtree(data(cluster, lost))
                replace(cluster.layout, cluster.module, [lost])
                other, last = random.sample([node for node in cluster.members if node != lost], 2)
                for node in (lost, other):
                    await cluster.restart(node)
                assert await missing(cluster, lost, done) == []
                await cluster.restart(last)
        assert len(done) > examples(10)

    asyncio.run(run())


def test_what_cannot_be_replaced_is_refused(tmp_path: Path) -> None:
    async def run() -> None:
        async with service(tmp_path) as cluster:
            pass
        layout, raft = Layout(tmp_path), load(RAFT)
        with pytest.raises(ClusterFailure, match="no node is called `s4`"):
            replace(layout, raft, ["s4"])
        with pytest.raises(ClusterFailure, match="only 1 of 3 nodes would remain"):
            replace(layout, raft, ["s1", "3"])
        shutil.rmtree(data(cluster, "s2"))
        with pytest.raises(ClusterFailure, match="if the disk of s2 is also lost, name that node"):
            replace(layout, raft, ["s3"])
        shutil.copytree(data(cluster, "s1"), data(cluster, "s2"))
        with pytest.raises(ClusterFailure, match="s1 knows s2 with a different data directory"):
            replace(layout, raft, ["s3"])
        async with Cluster(PAXOS, 3, data=tmp_path / "paxos", trace=False):
            pass
        with pytest.raises(ClusterFailure, match="only Raft nodes can be rebuilt"):
            replace(Layout(tmp_path / "paxos"), load(PAXOS), ["a1"])

    asyncio.run(run())
