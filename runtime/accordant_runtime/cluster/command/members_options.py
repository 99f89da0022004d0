"""The options of `accordant members`."""

from pathlib import Path

from accordant_common.command_line.numbers import seconds
from accordant_common.command_line.parser import Parser

_COMMANDS = (
    ("list", "show all nodes that are or were members"),
    ("add", "wait for a node that was started with --join; in Raft, make it a voter"),
    ("promote", "in Raft, give a vote to a non-voting node, once it has caught up"),
    ("remove", "remove a node for ever; it stops if it is running"),
    ("replace", "add the node NEW, which was started with --join, and remove OLD"),
    ("transfer", "in Raft, hand leadership to this node, which must be a voter"),
)


def add_options(parser: Parser) -> None:
    """Give a parser the description and the subcommands."""
    parser.description = (
        "List or change the members of a cluster while it keeps running. Exit code 0: done; "
        "2: impossible or not permitted; 3: not done in time, and the command can be repeated."
    )
    kinds = parser.add_subparsers(required=True, metavar="WHAT", dest="what")
    for what, text in _COMMANDS:
        kind = kinds.add_parser(what, help=text, description=text[0].upper() + text[1:] + ".")
        if what == "list":
            kind.flag("--json", "print the members as JSON")
        else:
            kind.flag("--json", "print the result as JSON, and the steps on standard error")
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
