"""The subcommands and options of `accordant queue`."""

from argparse import SUPPRESS, ArgumentTypeError
from typing import Final

from accordant_common.command_line.numbers import seconds
from accordant_common.command_line.parser import Parser

_JSON: Final = "print the result as JSON"
_YEAR: Final = 365 * 24 * 3600


def _retention(text: str) -> float:
    """The range is that of the spec's setting, on which its claim `results_are_kept` rests."""
    value = seconds(text)
    if not 1 <= value <= _YEAR:
        raise ArgumentTypeError(f"must be from 1 to {_YEAR} seconds")
    return value


def add_options(parser: Parser) -> None:
    """Give a parser the description and the subcommands."""
    parser.description = (
        "Look after the bundled job queue, while its workers keep running. Exit code 0: done; 1: a "
        "given job is not a dead letter; 2: invalid input; 3: the database does not answer, and "
        "the command can be repeated."
    )
    parser.flag("--json", _JSON)
    commands = parser.add_subparsers(required=True, metavar="COMMAND", dest="command")

    def add(name: str, summary: str, more: str = "") -> Parser:
        description = f"{summary[0].upper()}{summary[1:]}. {more}".strip()
        command = commands.add_parser(name, help=summary, description=description)
        command.add_argument("url", metavar="URL", help="the URL of the service `Database`")
        command.add_argument(
            "--module",
            default="job_queue",
            metavar="MODULE",
            help="the module that the nodes run, if it is an earlier version or your own copy",
        )
        command.add_argument("--json", action="store_true", default=SUPPRESS, help=_JSON)
        return command

    add("status", "count the jobs in each state, and show the oldest waiting job")
    listing = add("list", "list the dead letters")
    listing.count("--limit", "the most dead letters to list (default: all)")
    listing.set_defaults(endless=True)
    retry = add("retry", "put dead letters back into the queue, with all their attempts")
    purge = add(
        "purge",
        "finish dead letters without running them again",
        "A dead letter may have been paid, so the queue needs to be told its outcome.",
    )
    purge.add_argument(
        "--outcome",
        required=True,
        metavar="OUTCOME",
        help="`paid` or `refused`: what became of these jobs, which `Query` will report",
    )
    for command in (retry, purge):
        command.add_argument("jobs", nargs="*", metavar="JOB", help="a job, as `list` prints it")
        command.flag("--all", "take all dead letters")
    prune = add("prune", "delete old finished jobs, as the request `Purge` does")
    prune.add_argument(
        "--retention",
        required=True,
        type=_retention,
        metavar="SECONDS",
        help="keep a finished job for this long after its last lease",
    )
    for command in (retry, purge, prune):
        command.seconds("--timeout", "give up after this long without progress (default 30)", 30.0)
