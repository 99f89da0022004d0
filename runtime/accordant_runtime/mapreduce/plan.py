"""What a run and its workers tell each other, and the files in which they do so on one machine."""

import pickle
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, NamedTuple

PLAN: Final = "plan"
WARNINGS: Final = "warnings"
"""In an attempt's directory, the lines to show if its result is the one that counts."""
FAILURE: Final = "failure"
"""In an attempt's directory, the exception that ends the job if its result counts."""


class Plan(NamedTuple):
    """What all tasks have in common.

    `job_digest` identifies the job's source. Its functions run in the directory `cwd`, if that
    exists on their machine. Without `combines`, the job's `combine` is not used.
    """

    job: Path
    partitions: int
    encoding: str | None
    split_size: int | None = None
    job_digest: str | None = None
    cwd: Path | None = None
    combines: bool = False


class Snapshot(NamedTuple):
    """A file as the run first saw it. Whatever is appended later is not part of the input."""

    size: int
    checksum: int
    compressed: bool


class Input(NamedTuple):
    """A file, and the `name` that `map` gets for it.

    With `stop`, it stands for the lines that begin from the byte `start` up to that one.
    """

    name: str
    path: str
    snapshot: Snapshot | None = None
    start: int = 0
    stop: int | None = None


class MapTask(NamedTuple):
    """Map some inputs."""

    inputs: list[Input]


class ReduceTask(NamedTuple):
    """Reduce a partition of the directories that the map tasks have made, in their order."""

    partition: int
    mapped: list[Path]


class Progress(NamedTuple):
    """How many map tasks are done, of `splits`, and how many reduce tasks, of `partitions`."""

    mapped: int
    splits: int
    reduced: int
    partitions: int


class Finished(NamedTuple):
    """The `lines` of the output, sorted by key; who was `killed`; the `seconds` of all tasks."""

    lines: Iterator[bytes]
    killed: str
    seconds: float


def split_file(directory: Path, split: int) -> Path:
    """Return the file with the inputs of a map task. A worker reads only that of its task."""
    return directory / f"split-{split}"


def activity_file(directory: Path, node: str) -> Path:
    """Return the file whose first line says what a worker is doing, in case it dies."""
    return directory / f"{node}.does"


def log_file(directory: Path, node: str) -> Path:
    """Return the file with all that the job has printed on a worker."""
    return directory / f"{node}.log"


def save(path: Path, value: object) -> None:
    """Write a file. It is not synced, since no run continues after a loss of power."""
    path.write_bytes(pickle.dumps(value))


def restore(path: Path) -> Any:
    """Read what `save` has written."""
    return pickle.loads(path.read_bytes())
