"""What a test's cluster does is held to the model, unless the test says otherwise."""

import asyncio
import re
from pathlib import Path
from typing import Any

import pytest
from accordant.conformance import Monitor
from accordant.pytest_plugin.fixtures import Runner
from accordant_runtime.cluster import ClusterFailure, Driver, SimulatedCluster

from tests.command.running import run
from tests.host.modules import GENERATED
from tests.runtime.building import compiled, model_of, module_path

KEEPS = """protocol Keeps
opaque Item
request Add(item: Item)
output Added(item: Item)
role Node:
    durable items: set Item
    on request Add(item):
        items += item
        output Added(item)
safety nothing: forall n: Node, i: Item: i not in n.items
"""


@pytest.fixture
def spec(tmp_path: Path) -> Path:
    """A spec whose property is false, with its module beside it."""
    path = tmp_path / "keeps.accord"
    path.write_text(KEEPS)
    path.with_suffix(".py").write_text(compiled(path)[0])
    return path


async def add(cluster: Driver) -> None:
    module: Any = cluster.module
    await cluster.request("n1", module.Add("tea"))
    await cluster.until(lambda: cluster.outputs)


@pytest.mark.ci
def test_a_false_property_fails_the_test(accordant: Runner, spec: Path) -> None:
    with pytest.raises(pytest.fail.Exception) as caught:
        accordant(spec.with_suffix(".py"), add, nodes=1)
    text = str(caught.value)
    assert "`nothing` does not hold after this step" in text
    assert len(text.splitlines()) <= 3
    assert not caught.value.pytrace


@pytest.mark.ci
def test_unless_it_is_not_to_be_checked(accordant: Runner, spec: Path) -> None:
    accordant(spec.with_suffix(".py"), add, nodes=1, check=False)


def test_without_the_spec_nothing_is_checked(accordant_simulator: Runner, spec: Path) -> None:
    spec.unlink()
    accordant_simulator(spec.with_suffix(".py"), add, nodes=1)


def test_a_spec_that_has_changed(accordant: Runner, spec: Path) -> None:
    spec.write_text(KEEPS.replace("durable items", "items"))
    with pytest.raises(pytest.fail.Exception, match=r"was built of another spec than .* is now"):
        accordant(spec.with_suffix(".py"), add, nodes=1)


@pytest.mark.ci
def test_code_that_is_not_the_model_s(accordant: Runner, spec: Path) -> None:
    module = spec.with_suffix(".py")
    text = module.read_text()
    assert "self.items.add(item)" in text
    module.write_text(text.replace("self.items.add(item)", "pass"))
    with pytest.raises(pytest.fail.Exception, match=r"Node\.request"):
        accordant(module, add, nodes=1)


@pytest.mark.ci
def test_the_command_that_says_more(accordant_cluster: Runner, spec: Path) -> None:
    with pytest.raises(pytest.fail.Exception) as caught:
        accordant_cluster(spec.with_suffix(".py"), add, nodes=1)
    command = re.search("`accordant (.*)` for details", str(caught.value))
    assert command is not None
    result = run(*command[1].split(), "--properties", "1")
    assert (result.code, "`nothing` does not hold" in result.out) == (1, True), result


def test_a_monitor_says_what_is_violated(spec: Path) -> None:
    async def run() -> None:
        async with SimulatedCluster(
            module_path(spec), 1, observer=Monitor(model_of(spec))
        ) as cluster:
            await add(cluster)

    with pytest.raises(ClusterFailure) as caught:
        asyncio.run(run())
    assert str(caught.value) == (
        "property `nothing`, step 2: `nothing` does not hold after this step\n"
        'the step was {"step": "request", "node": "n1", "request": {"Add": ["tea"]}}'
    )


@pytest.mark.slow
def test_what_a_spec_assumes_is_so_on_the_simulator(accordant_simulator: Runner) -> None:
    """Its failure detector suspects nobody who is up."""

    async def body(cluster: Driver) -> None:
        await cluster.partition([["r1"]])
        await cluster.sleep(2)
        before = await cluster.variables("m1")
        await cluster.kill("r1")
        await cluster.sleep(2)
        assert await cluster.variables("m1") != before

    accordant_simulator(GENERATED / "chain_replication.py", body)
