"""`start`: calls, outputs and their acknowledgement, questions, and other threads."""

import asyncio
from pathlib import Path

import pytest
from accordant_runtime import (
    ConfigError,
    HostError,
    RequestError,
    RequestIgnored,
    load_module,
)

from tests.embedding.shops import BASKET, ORDERS, both, cluster_file, node
from tests.host.test_payloads import M

Place, Done, Shipped = ORDERS.Place, ORDERS.Done, ORDERS.Shipped


def single(directory):
    return cluster_file(directory, M, {}, own="own")


async def waiting(node):
    """Return the values of the outputs that wait, and acknowledge them."""
    outputs = node.outputs()
    found = [(await anext(outputs)).value for _ in range(node.backlog)]
    outputs.acknowledge()
    outputs.close()
    return found


@pytest.mark.ci
def test_each_call_gets_its_own_answer(tmp_path):
    orders = ["tea", BASKET, {"b": 1, "a": [2]}, *range(50)]

    async def main():
        async with both(cluster_file(tmp_path)) as (shop, warehouse):
            answers = await asyncio.gather(*(shop.call(Place(order), Done) for order in orders))
            assert answers == [Done(order) for order in orders]
            assert shop.backlog == 0
            shipped = warehouse.outputs(Shipped)
            found = [(await anext(shipped)).order for _ in orders]
            assert sorted(map(repr, found)) == sorted(repr(answer.order) for answer in answers)
            with pytest.raises(RequestIgnored, match="s1 ignored Place"):
                await shop.call(Place({"a": [2], "b": 1}), Done)
            assert await shop.call(Place("x"), lambda output: output.order == "x") == Done("x")

    asyncio.run(main())


def test_a_call_times_out_and_can_be_resumed(tmp_path):
    file = cluster_file(tmp_path)

    async def main():
        async with node(file, "s1") as shop:
            with pytest.raises(TimeoutError, match=r"s1 gave no answer to Place.*may still take"):
                await shop.call(Place("tea"), Done, timeout=0.02)
            again = asyncio.create_task(shop.call(Place("tea"), Done, wait_if_ignored=True))
            async with node(file, "w1"):
                assert await again == Done("tea")
            pending = asyncio.create_task(shop.call(Place("more"), Done))
            await asyncio.sleep(0.01)
        for late in (pending, shop.request(Place("late"))):
            with pytest.raises(HostError, match="s1 has stopped"):
                await late

    asyncio.run(main())


def test_mistaken_calls_are_refused_and_the_node_continues(tmp_path):
    async def main():
        async with both(cluster_file(tmp_path)) as (shop, warehouse):
            with pytest.raises(RequestError, match="has no handler for Place"):
                await warehouse.request(Place(1))
            with pytest.raises(RequestError, match="there are: Shipped, Done"):
                await shop.call(Place(1), Place)
            with pytest.raises(RequestError, match="`object` cannot be a payload"):
                await shop.request(Place([object()]))
            with pytest.raises(ZeroDivisionError):
                await shop.call(Place(1), Done, where=lambda _: 1 / 0)
            with pytest.raises(RequestError, match="would stall the event loop"):
                shop.blocking.request(Place(2))
            with pytest.raises(RequestError, match="use its `blocking`"):
                await asyncio.to_thread(asyncio.run, shop.request(Place(2)))
            assert await asyncio.to_thread(shop.blocking.call, Place(2), Done) == Done(2)

    asyncio.run(main())


@pytest.mark.parametrize("crash", [False, True])
def test_unacknowledged_outputs_come_again_with_their_numbers(tmp_path, crash):
    file = single(tmp_path)

    async def main():
        async with node(file, "n1", M) as first:
            for value in (1, BASKET, 3):
                await first.request(M.Put(value))
            outputs = first.outputs()
            assert [await anext(outputs), await anext(outputs)] == [M.Stored(1), M.Stored(BASKET)]
            await asyncio.sleep(0)
            if crash:
                first.host.kill()
        assert [output async for output in outputs] == []
        async with node(file, "n1", M) as second:
            again = second.outputs()
            assert (await anext(again), again.number) == (M.Stored(BASKET), outputs.number)
            assert await anext(again) == M.Stored(3)
            again.acknowledge()
        async with node(file, "n1", M) as third:
            assert third.backlog == 0

    asyncio.run(main())


def test_the_output_at_a_break_waits_for_the_next_start(tmp_path):
    file = single(tmp_path)

    async def main():
        async with node(file, "n1", M) as first:
            for value in range(4):
                await first.request(M.Put(value))
            async for _ in first.outputs():
                break
            await asyncio.sleep(0)
            assert await waiting(first) == [1, 2, 3]
        async with node(file, "n1", M) as second:
            assert await waiting(second) == [0]

    asyncio.run(main())


@pytest.mark.regression
@pytest.mark.ci
def test_by_default_no_stored_output_is_dropped(tmp_path, monkeypatch):
    monkeypatch.setattr("accordant_runtime.embedding.node.KEEP", 2)
    file = single(tmp_path)

    async def main():
        async with node(file, "n1", M) as first:
            for value in range(5):
                await first.request(M.Put(value))
            assert await waiting(first) == list(range(5))

    asyncio.run(main())


def test_only_outputs_that_nobody_has_asked_for_are_dropped(tmp_path):
    file = single(tmp_path)

    async def main():
        async with node(file, "n1", M, keep=2) as first:
            for value in range(5):
                await first.request(M.Put(value))
            assert await waiting(first) == [3, 4]
            fast, slow = first.outputs(), first.outputs()
            for value in range(5, 10):
                assert await first.call(M.Put(value), M.Stored) == await anext(fast)
            assert await anext(slow) == M.Stored(5)
        async with node(file, "n1", M, keep=2) as second:
            await second.request(M.Put(10))
            assert await waiting(second) == list(range(5, 11))

    asyncio.run(main())


@pytest.mark.ci
def test_questions_are_answered_and_a_failure_reaches_everybody(tmp_path):
    file, answers = single(tmp_path), iter([BASKET])

    async def main():
        async with node(file, "n1", M, answers={"fetch": lambda _: next(answers)}) as one:
            assert await one.request(M.Fetch())
            assert len(one.host.code.seen) == 2
        async with node(file, "n1", M) as two:
            outputs = two.outputs()
            for call in (two.request(M.Fetch()), anext(outputs), two.wait()):
                with pytest.raises(HostError, match="pass `answers="):
                    await call

    asyncio.run(main())
    with pytest.raises(ConfigError, match="no question is called 'fletch'; there are: fetch"):
        node(file, "n1", M, answers={"fletch": 1})
    with pytest.raises(ConfigError, match="cannot be awaited"):
        node(file, "n1", M, answers={"fetch": main})


@pytest.mark.ci
def test_classes_of_another_copy_of_the_module_work(tmp_path):
    from generated import paxos

    copy = load_module(Path(paxos.__file__))
    assert copy.Propose is not paxos.Propose
    file = cluster_file(tmp_path, paxos, {"Proposer": 1, "Acceptor": 1, "Learner": 1})

    async def main():
        async with (
            node(file, "l1", copy) as learner,
            node(file, "a1", "paxos") as acceptor,
            node(file, "p1", copy) as proposer,
        ):
            assert acceptor.module is paxos
            assert await proposer.request(paxos.Propose(BASKET))
            assert await anext(learner.outputs(paxos.Decided)) == paxos.Decided(BASKET)

    asyncio.run(main())
