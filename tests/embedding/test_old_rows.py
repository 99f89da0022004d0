"""A node respells nothing before it knows whether its services have a row for each spelling."""

import asyncio
from decimal import Decimal
from pathlib import Path

import pytest
from accordant.pipeline.files.modules import module_of
from accordant_runtime import HostError, HostOptions, start
from accordant_runtime.host.calls import held_events
from accordant_runtime.host.calls.service_calls import ServiceCalls
from accordant_runtime.payloads import pack
from accordant_runtime.services.connection import Unknown
from accordant_runtime.wire.calls import Unavailable

from benchmarks.ports import free_port
from tests.compiling import compile_text
from tests.embedding.tallies import PATIENCE, until
from tests.embedding.test_equal_keys import earlier_release

pytestmark = pytest.mark.ci

ONE = Decimal("3.0")
OTHER = Decimal("3.00")


@pytest.fixture(scope="module")
def spec():
    return module_of(compile_text(Path(__file__).with_name("old_rows.accord").read_text()).protocol)


@pytest.fixture
def new_node(spec, tmp_path):
    """The second group has the count 1 for `ONE`, and 2 for `OTHER`."""
    cluster = tmp_path / "cluster.toml"
    cluster.write_text(
        'protocol = "OldRows"\n'
        + "".join(
            f'[nodes.{role.lower()}]\nrole = "{role}"\naddress = "127.0.0.1:{free_port()}"\n'
            for role in ("Front", "Relay")
        )
    )
    urls = {one: f"sqlite:///{tmp_path}/{one}.db" for one in ("Store.east", "Store.west", "Shelf")}

    def new_node(id="front"):
        options = HostOptions(call_timeout=PATIENCE, submissions=False)
        return start(spec, id, cluster, tmp_path / id, services=urls, options=options)

    with earlier_release(), new_node() as node:
        for key in ONE, OTHER, OTHER:
            node.call(spec.Add(key), spec.Added, timeout=PATIENCE)
        node.call(spec.Save(OTHER), spec.Saved, timeout=PATIENCE)
    return new_node


@pytest.fixture
def unreachable(monkeypatch):
    """The labels of the registers that cannot be read."""
    labels = {"Store.west"}
    read = ServiceCalls.read_spellings

    async def failing(self, label, values):
        if label in labels:
            raise Unknown("unreachable")
        await read(self, label, values)

    monkeypatch.setattr(ServiceCalls, "read_spellings", failing)
    monkeypatch.setattr(held_events, "_PAUSE", 0.01)
    return labels


async def check_seen(node, *keys):
    await until(lambda: len(node.host.code.seen) >= len(keys))
    assert list(node.host.code.seen) == [key and pack(key) for key in keys]


@pytest.mark.parametrize("queue", [False, True])
def test_first_requests_each_reach_their_own_row(spec, new_node, queue):
    async def main():
        async with new_node() as node:
            calls = (
                node.call(spec.Add(key), spec.Added, queue=queue, timeout=PATIENCE)
                for key in (ONE, OTHER)
            )
            assert [one.count for one in await asyncio.gather(*calls)] == [2, 3]

    asyncio.run(main())


def test_requests_keep_their_order_and_other_values_are_respelled(spec, new_node):
    async def main():
        async with new_node() as node:
            keys = ONE, OTHER, Decimal("4.0"), Decimal("4.00")
            await asyncio.gather(*map(node.request, [*map(spec.Hold, keys), spec.Mark()]))
            await check_seen(node, ONE, OTHER, Decimal("4.0"), Decimal("4.0"), None)

    asyncio.run(main())


@pytest.mark.parametrize("is_ordered", [False, True])
def test_a_message_keeps_its_spelling_and_its_order(spec, new_node, is_ordered):
    async def main():
        async with new_node() as node, new_node("relay") as relay:
            await relay.request(spec.Pass(ONE, True))
            await check_seen(node, ONE, None)
            await relay.request(spec.Pass(OTHER, is_ordered))
            expected = (OTHER, None) if is_ordered else (OTHER,)
            await check_seen(node, ONE, None, *expected)

    asyncio.run(main())


def test_an_outage_refuses_a_second_spelling_and_delays_a_result(spec, new_node, unreachable):
    async def main():
        async with new_node() as node:
            await node.request(spec.Hold(ONE))
            await node.request(spec.Fetch())
            await until(lambda: node.host._steps._held._failing)
            for queue in False, True:
                with pytest.raises(Unavailable, match=r"has not run.*Store\.west"):
                    await node.call(spec.Add(OTHER), spec.Added, queue=queue, timeout=PATIENCE)
            await node.request(spec.Hold(ONE))
            await check_seen(node, ONE, ONE)
            unreachable.clear()
            await check_seen(node, ONE, ONE, OTHER)
            assert (await node.call(spec.Add(OTHER), spec.Added, timeout=PATIENCE)).count == 3

    asyncio.run(main())


@pytest.mark.slow
def test_a_stop_ends_a_held_request_and_keeps_a_held_message(spec, new_node, monkeypatch):
    async def main():
        async with new_node("relay") as relay:
            async with new_node() as node:
                calls = node.host.service_calls
                monkeypatch.setattr(calls, "read_spellings", lambda *_: asyncio.Future())
                await node.request(spec.Hold(ONE))
                held = asyncio.ensure_future(node.request(spec.Hold(OTHER)))
                await relay.request(spec.Pass(OTHER, True))
                await until(lambda: len(node.host._steps._held._held) == 3)
            with pytest.raises(HostError, match="has stopped"):
                await asyncio.wait_for(held, PATIENCE)
            async with new_node() as node:
                await check_seen(node, ONE, OTHER, None)

    asyncio.run(main())
