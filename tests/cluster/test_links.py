"""Links, clocks and shared constants on local clusters, real and simulated, and under torture."""

import asyncio
import json
from pathlib import Path
from typing import Any

import pytest
from accordant.conformance.trace import Conforms, Deviates
from accordant.pytest_plugin.fixtures import Runner
from accordant.testing.torture import TortureOptions, judge_trace, torture_randomly
from accordant_runtime.cluster import Cluster
from accordant_runtime.cluster.clients import LoadOptions
from accordant_runtime.load import load

from tests.command.running import run
from tests.compiling import ROOT
from tests.runtime.building import compiled, model_of, module_path

pytestmark = pytest.mark.ci

STREAMS = ROOT / "tests/host/streams.accord"
TIMED = ROOT / "tests/host/timed.accord"
TICKETS = ROOT / "tests/cluster/tickets.accord"


def built(spec: Path, directory: Path) -> Path:
    """Return the module of a spec, beside a copy of it, so that runs are checked."""
    (directory / spec.name).write_text(spec.read_text())
    path = directory / f"{spec.stem}.py"
    path.write_text(compiled(spec)[0])
    return path


@pytest.mark.slow
def test_messages_outlast_partitions_and_kills(accordant: Runner, tmp_path: Path) -> None:
    async def body(cluster: Any) -> None:
        await cluster.partition([["n1"]])
        for _ in range(5):
            await cluster.request("n1", cluster.module.Issue("n2"))
        await cluster.restart("n1")
        await cluster.kill("n2")
        await cluster.heal()
        await cluster.request("n1", cluster.module.Issue("n2"))
        await cluster.restart("n2")
        await cluster.until(lambda: len(cluster.outputs) >= 6)
        assert [told.output.number for told in cluster.outputs] == [1, 2, 3, 4, 5, 6]

    accordant(built(TICKETS, tmp_path), body, nodes=2)


def test_clocks_and_shared_constants(accordant: Runner, tmp_path: Path) -> None:
    async def body(cluster: Any) -> None:
        await cluster.request("n1", cluster.module.Who(3))
        await cluster.request("n2", cluster.module.Wait())
        await cluster.until(lambda: len(cluster.outputs) == 2)
        leads, rang = (told.output for told in cluster.outputs)
        assert leads == cluster.module.Leads("n1", False)
        assert rang.waited >= 50

    shared = {"founders": {"n2"}, "leader": ["n1"]}
    accordant(built(TIMED, tmp_path), body, nodes=2, shared=shared)


@pytest.mark.slow
def test_a_backup_holds_the_messages_in_flight(tmp_path: Path) -> None:
    async def main() -> None:
        async with Cluster(module_path(STREAMS), 2, data=tmp_path / "cluster") as cluster:
            module: Any = cluster.module
            await cluster.request("n1", module.Put("n2", 0, ""))
            await cluster.delivered()
            await cluster.clog("n2", "n1")  # the next one is consumed, but not acknowledged
            await cluster.request("n1", module.Put("n2", 1, ""))
            await cluster.until(lambda: len(cluster.outputs) == 2)
            await cluster.clog("n1", "n2")
            await cluster.request("n1", module.Put("n2", 2, ""))
            with pytest.raises(TimeoutError, match="n1 to n2"):
                await cluster.delivered(0.05)
            await cluster.back_up(tmp_path / "backup")
            await cluster.release("n1", "n2")
            await cluster.release("n2", "n1")
            await cluster.request("n1", module.Put("n2", 3, ""))
            await cluster.delivered()
            await cluster.restore(tmp_path / "backup")
            await cluster.request("n1", module.Put("n2", 4, ""))
            await cluster.delivered()
            assert (await cluster.variables("n2"))["log"] == [0, 1, 2, 4]

    asyncio.run(main())


@pytest.mark.slow
def test_a_fifo_protocol_conforms_under_torture(tmp_path: Path) -> None:
    faults = "kill,kill all,partition,messages"
    options = ("--seconds", "4", "--rate", "50", "--faults", faults, "--data", tmp_path / "run")
    result = run("torture", built(TICKETS, tmp_path), *options, "--seed", "2", "--json")
    data = json.loads(result.out)
    assert (result.code, data["workload"], data["trace"]) == (0, "random", "conforms"), data
    assert data["faults"]
    assert data["steps"] > data["operations"] - data["unanswered"] > 0


@pytest.mark.slow
@pytest.mark.parametrize("fifo", [True, False])
def test_torture_tells_fifo_links_from_default_ones(tmp_path: Path, fifo: bool) -> None:
    path = module_path(TICKETS, () if fifo else [('("fifo", False)', '("any", False)')])
    faults = TortureOptions().faults if fifo else ("messages",)
    options = TortureOptions(
        seconds=12, interval=0.3, length=0.3, faults=faults, load=LoadOptions(rate=50)
    )
    result = asyncio.run(torture_randomly(path, tmp_path, options))
    judge_trace(result, load(module_path(TICKETS)), model_of(TICKETS), tmp_path)
    assert isinstance(result.trace, Conforms if fifo else Deviates)
    assert result.outcome == ("right" if fifo else "wrong")
