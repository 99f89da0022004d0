"""Stands between a node's steps and its application.

It unpacks the payloads in outputs and questions, and shows each output to those who wait for it:
calls, and the streams of clients.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Hashable, Iterator
from contextlib import contextmanager
from typing import Any, TypeAlias
from uuid import uuid4

from accordant_runtime.calls import draws
from accordant_runtime.contract import Message, Module
from accordant_runtime.host.application import Application, Node, RequestError
from accordant_runtime.payload_boundary import boundary_of
from accordant_runtime.types import Types

Where: TypeAlias = Callable[[Any], object]
_Waiting: TypeAlias = dict[asyncio.Future[Message], Where | None]


class Bridge:
    """The application as the steps see it. `listeners` get every output, still packed.

    While the application is given an output, `answered` is whether a call has received it too.
    """

    def __init__(self, module: Module, application: Application) -> None:
        self.boundary = boundary_of(module)
        self.listeners: list[Callable[[Message], None]] = []
        self.answered = False
        self._types = Types(module)
        self._application = application
        self._draws = {module.QUESTIONS[name] for name in draws(module)}
        # By class of output, names of the fields to match, and their values.
        self._calls: dict[type, dict[tuple[str, ...], dict[Hashable, _Waiting]]] = {}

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
        """Return the application's answer, or a UUID for `fresh`."""
        if type(question) in self._draws:
            return str(uuid4())
        return self._application.answer(self.boundary.unpack(question))

    def output(self, output: Message) -> Awaitable[object] | None:
        """Deliver an output to calls, listeners and the application."""
        self.answered = False
        for names, by_values in self._calls.get(type(output), {}).items():
            for future, where in by_values.get(_values(output, names), {}).items():
                try:
                    if not future.done() and (not where or where(self.boundary.unpack(output))):
                        future.set_result(output)
                        self.answered = True
                except Exception as error:  # a faulty predicate fails its call, not the node
                    future.set_exception(error)
        for listener in self.listeners:
            listener(output)
        return self._application.output(self.boundary.unpack(output))

    @contextmanager
    def expect(
        self, request: Message, kinds: tuple[type, ...], where: Where | None = None
    ) -> Iterator[asyncio.Future[Message]]:
        """Yield a future for the next output of these kinds that answers a packed request.

        It satisfies `where` or, without one, equals the request in the fields that both have.
        """
        future: asyncio.Future[Message] = asyncio.get_running_loop().create_future()
        places = []
        for kind in dict.fromkeys(kinds):
            names = () if where else self._common(type(request), kind)
            places.append((self._calls.setdefault(kind, {}).setdefault(names, {}), names))
        for by_values, names in places:
            by_values.setdefault(_values(request, names), {})[future] = where
        try:
            yield future
        finally:
            for by_values, names in places:
                values = _values(request, names)
                del by_values[values][future]
                if not by_values[values]:
                    del by_values[values]
            if future.done() and not future.cancelled():
                future.exception()  # the caller may have left with another error

    def _common(self, request: type, output: type) -> tuple[str, ...]:
        """Return the fields that a request and an output share."""
        asked, given = self._types.of_class(request), self._types.of_class(output)
        names = tuple(name for name in given.names if name in asked.names)
        for name in names:
            one, other = asked.parts[asked.names.index(name)], given.parts[given.names.index(name)]
            if one != other and getattr(other, "content", None) != one:
                raise RequestError(
                    f"the field `{name}` has different types in {request.__name__} and "
                    f"{output.__name__}; pass `where=` to select the answer"
                )
        return names

    def abandon(self, error: Callable[[], BaseException]) -> None:
        """Fail all calls: the node has ended."""
        for by_names in self._calls.values():
            for by_values in by_names.values():
                for future in (f for waiting in by_values.values() for f in waiting):
                    if not future.done():
                        future.set_exception(error())


def _values(message: Message, names: tuple[str, ...]) -> Hashable:
    return tuple([getattr(message, name) for name in names])
