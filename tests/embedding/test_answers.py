"""A call is answered only by an output of its own request, or of an equal one."""

import asyncio
from contextlib import asynccontextmanager
from functools import cache

import pytest
from accordant.pipeline.files.modules import module_of
from accordant_runtime import RequestIgnored, TaskEnded, connect, start
from accordant_runtime.codec import Codec
from accordant_runtime.host.clients import taken_requests
from accordant_runtime.host.clients.taken_requests import TakenRequests

from tests.compiling import compile_text

SHOP = """\
protocol Shop
opaque Product
opaque Client
request Restock(product: Product, quantity: int)
request Reserve(product: Product, quantity: int)
request Count(product: Product)
request Recount(product: Product)
request Order(product: Product, quantity: int)
request Next(product: Product)
request Acquire(product: Product, client: Client)
request Release(product: Product, successor: Client)
request Refill(what: option Product, quantity: int)
request Tick
request Sweep(product: Product)
request Ship(product: Product, quantity: int)
output Restocked(product: Product)
output Reserved(product: Product)
output Counted(product: Product, total: int)
output Ordered(product: Product)
output Numbered(product: Product, number: int)
output Granted(product: Product, client: Client)
output Shipped(quantity: int)
output Refilled
output Left(product: Product)
service Stock:
    totals: map Product to int
    operation add(product: Product, quantity: int): int:
        totals[product] += quantity
        return totals[product]
role Web:
    durable ordered: set Product
    durable numbers: int
    swept: set Product
    waiting: option int
    timer arrival after 0 to 0
    timer sweep after 0 to 0
    async on request Restock(product, quantity) by product:
        await Stock.add(product, quantity)
        await sleep(0)
        output Restocked(product)
    async on request Reserve(product, quantity) by product:
        await Stock.add(product, -quantity) until answered
        output Reserved(product)
    async on request Count(product) by product:
        let total = await Stock.add(product, 0)
        output Counted(product, total)
    async on request Recount(product) by product:
        let total = await Stock.add(product, 0)
        output Counted(product, total)
    on request Sweep(product):
        swept += product
        arm sweep
    on timeout sweep:
        for product in swept: output Counted(product, -1)
    on request Order(product, quantity) when quantity = 0: output Ordered(product)
    on request Order(product, _) when product not in ordered: ordered += product
    on request Tick: arm arrival
    on timeout arrival:
        for product in ordered: output Ordered(product)
        ordered := {}
    on request Next(product) when numbers < 2:
        numbers += 1
        output Numbered(product, numbers)
    async on request Ship(product, quantity) by product:
        await Stock.add(product, -quantity) until answered
        output Shipped(quantity)
        if waiting is some more:
            await Stock.add(product, -more)
            output Shipped(more)
        output Left(product)
    on request Ship(_, quantity): waiting := some quantity
    async on request Refill(some product, quantity) by product:
        await sleep(0)
        await Stock.add(product, quantity)
        output Refilled
    on request Acquire(_, _): pass
    on request Release(product, successor): output Granted(product, successor)
"""

CLUSTER = 'protocol = "Shop"\n[nodes.w]\nrole = "Web"\naddress = "127.0.0.1:{}"\n'


@cache
def shop():
    return module_of(compile_text(SHOP).protocol)


class Stock:
    """An adapter whose calls wait until the test decides them."""

    def __init__(self):
        self.calls = asyncio.Queue()

    async def add(self, product, quantity):
        self.calls.put_nowait(answer := asyncio.get_running_loop().create_future())
        return await answer


class Web:
    """A node or its client, whose calls run in the background."""

    def __init__(self, endpoint, host, stock, predicate):
        self.endpoint, self.host, self.stock = endpoint, host, stock
        self._predicate = predicate

    async def call(self, request, kind, **options):
        """Return the task of a call, once its request has been stepped."""
        if self._predicate:
            options["where"] = lambda output: output.product == request.product
        name, counts = type(request).__name__, self.host.statistics
        before = counts.steps[name] + counts.ignored[name]
        call = asyncio.create_task(self.endpoint.call(request, kind, timeout=None, **options))
        while counts.steps[name] + counts.ignored[name] == before and not call.done():
            await asyncio.sleep(0.001)
        return call

    async def waits(self, call):
        """Whether a call is still open after all that the node has done so far."""
        await self.endpoint.request(shop().Acquire("none", "nobody"))
        await asyncio.sleep(0.01)
        return not call.done()


@asynccontextmanager
async def web(directory, how="embedded", **settings):
    file, stock = directory / "cluster.toml", Stock()
    file.write_text(CLUSTER.format(0))
    settings |= {"services": {"Stock": stock}, "log_level": "error"}
    async with asyncio.timeout(30), start(shop(), "w", file, directory / "w", **settings) as node:
        if how.startswith("embedded"):
            yield Web(node, node.host, stock, how.endswith("where"))
            return
        file.write_text(CLUSTER.format(node.host._listener.getsockname()[1]))
        async with connect(shop(), "w", file) as client:
            yield Web(client, node.host, stock, how.endswith("where"))


everywhere = pytest.mark.parametrize(
    "how", ["embedded", "embedded where", "client", "client where"]
)
without_predicate = pytest.mark.parametrize("how", ["embedded", "client"])


@pytest.mark.regression
@pytest.mark.ci
@everywhere
def test_an_ignored_request_waits_only_for_the_task_of_an_equal_one(tmp_path, how):
    m = shop()

    async def main():
        async with web(tmp_path, how) as w:
            gone = await w.call(m.Restock("tea", 5), m.Restocked)
            gone.cancel()
            other = await w.call(m.Restock("tea", 7), m.Restocked, wait_if_ignored=True)
            equal = await w.call(m.Restock("tea", 5), m.Restocked, wait_if_ignored=True)
            (await w.stock.calls.get()).set_result(5)
            assert await equal == m.Restocked("tea")
            with pytest.raises(RequestIgnored, match="no equal request"):
                await other

    asyncio.run(main())


@everywhere
def test_a_later_task_does_not_answer_for_one_that_has_failed(tmp_path, how):
    m = shop()

    async def main():
        async with web(tmp_path, how) as w:
            failed = await w.call(m.Restock("tea", 5), m.Restocked, wait_if_ignored=True)
            (await w.stock.calls.get()).set_exception(OSError())
            while w.host.code.restock_awaits:
                await asyncio.sleep(0.001)
            later = await w.call(m.Restock("tea", 7), m.Restocked)
            (await w.stock.calls.get()).set_result(7)
            assert await later == m.Restocked("tea")
            assert await w.waits(failed)
            failed.cancel()

    asyncio.run(main())


@everywhere
def test_tasks_that_share_an_output_answer_their_own_callers(tmp_path, how):
    m = shop()

    async def main():
        async with web(tmp_path, how) as w:
            count = await w.call(m.Count("tea"), m.Counted)
            recount = await w.call(m.Recount("tea"), m.Counted)
            first, second = await w.stock.calls.get(), await w.stock.calls.get()
            await w.endpoint.call(m.Sweep("tea"), m.Counted)
            second.set_result(2)
            assert (await recount).total == 2
            first.set_result(1)
            assert (await count).total == 1

    asyncio.run(main())


@everywhere
def test_other_code_answers_for_a_task_that_has_ended(tmp_path, how):
    m = shop()

    async def main():
        async with web(tmp_path, how) as w:
            count = await w.call(m.Count("tea"), m.Counted)
            await w.endpoint.call(m.Sweep("tea"), m.Counted)
            (await w.stock.calls.get()).set_exception(OSError())
            assert (await count).total == -1

    asyncio.run(main())


@without_predicate
def test_plain_handlers_that_answer_later(tmp_path, how):
    m = shop()

    async def main():
        async with web(tmp_path, how) as w:
            for quantity in (7, 5):  # the second round follows an answered request for 7
                taken = await w.call(m.Order("tea", quantity), m.Ordered)
                equal = await w.call(m.Order("tea", quantity), m.Ordered, wait_if_ignored=True)
                other = await w.call(m.Order("tea", 12 - quantity), m.Ordered, wait_if_ignored=True)
                await w.endpoint.request(m.Tick())
                assert await taken == await equal == m.Ordered("tea")
                with pytest.raises(RequestIgnored):
                    await other
            taken = await w.call(m.Order("tea", 5), m.Ordered)
            await w.endpoint.request(m.Order("tea", 0))
            assert await w.waits(taken)
            taken.cancel()

    asyncio.run(main())


@everywhere
def test_one_request_can_answer_another(tmp_path, how):
    m = shop()

    async def main():
        async with web(tmp_path, how) as w:
            acquired = await w.call(m.Acquire("tea", "ada"), m.Granted)
            await w.endpoint.request(m.Release("tea", "ada"))
            assert await acquired == m.Granted("tea", "ada")

    asyncio.run(main())


@without_predicate
def test_a_running_task_answers_a_request_that_was_left_for_it(tmp_path, how):
    m = shop()

    async def main():
        async with web(tmp_path, how) as w:
            first, dropped, last = [await w.call(m.Ship("tea", n), m.Shipped) for n in (1, 2, 3)]
            for _ in range(2):
                (await w.stock.calls.get()).set_result(0)
            assert (await first, await last) == (m.Shipped(1), m.Shipped(3))
            with pytest.raises(TaskEnded):
                await dropped

    asyncio.run(main())


def test_a_paused_task_does_not_answer_a_request_that_another_handler_took(tmp_path):
    m = shop()

    async def main():
        async with web(tmp_path, pause_on_stop=True) as w:
            await w.endpoint.request(m.Ship("tea", 1))
        async with web(tmp_path, pause_on_stop=True) as w:
            dropped = await w.call(m.Ship("tea", 2), m.Left)
            await w.endpoint.request(m.Ship("tea", 3))
            for _ in range(2):
                (await w.stock.calls.get()).set_result(0)
            with pytest.raises(TaskEnded):
                await dropped

    asyncio.run(main())


def test_a_task_whose_key_is_inside_a_field_answers_only_its_own_request(tmp_path):
    m = shop()

    async def main():
        async with web(tmp_path) as w:
            failed = await w.call(m.Refill("tea", 5), m.Refilled)
            (await w.stock.calls.get()).set_exception(OSError())
            other = await w.call(m.Refill("milk", 7), m.Refilled)
            equal = await w.call(m.Refill("milk", 7), m.Refilled, wait_if_ignored=True)
            (await w.stock.calls.get()).set_result(7)
            assert await other == await equal == m.Refilled()
            assert await w.waits(failed)
            failed.cancel()

    asyncio.run(main())


def test_equal_requests_of_one_batch_get_their_own_answers(tmp_path):
    m = shop()

    async def main():
        async with web(tmp_path) as w:
            calls = (w.endpoint.call(m.Next("tea"), m.Numbered) for _ in range(3))
            # The third is ignored, and shares the answer of an equal one.
            assert [one.number for one in await asyncio.gather(*calls)] == [1, 2, 1]

    asyncio.run(main())


def test_a_paused_task_is_still_that_of_its_request(tmp_path):
    m = shop()

    async def main():
        async with web(tmp_path, pause_on_stop=True) as w:
            await w.endpoint.request(m.Reserve("tea", 5))
        async with web(tmp_path, pause_on_stop=True) as w:
            other = await w.call(m.Reserve("tea", 7), m.Reserved, wait_if_ignored=True)
            equal = await w.call(m.Reserve("tea", 5), m.Reserved, wait_if_ignored=True)
            (await w.stock.calls.get()).set_result(5)
            assert await equal == m.Reserved("tea")
            with pytest.raises(RequestIgnored):
                await other

    asyncio.run(main())


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("crash", [False, True])
def test_a_repetition_is_recognized_after_a_restart(tmp_path, crash):
    m = shop()

    async def main():
        async with web(tmp_path) as w:
            await w.endpoint.request(m.Order("tea", 5))
            if crash:
                w.host.kill()
        async with web(tmp_path) as w:
            other = await w.call(m.Order("tea", 7), m.Ordered, wait_if_ignored=True)
            equal = await w.call(m.Order("tea", 5), m.Ordered, wait_if_ignored=True)
            await w.endpoint.request(m.Tick())
            assert await equal == m.Ordered("tea")
            with pytest.raises(RequestIgnored):
                await other

    asyncio.run(main())


@pytest.mark.regression
@pytest.mark.ci
def test_a_request_of_the_application_hides_earlier_ones(tmp_path):
    m = shop()

    async def main():
        async with web(tmp_path) as w:
            ordered = await w.call(m.Order("tea", 5), m.Ordered)
            await w.endpoint.request(m.Tick())
            await ordered
            assert await w.host.request(m.Order("tea", 7))
            with pytest.raises(RequestIgnored):
                await w.endpoint.call(m.Order("tea", 5), m.Ordered, wait_if_ignored=True)

    asyncio.run(main())


def test_an_overwritten_record_does_not_uncover_an_older_one(monkeypatch):
    monkeypatch.setattr(taken_requests, "KEPT", 2)
    m, notes = shop(), {}
    before = TakenRequests(Codec(m), notes, notes.__setitem__)
    before.add(m.Order("tea", 5), durable=True)
    before.add(m.Order("tea", 7), durable=True)
    before.add(m.Order("milk", 1), durable=False)
    before.add(m.Order("rice", 1), durable=True)
    after = TakenRequests(Codec(m), notes, notes.__setitem__)
    assert after.is_repeated(m.Order("rice", 1), [0])
    assert not after.is_repeated(m.Order("tea", 5), [0])
