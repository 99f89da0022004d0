"""A spec with tasks, and an adapter that the test controls."""

import asyncio
import json
from functools import cache
from pathlib import Path
from typing import NamedTuple

from accordant.pipeline.files.modules import module_of
from accordant_runtime import HostOptions, start

from tests.compiling import compile_text

SPEC = Path(__file__).with_name("tally.accord")
PATIENCE = 60


@cache
def tally():
    return module_of(compile_text(SPEC.read_text()).protocol)


def line_of(text):
    return next(n for n, line in enumerate(SPEC.read_text().split("\n"), 1) if text in line)


class Called(NamedTuple):
    key: object
    amount: int
    answer: asyncio.Future


class Store:
    """Its calls wait until the test decides them."""

    def __init__(self):
        self.calls = asyncio.Queue()

    async def add(self, key, amount):
        answer = asyncio.get_running_loop().create_future()
        self.calls.put_nowait(Called(key, amount, answer))
        return await answer

    async def next(self):
        return await asyncio.wait_for(self.calls.get(), PATIENCE)


def front(store, role="Front", log_level="critical", **options):
    options = HostOptions(**{"call_timeout": PATIENCE, "stop_timeout": 0, **options})
    services = {"Store": store}
    return start(tally(), role=role, services=services, options=options, log_level=log_level)


async def until(condition):
    async with asyncio.timeout(PATIENCE):
        while not condition():
            await asyncio.sleep(0.002)


def logged(capsys, event):
    entries = [json.loads(line) for line in capsys.readouterr().err.splitlines()]
    return [entry for entry in entries if entry["event"] == event]
