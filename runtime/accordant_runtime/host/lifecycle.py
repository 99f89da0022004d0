"""An application is made, started and stopped.

What goes wrong there is for the user to mend: he is told where in his program it is, and when a
node waits for it.
"""

import asyncio
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from inspect import isawaitable
from pathlib import Path
from typing import Any, Final

from accordant_common.errors import AccordantError

from accordant_runtime.host.application import Application, Node
from accordant_runtime.host.config import ConfigError

PATIENCE: Final = 5.0
"""Seconds after which it is logged that a node waits for its application."""

_RUNTIME: Final = Path(__file__).parents[1]


class ApplicationError(AccordantError):
    """An application has raised something before it ran; the message says what, and where."""


def make(factory: Callable[[], Application]) -> Application:
    """Return the application that a factory makes; errors as of `start`."""
    with _told():
        application = factory()
        if application is None:
            raise TypeError("the factory returned None; it has to return the application")
        return application


async def start(application: Application, node: Node) -> None:
    """Start an application; `ApplicationError` if it raises.

    `ConfigError` stays what it is: it names what cannot be used.
    """
    with _told(), _patience(node.logger, "start"):
        started = application.start(node)
        if not isawaitable(started):
            raise TypeError("`start` has to be an `async def`")
        await started


async def stop(application: Application, logger: Any) -> None:
    """Stop an application; what it raises is logged."""
    try:
        with _patience(logger, "stop"):
            await application.stop()
    except Exception as error:  # whatever a user's program raises
        logger.error("application failed to stop", reason=repr(error))


@contextmanager
def _told() -> Iterator[None]:
    try:
        yield
    except ConfigError:
        raise
    except (Exception, asyncio.CancelledError) as error:  # whatever a user's program raises
        task = asyncio.current_task()
        if isinstance(error, asyncio.CancelledError) and task is not None and task.cancelling():
            raise  # the node is to stop; else it comes from a task of the application
        what = f"{type(error).__name__}: {error}".removesuffix(": ")
        raise ApplicationError(f"{what}{_place(error)}") from error


def _place(error: BaseException) -> str:
    """Return the last line of the application that led to an error, if any did.

    The application is the first file that is none of ours; what it has called may be a library.
    """
    frames = [
        frame
        for frame in traceback.extract_tb(error.__traceback__)
        if not Path(frame.filename).is_relative_to(_RUNTIME)
    ]
    lines = [frame.lineno for frame in frames if frame.filename == frames[0].filename]
    return f" ({frames[0].filename}, line {lines[-1]})" if frames else ""


@contextmanager
def _patience(logger: Any, method: str) -> Iterator[None]:
    """Log it if an application takes long: what it waits for may never come."""
    late = asyncio.get_running_loop().call_later(
        PATIENCE, lambda: logger.warning("waiting for the application", method=method)
    )
    try:
        yield
    finally:
        late.cancel()
