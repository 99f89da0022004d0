"""Sends this process's connections to a test system through the relay.

Only the address of the socket changes. So it does not matter where the adapter keeps its URL, and
TLS still verifies the system's own name. Most clients use Python's sockets. psycopg and psycopg2
connect in C, and are given the relay's address as options.
"""

import os
import socket
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from functools import wraps
from importlib import import_module
from typing import Any, Final

from accordant.testing.adapters.systems import Address

LOOPBACK: Final = "127.0.0.1"

UNIX_SOCKET: Final = Address("", 0)
"""Stands for all of them."""


class Redirect:
    """`routes` has the relay's port for each address. `others` collects all other addresses."""

    def __init__(self, routes: Mapping[Address, int]) -> None:
        self.others: set[Address] = set()
        self._routes = routes

    @contextmanager
    def installed(self) -> Iterator[None]:
        """Redirect the connections that are opened during the body."""
        with ExitStack() as stack:
            for name in ("connect", "connect_ex"):
                stack.enter_context(_replaced(socket.socket, name, self._for_sockets))
            with suppress(ImportError):
                self._install_psycopg(stack)
            with suppress(ImportError):
                self._install_psycopg2(stack)
            yield

    def _port(self, address: Address) -> int | None:
        port = self._routes.get(address)
        if port is None and any(known.port == address.port for known in self._routes):
            port = next(
                (self._routes[one] for one in address.aliases() & self._routes.keys()), None
            )
        if port is None and not (
            address.host == LOOPBACK and address.port in self._routes.values()
        ):
            self.others.add(address)
        return port

    def _for_sockets(self, connect: Any) -> Any:
        def redirected(own: socket.socket, address: Any) -> Any:
            is_tcp = (
                own.family in (socket.AF_INET, socket.AF_INET6) and own.type == socket.SOCK_STREAM
            )
            if is_tcp and (port := self._port(Address(str(address[0]).lower(), address[1]))):
                address = LOOPBACK if own.family == socket.AF_INET else f"::ffff:{LOOPBACK}", port
            elif own.family == socket.AF_UNIX and own.type == socket.SOCK_STREAM:
                self.others.add(UNIX_SOCKET)
            return connect(own, address)

        return redirected

    def _install_psycopg(self, stack: ExitStack) -> None:
        psycopg = import_module("psycopg")
        parse = import_module("psycopg.conninfo").conninfo_to_dict

        def for_class(method: Any) -> Any:
            @wraps(method.__func__)
            def connect(class_: type, conninfo: str = "", **options: Any) -> Any:
                return method.__func__(class_, conninfo, **self._libpq(parse(conninfo), options))

            wrapped: Any = connect
            return classmethod(wrapped)

        for class_ in (psycopg.Connection, psycopg.AsyncConnection):
            stack.enter_context(_replaced(class_, "connect", for_class))
        stack.enter_context(_replaced(psycopg, "connect", lambda _: psycopg.Connection.connect))

    def _install_psycopg2(self, stack: ExitStack) -> None:
        psycopg2 = import_module("psycopg2")
        parse = import_module("psycopg2.extensions").parse_dsn

        def for_function(function: Any) -> Any:
            @wraps(function)
            def connect(dsn: str | None = None, *factories: Any, **options: Any) -> Any:
                return function(dsn, *factories, **self._libpq(parse(dsn or ""), options))

            return connect

        stack.enter_context(_replaced(psycopg2, "connect", for_function))

    def _libpq(self, parsed: Mapping[str, Any], options: dict[str, Any]) -> dict[str, Any]:
        """Return the options for a connection. libpq uses `host` for TLS even beside `hostaddr`."""

        def value(name: str) -> str:
            return str(options.get(name) or parsed.get(name) or os.getenv(f"PG{name.upper()}", ""))

        host = value("hostaddr") or value("host")
        number = value("port") or "5432"
        if not host or host.startswith(("/", "@")):
            self.others.add(UNIX_SOCKET)
            return options
        port = self._port(Address(host.lower(), int(number) if number.isdecimal() else 0))
        return options if port is None else options | {"hostaddr": LOOPBACK, "port": port}


@contextmanager
def _replaced(owner: Any, name: str, wrap: Callable[[Any], Any]) -> Iterator[None]:
    before = vars(owner).get(name)
    setattr(owner, name, wrap(before or getattr(owner, name)))
    try:
        yield
    finally:
        if before is None:  # it was inherited
            delattr(owner, name)
        else:
            setattr(owner, name, before)
