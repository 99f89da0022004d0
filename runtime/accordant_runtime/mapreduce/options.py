"""The options of `accordant mapreduce`."""

import re
from argparse import ArgumentParser, ArgumentTypeError
from pathlib import Path
from typing import Final

from accordant_common.command_line.numbers import positive, whole

SPLITS_PER_WORKER: Final = 4
_PREFIXES: Final = ("", "k", "m", "g")


def add_options(parser: ArgumentParser) -> None:
    """Give a parser the description and the options."""
    parser.description = (
        "Run the functions `map` and `reduce` of a Python file over text files, on this machine or "
        "on Dask. Exit code 0: the output is written; 1: the job has failed; 2: invalid input."
    )
    add = parser.add_argument
    add(
        "job",
        type=Path,
        metavar="JOB.py",
        help="has map(name, text) and reduce(key, values), and may have combine(key, values)",
    )
    add("inputs", type=Path, nargs="+", metavar="INPUT", help="a file, or a directory of files")
    add("--output", type=Path, required=True, metavar="FILE", help="gets a line of JSON per key")
    add(
        "--workers",
        type=_workers,
        metavar="N|dask://HOST:PORT",
        help="a number of processes (default: one per core), or the address of a Dask scheduler",
    )
    add(
        "--split-size",
        type=_size,
        metavar="SIZE",
        help="give `map` whole lines in parts of this size, such as 8M (default: whole files)",
    )
    add(
        "--encoding",
        dest="input_encoding",  # `encoding` would be that of standard output
        metavar="ENCODING",
        help="of all inputs (default: UTF-8)",
    )
    add(
        "--include-hidden",
        action="store_true",
        help="in directories, also read the names that begin with a dot or an underscore",
    )
    for option, summary in (
        ("--splits", f"map tasks (default: {SPLITS_PER_WORKER} per worker)"),
        ("--partitions", "reduce tasks (default: one per worker)"),
    ):
        add(option, type=positive, metavar="N", help=summary)
    add("--kills", type=_kills, default=0, metavar="N", help="kill so many processes, as a test")
    add("--data", type=Path, metavar="DIR", help="a new directory, to keep all data and logs in")


def _workers(text: str) -> int | str:
    return text if ":" in text else positive(text)


def _kills(text: str) -> int:
    if whole(text) < 0:
        raise ArgumentTypeError("must be at least 0")
    return whole(text)


def _size(text: str) -> int:
    """Parse a number of bytes. `M` and `MiB` are powers of two, and `MB` is one of ten."""
    found = re.fullmatch(r"([0-9]{1,15}(?:\.[0-9]+)?) ?([kmg]?)(i?b)?", text.lower())
    if found is not None:
        base: int = 1000 if found[3] == "b" else 1024
        if size := int(float(found[1]) * base ** _PREFIXES.index(found[2])):
            return size
    raise ArgumentTypeError(f"`{text}` is not a size of at least one byte, such as 500K or 8M")
