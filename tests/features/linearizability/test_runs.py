"""The histories of simulated and recorded runs are checked against the object."""

import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import accordant as api
import pytest
from accordant.conformance import objects
from accordant.pipeline.files.modules import module_of
from accordant.pytest_plugin.fixtures import Runner
from accordant_runtime.cluster import Driver
from accordant_runtime.history.check import Bounds
from accordant_runtime.host.monitoring.trace import Trace
from accordant_runtime.membership import make_cluster
from accordant_runtime.step import Request

from tests.compiling import ROOT, compile_text
from tests.features.linearizability.test_verdicts import LOCAL, READ, SPECS, changed, saved

pytestmark = pytest.mark.ci

UNREPLICATED = LOCAL.replace("Node single", "Node")
"""Each node has a register of its own, so only the order of the operations decides."""


@pytest.mark.slow
def test_the_register_runs_through_crashes(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module

        async def answers(*requests: tuple[str, Any]) -> list[object]:
            known = len(cluster.outputs)
            for node, request in requests:
                assert await cluster.request(node, request)
            await cluster.until(lambda: len(cluster.outputs) >= known + len(requests))
            return [told.output for told in cluster.outputs[known:]]

        await answers(("c1", module.Write_("x")), ("c2", module.Read()))
        assert await answers(("c2", module.Read())) == [module.Found("x")]
        await cluster.kill("b1")
        assert await cluster.request("c1", module.Write_("y"))
        await cluster.kill("p1")
        for node in ("b1", "p1"):
            await cluster.restart(node)
        await cluster.until(lambda: len(cluster.outputs) == 4)
        assert await answers(("c2", module.Read())) == [module.Found("y")]

    accordant(ROOT / "generated/linearizable_register.py", body, nodes={"Backup": 2, "Client": 2})


@pytest.mark.slow
def test_a_fixture_fails_on_a_stale_read(accordant: Runner, tmp_path: Path) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        await cluster.request("n1", module.Write_("x"))
        await cluster.request("n2", module.Read())

    built = api.build(saved(tmp_path, UNREPLICATED), output=tmp_path, unproved=True)
    with pytest.raises(pytest.fail.Exception, match="no order of the operations on Register"):
        accordant(built.path, body, nodes=2)


def checked(folder: Path, monkeypatch: pytest.MonkeyPatch, times: Sequence[int]) -> api.TraceResult:
    """Check the traces of a write at one node and a read of nothing at another."""
    module: Any = module_of(compile_text(UNREPLICATED).protocol)
    cluster = make_cluster(module, {"Node": 2})
    requests = (module.Write_("x"), module.Read())
    for node, request, at in zip(cluster.node, requests, times, strict=True):
        with monkeypatch.context() as patched:
            patched.setattr(time, "time_ns", lambda at=at: at)
            trace = Trace(folder / f"{node}.trace", module)
            trace.begin(cluster, node, "Node", {}, 1, 0)
            trace.step(Request(node, request), module.Node(node, cluster).request(request))
            trace.batch(1)
            trace.done(1)
            trace.close(1)
    return api.check_trace(folder, spec=saved(folder, UNREPLICATED))


@pytest.mark.parametrize(
    ("times", "status"), [((10, 20), "deviates"), ((20, 10), "conforms"), ((10, 10), "conforms")]
)
def test_timestamps_order_a_recorded_history(
    times: Sequence[int], status: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    result = checked(tmp_path, monkeypatch, times)
    assert result.status == status
    if status == "conforms":
        assert result.data["operations"] == {"atomic": 2}
        assert "atomic: its history of 2 operations is linearizable" in result.text
    else:
        assert "n1: Write(x) -> Written; n2: Read -> Found(none)" in result.text


def test_an_undecided_history_does_not_pass(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(objects, "_BOUNDS", Bounds(steps=0))
    result = checked(tmp_path, monkeypatch, (10, 20))
    assert (result.status, result.data["reason"]) == ("unknown", "history")
    assert not result.ok


def simulated(folder: Path, text: str) -> api.SimulateResult:
    built = api.build(saved(folder, text), output=folder, unproved=True)
    return api.simulate(built.path, seeds=3, jobs=1, safety_only=True)


@pytest.mark.slow(but=["tickets"])
@pytest.mark.parametrize("name", ["key_value", "counter", "queue", "tickets"])
def test_simulated_histories_of_other_objects(name: str, tmp_path: Path) -> None:
    result = simulated(tmp_path, (SPECS / f"{name}.accord").read_text("utf-8"))
    assert result.ok
    assert sum(result.data["outputs"].values()) > 50
    assert "atomic: the history of each run checked against" in result.text


@pytest.mark.slow
def test_a_missing_mark_is_no_violation_of_a_run(tmp_path: Path) -> None:
    assert simulated(tmp_path, LOCAL.replace(READ, f"        linearize\n{READ}")).ok


@pytest.mark.slow
def test_a_retry_that_is_applied_twice_is(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    result = simulated(tmp_path, changed("tickets", "if id not in holders:", "if true:"))
    assert not result.ok
    assert "no order of the operations on Dispenser" in result.text
