"""A node's data is created once, and a later start without it is an error."""

import asyncio
import io
import os
import shutil
from dataclasses import replace

import pytest
from accordant_runtime import start
from accordant_runtime.cluster import Cluster, ClusterFailure
from accordant_runtime.host.config import ConfigError, dump_config, read_config
from accordant_runtime.host.creation import create_data
from accordant_runtime.host.host import Host
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.storage.directory import StorageError

from tests.command.running import run
from tests.host.clusters import bound, configure
from tests.host.modules import GENERATED, generated

SHARDS = generated("shard_transfer")


@pytest.fixture
def config():
    config, sockets = configure(SHARDS, {"Node": 1})
    sockets["n1"].close()
    return replace(config, require_init=True)


def put(config, data, key):
    """Start the node and write a key; return its keys and its log."""

    async def main():
        log = io.StringIO()
        logger = node_logger("n1", stream=log)
        async with Host(SHARDS, "n1", config, data, listener=bound(), logger=logger) as host:
            assert await host.request(SHARDS.Put(key, 1))
            return set(host.code.value), log.getvalue()

    return asyncio.run(main())


@pytest.mark.regression
@pytest.mark.ci
def test_data_is_created_once(config, tmp_path):
    data = tmp_path / "data"
    with pytest.raises(StorageError, match="holds no data of n1"):
        put(config, data, "a")
    assert not data.exists()
    create_data(SHARDS, "n1", config, data)
    for key in "ab":
        with pytest.raises(StorageError, match="already holds"):
            create_data(SHARDS, "n1", config, data)
        keys, _ = put(config, data, key)
    assert keys == {"a", "b"}


@pytest.mark.parametrize("left", [None, "disks", "state.sqlite"])
def test_lost_data_is_refused_at_every_start(config, tmp_path, left):
    create_data(SHARDS, "n1", config, tmp_path)
    put(config, tmp_path, "a")
    (tmp_path / "state.sqlite").write_bytes(b"")
    for path in tmp_path.iterdir():
        if path.name != left:
            path.unlink()
    for _ in range(2):
        with pytest.raises(StorageError, match="holds no data of n1"):
            put(config, tmp_path, "b")


def test_an_interrupted_creation_can_be_repeated(config, tmp_path):
    create_data(SHARDS, "n1", config, tmp_path)
    (tmp_path / "disks").unlink()
    create_data(SHARDS, "n1", config, tmp_path)
    assert put(config, tmp_path, "a")[0] == {"a"}


@pytest.mark.regression
@pytest.mark.ci
def test_a_cluster_file_without_the_setting_remembers_that_a_node_has_run(config, tmp_path):
    path = tmp_path / "cluster.toml"
    path.write_text(dump_config(replace(config, require_init=None)))
    config = read_config(path)
    put(config, tmp_path / "data", "a")
    (tmp_path / "data").rename(tmp_path / "mounted")
    with pytest.raises(StorageError, match="holds no data of n1, which has run on") as refusal:
        put(config, tmp_path / "data", "b")
    assert put(config, tmp_path / "mounted", "b")[0] == {"a", "b"}
    assert put(replace(config, require_init=False), tmp_path / "scratch", "c")[0] == {"c"}
    os.remove(str(refusal.value).rpartition("delete ")[2])
    assert put(config, tmp_path / "data", "d")[0] == {"d"}


@pytest.mark.regression
@pytest.mark.ci
def test_beside_a_read_only_cluster_file_a_start_creates_no_data(config, tmp_path, monkeypatch):
    path, data = tmp_path / "etc" / "cluster.toml", tmp_path / "data"
    path.parent.mkdir()
    path.write_text(dump_config(replace(config, require_init=None)))
    access = os.access  # no mode of a folder stops root
    monkeypatch.setattr(os, "access", lambda at, *more: at != path.parent and access(at, *more))
    with pytest.raises(StorageError, match=r"holds no data of n1, and .* is read-only"):
        put(read_config(path), data, "a")
    assert not data.exists()
    node = "node", GENERATED / "shard_transfer.py", "--id", "n1", "--cluster", path, "--data", data
    refused = run(*node)
    assert (refused.code, "--init" in refused.err) == (2, True)
    assert run(*node, "--init").code == 0
    assert put(read_config(path), data, "a")[0] == {"a"}
    assert list(path.parent.iterdir()) == [path]
    shutil.rmtree(data)
    with pytest.raises(StorageError, match="holds no data of n1"):
        put(read_config(path), data, "b")


@pytest.mark.regression
def test_a_node_does_not_run_if_its_record_fails(config, tmp_path):
    path = tmp_path / ("c" * 250)  # the record's name is too long
    path.write_text(dump_config(replace(config, require_init=None)))
    for _ in range(2):
        with pytest.raises(StorageError, match="require_init = true"):
            put(read_config(path), tmp_path / "data", "a")
    assert put(config, tmp_path / "data", "b")[0] == {"b"}


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("advice", ["start the others", "require_init = false"])
def test_a_new_replica_takes_no_step_until_it_has_met_the_others(tmp_path, advice):
    """n3 may be the only one that knows of an earlier disk of n1."""
    config, sockets = configure(SHARDS, {"Node": 3})
    for listener in sockets.values():
        listener.close()

    def node(id, config=config):
        return start(SHARDS, id, config, tmp_path / id, log_level="critical")

    async def main():
        async with node("n2"):
            async with node("n1") as first:
                with pytest.raises(TimeoutError):
                    await first.request(SHARDS.Put("a", 1), timeout=0.2)
                assert "waits to meet" in first.health().problems[0]
                assert first.host.statistics.steps["Put"] == 0
                if advice == "start the others":
                    async with node("n3"):
                        await first.request(SHARDS.Put("b", 1), timeout=30)
            if advice != "start the others":
                async with node("n1", replace(config, require_init=False)):
                    pass
            async with node("n1") as again:
                await again.request(SHARDS.Put("c", 1), timeout=30)

    asyncio.run(main())


def test_the_setting_is_a_boolean(config, tmp_path):
    path = tmp_path / "cluster.toml"
    path.write_text(dump_config(config))
    assert read_config(path).require_init
    path.write_text(dump_config(config).replace("= true", '= "no"'))
    with pytest.raises(ConfigError, match="got `str` - at"):
        read_config(path)


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("file_lost", [False, True])
def test_a_local_cluster_creates_data_only_when_it_is_new(tmp_path, file_lost):
    async def up():
        async with Cluster(GENERATED / "raft.py", data=tmp_path):
            pass

    asyncio.run(up())
    for id in ("s2", "s3"):
        shutil.rmtree(tmp_path / "nodes" / id / "data")
    if file_lost:
        (tmp_path / "cluster.toml").unlink()
    with pytest.raises(ClusterFailure, match="holds no data of s2"):
        asyncio.run(up())
