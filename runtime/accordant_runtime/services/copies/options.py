"""The subcommands and options of `accordant copies`, and those that other commands share."""

from argparse import ArgumentParser
from typing import Final

FLAG: Final = "--accept-unclear"

DETACH: Final = "make copies of all the databases a system of their own"
CONFIRM: Final = "record that these databases are the originals"


def add_flag(parser: ArgumentParser) -> None:
    """Let a command be confirmed without a terminal."""
    summary = "act even if it is unclear which databases are copies"
    parser.add_argument(FLAG, action="store_true", help=summary)


def add_options(parser: ArgumentParser) -> None:
    """Give a parser the description and the subcommands."""
    parser.description = (
        "Tell copies of a spec's services from their originals. Exit code 0: done; 2: refused, or "
        "invalid input."
    )
    commands = parser.add_subparsers(required=True, metavar="COMMAND", dest="command")
    for name, summary in ("detach", DETACH), ("confirm", CONFIRM):
        command = commands.add_parser(name, help=summary, description=f"{summary.capitalize()}.")
        command.add_argument("module", help="the generated module that the nodes run")
        command.add_argument(
            "--service",
            action="append",
            required=True,
            metavar="NAME=URL",
            help="once for each service and group, such as Store.a, other than adapters",
        )
        command.add_argument("--json", action="store_true", help="print the result as JSON")
        add_flag(command)
