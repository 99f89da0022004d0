"""`accordant mapreduce`."""

from argparse import Namespace
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Final

from accordant_common.command_line.progress import progress

from accordant_runtime.mapreduce.api import carry_out
from accordant_runtime.mapreduce.errors import BadInput, JobFailed
from accordant_runtime.mapreduce.messages import say
from accordant_runtime.mapreduce.plan import Progress
from accordant_runtime.mapreduce.request import Request

type Display = Callable[[], AbstractContextManager[Callable[[Progress], None]]]

FAILED: Final = 1
BAD_INPUT: Final = 2


@contextmanager
def _line() -> Iterator[Callable[[Progress], None]]:
    with progress("starting") as report:

        def show(now: Progress) -> None:
            if now.mapped < now.splits:
                report.title = "map tasks"
                report(now.mapped, now.splits)
            else:
                report.title = "reduce tasks"
                report(now.reduced, now.partitions)

        yield show


def run(options: Namespace, display: Display = _line, *, as_example: bool = False) -> int:
    """Run a job, and return the exit code."""
    request = Request(
        job=options.job,
        inputs=options.inputs,
        output=options.output,
        workers=options.workers,
        split_size=options.split_size,
        encoding=options.input_encoding,
        include_hidden=options.include_hidden,
        splits=options.splits,
        partitions=options.partitions,
        data=options.data,
        kills=options.kills,
        as_example=as_example,
    )
    try:
        with display() as show:
            summary = carry_out(request, show)
    except BadInput as error:
        say(str(error))
        return BAD_INPUT
    except JobFailed as error:
        say(str(error))
        return FAILED
    killed = f"; {summary.killed}" if options.kills else ""
    print(f"{options.output}: {summary.keys:,} keys from {summary.files:,} files{killed}")
    return 0
