"""What the examples share: options, a directory for their data, and a killer of their processes."""

import argparse
import asyncio
import sys
import tempfile
from collections.abc import Coroutine, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple, get_type_hints

from examples.programs.starting import INTERRUPTED as INTERRUPTED
from examples.programs.starting import ROOT as ROOT
from examples.programs.starting import not_installed
from examples.programs.starting import start as start

try:
    from accordant_runtime.cluster import ClusterFailure
    from accordant_runtime.cluster.faults.killer import ANYWHERE as ANYWHERE
    from accordant_runtime.cluster.faults.killer import DIRECTORY as DIRECTORY
    from accordant_runtime.cluster.faults.killer import PATIENCE as PATIENCE
    from accordant_runtime.cluster.faults.killer import Killer as Killer
    from accordant_runtime.cluster.faults.killer import Points as Points
    from accordant_runtime.cluster.faults.killer import crash_point as crash_point
    from accordant_runtime.cluster.faults.killer import data_directory as data_directory
except ModuleNotFoundError as missing:
    not_installed(missing)


# --- options ---------------------------------------------------------------------------------


class Help(NamedTuple):
    """What annotates a field of the options: a number has to be `least` or more.

    A field that stands `alone` is given on the command line without its name.
    """

    text: str
    least: float = 0
    alone: bool = False


def parse[T](kind: type[T], documentation: str, arguments: Sequence[str] | None) -> T:
    """Return the dataclass `kind` as the command line has it; exit with 2 if that makes no sense.

    A field whose default is None is a path. The one called `data` has to be a new directory.
    """
    parser = argparse.ArgumentParser(description=documentation.partition("\n")[0])
    hints = get_type_hints(kind, include_extras=True)
    for name, hint in hints.items():
        (help,), default = hint.__metadata__, getattr(kind(), name)
        argument = parser.add_argument(
            name if help.alone else f"--{name}",
            type=Path if default is None else type(default),
            default=default,
            help=help.text,
        )
        argument.nargs = "?" if help.alone else None
    given = vars(parser.parse_args(arguments))
    for name, hint in hints.items():
        (help,), value = hint.__metadata__, given[name]
        if isinstance(value, int | float) and not value >= help.least:  # `nan` is neither
            parser.error(f"--{name} must be {help.least} or more")
    check_data(parser, given["data"])
    return kind(**given)


def check_data(parser: argparse.ArgumentParser, data: Path | None) -> None:
    """Exit with 2 unless `--data`, if it is given, names a new or empty directory."""
    try:
        if data is not None and (data.is_file() or any(data.iterdir())):
            parser.error(f"--data: {data} is there already, and not empty")
    except FileNotFoundError:
        pass  # it will be created
    except OSError as error:
        parser.error(f"--data: cannot use {data}: {error.strerror}")


def finish[T](work: Coroutine[Any, Any, T]) -> T:
    """Run the work; if the cluster does not, say why and exit with 1."""
    try:
        return asyncio.run(work)
    except (ClusterFailure, OSError) as error:
        sys.exit(f"It did not get to its end: {str(error) or type(error).__name__}")


# --- data ------------------------------------------------------------------------------------


@contextmanager
def provided(data: Path | None) -> Iterator[Path]:
    """Give a directory for the data of one run: `data`, which is kept, or one that is removed."""
    with tempfile.TemporaryDirectory(prefix="accordant-", ignore_cleanup_errors=True) as temporary:
        directory = Path(temporary) if data is None else data.resolve()
        directory.mkdir(parents=True, exist_ok=True)
        yield directory
