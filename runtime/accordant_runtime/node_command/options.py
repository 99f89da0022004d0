"""The options of the command. This module is cheap to import: every command's parser needs it."""

from __future__ import annotations

from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Callable
from pathlib import Path
from typing import Final

DESCRIPTION: Final = (
    "Run a node until SIGTERM. Exit code 0: stopped; 1: the node failed; 2: a file, an "
    "address or the data directory is unusable."
)
_APPLICATIONS: Final = {"kv": "accordant_runtime.kv.service:application"}


def add_options(parser: ArgumentParser, module: Callable[[str], Path] = Path) -> None:
    """Add the options that need no compiler. `module` parses the argument MODULE."""
    add = parser.add_argument

    def flag(name: str, help: str) -> None:
        add(name, action="store_true", help=help)

    def path(name: str, metavar: str, help: str, required: bool = False) -> None:
        add(name, type=Path, required=required, metavar=metavar, help=help)

    add("module", type=module, metavar="MODULE")
    add("--id", required=True, metavar="NODE", help="the node's name in the cluster file")
    path("--cluster", "FILE", "the cluster file", required=True)
    path("--data", "DIRECTORY", "the node's data directory", required=True)
    add(
        "--app",
        type=lambda text: _APPLICATIONS.get(text, text),
        metavar="MODULE:FACTORY",
        help="the factory of the node's application; `kv` is the key-value store",
    )
    path("--trace", "FILE", "append every step to this trace file")
    add(
        "--log-level",
        choices=("debug", "info", "warning", "error"),
        default="info",
        help="log level for standard error (default info)",
    )
    flag(
        "--insecure-listen",
        "allow listening without TLS on an address that other machines can reach",
    )
    flag("--serve-clients", "let holders of client certificates make requests and see outputs")
    add(
        "--outbox-limit",
        type=_positive,
        metavar="N",
        help="MiB of unacknowledged fifo and reliable messages per peer (default 256)",
    )
    flag("--join", "without data, join the running cluster, and never found a new one")
    flag("--init", "initialize the data directory of a new node, and exit")
    flag("--rollback", "convert the data back to the previous version of the spec, and exit")
    path(
        "--restore",
        "BACKUP",
        "create --data from a backup, as the only voter of a new Raft cluster, and exit",
    )
    path(
        "--force-new-cluster",
        "DIRECTORY",
        "create --data from this surviving data directory, as the only voter of a new Raft "
        "cluster, and exit; acknowledged writes may be lost",
    )


def _positive(text: str) -> int:
    try:
        value = int(text)
    except ValueError:
        raise ArgumentTypeError(f"`{text}` is not a whole number") from None
    if value < 1:
        raise ArgumentTypeError("must be at least 1")
    return value
