"""The options of the command. This module is cheap to import: every command's parser needs it."""

import re
from argparse import ArgumentParser, ArgumentTypeError, BooleanOptionalAction
from collections.abc import Callable
from pathlib import Path
from typing import Final

from accordant_common.command_line.groups import COMMON

DESCRIPTION: Final = (
    "Run a node until SIGTERM. Exit code 0: stopped; 1: the node failed; 2: a file, an "
    "address or the data directory is unusable."
)
GROUPS: Final = {
    COMMON: "--id --cluster --data --service --app --setting",
    "without a cluster file": "--role --constant --metrics",
    "services and tasks": (
        "--call-timeout --stop-timeout --submissions --no-submissions --versions"
    ),
    "network": "--serve-clients --insecure-listen --outbox-limit",
    "logs and traces": "--log-level --trace --show-keys",
    "new nodes": "--init --join",
    "upgrades": "--rollback --unproved-upgrade --accept-violation --spec",
    "recovery": "--restore --force-new-cluster --rebind --stop-on-older-state --accept-unclear",
}
"""The groups of the help. They include the options that only `accordant node` has."""

_APPLICATIONS: Final = {"kv": "accordant_runtime.kv.service:application"}


def add_options(parser: ArgumentParser, module: Callable[[str], Path] = Path) -> None:
    """Add the options that need no compiler. `module` parses the argument MODULE."""
    add = parser.add_argument

    def flag(name: str, help: str) -> None:
        add(name, action="store_true", help=help)

    def path(name: str, metavar: str, help: str) -> None:
        add(name, type=Path, metavar=metavar, help=help)

    add("module", type=module, metavar="MODULE")
    add("--id", metavar="NODE", help="the node's name, as in the cluster file")
    path("--cluster", "FILE", "the cluster file; a role that only calls services needs none")
    path(
        "--data",
        "DIRECTORY",
        "the node's data directory; a node that has no durable state and no peers needs neither "
        "--data nor --id",
    )
    add(
        "--service",
        type=_pair,
        action="append",
        metavar="NAME=URL",
        help="where a service runs, as in Store=sqlite:///shop.db; for its group `a`, write "
        "Store.a=URL (repeatable; default: as in the cluster file)",
    )
    add(
        "--call-timeout",
        type=_positive,
        metavar="SECONDS",
        help="time after which the outcome of a call to a service is unknown (default 5)",
    )
    add(
        "--rebind",
        type=_pair,
        action="append",
        metavar="NAME=INSTANCE",
        help="accept that a service's URL now leads to a different database. INSTANCE is the id of "
        "the old data, which the node shows when it refuses to start. For a lost table of "
        "submitted requests or of versions, it also shows the NAME. This moves no data "
        "(repeatable)",
    )
    add(
        "--setting",
        type=_pair,
        action="append",
        metavar="NAME=NUMBER",
        help="this node's value for a setting of the spec (repeatable)",
    )
    add(
        "--stop-on-older-state",
        action=BooleanOptionalAction,
        default=True,
        help="stop if a service has gone back to an older state (the default); to accept the loss "
        "after a restore from a backup, start the node once with --no-stop-on-older-state",
    )
    flag("--accept-unclear", "use a service even if it is unclear whether its database is a copy")
    add(
        "--stop-timeout",
        type=_seconds,
        metavar="SECONDS",
        help="time for which running tasks may continue after SIGTERM (default 5)",
    )
    add(
        "--submissions",
        metavar="URL",
        help="the database in which `submit` stores requests (default: the database of the role's "
        "first service that runs on SQLite or PostgreSQL)",
    )
    flag("--no-submissions", "run no submitted requests, and create no table for them")
    add(
        "--versions",
        metavar="URL",
        help="the database that records which versions of the spec may call adapters; needed if "
        "the nodes share no other service or database",
    )
    flag(
        "--show-keys",
        "show the `by` keys of tasks in logs and metrics; they can contain your users' data",
    )
    add("--role", metavar="ROLE", help="the node's role, if there is no cluster file")
    add(
        "--constant",
        type=_pair,
        action="append",
        metavar="NAME=JSON",
        help="a constant or parameter, if there is no cluster file (repeatable)",
    )
    add("--metrics", metavar="HOST:PORT", help="serve metrics here, if there is no cluster file")
    add(
        "--app",
        type=lambda text: _APPLICATIONS.get(text, text),
        metavar="MODULE:FACTORY",
        help="the function that creates the node's application; on Raft, `kv` runs the key-value "
        "store, and `service:MODULE:SERVICE` runs a spec's service",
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
        help="keep up to N MiB of unacknowledged fifo and reliable messages for each peer "
        "(default 256)",
    )
    flag(
        "--join", "if the node has no data yet, join the running cluster; never start a new cluster"
    )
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


def _pair(text: str) -> tuple[str, str]:
    name, equals, value = text.partition("=")
    if not equals or not re.fullmatch(
        r"(?!\d)\w+(\.[\w-]+)?", name
    ):  # the text may have a password
        raise ArgumentTypeError("needs a name, `=` and a value")
    return name, value


def _seconds(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        raise ArgumentTypeError(f"`{text}` is not a number of seconds") from None


def _positive(text: str) -> int:
    try:
        value = int(text)
    except ValueError:
        raise ArgumentTypeError(f"`{text}` is not a whole number") from None
    if value < 1:
        raise ArgumentTypeError("must be at least 1")
    return value
