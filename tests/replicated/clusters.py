"""Replicas on one event loop."""

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime import HostError, replicated
from accordant_runtime.host.config import ClusterConfig, NodeConfig, parse_address
from accordant_runtime.replicated.proxy import Runner
from accordant_runtime.replicated.user_objects import object_service
from accordant_runtime.storage.directory import StorageError

from benchmarks.ports import free_ports

DIVERGING = "uuid.uuid4", "random.getrandbits"
"""With these, tests make replicas diverge."""


def addresses(count: int) -> dict[str, str]:
    return {f"s{n}": f"127.0.0.1:{port}" for n, port in enumerate(free_ports(count), 1)}


async def until(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(30):
        while not condition():
            await asyncio.sleep(0.005)


class Replicas(dict[str, Any]):
    """The proxies of the running nodes."""

    def __init__(self, directory: Path, count: int) -> None:
        self.directory, self.cluster = directory, addresses(count)
        nodes = {
            id: NodeConfig(id, "Server", parse_address(at, id)) for id, at in self.cluster.items()
        }
        # Tests start only some of the nodes.
        self.config: Any = ClusterConfig("Raft", nodes, require_init=False)
        self.runners: dict[str, Runner] = {}

    async def start(self, class_: Any, *ids: str, **options: Any) -> None:
        for id in ids or self.cluster:
            options = {"timeout": 30, "log_level": "critical", **options}
            options.setdefault("harmless", DIVERGING)
            runner = replicated.start(class_, id, self.config, self.directory / id, **options)
            self[id] = await runner.__aenter__()
            self.runners[id] = runner

    async def stop(self, *ids: str, kill: bool = False) -> None:
        for id in ids or list(self):
            del self[id]
            runner = self.runners.pop(id)
            if kill:
                runner.host.fail(StorageError("killed"))  # unlike `kill`, so that nothing is stored
                assert runner.host.failed  # a failure that is known is not raised on exit
            await runner.__aexit__()

    def code(self, id: str) -> Any:
        return self.runners[id].host.code

    async def leader(self) -> str:
        await until(lambda: any(self.code(id).leads == id for id in self))
        return next(id for id in self if self.code(id).leads == id)

    async def failure(self, id: str) -> str:
        """Wait until a node fails, and return why."""
        with pytest.raises(HostError) as failed:
            await asyncio.wait_for(self.runners[id].host.wait(), 30)
        await self.stop(id)
        return str(failed.value)

    async def refusal(self, class_: Any, id: str, **options: Any) -> str:
        """Start a node that fails on entry or soon after, and return why."""
        try:
            await self.start(class_, id, **options)
        except HostError as error:
            return str(error)
        return await self.failure(id)


def run(
    body: Callable[[Replicas], Coroutine[Any, Any, None]], directory: Path, count: int = 3
) -> None:
    async def main() -> None:
        replicas = Replicas(directory, count)
        try:
            async with asyncio.timeout(90):
                await body(replicas)
        finally:
            with suppress(HostError):
                await replicas.stop()

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(object_service, "TICK", 0.03)
        asyncio.run(main())
