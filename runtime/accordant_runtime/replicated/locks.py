"""Locks with fencing tokens, and leader election, as leases in the log (leases.py).

A lease expires `ttl` after its last renewal, by the log's time. Its holder renews it every quarter
of that, and gives it up three quarters after it *sent* the last renewal that succeeded. The last
quarter is the margin for clocks that differ.
"""

import asyncio
import math
import secrets
import threading
from collections.abc import Callable, Coroutine
from contextlib import suppress
from contextvars import copy_context
from typing import Any, Final

from accordant_runtime.contexts import call_in_copy
from accordant_runtime.host.application import HostError
from accordant_runtime.host.timing.suspension import elapsed
from accordant_runtime.payloads import encode
from accordant_runtime.replicated.errors import LeaseLost, Unavailable, Uncertain
from accordant_runtime.replicated.proxy import runner_of
from accordant_runtime.replicated.user_objects.object_service import Call
from accordant_runtime.replicated.user_objects.objects import LEASE

_RENEW: Final = 0.25
_VALID: Final = 0.75
_POLL: Final = 0.02


class Lease:
    """A lock that is held. `token` is greater than that of every earlier lease.

    `lost` is set when the lease ends other than by `release`. It is an `asyncio.Event`, or a
    `threading.Event` with a blocking proxy.

    A lease is renewed in the background, and expires `ttl` seconds after its last renewal. If the
    holder cannot renew it for three quarters of `ttl`, the event `lost` is set, the callback
    `on_loss` runs, and `held` becomes false. The remaining quarter allows for differences between
    clocks.
    """

    def __init__(self, lock: Lock, owner: str, token: int, sent: float) -> None:
        self.token = token
        self.lost: Any = threading.Event() if lock._blocks else asyncio.Event()
        self._lock, self._owner = lock, owner
        self._until = sent + _VALID * lock.ttl
        self._over = False
        self._context = copy_context()
        self._service = lock._runner.service
        self._service.on_end.add(self._lose)
        self._renewing = asyncio.create_task(self._renew())

    @property
    def held(self) -> bool:
        """Whether the lease is valid now.

        This is right even just after the process was paused, when `lost` may not be set yet.
        """
        return not self._over and elapsed() < self._until

    async def _renew(self) -> None:
        lock = self._lock
        while True:
            await asyncio.sleep(max(self._until - (_VALID - _RENEW) * lock.ttl - elapsed(), _POLL))
            sent = elapsed()
            if not self.held:
                break
            try:
                async with asyncio.timeout(self._until - sent):
                    if not await lock._call("renew", self._owner, lock.ttl) or not self.held:
                        break
                self._until = sent + _VALID * lock.ttl
            except Unavailable, Uncertain:
                continue
            except TimeoutError, HostError:
                break
        self._lose()
        lock._abandon(self._owner)

    def _end(self) -> None:
        self._over = True
        self._service.on_end.discard(self._lose)
        self._renewing.cancel()

    def _lose(self) -> None:
        if not self._over:
            self._end()
            self.lost.set()
            if self._lock.on_loss is not None:
                self._service.loop.call_soon(call_in_copy, self._context, self._lock.on_loss)

    def release(self) -> Any:
        """Give the lock up. If the cluster cannot be reached, the lease expires instead."""
        if self._over and self._lock._blocks:
            return None  # the node may have stopped
        with suppress(Uncertain):  # the node's thread is stalled
            return self._lock._do(self._release)

    async def _release(self) -> None:
        if not self.held:
            self._lose()
            return
        self._end()
        with suppress(Unavailable, Uncertain, HostError, TimeoutError):
            async with asyncio.timeout(self._lock.ttl):
                await self._lock._call("release", self._owner)


class Lock:
    """A cluster-wide lock called `name`, neither reentrant nor fair, in the cluster of `proxy`.

    Its methods are awaited or block, as the proxy's do. Leaving its `with` block raises `LeaseLost`
    if the lease ended before. `on_loss` is called on the node's event loop when a lease is lost.
    """

    _prefix = "lock "

    def __init__(
        self,
        proxy: object,
        name: str,
        *,
        ttl: float = 10.0,
        value: object = None,
        on_loss: Callable[[], object] | None = None,
    ) -> None:
        self._runner, self._blocks = runner_of(proxy)
        if not isinstance(name, str):
            raise TypeError(f"the name of a lock is a string, not {name!r}")
        if not isinstance(ttl, int | float) or not 0 < ttl < math.inf:
            raise ValueError(f"ttl: {ttl!r} is not a positive number of seconds")
        self.name, self.ttl, self.on_loss = name, float(ttl), on_loss
        self._value = self._runner.host.id if value is None else value
        self._entered: dict[object, Lease] = {}  # by task or thread

    def _do(self, work: Callable[[], Coroutine[Any, Any, Any]], waiting: float = 0.0) -> Any:
        """Run work that takes `waiting` seconds, and the time of a call."""
        timeout = waiting + self._runner.service.options.patience
        return self._runner.run(work, timeout) if self._blocks else work()

    async def _call(self, method: str, *arguments: object) -> Any:
        positional = [self._prefix + self.name, *arguments]
        return await self._runner.call(LEASE, method, method != "holder", [positional, {}])

    def _abandon(self, owner: str) -> None:
        """Release what an owner may hold, without waiting: otherwise it has to expire."""
        service, arguments = self._runner.service, encode([[self._prefix + self.name, owner], {}])
        call = Call([LEASE, service.version, b"release", arguments], True, lambda _: None)
        with suppress(HostError):
            service.submit(call, service.loop.call_soon)

    def acquire(self, timeout: float | None = None) -> Any:
        """Return a `Lease`, or None if another holds the lock for `timeout` seconds.

        Without a timeout, this waits until it has the lock. With one, it raises `Unavailable` if
        the last attempt got no answer.
        """
        waiting = math.inf if timeout is None else timeout
        return self._do(
            lambda: self._acquire(waiting), waiting + self._runner.service.options.patience
        )

    async def _acquire(self, timeout: float) -> Lease | None:
        owner, deadline, doubtful = secrets.token_hex(16), elapsed() + timeout, False
        try:
            while True:
                sent, doubtful = elapsed(), True
                try:
                    token = await self._call("acquire", owner, self.ttl, self._value)
                except (Unavailable, Uncertain) as error:
                    if elapsed() >= deadline:
                        raise Unavailable(f"`{self.name}` was not acquired: {error}") from None
                    await asyncio.sleep(_POLL)
                    continue
                if token is None:
                    doubtful = False
                    if not await self._free(deadline):
                        return None
                elif elapsed() < sent + (_VALID - _RENEW) * self.ttl:
                    doubtful = False
                    return Lease(self, owner, token, sent)
                elif elapsed() >= deadline + self._runner.service.options.patience:
                    raise Unavailable(f"the cluster answers too slowly for a ttl of {self.ttl} s")
        finally:
            if doubtful:
                self._abandon(owner)

    async def _free(self, deadline: float) -> bool:
        """Wait until this replica shows the lock as free; False at the deadline."""
        service = self._runner.service
        while (left := deadline - elapsed()) > 0:
            await asyncio.sleep(min(_POLL, left))
            lease = service.machine.leases.held.get(self._prefix + self.name)
            if lease is None or lease[2] * 1000 <= service.clock.now() or service.ended:
                return True
        return False

    def holder(self) -> Any:
        """Return the holder's `value`, by default its node's name; None if the lock is free."""
        return self._do(lambda: self._call("holder"))

    async def __aenter__(self) -> Lease:
        if self._blocks:
            raise TypeError("the proxy blocks; use `with`")
        lease: Lease = await self.acquire()
        self._entered[asyncio.current_task()] = lease
        return lease

    async def __aexit__(self, kind: object, *_: object) -> None:
        # An exit stack or a generator may leave in another task than it entered in.
        task = asyncio.current_task()
        lease = self._entered.pop(task if task in self._entered else next(iter(self._entered)))
        await lease.release()
        self._left(lease, kind)

    def __enter__(self) -> Lease:
        if not self._blocks:
            raise TypeError("the proxy is asynchronous; use `async with`")
        lease: Lease = self.acquire()
        self._entered[threading.current_thread()] = lease
        return lease

    def __exit__(self, kind: object, *_: object) -> None:
        thread = threading.current_thread()
        lease = self._entered.pop(thread if thread in self._entered else next(iter(self._entered)))
        lease.release()
        self._left(lease, kind)

    def _left(self, lease: Lease, raised: object) -> None:
        if lease.lost.is_set() and raised is None:
            raise LeaseLost(f"the lock `{self.name}` was lost before the end of its block")


class Election(Lock):
    """A lock whose holder is the leader. A candidate enters its `with` block to be elected.

    Unlike a `Lock`, it does not raise `LeaseLost` if the lease ends before the block does.
    """

    _prefix = "election "

    def leader(self) -> Any:
        """Return the leader's `value`, by default its node's name; None if there is no leader."""
        return self.holder()

    def _left(self, lease: Lease, raised: object) -> None:
        pass
