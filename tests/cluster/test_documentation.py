"""The commands, files and programs on the manual's pages about clusters work as shown."""

from __future__ import annotations

import json
import shlex
import shutil
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.kv.clients import connect
from tests.manual import Shell, block, blocks, session, shell_in, with_free_ports

NODES = "docs/cluster.md"
LOCAL = "docs/local-clusters.md"
KV = "docs/kv.md"
STARTED = '"event": "started"'
UP = "up: "
DECIDED = "l1 Decided(value='tea')"


@pytest.fixture
def shell(tmp_path: Path) -> Iterator[Shell]:
    with shell_in(tmp_path) as opened:
        yield opened


def client_ports(shell: Shell) -> list[int]:
    config = tomllib.loads((shell.directory / ".accordant/cluster/cluster.toml").read_text("utf-8"))
    return [int(node["clients"].rpartition(":")[2]) for node in config["nodes"].values()]


def test_the_cluster_file_starts_with_tls_and_decides(shell: Shell) -> None:
    init, plain, with_application, certificates, *_ = blocks(NODES, "sh")
    members, tls = blocks(NODES, "toml")
    printer, embedded = blocks(NODES, "python")
    shell.write("cluster.toml", with_free_ports(members))
    shell.write("printer.py", printer)
    shell.write("embedded.py", embedded)
    for node in tomllib.loads(members)["nodes"]:
        shell.run(init.replace("a1", node))
    shell.start(plain, STARTED).stop()

    shell.run(certificates)
    shell.write("cluster.toml", with_free_ports(members) + tls)
    learner = shell.start("python -W error embedded.py", STARTED)
    nodes = [shell.start(plain.replace("a1", node), STARTED) for node in ("a1", "a2", "a3")]
    nodes.append(shell.start(with_application, STARTED))
    learner.expect(DECIDED)
    for running in nodes:
        running.stop()


def test_the_store_survives_a_restore_and_a_lost_disk(shell: Shell) -> None:
    *_, replace, backup = blocks(NODES, "sh")
    down, rebuild, up = replace.splitlines()
    cluster = shell.start(block(KV, "sh", "cluster up"), UP)
    # redis-py sends the commands, since redis-cli may not be installed.
    commands = session(block(KV, "console", "redis-cli"))
    for (command, shown), port in zip(commands, client_ports(shell), strict=False):
        with connect(port=port, decode_responses=True) as client:
            client.response_callbacks.clear()
            assert shlex.split(shown[0]) == [client.execute_command(*shlex.split(command)[3:])]

    shell.run(backup)
    cluster.wait()
    cluster = shell.start(up, UP)
    shell.run(down)
    cluster.wait()
    shutil.rmtree(shell.directory / ".accordant/cluster/nodes/s3/data")
    shell.run(rebuild)
    cluster = shell.start(up, UP)
    with connect(port=client_ports(shell)[2]) as client:
        assert client.get("greeting") == b"hello"
    cluster.stop()


def test_a_lost_disk_is_rebuilt_from_copies(shell: Shell) -> None:
    """The numbered procedure for nodes on several machines."""
    up = block(KV, "sh", "cluster up")
    cluster = shell.start(up, UP)
    with connect(port=client_ports(shell)[0]) as client:
        client.set("greeting", "hello")
    cluster.stop()
    live, repair = shell.directory / ".accordant/cluster", shell.directory / "repair"
    shutil.rmtree(live / "nodes/s3/data")
    for data in ("nodes/s1/data", "nodes/s2/data"):
        shutil.copytree(live / data, repair / data)
    shutil.copy(live / "cluster.toml", repair)
    shell.run("accordant cluster replace raft s3 --data repair")
    for data in ("nodes/s1/data", "nodes/s2/data"):
        shutil.copy(repair / data / "disks", live / data)
    shutil.copytree(repair / "nodes/s3/data", live / "nodes/s3/data")
    cluster = shell.start(up, UP)
    with connect(port=client_ports(shell)[2]) as client:
        assert client.get("greeting") == b"hello"
    cluster.stop()


def test_a_local_cluster_is_controlled_and_its_traces_are_valid(shell: Shell) -> None:
    cluster = shell.start(block(LOCAL, "sh", "up paxos"), UP)
    *commands, down = block(LOCAL, "sh", "cluster request").splitlines()
    shell.run("\n".join(commands))
    cluster.expect("Decided")
    shell.run(down)
    cluster.wait()
    shell.run(block("docs/histories.md", "sh", "check-trace"))


def test_constants_come_from_a_file(shell: Shell) -> None:
    shell.write("constants.toml", block(LOCAL, "toml", "noop"))
    shell.start(block(LOCAL, "sh", "--constants"), UP).stop()
    config = tomllib.loads((shell.directory / ".accordant/cluster/cluster.toml").read_text("utf-8"))
    noops = [config["nodes"][node]["constants"]["noop"] for node in ("p1", "p2")]
    assert noops == ["nothing", "nothing at all"]


def test_the_context_manager(shell: Shell) -> None:
    shell.write("program.py", block(LOCAL, "python", "async with"))
    shell.run("python -W error program.py")
    assert (shell.directory / "data" / "cluster.toml").exists()


def test_the_fixture(shell: Shell) -> None:
    shell.write("test_paxos.py", block(LOCAL, "python", "def test_"))
    assert "2 passed" in shell.run("python -m pytest -q -p no:cacheprovider test_paxos.py")


def test_torture(shell: Shell) -> None:
    command = block(LOCAL, "sh", "torture").strip()
    printed = shell.run(f"{command} --seconds 1 --data run --json")
    assert json.loads(printed)["outcome"] == "right"
    assert (shell.directory / "run" / "happenings.log").exists()
