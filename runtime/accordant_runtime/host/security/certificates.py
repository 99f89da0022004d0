"""Makes certificates: an authority for a cluster, and what its nodes and clients show each other.

All keys are ECDSA P-256. A node's certificate names the node in a URI, which its peers check, and
the host names and addresses at which clients find it, which clients check. A client's certificate
has a URI of another kind, so that it never passes for a node's. None outlives its CA. Only
`renew` replaces a file, and it keeps the key.
"""

import datetime
import ipaddress
import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from accordant_common.errors import AccordantError
from accordant_common.files import rewrite
from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.types import CertificatePublicKeyTypes
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from accordant_runtime.host.config import TlsFiles
from accordant_runtime.host.security.tls import ADMIN_URI, CLIENT_URI, NODE_URI

AUTHORITY: Final = "ca"
DEFAULT_HOSTS: Final = ("localhost", "127.0.0.1", "::1")
DEFAULT_DAYS: Final = 3650

_LATEST: Final = datetime.datetime(9999, 12, 31, tzinfo=datetime.UTC)
_NAME: Final = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,62}")
_HOST: Final = re.compile(r"[A-Za-z0-9_*]([A-Za-z0-9_.-]{0,251}[A-Za-z0-9_])?")


class CertificateError(AccordantError):
    """A certificate cannot be made; the message says why."""


def make_authority(directory: Path, *, days: int = DEFAULT_DAYS) -> TlsFiles:
    """Make a new authority in a directory: `ca.pem`, and `ca-key.pem`, which only signs others."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "accordant authority")])
    identifier = x509.SubjectKeyIdentifier.from_public_key(key.public_key())
    certificate = (
        _builder(name, key.public_key(), days, None)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_usage(signs=True), critical=True)
        .add_extension(identifier, critical=False)
        .sign(key, hashes.SHA256())
    )
    _write(directory, AUTHORITY, certificate, key)
    return TlsFiles(directory / f"{AUTHORITY}.pem", directory)


def make_node(
    directory: Path,
    node: str,
    *,
    hosts: Sequence[str] = DEFAULT_HOSTS,
    days: int = DEFAULT_DAYS,
) -> None:
    """Make the certificate of a node, signed by the authority in the same directory.

    `hosts` are the names and IP addresses at which clients reach it.
    """
    names = [x509.UniformResourceIdentifier(NODE_URI + _checked(node)), *map(_host, hosts)]
    _signed(
        directory,
        node,
        names,
        [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH],
        days,
    )


def make_client(directory: Path, name: str, *, days: int = DEFAULT_DAYS) -> None:
    """Make the certificate of a client, signed by the authority in the same directory.

    Its files are called after the client, as a node's are: no two of them have the same name.
    """
    names = [x509.UniformResourceIdentifier(CLIENT_URI + _checked(name))]
    _signed(directory, name, names, [ExtendedKeyUsageOID.CLIENT_AUTH], days)


def make_admin(directory: Path, name: str, *, days: int = DEFAULT_DAYS) -> None:
    """Make the certificate of an administrator: a client that may ask nodes for any operation."""
    names = [x509.UniformResourceIdentifier(ADMIN_URI + _checked(name))]
    _signed(directory, name, names, [ExtendedKeyUsageOID.CLIENT_AUTH], days)


def renew(directory: Path, name: str, *, days: int = DEFAULT_DAYS) -> None:
    """Replace `name`.pem by a certificate that differs only in its serial number and period.

    The key stays, so one file changes. A renewed CA (`ca`) still verifies what it signed before.
    """
    authority, key = _authority(directory)
    path = directory / f"{name if name == AUTHORITY else _checked(name)}.pem"
    found = _certificates(path)
    old = authority if name == AUTHORITY else found[0]
    if not is_issuer(authority, old):
        raise CertificateError(f"{path} was not signed by the CA in {directory}")
    issuer = None if old is authority else authority
    builder = _builder(old.subject, old.public_key(), days, issuer)
    for extension in old.extensions:
        builder = builder.add_extension(extension.value, extension.critical)
    found[found.index(old)] = builder.sign(key, hashes.SHA256())
    try:
        rewrite(path, b"".join(one.public_bytes(serialization.Encoding.PEM) for one in found))
    except OSError as error:
        raise CertificateError(f"cannot write {path}: {error.strerror}") from None


def expiry(directory: Path, name: str) -> datetime.datetime:
    """Return when the certificate `name`.pem expires."""
    if name == AUTHORITY:
        return _authority(directory)[0].not_valid_after_utc
    return _certificates(directory / f"{name}.pem")[0].not_valid_after_utc


def is_issuer(authority: x509.Certificate, certificate: x509.Certificate) -> bool:
    """Whether `authority` has signed `certificate`."""
    try:
        certificate.verify_directly_issued_by(authority)
    except ValueError, TypeError, InvalidSignature, UnsupportedAlgorithm:
        return False
    return True


def _signed(
    directory: Path,
    name: str,
    names: Sequence[x509.GeneralName],
    purposes: list[x509.ObjectIdentifier],
    days: int,
) -> None:
    authority, authority_key = _authority(directory)
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
    identifier = x509.AuthorityKeyIdentifier.from_issuer_public_key(authority_key.public_key())
    certificate = (
        _builder(subject, key.public_key(), days, authority)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_usage(signs=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage(purposes), critical=False)
        .add_extension(x509.SubjectAlternativeName(names), critical=False)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(identifier, critical=False)
        .sign(authority_key, hashes.SHA256())
    )
    _write(directory, name, certificate, key)


def _builder(
    subject: x509.Name, key: CertificatePublicKeyTypes, days: int, issuer: x509.Certificate | None
) -> x509.CertificateBuilder:
    """Begin a certificate that ends with its `issuer` at the latest; None is self-signed."""
    now = datetime.datetime.now(datetime.UTC)
    limit = _LATEST if issuer is None else issuer.not_valid_after_utc
    if limit <= now:
        raise CertificateError(
            f"the CA expired on {limit:%Y-%m-%d}; `accordant certs renew DIRECTORY ca` extends it"
        )
    end = min(limit, now + datetime.timedelta(days=min(days, (_LATEST - now).days)))
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(subject if issuer is None else issuer.subject)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(hours=1))  # clocks differ
        .not_valid_after(end)
    )


def _usage(*, signs: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not signs,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=signs,
        crl_sign=signs,
        encipher_only=False,
        decipher_only=False,
    )


def _checked(name: str) -> str:
    if not _NAME.fullmatch(name) or name == AUTHORITY:
        raise CertificateError(f"`{name}` cannot be the name of a node or client")
    return name


def _host(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host))
    except ValueError:
        if not _HOST.fullmatch(host):
            raise CertificateError(f"`{host}` is not a host name or IP address") from None
        return x509.DNSName(host)


def _certificates(path: Path) -> list[x509.Certificate]:
    try:
        return x509.load_pem_x509_certificates(path.read_bytes())
    except OSError as error:
        raise CertificateError(f"cannot read {path}: {error.strerror}") from None
    except ValueError:
        raise CertificateError(f"{path} is not a certificate in PEM format") from None


def _authority(directory: Path) -> tuple[x509.Certificate, ec.EllipticCurvePrivateKey]:
    """Return the CA that signs. While a CA is replaced, `ca.pem` holds others too."""
    try:
        trusted = x509.load_pem_x509_certificates((directory / f"{AUTHORITY}.pem").read_bytes())
        key = serialization.load_pem_private_key(
            (directory / f"{AUTHORITY}-key.pem").read_bytes(), password=None
        )
    except OSError as error:
        raise CertificateError(
            f"cannot read {error.filename}: {error.strerror}; `accordant certs init` creates the "
            "certificate authority"
        ) from None
    except (ValueError, TypeError) as error:  # the second, if the key is encrypted
        raise CertificateError(
            f"the certificate authority in {directory} cannot be used: {error}"
        ) from None
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise CertificateError(
            f"{directory / f'{AUTHORITY}-key.pem'} is not a key created by `certs init`"
        )
    own = [certificate for certificate in trusted if certificate.public_key() == key.public_key()]
    if not own:
        raise CertificateError(f"{AUTHORITY}-key.pem in {directory} does not match {AUTHORITY}.pem")
    return max(own, key=lambda certificate: certificate.not_valid_after_utc), key


def _write(
    directory: Path, name: str, certificate: x509.Certificate, key: ec.EllipticCurvePrivateKey
) -> None:
    """Write key and certificate, both new files; only their owner may read the key."""
    files = {
        directory / f"{name}-key.pem": (
            0o600,
            key.private_bytes(
                serialization.Encoding.PEM,
                serialization.PrivateFormat.PKCS8,
                serialization.NoEncryption(),
            ),
        ),
        directory / f"{name}.pem": (
            0o644,
            certificate.public_bytes(serialization.Encoding.PEM),
        ),
    }
    for path in files:
        if os.path.lexists(path):
            raise CertificateError(f"{path} exists; nothing is overwritten")
    try:
        directory.mkdir(parents=True, exist_ok=True)
        for path, (mode, data) in files.items():
            with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "wb") as file:
                file.write(data)
    except FileExistsError:
        raise CertificateError(f"{path} exists; nothing is overwritten") from None
    except OSError as error:
        raise CertificateError(f"cannot write {path}: {error.strerror}") from None
