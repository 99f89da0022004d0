"""The earlier interface to a store's balances. New code uses `accordant_runtime.sharded`."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import cast

from generated import sharded_documents as spec

# isort: split
from accordant_runtime import ConfigError, EmbeddedNode, HostOptions, start
from accordant_runtime.cluster.services import absolute
from accordant_runtime.sharded import (
    MISSING,
    OutcomeUnknown,
    StoreError,
    Unavailable,
    rebalancing,
    values,
)
from accordant_runtime.sharded.command.folder import FolderStore
from accordant_runtime.sharded.command.layout import Layout, read_layout
from accordant_runtime.sharded.protocol import has_ended as has_ended
from accordant_runtime.sharded.routing import Keys

from examples.sharding.placement import slot_and_page


class Unfinished(Exception):
    """A command has got no answer. The message says whether it may have taken effect."""


class Client:
    """The store whose `layout` is in `folder`. It gives up after `patience` s without progress."""

    def __init__(self, folder: Path, layout: Layout, patience: float = 30.0) -> None:
        self.folder = folder
        self.layout = layout
        self._store = FolderStore(folder, layout, patience)
        self._nodes: dict[str, EmbeddedNode] = {}
        self._connected: dict[str, str] = {}
        self._starting = asyncio.Lock()
        self._running = AsyncExitStack()

    async def aclose(self) -> None:
        """Disconnect, and stop the nodes."""
        await self._running.aclose()
        await self._store.close()

    @asynccontextmanager
    async def store(self) -> AsyncIterator[FolderStore]:
        """Give the store to a block, which raises `Unfinished` and `ConfigError` for its errors."""
        try:
            self._store.layout = self.layout
            await self._store.found()
            yield self._store
        except (Unavailable, OutcomeUnknown) as error:
            raise Unfinished(str(error)) from None
        except StoreError as error:
            raise ConfigError(str(error)) from None

    async def node(self, role: str) -> EmbeddedNode:
        """Return a `Router` or `Mover` on the layout's groups, which starts at its first use."""
        async with self._starting:
            if role not in self._nodes:
                services = {
                    **absolute({"Directory": self.layout.directory}, self.folder),
                    "Store": absolute(self.layout.groups, self.folder),
                }
                options = HostOptions(submissions=False)
                node = start(
                    spec, role=role, services=services, options=options, keep=0, log_level="error"
                )
                self._nodes[role] = await self._running.enter_async_context(node)
        return self._nodes[role]

    async def connect(self, group: str, url: str) -> bool:
        """Tell the running nodes where a group is; return whether they have reached it."""
        place = absolute({group: url}, self.folder)[group]
        self._connected[group] = place
        nodes = list(self._nodes.values())
        return all([await node.add_group("Store", group, place) for node in nodes])

    async def reload(self) -> None:
        """Read the layout again, and connect the nodes to its groups."""
        self.layout = read_layout(self.folder) or self.layout
        for group, url in self.layout.groups.items():
            await self.connect(group, url)

    async def check_slots(self) -> None:
        """Raise `ConfigError` unless the directory has as many slots as the layout says."""
        async with self.store() as store:
            await store.check_slots()

    def key(self, name: str) -> spec.Key:
        """Return the key of a name."""
        slot, page = slot_and_page(name, self.layout.slots)
        return spec.Key(slot, spec.Page(page), name)

    async def put(self, name: str, value: int) -> None:
        """Set a balance. Raises `Unfinished`, as the following methods do."""
        async with self.store() as store:
            await Keys(store.session).swap(name, None, values.content_of(value))

    async def get(self, name: str) -> int:
        """Return a balance, which is 0 at first."""
        async with self.store() as store:
            value = values.value_of(await Keys(store.session).fetch(name))
        return 0 if value is MISSING else cast(int, value)

    async def transfer(self, payer: str, payee: str, amount: int) -> bool:
        """Move an amount atomically; return False if that is declined."""
        async with self.store() as store:
            return await Keys(store.session).transfer(payer, payee, amount, None)

    async def routes(self) -> list[spec.Route | None]:
        """Return the latest move of each slot."""
        async with self.store() as store:
            return await store.session.routes()

    async def move(self, slot: int, target: str) -> None:
        """Move a slot, after any earlier move of it, and wait until all of it has arrived."""
        async with self.store() as store:
            if target in self._connected and target not in (await store.session.read()).groups:
                await store.enlist(target, self._connected[target])
            await rebalancing.move(store.session, slot, target)
