"""A user's class on real nodes: calls, failover, snapshots, divergence and new versions."""

import asyncio
import random
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from uuid import UUID

import pytest
from accordant_runtime import HostError, replicated
from accordant_runtime.payloads import PayloadError
from accordant_runtime.replicated.user_objects import object_service

from tests.replicated.clusters import Replicas, addresses, run, until

pytestmark = pytest.mark.ci

SMALL = replicated.Tuning(log_bytes=2000, part_bytes=1000)


class Overdrawn(Exception):
    def __init__(self, missing: int, *, account: str) -> None:
        super().__init__(f"{account} lacks {missing}")
        self.missing = missing


@dataclass
class Order:
    id: UUID
    items: list[str]


class Counter:
    def __init__(self) -> None:
        self.n = 0
        self.kept: list[Any] = []

    def add(self, k: int = 1) -> int:
        if self.n + k < 0:
            raise Overdrawn(-self.n - k, account="n")
        self.n += k
        return self.n

    def keep(self, value: object) -> list[Any]:
        self.kept.append(value)
        return self.kept

    def stamp(self) -> object:
        self.kept.append(replicated.now())
        return object()

    @replicated.read
    def at(self, place: int) -> object:
        return self.kept[place]

    @property
    def double(self) -> int:
        return 2 * self.n


def test_calls_results_and_exceptions(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Counter)
        for total, (one, other) in enumerate([("s1", "s2"), ("s2", "s3"), ("s3", "s1")], 1):
            assert await nodes[one].add(k=1) == total
            assert (await nodes[other].n, await nodes[other].double) == (total, 2 * total)
            with pytest.raises(Overdrawn, match="n lacks") as raised:
                await nodes[one].add(-10)
            assert raised.value.missing == 10 - total
            with pytest.raises(IndexError):
                await nodes[one].at(0)
        counter, order = nodes["s1"], Order(UUID(int=1), ["tea"])
        (await counter.keep(order))[0].items.clear()  # neither this nor the next reaches the state
        order.items.append("milk")
        assert await nodes["s2"].at(0) == Order(UUID(int=1), ["tea"])
        with pytest.raises(PayloadError, match="cannot be a payload"):
            await counter.keep(object())
        with pytest.raises(PayloadError, match="was executed"):
            await counter.stamp()
        assert await counter.at(1) == pytest.approx(time.time(), abs=600)
        with pytest.raises(TypeError, match="unexpected keyword"):
            await counter.add(wrong=1)
        with pytest.raises(AttributeError, match="no public attribute"):
            counter.subtract  # noqa: B018
        with pytest.raises(AttributeError, match="only its methods"):
            counter.n = 5
        with pytest.raises(RuntimeError, match="use await"):
            replicated.blocking(counter).add()
        assert await asyncio.to_thread(replicated.blocking(counter).add) == 4
        await nodes.stop()
        with pytest.raises(HostError, match="has stopped"):
            await counter.add()

    run(body, tmp_path)


def test_each_call_runs_once_across_a_failover_and_a_restart(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Counter)
        leader, results = await nodes.leader(), list[int]()

        async def caller(counter: Any) -> None:
            for _ in range(20):
                results.append(await counter.add())

        callers = asyncio.gather(*(caller(nodes[id]) for id in [*nodes] * 5 if id != leader))
        await until(lambda: len(results) > 30)
        await nodes.stop(leader, kill=True)
        await callers
        assert sorted(results) == list(range(1, 201))
        await nodes.stop(kill=True)
        await nodes.start(Counter)
        assert [await one.n for one in nodes.values()] == [200] * 3

    run(body, tmp_path)


def test_a_lagging_node_gets_the_snapshot_files(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Counter, "s1", "s2", tuning=SMALL)
        values = [random.randbytes(500) for _ in range(20)]
        for value in values:
            await nodes["s1"].keep(value)
        await until(lambda: nodes.code("s1").base and nodes.code("s2").base)
        await nodes.stop()  # so that no message is still queued for s3
        await nodes.start(Counter, tuning=SMALL)
        await until(lambda: nodes.runners["s3"].service.machine.instance.kept == values)
        assert len(list((tmp_path / "s3/application/state").iterdir())) > 1

    run(body, tmp_path)


def test_without_a_majority_a_call_is_not_executed(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Counter, "s1", timeout=0.05)
        with pytest.raises(replicated.Unavailable, match="no leader"):
            await nodes["s1"].add()
        await nodes.start(Counter, "s2")
        assert await nodes["s2"].n == 0

    run(body, tmp_path)


def test_blocking_callers(tmp_path: Path) -> None:
    cluster = addresses(3)
    with ExitStack() as stack, ThreadPoolExecutor(9) as threads:
        counters = [
            stack.enter_context(replicated.start(Counter, id, cluster, tmp_path / id, timeout=30))
            for id in cluster
        ]
        assert sorted(threads.map(lambda one: one.add(), counters * 20)) == list(range(1, 61))
        assert counters[1].n == 60
        with pytest.raises(Overdrawn):
            counters[2].add(-100)
        lock = replicated.Lock(counters[0], "job")
        with lock as lease:
            assert (lease.held, lock.holder()) == (True, "s1")
            assert replicated.Lock(counters[1], "job").acquire(timeout=0) is None
        lease = lock.acquire()
    assert lease.lost.is_set()
    lease.release()
    with pytest.raises(HostError, match="has stopped"):
        counters[0].add()


class Doubling(Counter):
    def add(self, k: int = 1) -> int:
        return super().add(2 * k)


class Gambling(Counter):
    def add(self, k: int = 1) -> int:
        return super().add(random.getrandbits(60))


def test_a_diverged_leader_stops_and_the_majority_continues(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Counter)
        leader = await nodes.leader()
        await nodes[leader].add()
        nodes.runners[leader].service.machine.instance.kept.append("stray")
        await asyncio.gather(nodes[leader].add(0), return_exceptions=True)  # it may stop first
        assert "diverged from s" in (reason := await nodes.failure(leader))
        assert "in `kept`," in reason
        assert [await one.add(0) for one in nodes.values()] == [1, 1]
        assert "in `kept`," in await nodes.refusal(Counter, leader)

    run(body, tmp_path)


@pytest.mark.regression
def test_a_pause_during_one_check_does_not_postpone_the_next(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Counter)
        leader = await nodes.leader()
        await nodes[leader].add()
        service = nodes.runners[leader].service
        with monkeypatch.context() as patch:
            patch.setattr(object_service, "perf_counter", iter([0.0, 100.0]).__next__)
            assert service._note()
        service.machine.instance.kept.append("stray")
        await asyncio.gather(nodes[leader].add(0), return_exceptions=True)
        assert "diverged from s" in await nodes.failure(leader)

    run(body, tmp_path)


@pytest.mark.slow
def test_random_replicas_all_stop_and_are_repaired_from_one(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Gambling)
        await nodes["s1"].keep("safe")
        await asyncio.gather(nodes["s1"].add(), return_exceptions=True)
        chosen = nodes.runners["s2"].service
        for id in nodes.cluster:
            assert "diverged" in await nodes.failure(id)
        n = chosen.machine.instance.n
        await nodes.start(Counter, repair_from="s2")
        await until(lambda: all(nodes.code(id).base for id in nodes))
        assert [await one.add() for one in nodes.values()] == [n + 1, n + 2, n + 3]
        await nodes.stop()
        await nodes.start(Counter)
        assert [await one.kept for one in nodes.values()] == [["safe"]] * 3

    run(body, tmp_path)


class Extended(Counter):
    def __init__(self) -> None:
        super().__init__()
        self.name = "none"

    def rename(self, name: str) -> None:
        self.name = name


@pytest.mark.slow
def test_changed_code_does_not_reinterpret_the_log(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Counter)
        for _ in range(10):
            await nodes["s1"].add()
        await nodes.stop()
        with_snapshots = replicated.Tuning(log_bytes=1)
        await nodes.start(Doubling, tuning=with_snapshots)
        assert "diverged from its last run in `n`" in await nodes.failure("s1")
        await nodes.start(Extended)  # additions need no version
        assert (await nodes["s1"].n, await nodes["s1"].name) == (10, "none")
        await nodes["s1"].rename("mine")
        await nodes.stop()
        assert "calls `rename`, which Counter lacks" in await nodes.refusal(Counter, "s1")

    run(body, tmp_path, 1)


class Cents:
    def __init__(self) -> None:
        self.cents = 0

    def upgrade(self, old: Counter) -> None:
        self.cents = 100 * old.n

    def add(self, k: int = 1) -> int:
        self.cents += 100 * k
        return self.cents // 100

    def add_cents(self, cents: int) -> int:
        self.cents += cents
        return self.cents


@pytest.mark.slow
def test_a_new_version_is_rolled_out(tmp_path: Path) -> None:
    second = replicated.version(2, previous=Counter)(type("Second", (Cents,), {}))
    alone = replicated.version(2)(type("Alone", (Cents,), {}))

    async def body(nodes: Replicas) -> None:
        await nodes.start(Counter)
        await nodes["s1"].add(0)
        for total, id in enumerate(nodes.cluster, 1):
            if total > 1:
                with pytest.raises(replicated.Unavailable, match="runs version 1"):
                    await nodes["s1"].add_cents(1)
            await nodes.stop(id)
            await nodes.start(second, id)
            assert await nodes[id].add() == total
        await until(lambda: all(nodes.code(id).base for id in nodes))
        assert await nodes["s1"].add_cents(5) == 305
        await nodes.stop()
        assert "needs version 2" in await nodes.refusal(Counter, "s1")
        await nodes.start(alone)
        assert [await one.cents for one in nodes.values()] == [305] * 3

    run(body, tmp_path)


@pytest.mark.slow
def test_a_failing_upgrade_leaves_the_old_version_running(tmp_path: Path) -> None:
    attempts = []

    @replicated.version(2, previous=Counter)
    class Broken(Cents):
        def upgrade(self, old: Counter) -> None:
            old.n = -1
            attempts.append(1)
            raise KeyError("a bug")

    async def body(nodes: Replicas) -> None:
        await nodes.start(Counter)
        await nodes["s1"].add()
        await nodes.stop()
        await nodes.start(Broken)
        await until(lambda: attempts)
        assert await nodes["s1"].add() == 2

    run(body, tmp_path, 1)
