"""The options of `infer`, and those by which `verify` looks for invariants too."""

from __future__ import annotations

import argparse
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

from accordant.command.cluster_options import Types
from accordant.command.publish import add_publishing


def add_infer(commands: Any, run: Callable[[argparse.Namespace], int], types: Types) -> None:
    """Add `infer` to the commands of a parser."""
    parser = commands.add_parser(
        "infer",
        help="find the invariants that a spec's proof needs",
        description=(
            "Find invariants with which the safety properties are proved for any number of nodes, "
            "and print them as declarations. Exit code 0: proved; 2: mistakes in the spec; 3: not."
        ),
    )
    parser.add_argument("file", type=Path, metavar="FILE")
    parser.add_argument(
        "--write", action="store_true", help="put them into the file, behind its properties"
    )
    parser.add_argument(
        "--time",
        type=types.seconds,
        default=300.0,
        metavar="SECONDS",
        help="give up after this time (default 300)",
    )
    parser.add_argument(
        "--seed", type=types.whole, default=0, metavar="N", help="the random seed (default 0)"
    )
    parser.add_argument(
        "--jobs",
        type=types.positive,
        default=os.cpu_count() or 1,
        metavar="N",
        help="processes at once (default: one a core)",
    )
    parser.add_argument(
        "--no-cache", action="store_true", help="neither use nor keep what was found before"
    )
    parser.add_argument("--json", action="store_true", help="print the result as JSON")
    add_publishing(parser)
    parser.set_defaults(run=run)


def add_inference(parser: argparse.ArgumentParser, seconds: Callable[[str], float]) -> None:
    """Add the options by which `verify` looks for the invariants that a proof lacks."""
    parser.add_argument(
        "--infer-time",
        type=seconds,
        metavar="SECONDS",
        help="look so long for the invariants that a proof lacks"
        " (default 240; as long as --search if that is below 60 or above 240)",
    )
    parser.add_argument(
        "--no-infer", action="store_true", help="look for no invariants that are not in the spec"
    )
