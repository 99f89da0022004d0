"""Outputs: stored with their step, and told until the application has taken them."""

import asyncio
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime.contract import Message
from accordant_runtime.host.host import TAKEN, Host

from tests.host.applications import Recorder
from tests.host.clusters import configure
from tests.host.modules import generated

SHARDS = generated("shard_transfer")


class Taker(Recorder):
    """Keeps values that it is told, with the numbers; the node dies before it has taken `last`."""

    def __init__(self, last: int | None = None) -> None:
        super().__init__()
        self.last = last
        self.taken: list[tuple[int, int]] = []

    def output(self, output: Any) -> None:
        if output.value == self.last:
            raise OSError("out of power")
        self.taken.append((self.node.output_number, output.value))


async def put(directory: Path, app: Any, *values: int) -> None:
    """Run a node, and put values there one after the other, until it fails."""
    config, sockets = configure(SHARDS, {"Node": 1})
    async with Host(SHARDS, "n1", config, directory, app, listener=sockets["n1"]) as host:
        for value in values:
            await asyncio.wait([host.request(SHARDS.Put("k", value))])
        await asyncio.sleep(0)  # the first step, if there was no other


def test_an_output_that_nobody_took_is_told_again_with_its_number(tmp_path: Path) -> None:
    first, second, third = Taker(last=7), Taker(), Taker()
    asyncio.run(put(tmp_path, first, 5, 6, 7, 8))
    assert first.taken == [(1, 5), (2, 6)]
    asyncio.run(put(tmp_path, second, 9))
    assert second.taken == [(3, 7), (4, 9)]
    asyncio.run(put(tmp_path, third, 10))
    assert third.taken == [(5, 10)]


def test_without_the_mark_the_last_are_told_again_and_no_number_is_given_twice(
    tmp_path: Path,
) -> None:
    asyncio.run(put(tmp_path, Taker(), 5, 6))
    (tmp_path / TAKEN).unlink()  # as a loss of power may have it
    again = Taker()
    asyncio.run(put(tmp_path, again, 7))
    assert again.taken == [(2, 6), (3, 7)]


def test_an_output_is_taken_when_what_it_returns_is_done(tmp_path: Path) -> None:
    class Slow(Taker):
        """Is never done with 6."""

        async def _take(self, value: int) -> None:
            if value == 6:
                await asyncio.Event().wait()

        def output(self, output: Any) -> Any:
            super().output(output)
            return self._take(output.value)

    asyncio.run(put(tmp_path, Slow(), 5, 6, 7))
    again = Taker()
    asyncio.run(put(tmp_path, again))
    assert [value for _, value in again.taken] == [6]


def test_what_an_awaited_output_raises_stops_the_node(tmp_path: Path) -> None:
    class Raising(Recorder):
        """Fails some time after it was told."""

        async def _take(self) -> None:
            raise LookupError("no tea")

        def output(self, output: Message) -> Any:
            return self._take()

    async def main() -> None:
        config, sockets = configure(SHARDS, {"Node": 1})
        async with Host(SHARDS, "n1", config, tmp_path, Raising(), listener=sockets["n1"]) as host:
            host.request(SHARDS.Put("k", 1))
            with pytest.raises(Exception, match="no tea"):
                await host.wait()

    asyncio.run(main())


def test_an_application_may_do_without(tmp_path: Path) -> None:
    careless = Taker(last=6)
    careless.stored_outputs = False
    asyncio.run(put(tmp_path, careless, 5, 6))
    again = Taker()
    asyncio.run(put(tmp_path, again, 7))
    assert again.taken == [(1, 7)]
