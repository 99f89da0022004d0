"""The service on a scripted node, with a client whose connection is a list of bytes."""

import asyncio
from collections.abc import Callable, Coroutine
from io import StringIO
from pathlib import Path
from struct import pack as pack_numbers
from struct import unpack
from types import SimpleNamespace
from typing import Any, cast

from accordant_runtime.host.application import Node, RequestError
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.kv.connection import Connection
from accordant_runtime.kv.options import Options
from accordant_runtime.kv.service import KeyValue
from accordant_runtime.replicated.log.clock import ASK, TELL
from prometheus_client import CollectorRegistry

from generated import raft
from tests.kv.engine import request


class Transport(asyncio.Transport):
    """Keeps what is written."""

    def __init__(self) -> None:
        self.written = b""
        self.ended = False
        self.closed = False
        self.reads = True

    def write(self, data: bytes | bytearray | memoryview) -> None:
        self.written += data

    def close(self) -> None:
        self.closed = True

    abort = close

    def can_write_eof(self) -> bool:
        return True

    def write_eof(self) -> None:
        self.ended = True

    def pause_reading(self) -> None:
        self.reads = False

    def resume_reading(self) -> None:
        self.reads = True

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        return ("127.0.0.1", 1)


class Told:
    """A node that does what it is told, and keeps what it was asked."""

    def __init__(self, leads: str | None) -> None:
        self.id = "s1"
        self.peers: tuple[str, ...] = ("s2", "s3")
        self.module = raft
        self.code = SimpleNamespace(leads=leads, term=1)
        self.directory = Path("none")
        self.clients_address: str | None = None
        self.client_tls = None
        self.registry = CollectorRegistry()
        self.logger = node_logger("s1", "error")
        self.requests: list[Any] = []
        self.sent: list[tuple[str, bytes]] = []
        self.connected = True
        self.refuses = False
        self.message_limit = 512 * 1024 * 1024
        self.ahead = {"s2": 0, "s3": 0}  # milliseconds by which others' clocks are; absent: silent
        self.received: Callable[[str, bytes], None]

    def request(self, request: Any) -> asyncio.Future[bool]:
        if self.refuses:
            raise RequestError("too large")
        self.requests.append(request)
        future: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        future.set_result(True)
        return future

    def fail(self, error: BaseException) -> None:
        raise error

    def send(self, peer: str, body: bytes) -> bool:
        if body[:1] == ASK:
            if peer in self.ahead:
                (asked,) = unpack(">Q", body[1:])
                self.received(peer, TELL + pack_numbers(">QQ", asked, asked + self.ahead[peer]))
            return True
        if self.connected:
            if len(body) > self.message_limit:
                raise ValueError("more than a message may have")
            self.sent.append((peer, body))
        return self.connected


class Case:
    """A service on such a node, with a client."""

    def __init__(self, leads: str | None, options: Options) -> None:
        self.node = Told(leads)
        self.service = KeyValue(options)
        self.node.received = self.service.received
        self.transport = Transport()
        self.connection: Connection

    async def send(self, *words: str) -> None:
        self.connection.data_received(request(*words))
        await asyncio.sleep(0.005)

    async def until(self, condition: Callable[[], object]) -> None:
        async with asyncio.timeout(10):
            while not condition():
                await asyncio.sleep(0.001)


def run(
    body: Callable[[Case], Coroutine[Any, Any, None]],
    leads: str | None,
    patience: float = 5.0,
    log_bytes: int = 1_000_000,
    log_factor: float = 2.0,
    gathering: float = 0.01,
    clients_address: str | None = None,
    log: StringIO | None = None,
    ahead: dict[str, int] | None = None,
    password: str | None = None,
) -> None:
    options = Options(
        password=password,
        patience=patience,
        check=0.001,
        resend=0.05,
        log_bytes=log_bytes,
        log_factor=log_factor,
        gathering=gathering,
    )

    async def main() -> None:
        case = Case(leads, options)
        case.node.clients_address = clients_address
        if ahead is not None:
            case.node.ahead = ahead
        if log is not None:
            case.node.logger = node_logger("s1", "info", log)
        await case.service.start(cast(Node, case.node))
        case.connection = Connection(case.service.clients)
        case.connection.connection_made(case.transport)
        try:
            await body(case)
        finally:
            await case.service.stop()

    asyncio.run(main())
