"""The test systems that the user has named, before which the relay stands."""

import os
import socket
from collections.abc import Iterable
from typing import Final, NamedTuple
from urllib.parse import parse_qs, urlsplit

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.places import database_of, is_adapter

DEFAULT_VARIABLE: Final = "DATABASE_URL"
"""It names an adapter's system, unless the user names others."""

_PORTS: Final = {
    "postgresql": 5432,
    "postgres": 5432,
    "postgis": 5432,
    "redis": 6379,
    "rediss": 6379,
    "http": 80,
    "https": 443,
}


class Address(NamedTuple):
    """A host and a TCP port."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    def aliases(self) -> set[Address]:
        """Return this address, and those to which its name resolves."""
        try:
            found = socket.getaddrinfo(*self, type=socket.SOCK_STREAM)
        except OSError, UnicodeError:
            return {self}
        return {self, *(Address(str(address[0]), self.port) for *_, address in found)}


def named_systems(given: Iterable[str]) -> list[Address]:
    """Return the addresses in the values of `--relay`. Its `ServiceError` quotes none of them."""
    addresses = [_address(text if "://" in text else f"//{text}") for text in given]
    if None in addresses:
        raise ServiceError(
            "--relay needs HOST:PORT or a URL with one host, such as 127.0.0.1:6379 or "
            "postgresql://localhost/test; the relay cannot stand before a file or a Unix socket"
        )
    return list(dict.fromkeys(filter(None, addresses)))


def default_systems(service: str, place: object) -> list[Address]:
    """Return the server in a place's URL, or for an adapter the one in `DEFAULT_VARIABLE`."""
    url = os.environ.get(DEFAULT_VARIABLE, "")
    if not is_adapter(place):
        url = str(database_of(service, place))
    if url.startswith("s3:"):
        url = parse_qs(url.partition("?")[2]).get("endpoint", [""])[0]
    address = _address(url)
    return [] if address is None else [address]


def _address(url: str) -> Address | None:
    try:
        parts = urlsplit(url)
        port = parts.port or _PORTS.get(parts.scheme.partition("+")[0])
    except ValueError:
        return None
    # An `@` further on ends a password with a `/` in it, whose start would pass for the address.
    if not parts.hostname or not port or "@" in url.partition(parts.netloc)[2].partition("=")[0]:
        return None
    return None if set(parts.hostname) & set(",% ") else Address(parts.hostname, port)
