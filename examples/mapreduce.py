"""Run the functions `map` and `reduce` of a Python file over text files, on the proved MapReduce.

docs/mapreduce.md describes the functions and the output.

    python examples/mapreduce.py examples/batch/words.py docs --output words.jsonl
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

# A checkout will do in place of an installed Accordant.
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from examples.common import check_data, finish, provided, start

# isort: split
from accordant_common.cpus import usable_cpus
from rich import progress
from rich.console import Console

from examples.batch.errors import BadInput, JobFailed
from examples.batch.inputs import check_encoding, find_inputs, is_same_file
from examples.batch.job import load_job
from examples.batch.output import check_output, write_output
from examples.batch.plan import Plan
from examples.batch.running import Progress, Settings, run_job

SPLITS_PER_WORKER: Final = 4


def _at_least(least: int) -> Callable[[str], int]:
    def number(text: str) -> int:
        if int(text) < least:
            raise argparse.ArgumentTypeError(f"must be {least} or more")
        return int(text)

    return number


def _parse(arguments: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="accordant example mapreduce", description=__doc__.partition("\n")[0]
    )
    add = parser.add_argument
    add("job", type=Path, metavar="JOB.py", help="has map(name, text) and reduce(key, values)")
    add("inputs", type=Path, nargs="+", metavar="INPUT", help="a file, or a directory of files")
    add("--output", type=Path, required=True, metavar="FILE", help="gets a line of JSON per key")
    add("--encoding", help="of all inputs (default: UTF-8, with a warning for any other file)")
    for option, least, default, summary in (
        ("--workers", 1, usable_cpus(), "processes (default: one per core)"),
        ("--splits", 1, None, f"map tasks (default: {SPLITS_PER_WORKER} per worker)"),
        ("--partitions", 1, None, "reduce tasks (default: one per worker)"),
        ("--kills", 0, 0, "kill so many processes meanwhile, as a test"),
    ):
        add(option, type=_at_least(least), default=default, metavar="N", help=summary)
    add("--data", type=Path, metavar="DIR", help="a new directory, to keep all data in")
    options = parser.parse_intermixed_args(arguments)
    check_data(parser, options.data)
    return options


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
        bars.update(mapping, completed=now.mapped, total=now.splits)
        bars.update(reducing, completed=now.reduced, total=now.partitions)
        if now.mapped == now.splits:
            bars.start_task(reducing)

    with bars:
        yield show


def _run(options: argparse.Namespace) -> None:
    if options.encoding is not None:
        check_encoding(options.encoding)
    if is_same_file(options.job, options.output):
        raise BadInput(f"--output: {options.output} is the job; choose another file")
    check_output(options.output)
    inputs = find_inputs(options.inputs, options.output)
    load_job(options.job)
    plan = Plan(options.job.absolute(), options.partitions or options.workers, options.encoding)
    splits = options.splits or SPLITS_PER_WORKER * options.workers
    settings = Settings(plan, options.workers, splits, options.kills, trace=bool(options.data))
    with provided(options.data) as directory:
        with _display() as show:
            finished = finish(run_job(settings, inputs, directory, show))
        keys = write_output(options.output, finished.lines)
    killed = f"; {finished.killed}" if options.kills else ""
    print(f"{options.output}: {keys:,} keys from {len(inputs):,} files{killed}")


def main(arguments: list[str] | None = None) -> int:
    """Run what the command line says; return the exit code."""
    try:
        _run(_parse(arguments))
    except BadInput as error:
        print(error, file=sys.stderr)
        return 2
    except JobFailed as error:
        print(error, file=sys.stderr)
        return 1
    except OSError as error:
        print(f"cannot use {error.filename}: {error.strerror}", file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    start(main)
