"""The commands, files and programs on the manual's pages about clusters work as shown."""

import json
import re
import shlex
import shutil
import tomllib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from threading import Event
from typing import Any

import pytest

from tests.kv.clients import connect
from tests.manual import Background, Shell, block, blocks, session, shell_in, with_free_ports

pytestmark = pytest.mark.slow

CLUSTER = "docs/operators/deploy.md#a-cluster"
MEMBERS = "docs/operators/members-and-disks.md"
RESTORE = "docs/operators/restore.md#backing-up-a-cluster"
APPLICATION = "docs/protocols/embedding.md#applications"
LOCAL = "docs/reference/tools/testing.md"
KV = "docs/products/kv.md"
STARTED = '"event": "started"'
UP = "up: "
DECIDED = "l1 Decided(value='tea')"
ON_A_HOST = """\
import asyncio
from pathlib import Path

from accordant_runtime import Host, load_module, read_config
from printer import Printer


async def main():
    module, config = load_module("generated/paxos.py"), read_config(Path("cluster.toml"))
    async with Host(module, "l1", config, Path("data/l1"), Printer()) as host:
        await host.wait()


asyncio.run(main())
"""


@pytest.fixture
def shell(tmp_path: Path) -> Iterator[Shell]:
    with shell_in(tmp_path) as opened:
        yield opened


def client_ports(shell: Shell) -> list[int]:
    config = tomllib.loads((shell.directory / ".accordant/cluster/cluster.toml").read_text("utf-8"))
    return [int(node["clients"].rpartition(":")[2]) for node in config["nodes"].values()]


def test_the_cluster_file_starts_with_tls_and_decides(shell: Shell) -> None:
    init, plain, certificates = blocks(CLUSTER, "sh")
    members, tls, _services = blocks(CLUSTER, "toml")
    (with_application,) = blocks(APPLICATION, "sh")
    (printer,) = blocks(APPLICATION, "python")
    shell.write("cluster.toml", with_free_ports(members))
    shell.write("printer.py", printer)
    shell.write("embedded.py", ON_A_HOST)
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
    replace = block(MEMBERS, "sh", "cluster replace")
    backup = block(RESTORE, "sh", "backup monday")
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


def test_the_store_is_backed_up_under_load_lost_and_restored(tmp_path: Path) -> None:
    """With TLS, and a directory for each host. Then two disks are lost, and the third recovers."""
    text = with_free_ports(re.sub(r"10\.0\.0\.\d", "127.0.0.1", block(MEMBERS, "toml", "nodes.s1")))
    nodes = tomllib.loads(text)["nodes"]
    joining = block(RESTORE, "sh", "--app kv --join")
    usual = joining.replace(" --join", "")
    assert usual.replace("s2", "s1") in blocks(RESTORE, "sh")

    def client(id: str) -> Any:
        certs = tmp_path / "admin" / "certs"
        return connect(
            host="127.0.0.1",
            port=int(nodes[id]["clients"].rpartition(":")[2]),
            ssl=True,
            ssl_ca_certs=certs / "ca.pem",
            ssl_certfile=certs / "app.pem",
            ssl_keyfile=certs / "app-key.pem",
        )

    def provision(id: str) -> None:
        shutil.copytree(tmp_path / "admin" / "certs", tmp_path / id / "certs")
        hosts[id].write("cluster.toml", text)

    def grow() -> dict[str, Background]:
        running = {"s1": hosts["s1"].start(usual.replace("s2", "s1"), STARTED)}
        running["s1"].expect("this cluster was made from the data of another")
        for id in ("s2", "s3"):
            running[id] = hosts[id].start(joining.replace("s2", id), STARTED)
            admin.run(block(RESTORE, "sh", "members add").replace("s2", id))
        listed = json.loads(admin.run("accordant members list --json"))
        assert [m["id"] for m in listed if m["state"] in ("leader", "voter")] == list(nodes)
        assert all(m["status"] == m["state"] for m in listed)
        return running

    def lose(*ids: str) -> None:
        for process in running.values():
            process.process.kill()
            process.process.wait()
        for id in ids:
            shutil.rmtree(tmp_path / id)
            provision(id)

    def load() -> None:
        with client("s2") as writer:
            while not ending.is_set():
                number = len(acknowledged)
                writer.pipeline().set(f"k{number}", b"%5000d" % number).incr("count").execute()
                acknowledged.append(number)
                if number == 1500:
                    enough.set()

    with ExitStack() as stack:
        for name in ("admin", *nodes):
            (tmp_path / name).mkdir()
        admin = stack.enter_context(shell_in(tmp_path / "admin"))
        hosts = {id: stack.enter_context(shell_in(tmp_path / id)) for id in nodes}
        admin.write("cluster.toml", text)
        for line in ("init certs", "admin certs admin", "client certs app", "node certs s1 s2 s3"):
            admin.run(f"accordant certs {line}")
        running = {}
        for id, host in hosts.items():
            provision(id)
            host.environment["ACCORDANT_KV_LOG_BYTES"] = "1000000"
            host.run(usual.replace("s2", id).replace("--app kv", "--init"))
            running[id] = host.start(usual.replace("s2", id), STARTED)

        acknowledged: list[int] = []
        ending, enough = Event(), Event()
        with ThreadPoolExecutor(1) as pool:
            loading = pool.submit(load)
            try:
                assert enough.wait(120), loading.done() and loading.exception()
                before = len(acknowledged)
                admin.run(block(RESTORE, "sh", "backup nightly"))
                assert len(acknowledged) > before
            finally:
                ending.set()
            loading.result()
        assert list(tmp_path.glob("admin/nightly/nodes/*/application/state/*"))

        lose(*nodes)
        shutil.copytree(tmp_path / "admin" / "nightly", tmp_path / "s1" / "nightly")
        assert "May be lost: writes" in hosts["s1"].run(block(RESTORE, "sh", "--restore"))
        running = grow()
        admin.run("accordant members transfer s3")
        with client("s3") as reader:
            count = int(reader.get("count"))
            assert before <= count == reader.dbsize() - 1
            values = reader.mget([f"k{number}" for number in range(count)])
            assert [int(value) for value in values] == list(range(count))
        admin.run("accordant members transfer s1")
        with client("s1") as writer:
            writer.set("later", "1")

        lose("s2", "s3")
        (tmp_path / "s1" / "data").rename(tmp_path / "s1" / "old-data")
        said = hosts["s1"].run(block(RESTORE, "sh", "--force-new-cluster"))
        assert "writes that s2, s3 acknowledged without s1" in said
        running = grow()
        with client("s2") as reader:
            assert (reader.get("later"), reader.dbsize()) == (b"1", count + 2)


def test_a_local_cluster_is_controlled_and_its_traces_are_valid(shell: Shell) -> None:
    cluster = shell.start(block(LOCAL, "sh", "up paxos"), UP)
    *commands, down = block(LOCAL, "sh", "cluster request").splitlines()
    shell.run("\n".join(commands))
    cluster.expect("Decided")
    shell.run(down)
    cluster.wait()
    shell.run(block(LOCAL, "sh", "check-trace"))


def test_constants_come_from_a_file(shell: Shell) -> None:
    shell.write("constants.toml", block(LOCAL, "toml", "noop"))
    shell.start(block(LOCAL, "sh", "--constants"), UP).stop()
    config = tomllib.loads((shell.directory / ".accordant/cluster/cluster.toml").read_text("utf-8"))
    noops = [config["nodes"][node]["constants"]["noop"] for node in ("p1", "p2")]
    assert noops == ["nothing", "nothing at all"]


def test_torture(shell: Shell) -> None:
    command = block(LOCAL, "sh", "torture").strip()
    printed = shell.run(f"{command} --seconds 1 --data run --json")
    assert json.loads(printed)["outcome"] == "right"
    assert (shell.directory / "run" / "happenings.log").exists()
