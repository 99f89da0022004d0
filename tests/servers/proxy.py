"""A TCP proxy on loopback that makes the outcome of a request unknown to its client.

It knows no protocol. A `Rule` recognises a request by its bytes, such as `b"COMMIT"`, and says what
happens to it. The proxy runs in a thread, so tests with and without an event loop can use it.
"""

import asyncio
import re
import threading
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from random import Random
from typing import Literal


@dataclass
class Rule:
    """What happens to a `share` of the requests that match `pattern`, at most so many `times`.

    `drop`: the server gets the request, and when it answers, the client's connection is closed.
    `hold`: the client's connection is closed first, and the server gets the request after `delay`
    seconds, or with None, at `Proxy.release`.
    """

    fault: Literal["drop", "hold"]
    pattern: bytes
    share: float = 1.0
    times: float = float("inf")
    delay: float | None = None


class Proxy:
    """Listens at `port` inside `with`, and forwards to the port `target`.

    `counts` has the answers that were `dropped`, the requests that were `held`, and those among
    them that have `landed`: the server has answered them.
    """

    def __init__(self, target: int, *rules: Rule, seed: int = 0) -> None:
        self.rules = list(rules)
        self.counts = Counter[str]()
        self._target = target
        self._random = Random(seed)
        self._held: list[asyncio.Event] = []
        self._ready = threading.Event()
        self._thread = threading.Thread(target=lambda: asyncio.run(self._serve()), daemon=True)

    def __enter__(self) -> Proxy:
        self._thread.start()
        self._ready.wait()
        return self

    def __exit__(self, *_: object) -> None:
        self._loop.call_soon_threadsafe(self._end.set)
        self._thread.join()

    def release(self) -> None:
        """Pass on the requests that are held."""
        while self._held:
            self._loop.call_soon_threadsafe(self._held.pop().set)

    async def _serve(self) -> None:
        self._loop, self._end = asyncio.get_running_loop(), asyncio.Event()
        server = await asyncio.start_server(self._connection, "127.0.0.1", 0)
        self.port = server.sockets[0].getsockname()[1]
        self._ready.set()
        await self._end.wait()
        server.close()

    def _rule(self, data: bytes) -> Rule | None:
        for rule in self.rules:
            if rule.times and re.search(rule.pattern, data) and self._random.random() < rule.share:
                rule.times -= 1
                return rule
        return None

    async def _connection(self, reader: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        try:
            with suppress(OSError, asyncio.CancelledError):
                answers, server = await asyncio.open_connection("127.0.0.1", self._target)
                try:
                    await self._forward(reader, client, answers, server)
                finally:
                    server.close()
        finally:
            client.close()

    async def _forward(self, requests, client, answers, server) -> None:
        outcome = None  # what to count at the server's next answer, which the client never gets

        async def answer() -> None:
            with suppress(OSError):
                while data := await answers.read(65536):
                    if outcome is not None and not data.startswith(_CONTINUE):
                        self.counts[outcome] += 1
                        break
                    client.write(data)
            client.close()

        answering = asyncio.create_task(answer())
        try:
            while data := await requests.read(65536):
                rule = None if outcome else self._rule(data)
                if rule is not None and rule.fault == "hold":
                    data += await self._hold(rule, data, requests, client)
                    outcome = "landed"
                    server.write(data)
                    await answering
                    return
                outcome = outcome or (rule and "dropped")
                server.write(data)
        finally:
            answering.cancel()

    async def _hold(self, rule: Rule, data: bytes, requests, client) -> bytes:
        """Cut the client off and wait; return the rest of its request."""
        rest = b""
        if b"Expect: 100-continue" in data:
            client.write(_CONTINUE + b" Continue\r\n\r\n")
        with suppress(TimeoutError):
            while part := await asyncio.wait_for(requests.read(65536), 0.02):
                rest += part
        client.close()
        self._held.append(released := asyncio.Event())
        self.counts["held"] += 1
        with suppress(TimeoutError):
            await asyncio.wait_for(released.wait(), rule.delay)
        return rest


_CONTINUE = b"HTTP/1.1 100"
"""Starts the interim answer with which an HTTP server asks for a request's body."""
