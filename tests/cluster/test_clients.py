"""The clients that load a cluster."""

import asyncio
from random import Random
from typing import Any

import pytest
from accordant_runtime.cluster.clients import Load, LoadOptions
from accordant_runtime.host.config import Address


class Deaf(Load):
    """Clients whose library takes a cancellation for an error of the connection."""

    begun = 0

    async def _connect(self, address: object) -> Any:
        return None if self.begun else object()

    async def _operate(self, redis: Any, name: str, value: str, random: Random) -> bool:
        self.begun += 1
        try:
            await asyncio.sleep(60)
        except asyncio.CancelledError:
            return True
        return True


def test_they_end_when_they_are_cancelled_whatever_their_library_makes_of_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def close(redis: object) -> None:
        pass

    monkeypatch.setattr("accordant_runtime.cluster.clients._close", close)

    async def main() -> None:
        load = Deaf({"s1": Address("127.0.0.1", 1)}, 0, LoadOptions(clients=1, rate=1e6))
        work = asyncio.create_task(load.run())
        while not load.begun:
            await asyncio.sleep(0)
        work.cancel()
        done, _ = await asyncio.wait([work], timeout=30)
        assert done == {work}
        assert work.cancelled()
        assert load.begun == 1

    asyncio.run(main())
