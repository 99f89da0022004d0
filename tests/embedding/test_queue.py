"""A request as a call: `queue=True`."""

import asyncio

import pytest
from accordant.pipeline.files.modules import module_of
from accordant_runtime import (
    ConfigError,
    HostError,
    RequestError,
    RequestIgnored,
    TaskEnded,
    Unavailable,
    connect,
    start,
)

from benchmarks.ports import free_port
from tests.compiling import compile_text
from tests.embedding.tallies import PATIENCE, Store, front, tally, until


def queued(node, request, timeout=PATIENCE, **options):
    work = node.call(request, tally().Added, queue=True, timeout=timeout, **options)
    return asyncio.create_task(work)


@pytest.mark.ci
def test_calls_take_turns_and_get_their_own_answers():
    module = tally()

    async def main():
        store = Store()
        async with front(store) as node:
            # The first two are equal, and a later handler would answer `Busy` to all but the first.
            amounts = [1, 1, 2, 3]
            calls = [queued(node, module.Add("k", amount)) for amount in amounts]
            other = queued(node, module.Add("other", 9))
            first = await store.next()
            (await store.next()).answer.set_result(99)
            assert (await other).total == 99
            first.answer.set_result(0)
            for number, amount in enumerate(amounts[1:], 1):
                called = await store.next()
                assert (called.amount, store.calls.qsize()) == (amount, 0)
                called.answer.set_result(number)
            assert [one.total for one in await asyncio.gather(*calls)] == [0, 1, 2, 3]
            assert node.backlog == 0

    asyncio.run(main())


@pytest.mark.ci
def test_a_request_that_gets_in_between_does_not_take_the_turn_away():
    module = tally()

    async def main():
        store = Store()
        async with front(store) as node:
            node.host.request(module.Add("k", 1))  # it is not stepped yet when the call looks

            async def answer():
                for _ in range(2):
                    called = await store.next()
                    called.answer.set_result(called.amount)

            answering = asyncio.create_task(answer())
            assert (await node.call(module.Add("k", 2), module.Added, queue=True)).total == 2
            await answering

    asyncio.run(main())


def test_keys_inside_a_field_are_waited_for_too():
    module = tally()

    async def main():
        store = Store()
        async with front(store) as node:
            calls = [queued(node, module.Pack(module.Item("k", n))) for n in (1, 2)]
            for _ in calls:
                called = await store.next()
                called.answer.set_result(called.amount)
            assert [one.total for one in await asyncio.gather(*calls)] == [1, 2]

    asyncio.run(main())


@pytest.mark.ci
def test_errors_say_whether_the_request_may_have_run():
    module = tally()

    async def main():
        store = Store()
        async with front(store, queue_limit=1) as node:
            with pytest.raises(TimeoutError, match="may still take effect"):
                await queued(node, module.Add("k", 1), timeout=0.2)
            running = await store.next()
            with pytest.raises(Unavailable, match="has not run: its turn did not come"):
                await queued(node, module.Add("k", 2), timeout=0.01)
            waiting = queued(node, module.Add("k", 3))
            await until(lambda: node.health().queued)
            with pytest.raises(Unavailable, match="has not run: 1 requests with its key wait"):
                await queued(node, module.Add("k", 4))
            running.answer.set_result(0)
            called = await store.next()
            assert called.amount == 3
            called.answer.set_exception(OSError())
            with pytest.raises(TaskEnded, match="may have taken effect"):
                await waiting
            with pytest.raises(RequestIgnored, match="has not run"):
                await node.call(module.Enter("k"), module.Entered, queue=True)
            with pytest.raises(RequestError, match="not both"):
                await queued(node, module.Add("k"), wait_if_ignored=True)
            begun = queued(node, module.Add("k", 5))
            await store.next()
            behind = queued(node, module.Add("k", 6))
            await until(lambda: node.health().queued)
        with pytest.raises(HostError):
            await begun
        with pytest.raises(Unavailable, match="has not run"):
            await behind
        assert store.calls.empty()

    asyncio.run(main())


def test_a_call_that_is_cancelled_before_its_step_never_runs():
    module = tally()

    async def main():
        store = Store()
        async with front(store) as node:
            node.host._stand(True)
            with pytest.raises(Unavailable, match="has not run"):
                await queued(node, module.Add("k", 1), timeout=0.01)
            node.host._stand(False)
            await node.request(module.Add("k", 2))
            assert (await store.next()).amount == 2

    asyncio.run(main())


def test_a_client_can_queue(tmp_path):
    module = tally()
    cluster = tmp_path / "cluster.toml"
    nodes = (
        f'[nodes.{role}]\nrole = "{role}"\naddress = "127.0.0.1:{free_port()}"\n'
        for role in ("Front", "Sweeper", "Keeper")
    )
    cluster.write_text('protocol = "Tally"\n' + "".join(nodes))

    async def main():
        store = Store()
        node = start(module, "Front", cluster, tmp_path / "data", services={"Store": store})
        async with node, connect(module, "Front", cluster) as client:
            calls = [
                queued(client, module.Add("k", 1)),
                queued(client, module.Add("k", 2), where=lambda added: added.total > 0),
            ]
            for _ in calls:
                called = await store.next()
                called.answer.set_result(called.amount)
            assert [one.total for one in await asyncio.gather(*calls)] == [1, 2]

    asyncio.run(main())


@pytest.mark.parametrize(
    "option",
    [{"queue_limit": 0}, {"stop_timeout": float("nan")}, {"submission_lease": "10"}],
    ids=lambda option: next(iter(option)),
)
def test_a_bad_limit_is_refused(option):
    with pytest.raises(ConfigError, match=next(iter(option))):
        front(Store(), **option)


NAPS = """\
protocol Naps
record Item(key: int, count: int)
request Nap(item: Item)
output Busy
service Store:
    operation ping(): bool = true
role Front:
    async on request Nap(Item(key, _)) by key: await sleep(600000)
    on request Nap(_): output Busy
"""


@pytest.mark.ci
def test_a_task_that_is_kept_through_a_pause_is_listed_and_waited_for(tmp_path):
    module = module_of(compile_text(NAPS).protocol)
    nap = module.Nap(module.Item(1, 1))

    async def main():
        async with start(module, "f1", data=tmp_path, pause_on_stop=True) as node:
            await node.request(nap)
        async with start(module, "f1", data=tmp_path, pause_on_stop=True) as node:
            with pytest.raises(Unavailable, match="its turn did not come"):
                await node.call(nap, module.Busy, queue=True, timeout=0.05)
            assert [task.awaits for task in node.health().tasks] == ["sleep"]

    asyncio.run(main())
