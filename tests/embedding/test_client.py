"""Clients of a node over TLS: calls, streams of outputs, reconnection and errors."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from accordant.emit import emit
from accordant.pipeline.upgrades.records import previous
from accordant_runtime import (
    AccessDenied,
    ClientError,
    ConfigError,
    Disconnected,
    OutputsMissed,
    RequestError,
    RequestIgnored,
    Unavailable,
    connect,
    connect_blocking,
)
from accordant_runtime.host.security.certificates import make_authority, make_client, make_node

from tests.compiling import compile_text
from tests.embedding.shops import BASKET, ORDERS, both, cluster_file, node
from tests.emit.building import loaded_text

pytestmark = pytest.mark.ci

Place, Done = ORDERS.Place, ORDERS.Done
TEXT = Path(__file__).with_name("orders.accord").read_text()
NEW = compile_text(
    TEXT.replace("Place(order: Order)", "Place(order: Order, urgent: bool = false)\nrequest Ping")
    .replace("Place(order) when", "Place(order, _) when")
    .replace("    on recover:", "    on request Ping:\n        output Pong\n\n    on recover:")
    .replace("Done(order: Order)", "Done(order: Order, late: bool = false)\noutput Pong"),
    "o.accord",
)


@pytest.fixture
def file(tmp_path):
    files = make_authority(tmp_path / "certs")
    make_node(files.directory, "s1")
    make_node(files.directory, "w1")
    make_client(files.directory, "alice")
    return cluster_file(tmp_path, tls=files)


def client(file, **options):
    return connect(ORDERS, "s1", file, certificate="alice", **options)


def test_calls_and_outputs(file):
    async def main():
        async with both(file, serve_clients=True), client(file) as shop:
            outputs = shop.outputs(Done)
            assert await shop.call(Place(BASKET), Done) == Done(BASKET)
            assert await shop.call(Place([2]), Done, where=lambda d: d.order == [2]) == Done([2])
            assert await shop.request(Place(3))
            assert [(await anext(outputs)).order for _ in range(3)] == [BASKET, [2], 3]
            assert not await shop.request(Place(3))
            for answer in (Done, lambda _: True):
                with pytest.raises(RequestIgnored):
                    await shop.call(Place(3), answer)
            with pytest.raises(RequestError):
                await shop.request(Place(None))
            many = await asyncio.gather(*(shop.call(Place([n, n]), Done) for n in range(100)))
            assert many == [Done([n, n]) for n in range(100)]
        assert [output async for output in outputs] == []

    asyncio.run(main())


def test_a_client_outlives_a_restart_of_its_node(file):
    async def main():
        first = await node(file, "s1", serve_clients=True).__aenter__()
        async with client(file) as shop:
            strict, lenient = shop.outputs(), shop.outputs(skip_gaps=True)
            with pytest.raises(TimeoutError, match="may still take effect"):
                await shop.call(Place(1), Done, timeout=0.05)
            pending = asyncio.create_task(shop.call(Place(2), Done))
            await asyncio.sleep(0.05)
            await first.stop()
            with pytest.raises(Disconnected):
                await pending
            with pytest.raises(OutputsMissed):
                await anext(strict)
            with pytest.raises(Unavailable, match="nothing was sent: cannot reach s1"):
                await shop.request(Place(3), timeout=0.1)
            later = [asyncio.ensure_future(anext(each)) for each in (strict, lenient)]
            async with node(file, "s1", serve_clients=True):
                assert await shop.request(Place(3))
                async with node(file, "w1"):
                    assert {done.order for done in await asyncio.gather(*later)} <= {1, 2, 3}

    asyncio.run(main())


@pytest.mark.slow
def test_a_failed_node_drops_its_clients(file):
    async def main():
        async with node(file, "s1", serve_clients=True) as server, client(file) as shop:
            outputs = shop.outputs()
            assert await shop.request(Place(1))
            server.host.fail(KeyError("a bug"))
            with pytest.raises(OutputsMissed, match="lost the connection"):
                await anext(outputs)
            assert server.host.failed

    asyncio.run(main())


def test_the_blocking_client_is_shared_by_threads(file):
    def use():
        path = file.parent / "certs" / "alice.pem"
        with connect_blocking(ORDERS, "s1", file, certificate=path) as shop:
            outputs = shop.outputs(timeout=0.05)
            with pytest.raises(TimeoutError, match="no output of s1"):
                next(outputs)
            with ThreadPoolExecutor(4) as pool:
                answers = list(pool.map(lambda n: shop.call(Place({"n": n}), Done), range(8)))
            assert answers == [Done({"n": n}) for n in range(8)]
            assert sorted(next(outputs).order["n"] for _ in range(8)) == list(range(8))
        assert list(outputs) == []
        with pytest.raises(RequestError, match="not open"):
            shop.request(Place(1))

    async def main():
        async with both(file, serve_clients=True):
            await asyncio.to_thread(use)

    asyncio.run(main())
    with pytest.raises(Unavailable, match="cannot reach s1"):
        connect_blocking(ORDERS, "s1", file, certificate="alice", timeout=0.1)


def test_errors_that_waiting_cannot_fix_come_at_once(file):
    with pytest.raises(ConfigError, match="pass `certificate=`"):
        connect(ORDERS, "s1", file)
    with pytest.raises(ConfigError, match="`accordant certs client` creates it"):
        connect(ORDERS, "s1", file, certificate="bob")
    with pytest.raises(ConfigError, match="is for the protocol Orders"):
        connect("paxos", "s1", file, certificate="alice")

    async def main():
        async with node(file, "s1"):
            with pytest.raises(AccessDenied, match="--serve-clients"):
                await client(file, timeout=None).__aenter__()
        async with node(file, "s1", serve_clients=True):
            unrelated = loaded_text(emit(NEW.protocol, spec_path="o", proved=False), "orders_other")
            with pytest.raises(ClientError, match="use the node's module"):
                await connect(unrelated, "s1", file, certificate="alice", timeout=None).__aenter__()

    asyncio.run(main())


@pytest.mark.parametrize("newer", ["node", "client"])
def test_the_newer_side_speaks_the_older_version(tmp_path, newer):
    earlier = previous(compile_text(TEXT, "o.accord"), NEW, proved=None, reason="", rollback=False)
    new = loaded_text(
        emit(NEW.protocol, spec_path="o", proved=False, upgrades=[earlier]), "orders_2"
    )
    runs, uses = (new, ORDERS) if newer == "node" else (ORDERS, new)
    file = cluster_file(tmp_path)

    async def main():
        async with (
            node(file, "s1", runs),
            node(file, "w1", runs),
            connect(uses, "s1", file) as shop,
        ):
            outputs = shop.outputs()
            assert await shop.call(uses.Place(BASKET), uses.Done) == uses.Done(BASKET)
            assert await anext(outputs) == uses.Done(BASKET)
            if uses is new:
                with pytest.raises(RequestError, match="that s1 runs cannot represent Ping"):
                    await shop.request(new.Ping())

    asyncio.run(main())
