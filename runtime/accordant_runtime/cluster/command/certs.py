"""`accordant certs`: an authority, and certificates for nodes and clients."""

import argparse
import json
import shlex
import sys
from collections.abc import Iterator
from datetime import UTC, datetime

from accordant_common.command_line.spelling import spelled

from accordant_runtime.host.security.certificates import (
    AUTHORITY,
    expiry,
    make_admin,
    make_authority,
    make_client,
    make_node,
    renew,
)


def run(options: argparse.Namespace) -> int:
    """Make what was asked for; return 0. Raises `CertificateError`."""
    make = {"init": _init, "node": _node, "client": _client, "admin": _client, "renew": _renew}
    made: list[dict[str, object]] = []
    try:
        for name, text in make[options.what](options):
            if options.json:
                made.append(_fields(options, name))
            else:
                print(f"{options.directory / f'{name}.pem'}: {text}")
                _note_limit(options, name)
    finally:  # the files before a failure have been written
        if made:
            print(json.dumps(made, indent=2))
    return 0


def _init(options: argparse.Namespace) -> Iterator[tuple[str, str]]:
    """Yield the name of each certificate that is written, and what to say of it; as the next do."""
    make_authority(options.directory, days=options.days)
    text = (
        f"the CA certificate, for all nodes and clients\n{options.directory / 'ca-key.pem'}: the "
        "CA's private key; no node needs it, so store it separately"
    )
    yield AUTHORITY, text


def _node(options: argparse.Namespace) -> Iterator[tuple[str, str]]:
    for name in options.names:
        hosts = {"hosts": options.host} if options.host else {}
        make_node(options.directory, name, days=options.days, **hosts)
        yield name, f"the certificate of node {name}"


def _client(options: argparse.Namespace) -> Iterator[tuple[str, str]]:
    make = make_admin if options.what == "admin" else make_client
    for name in options.names:
        make(options.directory, name, days=options.days)
        yield name, f"the certificate of {options.what} {name}"


def _renew(options: argparse.Namespace) -> Iterator[tuple[str, str]]:
    before = expiry(options.directory, AUTHORITY)
    for name in sorted(options.names, key=lambda name: name != AUTHORITY):  # it limits the others
        renew(options.directory, name, days=options.days)
        end = expiry(options.directory, name)
        yield name, f"renewed until {end:%Y-%m-%d}"
        if name == AUTHORITY and end < before:
            days = (before - datetime.now(UTC)).days + 1
            undo = spelled(f"certs renew {shlex.quote(str(options.directory))} ca --days {days}")
            print(
                f"warning: the CA was valid until {before:%Y-%m-%d}; every certificate that it has "
                f"signed now stops working on {end:%Y-%m-%d} at the latest. To undo this, run "
                f"`{undo}`",
                file=sys.stderr,
            )


def _fields(options: argparse.Namespace, name: str) -> dict[str, object]:
    return {
        "name": name,
        "certificate": str(options.directory / f"{name}.pem"),
        "key": str(options.directory / f"{name}-key.pem"),
        "expires": expiry(options.directory, name).isoformat(),
        "limited_by_ca": _is_limited(options, name),
    }


def _is_limited(options: argparse.Namespace, name: str) -> bool:
    """Whether the CA's expiry has taken more than a day off a certificate."""
    left = expiry(options.directory, name) - datetime.now(UTC)
    return name != AUTHORITY and bool(left.days < options.days - 1)


def _note_limit(options: argparse.Namespace, name: str) -> None:
    if _is_limited(options, name):
        end = expiry(options.directory, name)
        command = spelled(f"certs renew {options.directory} ca {name}")
        print(f"  note: it expires with the CA, on {end:%Y-%m-%d}; `{command}` extends both")
