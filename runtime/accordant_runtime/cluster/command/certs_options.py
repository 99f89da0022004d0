"""The options of `accordant certs`."""

from pathlib import Path

from accordant_common.command_line.parser import Parser


def add_options(parser: Parser) -> None:
    """Give a parser the description and the subcommands."""
    parser.description = "Create TLS certificates. Only `renew` replaces existing files."
    kinds = parser.add_subparsers(required=True, metavar="WHAT", dest="what")
    for what, text, several in (
        ("init", "create a certificate authority (CA): ca.pem and ca-key.pem", None),
        ("node", "create node certificates, signed by the CA", "NODE"),
        ("client", "create client certificates, signed by the CA", "CLIENT"),
        ("admin", "create administrator certificates, signed by the CA", "ADMIN"),
        ("renew", "extend certificates, keeping their keys; `ca` names the CA", "NAME"),
    ):
        kind = kinds.add_parser(what, help=text, description=text[0].upper() + text[1:] + ".")
        kind.add_argument("directory", type=Path, metavar="DIRECTORY")
        if several is not None:
            kind.add_argument("names", nargs="+", metavar=several)
        if what == "node":
            kind.add_argument(
                "--host",
                action="append",
                default=[],
                metavar="HOST",
                help="a host name or address that clients connect to (default: loopback)",
            )
        kind.flag("--json", "print the certificates as JSON")
        kind.count("--days", "validity period in days (default 3650)", 3650)
