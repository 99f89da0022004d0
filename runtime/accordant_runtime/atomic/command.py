"""The commands that sweep, and list what is in doubt."""

from __future__ import annotations

import argparse
import logging
import signal
import sys
import time
from collections.abc import Sequence
from contextlib import closing
from typing import Final, NoReturn

from accordant_common.errors import without_passwords

from accordant_runtime.atomic import names
from accordant_runtime.atomic.databases import GRACE, RETENTION, Databases
from accordant_runtime.atomic.errors import Unavailable, UsageError
from accordant_runtime.atomic.log import Log

_UNAVAILABLE: Final = 1
_BAD_INPUT: Final = 2
_INTERRUPTED: Final = 130


class _Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        super().error(without_passwords(message))


def _parser() -> argparse.ArgumentParser:
    parser = _Parser(
        prog="python -m accordant_runtime.atomic",
        description="Look after transactions that commit across PostgreSQL databases.",
    )
    parser.set_defaults(grace=GRACE, retention=RETENTION)
    commands = parser.add_subparsers(required=True, metavar="COMMAND")

    def add(name: str, summary: str) -> argparse.ArgumentParser:
        command = commands.add_parser(name, help=summary, description=summary)
        command.add_argument(
            "databases", nargs="+", metavar="NAME=URL", help="as the application names them"
        )
        command.add_argument(
            "--decisions", required=True, metavar="URL", help="the database of the decisions"
        )
        return command

    add("in-doubt", "list the prepared branches, and since when").set_defaults(run=_list)
    sweep = add("sweep", "finish the transactions of dead processes, and purge old decisions")
    sweep.set_defaults(run=_sweep)
    for option, default, summary in (
        ("--grace", GRACE, "spare younger branches (default: %(default)g)"),
        ("--retention", RETENTION, "keep younger decisions (default: %(default)g)"),
        ("--every", None, "keep sweeping, with this pause (default: sweep once)"),
    ):
        sweep.add_argument(option, type=float, default=default, metavar="SECONDS", help=summary)
    return parser


def _urls(arguments: Sequence[str]) -> dict[str, str]:
    urls = {}
    for position, argument in enumerate(arguments, 1):
        name, equals, url = argument.partition("=")
        if not equals or not names.DATABASE.fullmatch(name):
            raise UsageError(
                f"give database {position} as NAME=URL, with the name that the application uses"
            )
        if name in urls:
            raise UsageError(f"the database `{name}` is given twice")
        urls[name] = url
    return urls


def _compare_names(options: argparse.Namespace) -> bool:
    """Report where the given names differ from the recorded ones; return whether they cover all.

    That is no error, since each database may have its own sweeper, and a new one has no record.
    """
    given = _urls(options.databases)
    with closing(Log(options.decisions, may_create=False)) as log:
        recorded = log.identities()
    covered = {identity: name for name, identity in recorded.items() if name in given}
    for name in given:
        if name not in recorded:
            print(f"warning: no application has used the name `{name}`", file=sys.stderr)
    for name, identity in recorded.items():
        if name in given:
            continue
        advice = f"add {name}=URL"
        if identity in covered:
            advice = (
                f"it is another name for `{covered[identity]}`, or a clone of it. If no "
                "application uses that name, delete its row from prepared_commit__sites"
            )
        print(f"warning: the database `{name}` is not given; {advice}", file=sys.stderr)
    return all(identity in covered for identity in recorded.values())


def _list(databases: Databases, options: argparse.Namespace) -> None:
    """List all that can be reached, since this is needed most while a server is down."""
    is_complete = _compare_names(options)
    branches = []
    failures = []
    for name in _urls(options.databases):
        try:
            branches += databases.in_doubt(name)
        except Unavailable as error:
            failures.append(str(error))
    for branch in branches:
        since = f"{branch.since:%Y-%m-%d %H:%M:%S} UTC ({branch.age.total_seconds():.0f} s)"
        print(f"{branch.database}: {branch.id} is in doubt since {since}")
    if failures:
        raise Unavailable("\n".join(dict.fromkeys(failures)))
    if not branches:
        given = ", ".join(_urls(options.databases))
        print("nothing is in doubt" if is_complete else f"no branch is in doubt in {given}")


def _sweep(databases: Databases, options: argparse.Namespace) -> None:
    if options.every is None:
        _compare_names(options)
        databases.sweep()
        return
    sweeping = databases.sweeping(options.every)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    try:
        _compare_names(options)
        databases.sweep()  # a wrong URL or name ends the command here
    except Unavailable as error:
        print(error, file=sys.stderr)
    with sweeping:
        while True:
            time.sleep(3600)


def main(arguments: Sequence[str] | None = None) -> int:
    """Run a command, and return its exit code."""
    options = _parser().parse_args(arguments)
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    try:
        with Databases(
            _urls(options.databases),
            decisions=options.decisions,
            grace=options.grace,
            retention=options.retention,
            create=False,
        ) as databases:
            options.run(databases, options)
    except UsageError as error:
        print(error, file=sys.stderr)
        return _BAD_INPUT
    except Unavailable as error:
        print(error, file=sys.stderr)
        return _UNAVAILABLE
    except KeyboardInterrupt:
        return _INTERRUPTED
    return 0
