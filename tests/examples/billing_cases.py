"""Tests of examples/billing.accord that decide what becomes of a call.

Build that spec, and give this file to pytest. test_readme.py does so.
"""

from generated import billing


async def call(cluster, request):
    before = len(cluster.outputs)
    await cluster.request("a1", request)
    await cluster.until(lambda: len(cluster.outputs) > before)
    return cluster.outputs[-1].output


async def top_up(cluster, outcome):
    await cluster.pick("Provider.charge", outcome)
    await call(cluster, cluster.module.SignUp("ada", 1))
    await call(cluster, cluster.module.Buy("key 1", "ada", 700))
    await call(cluster, cluster.module.Webhook("key 1"))


async def balance(cluster):
    return (await call(cluster, cluster.module.History("ada"))).found.balance


def test_a_lost_answer_credits_once(accordant_simulator):
    async def body(cluster):
        await cluster.drop_answer("a1", "Db.settle")
        await top_up(cluster, "Succeeded")
        assert await balance(cluster) == 700

    accordant_simulator(billing, body)


def test_a_late_attempt_takes_nothing_after_a_declined_refund(accordant_simulator):
    async def body(cluster):
        await top_up(cluster, "Succeeded")
        await cluster.pick("Provider.refund", "Declined")
        await cluster.delay_call("a1", "Db.begin_refund")
        await call(cluster, cluster.module.GiveBack("key 1"))
        await cluster.land_call("a1", "Db.begin_refund")
        assert await balance(cluster) == 700

    accordant_simulator(billing, body)
