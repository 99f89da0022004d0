"""What a node is to the program that runs on it, and that program to the node.

The protocol decides; the application gives it requests, is told its outputs, and answers its
questions. An application is a user's own program (or the key-value service of this project): any
object with the methods of `Application`. The node that it is given is `Node`.

Everything here happens on the event loop of the host, and nothing of it may block for long: while
an application computes, the node takes no step.
"""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Awaitable, Sequence
from pathlib import Path
from typing import Any, Protocol

from accordant_common.errors import AccordantError
from prometheus_client import CollectorRegistry

from accordant_runtime.contract import Message, Module, NodeId, Role


class RequestError(AccordantError, ValueError):
    """A request or an answer holds a value that its declared type has no room for."""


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
        """The generated code of the node, to read its variables from; never to be written to.

        What it shows may not be durable yet. What has to be, comes as an output.
        """

    @property
    def output_number(self) -> int:
        """The number of the output that is being told: what `Application.output` asks for.

        It is greater than those of all outputs before, and the same when an output is told again. 0
        if outputs are not stored.
        """

    @property
    def peers(self) -> Sequence[NodeId]:
        """The other members now; this changes as nodes join and are removed."""

    @property
    def directory(self) -> Path:
        """A directory for files of the application's own, which it has to make.

        It lies in the node's, and backups have it. They have second names of its files: one that is
        there is never written to, but replaced or removed.
        """

    @property
    def clients_address(self) -> str | None:
        """`host:port` at which the application is to listen for its clients, if any."""

    @property
    def client_tls(self) -> ssl.SSLContext | None:
        """For the application's listener: TLS that asks clients for a certificate; None without."""

    @property
    def registry(self) -> CollectorRegistry:
        """Where the application may register metrics of its own."""

    @property
    def logger(self) -> Any:
        """A structlog logger that is bound to the node."""

    def request(self, request: Message) -> asyncio.Future[bool]:
        """Queue a request of the spec for the next batch of steps.

        The result is whether a handler took it (else it was ignored as things were), and comes
        when that step is durable; it is cancelled if the node stops, or has stopped, before. If the
        node fails or has failed, the future raises `HostError`.
        Raises `RequestError` if `request` is none that the spec declares, or holds a value that
        its type has no room for.

        Requests are stepped in the order in which they are made, but for those with `bytes` of
        1 MiB and more. These wait until the disk has the value, and later ones overtake them. Who
        needs the order, or makes many of them, waits for the results.
        """

    def send(self, peer: NodeId, body: bytes) -> bool:
        """Send bytes to the application on another node, at best once, in order.

        Returns False if there is no connection to it or too much waits to be sent on it already;
        True promises nothing. Raises `ValueError` if it is more than a message may have.
        """

    def fail(self, error: BaseException) -> None:
        """Stop the node at once, as a crash would; its host ends with `error`."""


class Application(Protocol):
    """A program that runs on a node. Whatever a method raises stops the node, but for `received`.

    `received` is where bytes of other processes come in: what it raises is logged and closes the
    connection that the bytes came from.

    An application may have an attribute `stored_outputs`. If it is False, outputs are not stored,
    and those that a crash swallows are told to nobody: for one that can do without, or finds out
    by itself what has happened when it starts.

    It may have an attribute `operations`, which it adds to the client protocol (sessions.py).

    It may have a method `peers_changed()`, which is called after nodes have joined or left.

    It may have an attribute `pause_on_stop`, formerly `goes_on`. True declares that it remembers
    its outputs across restarts. Then a node that was stopped, and not killed, resumes with its
    volatile variables and its timers, and without the step `recover`.
    """

    async def start(self, node: Node) -> None:
        """Begin. The node has its durable state; its first step comes when this has returned.

        Requests that are made here come after that step, so their results are not to be waited for
        here.
        """

    def output(self, output: Message) -> Awaitable[object] | None:
        """Be told an output of the spec: in order, after its step is durable.

        It is taken when this has returned, or, if it returns something that can be awaited, when
        that is done. Until then it is stored, and told again when the node is back after a crash:
        before its first step, with the same `Node.output_number`. After a loss of power that may
        also happen to the last ones that were taken. An output that the spec declares `volatile` is
        not told again after a crash.
        """

    def answer(self, question: Message) -> object:
        """Answer a question of the spec, at once. All outputs of earlier steps have been told.

        The same question may come again: nothing is known of an answer whose step was not durable
        before a crash.
        """

    def received(self, peer: NodeId, body: bytes) -> None:
        """Get bytes that the application on another node has sent."""

    async def stop(self) -> None:
        """End: close what `start` has opened. Also called when the node has failed."""


def forgets(application: Application) -> bool:
    """Whether an application may have forgotten what it was told before it was started."""
    return not getattr(application, "goes_on", getattr(application, "pause_on_stop", False))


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
