"""Safra's termination detection on processes; the run is checked against the model."""

from typing import Any

import pytest
from accordant.pytest_plugin.fixtures import Runner
from accordant_runtime.cluster import Driver

from tests.host.modules import GENERATED


@pytest.mark.slow
def test_termination_waits_for_work_in_flight(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module

        def outputs() -> list[object]:
            return [one.output for one in cluster.outputs]

        assert await cluster.request("w2", module.Finish())
        await cluster.kill("w2")
        assert await cluster.request("w1", module.Delegate("w2"))
        assert await cluster.request("w1", module.Finish())
        await cluster.restart("w2")
        await cluster.until(lambda: module.Woken() in outputs())
        await cluster.sleep(0.3)
        assert module.Terminated() not in outputs()
        assert await cluster.request("w2", module.Finish())
        await cluster.until(lambda: module.Terminated() in outputs())
        assert outputs().count(module.Woken()) == 1

    accordant(GENERATED / "safra.py", body, nodes={"Worker": 2})
