"""Fifo and reliable messages arrive once and in order, through crashes and broken connections."""

import asyncio
import functools
import inspect
from collections.abc import Awaitable, Callable, Iterable
from pathlib import Path
from random import Random
from typing import Any

import pytest
from accordant_runtime.cluster.faults.message_faults import MessageFaultHost
from accordant_runtime.host.application import HostError
from accordant_runtime.host.network import incoming, links
from accordant_runtime.host.network.links import OVERDRAFT
from accordant_runtime.large_values import LARGE
from accordant_runtime.storage.store import SqliteStore, StoreFailure
from accordant_runtime.wire import number_limits
from accordant_runtime.wire.frames import frame
from accordant_runtime.wire.links import ACK, MORE, RUN, RUN_HEADER, STATUS
from accordant_runtime.wire.messages import MessageCodec

from tests.emit.building import loaded
from tests.host.applications import Recorder, eventually
from tests.host.linked import Nodes

M = loaded("tests/host/streams.accord")
LIMIT = 20_000


def on_nodes(size: int = 2, **options: Any) -> Callable[[Callable[..., Awaitable[None]]], Any]:
    """Run an async test with `nodes` in place of the fixture `tmp_path`."""

    def decorate(body: Callable[..., Awaitable[None]]) -> Any:
        @functools.wraps(body)
        def test(tmp_path: Path, **more: Any) -> None:
            nodes = Nodes(M, {"Node": size}, tmp_path, **options)
            nodes.run(lambda: body(nodes, **more))

        first, *rest = inspect.signature(body).parameters.values()
        vars(test)["__signature__"] = inspect.Signature([first.replace(name="tmp_path"), *rest])
        return test

    return decorate


@pytest.fixture(autouse=True)
def quick_retries(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(incoming, "RETRY_SECONDS", 0.01)


async def put(host: Any, to: str, items: Iterable[int], value: object = "") -> None:
    await asyncio.gather(*(host.request(M.Put(to, number, value)) for number in items))


async def has(nodes: Nodes, id: str, expected: Iterable[int]) -> None:
    items = list(expected)
    await eventually(lambda: len(nodes[id].code.log) >= len(items))
    assert list(nodes[id].code.log) == items


def failing(*, after: bool) -> tuple[Any, list[bool]]:
    """Return a store whose next commit fails once the list is filled, before or after writing."""
    armed: list[bool] = []

    class Failing(SqliteStore):
        def commit(self, writes: Any, incarnation: int | None = None) -> None:
            if after or not armed:
                super().commit(writes, incarnation)
            if armed:
                raise StoreFailure("power failure")

    return Failing, armed


@pytest.mark.ci
@on_nodes()
async def test_messages_wait_for_a_receiver_and_survive_their_sender(nodes: Nodes) -> None:
    await nodes.start("n1")
    await put(nodes["n1"], "n2", range(3000), "x" * 100)
    await nodes.kill("n1")
    await nodes.start("n1", "n2")
    await has(nodes, "n2", range(3000))
    await eventually(lambda: nodes.metric("n1", "outbox_bytes", peer="n2") == 0)
    await put(nodes["n1"], "n2", [3000])
    await nodes.kill("n1", "n2")
    await nodes.start("n1")
    assert nodes.metric("n1", "outbox_messages", peer="n2") == 1  # the others were deleted
    await nodes.start("n2")
    await has(nodes, "n2", range(3001))


@pytest.mark.ci
@pytest.mark.slow(but=["2"])
@pytest.mark.parametrize("seed", range(3))
@on_nodes(3, batch_limit=7, frame_limit=300)
async def test_kills_and_broken_connections(nodes: Nodes, seed: int) -> None:
    random, ids = Random(seed), ("n1", "n2", "n3")
    await nodes.start(*ids)
    sent: dict[tuple[str, str], list[int]] = {(a, b): [] for a in ids for b in ids}
    for turn in range(40):
        sender, receiver = pair = random.choice(list(sent))
        items = range(100 * turn, 100 * turn + random.randrange(30))
        await put(nodes[sender], receiver, items, "x" * random.randrange(500))
        sent[pair] += items
        await asyncio.sleep(random.choice((0, 0, 0.001, 0.03)))
        if random.random() < 0.3:
            victim = random.choice(pair)
            await nodes.kill(victim)
            await nodes.start(victim)
        elif random.random() < 0.3:
            nodes[sender]._peers.abort()
    for receiver in ids:
        log, total = nodes[receiver].code, sum(len(sent[sender, receiver]) for sender in ids)
        await eventually(lambda log=log, total=total: len(log.log) >= total)
        assert len(log.log) == total
        for sender in ids:
            items = sent[sender, receiver]
            assert [number for number in log.log if number in items] == items


@pytest.mark.ci
@pytest.mark.parametrize("after", [False, True])
@on_nodes()
async def test_a_send_happens_exactly_if_its_commit_does(nodes: Nodes, after: bool) -> None:
    store, armed = failing(after=after)
    await nodes.start("n1", open_store=store)
    await nodes.start("n2")
    await put(nodes["n1"], "n2", [0])
    await has(nodes, "n2", [0])
    armed.append(True)
    with pytest.raises(HostError):
        await put(nodes["n1"], "n2", [1])
    assert nodes["n1"].statistics.sent["n2"] == 1
    await nodes.kill("n1")
    await nodes.start("n1")
    await put(nodes["n1"], "n2", [2])
    await has(nodes, "n2", [0, 1, 2] if after else [0, 2])


@pytest.mark.ci
@pytest.mark.parametrize("after", [False, True])
@on_nodes()
async def test_nothing_of_a_consuming_step_precedes_its_commit(nodes: Nodes, after: bool) -> None:
    store, armed = failing(after=after)
    await nodes.start("n1")
    nodes["n1"].request(M.Order("n2", 7, []))  # its step writes nothing, and sends an Echo
    await put(nodes["n1"], "n2", [0])
    await nodes.start("n2", open_store=store)
    armed.append(True)
    await eventually(lambda: nodes["n2"].failed)
    assert nodes["n2"].statistics.sent["n1"] == 0
    assert nodes["n1"].link_counts()["n2"] == (0, 2)
    await nodes.kill("n2")
    await nodes.start("n2")
    await put(nodes["n1"], "n2", [1])
    await has(nodes, "n2", [0, 1])


@on_nodes()
async def test_a_question_does_not_commit_the_message_that_asks_it(nodes: Nodes) -> None:
    await nodes.start("n1")
    await asyncio.gather(
        nodes["n1"].request(M.Put("n2", 0, "")), nodes["n1"].request(M.Raise("n2", M.Rank(1)))
    )
    await nodes.start("n2", app=Recorder(lambda question: 1 // 0))
    await eventually(lambda: nodes["n2"].failed)
    await nodes.kill("n2")
    await nodes.start("n2")
    await has(nodes, "n2", [0, 99])


@pytest.mark.ci
@on_nodes()
async def test_an_ignored_message_is_consumed_for_good(nodes: Nodes) -> None:
    await nodes.start("n1", "n2")
    await put(nodes["n1"], "n2", [-1])
    await eventually(lambda: nodes["n1"].link_counts()["n2"] == (1, 1))
    assert nodes["n2"].statistics.ignored["Item"] == 1
    await nodes.kill("n1", "n2")
    await nodes.start("n2")
    await nodes["n2"].request(M.Open())
    await nodes.start("n1")
    await put(nodes["n1"], "n2", [-2])
    await has(nodes, "n2", [-2])


@on_nodes()
async def test_steps_with_no_visible_effect_share_the_next_commit(
    nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(links, "_ACK_SECONDS", 3600)
    await nodes.start("n1", "n2")
    commits = nodes["n2"].statistics.commits.count
    await put(nodes["n1"], "n2", [-1])
    await eventually(lambda: nodes["n2"].statistics.ignored["Item"])
    assert nodes["n2"].statistics.commits.count == commits
    await nodes["n2"].stop()
    await eventually(lambda: nodes["n1"].link_counts()["n2"] == (1, 1))


@on_nodes(1, batch_limit=3)
async def test_messages_to_oneself_survive_a_crash(nodes: Nodes) -> None:
    await nodes.start("n1")
    for number in range(3):
        nodes["n1"].request(M.Put("n1", number, ""))
    nodes["n1"]._steps.flush()  # one batch, which has no room for the messages
    await nodes.kill("n1")
    assert not nodes["n1"].code.log
    for _ in range(2):
        await nodes.start("n1")
        await has(nodes, "n1", range(3))
        await nodes.kill("n1")
    await nodes.start("n1")
    await put(nodes["n1"], "n1", [3])
    await has(nodes, "n1", range(4))


@pytest.mark.ci
@on_nodes()
async def test_large_messages_are_not_overtaken(nodes: Nodes) -> None:
    values = [b"a" * (5 * LARGE), "small", "b" * 300_000, b"c" * LARGE, b"c" * LARGE, "last"]
    await nodes.start("n1")
    for number, value in enumerate(values):
        await put(nodes["n1"], "n2", [number], value)
    await nodes.kill("n1")
    assert len([*(nodes.directory / "n1").glob("value-*")]) == 2
    await nodes.start("n1", "n2")
    await has(nodes, "n2", range(6))
    assert [output.value for output in nodes.apps["n2"].outputs] == values
    await eventually(lambda: not [*(nodes.directory / "n1").glob("value-*")])


@pytest.mark.ci
@on_nodes(3)
async def test_an_oversized_message_blocks_only_its_link(nodes: Nodes) -> None:
    await nodes.start("n1")
    await put(nodes["n1"], "n2", [0])
    await put(nodes["n1"], "n2", [1], "x" * 400_000)
    await nodes.kill("n1")
    nodes.options["message_limit"] = 300_000
    await nodes.start("n1", "n2", "n3")
    await put(nodes["n1"], "n2", [2])
    await put(nodes["n1"], "n3", [3])
    await has(nodes, "n3", [3])
    await has(nodes, "n2", [0])
    assert nodes.metric("n1", "link_blocked", peer="n2") == 1
    assert "the limit is 300000" in nodes.logged("message too large, link blocked")[0]["reason"]
    await nodes.kill("n1", "n2")
    nodes.options.clear()
    await nodes.start("n1", "n2")
    await has(nodes, "n2", range(3))


@pytest.mark.ci
@on_nodes()
async def test_a_message_that_cannot_be_encoded_is_kept(
    nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    await nodes.start("n1", "n2")
    with monkeypatch.context() as patch:
        patch.setattr(nodes["n1"]._codec, "_small", 50)
        patch.setattr(nodes["n1"]._codec, "_message_limit", 50)
        await put(nodes["n1"], "n2", [0], "x" * 100)
    await put(nodes["n1"], "n2", [1])
    assert nodes.metric("n1", "link_blocked", peer="n2") == 1
    assert nodes["n1"].statistics.sent["n2"] == 0
    await nodes.kill("n1")
    await nodes.start("n1")
    await has(nodes, "n2", [0, 1])


@on_nodes()
async def test_a_number_that_is_ahead_waits(nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(number_limits, "highest", lambda: 2**64 - 1)
    await nodes.start("n1")
    await nodes["n1"].request(M.Raise("n2", M.Rank(2**63 + 5)))
    await put(nodes["n1"], "n2", [1])
    monkeypatch.setattr(number_limits, "highest", lambda: 2**63)
    await nodes.start("n2")
    await eventually(lambda: nodes["n2"].statistics.refused.get("ahead", 0) > 1)
    assert not nodes["n2"].code.log
    monkeypatch.setattr(number_limits, "highest", lambda: 2**63 + 5)
    await has(nodes, "n2", [99, 1])


@pytest.mark.ci
@on_nodes()
async def test_a_message_that_the_application_refuses_is_offered_again(nodes: Nodes) -> None:
    asked: list[int] = []

    class Fetching(Recorder):
        awaited = ("Item",)

        def prepare(self, peer: str, message: Any) -> Any:
            asked.append(message.number)
            return asyncio.ensure_future(asyncio.sleep(0.01, len(asked) > 2))

    await nodes.start("n1")
    await nodes.start("n2", app=Fetching())
    await put(nodes["n1"], "n2", range(2))
    await has(nodes, "n2", range(2))
    assert asked == [0, 0, 0, 1]


@pytest.mark.slow
@on_nodes(outbox_limit=LIMIT)
async def test_requests_wait_for_a_dead_peer(nodes: Nodes) -> None:
    await nodes.start("n1")
    requests = [nodes["n1"].request(M.Put("n2", number, "")) for number in range(2000)]
    await eventually(lambda: nodes.metric("n1", "backpressure") == 1)
    await asyncio.sleep(0.05)
    assert 0 < sum(request.done() for request in requests) < 200
    assert nodes.metric("n1", "outbox_bytes", peer="n2") < LIMIT // 2 + 1000
    assert nodes.logged("backpressure")
    await nodes.start("n2")
    await has(nodes, "n2", range(2000))
    await nodes.kill("n2")
    requests = [nodes["n1"].request(M.Put("n2", number, "")) for number in range(2000)]
    await eventually(lambda: nodes.metric("n1", "backpressure") == 1)
    await nodes["n1"].stop()
    assert requests[-1].cancelled()


@pytest.mark.ci
@on_nodes(outbox_limit=LIMIT)
async def test_messages_wait_too_when_an_outbox_is_full(nodes: Nodes) -> None:
    await nodes.start("n1")
    await asyncio.gather(*(nodes["n1"].request(M.Order("n2", 0, [0] * 50)) for _ in range(40)))
    await nodes.start("n2")
    nodes["n1"]._links.channels["n2"].incoming.delay(3600)  # it acknowledges nothing
    await eventually(lambda: nodes.metric("n2", "backpressure") == 2)
    await asyncio.sleep(0.05)
    assert nodes.metric("n2", "outbox_bytes", peer="n1") < 1.3 * LIMIT
    await nodes.kill("n1")
    await nodes.start("n1")
    await eventually(lambda: nodes["n1"].code.copied == 2000)


@pytest.mark.ci
@on_nodes(outbox_limit=LIMIT)
async def test_two_full_nodes_do_not_wait_for_each_other(nodes: Nodes) -> None:
    for id, other in (("n1", "n2"), ("n2", "n1")):
        await nodes.start(id)
        await asyncio.gather(*(nodes[id].request(M.Order(other, 0, [0] * 20)) for _ in range(40)))
        await nodes.kill(id)
    await nodes.start("n1", "n2")  # each owes replies of nearly three times the limit
    await eventually(lambda: nodes["n1"].code.copied == nodes["n2"].code.copied == 800)
    assert nodes.logged("backpressure")


@pytest.mark.ci
@on_nodes(outbox_limit=LIMIT)
async def test_a_peer_that_claims_to_be_full_cannot_exhaust_memory(nodes: Nodes) -> None:
    await nodes.start("n1")
    await asyncio.gather(*(nodes["n1"].request(M.Order("n2", 0, [0] * 99)) for _ in range(40)))
    links = nodes["n1"]._links
    links.level, links._measure = 2, lambda: None
    links.channels["n2"].incoming.delay(3600)
    await nodes.start("n2")
    await eventually(lambda: nodes.logged("outbox overdrawn"))
    await asyncio.sleep(0.05)
    assert nodes.metric("n2", "outbox_bytes", peer="n1") < (OVERDRAFT + 0.5) * LIMIT


def item(number: int, value: str = "") -> Any:
    return MessageCodec(M, ("n1", "n2", "n3")).encode(M.Item(number, value))


def run_of(first: int, data: bytes) -> bytes:
    return frame(RUN, RUN_HEADER.pack(0, 0, first) + data)


@pytest.mark.ci
@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (run_of(5, item(5)), "has received only 0"),
        (frame(ACK, STATUS.pack(0, 9)), "has sent only 0"),
        (frame(ACK, STATUS.pack(7, 0)), "backpressure level"),
        (frame(ACK, b"x"), "malformed"),
        (frame(RUN, b"x"), "malformed"),
        (frame(MORE, item(5)), "belongs to no run"),
        (item(5), "outside its durable link"),
        (run_of(0, frame(2, b"bytes")), "on a durable link"),
        (run_of(0, frame(16, b"\xc1") + item(5)), "malformed"),
        (run_of(0, b"\xff" * 8), "the allowed range"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
@on_nodes(3)
async def test_a_faulty_peer_loses_only_its_connection(
    nodes: Nodes, data: bytes, reason: str
) -> None:
    await nodes.start("n1", "n2", "n3")
    await eventually(lambda: nodes["n1"].statistics.connected["n2"])
    nodes["n1"]._peers.members["n2"].connection.transport.write(data)
    await eventually(lambda: nodes.logged("refused"))
    assert reason in nodes.logged("refused")[0]["reason"]
    await put(nodes["n3"], "n2", [0])
    await has(nodes, "n2", [0])
    await put(nodes["n1"], "n2", [1])
    await has(nodes, "n2", [0, 1])


@pytest.mark.ci
@on_nodes()
async def test_a_peer_cannot_send_beyond_its_window(nodes: Nodes) -> None:
    await nodes.start("n1", "n2")
    await eventually(lambda: nodes["n1"].statistics.connected["n2"])
    nodes["n2"]._links.channels["n1"].incoming.delay(3600)
    runs = [run_of(number, item(number, "x" * 200_000)) for number in range(50)]
    nodes["n1"]._peers.members["n2"].connection.transport.writelines(runs)
    await eventually(lambda: nodes.logged("refused"))
    assert "beyond its window" in nodes.logged("refused")[0]["reason"]


@pytest.mark.ci
@pytest.mark.parametrize("stale", ["n1", "n2"])
@on_nodes()
async def test_an_old_copy_of_one_end_is_refused(nodes: Nodes, stale: str) -> None:
    await nodes.start("n1", "n2")
    for number in range(2):
        await put(nodes["n1"], "n2", [number])
        await eventually(lambda: nodes.metric("n1", "outbox_messages", peer="n2") == 0)
        await nodes.kill(stale)
        nodes.copy(*((stale, "old") if number == 0 else ("old", stale)))
        await nodes.start(stale)
    await eventually(lambda: nodes.logged("refused"))
    assert "is an old copy" in nodes.logged("refused")[0]["reason"]


@pytest.mark.ci
@on_nodes()
async def test_a_peer_with_a_new_disk_gets_nothing(nodes: Nodes) -> None:
    await nodes.start("n1", "n2")
    await put(nodes["n1"], "n2", [0])
    await has(nodes, "n2", [0])
    await nodes.kill("n2")
    (nodes.directory / "n2").rename(nodes.directory / "old")
    await put(nodes["n1"], "n2", [1])
    await nodes.start("n2")
    await eventually(lambda: nodes["n2"].failed)
    assert not nodes["n2"].code.log
    await nodes.kill("n2")
    nodes.copy("old", "n2")
    await nodes.start("n2")
    await has(nodes, "n2", [0, 1])


@pytest.mark.ci
@on_nodes()
async def test_injected_faults_respect_the_declarations(nodes: Nodes) -> None:
    await nodes.start("n1", "n2", kind=MessageFaultHost)
    await eventually(lambda: nodes["n1"].statistics.connected["n2"])
    nodes["n2"].set_message_faults(0.6, 0.01)
    for number in range(100):
        nodes["n1"].request(M.Hint("n2", number))
        await put(nodes["n1"], "n2", [number])
    await has(nodes, "n2", range(100))
    await asyncio.sleep(0.05)
    hints = [output.number for output in nodes.apps["n2"].outputs if type(output) is M.Hinted]
    assert len(set(hints)) == len(hints) < 100
