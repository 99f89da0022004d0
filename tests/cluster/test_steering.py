"""A test chooses the outcomes of picks and the faults of calls, on both kinds of cluster."""

import asyncio
from dataclasses import astuple
from itertools import count

import pytest
from accordant.command.main import main
from accordant_runtime import ClusterFailure, NodeDown

pytestmark = pytest.mark.ci

SPEC = """protocol Steered
opaque Token
enum Outcome: Paid, Refused, Never
request Add(id: int, amount: int)
request Read(id: int)
request Charge(id: int)
request Take(id: int)
output Added(id: int, answered: bool)
output Total(id: int, amount: int)
output Charged(id: int, outcome: Outcome, first: bool)
output Taken(id: int, amount: int)
service Bank:
    amounts: set int
    balance: int
    token: option Token
    operation add(amount: int):
        balance += amount
        amounts += amount
    operation read(): int = balance
    operation charge(): (Outcome, bool):
        pick outcome in Outcome where outcome != Never
        pick flag in {false, true}
        let drawn = fresh Token
        token := some drawn
        return (outcome, flag)
    operation take(): int:
        if amounts = {}: return 0
        pick amount in amounts
        amounts -= amount
        return amount
role Front:
    async on request Add(id, amount):
        try:
            await Bank.add(amount)
            output Added(id, true)
        except Unknown:
            output Added(id, false)
    async on request Read(id):
        let amount = await Bank.read() until answered
        output Total(id, amount)
    async on request Charge(id):
        let (outcome, flag) = await Bank.charge()
        output Charged(id, outcome, flag)
    async on request Take(id):
        let amount = await Bank.take()
        output Taken(id, amount)
"""


@pytest.fixture(scope="module")
def module(tmp_path_factory):
    folder = tmp_path_factory.mktemp("steered")
    (folder / "steered.accord").write_text(SPEC)
    assert (
        main(["build", str(folder / "steered.accord"), "--unproved", "--output", str(folder)]) == 0
    )
    return folder / "steered.py"


NUMBERS = count()


async def call(cluster, request, *fields):
    """Return the fields of a request's answer. A restart may repeat earlier outputs."""
    number = next(NUMBERS)
    await cluster.request("f1", request(number, *fields))
    await cluster.until(lambda: cluster.outputs and cluster.outputs[-1].output.id == number)
    return astuple(cluster.outputs[-1].output)[1:]


async def choose_faults(cluster):
    bank = cluster.module
    await cluster.drop_call("f1", "Bank.add")
    await cluster.drop_answer("f1", "Bank.add")
    await cluster.delay_call("f1", "Bank.add")
    await cluster.delay_call("f1", "Bank.add")
    assert await call(cluster, bank.Add, 1) == (False,)
    await cluster.restart("f1")
    for amount in (10, 100, 1000):
        assert await call(cluster, bank.Add, amount) == (False,)
    assert await call(cluster, bank.Add, 10_000) == (True,)
    await cluster.drop_call("f1", "Bank.read")
    await cluster.drop_call("f1", "Bank.read")
    assert await call(cluster, bank.Read) == (10_010,)
    await cluster.kill("f1")
    with pytest.raises(NodeDown):
        await cluster.land_call("f1", "Bank.add")
    await cluster.restart("f1")
    for total in (10_110, 11_110):
        await cluster.land_call("f1", "Bank.add")
        assert await call(cluster, bank.Read) == (total,)
    for amount in (100, 1000):
        await cluster.delay_call("f1", "Bank.add")
        assert await call(cluster, bank.Add, amount) == (False,)
    await asyncio.gather(*(cluster.land_call("f1", "Bank.add") for _ in range(2)))
    assert await call(cluster, bank.Read) == (12_210,)  # each has run once
    with pytest.raises(ClusterFailure, match="use `delay_call` first"):
        await cluster.land_call("f1", "Bank.add")


async def choose_picks(cluster):
    bank = cluster.module
    for outcome, flag in [(bank.Outcome.REFUSED, True), (bank.Outcome.PAID, False)]:
        await cluster.pick("Bank.charge", outcome, flag)
        for _ in range(3):
            assert await call(cluster, bank.Charge) == (outcome, flag)
    await cluster.pick("Bank.charge", "Refused")
    await cluster.restart("f1")
    assert (await call(cluster, bank.Charge))[0] == bank.Outcome.REFUSED
    for amount in (100, 10_000, 10):  # an index would give only one candidate
        await cluster.pick("Bank.take", amount)
        assert await call(cluster, bank.Take) == (amount,)
    await cluster.pick("Bank.take")
    assert await call(cluster, bank.Take) == (1000,)


async def misname_operations(cluster):
    with pytest.raises(ClusterFailure, match=r"there are: Bank\.charge, Bank\.take"):
        await cluster.pick("Bank.add", 1)
    with pytest.raises(ClusterFailure, match=r"it calls: Bank\.add, "):
        await cluster.drop_call("f1", "add")
    with pytest.raises(ClusterFailure, match="cannot land late"):
        await cluster.delay_call("f1", "Bank.read")
    with pytest.raises(ClusterFailure, match="no node is called"):
        await cluster.drop_answer("f9", "Bank.add")


@pytest.mark.slow(only=["cluster"])
def test_the_chosen_run_happens_and_conforms_to_the_model(accordant, module):
    async def body(cluster):
        await choose_faults(cluster)
        await choose_picks(cluster)
        await misname_operations(cluster)

    accordant(module, body, nodes=1)


def test_a_pick_that_the_spec_excludes_fails(accordant, module):
    async def body(cluster):
        await cluster.pick("Bank.charge", cluster.module.Outcome.NEVER)
        await call(cluster, cluster.module.Charge)

    with pytest.raises(ClusterFailure, match=r"cannot pick .*Never.*Paid.*Refused"):
        accordant(module, body, nodes=1)


def test_a_fault_that_no_call_meets_fails(accordant, module):
    async def body(cluster):
        await cluster.drop_answer("f1", "Bank.add")

    with pytest.raises(ClusterFailure, match=r"no call of Bank\.add after `drop_answer`"):
        accordant(module, body, nodes=1)
