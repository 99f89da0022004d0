"""The options of `accordant members`."""

from __future__ import annotations

import argparse
from collections.abc import Callable
from pathlib import Path

from accordant.command.arguments import Parser
from accordant.options.kinds import seconds

_COMMANDS = (
    ("list", "show all nodes that are or were members"),
    ("add", "wait for a node that was started with --join; in Raft, make it a voter"),
    ("promote", "in Raft, give a vote to a non-voting node, once it has caught up"),
    ("remove", "remove a node for ever; it stops if it is running"),
    ("replace", "add the node NEW, which was started with --join, and remove OLD"),
    ("transfer", "in Raft, hand leadership to this node, which must be a voter"),
)


def add_members(
    commands: argparse._SubParsersAction[Parser], run: Callable[[argparse.Namespace], int]
) -> None:
    """Add `members` to the commands of a parser."""
    parser = commands.add_parser(
        "members",
        help="list and change the members of a running cluster",
        description=(
            "List or change the members of a cluster while it keeps running. Exit code 0: done; "
            "2: impossible or not permitted; 3: not done in time, and the command can be "
            "repeated."
        ),
    )
    kinds = parser.add_subparsers(
        required=True, metavar="WHAT", dest="what", parser_class=type(parser)
    )
    for what, text in _COMMANDS:
        kind = kinds.add_parser(what, help=text, description=text[0].upper() + text[1:] + ".")
        if what == "list":
            kind.flag("--json", "print the members as JSON")
        else:
            kind.add_argument("node", metavar="OLD" if what == "replace" else "NODE")
        if what == "replace":
            kind.add_argument("new", metavar="NEW")
        if what == "add":
            kind.flag("--learner", "in Raft, leave it a learner, which has no vote")
        kind.add_argument(
            "--cluster",
            type=Path,
            default=Path("cluster.toml"),
            metavar="FILE",
            help="a cluster file with at least one running node (default cluster.toml)",
        )
        administration_options(kind)
    parser.set_defaults(run=run)


def administration_options(parser: Parser) -> None:
    """Add the options for reaching a cluster as its administrator."""
    parser.add_argument(
        "--certificate",
        default="admin",
        metavar="ADMIN",
        help="under TLS, the name given to `accordant certs admin` (default admin)",
    )
    parser.add_argument(
        "--timeout",
        type=seconds,
        metavar="S",
        help="time limit in seconds (default: no overall limit, but 60 seconds for each stage)",
    )
