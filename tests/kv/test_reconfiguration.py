"""Membership and leadership changes that have broken other systems, on real processes."""

import asyncio
import itertools
import os
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
import redis
from accordant_runtime.cluster import Cluster
from accordant_runtime.cluster.driver import NodeDown
from accordant_runtime.cluster.plan import ADMIN
from accordant_runtime.kv.service import LOG_VARIABLE
from accordant_runtime.raft.administration import Administration

from tests.kv.clients import connect_async

pytestmark = pytest.mark.ci

MIB = 1024 * 1024


class Store:
    """Three nodes that take snapshots early, and the writes that they have acknowledged."""

    def __init__(self, cluster: Cluster, limit: asyncio.Timeout) -> None:
        self.cluster, self._limit = cluster, limit
        self.written: dict[str, bytes] = {}
        self._keys = map(str, itertools.count())

    async def execute(self, node: str, *command: object, **options: Any) -> Any:
        client = connect_async(port=self.cluster.clients(node).port, retry=None, **options)
        try:
            return await client.execute_command(*command)
        finally:
            await client.aclose()

    async def retry(self, node: str, *command: object) -> Any:
        while True:
            self.cluster.check()
            if self._limit.expired():  # redis-py can swallow the cancellation
                raise TimeoutError(f"{node} does not execute {command[0]}")
            with suppress(redis.RedisError):
                return await self.execute(node, *command)
            await asyncio.sleep(0.05)

    async def write(self, node: str, size: int = 8) -> None:
        key, value = next(self._keys), os.urandom(size)
        await self.retry(node, "SET", key, value)
        self.written[key] = value

    @asynccontextmanager
    async def writing(self, node: str) -> AsyncIterator[None]:
        """Write from before the block until after it."""
        done = asyncio.Event()

        async def load() -> None:
            while not done.is_set():
                await self.write(node)

        await self.write(node)
        async with asyncio.TaskGroup() as group:
            group.create_task(load())
            yield
            done.set()
        await self.write(node)

    async def raft(self, node: str) -> dict[str, Any]:
        info = await self.retry(node, "INFO", "raft")
        raft = {name.removeprefix("raft_"): value for name, value in info.items()}
        voters = raft["voters"]  # some versions of redis-py split it
        return raft | {"voters": voters if isinstance(voters, str) else ",".join(voters)}

    async def until(self, node: str, condition: Callable[[dict[str, Any]], bool]) -> None:
        while not condition(await self.raft(node)):
            await asyncio.sleep(0.02)

    async def compact(self, *nodes: str) -> None:
        """Write until the logs of `nodes` have none of their present entries."""
        committed = max([(await self.raft(node))["committed"] for node in nodes])
        for node in nodes:
            while (await self.raft(node))["base"] <= committed:
                await self.write(node, 8192)

    async def request(self, name: str, node: str) -> None:
        """Make a request of s1 as the leader, without the precautions of `Administration`."""
        request = self.cluster.module.REQUESTS[name](node)
        while not await self.cluster.request("s1", request):
            await self.cluster.transfer("s1")

    async def expect(self, *voters: str) -> None:
        """Check that each of `voters` knows the configuration, and as leader has all writes."""
        for node in voters:
            await self.until(node, lambda raft: raft["voters"] == ",".join(voters))
            await self.cluster.transfer(node)
            found = zip(self.written, await self.retry(node, "MGET", *self.written), strict=True)
            assert [key for key, value in found if value != self.written[key]] == []

    async def interrupt_snapshot(self) -> str:
        """Leave s3 with some files of a snapshot, and its links clogged; return the sender."""
        cluster = self.cluster
        await cluster.kill("s3")
        for _ in range(16):
            await self.write("s1", MIB)
        for node in ("s1", "s2"):
            await self.until(node, lambda raft: raft["base"] > 8)
        files = cluster.layout.data("s3") / "application" / "state"
        # The links pass through this event loop, and s3 asks for two files at a time.
        restart = asyncio.create_task(cluster.restart("s3"))
        while not any(files.glob("*")):
            await asyncio.sleep(0.001)
        for node in ("s1", "s2"):
            await cluster.clog(node, "s3")
        await restart
        assert (await self.raft("s3"))["base"] == 0
        sender: str = (await self.raft("s1"))["leader"]
        return sender if sender in ("s1", "s2") else "s1"


def run(directory: Path, body: Callable[[Store], Awaitable[None]]) -> None:
    async def main() -> None:
        async with Cluster(
            "raft",
            data=directory,
            app="accordant_runtime.kv.service:application",
            trace=False,
            environment={LOG_VARIABLE: "65536"},
        ) as cluster:
            async with asyncio.timeout(60) as limit:
                store = Store(cluster, limit)
                await cluster.transfer("s1")
                await store.write("s1")
                await body(store)

    asyncio.run(main())


@pytest.mark.slow
def test_a_node_dies_and_is_removed_while_it_is_sent_a_snapshot(tmp_path: Path) -> None:
    """As in openraft #808."""

    async def body(store: Store) -> None:
        sender = await store.interrupt_snapshot()
        async with store.writing(sender):
            await store.cluster.pause("s3")  # its connections stay open, with unsent data
            await Administration(store.cluster.config, ADMIN).remove("s3")
            await store.cluster.kill("s3")
        await store.expect("s1", "s2")

    run(tmp_path, body)


@pytest.mark.slow
def test_the_sender_of_a_snapshot_is_removed_before_it_is_complete(tmp_path: Path) -> None:
    async def body(store: Store) -> None:
        sender = await store.interrupt_snapshot()
        (other,) = {"s1", "s2"} - {sender}
        await store.cluster.release(other, "s3")
        await store.cluster.transfer(other)
        await store.cluster.remove(sender)
        await store.write("s3")
        await store.expect(other, "s3")

    run(tmp_path, body)


@pytest.mark.slow
def test_a_removal_waits_for_a_voter_that_is_connected_but_of_no_use(tmp_path: Path) -> None:
    async def body(store: Store) -> None:
        cluster = store.cluster
        sender = await store.interrupt_snapshot()
        with pytest.raises(TimeoutError, match="no majority is reachable"):
            await cluster.remove(sender, seconds=1)
        await store.write(sender)
        for node in ("s1", "s2"):
            await cluster.release(node, "s3")
        await store.expect("s1", "s2", "s3")

    run(tmp_path, body)


@pytest.mark.slow
def test_a_leader_that_leaves_passes_over_a_successor_that_hangs(tmp_path: Path) -> None:
    async def body(store: Store) -> None:
        cluster = store.cluster
        await cluster.add()
        await cluster.transfer("s1")
        await store.write("s4")
        await cluster.pause("s4")
        await store.write("s1")
        await cluster.remove("s1")
        assert not [h for h in cluster.events if "Transfer(s4)" in h.text]
        await cluster.resume("s4")
        await store.expect("s2", "s3", "s4")

    run(tmp_path, body)


@pytest.mark.slow
def test_a_snapshot_spans_the_replacement_of_all_that_a_node_knew(tmp_path: Path) -> None:
    """As in etcd #10864. The node's stored configuration has no current peer."""

    async def body(store: Store) -> None:
        cluster = store.cluster
        await cluster.kill("s3")
        await cluster.replace("s1")
        await cluster.replace("s2")
        await store.compact("s4", "s5")
        await cluster.restart("s3")
        await store.until("s3", lambda raft: raft["base"] > 0 and raft["voters"] == "s3,s4,s5")
        await cluster.kill("s4")
        await store.write("s3")  # which needs its vote
        await cluster.remove("s4")
        await store.expect("s3", "s5")

    run(tmp_path, body)


@pytest.mark.slow(but=["leader"])
@pytest.mark.parametrize("node", ["s1", "s3"], ids=["leader", "follower"])
def test_a_node_that_is_removed_behind_a_partition_serves_nothing(
    tmp_path: Path, node: str
) -> None:
    """As in patroni #2005."""

    async def body(store: Store) -> None:
        cluster, process = store.cluster, store.cluster.process(node)
        await store.retry(node, "SET", "key", "old")
        await cluster.partition([[node]])
        process.leaving = True
        await Administration(cluster.config, ADMIN).remove(node)
        await store.retry("s2", "SET", "key", "new")
        for command in (("GET", "key"), ("SET", "key", "removed")):
            with pytest.raises((redis.TimeoutError, redis.ResponseError)):
                await store.execute(node, *command, socket_timeout=0.5)
        await cluster.heal()
        await process.ended()
        assert await store.retry("s2", "GET", "key") == b"new"
        with pytest.raises(NodeDown, match=f"{node} was removed"):
            await process.start(doomed=True)
        await store.expect(*(id for id in cluster.members if id != node))

    run(tmp_path, body)


@pytest.mark.slow
@pytest.mark.parametrize("transfer", [True, False], ids=["after a transfer", "by itself"])
def test_the_leader_is_removed_under_load(tmp_path: Path, transfer: bool) -> None:
    async def body(store: Store) -> None:
        async with store.writing("s2"):
            if transfer:
                await store.cluster.remove("s1")
            else:
                await store.request("Remove", "s1")
                await store.until("s2", lambda raft: raft["leader"] in ("s2", "s3"))
        await store.expect("s2", "s3")

    run(tmp_path, body)


def test_leadership_is_transferred_under_load_and_kept_if_the_successor_is_dead(
    tmp_path: Path,
) -> None:
    async def body(store: Store) -> None:
        async with store.writing("s1"):
            for node in ("s2", "s3", "s1"):
                while (await store.raft("s1"))["leader"] != node:
                    await store.cluster.transfer(node)
            await store.cluster.kill("s3")
            await store.request("Transfer", "s3")
        await store.cluster.restart("s3")
        await store.expect("s1", "s2", "s3")

    run(tmp_path, body)


@pytest.mark.slow
def test_writes_resume_when_the_leader_can_send_but_not_receive(tmp_path: Path) -> None:
    async def body(store: Store) -> None:
        async with store.writing("s2"):
            for node in ("s2", "s3"):
                await store.cluster.clog(node, "s1")
        await store.until("s3", lambda raft: raft["leader"] in ("s2", "s3"))
        await store.write("s3")
        for node in ("s2", "s3"):
            await store.cluster.release(node, "s1")
        await store.expect("s1", "s2", "s3")

    run(tmp_path, body)
