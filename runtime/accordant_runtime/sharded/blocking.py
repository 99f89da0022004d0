"""The store's interface for threads."""

import asyncio
import atexit
import os
from collections.abc import Callable, Coroutine, Mapping
from copy import copy
from functools import wraps
from typing import Any, Concatenate, Self

from accordant_runtime import threads
from accordant_runtime.sharded.store import AsyncStore


class _Thread:
    """An event loop with a `store` of its own, and the operations that are `running` there."""

    def __init__(self, store: AsyncStore) -> None:
        self.store = store
        self.running: set[threads.Future[Any]] = set()
        self._started: threads.SimpleQueue[asyncio.AbstractEventLoop] = threads.SimpleQueue()
        self._stopping = asyncio.Event()
        self._ended = threads.start(lambda: asyncio.run(self._serve()), "sharded store")
        self.loop = self._started.get()

    async def _serve(self) -> None:
        self._started.put(asyncio.get_running_loop())
        async with self.store:
            await self._stopping.wait()

    def stop(self) -> None:
        for future in self.running.copy():
            future.wait()
        self.loop.call_soon_threadsafe(self._stopping.set)
        self._ended.wait()


def _blocking[**P, T](
    method: Callable[Concatenate[AsyncStore, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Store, P], T]:
    @wraps(method)
    def call(self: Store, /, *arguments: P.args, **options: P.kwargs) -> T:
        return self._run(lambda store: method(store, *arguments, **options))

    return call


class Store:
    """A client with the arguments and methods of `AsyncStore`, which block.

    Any number of threads can share it. After a fork, the child makes connections of its own. A
    `with` block closes it.
    """

    def __init__(
        self,
        directory: object,
        *,
        timeout: float = 30.0,
        passwords: Mapping[str, str] | None = None,
        accept_unclear: bool = False,
    ) -> None:
        self._unopened = AsyncStore(
            directory, timeout=timeout, passwords=passwords, accept_unclear=accept_unclear
        )
        # By process. A child keeps its parent's, since freeing them would close the connections.
        self._threads: dict[int, _Thread] = {}
        self._locks: dict[int, Any] = {}

    def _run[T](self, work: Callable[[AsyncStore], Coroutine[Any, Any, T]]) -> T:
        process = os.getpid()
        with self._locks.setdefault(process, threads.Lock()):
            if process not in self._threads:
                self._threads[process] = _Thread(copy(self._unopened))
                atexit.register(self.close)
            thread = self._threads[process]
            future = threads.run_on(thread.loop, work(thread.store))
            thread.running.add(future)
        try:
            return future.result()
        finally:
            future.cancel()
            thread.running.discard(future)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Wait for running operations, and disconnect. A later operation connects again."""
        with self._locks.setdefault(os.getpid(), threads.Lock()):
            thread = self._threads.pop(os.getpid(), None)
            atexit.unregister(self.close)
        if thread is not None:
            thread.stop()

    get = _blocking(AsyncStore.get)
    put = _blocking(AsyncStore.put)
    delete = _blocking(AsyncStore.delete)
    compare_and_set = _blocking(AsyncStore.compare_and_set)
    keys = _blocking(AsyncStore.keys)
    transfer = _blocking(AsyncStore.transfer)
    outcome = _blocking(AsyncStore.outcome)
    prune = _blocking(AsyncStore.prune)
    create = _blocking(AsyncStore.create)
    add = _blocking(AsyncStore.add)
    remove = _blocking(AsyncStore.remove)
    rebalance = _blocking(AsyncStore.rebalance)
    set_url = _blocking(AsyncStore.set_url)
    status = _blocking(AsyncStore.status)
    metrics = _blocking(AsyncStore.metrics)
    check = _blocking(AsyncStore.check)
    repair = _blocking(AsyncStore.repair)
    abandon = _blocking(AsyncStore.abandon)
    detach = _blocking(AsyncStore.detach)
    confirm = _blocking(AsyncStore.confirm)
    backup = _blocking(AsyncStore.backup)
    restore = _blocking(AsyncStore.restore)
    abort_restore = _blocking(AsyncStore.abort_restore)
