"""Sockets: the one at which a node listens, and those of its connections."""

import asyncio
import socket
from typing import Any, Final

from accordant_runtime.host.config import Address, ConfigError, NodeConfig
from accordant_runtime.host.security.tls import is_loopback

_USER_TIMEOUT: Final = 10_000
"""After so many milliseconds without an acknowledgement a connection is given up."""

_UNSENT: Final = 256 * 1024
"""So many bytes the system takes before it can send them, about. By itself it takes some MB, and
small messages would wait behind as much of a large one."""


def bind(address: Address) -> socket.socket:
    """Return a socket that is bound to the address; `ConfigError` if it cannot be."""
    try:
        family, kind, protocol, _, place = socket.getaddrinfo(
            address.host, address.port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE
        )[0]
        listener = socket.socket(family, kind, protocol)
    except OSError as error:
        raise ConfigError(f"cannot listen at {address}: {error.strerror}") from None
    try:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.bind(place)
    except OSError as error:
        listener.close()
        raise ConfigError(f"cannot listen at {address}: {error.strerror}") from None
    return listener


async def accept(
    loop: asyncio.AbstractEventLoop, listener: socket.socket
) -> tuple[socket.socket, Any]:
    """Accept a connection, as `loop.sock_accept` does; that loses one if it is cancelled then."""
    await asyncio.sleep(0)  # many who come at once must not hold up the rest
    while True:
        try:
            accepted, address = listener.accept()
        except BlockingIOError:
            ready = asyncio.Event()
            loop.add_reader(listener, ready.set)
            try:
                await ready.wait()
            finally:
                loop.remove_reader(listener)
        else:
            accepted.setblocking(False)
            return accepted, address


def tune(sock: Any) -> None:
    """Have the system notice a peer that has vanished without a word, and queue little itself."""
    if sock is None or sock.family not in (socket.AF_INET, socket.AF_INET6):
        return
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    if hasattr(socket, "TCP_USER_TIMEOUT"):
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, _USER_TIMEOUT)
    if hasattr(socket, "TCP_NOTSENT_LOWAT"):
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NOTSENT_LOWAT, _UNSENT)


def check_addresses(config: NodeConfig, *, has_tls: bool) -> None:
    """Raise `ConfigError` if an address without TLS is reachable from other machines."""
    certificates = "make certificates with `accordant certs`, "
    plain = [] if has_tls else [config.address, config.clients]
    # Metrics never have TLS.
    for address, remedy in (*((each, certificates) for each in plain), (config.metrics, "")):
        if address is not None and not is_loopback(address):
            raise ConfigError(
                f"{address} is reachable from other machines and would have no TLS; {remedy}use a "
                "loopback address, or allow it with --insecure-listen"
            )
