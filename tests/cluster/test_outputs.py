"""What is proved of outputs holds of processes that are killed between a commit and its outputs."""

import asyncio
import json
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime.cluster import Cluster

from tests.runtime.building import module_path

SPEC = Path(__file__).parent / "outbox.accord"


@pytest.mark.regression
@pytest.mark.ci
def test_what_is_handled_is_told(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    ledger = tmp_path / "ledger"
    ledger.touch()
    monkeypatch.setenv("LEDGER", str(ledger))

    async def run() -> list[Any]:
        async with Cluster(
            module_path(SPEC),
            {"Shop": 1},
            data=tmp_path / "data",
            app="tests.cluster.applications:Ledger",
        ) as cluster:
            module: Any = cluster.module
            for order in ("tea", "last", "coffee"):
                await cluster.request("s1", module.Place(order))
                if order == "last":
                    await cluster.until(lambda: "last" in ledger.read_text())
                    await cluster.kill("w1")
                    await cluster.restart("w1")
            await cluster.until(lambda: "coffee" in ledger.read_text())
            return sorted((await cluster.variables("w1"))["handled"])

    handled = asyncio.run(run())
    told = [json.loads(line) for line in ledger.read_text().splitlines()]
    assert told == [[1, "tea"], [2, "last"], [2, "last"], [3, "coffee"]]
    assert len(handled) == 3
