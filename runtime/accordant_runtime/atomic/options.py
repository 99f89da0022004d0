"""The subcommands and options of `accordant commit`."""

from argparse import SUPPRESS, ArgumentParser
from typing import Final

from accordant_runtime.atomic.defaults import GRACE, RETENTION
from accordant_runtime.services.copies.options import CONFIRM, DETACH, add_flag

_JSON: Final = "print the result as JSON"


def add_options(parser: ArgumentParser) -> None:
    """Give a parser the description and the subcommands."""
    parser.description = (
        "Look after transactions that commit across PostgreSQL databases. Exit code 0: done; "
        "1: a database is unavailable; 2: invalid input."
    )
    parser.set_defaults(grace=GRACE, retention=RETENTION)
    parser.add_argument("--json", action="store_true", help=_JSON)
    commands = parser.add_subparsers(required=True, metavar="COMMAND", dest="command")

    def add(name: str, summary: str) -> ArgumentParser:
        description = f"{summary[0].upper()}{summary[1:]}."
        command = commands.add_parser(name, help=summary, description=description)
        command.add_argument(
            "databases", nargs="+", metavar="NAME=URL", help="as the application names them"
        )
        command.add_argument(
            "--decisions", required=True, metavar="URL", help="the database of the decisions"
        )
        command.add_argument("--json", action="store_true", default=SUPPRESS, help=_JSON)
        return command

    add("in-doubt", "list the prepared branches, and since when")
    sweep = add("sweep", "finish the transactions of dead processes, and purge old decisions")
    for option, default, summary in (
        ("--grace", GRACE, "spare younger branches (default: %(default)g)"),
        ("--retention", RETENTION, "keep younger decisions (default: %(default)g)"),
        ("--every", None, "keep sweeping, with this pause (default: sweep once)"),
    ):
        sweep.add_argument(option, type=float, default=default, metavar="SECONDS", help=summary)
    add_flag(sweep)
    add_flag(add("detach", DETACH))
    add_flag(add("confirm", CONFIRM))
