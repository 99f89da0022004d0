"""Applications for tests."""

import asyncio
import json
import sys
from collections.abc import Callable
from random import Random
from typing import Any

from accordant_runtime.codec import Codec
from accordant_runtime.contract import Message, NodeId
from accordant_runtime.host.application import Node
from accordant_runtime.simulation.workload import RandomApplication


class Recorder:
    """Keeps what it is told, and answers by a function; `arrived` is set whenever there is more."""

    def __init__(
        self, answer: Callable[[Any], object] = lambda question: True, *, stored: bool = True
    ) -> None:
        self.stored_outputs = stored
        self.outputs: list[Any] = []
        self.bytes: list[tuple[NodeId, bytes]] = []
        self.questions: list[tuple[Any, int]] = []
        self.stopped = False
        self.node: Node
        self._answer = answer
        self._arrived = asyncio.Event()

    async def start(self, node: Node) -> None:
        self.node = node

    def output(self, output: Message) -> None:
        self.outputs.append(output)
        self._arrived.set()

    def answer(self, question: Message) -> object:
        self.questions.append((question, len(self.outputs)))
        return self._answer(question)

    def received(self, peer: NodeId, body: bytes) -> None:
        if body == b"refuse me":
            raise ValueError("refused")
        self.bytes.append((peer, body))
        self._arrived.set()

    async def stop(self) -> None:
        self.stopped = True

    async def until(self, condition: Callable[[], object]) -> None:
        """Wait until something has arrived that makes the condition hold."""
        async with asyncio.timeout(20):
            while not condition():
                self._arrived.clear()
                await self._arrived.wait()


class Guesser(Recorder):
    """Answers at random."""

    def __init__(self, module: Any, cluster: Any, id: NodeId) -> None:
        source, random = RandomApplication(module, cluster), Random(id)
        names = {class_: name for name, class_ in module.QUESTIONS.items()}
        super().__init__(lambda q: source.answer(id, names[type(q)], q, random))


async def eventually(condition: Callable[[], object]) -> None:
    """Wait until a condition holds, for what nobody can be told of."""
    async with asyncio.timeout(20):
        while not condition():
            await asyncio.sleep(0.005)


class Counting(Recorder):
    """Puts 1, 2, 3, … into a shard's key, and prints each number when it is acknowledged."""

    async def start(self, node: Node) -> None:
        await super().start(node)
        self._task = asyncio.create_task(self._count(node))

    async def _count(self, node: Any) -> None:
        await asyncio.sleep(0)  # the first step comes first
        number = node.code.value.get("k") or 0
        while True:
            number += 1
            if await node.request(node.module.Put("k", number)):
                print(number, flush=True)

    async def stop(self) -> None:
        self._task.cancel()
        print("stopped", flush=True)


class Raising(Recorder):
    """Fails as soon as it is started."""

    async def start(self, node: Node) -> None:
        node.fail(RuntimeError("raised on purpose"))


class Mistaken(Recorder):
    """Has a mistake in its `start`."""

    async def start(self, node: Node) -> None:
        raise KeyError("tea")


def mistaken() -> Recorder:
    """Make no application, by mistake."""
    raise KeyError("tea")


def forgotten() -> None:
    """Make an application, and forget to return it."""
    Recorder()


class Unconnected(Recorder):
    """Cannot reach what it needs in its `start`."""

    async def start(self, node: Node) -> None:
        raise TimeoutError


class GivingUp(Recorder):
    """Waits in its `start` for a task of its own that it has cancelled."""

    async def start(self, node: Node) -> None:
        task = asyncio.ensure_future(asyncio.sleep(10))
        task.cancel()
        await task


class Immediate(Recorder):
    """Has a `start` that cannot be awaited."""

    def start(self, node: Node) -> None:  # type: ignore[override]  # that is its mistake
        pass


class Waiting(Recorder):
    """Waits in its `start` for what comes only after it."""

    async def start(self, node: Node) -> None:
        print("starts", flush=True)
        await node.request(node.module.Put("k", 1))  # type: ignore[attr-defined]  # of its spec


class Staying(Recorder):
    """Does not stop."""

    async def start(self, node: Node) -> None:
        print("starts", flush=True)

    async def stop(self) -> None:
        print("stops", flush=True)
        await asyncio.Event().wait()


class Spoken(Recorder):
    """Gives its node the requests that come as lines on the standard input; prints what it hears.

    Each line is JSON: `taken` of a request, or an output of the spec.
    """

    async def start(self, node: Any) -> None:
        await super().start(node)
        self._codec = Codec(node.module)
        reader = asyncio.StreamReader()
        await asyncio.get_running_loop().connect_read_pipe(
            lambda: asyncio.StreamReaderProtocol(reader), sys.stdin
        )
        self._task = asyncio.create_task(self._obey(node, reader))

    async def _obey(self, node: Any, reader: asyncio.StreamReader) -> None:
        while line := await reader.readline():
            request = self._codec.decode_message(node.module.REQUESTS, json.loads(line))
            print(json.dumps({"taken": await node.request(request)}), flush=True)

    def output(self, output: Message) -> None:
        print(json.dumps(self._codec.encode_message(output)), flush=True)

    async def stop(self) -> None:
        self._task.cancel()
