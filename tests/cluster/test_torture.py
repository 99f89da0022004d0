"""Torture finds nothing wrong with the service, and something wrong with every broken build."""

import asyncio
from dataclasses import replace
from functools import cache
from pathlib import Path

import pytest
from accordant.conformance.trace import Conforms, Deviates
from accordant.model.system import Model
from accordant.testing.torture import (
    Result,
    TortureOptions,
    judge_history,
    judge_trace,
    torture,
)
from accordant_runtime.cluster.clients import LoadOptions
from accordant_runtime.contract import Module
from accordant_runtime.history.check import Illegal, Linearizable
from accordant_runtime.load import load

from tests.cluster import broken
from tests.compiling import compile_spec
from tests.thorough import examples

SHORT = TortureOptions(seconds=6, length=0.5, interval=0.5, load=LoadOptions(rate=100))
LONGER = replace(SHORT, seconds=12)


@cache
def reference() -> tuple[Module, Model]:
    """Return the correct code and the model, against which traces are checked."""
    return load(broken.RAFT), compile_spec("specs/raft.accord").model


def tortured(module: Path, directory: Path, options: TortureOptions) -> Result:
    """Torture a cluster, and judge all there is to judge."""
    result, operations = asyncio.run(torture(module, directory / "cluster", options))
    judge_history(result, operations, options.bounds)
    if options.trace:
        judge_trace(result, *reference(), directory / "cluster")
    return result


@pytest.mark.slow
def test_nothing_is_lost_and_every_step_is_the_models(tmp_path: Path) -> None:
    result = tortured(broken.RAFT, tmp_path, replace(SHORT, seconds=15))
    assert result.outcome == "right", result
    assert isinstance(result.history, Linearizable)
    assert isinstance(result.trace, Conforms)
    assert result.trace.steps > 500
    assert result.acknowledged >= 20
    assert not result.wrong
    assert result.faults
    # Logs were shortened all the while.
    traces = (tmp_path / "cluster" / "traces").glob("*.trace")
    assert sum(trace.read_text("utf-8").count('"request":{"Keep"') for trace in traces) > 3


def test_without_an_acknowledged_write_nothing_was_tested() -> None:
    results = [Result(acknowledged=count, history=Linearizable({}, 0)) for count in (0, 1)]
    assert [result.outcome for result in results] == ["unknown", "right"]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(1)))
@pytest.mark.parametrize(("tls", "nodes"), [(False, 5), (True, 4)], ids=["plain", "tls"])
def test_larger_clusters(tmp_path: Path, seed: int, tls: bool, nodes: int) -> None:
    result = tortured(broken.RAFT, tmp_path, replace(LONGER, seed=seed, nodes=nodes, tls=tls))
    assert result.outcome == "right", result


def caught(module: Path, directory: Path, options: TortureOptions) -> Result:
    """Return the first run that shows a bug. Timing decides which one, so runs get longer."""
    for seed, seconds in enumerate((4, 8, 12, 20, 20, 40)):
        (folder := directory / f"seed{seed}").mkdir()
        result = tortured(module, folder, replace(options, seed=seed, seconds=seconds))
        if result.outcome == "wrong":
            return result
    pytest.fail(f"the bug was not found: {result}")


@pytest.mark.slow
def test_a_vote_that_is_not_durable(tmp_path: Path) -> None:
    result = caught(broken.vote_not_durable(tmp_path), tmp_path, SHORT)
    assert isinstance(result.trace, Deviates)
    assert "RequestVote" in repr(result.trace.place) or "voted" in result.trace.detail


@pytest.mark.slow
def test_a_reply_before_the_disk(tmp_path: Path) -> None:
    options = replace(SHORT, store="tests.cluster.broken:LateStore")
    options = replace(options, faults=("kill", "kill all", "partition"))
    assert isinstance(caught(broken.RAFT, tmp_path, options).trace, Deviates)


@pytest.mark.slow
def test_a_stale_read(tmp_path: Path) -> None:
    # It shows when a key is read at a node that is cut off, or within milliseconds of its write.
    options = replace(SHORT, application="tests.cluster.broken:stale", trace=False)
    options = replace(options, faults=("partition",), load=LoadOptions(clients=16, rate=400))
    result = caught(broken.RAFT, tmp_path, options)
    assert isinstance(result.history, Illegal)
    assert result.picture is not None
    assert result.picture.read_text("utf-8").startswith("<svg")


@pytest.mark.slow
def test_a_log_truncated_without_conflict(tmp_path: Path) -> None:
    # It shows when an earlier entry comes after a later one, which a connection alone never does.
    options = replace(SHORT, interval=0.3, faults=("messages",))
    options = replace(options, load=LoadOptions(clients=16, rate=400))
    module = broken.truncates_without_conflict(tmp_path)
    assert isinstance(caught(module, tmp_path, options).trace, Deviates)


@pytest.mark.slow
def test_a_state_that_nobody_takes(tmp_path: Path) -> None:
    options = replace(SHORT, application="tests.cluster.broken:deaf", faults=("kill all",))
    result = caught(broken.RAFT, tmp_path, replace(options, trace=False))
    assert result.wrong or isinstance(result.history, Illegal)
