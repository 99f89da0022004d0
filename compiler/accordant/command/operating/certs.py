"""`accordant certs`: an authority, and certificates for nodes and clients."""

from __future__ import annotations

import argparse
import shlex
import sys
from collections.abc import Callable
from datetime import UTC, datetime

from accordant_runtime.host.security.certificates import (
    AUTHORITY,
    CertificateError,
    expiry,
    make_admin,
    make_authority,
    make_client,
    make_node,
    renew,
)

from accordant.errors import UsageError


def run(options: argparse.Namespace) -> int:
    """Make what was asked for; return 0."""
    make: Callable[[argparse.Namespace], None] = {
        "init": _init,
        "node": _node,
        "client": _client,
        "admin": _client,
        "renew": _renew,
    }[options.what]
    try:
        make(options)
    except CertificateError as error:
        raise UsageError(str(error)) from None
    return 0


def _init(options: argparse.Namespace) -> None:
    files = make_authority(options.directory, days=options.days)
    print(f"{files.ca}: the CA certificate, for all nodes and clients")
    print(
        f"{options.directory / 'ca-key.pem'}: the CA's private key; no node needs it, so store it "
        "separately"
    )


def _node(options: argparse.Namespace) -> None:
    for name in options.names:
        hosts = {"hosts": options.host} if options.host else {}
        make_node(options.directory, name, days=options.days, **hosts)
        print(f"{options.directory / f'{name}.pem'}: the certificate of node {name}")
        _note_limit(options, name)


def _client(options: argparse.Namespace) -> None:
    make = make_admin if options.what == "admin" else make_client
    for name in options.names:
        make(options.directory, name, days=options.days)
        print(f"{options.directory / f'{name}.pem'}: the certificate of {options.what} {name}")
        _note_limit(options, name)


def _renew(options: argparse.Namespace) -> None:
    before = expiry(options.directory, AUTHORITY)
    for name in sorted(options.names, key=lambda name: name != AUTHORITY):  # it limits the others
        renew(options.directory, name, days=options.days)
        end = expiry(options.directory, name)
        print(f"{options.directory / f'{name}.pem'}: renewed until {end:%Y-%m-%d}")
        _note_limit(options, name)
        if name == AUTHORITY and end < before:
            days = (before - datetime.now(UTC)).days + 1
            print(
                f"warning: the CA was valid until {before:%Y-%m-%d}; every certificate that it has "
                f"signed now stops working on {end:%Y-%m-%d} at the latest. To undo this, run "
                f"`accordant certs renew {shlex.quote(str(options.directory))} ca --days {days}`",
                file=sys.stderr,
            )


def _note_limit(options: argparse.Namespace, name: str) -> None:
    """Say so if the CA's expiry has taken more than a day off a certificate."""
    end = expiry(options.directory, name)
    if name != AUTHORITY and (end - datetime.now(UTC)).days < options.days - 1:
        print(
            f"  note: it expires with the CA, on {end:%Y-%m-%d}; "
            f"`accordant certs renew {options.directory} ca {name}` extends both"
        )
