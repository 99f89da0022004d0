"""The command line that the fuzzers share."""

import argparse
import gc
import sys
from collections import Counter
from collections.abc import Callable


def seed_parser(documentation: str | None) -> argparse.ArgumentParser:
    """Return a parser of `FIRST COUNT`, described by the first line of a module's docstring."""
    parser = argparse.ArgumentParser(description=(documentation or "").splitlines()[0])
    parser.add_argument("first", type=int, help="the first seed")
    parser.add_argument("count", type=int, help="how many specs")
    return parser


def reported(counts: Counter[str]) -> int:
    """Print the totals of a run, and return its exit code."""
    for name, number in sorted(counts.items()):
        print(f"{number:10,} {name}")
    return 1 if counts["findings"] else 0


def as_command(main: Callable[[list[str]], int]) -> None:
    gc.freeze()
    gc.set_threshold(200_000)  # as in a command
    sys.exit(main(sys.argv[1:]))
