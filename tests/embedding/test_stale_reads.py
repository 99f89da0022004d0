"""A read is not answered with a result from before it began."""

import asyncio
from functools import cache

import pytest
from accordant.pipeline.files.modules import module_of
from accordant_runtime import RequestIgnored, TaskEnded, start

from tests.compiling import compile_text
from tests.embedding.shops import cluster_file, node
from tests.embedding.test_answers import Stock, Web

TASKS = """\
protocol Tasks
opaque Product
request Count(product: Product)
request Recount(product: Product)
output Counted(product: Product, total: int)
output Recounted(product: Product, total: int)
service Stock:
    totals: map Product to int
    operation add(product: Product, quantity: int): int:
        totals[product] += quantity
        return totals[product]
role Web:
    async on request Count(product) by product:
        let total = await Stock.add(product, 0)
        output Counted(product, total)
    async on request Recount(product) by product:
        let total = await Stock.add(product, 0)
        output Recounted(product, total)
    on request Recount(_): pass
"""

MESSAGES = """\
protocol Messages
request Read
output Value(number: int)
message Get
message Got(number: int)
role Reader:
    on request Read: send Get to Server
    on Got(number): output Value(number)
role Server single:
    reads: int
    on Get from reader:
        reads += 1
        send Got(reads) to reader
"""


@cache
def built(text):
    return module_of(compile_text(text).protocol)


@pytest.mark.regression
@pytest.mark.parametrize(
    ("name", "error"), [("Count", RequestIgnored), ("Recount", TaskEnded)], ids=["ignored", "taken"]
)
def test_a_read_does_not_share_the_task_of_an_earlier_one(name, error):
    m, stock = built(TASKS), Stock()
    read = m.REQUESTS[name]("tea"), m.OUTPUTS[f"{name}ed"]

    async def main():
        async with asyncio.timeout(30), start(m, services={"Stock": stock}) as web:
            calls = Web(web, web.host, stock, False)
            early = await calls.call(*read)
            before_a_write = await stock.calls.get()
            late = await calls.call(*read)
            before_a_write.set_result(0)
            assert (await early).total == 0
            with pytest.raises(error, match="pass `queue=True`"):
                await late
            again = await calls.call(*read, queue=True)
            (await stock.calls.get()).set_result(1)
            assert (await again).total == 1

    asyncio.run(main())


@pytest.mark.regression
@pytest.mark.ci
def test_a_read_does_not_share_the_reply_to_an_earlier_one(tmp_path):
    m = built(MESSAGES)
    file = cluster_file(tmp_path, m, {"Reader": 1})

    async def main():
        async with asyncio.timeout(30), node(file, "r1", m) as reader:
            calls = Web(reader, reader.host, None, False)
            reads = [await calls.call(m.Read(), m.Value) for _ in range(2)]
            async with node(file, "s1", m):
                assert await asyncio.gather(*reads) == [m.Value(1), m.Value(2)]

    asyncio.run(main())
