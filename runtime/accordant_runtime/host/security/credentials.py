"""A running node's certificates: reloading them, and reporting when they expire."""

import asyncio
import ssl
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final, NamedTuple

from prometheus_client.core import GaugeMetricFamily, Metric
lazy from cryptography import x509

from accordant_runtime.contract import NodeId
from accordant_runtime.host.config import ConfigError, TlsFiles
from accordant_runtime.host.security.tls import check_certificate, configured
lazy from accordant_runtime.host.security.certificates import AUTHORITY, is_issuer

NOTICE: Final = 30 * 86400.0
"""Seconds before expiry at which warnings begin, or a third of the lifetime if that is less."""
CHECK_SECONDS: Final = 3600.0


class _Replaceable(ssl.SSLContext):
    """A context that hands new connections to its `successor`, once it has one.

    Servers keep the context that they were started with, and a context cannot forget a CA.
    """

    successor: ssl.SSLContext | None = None

    def wrap_bio(self, *arguments: Any, **options: Any) -> ssl.SSLObject:
        return ssl.SSLContext.wrap_bio(self.successor or self, *arguments, **options)

    def wrap_socket(self, *arguments: Any, **options: Any) -> ssl.SSLSocket:
        return ssl.SSLContext.wrap_socket(self.successor or self, *arguments, **options)


class _Validity(NamedTuple):
    """The file of a certificate, its name for `certs renew`, and its period in Unix time."""

    path: Path
    name: str
    start: float
    end: float


class Credentials:
    """The contexts with which a node listens, dials and serves its application's clients.

    Raises `ConfigError` if the files cannot be used.
    """

    def __init__(self, files: TlsFiles, node: NodeId, logger: Any) -> None:
        self._files, self._node, self._logger = files, node, logger
        self._contents = self._read()
        self.server, self.dial, self.clients = self._contexts()
        self._periods = self._parse()
        self._alarm: asyncio.TimerHandle | None = None

    def _read(self) -> list[bytes] | None:
        files, node = self._files, self._node
        try:
            return [p.read_bytes() for p in (files.ca, files.certificate(node), files.key(node))]
        except OSError:
            return None  # `_contexts` reports it

    def _contexts(self) -> tuple[_Replaceable, _Replaceable, _Replaceable]:
        server, dial, clients = (
            configured(_Replaceable(side), self._files, self._node)
            for side in (ssl.PROTOCOL_TLS_SERVER, ssl.PROTOCOL_TLS_CLIENT, ssl.PROTOCOL_TLS_SERVER)
        )
        check_certificate(self._files, self._node, server, dial)
        return server, dial, clients

    def _parse(self) -> dict[str, _Validity]:
        """Return the periods of the node's certificate and of the CA that has issued it."""

        def validity(path: Path, name: str, certificate: x509.Certificate) -> _Validity:
            start, end = certificate.not_valid_before_utc, certificate.not_valid_after_utc
            return _Validity(path, name, start.timestamp(), end.timestamp())

        ca, own = self._files.ca, self._files.certificate(self._node)
        try:
            trusted, chain = map(x509.load_pem_x509_certificates, (self._contents or [b""] * 2)[:2])
        except ValueError as error:  # OpenSSL accepts more formats
            self._logger.warning("certificate expiry unknown", reason=str(error))
            return {}
        links = [validity(own, self._node, link) for link in chain]
        periods = {"node": min(links, key=lambda period: period.end)}
        roots = [root for root in trusted if any(is_issuer(root, link) for link in chain)]
        if roots:
            latest = max(roots, key=lambda root: root.not_valid_after_utc)
            periods["ca"] = validity(ca, AUTHORITY, latest)
        return periods

    def reload(self) -> bool:
        """Use changed files for new connections. If they are unusable, log why and return False."""
        contents = self._read()
        if contents is not None and contents == self._contents:
            return True
        try:
            contexts = self._contexts()
        except ConfigError as error:
            effect = "the node keeps its previous certificates"
            self._logger.error("certificates ignored", reason=str(error), effect=effect)
            return False
        self.server.successor, self.dial.successor, self.clients.successor = contexts
        self._contents = contents
        self._periods = self._parse()
        self._logger.info("certificates reloaded")
        self.watch()
        return True

    def watch(self) -> None:
        """Log certificates that are near their expiry or past it, now and every hour."""
        self.close()
        self._alarm = asyncio.get_running_loop().call_later(CHECK_SECONDS, self.watch)
        for path, name, start, end in self._periods.values():
            left = end - time.time()
            if left < min(NOTICE, (end - start) / 3):
                log = self._logger.warning if left > 0 else self._logger.error
                log(
                    "certificate expires soon" if left > 0 else "certificate has expired",
                    file=str(path),
                    expires=datetime.fromtimestamp(end, UTC).isoformat(),
                    advice=f"run `accordant certs renew DIRECTORY {name}` where the CA's key is, "
                    "copy the file here, and send `accordant node` SIGHUP or call `host.reload()`",
                )

    def close(self) -> None:
        """Stop watching."""
        if self._alarm is not None:
            self._alarm.cancel()

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics, for a registry."""
        expiry = GaugeMetricFamily(
            "accordant_certificate_expiry_timestamp_seconds",
            "Unix time at which a certificate in use expires. The label is node or ca.",
            labels=["certificate"],
        )
        for kind, period in self._periods.items():
            expiry.add_metric([kind], period.end)
        yield expiry
