"""A node has at most one process, and the cluster knows it, whatever overlaps with its start."""

import asyncio
import os
import signal
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from pathlib import Path

import pytest
from accordant_runtime.cluster import Cluster, ClusterFailure, NodeDown
from accordant_runtime.cluster.processes.forking import Forker

from tests.host.modules import GENERATED

pytestmark = pytest.mark.ci

NODE = "p1"


class Rig:
    """A cluster in which a test can hold a start between the fork and its reply."""

    def __init__(self, data, monkeypatch):
        self.cluster = Cluster(GENERATED / "two_phase_commit.py", 1, data=data, links=False)
        self._children = []
        self._forked = asyncio.Event()
        self._may_reply = asyncio.Event()
        self._may_reply.set()
        fork = Forker.start

        async def held_fork(forker, launch, *arguments):
            child = await fork(forker, launch, *arguments)
            if launch.id == NODE:
                self._children.append(child)
                self._forked.set()
                await self._may_reply.wait()
            return child

        monkeypatch.setattr(Forker, "start", held_fork)

    def alive(self):
        return [child.pid for child in self._children if not child.ended]

    @asynccontextmanager
    async def forking(self, work):
        """Run the block, and the first step of the tasks that it creates, during `work`'s fork."""
        self._forked.clear()
        self._may_reply.clear()
        task = asyncio.create_task(work)
        try:
            await self._forked.wait()
            yield task
            await asyncio.sleep(0)
        finally:
            self._may_reply.set()

    def run(self, body):
        async def main():
            async with asyncio.timeout(60), self.cluster:
                await body(self.cluster, self.cluster.process(NODE))

        asyncio.run(main())
        assert self.alive() == []


@pytest.fixture
def rig(tmp_path, monkeypatch):
    return Rig(tmp_path, monkeypatch)


async def crash(process):
    process.doomed = True
    os.kill(process.pid, signal.SIGKILL)
    await process.ended()
    assert process.state == "died"


def test_a_node_that_is_being_forked_is_not_started_again(rig):
    async def body(cluster, process):
        await crash(process)
        async with rig.forking(cluster.restart(NODE)) as first:
            assert (process.state, process.pid) == ("starting", None)
            with pytest.raises(ClusterFailure, match="already running"):
                await process.start()
        await first
        assert rig.alive() == [process.pid]

    rig.run(body)


def test_simultaneous_restarts_share_one_new_process(rig):
    async def body(cluster, process):
        async def restart():
            await cluster.restart(NODE)
            return process.state

        assert await asyncio.gather(restart(), restart()) == ["up", "up"]
        assert (process.starts, rig.alive()) == (2, [process.pid])

    rig.run(body)


@pytest.mark.slow
def test_a_restart_replaces_a_process_that_is_being_forked(rig):
    async def body(cluster, process):
        async with rig.forking(cluster.restart(NODE)) as first:
            second = asyncio.create_task(cluster.restart(NODE))
        with suppress(NodeDown):  # unless it was ready before the signal came
            await first
        await second
        assert (process.state, process.starts, rig.alive()) == ("up", 3, [process.pid])

    rig.run(body)


@pytest.mark.parametrize("cancelled", [False, True], ids=["awaited", "cancelled"])
@pytest.mark.parametrize("end", ["kill", "shut_down", "stop"])
def test_a_process_that_is_being_forked_is_ended(rig, end, cancelled):
    async def body(cluster, process):
        arguments = () if end == "stop" else (NODE,)
        async with rig.forking(cluster.restart(NODE)) as start:
            if cancelled:
                start.cancel()
            ending = asyncio.create_task(getattr(cluster, end)(*arguments))
        await ending
        assert (process.state, rig.alive()) == ("down", [])
        await asyncio.gather(start, return_exceptions=True)

    rig.run(body)


@pytest.mark.slow
def test_a_shutdown_does_not_wait_for_the_next_process(rig):
    async def body(cluster, process):
        await asyncio.gather(cluster.restart(NODE), cluster.shut_down(NODE))
        assert rig.alive() == [process.pid]

    rig.run(body)


def test_a_stopped_cluster_starts_no_node_until_it_is_started_again(rig):
    async def body(cluster, process):
        restart = asyncio.create_task(cluster.restart(NODE))
        await cluster.stop()
        with pytest.raises(ClusterFailure, match="the cluster has been stopped"):
            await restart
        assert rig.alive() == []
        await cluster.start()
        assert rig.alive() == [process.pid]

    rig.run(body)


@pytest.mark.parametrize("during", ["kill", "fork"])
def test_a_node_that_is_removed_during_a_restart_keeps_no_process(rig, during):
    async def body(cluster, process):
        others = {id: node for id, node in cluster.config.nodes.items() if id != NODE}
        config = replace(cluster.config, nodes=others)
        await asyncio.gather(*map(cluster.kill, others))
        if during == "kill":
            restart = asyncio.create_task(cluster.restart(NODE))
            removal = asyncio.create_task(cluster.arrange(config))
        else:
            async with rig.forking(cluster.restart(NODE)) as restart:
                removal = asyncio.create_task(cluster.arrange(config))
        await removal
        await asyncio.gather(restart, return_exceptions=True)
        assert (process.state, rig.alive()) == ("down", [])

    rig.run(body)


def test_an_order_waits_for_the_fork(rig):
    async def body(cluster, process):
        async with rig.forking(cluster.restart(NODE)) as start:
            asked = asyncio.create_task(cluster.variables(NODE))
        await start
        assert await asked == await cluster.variables(NODE)

    rig.run(body)


@pytest.mark.slow
def test_a_kill_during_a_change_of_disks_leaves_the_data_in_place(rig):
    async def body(cluster, process):
        async with rig.forking(cluster.replace_disk(NODE)) as change:
            killing = asyncio.create_task(cluster.kill(NODE))
        await asyncio.gather(killing, change)
        assert process.state == "up"
        assert not Path(process.launch.data).with_name("old-disk").exists()

    rig.run(body)


def test_a_failed_fork_can_be_retried(rig, monkeypatch):
    async def fail(*_):
        raise OSError("no more processes")

    async def body(cluster, process):
        await crash(process)
        with monkeypatch.context() as patch:
            patch.setattr(Forker, "start", fail)
            with pytest.raises(ClusterFailure, match="cannot be started: no more processes"):
                await process.start()
        assert process.state == "died"
        await process.start()
        assert rig.alive() == [process.pid]

    rig.run(body)
