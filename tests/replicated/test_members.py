"""A replicated object while Raft's members change."""

from __future__ import annotations

import asyncio
import random
from pathlib import Path

import pytest
from accordant_runtime import replicated
from accordant_runtime.host.config import ClusterConfig, NodeConfig, parse_address

from tests.replicated.clusters import Replicas, run, until
from tests.replicated.test_objects import SMALL, Counter


def test_a_new_node_takes_over_from_snapshot_files(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        async def change(name: str, server: str) -> None:
            while True:
                host = replicated.host(nodes[await nodes.leader()])
                if await host.request(host.module.REQUESTS[name](server)):
                    return
                await asyncio.sleep(0.02)

        known = {
            id: NodeConfig(id, "Server", parse_address(at, id)) for id, at in nodes.cluster.items()
        }
        nodes.config = ClusterConfig("Raft", known, shared={"founders": ["s1"]})
        await nodes.start(Counter, "s1", tuning=SMALL)
        values = [random.randbytes(500) for _ in range(20)]
        for value in values:
            await nodes["s1"].keep(value)
        await until(lambda: nodes.code("s1").base > 5)
        await nodes.stop()  # so that no message is still queued for s2
        await nodes.start(Counter, tuning=SMALL)
        with pytest.raises(replicated.Unavailable, match="not a member"):
            await nodes["s2"].add()
        await change("AddLearner", "s2")
        await until(lambda: "s2" in nodes.code("s2").learners)
        assert await nodes["s2"].add() == 1
        await change("Promote", "s2")
        while nodes.code("s2").leads != "s2":
            await change("Transfer", "s2")
            await until(
                lambda: nodes.code("s1").successor is None or nodes.code("s2").leads == "s2"
            )
        await change("Remove", "s1")
        await until(lambda: "s1" not in nodes.code("s1").voters)
        with pytest.raises(replicated.Unavailable, match="not a member"):
            await nodes["s1"].n
        await nodes.stop("s1")
        assert (await nodes["s2"].add(), await nodes["s2"].kept) == (2, values)

    run(body, tmp_path, 2)
