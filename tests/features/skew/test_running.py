"""A node follows the wall clock, and takes no steps while that is beyond the bound on skew."""

import asyncio
import time

import pytest
import sqlalchemy as sa
from accordant.emit import emit
from accordant_runtime import Cluster, Rows, ServiceError, Tables
from accordant_runtime.cluster.plan import cluster_with
from accordant_runtime.host.node_clock import SystemClock
from accordant_runtime.host.timing.skew import SkewMonitor
from accordant_runtime.load import load
from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller, ClockReading
from accordant_runtime.services.declaration import Declaration
from structlog import ReturnLogger, wrap_logger

from tests.compiling import compile_text
from tests.features.skew.test_model import LEASE
from tests.features.time_bounds.test_running import module_of
from tests.host.applications import Recorder, eventually
from tests.host.linked import Nodes
from tests.host.test_node_clock import MS, SECOND, Manual
from tests.servers import postgresql

LOOKS = """protocol Looks
clocks drift 1 percent, skew 500
request Look
output Seen(time: int)
role Node:
    on request Look: output Seen(now)
"""

ASKS = """protocol Asks
clocks drift 1 percent, skew 500
request Look
output Seen(time: int)
output Failed
opaque Item
service Db:
    stock: map Item to option int
    operation read(): int = now
role Node:
    async on request Look:
        try:
            output Seen(await Db.read())
        except Unknown:
            output Failed
"""


class Shifted(SystemClock):
    def __init__(self, seconds=0.0):
        self.seconds = seconds

    def wall(self):
        return time.time_ns() + int(self.seconds * SECOND)


def built(text, path):
    path.write_text(emit(compile_text(text).protocol, spec_path="test.accord", proved=False))
    return path


async def look(nodes, id):
    outputs = nodes.apps[id].outputs
    before = len(outputs)
    await nodes[id].request(nodes.module.Look())
    await eventually(lambda: len(outputs) > before)
    return outputs[-1]


async def is_waiting(request):
    done, _ = await asyncio.wait([request], timeout=0.3)
    return not done


@pytest.mark.ci
@pytest.mark.parametrize("seconds", [86_400, -0.8, -3600])
def test_a_jump_stops_its_node_alone_and_leaves_no_trace(tmp_path, seconds):
    nodes, clock = Nodes(module_of(LOOKS), {"Node": 3}, tmp_path), Shifted()

    async def body():
        await nodes.start("n1", clock=clock)
        await nodes.start("n2", "n3")
        first = await look(nodes, "n1")
        assert abs(first.time - time.time() * 1000) < 60_000
        await eventually(lambda: len(nodes["n1"].skew._offsets) == 2)
        clock.seconds = seconds
        request = asyncio.ensure_future(look(nodes, "n1"))
        assert await is_waiting(request)
        assert "takes no steps" in nodes["n1"].health().problems[0]
        await asyncio.sleep(1.2)  # until the others have measured it
        await look(nodes, "n2")
        assert [nodes[id].health().ok for id in ("n1", "n2", "n3")] == [False, True, True]
        assert {line["node"] for line in nodes.logged("clock skew bound broken")} == {"n1"}
        assert nodes.logged("another clock is beyond the skew")
        assert nodes.metric("n2", "clock_violations_total", peer="n1") >= 1
        assert nodes.metric("n1", "clock_violations_total", peer="n1") == 1
        clock.seconds = 0
        assert first.time < (await request).time <= time.time() * 1000
        assert nodes["n1"].health().ok

    nodes.run(body)


@pytest.mark.ci
def test_a_node_that_starts_with_a_wrong_clock_takes_no_first_step(tmp_path):
    nodes, clock = Nodes(module_of(LOOKS), {"Node": 3}, tmp_path), Shifted(3600)

    async def body():
        await nodes.start("n2", "n3")
        await nodes.start("n1", clock=clock)
        await eventually(lambda: not nodes["n1"].health().ok)
        await nodes.kill("n1")
        await nodes.start("n1")
        assert (await look(nodes, "n1")).time <= time.time() * 1000

    nodes.run(body)


@pytest.mark.ci
def test_now_never_decreases_across_a_restart(tmp_path):
    nodes = Nodes(module_of(LOOKS), {"Node": 1}, tmp_path)

    async def body():
        await nodes.start("n1")
        first = await look(nodes, "n1")
        await nodes.kill("n1")
        await nodes.start("n1", clock=(clock := Shifted(-100)))
        request = asyncio.ensure_future(look(nodes, "n1"))
        assert await is_waiting(request)
        assert "behind a time that this node has used" in nodes["n1"].health().problems[0]
        clock.seconds = 0
        assert (await request).time >= first.time

    nodes.run(body)


@pytest.mark.ci
@pytest.mark.parametrize("engine", ["sqlite", "postgresql", "mapped"])
def test_a_node_is_held_to_its_database(tmp_path, engine):
    url = f"sqlite:///{tmp_path}/db" if engine != "postgresql" else postgresql.shared().database()
    if engine == "mapped":
        key, number = sa.Column("key", sa.Text, primary_key=True), sa.BigInteger
        table = sa.Table("stock", sa.MetaData(), key, sa.Column("n", number, nullable=False))
        table.create(sa.create_engine(url, poolclass=sa.NullPool))
        url = Tables(url, stock=Rows(table, key="key", value="n")).waive("audit", "models", "guard")
    module = load(built(ASKS, tmp_path / f"asks_{engine}.py"))
    nodes, clock = Nodes(module, {"Node": 1}, tmp_path, services={"Db": url}), Shifted(5)

    async def body():
        await nodes.start("n1", clock=clock)
        request = asyncio.ensure_future(look(nodes, "n1"))
        await eventually(lambda: not nodes["n1"].health().ok)
        assert "ahead of that of Db" in nodes["n1"].health().problems[0]
        assert await is_waiting(request)
        clock.seconds = 0.2
        assert type(await request) is nodes.module.Seen

    nodes.run(body)


@pytest.mark.ci
def test_a_wrong_database_runs_nothing_that_reads_its_clock(tmp_path):
    services = {"Db": f"sqlite:///{tmp_path}/db"}
    nodes = Nodes(module_of(ASKS), {"Node": 3}, tmp_path, services=services)
    clock = Shifted(-5)

    async def body():
        await nodes.start("n1", "n2", "n3", clock=clock)
        assert type(await look(nodes, "n1")) is nodes.module.Failed
        assert "behind that of Db" in nodes.logged("unknown outcome")[0]["reason"]
        assert nodes["n1"].health().ok
        clock.seconds = 0
        await asyncio.sleep(1.2)  # until the peers were measured again
        assert type(await look(nodes, "n1")) is nodes.module.Seen

    nodes.run(body)


def monitor_with(system, others):
    monitor = SkewMonitor(system, {}, 500, (0, 1), wrap_logger(ReturnLogger()))
    monitor._others, monitor._is_first = lambda: others, False
    return monitor


def test_a_slow_answer_neither_raises_an_alarm_nor_ends_one():
    monitor = monitor_with(system := Manual(), ["peer"])
    monitor.add("peer", system.up - 5 * SECOND, system.day - 5 * SECOND)
    assert monitor.permits()
    monitor.add("peer", system.up, system.day - 600 * MS)
    assert not monitor.permits()
    monitor.add("peer", system.up - SECOND, system.day - 700 * MS)
    assert not monitor.permits()
    monitor.add("peer", system.up, system.day - 499 * MS)
    assert monitor.permits()


def test_a_peer_that_has_gone_does_not_vouch_for_a_clock():
    monitor = monitor_with(system := Manual(), ["gone", "present"])
    monitor.add("gone", system.up, system.day)
    for passed, permits in ((0, True), (11 * SECOND, False)):
        system.up, system.day = system.up + passed, system.day + passed
        monitor.add("present", system.up, system.day + SECOND)
        assert monitor.permits() == permits


def test_sqlite_does_not_vouch_for_the_clock_that_it_shares():
    monitor = monitor_with(system := Manual(), ["file", "server"])
    monitor.hear_database("file", ClockReading(time.monotonic(), system.day, False, True))
    monitor.hear_database("server", ClockReading(time.monotonic(), 2 * system.day, False, False))
    assert not monitor.permits()


def test_an_idle_database_is_measured_again():
    monitor, asked = monitor_with(system := Manual(), []), []

    async def main():
        monitor.begin(list, lambda: asked.append(system.up), lambda: None)
        system.up, system.day = system.up + 6 * SECOND, system.day + 6 * SECOND
        await eventually(lambda: len(asked) == 2)
        monitor.close()

    asyncio.run(main())


@pytest.mark.ci
def test_a_node_that_is_stopped_while_it_waits_keeps_its_variables(tmp_path):
    text = LOOKS + "    looks: int\n    timer soon after 10\n    on start: arm soon\n"
    text += "    on timeout soon:\n        looks += 1\n        arm soon\n"
    nodes, clock = Nodes(module_of(text), {"Node": 1}, tmp_path), Shifted()

    async def start(**more):
        (application := Recorder(None)).pause_on_stop = True
        await nodes.start("n1", app=application, **more)

    async def body():
        await start(clock=clock)
        await eventually(lambda: nodes["n1"].code.looks > 2)
        clock.seconds = -100
        await eventually(lambda: not nodes["n1"].health().ok)
        await asyncio.sleep(0.05)
        before = nodes["n1"].code.looks
        await nodes["n1"].stop()
        await start()
        assert nodes["n1"].code.looks >= before
        await eventually(lambda: nodes["n1"].code.looks > before)

    nodes.run(body)


def test_a_service_on_raft_cannot_keep_the_bound():
    module = module_of(ASKS)
    declaration = Declaration(module, "Db", cluster_with(module, {"Node": 1}, {}), {})
    with pytest.raises(ServiceError, match="on Raft can fall behind"):
        asyncio.run(places.connect(declaration, "raft:cluster.toml", Caller("n1", None)))


@pytest.mark.ci
def test_the_recipe_runs_as_processes_and_a_shifted_clock_stops_its_node(tmp_path):
    path = built(LEASE.replace("every 5000", "every 50"), tmp_path / "lease.py")

    async def steps(cluster):
        await asyncio.sleep(0.4)
        return [status.steps for status in await cluster.status()]

    async def main():
        async with Cluster(path, 3, data=tmp_path / "data") as cluster:
            while min(await steps(cluster)) < 3:
                pass
            await cluster.set_clock("c1", 60)
            before, after = await steps(cluster), await steps(cluster)
            assert [a < b for a, b in zip(before, after, strict=True)] == [False, True, True]
            await cluster.set_clock("c1", -60)
            while (await steps(cluster))[0] == after[0]:
                pass
            ends = [(await cluster.variables(id))["expires_at"] for id in cluster.members]
            assert 0 < max(ends) <= time.time() * 1000 + 15_000

    asyncio.run(asyncio.wait_for(main(), 120))
