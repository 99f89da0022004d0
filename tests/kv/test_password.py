"""A store with a password gives its data to nobody without it, on any of its ports."""

from pathlib import Path

import pytest
from accordant_runtime.host.config import dump_config
from accordant_runtime.host.security.password import PASSWORD_VARIABLE
from accordant_runtime.kv.options import Options

from tests.command.running import run
from tests.kv.clients import connect
from tests.kv.clusters import Nodes
from tests.servers.postgresql import wait_until

PASSWORD, VALUE = "sesame", b"private-value"


def holds_value(directory: Path) -> bool:
    return any(file.is_file() and VALUE in file.read_bytes() for file in directory.rglob("*"))


@pytest.mark.regression
@pytest.mark.ci
def test_a_backup_needs_the_password(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file, copy = tmp_path / "cluster.toml", tmp_path / "copy"
    with Nodes(tmp_path, Options(password=PASSWORD)) as nodes:
        with connect(port=nodes.port("s1"), password=PASSWORD) as client:
            client.set("token", VALUE)
        file.write_text(dump_config(nodes.config))
        for wrong in "", "wrong":
            monkeypatch.setenv(PASSWORD_VARIABLE, wrong)
            refusal = run("cluster", "backup", copy, "--cluster", file)
            assert (refusal.code, f"set {PASSWORD_VARIABLE}" in refusal.err) == (2, True)
            assert not copy.exists()
        monkeypatch.setenv(PASSWORD_VARIABLE, PASSWORD)
        assert run("cluster", "backup", copy, "--cluster", file).code == 0
    assert holds_value(copy)


@pytest.mark.ci
@pytest.mark.parametrize("wrong", [None, "wrong"])
@pytest.mark.parametrize("id", ["s1", "s3"], ids=["first", "last"])
def test_a_node_without_the_password_gets_no_entry(
    tmp_path: Path, id: str, wrong: str | None
) -> None:
    with Nodes(tmp_path, Options(password=PASSWORD)) as nodes:
        nodes.wait_until_all_have_met()
        nodes.stop(id)
        right, nodes.options = nodes.options, Options(password=wrong)
        nodes.start(id)
        nodes.wait_for_leader()
        with connect(port=nodes.port("s2"), password=PASSWORD) as client:
            client.set("token", VALUE)
        wait_until(lambda: any(host._peers.refusals for host in nodes.hosts.values()))
        nodes.stop(id)
        assert not holds_value(tmp_path / id)
        nodes.options = right
        nodes.start(id)
        with connect(port=nodes.port(id), password=PASSWORD) as client:
            assert client.get("token") == VALUE
