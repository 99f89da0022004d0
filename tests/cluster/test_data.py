"""Specs with lists, nested values and unions on the simulator and on processes."""

import asyncio
import shutil
from pathlib import Path
from typing import Any

import pytest
from accordant.pytest_plugin.fixtures import Runner
from accordant_runtime.cluster import Cluster, Driver
from accordant_runtime.cluster.control import Command, ControlServer, order
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.host.application import RequestError

from tests.compiling import ROOT
from tests.runtime.building import module_path

pytestmark = pytest.mark.ci

MIRROR = ROOT / "tests/cluster/mirror.accord"
DATA = ROOT / "tests/emit/specs/data.accord"
JOURNAL = ROOT / "tests/runtime/journal.accord"
CONSTANTS = {"Node": {"seeds": [1, 2]}}


def told(cluster: Driver, node: str) -> list[object]:
    return [one.output for one in cluster.outputs if one.node == node]


def beside_its_spec(spec: Path, folder: Path) -> Path:
    """Return a module whose runs are checked against the model."""
    shutil.copy(spec, folder)
    return Path(shutil.copy(module_path(spec), folder))


@pytest.mark.slow
def test_a_view_change_keeps_what_was_executed(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module

        async def execute(command: str, nodes: list[str]) -> str:
            """Submit until all the nodes have executed the command; return the primary."""
            while True:
                for node in nodes:
                    if await cluster.request(node, module.Submit(command)):
                        await cluster.sleep(0.3)
                        if all(command in executed(one).values() for one in nodes):
                            return node
                await cluster.sleep(0.1)

        def executed(node: str) -> dict[int, object]:
            outputs: list[Any] = told(cluster, node)
            return {output.position: output.command for output in outputs}

        primary = await execute("first", list(cluster.members))
        await cluster.kill(primary)
        others = [node for node in cluster.members if node != primary]
        await execute("second", others)
        await cluster.restart(primary)
        await cluster.until(lambda: executed(primary) == executed(others[0]))
        assert list(dict.fromkeys(executed(primary).values())) == ["first", "second"]

    accordant(ROOT / "generated/viewstamped_replication.py", body, nodes=3)


@pytest.mark.slow
def test_a_follower_catches_up_after_both_are_killed(accordant: Runner, tmp_path: Path) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        commands = [f"c{number}" for number in range(130)]

        async def caught_up(count: int) -> None:
            while (await cluster.variables("f1"))["log"] != commands[:count]:
                await cluster.sleep(0.05)

        for command in commands[:5]:
            assert await cluster.request("p1", module.Submit(command))
        await caught_up(5)
        await cluster.kill("f1")
        for command in commands[5:]:
            assert await cluster.request("p1", module.Submit(command))
        await cluster.kill("p1")
        await cluster.restart("f1")
        await caught_up(5)
        await cluster.restart("p1")
        await caught_up(130)

    accordant(beside_its_spec(MIRROR, tmp_path), body, nodes={"Primary": 1, "Follower": 1})


@pytest.mark.slow(only=["cluster"])
def test_nested_values_are_sent_and_survive_a_kill(accordant: Runner, tmp_path: Path) -> None:
    async def body(cluster: Driver) -> None:
        m: Any = cluster.module
        for request in (
            m.Append([m.Entry(2**70, {"x", ("y", 1)}, None), m.Entry(1, set(), b"z")]),
            m.Rotate(),
            m.Load({"k": {1}}, {"k": {2: True}}, {"k": [3, 3]}),
            m.Merge({"n2": 4}),
            m.Stock("k", 5),
            m.Group({1, 2}, (3, [m.Colour.RED])),
            m.Apply(m.Batch(["k", "j"])),
        ):
            assert await cluster.request("n1", request)
        before = await cluster.variables("n1")
        await cluster.kill("n1")
        await cluster.restart("n1")
        after = await cluster.variables("n1")
        for variables in before, after:
            del variables["seen"]  # volatile
            for name in "groups", "clock":
                variables[name].sort()
        assert after == before
        while m.Learned(2, same=False, extends=True) not in told(cluster, "n2"):
            await cluster.request("n1", m.Share("n2"))
            await cluster.sleep(0.05)

    accordant(beside_its_spec(DATA, tmp_path), body, nodes=2, constants=CONSTANTS)


RENAMED = """protocol Renamed
request Write(value: bool)
role Node:
    stored: bool
    on request Write(value): stored := value
"""


@pytest.mark.slow
def test_a_request_may_have_the_name_of_its_class(tmp_path: Path) -> None:
    spec = tmp_path / "renamed.accord"
    spec.write_text(RENAMED)
    data = tmp_path / "data"

    async def body() -> None:
        async with Cluster(module_path(spec), 1, data=data) as cluster:
            server = ControlServer(cluster)
            await server.open()
            for name, value in ("Write_", True), ("Write", False):
                await asyncio.to_thread(order, data, Command("request", ["n1"], {name: [value]}))
                assert (await cluster.variables("n1"))["stored"] is value
            with pytest.raises(ClusterFailure, match=r"called `Write__`; there are: Write$"):
                await asyncio.to_thread(order, data, Command("request", ["n1"], {"Write__": []}))
            await server.close()

    asyncio.run(body())


def test_requests_from_the_command_line(tmp_path: Path) -> None:
    async def body() -> None:
        async with Cluster(module_path(DATA), 1, data=tmp_path, constants=CONSTANTS) as cluster:
            server = ControlServer(cluster)
            await server.open()

            async def request(name: str, value: object) -> Any:
                command = Command("request", ["n1"], {name: [value]})
                return await asyncio.to_thread(order, tmp_path, command)

            nested: list[object] = []
            for depth in range(1, 401):
                nested = [nested]
                if depth in (120, 400):
                    with pytest.raises(ClusterFailure, match="nested deeper"):
                        await request("Apply", {"Get": [nested]})
            assert (await request("Apply", {"Put": ["k", 1]}))["taken"]
            assert (await request("Merge", {"n1": 7}))["taken"]
            variables = await cluster.variables("n1")
            assert (variables["last"], variables["clock"]) == ({"Put": ["k", 1]}, [["n1", 8]])
            await server.close()

    asyncio.run(body())


@pytest.mark.slow
def test_a_long_list_survives_a_kill_and_oversized_values_stop_nothing(tmp_path: Path) -> None:
    async def body() -> None:
        async with Cluster(module_path(JOURNAL), 2, data=tmp_path, trace=False) as cluster:
            m: Any = cluster.module

            async def share(length: int) -> None:
                while m.Received(length) not in told(cluster, "n2"):
                    await cluster.request("n1", m.Share("n2"))
                    await cluster.sleep(0.3)

            with pytest.raises(RequestError, match="more than 131072 values"):
                await cluster.request("n1", m.Extend([0] * 200_000))
            assert await cluster.request("n1", m.Extend(list(range(100_000))))
            assert await cluster.request("n1", m.Keep(5, -5))
            await cluster.kill("n1")
            await cluster.restart("n1")
            assert (await cluster.variables("n1"))["log"] == list(range(5, 99_995))
            await share(99_990)  # larger than a frame
            assert await cluster.request("n1", m.Flood("n2"))  # larger than a message: lost
            assert await cluster.request("n1", m.Keep(0, 3))
            await share(3)
            assert set(told(cluster, "n2")) == {m.Received(99_990), m.Received(3)}

    asyncio.run(body())
