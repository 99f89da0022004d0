"""Moving a store: to a new cluster, to a new disk, and back from copies of all disks."""

import shutil
from pathlib import Path

import pytest
import redis
from accordant_runtime.cluster.plan import Layout
from accordant_runtime.cluster.replacement import replace
from accordant_runtime.host.config import dump_config

from tests.kv.clients import connect
from tests.kv.clusters import MODULE, Nodes

pytestmark = pytest.mark.ci

CHUNK = 1024 * 1024  # the limit for one argument


def copy(old: int, new: int) -> None:
    """Copy all keys from the node at port `old` to the node at port `new`."""
    for number in range(16):
        source, target = redis.Redis(port=old, db=number), redis.Redis(port=new, db=number)
        cursor = -1
        while cursor != 0:
            cursor, keys = source.scan(max(cursor, 0), count=100)
            for key in keys:
                value, deadline = source.get(key), source.pexpiretime(key)
                if value is None:
                    continue  # expired since the scan
                target.set(key, value[:CHUNK])
                for start in range(CHUNK, len(value), CHUNK):
                    target.append(key, value[start : start + CHUNK])
                if deadline > 0:
                    target.pexpireat(key, deadline)


@pytest.mark.slow
def test_what_is_left_of_a_cluster_moves_to_a_new_one(tmp_path: Path) -> None:
    large = bytes(range(256)) * 8192
    with Nodes(tmp_path / "old") as old, Nodes(tmp_path / "new") as new:
        leader = old.wait_for_leader()
        lost = next(node for node in old.hosts if node != leader)
        old.stop(lost, kill=True)
        shutil.rmtree(tmp_path / "old" / lost)
        ports = old.port(leader), new.port(new.wait_for_leader())
        with connect(port=ports[0]) as client, connect(port=ports[0], db=3) as third:
            client.mset({f"key:{number}": number for number in range(120)})
            third.set("short", 1, ex=1000)
            for start in range(0, len(large), 2**20):
                third.append("large", large[start : start + 2**20])
        copy(*ports)
        with connect(port=ports[1]) as client, connect(port=ports[1], db=3) as third:
            assert (client.dbsize(), client.get("key:119"), client.ttl("key:1")) == (
                120,
                b"119",
                -1,
            )
            assert third.get("large") == large
            assert 990 <= third.ttl("short") <= 1000


@pytest.mark.slow
def test_directories_that_were_copied_while_all_were_down_are_a_backup(tmp_path: Path) -> None:
    """As for nodes on several machines, of which no `cluster up` knows."""
    disks, copies = tmp_path / "disks", tmp_path / "copies"
    for expected in (1, 2):
        with Nodes(disks) as nodes, connect(port=nodes.port("s1")) as client:
            assert client.incr("n") == expected
        if expected == 1:
            shutil.copytree(disks, copies)
    for node in ("s3", "s1", "s2"):
        shutil.rmtree(disks / node)
        shutil.copytree(copies / node, disks / node)
    with Nodes(disks) as nodes, connect(port=nodes.port("s3")) as client:
        assert client.incr("n") == 2


def test_a_lost_disk_is_replaced_while_the_others_serve(tmp_path: Path) -> None:
    """Copies of the others are enough if all were down at one moment; they go on meanwhile."""
    disks, mend, others = tmp_path / "disks", Layout(tmp_path / "mend"), ("s1", "s3")
    with Nodes(disks) as nodes:

        def count() -> int:
            nodes.wait_until_all_have_met()
            nodes.wait_for_leader()
            with connect(port=nodes.port("s1")) as client:
                return int(client.incr("n"))

        assert count() == 1
        for node in ("s2", *others):
            nodes.stop(node, kill=True)
        shutil.rmtree(disks / "s2")
        for node in others:
            shutil.copytree(disks / node, mend.node(node) / "data")
            nodes.start(node)
        assert count() == 2
        mend.config.write_text(dump_config(nodes.config), "utf-8")
        replace(mend, MODULE, ["s2"])
        assert count() == 3
        for node in others:
            nodes.stop(node)
            shutil.copy(mend.node(node) / "data" / "disks", disks / node)
            nodes.start(node)
        shutil.copytree(mend.node("s2") / "data", disks / "s2")
        nodes.start("s2")
        assert count() == 4
        nodes.stop("s3", kill=True)
        assert count() == 5
