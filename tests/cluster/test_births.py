"""Nodes are forked from one process, and are processes of their own nevertheless."""

import asyncio
import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime.cluster import Cluster, ClusterFailure

from tests.host.modules import GENERATED

pytestmark = pytest.mark.ci

SHARDS = GENERATED / "shard_transfer.py"
HASHES = "tests.cluster.applications:Hashes"


def parent_of_a_node(cluster: Cluster) -> int:
    node = cluster.process(cluster.members[0]).pid
    return int(Path(f"/proc/{node}/stat").read_text().rpartition(")")[2].split()[1])


def parent_of_a_cluster(**options: Any) -> int:
    async def run() -> int:
        async with Cluster(SHARDS, 1, **options) as cluster:
            return parent_of_a_node(cluster)

    with ThreadPoolExecutor(1) as thread:  # which ends; what is kept does not end with it
        return thread.submit(asyncio.run, run()).result()


@pytest.mark.slow
def test_what_nodes_are_forked_from_is_kept_for_the_next_cluster(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    first = parent_of_a_cluster()
    assert parent_of_a_cluster() == first
    assert parent_of_a_cluster(separate_hash_seeds=True) != first
    assert parent_of_a_cluster(separate_hash_seeds=True) != first
    monkeypatch.syspath_prepend("elsewhere")
    assert parent_of_a_cluster() != first, "nodes would not find modules there"
    monkeypatch.undo()
    assert parent_of_a_cluster() == first
    monkeypatch.setenv("PYTHONUTF8", "1")
    assert parent_of_a_cluster() != first
    monkeypatch.undo()
    assert parent_of_a_cluster() == first
    os.kill(first, signal.SIGKILL)
    assert parent_of_a_cluster() != first


FORKED = """
import asyncio, os, sys
from accordant_runtime.cluster import Cluster

async def run():
    async with Cluster(sys.argv[1], 1):
        pass

asyncio.run(run())
child = os.fork()
asyncio.run(run())
if child:
    sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
"""


@pytest.mark.slow
def test_a_process_that_is_forked_has_clusters_of_its_own() -> None:
    subprocess.run([sys.executable, "-c", FORKED, str(SHARDS)], check=True, timeout=60)


@pytest.mark.slow
@pytest.mark.parametrize("apart", [False, True])
def test_hashes_differ_between_nodes_that_are_apart(tmp_path: Path, apart: bool) -> None:
    async def run() -> list[list[str]]:
        async with Cluster(
            SHARDS,
            2,
            data=tmp_path,
            app=HASHES,
            environment={"TEA": "green"},
            separate_hash_seeds=apart,
        ) as cluster:
            logs = [cluster.layout.node(id) / "log" for id in cluster.members]
            return [
                line.split()
                for log in logs
                for line in log.read_text().splitlines()
                if line.startswith("hash")
            ]

    first, second = asyncio.run(run())
    assert first[2:] == second[2:] == [os.getcwd(), "green"]
    assert (first[1] != second[1]) is apart


def test_nodes_end_with_what_they_were_forked_from_and_can_be_started_again(tmp_path: Path) -> None:
    async def run() -> None:
        async with Cluster(SHARDS, 2, data=tmp_path) as cluster:
            parent = parent_of_a_node(cluster)
            assert parent != os.getpid()
            os.kill(parent, signal.SIGKILL)
            await asyncio.gather(*(cluster.process(node).ended() for node in cluster.members))
            assert [cluster.process(node).exit_code for node in cluster.members] == [-9, -9]
            with pytest.raises(ClusterFailure, match="n1 was killed by SIGKILL"):
                cluster.check()
            cluster.deaths.clear()
            await asyncio.gather(*map(cluster.restart, cluster.members))
            await cluster.connected()

    asyncio.run(run())
