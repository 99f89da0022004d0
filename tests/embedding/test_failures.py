"""A node that fails tells the program that has started it."""

import asyncio
from contextlib import AsyncExitStack

import pytest
from accordant_runtime import HostError, connect, replicated
from accordant_runtime.embedding import failure_notice
from accordant_runtime.replicated.proxy import runner_of

from tests.embedding.shops import ORDERS, cluster_file, node


@pytest.fixture(autouse=True)
def short_grace(monkeypatch):
    monkeypatch.setattr(failure_notice, "GRACE", 0.001)


def ends_with_the_failure(block):
    async def main():
        with pytest.raises(HostError, match="broken"):
            await block()
        assert not asyncio.current_task().cancelling()

    asyncio.run(asyncio.wait_for(main(), 20))


def test_a_block_that_only_waits_is_interrupted(tmp_path):
    async def block():
        async with node(cluster_file(tmp_path), "w1") as warehouse:
            warehouse.host.fail(OSError("broken"))
            await asyncio.Event().wait()

    ends_with_the_failure(block)


def test_two_nodes_of_one_block_fail_together(tmp_path):
    async def block():
        file = cluster_file(tmp_path)
        async with node(file, "w1") as warehouse, node(file, "s1") as shop:
            warehouse.host.fail(OSError("broken"))
            shop.host.fail(OSError("broken"))
            await asyncio.Event().wait()

    ends_with_the_failure(block)


def test_a_program_that_uses_its_node_runs_on_and_learns_at_the_end(tmp_path):
    ran_on = asyncio.Event()

    async def block():
        async with node(cluster_file(tmp_path), "s1") as shop:
            await asyncio.to_thread(shop.blocking.request, ORDERS.Place("tea"))
            shop.host.fail(OSError("broken"))
            await asyncio.sleep(0.05)
            ran_on.set()

    ends_with_the_failure(block)
    assert ran_on.is_set()


@pytest.mark.parametrize("how", ["wait", "health check"])
def test_a_program_that_watches_its_node_is_told_once(tmp_path, how):
    async def main():
        async with node(cluster_file(tmp_path), "w1") as warehouse:
            if how == "wait":
                waiting = asyncio.create_task(warehouse.wait())
                await asyncio.sleep(0)
            else:
                assert not warehouse.host.failed
            warehouse.host.fail(OSError("broken"))
            await asyncio.sleep(0.05)
            if how == "wait":
                assert isinstance(waiting.exception(), HostError)
            else:
                assert warehouse.host.failed

    asyncio.run(main())


@pytest.mark.parametrize("how", ["used", "watched once", "entered by another task"])
def test_a_failure_that_interrupts_nothing_goes_to_the_loops_handler(tmp_path, how):
    async def block():
        loop, shop = asyncio.get_running_loop(), node(cluster_file(tmp_path), "s1")
        reported = loop.create_future()
        loop.set_exception_handler(lambda _, context: reported.set_result(context["exception"]))
        async with AsyncExitStack() as stack:
            entering = stack.enter_async_context(shop)
            await (asyncio.create_task(entering) if how.startswith("entered") else entering)
            if how == "used":
                await shop.request(ORDERS.Place("tea"))
            elif how == "watched once":
                assert not shop.host.failed
            shop.host.fail(OSError("broken"))
            assert isinstance(await reported, HostError)

    ends_with_the_failure(block)


def test_the_error_that_a_client_gets_does_not_tell_the_program(tmp_path):
    async def block():
        file = cluster_file(tmp_path)
        async with node(file, "s1") as server, connect(ORDERS, "s1", file) as shop:
            call = asyncio.create_task(shop.call(ORDERS.Place("tea"), ORDERS.Done))
            await shop.request(ORDERS.Place("milk"))
            server.host.fail(OSError("broken"))
            await asyncio.gather(call, return_exceptions=True)

    ends_with_the_failure(block)


class Counter:
    n = 0


@pytest.mark.ci
def test_a_replica_that_only_serves_others(tmp_path):
    def replica(name):
        return replicated.start(Counter, "s1", {"s1": "127.0.0.1:0"}, tmp_path / name)

    async def block():
        async with replica("awaited") as counter:
            replicated.host(counter).fail(OSError("broken"))
            await asyncio.Event().wait()

    def blocking_block():
        with replica("blocking") as counter:
            loop = runner_of(counter)[0].service.loop
            loop.call_soon_threadsafe(replicated.host(counter).fail, OSError("broken"))

    ends_with_the_failure(block)
    with pytest.raises(HostError, match="broken"):
        blocking_block()


def test_an_error_of_the_block_is_not_replaced(tmp_path):
    async def main():
        async with node(cluster_file(tmp_path), "w1") as warehouse:
            warehouse.host.fail(OSError("broken"))
            raise KeyError("own")

    with pytest.raises(KeyError):
        asyncio.run(main())
