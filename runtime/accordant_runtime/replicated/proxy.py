"""`start`: a replica of a user's class inside a program, and the proxy that calls it."""

import asyncio
import decimal
import math
import os
import threading
from collections.abc import Callable, Collection, Coroutine, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from queue import Empty
from typing import Any, Final

from accordant_runtime import threads
from accordant_runtime.embedding.blocking import FORKED, GRACE, wait
from accordant_runtime.embedding.endpoint import configuration
from accordant_runtime.embedding.failure_notice import FailureNotice
from accordant_runtime.host.application import HostError
from accordant_runtime.host.config import ClusterConfig, ConfigError, NodeConfig, parse_address
from accordant_runtime.host.host import DEFAULT_OPTIONS, Host, Options
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.load import ModuleLike, load
from accordant_runtime.payloads import PayloadError, encode
from accordant_runtime.replicated.classes import versions
from accordant_runtime.replicated.determinism import MOMENT
from accordant_runtime.replicated.errors import Uncertain, outcome
from accordant_runtime.replicated.tuning import Tuning
from accordant_runtime.replicated.user_objects import encoding
from accordant_runtime.replicated.user_objects.object_service import Call, ObjectService
from accordant_runtime.replicated.user_objects.objects import INVOKE

LARGEST_ARGUMENTS: Final = 16 * 1024 * 1024
_LEVELS: Final = "debug", "info", "warning", "error", "critical"


def start(
    class_: Callable[[], object] | None,
    node: str,
    cluster: str | Path | ClusterConfig | Mapping[str, str],
    data: str | Path,
    *,
    timeout: float = 10.0,
    join: bool = False,
    repair_from: str | None = None,
    skip_calls: Mapping[int, str] | None = None,
    drop_attributes: Collection[str] = (),
    harmless: Collection[str] = (),
    module: ModuleLike = "raft",
    options: Options = DEFAULT_OPTIONS,
    tuning: Tuning | None = None,
    log_level: str = "warning",
) -> Runner:
    """Return a context manager that runs one replica, and yields a proxy for the object.

    With `async with`, you await the proxy's methods. With a plain `with`, they block, and the node
    runs in its own thread. `class_` is a class, a function that returns an instance, or None if you
    need only locks. `cluster` is a cluster file, or the address of each node. `data` is this node's
    directory.

    A call waits for `timeout` seconds, which overrides `tuning.patience`. It then raises
    `Unavailable` if it is certain never to run, and otherwise `Uncertain`. With `join`, the node
    joins a running cluster, and refuses calls until it is added. `module` is the Raft module.
    docs/protocols/embedding.md#replicated-classes explains `repair_from`, `skip_calls` and
    `drop_attributes`.

    A class is refused if it uses a clock, randomness, or state that no snapshot holds. If that
    affects neither its state nor its results, list the name that the error shows in `harmless`.

    Raises `ClassError`, `ConfigError` or `LoadError`. Entering the block can raise `StorageError`.
    """
    skip = {} if skip_calls is None else skip_calls
    if not isinstance(skip, Mapping) or any(
        (type(index), type(name)) != (int, str) for index, name in skip.items()
    ):
        raise ConfigError(
            f"skip_calls: expected entries and methods, as in {{17: 'add'}}: {skip!r}"
        )
    for option, names in ("drop_attributes", drop_attributes), ("harmless", harmless):
        if not isinstance(names, list | tuple | set | frozenset) or not all(
            isinstance(name, str) for name in names
        ):
            raise ConfigError(f"{option}: {names!r} is not a list of names")
    classes, code = versions(object if class_ is None else class_, drop_attributes), load(module)
    classes[max(classes)].refuse_hazards(harmless)
    if isinstance(cluster, Mapping):
        role = next(iter(code.ROLES))
        nodes = {id: NodeConfig(id, role, parse_address(at, id)) for id, at in cluster.items()}
        cluster = ClusterConfig(code.PROTOCOL, nodes)
    config = configuration(cluster, code)
    if not isinstance(timeout, int | float) or not 0 < timeout < math.inf:
        raise ConfigError(f"timeout: {timeout!r} is not a positive number of seconds")
    if log_level not in _LEVELS:
        raise ConfigError(f"log_level: {log_level!r} is none of {', '.join(_LEVELS)}")
    if repair_from is not None and repair_from not in config.nodes:
        raise ConfigError(f"repair_from: no node is called `{repair_from}`")
    tuning = replace(tuning or Tuning(), patience=timeout)
    service = ObjectService(classes, tuning, repair_from, dict(skip), harmless)
    logger, options = node_logger(node, log_level), replace(options, join=join or options.join)
    if drop_attributes:
        logger.warning("stored attributes are dropped", attributes=sorted(drop_attributes))
    host = Host(code, node, config, Path(data), service, options=options, logger=logger)
    # No method sees the program's context variables, but a stored log needs its rounding.
    host.context.run(decimal.setcontext, decimal.getcontext().copy())
    return Runner(host, service)


class Runner:
    """Runs a node and its service, on the caller's event loop or in a thread."""

    def __init__(self, host: Host, service: ObjectService) -> None:
        self.host = host
        self.service = service
        self._process: int | None = None  # that started it

    async def __aenter__(self) -> Any:
        if self._process is not None:
            raise HostError(f"{self.host.id} was started already; call `start` again")
        self._process = os.getpid()
        await self.host.start()
        self._notice = FailureNotice(self.host)
        self._watcher = asyncio.create_task(self._watch(), context=self.host.context.copy())
        await asyncio.sleep(0)  # a snapshot that does not fit the class is noticed at once
        if self.host.failure is not None:
            await self._stop()
            await self.host.wait()
        return Proxy(self, blocks=False)

    async def _watch(self) -> None:
        await self.host.ended()
        if self.host.failure is not None:
            self.service.end(str(self.host.error()))
            self._notice.failed()
        await self.service.stop()

    async def __aexit__(
        self, kind: object = None, raised: BaseException | None = None, traceback: object = None
    ) -> None:
        await self._stop()
        self._notice.left(raised)

    async def _stop(self) -> None:
        self._notice.leaving()
        await self.host.stop()
        await self._watcher

    def __enter__(self) -> Any:
        opened = threads.Future[None]()
        self._closing = asyncio.Event()

        async def serve() -> None:
            try:
                await self.__aenter__()
                self._notice.used = True  # the block is in another thread, and cannot be cancelled
                try:
                    opened.set_result(None)
                    await self._closing.wait()
                finally:
                    await self._stop()
            except BaseException as error:
                if opened.done():
                    raise
                opened.set_exception(error)
            if others := asyncio.all_tasks() - {asyncio.current_task()}:
                await asyncio.wait(others, timeout=1)  # those who wait for locks get their errors

        name = f"accordant replica {self.host.id}"
        self._ended = threads.start(lambda: _run(serve()), name)
        opened.result()
        return Proxy(self, blocks=True)

    def __exit__(
        self, kind: object = None, raised: BaseException | None = None, traceback: object = None
    ) -> None:
        if self._process == os.getpid():
            self.service.loop.call_soon_threadsafe(self._closing.set)
            self._ended.wait()
            self._notice.left(raised)

    def _call(
        self, kind: bytes, name: str, writes: bool, arguments: Any, done: Callable[[Any], object]
    ) -> Call:
        if MOMENT.get(None) is not None:
            raise RuntimeError("a replicated method cannot use the proxy; call `self` instead")
        data, form = b"", None
        if arguments is not None and kind == INVOKE:
            positional, named = arguments
            form = len(positional), tuple(named)
            data = encoding.dumps(arguments)
        elif arguments is not None:
            data = encode(arguments, keep_order=True)
        if len(data) > LARGEST_ARGUMENTS:
            raise PayloadError(f"the arguments have {len(data)} bytes; at most {LARGEST_ARGUMENTS}")
        return Call([kind, self.service.version, name.encode(), data], writes, done, form)

    async def call(self, kind: bytes, name: str, writes: bool, arguments: object) -> Any:
        """Call a method with `[positional, named]` arguments, or get an attribute with None."""
        self._check_process()
        loop = asyncio.get_running_loop()
        if loop is not self.service.loop:
            raise RuntimeError("the node runs on another event loop; use `replicated.blocking`")
        future = loop.create_future()

        def done(reply: object) -> None:
            if not future.done():  # else the caller was cancelled
                future.set_result(reply)

        self.service.submit(self._call(kind, name, writes, arguments, done), loop.call_soon)
        return self._outcome(await future)

    def call_blocking(self, kind: bytes, name: str, writes: bool, arguments: object) -> Any:
        """Like `call`, for any other thread."""
        replies, timeout = threads.mailbox(), self.service.options.patience
        call = self._call(kind, name, writes, arguments, replies.put)
        self._check_thread()
        self.service.submit(call, self.service.loop.call_soon_threadsafe)
        try:
            reply = replies.get(timeout=min(timeout + GRACE, threading.TIMEOUT_MAX))
        except Empty:
            raise self._stalled(timeout) from None
        return self._outcome(reply)

    def _outcome(self, reply: Any) -> Any:
        if isinstance(reply, Exception):
            self._notice.told()
            raise reply
        return outcome(reply)

    def run[T](self, work: Callable[[], Coroutine[Any, Any, T]], timeout: float | None = None) -> T:
        """Run a coroutine on the node's event loop, from another thread, for at most `timeout`."""
        self._check_thread()
        if self.service.ended is not None:
            raise HostError(self.service.ended)
        future = threads.run_on(self.service.loop, work())
        try:
            if not wait(future, self.service.loop, timeout):
                raise self._stalled(timeout)
            if future.cancelled():
                raise HostError(f"{self.host.id} has stopped")
            return future.result()
        finally:
            with suppress(RuntimeError):  # the loop is closed
                future.cancel()  # after a timeout or Ctrl-C

    def _stalled(self, timeout: float | None) -> Uncertain:
        return Uncertain(
            f"{self.host.id} did not respond within {timeout:g} s, perhaps because a method is "
            "still running; the call may or may not be executed"
        )

    def _check_process(self) -> None:
        if self._process != os.getpid():
            raise HostError(FORKED.format(self.host.id))
        self._notice.used = True  # every call comes here
        if self.service.ended is not None:
            self._notice.told()

    def _check_thread(self) -> None:
        self._check_process()
        if asyncio._get_running_loop() is self.service.loop:
            raise RuntimeError("a blocking call would stall the node's event loop; use await")


def _run(work: Coroutine[Any, Any, None]) -> None:
    if threads.is_patched():  # executors then have greenlets, which uvloop would never let run
        asyncio.run(work)
        return
    try:
        import uvloop
    except ImportError:
        asyncio.run(work)
    else:
        uvloop.run(work)


class Proxy:
    """Has the public methods and attributes of the object, and no others."""

    def __init__(self, runner: Runner, blocks: bool) -> None:
        class_ = runner.service.classes[max(runner.service.classes)]
        call = runner.call_blocking if blocks else runner.call
        vars(self).update(_runner=runner, _blocks=blocks, _class=class_, _call=call)
        for name in class_.reads | class_.writes:
            vars(self)[name] = _method(partial(call, INVOKE, name, name in class_.writes))

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_") or name not in self._class.values:
            raise AttributeError(f"the replicated object has no public attribute `{name}`")
        return self._call(INVOKE, name, False, None)

    def __setattr__(self, name: str, value: object) -> None:
        raise AttributeError(f"cannot assign `{name}`: only its methods change a replicated object")

    def __repr__(self) -> str:
        return f"<replicated {self._class.name} on {self._runner.host.id}>"


def _method(call: Callable[[object], Any]) -> Callable[..., Any]:
    return lambda *positional, **named: call([list(positional), named])


def runner_of(proxy: object) -> tuple[Runner, bool]:
    """Return what runs a proxy's node, and whether the proxy blocks."""
    if not isinstance(proxy, Proxy):
        raise TypeError(f"expected what `with replicated.start(…)` yields, not {proxy!r}")
    return proxy._runner, proxy._blocks


def blocking(proxy: object) -> Any:
    """Return a proxy with blocking methods, so that other threads can call the same object."""
    return Proxy(runner_of(proxy)[0], blocks=True)


def host(proxy: object) -> Host:
    """Return the node behind a proxy."""
    return runner_of(proxy)[0].host
