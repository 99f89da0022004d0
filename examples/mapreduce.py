"""Run the functions `map` and `reduce` of a Python file over text files, on the proved MapReduce.

It is the earlier spelling of `accordant mapreduce`, which docs/products/mapreduce.md describes.
Unlike that, it reads hidden names, with a warning, and does not use `combine`.

    python examples/mapreduce.py examples/batch/words.py docs --output words.jsonl
"""

import argparse
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

# A checkout will do in place of an installed Accordant.
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from examples.common import start

# isort: split
from accordant_runtime.mapreduce import command
from accordant_runtime.mapreduce.options import SPLITS_PER_WORKER as SPLITS_PER_WORKER
from accordant_runtime.mapreduce.options import add_options
from accordant_runtime.mapreduce.plan import Progress
from rich import progress
from rich.console import Console


def _parse(arguments: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="accordant example mapreduce")
    add_options(parser)
    short = ("--s", "--sp", "--spl", "--spli", "--split")  # they also begin `--split-size`
    parser.add_argument(*short, dest="splits", type=int, help=argparse.SUPPRESS)
    return parser.parse_intermixed_args(arguments)


@contextmanager
def _display() -> Iterator[Callable[[Progress], None]]:
    """Show bars on standard error. If that is no terminal, only their last state is printed."""
    bars = progress.Progress(
        progress.TextColumn("{task.description}"),
        progress.BarColumn(),
        progress.MofNCompleteColumn(),
        progress.TimeElapsedColumn(),
        console=Console(stderr=True, soft_wrap=True),
        refresh_per_second=4,
    )
    mapping = bars.add_task("map", total=None)
    reducing = bars.add_task("reduce", total=None, start=False)

    def show(now: Progress) -> None:
        bars.start()  # not before the arguments have passed their checks
        bars.update(mapping, completed=now.mapped, total=now.splits)
        bars.update(reducing, completed=now.reduced, total=now.partitions)
        if now.mapped == now.splits:
            bars.start_task(reducing)

    try:
        yield show
    finally:
        if bars.live.is_started:
            bars.stop()


def main(arguments: list[str] | None = None) -> int:
    """Run what the command line says; return the exit code."""
    return command.run(_parse(arguments), _display, as_example=True)


if __name__ == "__main__":
    start(main)
