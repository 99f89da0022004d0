"""Specs with integers on the simulator and on processes; each run is checked against the model."""

from typing import Any

import pytest
from accordant.pytest_plugin.fixtures import Runner
from accordant_runtime.cluster import Driver
from accordant_runtime.host.application import RequestError

from tests.compiling import ROOT
from tests.host.modules import GENERATED
from tests.runtime.building import module_path

pytestmark = pytest.mark.ci

INTEGERS = ROOT / "tests" / "runtime" / "integers.accord"
CONSTANTS = {"Node": {"floor": -(2**70), "fees": {2**65: 1}}}


def told(cluster: Driver, node: str) -> list[object]:
    return [one.output for one in cluster.outputs if one.node == node]


def test_large_integers_are_sent_and_survive_a_crash(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        key, amount = 2**65, -(10**1000)
        assert not await cluster.request("n1", module.Add(key, -(2**70)))
        for wrong in True, 1.0, 10**5000:
            with pytest.raises(RequestError):
                await cluster.request("n1", module.Add(key, wrong))
        assert await cluster.request("n1", module.Add(key, amount))
        await cluster.until(lambda: module.Changed(key, amount - 1) in told(cluster, "n1"))
        before = await cluster.variables("n1")
        await cluster.kill("n1")
        await cluster.restart("n1")
        assert await cluster.variables("n1") == before
        while module.Learned(1, module.Range(amount, key)) not in told(cluster, "n2"):
            await cluster.request("n1", module.Share("n2"))
            await cluster.sleep(0.05)

    accordant(module_path(INTEGERS), body, nodes={"Node": 2, "limit": 1}, constants=CONSTANTS)


@pytest.mark.slow(only=["cluster"])
def test_a_node_outgrows_decimal_conversion_and_goes_on(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        for _ in range(260):
            assert await cluster.request("n1", module.Scale())
        assert await cluster.request("n1", module.Share("n2"))  # too large to send: lost
        await cluster.kill("n1")
        await cluster.restart("n1")
        level = (await cluster.variables("n1"))["level"]
        assert int(level["hex"], 16) == -(10 ** (17 * 260))

    accordant(module_path(INTEGERS), body, nodes={"Node": 2, "limit": 1}, constants=CONSTANTS)


@pytest.mark.slow
def test_money_arrives_once_despite_a_partition_and_a_crash(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        assert await cluster.request("b1", module.Deposit(2**64 + 5))
        await cluster.partition([["b1"]])
        assert await cluster.request("b1", module.Transfer("b2", 2**64))
        assert await cluster.request("b1", module.Transfer("b2", 2))
        assert await cluster.request("b1", module.Withdraw(4))
        await cluster.until(lambda: module.Declined(4) in told(cluster, "b1"))
        await cluster.kill("b1")
        await cluster.heal()
        await cluster.restart("b1")
        while (await cluster.variables("b1"))["unsettled"]:
            await cluster.sleep(0.05)
        balances = [(await cluster.variables(node))["balance"] for node in cluster.members]
        assert balances == [3, 2**64 + 2]

    accordant(GENERATED / "money_transfer.py", body, nodes=2)


@pytest.mark.slow
def test_counters_converge_while_an_origin_is_down(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        await cluster.partition([["r3"]])
        assert await cluster.request("r1", module.Add(5))
        assert await cluster.request("r3", module.Add(-7))
        await cluster.until(lambda: module.Value(5) in told(cluster, "r2"))
        await cluster.kill("r1")
        await cluster.heal()
        await cluster.until(lambda: all(module.Value(-2) in told(cluster, r) for r in ("r2", "r3")))

    accordant(GENERATED / "pn_counter.py", body, nodes=3)
