"""Messages that wait for the application before they are stepped.

A protocol may carry a value that only says what something is, of which the application has to have
the rest: a large state in many files. A node that has stepped the message counts as one that has
the state. So the application gets the rest first, and then the message is stepped; or it is lost,
if that could not be had. The protocol cannot tell: to it, the network still had the message.

An application takes part by two attributes beside those of `Application`: `awaited`, the names of
the messages that it is asked about, and `prepare(peer, message)`, which returns None if nothing is
missing, and else a future of whether all is there.
"""

import asyncio
from collections.abc import Callable, Collection
from functools import partial
from typing import Any, Final, Protocol, cast

from accordant_runtime.contract import Message, Module, NodeId
from accordant_runtime.host.application import Application

_NONE: Final[Collection[str]] = ()


class Preparing(Protocol):
    """What an application has that wants to be asked."""

    awaited: Collection[str]

    def prepare(self, peer: NodeId, message: Any) -> asyncio.Future[bool] | None:
        """Return None if a message can be stepped, else a future of whether it can be then."""


class Admission:
    """Holds back messages of the classes in `awaited`; `ready` takes them when they may come."""

    def __init__(
        self, application: Application, module: Module, ready: Callable[[Message, NodeId], None]
    ) -> None:
        names = getattr(application, "awaited", _NONE)
        self.awaited = frozenset(module.MESSAGES[name] for name in names if name in module.MESSAGES)
        self._application = cast(Preparing, application)
        self._ready = ready

    def prepare(self, message: Message, peer: NodeId) -> asyncio.Future[bool] | None:
        """Ask the application about a message, and leave the waiting to the caller."""
        return self._application.prepare(peer, message)

    def holds(self, message: Message, peer: NodeId) -> bool:
        """Return whether a message has to wait; then `ready` gets it, unless it is lost."""
        prepared = self.prepare(message, peer)
        if prepared is None:
            return False
        prepared.add_done_callback(partial(self._done, message, peer))
        return True

    def _done(self, message: Message, peer: NodeId, prepared: asyncio.Future[bool]) -> None:
        if not prepared.cancelled() and prepared.exception() is None and prepared.result():
            self._ready(message, peer)
