"""The bundled lease on the simulator and on processes."""

from typing import Any

import pytest
from accordant.pytest_plugin.fixtures import Runner
from accordant_runtime.cluster import Driver

from tests.compiling import ROOT


@pytest.mark.slow
def test_the_lease_passes_on_when_holder_and_server_are_killed(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module

        def told(kind: type) -> list[str]:
            return [one.node for one in cluster.outputs if isinstance(one.output, kind)]

        await cluster.request("c1", module.Acquire())
        await cluster.until(lambda: len(told(module.Held)) >= 2)  # granted, then renewed
        await cluster.request("c2", module.Acquire())
        await cluster.kill("c1")
        await cluster.restart("s1")
        await cluster.until(lambda: "c2" in told(module.Held))
        holders = told(module.Held)
        assert holders == sorted(holders)
        await cluster.request("c2", module.Release())
        await cluster.until(lambda: "c2" in told(module.Expired))

    accordant(ROOT / "generated/timed_lease.py", body, nodes={"Server": 1, "Client": 2})
