"""A client of the sharded store, with a router and a mover inside its own process."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import AsyncExitStack, suppress
from itertools import count
from pathlib import Path
from random import uniform
from time import monotonic
from typing import Any, Final

from accordant_runtime import ConfigError, EmbeddedNode, HostOptions, TaskEnded, start
from accordant_runtime.cluster.services import absolute

from examples.sharding.layout import FILE, Layout, read_layout
from examples.sharding.placement import slot_and_page
from generated import sharded_store as spec

_FIRST_PAUSE: Final = 0.002
_LONGEST_PAUSE: Final = 0.05
_HELP_AFTER: Final = 1.0
"""Seconds after which a waiting client starts a mover, in case that of its key has crashed."""


class Unfinished(Exception):
    """A command has got no answer. The message says whether it may have taken effect."""


class Client:
    """The store whose `layout` is in `folder`. It gives up after `patience` s without progress."""

    def __init__(self, folder: Path, layout: Layout, patience: float = 30.0) -> None:
        self.folder = folder
        self.layout = layout
        self._patience = patience
        self._nodes: dict[str, EmbeddedNode] = {}
        self._starting = asyncio.Lock()
        self._running = AsyncExitStack()
        self._ids = count()

    async def aclose(self) -> None:
        """Stop the nodes."""
        await self._running.aclose()

    async def node(self, role: str) -> EmbeddedNode:
        """Return this process's `Router` or `Mover`, which starts at its first use."""
        if role not in self._nodes:
            async with self._starting:
                if role not in self._nodes:
                    self._nodes[role] = await self._running.enter_async_context(self._new(role))
        return self._nodes[role]

    def _new(self, role: str) -> EmbeddedNode:
        services = {
            **absolute({"Directory": self.layout.directory}, self.folder),
            "Store": absolute(self.layout.groups, self.folder),
        }
        options = HostOptions(submissions=False)
        return start(
            spec, role=role, services=services, options=options, keep=0, log_level="critical"
        )

    async def connect(self, group: str, url: str) -> bool:
        """Tell the running nodes where a group is; return whether they have reached it."""
        place = absolute({group: url}, self.folder)[group]
        nodes = list(self._nodes.values())
        return all([await node.add_group("Store", group, place) for node in nodes])

    async def reload(self) -> None:
        """Read the layout again, and connect to the groups that another process has added."""
        async with self._starting:
            layout = read_layout(self.folder) or self.layout
            for group in layout.groups.keys() - self.layout.groups.keys():
                await self.connect(group, layout.groups[group])
            self.layout = layout

    async def check_slots(self) -> None:
        """Raise `ConfigError` unless the directory has as many slots as the layout says.

        With another number, names would hash to other keys, and their balances would seem to be 0.
        """
        slots = self.layout.slots
        has_more = await self._route(spec.Locate(slots)) is not None
        has_fewer = self.layout.is_ready and await self._route(spec.Locate(slots - 1)) is None
        if has_more or has_fewer:
            raise ConfigError(
                f"{self.folder / FILE} says {slots} slots, but the store has "
                f"{'more' if has_more else 'fewer'}; the number cannot change, so restore it"
            )

    def key(self, name: str) -> spec.Key:
        """Return the key of a name."""
        slot, page = slot_and_page(name, self.layout.slots)
        return spec.Key(slot, spec.Page(page), name)

    async def put(self, name: str, value: int) -> None:
        """Set a balance. Raises `Unfinished`, as the following methods do."""
        await self._ask(spec.Put, (self.key(name), value), (spec.Stored,))

    async def get(self, name: str) -> int:
        """Return a balance, which is 0 at first."""
        found: spec.Found = await self._ask(spec.Get, (self.key(name),), (spec.Found,))
        return found.value

    async def transfer(self, payer: str, payee: str, amount: int) -> bool:
        """Move an amount atomically; return False if that is declined."""
        arguments = self.key(payer), self.key(payee), amount
        answer = await self._ask(spec.Transfer, arguments, (spec.Transferred, spec.Declined))
        return isinstance(answer, spec.Transferred)

    async def _ask(
        self, kind: Callable[..., Any], arguments: tuple[object, ...], answers: tuple[type, ...]
    ) -> Any:
        """Repeat a request while it is known to have had no effect, and return its answer."""
        router = await self.node("Router")
        began = monotonic()
        pause = _FIRST_PAUSE
        while monotonic() - began < self._patience:
            try:
                request = kind(next(self._ids), *arguments)
                # With `queue`, the call ends with its own task, though others output `Retry` too.
                answer = await router.call(
                    request, (*answers, spec.Retry), timeout=None, queue=True
                )
                if not isinstance(answer, spec.Retry):
                    return answer
            except TaskEnded:
                if kind is not spec.Get:
                    await self.reload()
                    raise await self._unfinished("it may still take effect") from None
            await asyncio.sleep(uniform(pause / 2, pause))
            pause = min(2 * pause, _LONGEST_PAUSE)
            await self.reload()
            if monotonic() - began > _HELP_AFTER:
                await self.node("Mover")
        raise await self._unfinished("it had no effect")

    async def routes(self) -> list[spec.Route | None]:
        """Return the latest move of each slot."""
        requests = map(spec.Locate, range(self.layout.slots))
        return await asyncio.gather(*map(self._route, requests))

    async def move(self, slot: int, target: str) -> None:
        """Move a slot, after any earlier move of it, and wait until all of it has arrived."""
        route = await self._route(spec.Move(slot, target))
        progressed = monotonic()
        while not (route and route.target == target and has_ended(route)):
            if monotonic() - progressed > self._patience:
                raise await self._unfinished("the command `rebalance` continues the move")
            await asyncio.sleep(_LONGEST_PAUSE)
            before = route
            has_begun = route is not None and route.target == target
            route = await self._route(spec.Locate(slot) if has_begun else spec.Move(slot, target))
            if route != before:
                progressed = monotonic()

    async def _route(self, request: spec.Move | spec.Locate) -> spec.Route | None:
        mover = await self.node("Mover")
        began = monotonic()
        while monotonic() - began < self._patience:
            with suppress(TaskEnded):
                return (await mover.call(request, spec.Located, timeout=None, queue=True)).route
        raise Unfinished("the directory does not answer")

    async def _unfinished(self, effect: str) -> Unfinished:
        groups = list(self.layout.groups.items())
        down = [group for group, url in groups if not await self.connect(group, url)]
        cause = f"cannot reach the group {', '.join(down)}" if down else "no answer"
        return Unfinished(f"{cause}; {effect}")


def has_ended(route: spec.Route) -> bool:
    """Whether all pages of a slot have reached its target."""
    return route.boundary == spec.Page(0)
