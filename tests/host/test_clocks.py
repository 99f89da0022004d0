"""A lease runs out while the machine is suspended, which the clock of the event loop leaves out."""

import asyncio
import time
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime.host.timing import suspension as clocks
from accordant_runtime.host.timing.suspension import Sleep, elapsed

from tests.host.clusters import running
from tests.runtime.building import module_of

LEASE: Any = module_of(Path(__file__).parent / "lease.accord")


def test_a_lease_that_ran_out_meanwhile_comes_before_what_arrives(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    slept = 0.0
    monkeypatch.setattr(clocks, "_asleep", lambda: slept)

    async def run() -> list[bool]:
        nonlocal slept
        async with running(LEASE, {"Holder": 1}, tmp_path) as hosts:
            host = hosts["h1"]
            taken = [await host.request(LEASE.Use())]
            slept = 3500.0
            taken.append(await host.request(LEASE.Use()))
            slept = 3601.0
            taken.append(await host.request(LEASE.Use()))
            return taken

    assert asyncio.run(run()) == [True, True, False]


def test_little_is_no_sleep_and_adds_up(monkeypatch: pytest.MonkeyPatch) -> None:
    now = 5.0
    monkeypatch.setattr(clocks, "_asleep", lambda: now)
    sleep, told = Sleep(), []
    for now in (4.9, 5.02, 5.04, 5.04, 9.04):  # noqa: B007
        told.append(round(sleep.since(), 3))
    assert told == [0, 0, 0.04, 0, 4]


def test_time_passes() -> None:
    before = elapsed(), time.monotonic()
    time.sleep(0.002)
    inner = time.monotonic() - before[1]
    assert elapsed() - before[0] >= 0.99 * inner > 0
