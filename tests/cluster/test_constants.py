"""What `const` variables are given: the same on the simulator and on processes."""

import asyncio
import math
from pathlib import Path
from typing import Any

import pytest
from accordant.pytest_plugin.fixtures import Runner
from accordant_runtime.cluster import Cluster, ClusterFailure, Driver
from accordant_runtime.host.config import read_config
from accordant_runtime.load import load

from tests.host.modules import GENERATED
from tests.runtime.building import module_path

SPEC = Path(__file__).parent / "constants.accord"
MAPS = Path(__file__).parents[1] / "runtime" / "constant_maps.accord"
MULTI_PAXOS = GENERATED / "multi_paxos.py"
ENCODED = {"label": ["🍵", "\x7f"], "limit": [1, "n1"], "mode": "Fast"}


@pytest.fixture(scope="module")
def path() -> Path:
    return module_path(SPEC)


@pytest.mark.ci
def test_values_of_the_module_and_of_the_cluster_file(accordant: Runner, path: Path) -> None:
    module: Any = load(path)
    plain = {"label": ("🍵", "\x7f"), "limit": module.Term(1, "n1"), "mode": module.Mode.FAST}

    async def body(cluster: Driver) -> None:
        for node in cluster.members:
            assert await cluster.request(node, module.Describe())
        await cluster.until(lambda: len(cluster.outputs) == 3)
        told: dict[str, Any] = {told.node: told.output for told in cluster.outputs}
        assert told["n1"] == told["n3"] == module.Described(*plain.values(), None)
        assert told["n2"] == module.Described("own", *list(plain.values())[1:], "n3")
        assert all(type(output.limit) is module.Term for output in told.values())

    own = {"label": "own", "friend": "n3"}
    accordant(path, body, constants={"Node": ENCODED, "n2": own})
    accordant(path, body, constants={"n1": plain, "n2": plain | own, "n3": ENCODED})


@pytest.mark.ci
def test_maps(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        assert await cluster.request("n1", module.Add("tea"))
        assert not await cluster.request("n1", module.Add("milk"))
        await cluster.until(lambda: len(cluster.outputs) == 2)
        told = [told.output for told in cluster.outputs]
        assert told == [module.Said(module.Term(1, "n1")), module.Knows("n2")]

    path = module_path(MAPS)
    module: Any = load(path)
    plain = {"allowed": {"tea": True}, "terms": {"tea": {True: module.Term(1, "n1")}}}
    encoded = {"groups": [], "friends": [[["tea", False], "n2"]], "kinds": []}
    accordant(path, body, nodes=2, constants={"Node": plain | encoded})


@pytest.mark.parametrize(
    ("constants", "problem"),
    [
        ({}, "node n1: the constant `label` of Node needs a value"),
        ({"Node": ENCODED | {"label": None}}, "node n1: the constant `label` of Node needs a"),
        ({"Node": ENCODED, "n4": {}}, "no role or node is called `n4`; there are: Node, n1, n2"),
        ({"Node": ENCODED, "n2": {"x": 1}}, "node n2: the role Node has no constant `x`"),
        ({"Node": ENCODED | {"mode": "Idle"}}, "the constant `mode`: 'Idle' is none of Slow, Fast"),
        ({"Node": ENCODED | {"friend": "n4"}}, "the constant `friend`: Invalid enum value 'n4'"),
        ({"Node": ENCODED | {"limit": [0, "n1"]}}, "the constant `limit`: number 0 with the owner"),
        ({"Node": ENCODED | {"label": ("a", print)}}, "cannot be a payload"),
        ({"Node": ENCODED | {"label": math.nan}}, "node n1, constants: nan has no encoding"),
        ({"Node": ENCODED | {"label": [object()]}}, "cannot be a payload"),
    ],
)
def test_what_is_no_constant(
    accordant: Runner, path: Path, constants: dict[str, dict[str, object]], problem: str
) -> None:
    async def body(cluster: Driver) -> None:
        raise AssertionError("it has started")

    with pytest.raises(ClusterFailure) as caught:
        accordant(path, body, constants=constants)
    assert problem in str(caught.value)


@pytest.mark.slow
def test_they_stay_what_the_directory_has(tmp_path: Path) -> None:
    async def run(**options: Any) -> list[object]:
        async with Cluster(MULTI_PAXOS, 1, data=tmp_path, trace=False, **options) as cluster:
            return [node.constants for node in cluster.config.nodes.values()]

    given = asyncio.run(run(constants={"Proposer": {"noop": "nothing"}}))
    assert given == [{"noop": "nothing"}, {}, {}] == asyncio.run(run())
    assert read_config(tmp_path / "cluster.toml").nodes["p1"].constants == {"noop": "nothing"}
    with pytest.raises(ClusterFailure, match="the constant `noop` of p1 is 'nothing'; use another"):
        asyncio.run(run(constants={"Proposer": {"noop": "else"}}))
    assert asyncio.run(run()) == given
