"""Locks and elections on real nodes."""

import asyncio
from pathlib import Path

import pytest
from accordant_runtime.replicated import Election, LeaseLost, Lock

from tests.replicated.clusters import Replicas, run, until

pytestmark = pytest.mark.ci


def test_holders_exclude_each_other_and_tokens_grow(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(None)
        events: list[int] = []

        async def work(lock: Lock) -> None:
            async with lock as lease:
                events.append(lease.token)
                await asyncio.sleep(0.01)
                events.append(lease.token)

        locks = [Lock(proxy, "job", ttl=60) for proxy in nodes.values()]
        await asyncio.gather(*map(work, locks * 2))
        assert events == sorted(events)
        assert len(set(events)) == 6
        lease = await locks[0].acquire()
        assert await locks[1].acquire(timeout=0.05) is None
        waiter = asyncio.create_task(locks[2].acquire())
        await asyncio.sleep(0)
        waiter.cancel()
        assert await locks[1].holder() == "s1"
        await lease.release()
        assert (lease.held, lease.lost.is_set()) == (False, False)
        token = (await locks[1].acquire()).token
        await nodes.stop(kill=True)
        await nodes.start(None)
        assert (await Lock(nodes["s1"], "other").acquire()).token > token > lease.token

    run(body, tmp_path)


def test_a_dead_leader_is_succeeded_and_an_isolated_one_is_told(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(None)
        losses: list[int] = []
        first = await Election(nodes["s1"], "cron", ttl=1).acquire()
        election = Election(
            nodes["s2"], "cron", ttl=1, value={"port": 2}, on_loss=lambda: losses.append(2)
        )
        await nodes.stop("s1", kill=True)
        assert (first.lost.is_set(), first.held) == (True, False)
        async with election as term:
            assert term.token > first.token
            assert await Election(nodes["s3"], "cron").leader() == {"port": 2}
            await nodes.stop("s3", kill=True)
            await term.lost.wait()
        await until(lambda: losses == [2])

    run(body, tmp_path)


def test_a_lease_is_renewed_and_its_loss_is_raised(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(None)
        held = nodes.runners["s1"].service.machine.leases.held
        lock = Lock(nodes["s1"], "job", ttl=2)
        lease = await lock.__aenter__()
        granted = held["lock job"]
        await until(lambda: held["lock job"][2] > granted[2])
        assert held["lock job"][1] == lease.token
        await nodes.stop()
        with pytest.raises(LeaseLost):
            await lock.__aexit__(None)

    run(body, tmp_path, 1)


def test_a_cancelled_acquisition_releases_what_it_was_granted(tmp_path: Path) -> None:
    class Interrupted(Lock):
        async def _call(self, method: str, *arguments: object) -> None:
            assert await super()._call(method, *arguments) is not None
            raise asyncio.CancelledError

    async def body(nodes: Replicas) -> None:
        await nodes.start(None)
        with pytest.raises(asyncio.CancelledError):
            await Interrupted(nodes["s1"], "job", ttl=3600).acquire()
        assert await Lock(nodes["s1"], "job").acquire(timeout=5) is not None

    run(body, tmp_path, 1)
