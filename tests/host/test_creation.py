"""A node's data is created once, and a later start without it is an error."""

import asyncio
import io
import shutil
from dataclasses import replace

import pytest
from accordant_runtime.cluster import Cluster, ClusterFailure
from accordant_runtime.host.config import ConfigError, dump_config, read_config
from accordant_runtime.host.creation import create_data
from accordant_runtime.host.host import Host
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.storage.directory import StorageError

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


def test_data_is_created_once(config, tmp_path):
    data = tmp_path / "data"
    with pytest.raises(StorageError, match="holds no data of n1"):
        put(config, data, "a")
    assert not data.exists()
    create_data(SHARDS, "n1", config, data)
    for key in "ab":
        with pytest.raises(StorageError, match="already holds"):
            create_data(SHARDS, "n1", config, data)
        keys, log = put(config, data, key)
    assert keys == {"a", "b"}
    assert "require_init" not in log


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


def test_an_older_file_logs_the_risk_and_can_opt_in(config, tmp_path):
    _, log = put(replace(config, require_init=False), tmp_path, "a")
    assert "require_init = true" in log
    assert put(config, tmp_path, "b")[0] == {"a", "b"}


def test_the_setting_is_a_boolean(config, tmp_path):
    path = tmp_path / "cluster.toml"
    path.write_text(dump_config(config))
    assert read_config(path).require_init
    path.write_text(dump_config(config).replace("= true", '= "no"'))
    with pytest.raises(ConfigError, match="Expected `bool`, got `str`"):
        read_config(path)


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
