"""With the usual umask, no other user can read a file that has the values of a run."""

import asyncio
import os
import stat

import pytest
from accordant_runtime.cluster import Cluster
from accordant_runtime.history.operation import write

from tests.command.running import run
from tests.host.modules import GENERATED

VALUE = "private-value"


@pytest.fixture(autouse=True)
def usual_umask():
    before = os.umask(0o022)
    yield
    os.umask(before)


def readers(root):
    """Say for each file with the value whether others can read it."""

    def is_public(file):
        folders = [root / folder for folder in file.relative_to(root).parents[:-1]]
        is_reachable = all(folder.stat().st_mode & stat.S_IXOTH for folder in folders)
        return is_reachable and bool(file.stat().st_mode & stat.S_IROTH)

    files = [file for file in root.rglob("*") if file.is_file()]
    return {
        str(file.relative_to(root)): is_public(file)
        for file in files
        if VALUE.encode() in file.read_bytes()
    }


@pytest.mark.regression
@pytest.mark.ci
def test_the_data_traces_and_backup_of_a_cluster_are_private(tmp_path):
    (data := tmp_path / "cluster").mkdir()

    async def main():
        async with Cluster(GENERATED / "shard_transfer.py", 1, data=data) as cluster:
            await cluster.request("n1", cluster.module.Put("token", VALUE))
            await cluster.back_up(tmp_path / "monday")

    asyncio.run(main())
    assert run("cluster", "restore", tmp_path / "monday", "--data", data).code == 0
    found = readers(tmp_path)
    assert {"cluster/traces/n1.trace", "monday/traces/n1.trace"} <= found.keys()
    assert [name for name, is_public in found.items() if is_public] == []


def test_a_history_is_private(tmp_path):
    write(tmp_path / "history", [])
    assert stat.S_IMODE((tmp_path / "history").stat().st_mode) == 0o600
