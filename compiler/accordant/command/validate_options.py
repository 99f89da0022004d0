"""The options of `accordant validate`."""

from __future__ import annotations

import argparse
from collections.abc import Callable

from accordant import library
from accordant.command.arguments import Parser
from accordant.command.publish import add_publishing


def add_validate(
    commands: argparse._SubParsersAction[Parser], run: Callable[[argparse.Namespace], int]
) -> None:
    """Add the command."""
    parser = commands.add_parser(
        "validate",
        help="translation validation: prove that a generated module implements its spec",
        description=(
            "Translation validation: execute each handler of a generated module symbolically, and "
            "prove with an SMT solver that it takes a step of the spec's model. Exit code 0: "
            "validated; 1: the code differs from the model; 2: invalid input; 3: unknown."
        ),
    )
    parser.add_argument("files", nargs="+", type=library.module, metavar="MODULE")
    parser.add_argument(
        "--spec",
        type=library.spec,
        metavar="SPEC",
        help="the spec (default: the path recorded in the module)",
    )
    parser.add_argument(
        "--from",
        dest="previous",
        action="append",
        default=[],
        type=library.spec,
        metavar="OLD",
        help="an earlier version that was given to `build` (repeatable, oldest first)",
    )
    parser.seconds("--timeout", "time limit per module (default 300)", 300.0)
    parser.flag("--no-cache", "do not read or write the cache")
    parser.directory(
        "--cache", "the cache directory (default: ACCORDANT_CACHE, or the user's cache directory)"
    )
    parser.flag("--json", "print the results as JSON")
    add_publishing(parser)
    parser.set_defaults(run=run)
