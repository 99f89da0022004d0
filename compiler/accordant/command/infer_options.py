"""The options of `infer`, and those by which `verify` looks for invariants too."""

from __future__ import annotations

import argparse
from collections.abc import Callable
from pathlib import Path

from accordant_common.cpus import usable_cpus

from accordant.command.arguments import Parser
from accordant.command.publish import add_publishing


def add_infer(
    commands: argparse._SubParsersAction[Parser], run: Callable[[argparse.Namespace], int]
) -> None:
    """Add `infer` to the commands of a parser."""
    parser = commands.add_parser(
        "infer",
        help="infer the inductive invariants that a proof needs",
        description=(
            "Infer inductive invariants that prove the safety properties for any number of nodes, "
            "and print them as declarations. Exit code 0: proved; 2: invalid input; 3: not proved."
        ),
    )
    parser.add_argument("file", type=Path, metavar="FILE")
    parser.flag("--write", "write the invariants into the spec, after its properties")
    parser.seconds("--time", "time limit (default 300)", 300.0)
    parser.integer("--seed", "the random seed (default 0)", 0)
    parser.count("--jobs", "number of parallel processes (default: one per core)", usable_cpus())
    parser.flag("--no-cache", "do not read or write the cache")
    parser.flag("--json", "print the result as JSON")
    add_publishing(parser)
    parser.set_defaults(run=run)


def add_inference(parser: Parser) -> None:
    """Add the options by which `verify` looks for the invariants that a proof lacks."""
    parser.seconds(
        "--infer-time",
        "time limit for invariant inference (default: until --timeout; with --search 240, or its "
        "value if that is below 60 or above 240)",
    )
    parser.flag("--no-infer", "do not infer missing invariants")
