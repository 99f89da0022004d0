"""A replicated object while Raft's members change."""

import random
from pathlib import Path

import pytest
from accordant_runtime import HostError, replicated
from accordant_runtime.host.config import ClusterConfig, NodeConfig, parse_address
from accordant_runtime.raft.administration import Administration

from tests.replicated.clusters import Replicas, run, until
from tests.replicated.test_objects import SMALL, Counter


def test_a_new_node_takes_over_from_snapshot_files(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        everyone = nodes.cluster
        nodes.config = {"s1": everyone["s1"]}
        await nodes.start(Counter, "s1", tuning=SMALL)
        values = [random.randbytes(500) for _ in range(20)]
        for value in values:
            await nodes["s1"].keep(value)
        await until(lambda: nodes.code("s1").base > 5)
        token = (await replicated.Lock(nodes["s1"], "job").acquire()).token
        nodes.config = everyone
        await nodes.start(Counter, "s2", join=True, tuning=SMALL)
        with pytest.raises(replicated.Unavailable, match="not a member"):
            await nodes["s2"].add()
        known = {id: NodeConfig(id, "Server", parse_address(everyone[id], id)) for id in everyone}
        administration = Administration(ClusterConfig("Raft", known), "admin", seconds=60)
        await administration.add("s2", learner=True)
        await until(lambda: "s2" in nodes.code("s2").learners)
        assert await nodes["s2"].add() == 1
        await administration.promote("s2")
        removed = nodes["s1"]
        await administration.remove("s1")
        assert "was removed" in await nodes.failure("s1")
        with pytest.raises(HostError, match="was removed"):
            await removed.n
        assert (await nodes["s2"].add(), await nodes["s2"].kept) == (2, values)
        assert len(list((tmp_path / "s2/application/state").iterdir())) > 1
        assert (await replicated.Lock(nodes["s2"], "other").acquire()).token > token

    run(body, tmp_path, 2)
