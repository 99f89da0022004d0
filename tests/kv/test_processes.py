"""The service as processes: killed for good, and cut off, while clients go on."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest
import redis
from accordant_runtime.cluster.cluster import Cluster
from accordant_runtime.kv.service import LOG_VARIABLE

from tests.kv.clients import connect_async

pytestmark = pytest.mark.ci

MODULE = Path(__file__).parents[2] / "generated" / "raft.py"


async def leader_of(cluster: Cluster) -> str:
    """Return the node that leads, once it has committed something."""
    while True:
        for status in await cluster.status():
            if status.protocol_state == "Leader":
                client = connect_async(port=cluster.clients(status.id).port)
                try:
                    info = await client.info("raft")
                finally:
                    await client.aclose()
                if info["raft_committed"] > 0 and info["raft_leader"] == status.id:
                    return status.id
        await asyncio.sleep(0.02)


def test_nothing_that_was_acknowledged_is_lost_when_leaders_are_killed(tmp_path: Path) -> None:
    async def body() -> None:
        async with Cluster(
            MODULE,
            data=tmp_path / "cluster",
            app="accordant_runtime.kv.service:application",
            trace=False,
        ) as cluster:
            async with asyncio.timeout(60):
                leader = await leader_of(cluster)
                others = [node for node in cluster.members if node != leader]
                clients = {node: connect_async(port=cluster.clients(node).port) for node in others}
                acknowledged = 0
                for round_ in range(30):
                    await clients[others[round_ % 2]].incr("n")
                    acknowledged += 1
                await cluster.kill(leader)
                # A connection to a node that lives has nobody to tell it that the leader died.
                await clients[others[0]].incr("n")
                acknowledged += 1
                await cluster.restart(leader)
                assert int(await clients[others[1]].get("n")) == acknowledged
                # Each in turn is cut off from the others, and cannot answer with what is old.
                cut = await leader_of(cluster)
                rest = [node for node in cluster.members if node != cut]
                await cluster.partition([[cut], rest])
                old = connect_async(port=cluster.clients(cut).port, socket_timeout=0.5, retry=None)
                new = connect_async(port=cluster.clients(rest[0]).port)
                assert int(await new.incr("n")) == acknowledged + 1
                try:
                    value = await old.get("n")
                except redis.RedisError:
                    value = None
                assert value is None, value
                await cluster.heal()
                await old.aclose()
                again = connect_async(port=cluster.clients(cut).port)
                assert int(await again.get("n")) == acknowledged + 1
                for client in (*clients.values(), new, again):
                    await client.aclose()

    asyncio.run(body())


def with_short_logs(directory: Path, body: Callable[[Cluster], Awaitable[None]]) -> None:
    """Run three nodes that hand their state over after every 50 writes or so."""

    async def main() -> None:
        async with (
            Cluster(
                MODULE,
                data=directory / "cluster",
                app="accordant_runtime.kv.service:application",
                environment={LOG_VARIABLE: "20000"},
                trace=False,
            ) as cluster,
            asyncio.timeout(60),
        ):
            await body(cluster)

    asyncio.run(main())


async def tell(cluster: Cluster, node: str, *command: str | int) -> Any:
    """Send one command to a node."""
    client = connect_async(port=cluster.clients(node).port)
    try:
        return await client.execute_command(*command)
    finally:
        await client.aclose()


async def write(cluster: Cluster, node: str, keys: range) -> None:
    """Write some keys, each in an entry of its own."""
    client = connect_async(port=cluster.clients(node).port)
    for number in keys:
        assert await client.set(f"key:{number}", number)
    await client.aclose()


async def progress(cluster: Cluster, node: str, name: str) -> int:
    """Return how far a node is by one of its variables."""
    return int((await cluster.variables(node))[name])


async def all_are_there(cluster: Cluster, node: str, keys: range) -> None:
    """Check that a node has all keys, and no other."""
    client = connect_async(port=cluster.clients(node).port)
    assert await client.mget([f"key:{number}" for number in keys]) == [b"%d" % n for n in keys]
    assert await client.dbsize() == len(keys)
    await client.aclose()


@pytest.mark.slow
def test_a_node_that_was_away_for_long_is_sent_the_state_and_can_lead(tmp_path: Path) -> None:
    async def body(cluster: Cluster) -> None:
        leader = await leader_of(cluster)
        away, other = (node for node in cluster.members if node != leader)
        await write(cluster, leader, range(10))
        reached = await progress(cluster, away, "last")
        await cluster.kill(away)
        await write(cluster, other, range(10, 400))
        for node in (leader, other):
            assert await progress(cluster, node, "base") > reached + 100
        await cluster.restart(away)
        while await progress(cluster, away, "base") <= reached:
            await asyncio.sleep(0.02)
        await write(cluster, away, range(400, 410))
        await cluster.kill(leader)
        if await leader_of(cluster) != away:
            # The first leader lacks what comes now, so it cannot win against the one that was away.
            await write(cluster, away, range(409, 410))
            await cluster.kill(other)
            await cluster.restart(leader)
            leader, other = other, leader
            assert await leader_of(cluster) == away
        await all_are_there(cluster, away, range(410))
        await write(cluster, other, range(410, 420))
        await all_are_there(cluster, other, range(420))

    with_short_logs(tmp_path, body)


def test_all_is_there_after_all_were_killed_with_short_logs(tmp_path: Path) -> None:
    async def body(cluster: Cluster) -> None:
        leader = await leader_of(cluster)
        await write(cluster, leader, range(300))
        assert await tell(cluster, leader, "SET", "short", 1, "PX", 300)
        for node in cluster.members:
            assert await progress(cluster, node, "base") > 100
        await asyncio.gather(*(cluster.kill(node) for node in cluster.members))
        await asyncio.gather(*(cluster.restart(node) for node in cluster.members))
        await leader_of(cluster)
        while await tell(cluster, leader, "EXISTS", "short"):
            await asyncio.sleep(0.02)
        for node in cluster.members:
            await all_are_there(cluster, node, range(300))

    with_short_logs(tmp_path, body)


@pytest.mark.slow
def test_a_large_state_is_handed_over_and_sent(tmp_path: Path) -> None:
    """20 MB: far more than a frame has, and than a node could commit between two heartbeats."""

    async def fill(cluster: Cluster, node: str, letter: bytes) -> None:
        client = connect_async(port=cluster.clients(node).port)
        for number in range(100):
            assert await client.set(f"large:{number}", letter * 200_000)
        await client.aclose()

    async def body(cluster: Cluster) -> None:
        leader = await leader_of(cluster)
        away = next(node for node in cluster.members if node != leader)
        await fill(cluster, leader, b"a")
        await cluster.kill(away)
        await fill(cluster, leader, b"b")
        reached = (await info(cluster, leader))["raft_last"]
        for node in cluster.members:  # whoever leads then has no more entries for it
            while node != away and (await info(cluster, node))["raft_base"] <= reached:
                await tell(cluster, leader, "SET", "small", "x" * 100_000)
        await cluster.restart(away)
        while (await info(cluster, away))["raft_base"] <= reached:
            await asyncio.sleep(0.02)
        for node in cluster.members:
            assert await tell(cluster, node, "GET", "large:99") == b"b" * 200_000
            assert await tell(cluster, node, "DBSIZE") == 101
        state = tmp_path / "cluster" / "nodes" / away / "data" / "application" / "state"
        assert sum(path.stat().st_size for path in state.iterdir()) > 20_000_000

    with_short_logs(tmp_path, body)


async def info(cluster: Cluster, node: str) -> dict[str, int]:
    """Return how far a node is, without its whole state."""
    client = connect_async(port=cluster.clients(node).port)
    try:
        found: dict[str, int] = await client.info("raft")
        return found
    finally:
        await client.aclose()


@pytest.mark.slow
def test_a_large_state_is_sent_in_files_to_who_was_away(tmp_path: Path) -> None:
    """Each node has a state of several files; one lacks the log since it was there."""

    async def body() -> None:
        async with Cluster(
            MODULE,
            data=tmp_path,
            app="accordant_runtime.kv.service:application",
            trace=False,
            environment={LOG_VARIABLE: "1000000"},
        ) as cluster:
            client = connect_async(port=cluster.clients("s1").port)

            async def fill(first: int, value: bytes) -> None:
                for start in range(first, first + 6000, 100):
                    pipeline = client.pipeline(transaction=False)
                    for number in range(start, start + 100):
                        pipeline.set(f"key{number}", value * 1000)
                    await pipeline.execute()

            await fill(0, b"a")
            await cluster.kill("s3")
            await fill(3000, b"b")
            async with asyncio.timeout(60):
                while not list((tmp_path / "nodes/s1/data/application/state").glob("*")):
                    await asyncio.sleep(0.05)
            await cluster.restart("s3")
            late = connect_async(port=cluster.clients("s3").port)
            async with asyncio.timeout(60):
                while (await late.info("raft"))["raft_applied"] < 120:  # one entry per pipeline
                    await asyncio.sleep(0.05)
                assert await late.dbsize() == 9000
                # It answers by itself when there is much to answer.
                found = await late.mget([f"key{number}" for number in range(9000)])
                assert (await late.info("raft"))["raft_base"] >= 60
            assert found == [b"a" * 1000] * 3000 + [b"b" * 1000] * 6000
            await cluster.restart("s1")
            async with asyncio.timeout(60):
                assert await late.dbsize() == 9000
            await client.aclose()
            await late.aclose()

    asyncio.run(body())
