"""The earlier interface for adding and removing groups, with a `Client`."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from accordant_runtime.sharded.command.folder import FolderStore
from accordant_runtime.sharded.urls import absolute

from examples.sharding.client import Client


async def add(client: Client, group: str, url: str | None = None) -> int:
    """Add a group, by default as a SQLite file; return how many slots have moved."""

    def change(store: FolderStore) -> Awaitable[int]:
        return store.add(group, absolute(url, store.folder) if url else store.default_url(group))

    return await _saving(client, change)


async def remove(client: Client, group: str) -> int:
    """Move all slots out of a group, and forget it; return how many slots have moved."""
    return await _saving(client, lambda store: store.remove(group))


async def rebalance(client: Client) -> int:
    """Finish all moves, and give the groups equal shares; return how many slots have moved."""
    return await _saving(client, FolderStore.rebalance)


async def _saving(client: Client, change: Callable[[FolderStore], Awaitable[int]]) -> int:
    async with client.store() as store:
        try:
            return await change(store)
        finally:
            store.save()
            await client.reload()
