"""Clusters of processes: faults, what is left, and what is told when something is wrong."""

import asyncio
import os
import random
import re
import shutil
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from accordant.conformance.recorded import read_recording, trace_files
from accordant_runtime.cluster import Cluster, ClusterFailure, NodeDown
from accordant_runtime.cluster.plan import Layout, configure
from accordant_runtime.codec import Codec
from accordant_runtime.host.config import read_config
from accordant_runtime.host.security.certificates import make_authority, make_node
from accordant_runtime.load import load

from tests.host.modules import GENERATED

PAXOS = GENERATED / "paxos.py"
FLEXIBLE = GENERATED / "flexible_paxos.py"
SHARDS = GENERATED / "shard_transfer.py"
SMALL = {"Proposer": 1, "Acceptor": 3, "Learner": 1}


def alive(pid: int | None) -> bool:
    assert pid is not None
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


async def put(cluster: Cluster, node: str, number: int) -> bool:
    module: Any = cluster.module
    return await cluster.request(node, module.Put("k", number))


@pytest.mark.slow
def test_faults_and_what_is_left(tmp_path: Path) -> None:
    async def run() -> list[int | None]:
        async with Cluster(SHARDS, 2, data=tmp_path, tls=True) as cluster:
            pids = [status.pid for status in await cluster.status()]
            assert all(map(alive, pids))
            assert await put(cluster, "n1", 1)
            await cluster.pause("n1")
            (one, _) = await cluster.status()
            assert (one.process, one.variables) == ("paused", None)
            await cluster.resume("n1")
            await cluster.partition([["n1"]])
            (one, two) = await cluster.status()
            assert (one.cut, two.cut) == (("n2",), ("n1",))
            await cluster.heal()
            await cluster.clog("n1", "n2")
            module: Any = cluster.module
            assert await cluster.request("n1", module.Move("k", "n2"))
            await cluster.sleep(0.3)
            assert await cluster.variables("n2") == {"epoch": [], "value": [], "leaving": []}
            await cluster.release("n1", "n2")
            await cluster.kill("n1")
            await cluster.restart("n1")
            await cluster.connected()
            await cluster.request("n2", module.Get("k"))
            await cluster.until(lambda: cluster.outputs[-1].output == module.Found("k", 1))
            status = await cluster.node_status("n1")
            assert (status.starts, status.process) == (2, "up")
            return pids

    pids = asyncio.run(run())
    assert not any(map(alive, pids))
    recording = read_recording(load(SHARDS), trace_files(tmp_path))
    assert [len(trace.incarnations) for trace in recording.traces.values()] == [2, 1]


@pytest.mark.ci
def test_a_directory_can_be_used_again_and_not_for_another_cluster(tmp_path: Path) -> None:
    async def run() -> None:
        async with Cluster(SHARDS, 1, data=tmp_path) as cluster:
            await put(cluster, "n1", 7)
            before = cluster.clients("n1")
        async with Cluster(SHARDS, 1, data=tmp_path) as cluster:
            assert (await cluster.variables("n1"))["value"] == [["k", 7]]
            assert cluster.clients("n1") == before
        with pytest.raises(ClusterFailure, match="use another directory"):
            await Cluster(SHARDS, 2, data=tmp_path).start()

    asyncio.run(run())


@pytest.mark.slow
def test_on_a_full_disk_it_is_said_which_and_what_to_do(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    full = type(shutil.disk_usage(tmp_path))(30_000_000, 29_000_000, 1_000_000)

    async def run() -> None:
        monkeypatch.setattr(shutil, "disk_usage", lambda _: full)
        with pytest.raises(ClusterFailure) as caught:
            await Cluster(SHARDS, 2, data=tmp_path).start()
        assert str(caught.value) == (
            f"the disk of {tmp_path} is full: 2 new nodes need 17 MB there. Free some space, or "
            "use another directory"
        )
        monkeypatch.undo()
        async with Cluster(SHARDS, 2, data=tmp_path):
            pass
        monkeypatch.setattr(shutil, "disk_usage", lambda _: full)
        async with Cluster(SHARDS, 2, data=tmp_path):  # who has begun needs no more
            pass

    asyncio.run(run())


@pytest.mark.regression
@pytest.mark.ci
def test_a_second_cluster_leaves_the_files_of_the_first_alone(tmp_path: Path) -> None:
    """A node that is started again finds its peers by them."""

    def files() -> dict[Path, str]:
        return {path: path.read_text("utf-8") for path in tmp_path.rglob("cluster.toml")}

    async def run() -> None:
        async with Cluster(SHARDS, 2, data=tmp_path):
            before = files()
            assert len(before) == 3
            with pytest.raises(ClusterFailure, match="a cluster is up already"):
                await Cluster(SHARDS, 2, data=tmp_path).start()
            assert files() == before

    asyncio.run(run())


@pytest.mark.regression
@pytest.mark.ci
def test_a_change_of_parameters_is_refused_and_not_written_down(tmp_path: Path) -> None:
    async def run(q1: int, q2: int) -> None:
        async with Cluster(FLEXIBLE, {**SMALL, "q1": q1, "q2": q2}, data=tmp_path):
            pass

    asyncio.run(run(1, 3))
    with pytest.raises(ClusterFailure, match="has a cluster whose parameters are q1=1, q2=3; use"):
        asyncio.run(run(2, 2))
    assert read_config(tmp_path / "cluster.toml").parameters == {"q1": 1, "q2": 3}


@pytest.mark.ci
@pytest.mark.parametrize("room", [0, 6000])
def test_a_node_whose_disk_fails_stops_and_has_kept_what_it_said(tmp_path: Path, room: int) -> None:
    async def run() -> None:
        async with Cluster(SHARDS, 1, data=tmp_path) as cluster:
            await put(cluster, "n1", 1)
            await cluster.fail_disk("n1", room)
            said = 1
            with suppress(ValueError, NodeDown):
                while await put(cluster, "n1", said + 1):
                    said += 1
            await cluster.process("n1").ended()
            assert cluster.process("n1").state == "died"
            assert cluster.process("n1").exit_code == 1
            await cluster.restart("n1")
            ((_, there),) = (await cluster.variables("n1"))["value"]
            assert said <= there <= said + 1

    asyncio.run(run())


@pytest.mark.ci
def test_a_node_that_dies_by_itself_is_told_with_what_it_wrote_last() -> None:
    async def run() -> None:
        async with Cluster(SHARDS, 2) as cluster:
            pid = cluster.process("n1").pid
            assert pid is not None
            os.kill(pid, 9)
            await cluster.until(lambda: False, 20)

    with pytest.raises(ClusterFailure, match="n1 was killed by SIGKILL") as failure:
        asyncio.run(run())
    assert '"event": "started"' in str(failure.value)


@pytest.mark.ci
@pytest.mark.parametrize("do", ["pause", "resume"])
def test_a_node_that_has_just_died_is_down_and_its_death_is_told(do: str) -> None:
    async def run() -> None:
        async with Cluster(SHARDS, 2) as cluster:
            pid = cluster.process("n1").pid
            assert pid is not None
            os.kill(pid, 9)
            while alive(pid):  # and the cluster's loop has not heard of it
                time.sleep(0.001)
            with pytest.raises(NodeDown):
                await getattr(cluster, do)("n1")
            assert len(cluster.deaths) == 1

    with pytest.raises(ClusterFailure, match="n1 was killed by SIGKILL"):
        asyncio.run(run())


@pytest.mark.ci
@pytest.mark.parametrize("killed", [False, True])
def test_a_node_that_is_ended_while_it_fails_has_died_by_itself(
    tmp_path: Path, killed: bool
) -> None:
    async def run() -> None:
        app = "tests.cluster.applications:Failing"
        async with Cluster(SHARDS, 1, data=tmp_path, app=app) as cluster:
            with pytest.raises(ValueError, match=r"the node stopped before.*no tea"):
                await put(cluster, "n1", 1)
            if killed:
                while "stops" not in cluster.process("n1").log.read_text("utf-8"):
                    await cluster.sleep(0.01)
                await cluster.sleep(0.01)
                await cluster.kill("n1")

    with pytest.raises(ClusterFailure, match="LookupError: no tea"):
        asyncio.run(run())


@pytest.mark.slow
def test_an_application_that_has_stopped_is_told_nothing() -> None:
    async def run() -> None:
        async with Cluster(SHARDS, 1, app="tests.cluster.applications:Closed"):
            pass

    asyncio.run(run())


@pytest.mark.ci
def test_a_node_that_fails_while_it_stops_has_died_by_itself() -> None:
    async def run() -> None:
        async with Cluster(SHARDS, 1, app="tests.cluster.applications:Leaving"):
            pass

    with pytest.raises(ClusterFailure, match="LookupError: no tea"):
        asyncio.run(run())


@pytest.mark.slow
@pytest.mark.parametrize("options", [{"collect_outputs": False}, {"collect_outputs": True}])
def test_an_application_may_be_false(tmp_path: Path, options: dict[str, Any]) -> None:
    async def run() -> None:
        app = "tests.cluster.applications:Empty"
        async with Cluster(SHARDS, 1, data=tmp_path, app=app, **options) as cluster:
            await put(cluster, "n1", 1)

    asyncio.run(run())
    assert "day 0\n" in (tmp_path / "nodes" / "n1" / "log").read_text("utf-8")


@pytest.mark.slow
def test_variables_may_be_long() -> None:
    async def run() -> int:
        async with Cluster(SHARDS, 1, trace=False) as cluster:
            module: Any = cluster.module
            await cluster.request("n1", module.Put("k" * 70_000_000, 1))
            ((key, _),) = (await cluster.variables("n1"))["value"]
            return len(key)

    assert asyncio.run(run()) == 70_000_000


@pytest.mark.ci
def test_an_application_is_made_while_the_loop_runs() -> None:
    async def run() -> None:
        async with Cluster(SHARDS, 1, app="tests.cluster.applications:Looping") as cluster:
            assert await put(cluster, "n1", 1)

    asyncio.run(run())


@pytest.mark.ci
def test_why_an_application_is_not_made_is_told_to_the_end() -> None:
    app = "tests.cluster.applications:sold_out"
    with pytest.raises(ClusterFailure) as failure:
        asyncio.run(Cluster(SHARDS, 1, app=app).start())
    how, why = str(failure.value).splitlines()
    assert how == "n1 exited with code 1"
    assert why.startswith(f"  the application {app} failed to start: LookupError: no tea, no tea")
    assert re.search(r"and no coffee \(.*/applications\.py, line \d+\)$", why)


@pytest.mark.slow
def test_nodes_without_a_connection_are_named_with_the_reason(tmp_path: Path) -> None:
    async def run() -> None:
        async with Cluster(SHARDS, 2, data=tmp_path / "data", tls=True) as cluster:
            make_authority(tmp_path / "other")
            make_node(tmp_path / "other", "n2")
            for name in ("ca.pem", "n2.pem", "n2-key.pem"):
                (tmp_path / "other" / name).replace(cluster.layout.certificates / name)
            await cluster.restart("n2")
            async with asyncio.timeout(30):
                while "CERTIFICATE" not in (cluster.process("n1").refusal() or ""):
                    await asyncio.sleep(0.02)
            with pytest.raises(TimeoutError) as told:
                await cluster.connected(0)
            pairs, reason, *_ = str(told.value).splitlines()
            assert pairs == "no connection in 0 s: n1 and n2"
            assert reason.startswith("  n1 cannot connect: [SSL: CERTIFICATE_VERIFY_FAILED]")

    asyncio.run(run())


@pytest.mark.ci
def test_a_node_that_cannot_start_is_told_and_nothing_is_left(tmp_path: Path) -> None:
    async def run() -> None:
        cluster = Cluster(SHARDS, 2, data=tmp_path, app="nowhere:App")
        with pytest.raises(ClusterFailure, match="cannot import nowhere"):
            await cluster.start()
        assert [cluster.process(node).pid for node in cluster.members] == [None, None]

    asyncio.run(run())


@pytest.mark.slow
def test_a_body_that_fails_leaves_nothing(tmp_path: Path) -> None:
    pids: list[int | None] = []

    async def run() -> None:
        async with Cluster(SHARDS, 2, data=tmp_path) as cluster:
            await cluster.pause("n2")
            pids.extend(cluster.process(node).pid for node in cluster.members)
            raise KeyError("on purpose")

    with pytest.raises(KeyError, match="on purpose"):
        asyncio.run(run())
    assert len(pids) == 2
    assert not any(map(alive, pids))


@pytest.mark.ci
def test_a_clock_that_is_set_is_the_applications_alone(tmp_path: Path) -> None:
    async def run() -> None:
        app = "tests.cluster.applications:Times"
        async with Cluster(SHARDS, 1, data=tmp_path, app=app) as cluster:
            await cluster.set_clock("n1", 86_400.0)
            await put(cluster, "n1", 1)
            await cluster.restart("n1")
            await put(cluster, "n1", 2)
            await cluster.set_clock("n1", -2 * 86_400.0)
            await put(cluster, "n1", 3)

    asyncio.run(run())
    log = (tmp_path / "nodes" / "n1" / "log").read_text()
    assert [line for line in log.splitlines() if line.startswith("day")] == [
        "day 1",
        "day 1",
        "day -1",
    ]


@pytest.mark.ci
def test_what_makes_no_sense_is_refused(tmp_path: Path) -> None:
    async def run() -> None:
        async with Cluster(PAXOS, SMALL, data=tmp_path) as cluster:
            assert cluster.node("2") == cluster.members[1]
            for wrong in ("9", "0", "p9"):
                with pytest.raises(ClusterFailure, match="no node is called"):
                    cluster.node(wrong)
            with pytest.raises(ClusterFailure, match="one group only"):
                await cluster.partition([["a1"], ["a1", "a2"]])
            with pytest.raises(ClusterFailure, match="two different nodes"):
                await cluster.clog("a1", "a1")
            with pytest.raises(ValueError, match="nothing here is called"):
                await cluster.process("a1").order("request", {"Nothing": []})
        assert Codec(cluster.module)

    asyncio.run(run())


@pytest.mark.parametrize(
    ("nodes", "text"),
    [
        ({"Nobody": 3}, "no role or parameter is called `Nobody`"),
        (0, "needs at least one node"),
    ],
)
def test_a_cluster_that_cannot_be(tmp_path: Path, nodes: Any, text: str) -> None:
    with pytest.raises(ClusterFailure, match=text):
        asyncio.run(Cluster(PAXOS, nodes, data=tmp_path).start())


@pytest.mark.slow
def test_another_cluster_does_not_take_the_port_of_a_node_that_is_down(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def body() -> None:
        async with Cluster(PAXOS, SMALL) as cluster:
            node = cluster.members[0]
            await cluster.kill(node)
            port = cluster.config.nodes[node].clients.port
            drawn, draw = [port], random.randrange
            monkeypatch.setattr(random, "randrange", lambda *a: drawn.pop() if drawn else draw(*a))
            other = configure(load(PAXOS), SMALL, Layout(tmp_path), tls=False, constants={})
            assert not drawn
            assert port not in {one.address.port for one in other.nodes.values()}

    asyncio.run(body())
