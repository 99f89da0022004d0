"""`accordant commit`: the commands that sweep, list what is in doubt, and look after copies."""

import argparse
import json
import logging
import signal
import sys
import time
from collections.abc import Sequence
from contextlib import closing
from functools import partial
from typing import Final, NoReturn

from accordant_common.command_line.failures import failure_fields
from accordant_common.command_line.progress import progress
from accordant_common.errors import without_passwords

from accordant_runtime.atomic import copies, names
from accordant_runtime.atomic.databases import Databases
from accordant_runtime.atomic.errors import Unavailable, UsageError
from accordant_runtime.atomic.log import Log
from accordant_runtime.atomic.options import add_options
from accordant_runtime.atomic.results import Branch, Outcome
from accordant_runtime.services.copies.decisions import Refused, require_acceptance

_UNAVAILABLE: Final = 1
_BAD_INPUT: Final = 2
_INTERRUPTED: Final = 130


type _Result = dict[str, object]
"""The fields for `--json`. A command fills them in as it goes, so they outlast a failure."""


class _Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        super().error(without_passwords(message))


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


def _list(databases: Databases, options: argparse.Namespace, result: _Result) -> None:
    """List all that can be reached, since this is needed most while a server is down."""
    branches = []
    failures = []
    with progress("listing branches"):
        is_complete = _compare_names(options)
        for name in _urls(options.databases):
            try:
                branches += databases.in_doubt(name)
            except Unavailable as error:
                failures.append(str(error))
    result["branches"] = [_fields(branch) for branch in branches]
    result["complete"] = is_complete and not failures
    if not options.json:
        for branch in branches:
            since = f"{branch.since:%Y-%m-%d %H:%M:%S} UTC ({branch.age.total_seconds():.0f} s)"
            print(f"{branch.database}: {branch.id} is in doubt since {since}")
    if failures:
        raise Unavailable("\n".join(dict.fromkeys(failures)))
    if not branches and not options.json:
        given = ", ".join(_urls(options.databases))
        print("nothing is in doubt" if is_complete else f"no branch is in doubt in {given}")


def _fields(branch: Branch) -> dict[str, object]:
    return {
        "id": branch.id,
        "database": branch.database,
        "since": branch.since.isoformat(),
        "age_seconds": branch.age.total_seconds(),
    }


def _sweep_once(databases: Databases, options: argparse.Namespace, result: _Result) -> None:
    finished: list[dict[str, object]] = []
    with progress("sweeping; branches finished") as show:

        def report(branch: Branch, outcome: Outcome) -> None:
            finished.append(_fields(branch) | {"outcome": outcome.value})
            show(len(finished))

        show(0)
        covers_all = _compare_names(options)
        result.update(finished=finished, complete=False)
        databases.sweep(report=report)
        result["complete"] = covers_all


def _keep_sweeping(databases: Databases, options: argparse.Namespace) -> None:
    def report(branch: Branch, outcome: Outcome) -> None:
        if options.json:
            # One write, since each database has a thread of its own.
            sys.stdout.write(json.dumps(_fields(branch) | {"outcome": outcome.value}) + "\n")
            sys.stdout.flush()

    sweeping = databases.sweeping(options.every, report=report)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    try:
        _compare_names(options)
        databases.sweep(report=report)  # a wrong URL or name ends the command here
    except Unavailable as error:
        print(error, file=sys.stderr)
    with sweeping:
        while True:
            time.sleep(3600)


def _sweep(databases: Databases, options: argparse.Namespace, result: _Result) -> None:
    require_acceptance(databases.doubts(), "sweep", is_accepted=options.accept_unclear)
    databases.accept_doubts()
    if options.every is None:
        _sweep_once(databases, options, result)
    else:
        _keep_sweeping(databases, options)


def _asking(options: argparse.Namespace) -> copies.Accept:
    return partial(require_acceptance, action=options.command, is_accepted=options.accept_unclear)


def _detach(options: argparse.Namespace, result: _Result) -> None:
    urls = _urls(options.databases)
    detached = list(urls) if copies.detach(urls, options.decisions, _asking(options)) else []
    result["detached"] = detached
    if not options.json:
        print(f"detached {', '.join(detached)}" if detached else "already detached")


def _confirm(options: argparse.Namespace, result: _Result) -> None:
    urls = _urls(options.databases)
    copies.confirm(urls, options.decisions, _asking(options))
    result["confirmed"] = list(urls)
    if not options.json:
        print(f"confirmed {', '.join(urls)}")


def run(options: argparse.Namespace) -> int:
    """Run a parsed command line, and return its exit code."""
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    result: _Result = {}
    try:
        with Databases(
            _urls(options.databases),
            decisions=options.decisions,
            grace=options.grace,
            retention=options.retention,
            create=False,
        ) as databases:
            if options.command == "in-doubt":
                _list(databases, options, result)
            elif options.command == "sweep":
                _sweep(databases, options, result)
            elif options.command == "detach":
                _detach(options, result)
            else:
                _confirm(options, result)
    except (UsageError, Refused) as error:
        print(error, file=sys.stderr)
        result |= failure_fields("UsageError", error)
        return _BAD_INPUT
    except Unavailable as error:
        print(error, file=sys.stderr)
        result |= failure_fields("Unavailable", error)
        return _UNAVAILABLE
    except KeyboardInterrupt:
        return _INTERRUPTED
    finally:
        if options.json and result:
            is_stream = getattr(options, "every", None) is not None
            print(json.dumps(result, indent=None if is_stream else 2))
    return 0


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command line of `python -m accordant_runtime.atomic`, and return its exit code."""
    parser = _Parser(prog="python -m accordant_runtime.atomic")
    add_options(parser)
    return run(parser.parse_args(arguments))
