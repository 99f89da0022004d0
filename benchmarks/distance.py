"""Databases behind a proxy on loopback, which delays each round trip as a network would."""

import argparse
import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from multiprocessing import get_context

from tests.servers.postgresql import PostgreSQL


def add_delay(parser: argparse.ArgumentParser) -> None:
    """Add the option that `databases` needs."""
    parser.add_argument(
        "--delay", type=float, default=0, help="milliseconds that a proxy adds to each round trip"
    )


@contextmanager
def databases(server: PostgreSQL, delay: float) -> Iterator[Callable[[], str]]:
    """Yield a function that returns the URL of a new database, so many milliseconds away."""
    with _delayed(server.port, delay / 1000) as port:
        yield lambda: server.url(server.database().rpartition("/")[2], port=port)


@contextmanager
def _delayed(port: int, seconds: float) -> Iterator[int]:
    """The proxy has a process of its own, so that no client's CPU time includes it."""
    if not seconds:
        yield port
        return
    with socket.create_server(("127.0.0.1", 0), backlog=256) as listener:
        proxy = get_context("spawn").Process(target=_serve, args=(listener, port, seconds))
        proxy.start()
        try:
            yield listener.getsockname()[1]
        finally:
            proxy.kill()
            proxy.join()


def _serve(listener: socket.socket, port: int, seconds: float) -> None:
    while True:
        client = listener.accept()[0]
        server = socket.create_connection(("127.0.0.1", port))
        for source, target, wait in (client, server, seconds), (server, client, 0):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=_forward, args=(source, target, wait), daemon=True).start()


def _forward(source: socket.socket, target: socket.socket, seconds: float) -> None:
    with suppress(OSError):
        # What arrives during the wait goes along, so a request in several parts waits only once.
        while source.recv(1, socket.MSG_PEEK):
            if seconds:
                time.sleep(seconds)
            target.sendall(source.recv(1 << 20))
    with suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)
