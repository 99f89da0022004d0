"""One test body upgrades a simulated cluster and a cluster of processes."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from tests.features.mixed_versions.versions import ORDERS, ORDERS_2, build, on_fifo


@pytest.mark.ci
@pytest.mark.slow(but=["simulator-on_fifo-stop"])
@pytest.mark.parametrize(
    ("links", "proved"),
    [(str, "rolling"), pytest.param(on_fifo, "rolling", marks=pytest.mark.slow), (on_fifo, "stop")],
)
def test_an_upgrade_under_load(accordant: Any, tmp_path: Path, links: Any, proved: Any) -> None:
    old, new = build(tmp_path, links(ORDERS), links(ORDERS_2), proved, proved == "rolling")
    numbers = count()

    async def body(cluster: Any) -> None:
        async def place() -> None:
            order = f"order {next(numbers)}"
            assert await cluster.request("s1", cluster.module.Place(order))
            await cluster.until(lambda: cluster.module.Done(order) in outputs())

        def outputs() -> list[object]:
            return [told.output for told in cluster.outputs]

        @asynccontextmanager
        async def turn(nodes: Sequence[str]) -> AsyncIterator[None]:
            yield
            await place()

        await place()
        await cluster.upgrade(new, turn=turn)
        assert "order 0" in (await cluster.variables("s1"))["finished"]
        if proved == "rolling":
            await cluster.roll_back(old)
            await place()
            assert len((await cluster.variables("s1"))["done"]) == 4

    accordant(old, body, nodes={"Shop": 1}, upgrade_to=new)
