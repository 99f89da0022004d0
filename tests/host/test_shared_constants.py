"""Shared constants come from the cluster file, and are equal on all nodes for ever."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from accordant.pipeline.simulation.constants import constants_of
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.plan import Layout, configure
from accordant_runtime.host.config import ConfigError, dump_config, read_config
from accordant_runtime.shared import SHARED
from accordant_runtime.storage.directory import StorageError

from tests.emit.building import loaded
from tests.host.applications import eventually
from tests.host.linked import Nodes

M = loaded("tests/host/timed.accord")
FILE = """protocol = "Timed"
nodes.n1 = { role = "Node", address = "127.0.0.1:1" }
nodes.n2 = { role = "Node", address = "127.0.0.1:2" }
[constants]
"""


def read(tmp_path: Path, table: str) -> Any:
    (tmp_path / "cluster.toml").write_text(FILE + table)
    return read_config(tmp_path / "cluster.toml")


def test_the_table_is_read_and_written(tmp_path: Path) -> None:
    config = read(tmp_path, 'founders = ["n2"]\nleader = ["n2", "n2", "n1"]')
    cluster = config.cluster(M)
    assert (cluster.founders, cluster.motto) == ({"n2"}, None)
    assert [cluster.leader_of(view) for view in range(4)] == ["n2", "n2", "n1", "n2"]
    (tmp_path / "again.toml").write_text(dump_config(config))
    assert read_config(tmp_path / "again.toml") == config


@pytest.mark.parametrize(
    ("table", "text"),
    [
        ("", "`founders` needs a value"),
        ('founders = ["n3"]', "n3"),
        ('founders = "n1"', "`founders`"),
        ("founders = []\nfounder = []", "no shared constant `founder`"),
        ("founders = []\nmotto = 1.5", "`motto`"),
        ("founders = []\nmotto = 2020-01-01", "`motto`"),
        (f"founders = []\nmotto = {'9' * 2000}", "`motto`"),
        ('founders = []\nleader = "n1"', "`leader`"),
    ],
    ids=range(8),
)
def test_a_wrong_table_is_refused(tmp_path: Path, table: str, text: str) -> None:
    with pytest.raises(ConfigError, match=text):
        read(tmp_path, table).cluster(M)


@pytest.mark.ci
def test_nodes_and_their_data_have_to_agree(tmp_path: Path) -> None:
    nodes = Nodes(M, {"Node": 2}, tmp_path, trace=tmp_path / "trace")

    async def body() -> None:
        nodes.config = replace(nodes.config, shared={"founders": ["n2", "n1"], "leader": ["n2"]})
        await nodes.start("n1")
        await nodes["n1"].request(M.Who(4))
        assert nodes.apps["n1"].outputs == [M.Leads("n2", True)]
        await nodes.kill("n1")
        nodes.options.clear()
        nodes.config = replace(nodes.config, shared={"leader": ["n2"], "founders": ["n1", "n2"]})
        await nodes.start("n1")
        nodes.config = replace(nodes.config, shared={"leader": ["n2"], "founders": ["n1"]})
        await nodes.start("n2")
        await eventually(lambda: nodes.logged("refused"))
        assert "its shared constant founders" in nodes.logged("refused")[0]["reason"]
        await nodes.kill("n1")
        with pytest.raises(StorageError, match="another cluster"):
            await nodes.start("n1")

    nodes.run(body)
    header = json.loads((tmp_path / "trace").read_text().splitlines()[0])["begin"]
    assert header["shared"] == {"founders": ["n1", "n2"], "leader": ["n2"], "motto": None}


@pytest.mark.ci
def test_a_local_cluster_keeps_its_values(tmp_path: Path) -> None:
    def up(name: str, **shared: object) -> Any:
        (tmp_path / name).mkdir(exist_ok=True)
        layout = Layout(tmp_path / name)
        configure(M, 2, layout, tls=False, constants={}, shared=shared)
        return read_config(layout.config).cluster(M)

    assert up("default").founders == {"n1", "n2"}
    first = up("given", founders={"n2"}, leader={3: "n1"}, motto=None)
    assert (first.founders, first.leader_of(3), first.motto) == ({"n2"}, "n1", None)
    assert up("given") == up("given", founders=["n2"]) == first
    with pytest.raises(ClusterFailure, match="shared constant `founders` is"):
        up("given", founders=["n1"])


def test_a_file_of_constants_has_the_same_table(tmp_path: Path) -> None:
    path = tmp_path / "constants.toml"
    path.write_text('[constants]\nfounders = ["n1"]\n')
    assert constants_of(M, {}, path)[SHARED] == {"founders": ["n1"]}
