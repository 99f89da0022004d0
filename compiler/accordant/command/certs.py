"""`accordant certs`: an authority, and certificates for nodes and clients."""

from __future__ import annotations

import argparse
from collections.abc import Callable

from accordant_runtime.host.certificates import (
    CertificateError,
    make_admin,
    make_authority,
    make_client,
    make_node,
)

from accordant.errors import UsageError


def run(options: argparse.Namespace) -> int:
    """Make what was asked for; return 0."""
    make: Callable[[argparse.Namespace], None] = {
        "init": _init,
        "node": _node,
        "client": _client,
        "admin": _client,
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


def _client(options: argparse.Namespace) -> None:
    make = make_admin if options.what == "admin" else make_client
    for name in options.names:
        make(options.directory, name, days=options.days)
        print(f"{options.directory / f'{name}.pem'}: the certificate of {options.what} {name}")
