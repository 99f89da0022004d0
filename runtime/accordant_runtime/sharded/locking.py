"""The lock that commands take in the directory, and the pause of writes that its holder can make.

The lock expires, so its holder can lose it unawares. But each of its changes of the layout tests
the lock, the directory begins no move to a closed group, and the end of a pause shows whether it
has lasted.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from time import time
from typing import Final
from uuid import uuid4

from accordant_runtime.sharded.errors import StoreError, Unavailable
from accordant_runtime.sharded.layout import Layout, Lease
from accordant_runtime.sharded.links import READ_PAUSE
from accordant_runtime.sharded.session import Session
from accordant_runtime.sharded.waiting import answered, each

LEASE = 10.0
"""Seconds after which the lock of a command that has died is free."""

LOST: Final = "has lost its lock, since it has stalled or was called off; run it again if need be"


class Lock:
    """The lock, for a command with some `purpose`.

    It takes it from a command that it `stops`, whose lease is then the `stopped` one.
    """

    def __init__(self, session: Session, purpose: str, stops: str | None = None) -> None:
        self.session = session
        self.token = uuid4().hex
        self._purpose = purpose
        self._stops = stops
        self._restores: int | None = None
        self.stopped: Lease | None = None

    def _is_held(self, layout: Layout) -> bool:
        return layout.lease is not None and layout.lease.token == self.token

    def _lost(self) -> Unavailable:
        return Unavailable(f"`{self._purpose}` {LOST}")

    def _extend(self, layout: Layout) -> None:
        lease = layout.lease
        is_taken = layout.is_locked and not self._is_held(layout)
        if lease is not None and is_taken and lease.purpose != self._stops:
            raise Unavailable(f"the command `{lease.purpose}` is running; try again later")
        if not self._is_held(layout):
            self.stopped = lease if is_taken else None
            self._restores = layout.restores
        layout.lease = Lease(self.token, self._purpose, time() + LEASE, self._restores)

    async def _take(self) -> None:
        await self.session.read()
        await self.session.try_update(self._extend)

    async def update(self, change: Callable[[Layout], object] = lambda _: None) -> None:
        """Change the layout and renew the lock, or raise `Unavailable` if that is lost."""

        def guarded(layout: Layout) -> None:
            if self._is_held(layout):
                self._extend(layout)
                change(layout)

        await self.session.update(guarded)
        if not self._is_held(self.session.layout):
            raise self._lost()

    async def _renew(self) -> None:
        with suppress(StoreError):  # the command's next `update` reports it
            while True:
                await asyncio.sleep(LEASE / 5)
                await self.update()

    def _release(self, layout: Layout) -> None:
        if self._is_held(layout):
            layout.lease = None

    @asynccontextmanager
    async def held(self) -> AsyncIterator[Lock]:
        """Hold the lock during a block."""
        await self.session.read()
        await answered(self._take, LEASE + self.session.timeout)
        renewing = asyncio.create_task(self._renew())
        try:
            await self.session.reconnect()
            yield self
        finally:
            renewing.cancel()
            with suppress(StoreError):
                await self.session.try_update(self._release)

    @asynccontextmanager
    async def paused(self, only: Sequence[str] = ()) -> AsyncIterator[None]:
        """Let values change only by this lock's `token`; raise at the end if they could have.

        Others end a pause only after they have ended its lock. So if the lock is still held after
        the block, all groups have been paused throughout.
        """
        groups = list(only or self.session.layout.groups)
        try:
            await each(self._pause, groups)
            yield
            await self.update()
        finally:
            await each(self._resume, groups)

    async def _pause(self, group: str) -> None:
        expected = None
        while True:
            found = await self.session.ask(group, "set_pause", expected, self.token)
            if found in (expected, self.token):
                return
            await self.update()  # so that pause belongs to an earlier lock
            expected = found

    async def _resume(self, group: str) -> None:
        with suppress(StoreError):  # clients end a pause that has no lock
            await self.session.call("set_pause", (group, self.token, None))


async def is_paused(session: Session, group: str) -> bool:
    """Return whether a running command has paused a group, and end that of a dead one."""
    token = await session.call("set_pause", (group, *READ_PAUSE))
    if token is None:
        return False

    def expire(layout: Layout) -> None:
        if not layout.is_locked:
            layout.lease = None

    if not (await session.read()).is_locked:
        await session.update(expire)
    lease = session.layout.lease
    if lease is not None and lease.token == token:
        return True
    await session.call("set_pause", (group, token, None))
    return False
