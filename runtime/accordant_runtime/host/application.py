"""What a node is to the program that runs on it, and that program to the node.

The protocol decides; the application gives it requests, is told its outputs, and answers its
questions. An application is a user's own program (or the key-value service of this project): any
object with the methods of `Application`. The node that it is given is `Node`.

Everything here happens on the event loop of the host, and nothing of it may block for long: while
an application computes, the node takes no step.
"""

import asyncio
import ssl
from collections.abc import Awaitable, Sequence
from pathlib import Path
from typing import Any, Protocol

from accordant_common.errors import AccordantError
from prometheus_client import CollectorRegistry

from accordant_runtime.contract import Message, Module, NodeId, Role


class RequestError(AccordantError, ValueError):
    """A request does not fit the node's role, or a request or an answer does not fit its type."""


class HostError(AccordantError):
    """A node has failed; `__cause__` is the error that ended it."""


class Node(Protocol):
    """The node as its application sees it."""

    @property
    def id(self) -> NodeId:
        """The node's identity."""

    @property
    def role(self) -> str:
        """The name of its role in the spec."""

    @property
    def module(self) -> Module:
        """The generated module."""

    @property
    def cluster(self) -> Any:
        """The module's `Cluster`: all nodes that are or were members. It grows as nodes join."""

    @property
    def code(self) -> Role:
        """The generated role object, for reading its variables. Never write to it.

        The values may not be durable yet. Use an output for a value that must be.
        """

    @property
    def output_number(self) -> int:
        """The sequence number of the output that is being delivered.

        It is greater than all earlier ones, and the same on redelivery. It is 0 if outputs are not
        stored.
        """

    @property
    def peers(self) -> Sequence[NodeId]:
        """The other members now; this changes as nodes join and are removed."""

    @property
    def directory(self) -> Path:
        """A path for the application's own files, which backups include. Create it before use.

        Replace files instead of modifying them, because backups use hard links.
        """

    @property
    def clients_address(self) -> str | None:
        """`host:port` at which the application is to listen for its clients, if any."""

    @property
    def client_tls(self) -> ssl.SSLContext | None:
        """The context for the application's listener, which requires client certificates.

        It is None without TLS.
        """

    @property
    def registry(self) -> CollectorRegistry:
        """Where the application may register metrics of its own."""

    @property
    def logger(self) -> Any:
        """A structlog logger that is bound to the node."""

    def request(self, request: Message) -> asyncio.Future[bool]:
        """Queue a request of the spec for the next batch of steps.

        The future resolves when the step is durable, to whether a handler accepted the request. It
        is cancelled if the node stops first, and raises `HostError` if the node fails. This method
        raises `RequestError` if the request does not fit the spec.

        Requests are handled in order, except for those with `bytes` of 1 MiB or more. These wait
        until the disk has the value, and later ones overtake them. Await each result if you need
        the order, or if you make many requests.
        """

    def send(self, peer: NodeId, body: bytes) -> bool:
        """Send bytes to the application on another node, in order and at most once.

        Returns False if there is no connection or its queue is full. True does not promise
        delivery. Raises `ValueError` if `body` exceeds the limit of a message.
        """

    def fail(self, error: BaseException) -> None:
        """Stop the node at once, as a crash would; its host ends with `error`."""


class Application(Protocol):
    """A program that runs on a node. A subclass defines only the methods that it needs.

    The methods run on the node's event loop, so the node takes no step meanwhile. An exception
    stops the node, except in `received`, where it closes that peer's connection.

    An application may also have the following members.

    With `stored_outputs = False`, outputs are not stored, so a crash may lose them. That saves
    writes for an application that can catch up by itself.

    With `pause_on_stop = True`, a graceful shutdown is a pause instead of a crash. The node resumes
    with its volatile variables and its timers, and without `on recover`. Your application still
    loses its memory, and the node will not know that. So set this only if the application stores
    what it learns from outputs, or has nothing to remember.

    `peers_changed()` is called after nodes have joined or left.

    `prepare(peer, message)` lets the application fetch data that a message refers to, before the
    node handles that message. List the names of such messages in the attribute `awaited`. Return
    None if no data is missing, or else a future for the node to wait for. If the future's result is
    false, the message is dropped. A fifo or reliable message is offered again instead.

    The attribute `operations` maps names to further operations that the node serves to its remote
    clients, besides the built-in ones.
    """

    async def start(self, node: Node) -> None:
        """Called once, after the durable state is loaded and before the first step.

        You can make requests here, but awaiting their results would deadlock. The node handles them
        only after this method has returned and the first step is taken.
        """

    def output(self, output: Message) -> Awaitable[object] | None:
        """Called for each output, in order, after its step is durable.

        The output is acknowledged when this returns, or when the awaitable that it returns is done.
        Until then a crash causes it to be delivered again; see
        docs/reference/runtime/node.md#output-delivery.
        """

    def answer(self, question: Message) -> object:
        """Return the answer to a question of the spec, immediately.

        All outputs of earlier steps have been delivered. A question may be repeated after a crash.
        """

    def received(self, peer: NodeId, body: bytes) -> None:
        """Called with bytes that the application on another node has sent with `Node.send`."""

    async def stop(self) -> None:
        """Called at shutdown, and after the node has failed. Close what `start` has opened."""


def forgets(application: Application) -> bool:
    """Whether an application may have forgotten what it was told before it was started."""
    return not getattr(application, "pause_on_stop", False)


def stores_outputs(application: Application) -> bool:
    """Whether outputs are to be stored for an application; see there."""
    return bool(getattr(application, "stored_outputs", True))


class NoApplication:
    """The application of a node that was given none: it asks nothing and is deaf to outputs.

    A spec with questions needs an application; without one, its first question stops the node.
    """

    stored_outputs = False
    pause_on_stop = True

    async def start(self, node: Node) -> None:
        """Do nothing."""

    def output(self, output: Message) -> None:
        """Ignore it."""

    def answer(self, question: Message) -> object:
        """Raise `LookupError`: nobody is there to answer."""
        raise LookupError(
            f"the protocol asks {question!r}, but this node has no application to answer it; name "
            "one with --app, or pass --answer NAME=VALUE to `accordant cluster up`"
        )

    def received(self, peer: NodeId, body: bytes) -> None:
        """Ignore it."""

    async def stop(self) -> None:
        """Do nothing."""
