"""A router or mover of `sharded_documents` that dies at any call blocks nobody.

Random executions seldom get this far. These reach every `await`, so the proof is not vacuous.
"""

from itertools import count

import pytest

from tests.compiling import ROOT

MODULE = ROOT / "generated" / "sharded_documents.py"
NODES = {"Router": 2, "Mover": 2}


class Client:
    def __init__(self, cluster):
        self.cluster = cluster
        self.module = module = cluster.module
        self.numbers = count()
        self.payer = module.Key("s", module.Page(1), "n")
        self.payee = module.Key("t", module.Page(0), "n")

    async def ask(self, router, request, *fields):
        """Repeat a request until it has a result."""
        for _ in range(8):
            answer = await self.answer(router, request(f"i{next(self.numbers)}", *fields))
            if not isinstance(answer, self.module.Retry):
                return answer
            await self.cluster.sleep(0.5)
        pytest.fail("the key stays blocked")

    async def answer(self, router, request):
        before = len(self.cluster.outputs)
        await self.cluster.request(router, request)
        await self.cluster.until(lambda: self.cluster.outputs[before:])
        return self.cluster.outputs[-1].output

    async def move(self, slot, group):
        await self.cluster.request("m1", self.module.Move(slot, group))
        await self.cluster.sleep(0.3)

    async def balances(self, router):
        keys = self.payer, self.payee
        return [(await self.ask(router, self.module.Get, key)).value for key in keys]

    async def open_accounts(self):
        await self.move("s", "a")
        await self.move("t", "b")
        await self.ask("r1", self.module.Put, self.payer, 10)
        assert await self.balances("r1") == [10, 0]


@pytest.mark.ci
def test_a_transfer_is_finished_after_its_router_has_died_and_its_lock_has_moved(
    accordant_simulator,
):
    async def body(cluster):
        client = Client(cluster)
        await client.open_accounts()
        for operation, slot, group, balances in (
            ("Store.decide", "t", "c", [10, 0]),
            ("Store.unlock", "s", "c", [7, 3]),
            ("Store.forget", "s", "a", [4, 6]),
        ):
            await cluster.delay_call("r1", operation)
            transfer = cluster.module.Transfer("transfer", client.payer, client.payee, 3)
            await cluster.request("r1", transfer)
            await cluster.sleep(0.3)
            await cluster.kill("r1")
            await client.move(slot, group)
            assert await client.balances("r2") == balances
            await cluster.restart("r1")
            await cluster.land_call("r1", operation)
            assert await client.balances("r1") == balances

    accordant_simulator(MODULE, body, nodes=NODES)


@pytest.mark.parametrize(
    "operation", ["Store.freeze", "Store.install", "Store.drop", "Directory.advance"]
)
def test_a_move_is_finished_after_its_mover_has_died(operation, accordant_simulator):
    async def body(cluster):
        client = Client(cluster)
        await client.open_accounts()
        await cluster.kill("m2")
        await cluster.delay_call("m1", operation)
        await client.move("s", "c")
        await cluster.kill("m1")
        await cluster.restart("m2")
        await cluster.sleep(2)
        await cluster.request("m2", cluster.module.Locate("s"))
        await cluster.sleep(0.3)
        route = cluster.outputs[-1].output.route
        assert (route.target, route.boundary) == ("c", cluster.module.PAGE_ZERO)
        assert await client.balances("r1") == [10, 0]

        # The dead mover's call lands after the slot has come back and was written.
        await cluster.restart("m1")
        await client.move("s", "a")
        await client.ask("r1", cluster.module.Put, client.payer, 11)
        await cluster.land_call("m1", operation)
        assert await client.balances("r2") == [11, 0]

    accordant_simulator(MODULE, body, nodes=NODES, check=False)


@pytest.mark.slow
def test_documents_receipts_pauses_and_the_layout(accordant_simulator):
    async def body(cluster):
        client = Client(cluster)
        spec = cluster.module
        await client.open_accounts()
        key = spec.Key("s", spec.Page(0), "receipt")
        transfer = spec.Transfer, client.payer, client.payee, 3, spec.Receipt(key, "note")
        assert isinstance(await client.ask("r1", *transfer), spec.Transferred)
        assert (await client.ask("r2", *transfer)).note == "note"
        assert list((await client.answer("m1", spec.Scan("a", "s", key.page))).rows) == ["receipt"]
        assert (await client.answer("m1", spec.Survey("a", "s"))).holding.epoch == 1

        await client.answer("m1", spec.Pause("a", None, "backup"))
        assert await client.answer("r1", spec.Put("put", key, 1)) == spec.Retry("put")
        await client.ask("r1", spec.Swap, key, spec.Text("note"), spec.Missing(), "backup")
        assert (await client.ask("r1", spec.Fetch, key)).content == spec.Missing()

        assert (await client.answer("m1", spec.Annotate("a", "notes"))).notes == "notes"
        await client.answer("m1", spec.Configure(None, "layout", frozenset({"c"})))
        assert (await client.answer("m1", spec.Describe())).layout == "layout"
        assert (await client.answer("m1", spec.Move("s", "c"))).route.target == "a"

    accordant_simulator(MODULE, body, nodes=NODES)
