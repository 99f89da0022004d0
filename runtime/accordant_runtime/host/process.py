"""A node as a process of its own: from the command line to the last signal."""

import asyncio
import gc
import signal
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from dataclasses import replace
from importlib import import_module
from pathlib import Path
from types import FrameType
from typing import Any, Final, cast

from accordant_common import hangups

from accordant_runtime.contract import Module
from accordant_runtime.django_connections import ClosingExecutor
from accordant_runtime.host.application import Application
from accordant_runtime.host.calls.running_tasks import STOP_TIMEOUT
from accordant_runtime.host.config import ClusterConfig, ConfigError
from accordant_runtime.host.host import Host, HostError, Options
from accordant_runtime.host.lifecycle import ApplicationError, make
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.user_modules import import_user_module, located

STOPPED: Final = 0
FAILED: Final = 1
_SIGNALS: Final = signal.SIGTERM, signal.SIGINT


def application_factory(name: str) -> Callable[[], Application]:
    """Return what `package.module:factory` names; `ConfigError` if it names nothing.

    The factory is called without arguments, once a process, and returns the application.
    `service:MODULE:SERVICE` is the one that runs a spec's service on Raft.
    """
    if name.startswith("service:") and name.count(":") > 1:
        declared = import_module("accordant_runtime.replicated.spec_services.server")
        return cast(Callable[[], Application], declared.factory(name))
    place, colon, attribute = name.partition(":")
    if not colon or not place or not attribute:
        raise ConfigError(f"`{name}` is not of the form package.module:factory")
    try:
        found: Any = import_user_module(place)
    except Exception as error:  # whatever a user's module raises when it is imported
        raise ConfigError(f"cannot import {place}: {located(error, place)}: {error}") from None
    for part in attribute.split("."):
        found = getattr(found, part, None)
    if not callable(found):
        raise ConfigError(f"{place} has no callable `{attribute}`")
    factory: Callable[[], Application] = found
    return factory


def run_node(
    module: Module,
    id: str,
    config: ClusterConfig,
    data: Path | None,
    app: str | None,
    options: Options,
    level: str = "info",
) -> int:
    """Run a node until it is told to stop; return the exit code of the process.

    `app` names the factory of its application, if it has one. SIGTERM and SIGINT stop the node
    gracefully: `STOPPED`; the second of them ends the process at once. If the node fails, or its
    application does not start, that is logged: `FAILED`. SIGHUP reads the cluster file again.
    Raises `ConfigError` and `StorageError` if it cannot start, or its directory turns out not to be
    the one that its peers know.
    """
    hangups.defer()
    factory = None if app is None else application_factory(app)
    logger = node_logger(id, level)
    if options.stop_timeout is None:
        options = replace(options, stop_timeout=STOP_TIMEOUT)

    async def main() -> int:
        asyncio.get_running_loop().set_default_executor(ClosingExecutor())
        host: Host | None = None
        try:
            with _cancelled_by_signals():
                application = None if factory is None else make(factory)
                host = Host(module, id, config, data, application, options=options, logger=logger)
                async with host:
                    reload_on_hangup(host)
                    await host.wait()
        except ApplicationError as error:
            reason = f"the application {app} failed to start: {error}"
            logger.error("failed", reason=reason, exc_info=error.__cause__)
            return FAILED
        except asyncio.CancelledError, HostError:
            pass  # it was told to stop, or has failed, which it has logged
        # While it stops, a failure may still come: the last commit may be the one that fails.
        if host is not None:
            host.check_data()
        return FAILED if host is not None and host.failed else STOPPED

    return run_as_processes_do(main())


def reload_on_hangup(host: Host) -> None:
    """Have SIGHUP read the cluster file again. A handler of the loop would end with the loop."""
    loop = asyncio.get_running_loop()

    def reload() -> None:
        if not loop.is_closed():
            loop.call_soon_threadsafe(host.reload)

    hangups.handle(reload)


@contextmanager
def _cancelled_by_signals() -> Iterator[None]:
    """Have the first SIGTERM or SIGINT cancel this task, and the second end the process at once.

    The handlers are Python's, not the loop's: they run also while an application holds up the loop.
    """
    task, loop = asyncio.current_task(), asyncio.get_running_loop()
    assert task is not None

    def let_go() -> None:
        for number in _SIGNALS:
            signal.signal(number, signal.SIG_DFL)

    def cancel(number: int, frame: FrameType | None) -> None:
        let_go()
        loop.call_soon_threadsafe(task.cancel)

    for number in _SIGNALS:
        signal.signal(number, cancel)
    try:
        yield
    finally:
        let_go()


def run_as_processes_do[T](work: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine on the event loop that nodes have as processes: uvloop where there is one.

    What is there already is meant to stay. The garbage collector need not look at it again and
    again, which takes 30 ms each time.
    """
    gc.collect()
    gc.freeze()
    try:
        import uvloop
    except ImportError:  # it does not exist for every system
        return asyncio.run(work)
    return uvloop.run(work)
