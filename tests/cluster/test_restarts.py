"""A cluster that goes down and comes up on the same data goes on as the model lets it."""

import asyncio
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime.cluster import Cluster, ClusterFailure

from tests.host.modules import GENERATED


@pytest.mark.slow
def test_all_go_on_after_a_planned_stop_and_a_view_service_after_a_crash(tmp_path: Path) -> None:
    """What was stored in primary and backup, neither of which has it on disk, is there."""
    module = GENERATED / "primary_backup.py"
    servers = {"Server": 2}

    async def store(cluster: Cluster, value: str) -> None:
        """Store a value as soon as there is a primary that takes it."""
        made: Any = cluster.module
        told = len(cluster.outputs)
        async with asyncio.timeout(60):
            while not any(await ask_all(cluster, made.Store(value))):
                await asyncio.sleep(0.05)
        await cluster.until(
            lambda: any(isinstance(t.output, made.Stored) for t in cluster.outputs[told:])
        )

    async def ask_all(cluster: Cluster, request: Any) -> list[bool]:
        return [await cluster.request(server, request) for server in ("s1", "s2")]

    async def run() -> list[dict[str, Any]]:
        seen = []
        async with Cluster(module, servers, data=tmp_path) as first:
            async with asyncio.timeout(60):
                while (await first.variables("v1"))["settled"] != ["s1", "s2"]:
                    await asyncio.sleep(0.05)
            await store(first, "tea")
            await first.kill("v1")
            await first.restart("v1")
            await store(first, "coffee")
            seen.append(await first.variables("v1"))
        async with Cluster(module, servers, data=tmp_path) as second:
            seen.append(await second.variables("v1"))
            seen += [await second.variables(server) for server in ("s1", "s2")]
            await store(second, "milk")
        return seen

    before, after, *states = asyncio.run(run())
    assert after["view"] >= before["view"] >= 2
    assert [state["value"] for state in states] == ["coffee", "coffee"]


@pytest.mark.ci
@pytest.mark.parametrize("name", ["three_phase_commit", "chain_replication"])
def test_a_node_that_others_may_have_given_up_does_not_come_back(tmp_path: Path, name: str) -> None:
    async def run() -> None:
        async with Cluster(GENERATED / f"{name}.py", 1, data=tmp_path):
            pass
        with pytest.raises(ClusterFailure, match="restart after going down"):
            async with Cluster(GENERATED / f"{name}.py", 1, data=tmp_path):
                pass

    asyncio.run(run())
