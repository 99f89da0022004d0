"""Stands between a node's steps and its application.

It unpacks the payloads in outputs and questions, and shows each output to the streams of clients.
"""

from collections.abc import Awaitable, Callable, Mapping
from typing import Any
from uuid import uuid4

from accordant_runtime.calls import draws
from accordant_runtime.contract import Message, Module
from accordant_runtime.host.application import Application, Node
from accordant_runtime.payload_boundary import boundary_of

type Where = Callable[[Any], object]


class Bridge:
    """The application as the steps see it. `listeners` get every output, still packed."""

    def __init__(
        self, module: Module, application: Application, settings: Mapping[str, int]
    ) -> None:
        self.boundary = boundary_of(module)
        self.listeners: list[Callable[[Message], None]] = []
        self._application = application
        self._draws = {module.QUESTIONS[name] for name in draws(module)}
        self._settings = {module.QUESTIONS[name]: value for name, value in settings.items()}

    async def start(self, node: Node) -> None:
        """Start the application."""
        await self._application.start(node)

    async def stop(self) -> None:
        """Stop the application."""
        await self._application.stop()

    def received(self, peer: str, body: bytes) -> None:
        """Pass on bytes of a peer."""
        self._application.received(peer, body)

    def answer(self, question: Message) -> object:
        """Return the application's answer, a setting, or a UUID for `fresh`."""
        if type(question) in self._settings:
            return self._settings[type(question)]
        if type(question) in self._draws:
            return str(uuid4())
        return self._application.answer(self.boundary.unpack(question))

    def output(self, output: Message) -> Awaitable[object] | None:
        """Deliver an output to the listeners and the application."""
        for listener in self.listeners:
            listener(output)
        return self._application.output(self.boundary.unpack(output))
