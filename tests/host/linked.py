"""Hosts in this process that can be killed and restarted one by one."""

import asyncio
import io
import json
import shutil
from collections.abc import Awaitable, Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

from accordant_runtime.host.host import Host, Options
from accordant_runtime.host.monitoring.logger import node_logger

from tests.host.applications import Recorder
from tests.host.clusters import configure


class Nodes:
    """The hosts of a cluster by name; none runs before `start`."""

    def __init__(self, module: Any, sizes: dict[str, int], directory: Path, **options: Any) -> None:
        self.module, self.directory, self.options = module, directory, options
        config, sockets = configure(module, sizes)
        self.config = replace(config, require_init=False)  # tests start only some of the nodes
        self._sockets = sockets  # kept bound, so that nobody else takes the ports
        self.hosts: dict[str, Any] = {}
        self.apps: dict[str, Any] = {}
        self._log = io.StringIO()

    def __getitem__(self, id: str) -> Any:
        return self.hosts[id]

    async def start(self, *ids: str, app: Any = None, kind: type[Host] = Host, **more: Any) -> None:
        for id in ids:
            self.apps[id] = app or Recorder(lambda question: 99)
            self.hosts[id] = kind(
                self.module,
                id,
                self.config,
                self.directory / id,
                self.apps[id],
                options=Options(**self.options),
                listener=self._sockets[id].dup(),
                logger=node_logger(id, "warning", self._log),
                **more,
            )
            await self.hosts[id].start()
            await asyncio.sleep(0)  # its first step

    async def kill(self, *ids: str) -> None:
        for id in ids:
            self.hosts[id].kill()
        for id in ids:
            await self.hosts[id].stop()

    def copy(self, source: str, target: str) -> None:
        shutil.rmtree(self.directory / target, ignore_errors=True)
        shutil.copytree(self.directory / source, self.directory / target)

    def logged(self, event: str) -> list[dict[str, Any]]:
        lines = map(json.loads, self._log.getvalue().splitlines())
        return [line for line in lines if line["event"] == event]

    def metric(self, id: str, name: str, **labels: str) -> float:
        value: float = self.hosts[id].registry.get_sample_value(f"accordant_{name}", labels)
        return value

    def run(self, body: Callable[[], Awaitable[None]]) -> None:
        async def main() -> None:
            try:
                await body()
            finally:
                await self.kill(*self.hosts)
                for listener in self._sockets.values():
                    listener.close()

        asyncio.run(main())
