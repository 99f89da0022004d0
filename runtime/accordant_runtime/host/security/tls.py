"""TLS between nodes and for clients: version 1.3, and both sides show a certificate.

A certificate is for one node if it says so in a URI among its alternative names. A host name would
not do: it says where something is, not which node it is.
"""

import ipaddress
import re
import socket
import ssl
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, Self, cast

from accordant_runtime.contract import NodeId
from accordant_runtime.host.config import Address, ConfigError, TlsFiles

NODE_URI: Final = "accordant:node:"
CLIENT_URI: Final = "accordant:client:"
ADMIN_URI: Final = "accordant:admin:"

NODE: Final = "node"
CLIENT: Final = "client"
ADMIN: Final = "admin"
"""The kinds of certificates."""

_REJECTED: Final = re.compile(r"ALERT_(\w*CERTIFICATE\w*|UNKNOWN_CA|DECRYPT_ERROR)$")


def dial_context(files: TlsFiles, node: NodeId) -> ssl.SSLContext:
    """Return the context with which a node dials; `ConfigError` if a file is no good."""
    return configured(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), files, node)


def client_context(files: TlsFiles, name: str, kind: str = CLIENT) -> ssl.SSLContext:
    """Return the context of the client, administrator or node whose certificate is `name`.pem."""
    return configured(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), files, name, kind)


def configured[Context: ssl.SSLContext](
    context: Context, files: TlsFiles, node: NodeId, kind: str = NODE
) -> Context:
    """Load the CA and a certificate into a new context; `ConfigError` if a file is no good."""
    context.check_hostname = False  # whom the certificate is for is checked by `certified`
    context.verify_mode = ssl.CERT_REQUIRED
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    _load(files.ca, lambda: context.load_verify_locations(files.ca))
    certificate, key = files.certificate(node), files.key(node)
    for path in (certificate, key):
        if not path.exists():
            raise ConfigError(f"{path} is missing; `accordant certs {kind}` creates it")
    _load(certificate, lambda: context.load_cert_chain(certificate, key))
    return context


def check_certificate(
    files: TlsFiles, node: NodeId, listening: ssl.SSLContext, dialling: ssl.SSLContext
) -> None:
    """Raise `ConfigError` if peers would refuse the node's own certificate.

    Only they would say so otherwise, each in its log. So the node first connects to itself, in
    memory, with the contexts that it uses for them.
    """
    path = files.certificate(node)
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = dialling.wrap_bio(back, there)
    server = listening.wrap_bio(there, back, server_side=True)
    try:
        for end in (client, server, client, server):
            with suppress(ssl.SSLWantReadError):
                end.do_handshake()
    except ssl.SSLCertVerificationError as error:
        advice = "; see `accordant certs renew`" if "expired" in error.verify_message else ""
        raise ConfigError(f"{path} cannot be used: {error.verify_message}{advice}") from None
    found = certified(client.getpeercert())
    if found != node:
        raise ConfigError(
            f"{path} is for {found or 'no node'}, but this node is {node}; `accordant certs node` "
            "creates certificates"
        )


class Alerting(ssl.SSLContext):
    """Stands for `context` on one accepted socket, and sends the alert of a failed handshake.

    asyncio and uvloop close the socket without it, so the other end could not tell a rejected
    certificate from a node that is stopping.
    """

    def __new__(cls, context: ssl.SSLContext, accepted: socket.socket) -> Self:
        """Create an empty context; only `wrap_bio` is used."""
        return super().__new__(cls, ssl.PROTOCOL_TLS_SERVER)

    def __init__(self, context: ssl.SSLContext, accepted: socket.socket) -> None:
        self._context, self._accepted = context, accepted

    def wrap_bio(
        self, incoming: ssl.MemoryBIO, outgoing: ssl.MemoryBIO, *more: Any, **options: Any
    ) -> ssl.SSLObject:
        """Return the server's end of the connection."""
        end: Any = self._context.wrap_bio(incoming, outgoing, *more, **options)
        handshake = end.do_handshake

        def do_handshake() -> None:
            try:
                handshake()
            except ssl.SSLError as error:
                if error.errno == ssl.SSL_ERROR_SSL:
                    with suppress(OSError):
                        self._accepted.send(outgoing.read())
                raise
            del end.do_handshake  # it is a reference cycle

        end.do_handshake = do_handshake
        return cast(ssl.SSLObject, end)


def rejection(error: BaseException | None) -> str | None:
    """Return why the other end has rejected this one's certificate, if `error` is such an alert."""
    found = _REJECTED.search(str(getattr(error, "reason", "")))
    if found is None:
        return None
    if found[1] == "CERTIFICATE_EXPIRED":
        return "it or its CA has expired; see `accordant certs renew`"
    if found[1] in ("UNKNOWN_CA", "DECRYPT_ERROR"):
        return "it is not signed by a CA that the node trusts"
    return f"{found[1].lower().replace('_', ' ')}; see the node's log"


def _load(path: Path, action: Any) -> None:
    try:
        action()
    except ssl.SSLError as error:
        raise ConfigError(f"{path} cannot be used: {error.reason or error}") from None
    except OSError as error:
        raise ConfigError(f"cannot read {path}: {error.strerror}") from None


def certified(certificate: Mapping[str, Any] | None) -> str | None:
    """Return the node that a peer's certificate is for, None if it is for none.

    `certificate` is as `SSLSocket.getpeercert` returns it.
    """
    names = (certificate or {}).get("subjectAltName", ())
    nodes = [
        value.removeprefix(NODE_URI)
        for kind, value in names
        if kind == "URI" and value.startswith(NODE_URI)
    ]
    return nodes[0] if len(nodes) == 1 else None


def holder(certificate: Mapping[str, Any] | None) -> tuple[str, str] | tuple[None, None]:
    """Return the kind of a certificate and the name in it, if it has exactly one of each."""
    found = [
        (kind, value.removeprefix(prefix))
        for form, value in (certificate or {}).get("subjectAltName", ())
        for kind, prefix in ((NODE, NODE_URI), (CLIENT, CLIENT_URI), (ADMIN, ADMIN_URI))
        if form == "URI" and value.startswith(prefix)
    ]
    return found[0] if len(found) == 1 else (None, None)


def is_loopback(address: Address) -> bool:
    """Whether nobody but this machine can reach what listens at the address."""
    if address.host == "localhost":
        return True
    try:
        return ipaddress.ip_address(address.host).is_loopback
    except ValueError:
        return False
